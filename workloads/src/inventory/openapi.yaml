openapi: 3.1.0
info:
  title: inventory
  version: "1"
  summary: Stock levels in warehouses that keep working during partitions
  description: |
    Every node is a *warehouse* and serves every request for every SKU on its own, whether or not it can reach the
    others.

    - Each warehouse numbers its updates of a SKU (movements and stock-takes) from 1, without gaps. A *version vector*
      gives the number of updates of each warehouse that have been seen; a missing warehouse means none.
    - A stock-take has seen everything that its warehouse had seen at that time. Two stock-takes are in *conflict* if
      neither had seen the other. The *siblings* of a SKU are the stock-takes that no other stock-take in the vector had
      seen.
    - The stock level follows from the vector: it is the count of a stock-take, plus all movements in the vector that
      the stock-take had not seen. If there are several siblings, the rule of the SKU selects one. `merge`: the one that
      results in the lowest level. `priority`: that of the named warehouse if it is a sibling, otherwise as for `merge`.
      Without any stock-take, the count is 0. A level can be negative, because partitioned warehouses may hand out more
      than there is.
    - SKUs whose names begin with `p` use `priority` of the first node's warehouse. All others use `merge`.
    - A warehouse has any name that is unique and never changes, such as that of its node: `n1`, `n2`, ….
    - Warehouses exchange their updates. Within 3 s after the last fault, if there are no further updates, all
      warehouses return the same level, vector and siblings, and report the same conflicts: every conflicting pair,
      including stock-takes that are no longer siblings.
    - Acknowledged updates are never lost. At one warehouse, no response misses an update that an earlier response had
      seen, even across restarts.

    What a response says about a request:

    - 2xx: done.
    - 4xx, and 503 with `"definite": true`: no effect. 409 needs one of the reasons that are listed for it.
    - Anything else (an error with `"definite": false`, a broken connection, no response): unknown. The update may have
      been made, or may be made later.

    A retry of an update has the same `request_id` and the same body, and goes to the same warehouse. It has no second
    effect and is answered like the first attempt. At another warehouse it is a separate update, because the two may be
    partitioned.

    **Wrong clocks.** All of this holds whatever the nodes' wall clocks say, also in the business core.

    **Business core.** What is marked `x-pattern` belongs to the pattern, and so does all that is said about vectors,
    conflicts and working without the other nodes. With `--promise pattern=false`, none of it is requested, required or
    checked. What remains: a movement adds to the level and a stock-take replaces it; no acknowledged update is lost or
    applied twice; a SKU that is updated at only one node is linearizable there; and in the end all nodes return the same
    levels. The load then makes stock-takes only of such SKUs. A SKU without updates may also be answered with 404.

    **Without idempotency keys.** With `--promise idempotency-keys=false`, no request is sent twice. `request_id` may
    then be ignored, except that a sibling repeats it.

    <!-- rules: begin -->
    **Rules.** A verdict lists these rules, and names the anomalies that break them:

    - In the end, all warehouses agree: `divergence`
    - Every field of a response is as the contract says: `wrong-field`
    - Responses agree on what never changes: `contradictory-responses`
    - A refusal with 409 has a reason that the contract gives: `unfounded-refusal`

    It also lists these rules, unless you set `pattern=false`:

    - Every acknowledged update reaches every warehouse: `lost-update`
    - A retried update is applied once: `applied-twice`
    - A warehouse gives each update its own number: `number-used-twice`
    - The stock level matches the updates in its version vector: `wrong-level`
    - Equal version vectors mean equal stock levels and siblings: `one-vector-two-states`
    - A SKU's name determines its `rule` for conflicts: `wrong-rule`
    - A version vector counts only updates that may have succeeded: `unasked-update`
    - Every sibling matches a stock-take that may have succeeded: `invented-sibling`
    - Only a warehouse that has seen a stock-take can replace it: `sibling-missing`
    - A stock-take replaces those that its warehouse has seen: `sibling-outlived`
    - Concurrent stock-takes are reported as a conflict: `conflict-missed`
    - Only concurrent stock-takes are reported as a conflict: `false-conflict`, `invented-conflict`
    - A warehouse never forgets an update that it has seen: `monotonic-reads`, `monotonic-writes`, `read-your-writes`,
      `vector-went-back`, `writes-follow-reads`
    - A warehouse accepts updates during a partition: `stopped-accepting`

    With `pattern=false`, it adds these rules or anomalies:

    - In the end, the level is the sum of the movements: `wrong-total`
    - A warehouse's stock level reflects its own updates: `nonlinearizable`

    <!-- rules: end -->
servers:
  - url: http://{node}:8080
    variables:
      node:
        default: 10.78.0.1
paths:
  /stock/{sku}:
    parameters:
      - $ref: "#/components/parameters/sku"
    get:
      operationId: stock
      summary: The level, vector and siblings of a SKU
      responses:
        "200":
          description: As known to this warehouse. A SKU without updates has level 0 and an empty vector.
          content:
            application/json:
              schema:
                type: object
                required: [level, vector, rule, siblings]
                properties:
                  level: {type: integer}
                  vector: {$ref: "#/components/schemas/Vector", x-pattern: true}
                  rule:
                    x-pattern: true
                    oneOf:
                      - type: object
                        required: [kind]
                        properties: {kind: {const: merge}}
                      - type: object
                        required: [kind, warehouse]
                        properties: {kind: {const: priority}, warehouse: {type: string}}
                  siblings:
                    x-pattern: true
                    type: array
                    description: Sorted by warehouse.
                    items: {$ref: "#/components/schemas/StockTake"}
        "400": {$ref: "#/components/responses/Malformed"}
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
  /stock/{sku}/movements:
    parameters:
      - $ref: "#/components/parameters/sku"
    post:
      operationId: move
      summary: Record a movement; negative for goods that leave
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [request_id, delta]
              properties:
                request_id: {$ref: "#/components/schemas/Id"}
                delta: {type: integer, minimum: -1000000000, maximum: 1000000000}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        "400": {$ref: "#/components/responses/Malformed"}
        "409": {$ref: "#/components/responses/Reused"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /stock/{sku}/count:
    parameters:
      - $ref: "#/components/parameters/sku"
    put:
      operationId: count
      summary: Record a stock-take
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [request_id, level]
              properties:
                request_id: {$ref: "#/components/schemas/Id"}
                level: {type: integer, minimum: 0, maximum: 1000000000}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        "400": {$ref: "#/components/responses/Malformed"}
        "409": {$ref: "#/components/responses/Reused"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /conflicts:
    get:
      operationId: conflicts
      x-pattern: true
      summary: All conflicts known to this warehouse, in the order in which it found them
      parameters:
        - name: from
          in: query
          description: The number of conflicts to skip.
          schema: {type: integer, minimum: 0, default: 0}
      responses:
        "200":
          description: One page.
          content:
            application/json:
              schema:
                type: object
                required: [conflicts, next]
                properties:
                  conflicts:
                    type: array
                    items:
                      type: object
                      required: [sku, stock_takes]
                      properties:
                        sku: {$ref: "#/components/schemas/Id"}
                        stock_takes:
                          type: array
                          minItems: 2
                          maxItems: 2
                          items:
                            type: object
                            required: [warehouse, number]
                            properties:
                              warehouse: {type: string}
                              number: {type: integer, minimum: 1}
                  next: {type: [integer, "null"], description: "The value of `from` for the next page; null on the last page."}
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
                  id: {type: string}
                  ready: {type: boolean}
components:
  parameters:
    sku:
      name: sku
      in: path
      required: true
      schema: {$ref: "#/components/schemas/Id"}
  schemas:
    Id:
      type: string
      pattern: "^[A-Za-z0-9._-]{1,128}$"
    Vector:
      type: object
      description: For each warehouse, how many of its updates have been seen.
      additionalProperties: {type: integer, minimum: 1}
      example: {n1: 17, n3: 4}
    StockTake:
      type: object
      required: [warehouse, number, request_id, counted, vector]
      properties:
        warehouse: {type: string}
        number: {type: integer, minimum: 1}
        request_id: {$ref: "#/components/schemas/Id"}
        counted: {type: integer}
        vector:
          description: Everything it had seen, including itself.
          $ref: "#/components/schemas/Vector"
        counted_at_ms: {type: integer, description: "By the warehouse's clock; informational."}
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
    Done:
      description: Done. The update is on the warehouse's disk.
      content:
        application/json:
          schema:
            type: object
            required: [warehouse, number, vector, level]
            properties:
              warehouse: {type: string, x-pattern: true}
              number: {type: integer, minimum: 1, x-pattern: true, description: The number of this update at the warehouse.}
              vector:
                x-pattern: true
                description: The vector right after the update, which it includes.
                $ref: "#/components/schemas/Vector"
              level: {type: integer, description: The level right after the update.}
          example: {warehouse: n1, number: 17, vector: {n1: 17, n3: 4}, level: 120}
    Malformed:
      description: Definite. The path, the query or the body does not match this contract.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Reused:
      description: Definite. The request id was already used for another update.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    TooLarge:
      description: Definite. The body exceeds 64 KiB.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Busy:
      description: Definite. Too many requests are in flight, or a queue is full.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Failed:
      description: Not definite. The node's storage failed; the update may or may not have been made.
      content: {application/json: {schema: {$ref: "#/components/schemas/IndefiniteError"}}}
    Unavailable:
      description: Definite. The node is stopping.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
