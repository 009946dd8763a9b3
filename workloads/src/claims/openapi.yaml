openapi: 3.1.0
info:
  title: claims
  version: "1"
  summary: Insurance claims, policies and their documents, decided by a small consistent core
  description: |
    Any node accepts any request and forwards it where needed. Some nodes form the *core*, whose decisions are
    linearizable. The others are *data nodes*: they store the documents and follow the core.

    Every change in the core has a number, the *core version*. Versions form one order without gaps. Every response
    names one:

    - A response of the core names the version at which it is true. No later response of the core names an older one.
    - A response of a data node contains `terms`: the version up to which that node has followed the core, and the
      policy exactly as the core had it at that version. It may lag behind the core, but a data node's version never
      decreases.

    What a response says about a request:

    - 2xx: done, durably, and visible to every later read of the core (documents: of any node).
    - 4xx: no effect. The body gives the reason.
    - 503 with `"definite": true`: no effect.
    - Anything else (an error with `"definite": false`, a broken connection, no response): unknown. The change may have
      been made, may be made at any later time, or never.

    Every change carries a `request_id` chosen by the client, unique for the policy or claim that it concerns
    (adjustments: globally unique). A retry sends the same body, has no second effect, and is answered like the first
    attempt. `definite` refers to one attempt only.

    **Business core.** What is marked `x-pattern` belongs to the pattern, and so does all that is said about versions,
    the core and data nodes. With `--promise pattern=false`, none of it is sent, required or checked. What remains: every
    claim, holder and premium is linearizable, an adjustment changes all its policies or none, documents are never lost
    or changed, and retries are as above. Lists of documents may then have any order, and a policy that does not exist
    may also be answered with 404.
servers:
  - url: http://{node}:8080
    description: any node
    variables:
      node:
        default: 10.78.0.1
paths:
  /policies/{id}:
    parameters:
      - $ref: "#/components/parameters/id"
    put:
      operationId: putPolicy
      summary: Create a policy, or change its holder
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [request_id, holder, premium]
              properties:
                request_id: {$ref: "#/components/schemas/Id"}
                holder: {type: string, maxLength: 1024}
                premium:
                  type: integer
                  minimum: 0
                  maximum: 1125899906842624
                  description: In cents. Only used for a new policy; after that, only adjustments change the premium.
            example: {request_id: r-1, holder: "A. Lovelace", premium: 10000}
      responses:
        "200":
          description: Done at this version.
          content: {application/json: {schema: {$ref: "#/components/schemas/PolicyAt"}}}
        "400": {$ref: "#/components/responses/Malformed"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/MaybeDone"}
    get:
      operationId: policy
      summary: The policy
      parameters:
        - name: from
          x-pattern: true
          in: query
          description: |
            `core`: linearizable. `data`: the copy of a data node; the response names the node and its version.
          schema: {enum: [core, data], default: core}
        - name: version
          x-pattern: true
          in: query
          description: With `from=data`, the lowest acceptable version of the copy.
          schema: {type: integer, minimum: 0, default: 0}
      responses:
        "200":
          description: The policy; `policy` is null if it did not exist at that version.
          content:
            application/json:
              schema:
                oneOf:
                  - $ref: "#/components/schemas/PolicyAt"
                  - $ref: "#/components/schemas/Terms"
        "400": {$ref: "#/components/responses/Malformed"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /policies/{id}/documents:
    parameters:
      - $ref: "#/components/parameters/id"
    post:
      operationId: addDocument
      summary: Add a document to the policy
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [request_id, text]
              properties:
                request_id:
                  $ref: "#/components/schemas/Id"
                version:
                  x-pattern: true
                  type: integer
                  minimum: 0
                  default: 0
                  description: >-
                    The core version that the document refers to. A node that has not reached this version rejects the
                    document.
                text: {type: string}
            example: {request_id: d-7, version: 41, text: "Report of the expert"}
      responses:
        "200":
          description: Done. Every later list contains the document; its name is the request id.
          content:
            application/json:
              schema:
                type: object
                required: [document, version, terms]
                properties:
                  document: {$ref: "#/components/schemas/Id"}
                  version: {$ref: "#/components/schemas/Version", x-pattern: true}
                  terms: {$ref: "#/components/schemas/Terms", x-pattern: true}
        "400": {$ref: "#/components/responses/Malformed"}
        "404": {$ref: "#/components/responses/Absent"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/MaybeDone"}
    get:
      operationId: documents
      summary: All documents of the policy
      responses:
        "200":
          description: All acknowledged documents, and possibly some whose outcome is unknown, sorted by name.
          content:
            application/json:
              schema:
                type: object
                required: [documents, terms]
                properties:
                  documents:
                    type: array
                    items: {$ref: "#/components/schemas/Document"}
                  terms: {$ref: "#/components/schemas/Terms", x-pattern: true}
        "400": {$ref: "#/components/responses/Malformed"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /policies/{id}/documents/{document}:
    parameters:
      - $ref: "#/components/parameters/id"
      - name: document
        in: path
        required: true
        schema: {$ref: "#/components/schemas/Id"}
    get:
      operationId: document
      summary: One document, with the policy as known to the data node that answers
      responses:
        "200":
          description: The document. The version of `terms` is never lower than the document's.
          content:
            application/json:
              schema:
                allOf:
                  - $ref: "#/components/schemas/Document"
                  - type: object
                    required: [terms]
                    properties:
                      terms: {$ref: "#/components/schemas/Terms", x-pattern: true}
        "400": {$ref: "#/components/responses/Malformed"}
        "404": {$ref: "#/components/responses/Absent"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /claims:
    post:
      operationId: submit
      summary: Submit a claim
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [request_id, claim, policy, amount]
              properties:
                request_id: {$ref: "#/components/schemas/Id"}
                claim: {$ref: "#/components/schemas/Id"}
                policy: {$ref: "#/components/schemas/Id"}
                amount: {type: integer, minimum: 0, description: In cents.}
            example: {request_id: r-2, claim: c-1, policy: p-1, amount: 120000}
      responses:
        "200": {$ref: "#/components/responses/Claim"}
        "400": {$ref: "#/components/responses/Malformed"}
        "404": {$ref: "#/components/responses/Absent"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/MaybeDone"}
  /claims/{id}:
    parameters:
      - $ref: "#/components/parameters/id"
    get:
      operationId: claim
      summary: The status of a claim; linearizable
      responses:
        "200": {$ref: "#/components/responses/Claim"}
        "400": {$ref: "#/components/responses/Malformed"}
        "404": {$ref: "#/components/responses/Absent"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /claims/{id}/confirmations:
    parameters:
      - $ref: "#/components/parameters/id"
    post:
      operationId: confirm
      summary: Record a department's verdict on a claim
      description: |
        A claim is approved once two of the three departments approve it, and rejected once two reject it. That is final; the
        third department may still give its verdict. Repeating a verdict changes nothing, changing it is refused with 409.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [request_id, department, verdict]
              properties:
                request_id: {$ref: "#/components/schemas/Id"}
                department: {$ref: "#/components/schemas/Department"}
                verdict: {$ref: "#/components/schemas/Verdict"}
            example: {request_id: r-3, department: finance, verdict: approve}
      responses:
        "200": {$ref: "#/components/responses/Claim"}
        "400": {$ref: "#/components/responses/Malformed"}
        "404": {$ref: "#/components/responses/Absent"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/MaybeDone"}
  /premium-adjustments:
    post:
      operationId: adjust
      summary: Add an amount to the premiums of several policies, all at one core version or none
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [request_id, amount, policies]
              properties:
                request_id: {$ref: "#/components/schemas/Id"}
                amount: {type: integer, minimum: -1125899906842624, maximum: 1125899906842624, description: In cents.}
                policies:
                  type: array
                  minItems: 1
                  maxItems: 200
                  uniqueItems: true
                  items: {$ref: "#/components/schemas/Id"}
            example: {request_id: a-1, amount: 250, policies: [p-1, p-2]}
      responses:
        "200":
          description: Done at this version.
          content:
            application/json:
              schema:
                type: object
                required: [version, premiums]
                properties:
                  version: {$ref: "#/components/schemas/Version", x-pattern: true}
                  premiums:
                    type: object
                    description: The new premium of each policy.
                    additionalProperties: {type: integer}
              example: {version: 42, premiums: {p-1: 10250, p-2: 10250}}
        "400": {$ref: "#/components/responses/Malformed"}
        "404": {$ref: "#/components/responses/Absent"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/MaybeDone"}
  /health:
    get:
      operationId: health
      summary: Whether the node is up
      responses:
        "200":
          description: The node is up. It is ready once it can serve requests.
          content:
            application/json:
              schema:
                type: object
                required: [id, ready]
                properties:
                  id: {type: string}
                  ready: {type: boolean}
components:
  parameters:
    id:
      name: id
      in: path
      required: true
      schema: {$ref: "#/components/schemas/Id"}
  schemas:
    Id:
      type: string
      pattern: "^[A-Za-z0-9._-]{1,128}$"
    Version:
      type: integer
      minimum: 0
      description: A core version.
    Department: {enum: [finance, policyholder, approval]}
    Verdict: {enum: [approve, reject]}
    Policy:
      type: object
      required: [holder, premium, changed]
      properties:
        holder: {type: string}
        premium: {type: integer, description: In cents.}
        changed: {type: integer, x-pattern: true, description: The core version of the last change.}
    PolicyAt:
      type: object
      required: [version, policy]
      properties:
        version: {$ref: "#/components/schemas/Version", x-pattern: true}
        policy:
          oneOf:
            - $ref: "#/components/schemas/Policy"
            - type: "null"
    Terms:
      x-pattern: true
      description: The policy as known to a data node.
      allOf:
        - $ref: "#/components/schemas/PolicyAt"
        - type: object
          required: [node]
          properties:
            node: {type: string, description: The data node.}
    Document:
      type: object
      required: [document, version, text]
      properties:
        document: {$ref: "#/components/schemas/Id"}
        version: {$ref: "#/components/schemas/Version", x-pattern: true}
        text: {type: string}
    ClaimAt:
      type: object
      required: [version, claim, policy, amount, status, confirmations]
      properties:
        version: {$ref: "#/components/schemas/Version", x-pattern: true}
        claim: {$ref: "#/components/schemas/Id"}
        policy: {$ref: "#/components/schemas/Id"}
        amount: {type: integer}
        status: {enum: [submitted, approved, rejected]}
        confirmations:
          type: object
          description: The verdict of each department that has given one.
          properties:
            finance: {$ref: "#/components/schemas/Verdict"}
            policyholder: {$ref: "#/components/schemas/Verdict"}
            approval: {$ref: "#/components/schemas/Verdict"}
    Error:
      type: object
      required: [error, definite]
      properties:
        error: {type: string, description: A human-readable reason.}
        definite: {type: boolean, description: True if this attempt had no effect.}
    DefiniteError:
      allOf:
        - $ref: "#/components/schemas/Error"
        - properties: {definite: {const: true}}
    IndefiniteError:
      allOf:
        - $ref: "#/components/schemas/Error"
        - properties: {definite: {const: false}}
  responses:
    Claim:
      description: The claim, after the request.
      content: {application/json: {schema: {$ref: "#/components/schemas/ClaimAt"}}}
    Malformed:
      description: Definite. The path, the query or the body does not match this contract.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Absent:
      description: Definite. There is no such policy, claim or document.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Conflict:
      description: |
        Definite. The claim already exists, the department has given another verdict, another document has this name, or a
        premium would become negative or too large.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    TooLarge:
      description: >-
        Definite. The body exceeds 48 KiB, the holder 1024 bytes or the adjustment 200 policies, or the cluster is full.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Busy:
      description: Definite. Too many requests are in flight, or a queue is full.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Failed:
      description: Not definite. The node's storage failed; the change may or may not have been made.
      content: {application/json: {schema: {$ref: "#/components/schemas/IndefiniteError"}}}
    Unavailable:
      description: |
        Definite. No majority of the core, or of the data nodes that store the policy's documents, can be reached; another
        adjustment is in progress; or the data node has not reached the requested version.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    MaybeDone:
      description: Not definite. The change was not confirmed in time; it may have been made, or may be made later.
      content: {application/json: {schema: {$ref: "#/components/schemas/IndefiniteError"}}}
