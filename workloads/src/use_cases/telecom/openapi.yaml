openapi: 3.1.0
info:
  title: telecom
  version: "1"
  summary: Customers by region, in shards that are split and moved while in use
  description: |
    **Business core.** A carrier bills the calls of its customers. `put` and `read` go to any node, which may redirect
    them. Each customer is linearizable, every call is recorded once, and `balance` and `plan` follow from the calls.
    The same id in another region is another customer; only the load without the pattern has such ids.

    **Wrong clocks.** What is said about responses holds whatever the nodes' wall clocks say, also in the business core.

    What a response says about a request:

    - 200: done. The change survives SIGKILL of every node.
    - 4xx: no effect, now or later. The body gives the reason. 409 needs one of the reasons that are listed for it.
      Attempts of one request may overlap. While one is in progress, another may be refused, also with 409.
    - 307, and 503 with `"definite": true`: no effect.
    - Anything else (an error with `"definite": false`, a broken connection, no response): unknown.

    For one customer, a request id has one effect. With `--promise idempotency-keys=false`, no request that may have had
    an effect is sent again.

    **What the pattern adds.** The following paragraphs, and all that is marked `x-pattern`, belong to the pattern. With
    `--promise pattern=false`, none of it is sent, required or checked.

    Metadata nodes decide which data node owns which customers, and data nodes store them. Any node can be either or
    both; `/routing` names the data nodes. Customers are sorted by region, then by id, in ASCII order; a *shard* is a
    range of them. One data node owns a shard, starting at an *epoch*. Every change of an owner or a range creates a new
    epoch, higher than all before.

    Every node serves this contract. A node that does not own a customer redirects the client to the owner (307). A
    client that caches the routing table asks the owner directly and names the epoch; if the owner rejects that epoch
    (421), the client fetches the table again. While a customer's shard is being moved, there is a moment in which no
    node serves it (503, definite).

    Guarantees, through every split and move, even if the source, the target or a metadata node crashes at any step:

    - Each customer is linearizable, and every call is recorded once.
    - No two nodes serve a customer at the same epoch, and a customer that was served at an epoch is never served at an
      earlier one.
    - For one customer, a request id has one effect, even if the customer has moved since.
    - Splits and moves, also interrupted ones, are completed or rolled back, and leave nothing behind, within `move-ms`
      in which all nodes can reach each other.
    - Under a steady load, while all nodes can reach each other, no data node serves more than `imbalance-percent` above
      the mean after `balance-ms`, unless a single customer receives more requests than that. Ordeal's steady load is up
      to 40 reads a second for each node that has clients.
    - Shards are moved away from a data node that serves 90 % of its declared capacity. Ordeal does not test this.

    These limits count from when all clocks are right again. A system states its limits under `[promise]` in its
    manifest, or with `--promise`:

    | promise | default |
    |---|---|
    | `move-ms` | 5000 |
    | `imbalance-percent` | 25 |
    | `balance-ms` | 2250 for each data node, at least 9000 |
    | `data-nodes` | the nodes of the role `data`, or else all; with those that join |

    **Availability.** While shards move and no fault is active, the customers of all other shards go unserved for at
    most 10 s. A system that needs longer states that with `--promise serve-ms=N`.

    <!-- rules: begin -->
    **Rules.** A verdict lists these rules, and names the anomalies that break them:

    - A customer's record keeps all acknowledged phone calls, in one order: `lost-call`, `nonlinearizable`
    - A phone call is recorded once, even if its request is retried: `call-recorded-twice`, `retry-done-again`
    - A customer only has calls that were sent and not refused: `unasked-call`
    - A customer's balance, tariff plan and version match their phone calls: `wrong-record`
    - A response has the form that the contract gives for its request: `wrong-field`
    - A request that the contract refuses has no effect: `forbidden-effect`
    - A request beyond a limit of the contract has no effect: `limit-ignored`
    - A valid request is carried out, even at a limit of the contract: `valid-mishandled`, `valid-refused`
    - A refusal with 409 has a reason that the contract gives: `unfounded-refusal`

    It also lists these rules, unless you set `pattern=false`:

    - Only one node serves a shard in an epoch: `two-owners`
    - Responses for a customer never go back to an older shard epoch: `old-epoch-served`
    - The routing table has each customer in exactly one shard: `customers-with-two-owners`, `customers-without-owner`
    - The routing table never goes back to an older epoch: `routing-went-back`
    - In the end, the load is balanced: `uneven-load`
    - In the end, every customer is served: `customer-unreachable`
    - In the end, the nodes' shards match the routing table: `leftover-copy`, `orphan-shard`
    - During a move, data that is not moving is served within `serve-ms`: `stopped-by-move`
    - A retry gets its first receipt; responses agree on an epoch's shards: `contradictory-responses`

    With `pattern=false`, it adds these rules or anomalies:

    - A retry gets the response of its first attempt: `contradictory-responses`

    <!-- rules: end -->
servers:
  - url: http://{node}:8080
    description: any node
    variables:
      node:
        default: 10.78.0.1
paths:
  /customers/{region}/{id}:
    parameters:
      - {name: region, in: path, required: true, schema: {$ref: "#/components/schemas/Id"}}
      - {name: id, in: path, required: true, schema: {$ref: "#/components/schemas/Id"}}
      - name: epoch
        x-pattern: true
        in: query
        description: >-
          The epoch of the owner, from the client's routing table. Without it, the node answers if it owns the customer.
        schema: {type: integer, format: int64, minimum: 0}
    get:
      operationId: read
      summary: A customer; linearizable
      responses:
        "200":
          description: A customer without any recorded call has plan null, no calls and balance 0.
          content:
            application/json:
              schema:
                allOf:
                  - {$ref: "#/components/schemas/Served", x-pattern: true}
                  - type: object
                    required: [plan, balance, calls]
                    properties:
                      plan: {type: [string, "null"]}
                      balance: {type: integer, format: int64, description: "In cents: minus the cost of all calls."}
                      calls:
                        description: In the order in which they were recorded.
                        type: array
                        items:
                          type: object
                          required: [id, cost]
                          properties:
                            id: {$ref: "#/components/schemas/Id"}
                            cost: {type: integer, format: int64}
              example: {node: n4, shard: 5, epoch: 12, version: 1, plan: p17, balance: -35, calls: [{id: c17, cost: 35}]}  # x-pattern: true
        "307": {$ref: "#/components/responses/Elsewhere"}
        "400": {$ref: "#/components/responses/Malformed"}
        "421": {$ref: "#/components/responses/OldEpoch"}  # x-pattern: true
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
        "503": {$ref: "#/components/responses/Unavailable"}
    put:
      operationId: put
      summary: Record a call and set the plan
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [request_id, plan, cost]
              properties:
                request_id: {$ref: "#/components/schemas/Id", description: "Also the id of the call."}
                plan: {type: string, maxLength: 128}
                cost: {type: integer, minimum: 0, maximum: 1000000000, description: In cents.}
            example: {request_id: c17, plan: p17, cost: 35}
      responses:
        "200":
          description: Recorded, now or by an earlier attempt. Plan and balance are those right after this call.
          content:
            application/json:
              schema:
                allOf:
                  - {$ref: "#/components/schemas/Served", x-pattern: true}
                  - type: object
                    required: [plan, balance]
                    properties:
                      plan: {type: string}
                      balance: {type: integer, format: int64}
              example: {node: n4, shard: 5, epoch: 12, version: 1, plan: p17, balance: -35}  # x-pattern: true
        "307": {$ref: "#/components/responses/Elsewhere"}
        "400": {$ref: "#/components/responses/Malformed"}
        "409":
          description: Definite. This request id was already used for another call of the customer.
          content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
        "413": {$ref: "#/components/responses/TooLarge"}
        "421": {$ref: "#/components/responses/OldEpoch"}  # x-pattern: true
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /routing:
    get:
      operationId: routing
      x-pattern: true
      summary: The routing table; its epoch is never lower than one that any client has already received
      responses:
        "200": {$ref: "#/components/responses/Routing"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /nodes:
    post:
      operationId: join
      x-pattern: true
      summary: Add a data node
      description: >-
        Sent by the `join` fault for a running node that the cluster knows as a peer. Shards are moved to it in the
        background.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [request_id, id]
              properties:
                request_id: {$ref: "#/components/schemas/Id"}
                id: {$ref: "#/components/schemas/Id"}
            example: {request_id: join-n6, id: n6}
      responses:
        "200": {$ref: "#/components/responses/Routing"}
        "400": {$ref: "#/components/responses/Malformed"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504":
          description: >-
            Not definite. No majority of the metadata nodes answered in time, and the node may have been added; or the
            node has left since an earlier attempt; or the request id was used for another node.
          content: {application/json: {schema: {$ref: "#/components/schemas/IndefiniteError"}}}
  /leaving:
    post:
      operationId: leave
      x-pattern: true
      summary: Remove a data node
      description: >-
        Sent before the node is stopped. Its shards are moved to the other nodes first. Repeat the request until it is
        answered with 200.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [request_id, id]
              properties:
                request_id: {$ref: "#/components/schemas/Id"}
                id: {$ref: "#/components/schemas/Id"}
            example: {request_id: leave-n6-1, id: n6}
      responses:
        "200": {$ref: "#/components/responses/Routing"}
        "400": {$ref: "#/components/responses/Malformed"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504":
          description: >-
            Not definite. The node still has shards, or no majority of the metadata nodes answered in time; or the node
            has joined again since an earlier attempt, or became the only data node during this one; or the request id
            was used for another node.
          content: {application/json: {schema: {$ref: "#/components/schemas/IndefiniteError"}}}
  /load:
    get:
      operationId: load
      x-pattern: true
      summary: The shards of each data node, and the requests it served in the last two seconds
      responses:
        "200":
          description: As the data nodes reported it to the leader of the metadata nodes.
          content:
            application/json:
              schema:
                type: object
                required: [nodes]
                properties:
                  epoch: {type: integer, format: int64}
                  nodes:
                    type: array
                    items:
                      type: object
                      required: [node, capacity, rate, age_ms, shards]
                      properties:
                        node: {type: string}
                        capacity: {type: number, description: Requests per second that it can serve.}
                        rate: {type: number, description: Requests per second that it served.}
                        age_ms: {type: [integer, "null"], format: int64, description: "Age of this report; null if the node has not reported."}
                        shards:
                          type: array
                          items:
                            type: object
                            required: [shard, epoch, state, customers, rate]
                            properties:
                              shard: {type: integer, format: int64}
                              epoch: {type: integer, format: int64}
                              state: {enum: [owned, frozen, incoming]}
                              customers: {type: integer, format: int64, minimum: 0}
                              rate: {type: number}
              example:
                epoch: 12
                nodes:
                  - {node: n4, capacity: 150, rate: 88.5, age_ms: 31, shards: [{shard: 5, epoch: 12, state: owned, customers: 17, rate: 88.5}]}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /health:
    get:
      operationId: health
      summary: Whether the node is up
      responses:
        "200":
          description: The node is up. It is ready once it can serve or redirect clients.
          content:
            application/json:
              schema:
                type: object
                required: [id, ready]
                properties:
                  id: {type: string, x-pattern: true}
                  ready: {type: boolean}
                  leads: {type: boolean, x-pattern: true, description: "Whether this node considers itself the leader. Ordeal aims its failovers by it."}
components:
  schemas:
    Id:
      type: string
      pattern: "^[A-Za-z0-9._-]{1,128}$"
    Served:
      x-pattern: true
      type: object
      required: [node, shard, epoch, version]
      properties:
        node: {type: string, x-pattern: true, description: The node that served the request.}
        shard: {type: integer, format: int64, x-pattern: true}
        epoch: {type: integer, format: int64, x-pattern: true, description: The epoch since which it owns the shard.}
        version: {type: integer, format: int64, minimum: 0, x-pattern: true, description: "The number of recorded calls; in the response to a put, including this one."}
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
    Routing:
      x-pattern: true
      description: The shards, sorted by range. Together they contain every customer exactly once.
      content:
        application/json:
          schema:
            type: object
            required: [epoch, shards, nodes]
            properties:
              epoch: {type: integer, format: int64, description: The epoch of the latest change.}
              nodes: {type: array, items: {type: string}, description: The data nodes.}
              splits: {type: integer, format: int64, description: Informational count.}
              moves: {type: integer, format: int64, description: Informational count.}
              aborts: {type: integer, format: int64, description: Informational count of aborted moves.}
              shards:
                type: array
                items:
                  type: object
                  required: [shard, from, to, node, address, epoch]
                  properties:
                    shard: {type: integer, format: int64}
                    from: {type: [string, "null"], description: "The first customer, as region/id; null if unbounded."}
                    to: {type: [string, "null"], description: "The first customer after the range, as region/id; null if unbounded."}
                    node: {type: string}
                    address: {type: string, description: "ip:port of the node."}
                    epoch: {type: integer, format: int64}
          example:
            epoch: 12
            nodes: [n4, n5]
            shards:
              - {shard: 1, from: null, to: r1/c012, node: n4, address: "10.78.0.4:8080", epoch: 11}
              - {shard: 5, from: r1/c012, to: null, node: n5, address: "10.78.0.5:8080", epoch: 12}
    Elsewhere:
      description: >-
        Definite. Another node owns the customer. The field `location` and the header `location` are the same.
      content:
        application/json:
          schema:
            allOf:
              - $ref: "#/components/schemas/DefiniteError"
              - {type: object, required: [location], properties: {location: {type: string}}}
          example: {error: n5 serves the customer, definite: true, location: "http://10.78.0.5:8080/customers/r1/c017"}
    Malformed:
      description: Definite. The path, the query or the body does not match this contract.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    OldEpoch:
      x-pattern: true
      description: Definite. The node owns the customer, but since a later epoch than the one in the request.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    TooLarge:
      description: Definite. The body exceeds 64 KiB, the plan exceeds 128 bytes, or the customer has 10,000 calls.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Busy:
      description: Definite. Too many requests are in flight, or a queue is full.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Failed:
      description: Not definite. The node's storage failed; the change may or may not have been made.
      content: {application/json: {schema: {$ref: "#/components/schemas/IndefiniteError"}}}
    Unavailable:
      description: >-
        Definite. The customer's shard is being moved, its owner is unknown, no majority of the metadata nodes answers,
        there are no shards yet, or the only data node is to leave.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
