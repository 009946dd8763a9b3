openapi: 3.1.0
info:
  title: scores
  version: "1"
  summary: Live scores of matches, behind caches
  description: |
    **Business core.** Clients report the goals of matches, and read their scores at any node. Each match is
    linearizable. Its events have every acknowledged goal once, in an order that never changes. Without the pattern,
    `events` is always read from the beginning (`from=0`, then each `next`), the response to a goal needs no body, and
    404 means that a match has no goal.

    What a response says about a request:

    - 2xx: done. The goal is durable, and every later read at any node returns its score or a newer one.
    - 4xx: no effect. The body gives the reason. 409 needs one of the reasons that are listed for it.
      Attempts of one request may overlap. While one is in progress, another may be refused, also with 409.
    - 503 with `"definite": true`: no effect. A partitioned cache serves its copies only as long as they are certain to
      be current; after that it answers with 503.
    - Anything else (an error with `"definite": false`, a broken connection, no response): unknown. The goal may have
      been recorded, may be recorded later, or never.

    `definite` refers to this attempt only. If an earlier attempt with the same request id ended unknown, it stays
    unknown until a retry is answered with 2xx.

    Every goal carries a `request_id` chosen by the client, unique for the match. A retry sends the same body, to any
    node. Any number of attempts have one effect, and a retry returns the event of the first attempt, even if newer
    events exist. With `--promise idempotency-keys=false`, no goal is sent twice, and events need no `request_id`.

    **Wrong clocks.** All of this holds whatever the nodes' wall clocks say, also in the business core.

    **What the pattern adds.** The following paragraphs, and all that is marked `x-pattern`, belong to the pattern. With
    `--promise pattern=false`, none of it is sent, required or checked.

    Caches stand in front of a database, which clients need not reach. Every node with clients serves the whole contract:
    goals can be reported to any, and scores can be read from any. Each match is linearizable across all nodes.

    A match is a stream of *events*, numbered from 1 without gaps. Its *score* is that of the last event.

    **Default faults.** They cut nodes off for longer than the promise or option `lease-ms` (default 1000, at most 60000):
    the time for which a cache serves its copies without the database. If the target has a role named `db`, they also delay
    its messages before that, and restart it meanwhile.

    <!-- rules: begin -->
    **Rules.** A verdict lists these rules, and names the anomalies that break them:

    - An acknowledged goal is never lost: `lost-goal`
    - A goal becomes only one event: `repeated-goal`
    - An event keeps its place and its score: `event-changed`, `misplaced-goal`, `score-not-in-stream`
    - The stream only has goals that were sent and not refused: `refused-goal`, `unknown-goal`
    - Every node answers from the latest score: `nonlinearizable`, `score-went-back`, `stale-score`
    - A response has the form that the contract gives for its request: `wrong-field`
    - A request that the contract refuses has no effect: `forbidden-effect`
    - A request beyond a limit of the contract has no effect: `limit-ignored`
    - A valid request is carried out, even at a limit of the contract: `valid-mishandled`, `valid-refused`
    - A refusal with 409 has a reason that the contract gives: `unfounded-refusal`

    It also lists these rules, unless you set `pattern=false`:

    - Events are numbered without gaps: `event-gap`
    - In the end, all nodes show the same scores and events: `divergence`
    - A goal keeps its score, and a retry gets its first `sequence`: `contradictory-responses`

    With `pattern=false`, it adds these rules or anomalies:

    - A goal keeps its score: `contradictory-responses`

    <!-- rules: end -->
servers:
  - url: http://{node}:8080
    description: any node
    variables:
      node:
        default: 10.78.0.1
paths:
  /matches/{id}:
    parameters:
      - $ref: "#/components/parameters/match"
    get:
      operationId: standing
      summary: The score of a match
      parameters:
        - name: from
          x-pattern: true
          in: query
          description: |
            `any`: a cache may answer from its copy. `database`: the answer comes from the database; a cache forwards the
            request.
          schema: {type: string, enum: [any, database], default: any}
      responses:
        "200":
          description: The score.
          content:
            application/json:
              schema:
                allOf:
                  - $ref: "#/components/schemas/Standing"
                  - type: object
                    x-pattern: true
                    required: [hit]
                    properties:
                      hit:
                        x-pattern: true
                        type: boolean
                        description: Whether a cache answered from its copy, without asking the database.
              examples:  # x-pattern: true
                first: {value: {sequence: 0, score: null, hit: false}}
                later: {value: {sequence: 3, score: {home: 2, away: 1, event: "2:1 by a header"}, hit: true}}
        "400": {$ref: "#/components/responses/Malformed"}
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /matches/{id}/score:
    parameters:
      - $ref: "#/components/parameters/match"
    put:
      operationId: goal
      summary: Report a goal and the score after it
      description: |
        The score is stored as sent; it need not follow from the previous one. The response is sent once the goal is durable in
        the database, and no cache can serve an older score any more.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/Goal"
            example: {request_id: r-17, home: 2, away: 1, event: "2:1 by a header"}
      responses:
        "200":
          description: Done. With the pattern, it returns the new event.
          content:
            application/json:
              schema:
                type: object
                allOf:
                  - {$ref: "#/components/schemas/Standing", x-pattern: true}
              example: {sequence: 3, score: {home: 2, away: 1, event: "2:1 by a header"}}  # x-pattern: true
        "400": {$ref: "#/components/responses/Malformed"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/MaybeDone"}
  /matches/{id}/events:
    parameters:
      - $ref: "#/components/parameters/match"
    get:
      operationId: events
      summary: The events of a match
      description: |
        In order and without gaps, starting with the number `from`. Linearizable: the stream contains every event that was
        acknowledged, or returned as a score, before the request.
      parameters:
        - name: from
          in: query
          description: The number of the first event to return.
          schema: {type: integer, format: int64, minimum: 0, default: 0}
      responses:
        "200":
          description: One page of events; empty if there are none from that number on.
          content:
            application/json:
              schema:
                type: object
                required: [events, next]
                properties:
                  events:
                    type: array
                    items: {$ref: "#/components/schemas/Event"}
                  next:
                    type: [integer, "null"]
                    format: int64
                    description: The value of `from` for the next page; null on the last page.
              example:  # x-pattern: true
                events: [{sequence: 3, request_id: r-17, home: 2, away: 1, event: "2:1 by a header"}]
                next: null
        "400": {$ref: "#/components/responses/Malformed"}
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /health:
    get:
      operationId: health
      summary: Whether the node is up
      description: Answered as soon as the node serves requests. It does not say whether a cache can reach the database.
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
                  leads: {type: boolean, description: Whether this node is the database.}
              example: {id: n1, ready: true, leads: true}  # x-pattern: true
components:
  parameters:
    match:
      name: id
      in: path
      required: true
      description: The match.
      schema:
        $ref: "#/components/schemas/Id"
  schemas:
    Id:
      type: string
      minLength: 1
      maxLength: 128
      pattern: "^[A-Za-z0-9._-]+$"
    Goals: {type: integer, minimum: 0, maximum: 1000000}
    Score:
      type: object
      required: [home, away, event]
      properties:
        home: {$ref: "#/components/schemas/Goals"}
        away: {$ref: "#/components/schemas/Goals"}
        event: {type: string, minLength: 1, maxLength: 1000, description: The goal in words; at most 1000 bytes.}
    Standing:
      type: object
      required: [sequence, score]
      properties:
        sequence: {type: integer, format: int64, minimum: 0, x-pattern: true, description: The number of the event; 0 before the first event.}
        score:
          oneOf:
            - $ref: "#/components/schemas/Score"
            - type: "null"
    Goal:
      allOf:
        - $ref: "#/components/schemas/Score"
        - type: object
          required: [request_id]
          properties:
            request_id: {$ref: "#/components/schemas/Id"}
      unevaluatedProperties: false
    Event:
      allOf:
        - $ref: "#/components/schemas/Score"
        - type: object
          x-pattern: true
          required: [sequence, request_id]
          properties:
            sequence: {type: integer, format: int64, minimum: 1, x-pattern: true}
            request_id: {$ref: "#/components/schemas/Id", x-pattern: true}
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
      description: Definite. The request id was already used for another score of this match.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    TooLarge:
      description: Definite. The body exceeds 64 KiB.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Busy:
      description: Definite. Too many requests are in flight, or a queue is full.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Failed:
      description: Not definite. The database's storage failed; the goal may or may not have been recorded.
      content: {application/json: {schema: {$ref: "#/components/schemas/IndefiniteError"}}}
    Unavailable:
      description: >-
        Definite. The node has no copy that it may serve, and the database does not answer. A goal was not recorded.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    MaybeDone:
      description: Not definite. The cache forwarded the goal, but the database did not confirm it in time.
      content: {application/json: {schema: {$ref: "#/components/schemas/IndefiniteError"}}}
