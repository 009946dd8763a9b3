openapi: 3.1.0
info:
  title: patients
  version: "1"
  summary: Patients' records shared by clinics
  description: |
    **Business core.** Every node is a clinic and serves this contract. Any clinic can be asked about any patient. A
    patient has two objects, each linearizable on its own:

    - *entries*: a grow-only set, in which every entry occurs once with its `kind` and `text`;
    - *summary*: a register that holds the last text written.

    Without the pattern, entries are always read with `full=true` and recognized by their texts, so they may have any
    ids and any order. The response to a change may then have any body or none, and a read of something that was never
    written may also be answered with 404.

    What a response says about a request:

    - 2xx: done. The change is durable and visible to every later read at any clinic.
    - 4xx: no effect. The body gives the reason. 409 needs one of the reasons that are listed for it.
      Attempts of one request may overlap. While one is in progress, another may be refused, also with 409.
    - 503 with `"definite": true`: no effect.
    - Anything else (an error with `"definite": false`, a broken connection, no response): unknown. The change may have
      been made, may become visible at any later time, or never.

    `definite` refers to this attempt only. If an earlier attempt with the same request id ended unknown, it stays
    unknown until a retry is answered with 2xx.

    Every change carries a `request_id` chosen by the client, unique for the patient and the object. A retry sends the
    same body:

    - Entries: any number of attempts, at any clinics, add one entry.
    - Summary, same clinic: any number of attempts have one effect. A retry returns the version of the first attempt,
      even if the clinic has restarted since.
    - Summary, another clinic: the retry has the effect of the first attempt if that attempt was answered with 2xx or
      reached enough nodes for a read quorum to find it. Otherwise it is a second write of the same text with a newer
      version, and the first write may still become visible with its older version. To rule that out, retry at the same
      clinic.
    - Retrying a write that has been overwritten since returns 200 with its old version and changes nothing.

    **Wrong clocks.** All of this holds whatever the nodes' wall clocks say, also in the business core.

    **Without idempotency keys.** With `--promise idempotency-keys=false`, no request is sent twice. The business core
    may then ignore `request_id`.

    **What the pattern adds.** The following paragraphs, and all that is marked `x-pattern`, belong to the pattern. With
    `--promise pattern=false`, none of it is sent, required or checked.

    The id of an entry is the request id that appended it.

    **Availability.** While less than half of the nodes are down, paused or cut off, and no other fault is active, each
    other node serves reads and writes again within 30 s. A system that needs longer states that with `--promise
    serve-ms=N`.

    <!-- rules: begin -->
    **Rules.** A verdict lists these rules, and names the anomalies that break them:

    - A read sees every earlier entry, and none that was refused: `nonlinearizable`
    - A read sees the latest summary: `nonlinearizable`
    - An acknowledged entry is never lost: `lost-element`
    - In the end, a record has only entries that were sent and not refused: `resurrected-element`, `unexpected-element`
    - In the end, an entry is in its record only once: `duplicate-element`
    - In the end, a read gets the same answer at every clinic: `divergence`
    - A response has the form that the contract gives for its request: `wrong-field`
    - A request that the contract refuses has no effect: `forbidden-effect`
    - A request beyond a limit of the contract has no effect: `limit-ignored`
    - A valid request is carried out, even at a limit of the contract: `valid-mishandled`, `valid-refused`
    - A refusal with 409 has a reason that the contract gives: `unfounded-refusal`

    It also lists these rules, unless you set `pattern=false`:

    - The clinics' own copies become equal, even if nobody reads them: `copy-behind`
    - Without a minority, the other nodes serve within `serve-ms`: `stopped-serving`
    - A version identifies one write of a summary: `contradictory-responses`

    <!-- rules: end -->
servers:
  - url: http://{node}:8080
    description: any clinic
    variables:
      node:
        default: 10.78.0.1
paths:
  /patients/{id}/entries:
    parameters:
      - $ref: "#/components/parameters/patient"
    post:
      operationId: append
      summary: Append an entry to the patient's record
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/NewEntry"
            example: {request_id: r-123, kind: lab, text: "Hb 13.9 g/dl"}
      responses:
        "200":
          description: Done. Every later read contains the entry.
          content:
            application/json:
              schema:
                type: object
                required: [entry]
                properties:
                  entry:
                    x-pattern: true
                    $ref: "#/components/schemas/Id"
              example: {entry: r-123}  # x-pattern: true
        "400": {$ref: "#/components/responses/Malformed"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/MaybeDone"}
    get:
      operationId: entries
      summary: All entries of the patient
      description: |
        Linearizable: a read returns at least every entry that was returned or acknowledged before it began, and of any two
        reads one contains all entries of the other. A patient without any writes has no entries.
      parameters:
        - name: full
          in: query
          description: Return whole entries instead of their ids. Without the pattern, it is always true.
          schema: {type: boolean, default: false}
      responses:
        "200":
          description: The entries. With the pattern, they are sorted by id in byte order.
          content:
            application/json:
              schema:
                type: object
                required: [entries]
                properties:
                  entries:
                    anyOf:
                      - type: array
                        x-pattern: true
                        description: Without `full`.
                        items:
                          $ref: "#/components/schemas/Id"
                      - type: array
                        description: With `full=true`.
                        items:
                          $ref: "#/components/schemas/FullEntry"
              examples:  # x-pattern: true
                ids: {value: {entries: [r-1, r-2]}}
                full: {value: {entries: [{entry: r-1, kind: lab, text: "Hb 13.9 g/dl"}]}}
        "400": {$ref: "#/components/responses/Malformed"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /patients/{id}/summary:
    parameters:
      - $ref: "#/components/parameters/patient"
    put:
      operationId: putSummary
      summary: Replace the patient's summary
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/NewSummary"
            example: {request_id: r-124, text: "stable"}
      responses:
        "200":
          description: Done. Later reads return this text or a newer one.
          content:
            application/json:
              schema:
                type: object
                required: [version]
                properties:
                  version:
                    x-pattern: true
                    $ref: "#/components/schemas/Version"
              example: {version: {counter: 5, node: n1}}  # x-pattern: true
        "400": {$ref: "#/components/responses/Malformed"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/MaybeDone"}
    get:
      operationId: summary
      summary: The patient's summary; linearizable
      responses:
        "200":
          description: The summary. Its fields are null if none was ever written.
          content:
            application/json:
              schema:
                type: object
                required: [text, version]
                properties:
                  text:
                    type: [string, "null"]
                  version:
                    x-pattern: true
                    oneOf:
                      - $ref: "#/components/schemas/Version"
                      - type: "null"
              examples:  # x-pattern: true
                written: {value: {text: stable, version: {counter: 5, node: n1}}}
                never: {value: {text: null, version: null}}
        "400": {$ref: "#/components/responses/Malformed"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /copy:
    get:
      operationId: copy
      x-pattern: true
      summary: What this clinic itself has stored; optional
      description: |
        It asks no other clinic, and changes nothing. Once all clinics can reach each other, their copies become equal,
        also if nobody reads, and also in changes whose outcome is unknown. While they differ, 30 s do not pass without a
        change of one. If a clinic does not answer this request, the verdict says that only quorum reads were compared.
      responses:
        "200":
          description: The records, by patient. The ids of the entries may have any order.
          content:
            application/json:
              schema:
                type: object
                required: [patients]
                properties:
                  patients:
                    type: object
                    additionalProperties:
                      type: object
                      required: [entries, summary]
                      properties:
                        entries: {type: array, items: {$ref: "#/components/schemas/Id"}}
                        summary: {type: [string, "null"]}
              example: {patients: {p1: {entries: [r-1, r-2], summary: stable}}}
  /health:
    get:
      operationId: health
      summary: Whether the node is up
      description: Answered as soon as the node serves requests. It says nothing about quorums.
      responses:
        "200":
          description: The node is up.
          content:
            application/json:
              schema:
                type: object
                required: [id, ready]
                properties:
                  id: {type: string, x-pattern: true, description: The node's name.}
                  ready: {const: true}
              example: {id: n1, ready: true}  # x-pattern: true
components:
  parameters:
    patient:
      name: id
      in: path
      required: true
      description: The patient.
      schema:
        $ref: "#/components/schemas/Id"
  schemas:
    Id:
      type: string
      minLength: 1
      maxLength: 128
      pattern: "^[A-Za-z0-9._-]+$"
    Kind:
      type: string
      enum: [history, lab, prescription]
    NewEntry:
      type: object
      additionalProperties: false
      required: [request_id, kind, text]
      properties:
        request_id: {$ref: "#/components/schemas/Id"}
        kind: {$ref: "#/components/schemas/Kind"}
        text: {type: string}
    FullEntry:
      type: object
      required: [entry, kind, text]
      properties:
        entry: {$ref: "#/components/schemas/Id", x-pattern: true}
        kind: {$ref: "#/components/schemas/Kind"}
        text: {type: string}
    NewSummary:
      type: object
      additionalProperties: false
      required: [request_id, text]
      properties:
        request_id: {$ref: "#/components/schemas/Id"}
        text: {type: string}
    Version:
      x-pattern: true
      type: object
      description: Identifies the write. Two different writes of a patient's summary never share a version.
      required: [counter, node]
      properties:
        counter: {type: integer, format: int64, minimum: 0}
        node: {type: string}
    Error:
      type: object
      required: [error, definite]
      properties:
        error:
          type: string
          description: A human-readable reason.
        definite:
          type: boolean
          description: True if this attempt had no effect.
    DefiniteError:
      allOf:
        - $ref: "#/components/schemas/Error"
        - properties: {definite: {const: true}}
    IndefiniteError:
      allOf:
        - $ref: "#/components/schemas/Error"
        - properties: {definite: {const: false}}
  responses:
    Malformed:
      description: Definite. The path, the query or the body does not match this contract.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Conflict:
      description: Definite. The request id was already used with another body.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    TooLarge:
      description: Definite. The body exceeds 64 KiB, or the patient's record is full (4 MiB of text).
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Busy:
      description: Definite. Too many requests are in flight, or a queue is full.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Failed:
      description: Not definite. The clinic's storage failed; the change may or may not have been made.
      content: {application/json: {schema: {$ref: "#/components/schemas/IndefiniteError"}}}
    Unavailable:
      description: |
        Definite. No quorum can be reached, so the change was not made. A read always has no effect, whatever went wrong.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    MaybeDone:
      description: |
        Not definite. No write quorum acknowledged the change in time. Some nodes may have it, so it may still become visible.
      content: {application/json: {schema: {$ref: "#/components/schemas/IndefiniteError"}}}
