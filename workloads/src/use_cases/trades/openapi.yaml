openapi: 3.1.0
info:
  title: trades
  version: "1"
  summary: Trades confirmed by a majority, executed once, settled by all settlement nodes
  description: |
    **Business core.** A trade is confirmed with the details of one submission, or is rejected. Only a confirmed trade
    is settled, and none of this is revoked. Every request that was answered with 202 is decided in the end. Every node
    then returns a ledger, its own or a shared one, that has each confirmed trade once. Without the pattern, a system
    need never answer with 202, and a read of an unknown trade may also be answered with 404.

    What a response says about a request:

    - 200: done. Every later read at any node reflects it.
    - 202: accepted durably, but not yet decided or settled.
    - 4xx: no effect, now or later. The body gives the reason. 409 needs one of the reasons that are listed for it.
      Attempts of one request may overlap. While one is in progress, another may be refused, also with 409.
    - 503 with `"definite": true`: no effect.
    - Anything else (an error with `"definite": false`, a broken connection, no response): unknown.

    A retry, at any node, has the same correlation id and the same details. Any number of attempts have one effect.

    **Wrong clocks.** What is said about responses holds whatever the nodes' wall clocks say, also in the business core.

    **Without idempotency keys.** With `--promise idempotency-keys=false`, no request is sent twice: each correlation
    id is submitted once, and settled at most once.

    **What the pattern adds.** The following paragraphs, and all that is marked `x-pattern`, belong to the pattern. With
    `--promise pattern=false`, none of it is sent, required or checked.

    Every node serves this contract and can be asked about any trade. A node has one role, which it reports and
    keeps: trading, clearing or settlement. All nodes confirm trades; settlement nodes, of which there is at least one,
    also confirm settlements.

    A trade is identified by the correlation id that its client chose. It is

    - *confirmed* once more than half of all nodes have confirmed the same price, volume and counterparty. A node
      confirms durably, and only once per trade: after it has confirmed some details, it never confirms others;
    - *rejected* once all nodes have confirmed some details, and none have a majority;
    - *settled* once it is confirmed and every settlement node has confirmed the settlement (the high-water mark).

    None of this is ever revoked. A node that learns that a trade is confirmed executes it once: it adds the volume to
    the counterparty's position.

    A request waits in the node's waiting list until it can be answered, for at most `expiry_ms`. Then it is answered
    with 202 and the status `pending`: it is accepted durably, and the node continues with it, even after a restart,
    until it is decided.

    Nodes that were down or partitioned catch up. When all nodes have been able to reach each other for 3 s, everything
    that was accepted is decided, every node knows the result and has executed it, and nothing waits. The 3 s count
    from when all clocks are right again. `expiry_ms` is not demanded of a node whose clock has been wrong.

    **Availability.** While less than half of the nodes are down, paused or cut off, and no other fault is active, each
    other node confirms uncontested trades again within 30 s. Contested trades and settlements may wait. A system that
    needs longer states that with `--promise serve-ms=N`.

    <!-- rules: begin -->
    **Rules.** A verdict lists these rules, and names the anomalies that break them:

    - Clients are never told that one trade is both confirmed and rejected: `confirmed-and-rejected`
    - Clients are told one set of details for a confirmed trade: `two-details-confirmed`
    - Only a submission that was sent and not refused is confirmed: `confirmed-unasked`
    - A read sees every earlier decision and settlement: `went-back`
    - Each client gets the response to its own request: `swapped-reply`
    - A request that was answered with 202 is completed in the end: `accepted-then-forgotten`
    - A trade is executed only once: `executed-twice`
    - A position is the sum of its counterparty's bookings: `wrong-position`
    - A response has the form that the contract gives for its request: `wrong-field`
    - A request that the contract refuses has no effect: `forbidden-effect`
    - A request beyond a limit of the contract has no effect: `limit-ignored`
    - A valid request is carried out, even at a limit of the contract: `valid-mishandled`, `valid-refused`
    - A refusal with 409 has a reason that the contract gives: `unfounded-refusal`

    It also lists these rules, unless you set `pattern=false`:

    - A confirmed trade has the votes of a majority: `confirmed-without-majority`
    - A settlement waits for every settlement node: `settled-below-high-water-mark`
    - All copies of a trade have the same decision: `copies-disagree`
    - Every node ends up with each confirmed trade and its details: `confirmed-trade-missing`
    - A node's ledger has every trade that the node has as confirmed: `not-executed`
    - A node's ledger has only what the node has as confirmed: `executed-otherwise`
    - No request waits longer than `expiry_ms`: `entry-too-old`
    - The waiting lists are empty in the end: `entry-leaked`
    - A waiting list has only trades from clients' requests: `invented-entry`
    - Without a minority, uncontested trades are confirmed within `serve-ms`: `stopped-serving`
    - A node keeps its role and its votes: `contradictory-responses`

    With `pattern=false`, it adds these rules or anomalies:

    - Every confirmed trade is in every ledger in the end: `not-executed`
    - A ledger has only confirmed trades, with their details: `executed-otherwise`

    <!-- rules: end -->
servers:
  - url: http://{node}:8080
    description: any node
    variables:
      node:
        default: 10.78.0.1
paths:
  /trades:
    post:
      operationId: submit
      summary: Submit a trade for confirmation
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [correlation_id, price, volume, counterparty]
              properties:
                correlation_id: {$ref: "#/components/schemas/Id"}
                price: {$ref: "#/components/schemas/Amount"}
                volume: {$ref: "#/components/schemas/Amount"}
                counterparty: {$ref: "#/components/schemas/Id"}
            example: {correlation_id: t17, price: 10250, volume: 300, counterparty: p4}
      responses:
        "200":
          description: Confirmed with the details of this request, or rejected. The response repeats these details.
          content: {application/json: {schema: {$ref: "#/components/schemas/Trade"}}}
        "202": {$ref: "#/components/responses/Accepted"}
        "400": {$ref: "#/components/responses/Malformed"}
        "409":
          description: Definite. The trade is confirmed with other details.
          content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/MaybeDone"}
  /trades/{id}:
    parameters:
      - $ref: "#/components/parameters/trade"
    get:
      operationId: read
      summary: The status of a trade
      description: |
        Decisions are linearizable: once any client has been told that a trade is confirmed, rejected or settled, no later
        read returns an earlier status. `pending` and `none` mean that the trade was undecided when the read began.
      parameters:
        - name: from
          x-pattern: true
          in: query
          description: |
            `majority`: as described above. `local`: this node's own copy, with its role and with what the node itself has
            confirmed. Once a client has been told that a trade is confirmed, the copies of more than half of all nodes show
            that they confirmed its details. Once it has been told that a trade is settled, the copies of all settlement nodes
            show that they confirmed the settlement.
          schema: {enum: [majority, local], default: majority}
      responses:
        "200":
          description: |
            The confirmed details; null unless the trade is confirmed or settled. With the pattern's `from=local`, the node's
            own copy.
          content:
            application/json:
              schema:
                anyOf:
                  - $ref: "#/components/schemas/Trade"
                  - x-pattern: true
                    allOf:
                      - $ref: "#/components/schemas/Copy"
                      - type: object
                        required: [role]
                        properties:
                          role: {$ref: "#/components/schemas/Role"}
        "400": {$ref: "#/components/responses/Malformed"}
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/MaybeDone"}
  /trades/{id}/settlement:
    parameters:
      - $ref: "#/components/parameters/trade"
    post:
      operationId: settle
      summary: Settle a confirmed trade
      description: The request has no body. The correlation id identifies retries.
      responses:
        "200":
          description: Settled. With the pattern, every settlement node has confirmed it.
          content: {application/json: {schema: {$ref: "#/components/schemas/Trade"}}}
        "202": {$ref: "#/components/responses/Accepted"}
        "400": {$ref: "#/components/responses/Malformed"}
        "409":
          description: Definite. The trade is not confirmed, so no settlement was started.
          content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/MaybeDone"}
  /waiting-list:
    get:
      operationId: waiting-list
      x-pattern: true
      summary: The requests that are waiting for other nodes, oldest first
      responses:
        "200":
          description: No request in the list is older than `expiry_ms`, apart from time in which the node was paused.
          content:
            application/json:
              schema:
                type: object
                required: [expiry_ms, pending]
                properties:
                  expiry_ms: {type: integer, format: int64, minimum: 1, description: The longest time that a request may wait.}
                  pending:
                    type: array
                    items:
                      type: object
                      required: [correlation_id, waits_for, age_ms]
                      properties:
                        correlation_id: {$ref: "#/components/schemas/Id"}
                        waits_for: {enum: [confirmation, settlement, settled-known]}
                        age_ms: {type: integer, format: int64, minimum: 0}
                        heard: {type: integer, format: int64, minimum: 0, description: Confirmations so far; informational.}
                        needed: {type: integer, format: int64, minimum: 1, description: Confirmations needed; informational.}
              example: {expiry_ms: 800, pending: [{correlation_id: t17, waits_for: confirmation, age_ms: 12, heard: 2, needed: 3}]}
        "429": {$ref: "#/components/responses/Busy"}
  /copies:
    get:
      operationId: copies
      x-pattern: true
      summary: This node's own copies of all trades, sorted by id
      parameters:
        - name: after
          in: query
          description: The last id of the previous page.
          schema: {$ref: "#/components/schemas/Id"}
      responses:
        "200":
          description: One page.
          content:
            application/json:
              schema:
                type: object
                required: [node, role, copies, next]
                properties:
                  node: {type: string}
                  role: {$ref: "#/components/schemas/Role"}
                  copies:
                    type: array
                    items: {$ref: "#/components/schemas/Copy"}
                  next: {type: [string, "null"], description: "The value of `after` for the next page; null on the last page."}
        "400": {$ref: "#/components/responses/Malformed"}
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /ledger:
    get:
      operationId: ledger
      summary: The trades that this node has executed, in order of execution
      parameters:
        - name: from
          in: query
          description: The number of bookings to skip.
          schema: {type: integer, format: int64, minimum: 0, default: 0}
      responses:
        "200":
          description: One page.
          content:
            application/json:
              schema:
                type: object
                required: [node, bookings, next]
                properties:
                  node: {type: string, x-pattern: true}
                  bookings:
                    type: array
                    items:
                      type: object
                      required: [correlation_id, counterparty, volume, position]
                      properties:
                        correlation_id: {$ref: "#/components/schemas/Id"}
                        counterparty: {$ref: "#/components/schemas/Id"}
                        volume: {$ref: "#/components/schemas/Amount"}
                        position:
                          type: integer
                          format: int64
                          description: The counterparty's total volume, including this booking.
                  next: {type: [integer, "null"], format: int64, description: "The value of `from` for the next page; null on the last page."}
        "400": {$ref: "#/components/responses/Malformed"}
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
  /health:
    get:
      operationId: health
      summary: Whether the node is up
      responses:
        "200":
          description: The node is up.
          content:
            application/json:
              schema:
                type: object
                required: [id, ready]
                properties:
                  id: {type: string, x-pattern: true}
                  ready: {type: boolean}
                  role: {enum: [trading, clearing, settlement], x-pattern: true}
components:
  parameters:
    trade:
      name: id
      in: path
      required: true
      description: The correlation id.
      schema: {$ref: "#/components/schemas/Id"}
  schemas:
    Id:
      type: string
      pattern: "^[A-Za-z0-9._-]{1,128}$"
    Amount: {type: integer, minimum: 1, maximum: 1000000000}
    Details:
      type: object
      required: [price, volume, counterparty]
      properties:
        price: {$ref: "#/components/schemas/Amount"}
        volume: {$ref: "#/components/schemas/Amount"}
        counterparty: {$ref: "#/components/schemas/Id"}
    Trade:
      type: object
      required: [correlation_id, status, details]
      properties:
        correlation_id: {$ref: "#/components/schemas/Id"}
        status: {enum: [none, pending, confirmed, rejected, settled]}
        details:
          oneOf: [{$ref: "#/components/schemas/Details"}, {type: "null"}]
      example: {correlation_id: t17, status: confirmed, details: {price: 10250, volume: 300, counterparty: p4}}
    Role: {enum: [trading, clearing, settlement], x-pattern: true}
    Copy:
      x-pattern: true
      allOf:
        - $ref: "#/components/schemas/Trade"
        - type: object
          required: [vote, settlement_confirmed]
          properties:
            vote:
              description: The details that this node itself has confirmed, if any.
              oneOf: [{$ref: "#/components/schemas/Details"}, {type: "null"}]
            settlement_confirmed:
              type: boolean
              description: Whether this node itself has confirmed the settlement.
    DefiniteError:
      type: object
      required: [error, definite]
      properties:
        error: {type: string, description: A human-readable reason.}
        definite: {const: true}
    IndefiniteError:
      type: object
      required: [error, definite]
      properties:
        error: {type: string, description: A human-readable reason.}
        definite: {const: false}
  responses:
    Accepted:
      description: |
        Accepted: the status is `pending`, and the response repeats the details of this request. The request is on the node's
        disk, and the node continues until the trade is decided, or settled.
      content: {application/json: {schema: {$ref: "#/components/schemas/Trade"}}}
    Malformed:
      description: Definite. The path, the query or the body does not match this contract.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    TooLarge:
      description: Definite. The body exceeds 64 KiB.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Busy:
      description: Definite. Too many requests are in flight, or a queue is full.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Failed:
      description: Not definite. The node's storage failed; the change may or may not have been made.
      content: {application/json: {schema: {$ref: "#/components/schemas/IndefiniteError"}}}
    Unavailable:
      description: Definite. Too few nodes answer to determine the status of the trade, or the node is stopping.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    MaybeDone:
      description: Not definite. The request was accepted, but then the waiting list or the write queue was full.
      content: {application/json: {schema: {$ref: "#/components/schemas/IndefiniteError"}}}
