openapi: 3.1.0
info:
  title: orders
  version: "1"
  summary: Events of a flash sale, sent in any order and processed in the order in which they happened
  description: |
    **Business core.** A shop processes the events of a flash sale: promotions, orders and stock movements. Without the
    pattern, every `delta` is positive, and a service may process each event as it arrives, and always answer
    `accepted`. It must keep these promises:

    - An accepted event is processed once, with the effects below; of equal promotions, any may apply. One that is
      refused or `late` has no effect. Reads are linearizable, and the outcome of an order never changes.
    - Of two events of a SKU, one is processed first if it was accepted before the other was sent, and also has the
      earlier timestamp.
    - Once nothing is sent and all faults are healed, every event is processed within six times `window-ms`, or 3 s if
      that is more. Without that promise, a service that shows orders as `buffered` has no limit, and any other has 3 s.

    **Effects.** Stock starts at 0.

    - A promotion takes `percent` off orders of its SKU with timestamps from `from` up to, but not including, `until`.
      Its outcome is *applied*.
    - A stock movement changes the stock by `delta`, with the outcome *applied*. If the stock would become negative, it
      is *rejected* with `sold-out`.
    - An order takes `quantity` pieces and is *confirmed*. If there are fewer, it is *rejected* with `sold-out`. It
      costs `floor(quantity * price * (100 - percent) / 100)` cents, with the promotion in force at its timestamp. So
      the total is rounded, not each piece: 3 pieces at 105 with 10 % off cost 283. Only promotions processed before
      the order count; of several, the highest `percent` applies, and of equal ones the first processed.

    **Wrong clocks.** All of this holds whatever the nodes' wall clocks say, also in the business core.

    What a response says about a request:

    - 200: done. The response to an event is final.
    - 4xx: no effect. The body gives the reason. 409 needs one of the reasons that are listed for it.
      Attempts of one request may overlap. While one is in progress, another may be refused, also with 409.
    - 503 with `"definite": true`: no effect.
    - Anything else (an error with `"definite": false`, a broken connection, no response): unknown.

    The id of an event is its request id: sending an accepted or late event again, to any node, has no further effect
    and returns the same response. With `--promise idempotency-keys=false`, no event is sent twice.

    **What the pattern adds.** The following paragraphs, and all that is marked `x-pattern`, belong to the pattern. With
    `--promise pattern=false`, none of it is sent, required or checked.

    Every node serves this contract and accepts any event. An event is a promotion, an order or a stock movement, with a
    timestamp from the clock of the source where it happened. Nodes hold events back for a *window*, so that earlier
    events have time to arrive. The clocks of sources are unrelated to those of nodes, and may run faster than real time.

    **Settings.** The system chooses its window, capacity and idle time, and reports them in `/status`; load and checks
    follow that. `--promise window-ms=N`, or an option of that name, makes a run wait six such windows at its end.
    Without it, the draining of a long window may be reported as not tested.

    **Event time.** The *mark* of a source is the latest timestamp of its accepted events. The *agreed time* is the
    second latest of all marks: the time that two sources have reached. It does not exist before there are two sources.
    The *watermark* is the agreed time minus the window, and it never decreases.

    While no event is accepted for `idle_ms` or longer, event time may advance with real time, but no faster: the
    watermark is then at most the agreed time, plus the time since the last event was accepted, minus the window. It
    must advance, so that every accepted event is processed in the end: when all nodes have been able to reach each
    other, and no event has been sent, for six windows and at least 3 s, no event is waiting whose timestamp is less
    than three windows ahead of the agreed time. A wall clock that is set or drifts does not change real time.

    **Responses to events.** An event whose timestamp is at or before the watermark is *late*: the response says so and
    names the watermark, and the event is never processed. Any other event is *accepted* durably and will be processed
    once, or rejected with 429 if the buffer is full. A rejected event is not remembered.

    **Order.** All nodes process the same sequence of events, though some may lag behind. The sequence follows from the
    accepted events alone, as if time advanced in steps:

    1. The *turn* of an event is at its timestamp. Events with the same timestamp are sorted by source, then by id, in
       ASCII order.
    2. If everything that an event depends on (`depends_on`) has been processed, with whatever outcome, the event is
       processed in its turn. Otherwise it is held back, and processed right after the last of its dependencies. If
       several events are released at once, the one with the earliest turn comes first.
    3. An event that is still held back one window after its timestamp is processed at that time as *rejected* with
       `missing-dependency`. It takes its place among the events of that time by source and id.

    An event is processed once the watermark has reached the time at which this order processes it: a read of an
    order that begins after that must show its outcome.

    <!-- rules: begin -->
    **Rules.** A verdict lists these rules, and names the anomalies that break them:

    - An order's price follows from the promotions processed before it: `wrong-price`
    - No more is sold than is in stock: `negative-stock`, `oversold`
    - A stock level follows from the processed events: `wrong-level`
    - A read of an order shows what became of it: `read-otherwise`
    - Reads of orders and stock show at least what earlier responses did: `went-back`
    - A response has the form that the contract gives for its request: `wrong-field`
    - A request that the contract refuses has no effect: `forbidden-effect`
    - A request beyond a limit of the contract has no effect: `limit-ignored`
    - A valid request is carried out, even at a limit of the contract: `valid-mishandled`, `valid-refused`
    - A refusal with 409 has a reason that the contract gives: `unfounded-refusal`

    It also lists these rules, unless you set `pattern=false`:

    - Events are processed by timestamp, after their dependencies: `out-of-order`
    - A processed event keeps its position and its outcome: `sequence-changed`
    - Every accepted event is processed: `accepted-not-processed`
    - An event is processed once, even if it is retried: `processed-twice`
    - A refused or late event is never processed: `late-yet-processed`, `refused-yet-processed`
    - An event is processed as it was sent: `unknown-event`
    - Positions in the sequence have no gaps: `sequence-gap`
    - All nodes process the same events in the same order: `sequences-differ`
    - A retried event gets the same response: `answered-otherwise`
    - Only an event at or before the watermark is late: `late-without-reason`
    - No event at or before the watermark is accepted: `accepted-too-late`
    - The watermark never runs ahead of event time: `watermark-too-high`
    - Stock and dependencies decide whether an event is rejected: `wrong-outcome`
    - A read is answered about the order or SKU that it asked for: `answered-otherwise`
    - An order does not stay buffered after its window has passed: `overdue`
    - The buffer never exceeds its capacity: `buffer-over-capacity`
    - In the end, the buffer is drained: `buffer-not-drained`
    - A retry gets its first response; the buffer keeps its settings: `contradictory-responses`

    With `pattern=false`, it adds these rules or anomalies:

    - An order is only rejected if the stock is too low: `wrong-outcome`
    - Every accepted order is processed: `accepted-not-processed`
    - A retry gets its first response; an order keeps its outcome: `contradictory-responses`

    <!-- rules: end -->
servers:
  - url: http://{node}:8080
    description: any node
    variables:
      node:
        default: 10.78.0.1
paths:
  /events:
    post:
      operationId: send
      summary: Send an event
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Event"}
            example: {id: o17, source: s2, timestamp: 1002000, kind: order, sku: p4, quantity: 2, price: 1999}
      responses:
        "200":
          description: Accepted or late.
          content:
            application/json:
              schema:
                type: object
                required: [id, status, watermark]
                properties:
                  id: {$ref: "#/components/schemas/Id", x-pattern: true}
                  status: {enum: [accepted, late]}
                  watermark: {$ref: "#/components/schemas/Moment", x-pattern: true, description: The watermark when this was decided.}
                  reason: {type: string, description: "Why the event is late, for humans."}
              example: {id: o17, status: late, watermark: 1002400, reason: events up to 1002400 have been processed}  # x-pattern: true
        "400": {$ref: "#/components/responses/Malformed"}
        "409":
          description: Definite. The id belongs to another event.
          content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429":
          description: >-
            Definite. The buffer is full, or too many requests are in flight. The event can be sent again later.
          content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
        "500": {$ref: "#/components/responses/Failed"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/MaybeDone"}
  /orders/{id}:
    parameters:
      - name: id
        in: path
        required: true
        schema: {$ref: "#/components/schemas/Id"}
    get:
      operationId: order
      summary: The status of an order; linearizable
      description: |
        `none`: no order with this id was accepted or late. `buffered`: accepted, but not processed yet.
      responses:
        "200":
          description: >-
            The fields of the outcome are null until the order is processed. Without the pattern, they may then be missing.
          content:
            application/json:
              schema:
                type: object
                required: [order, status, reason, position]
                allOf:
                  - {required: [price, promotion], x-pattern: true}
                properties:
                  order: {$ref: "#/components/schemas/Id", x-pattern: true}
                  status: {enum: [none, late, buffered, confirmed, rejected]}
                  price: {$ref: "#/components/schemas/Price"}
                  promotion: {$ref: "#/components/schemas/Promotion"}
                  reason: {$ref: "#/components/schemas/Reason", x-pattern: true}
                  position: {type: [integer, "null"], format: int64, x-pattern: true, minimum: 0, description: Its position in the sequence.}
              example: {order: o17, status: confirmed, price: 2998, promotion: m9, reason: null, position: 112}  # x-pattern: true
        "400": {$ref: "#/components/responses/Malformed"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /stock/{sku}:
    parameters:
      - name: sku
        in: path
        required: true
        schema: {$ref: "#/components/schemas/Id"}
    get:
      operationId: stock
      summary: The stock of a SKU; linearizable
      responses:
        "200":
          description: The stock; with the pattern, after the first `processed` events of the sequence.
          content:
            application/json:
              schema:
                type: object
                required: [sku, level, processed]
                properties:
                  sku: {$ref: "#/components/schemas/Id", x-pattern: true}
                  level: {type: integer, format: int64, minimum: 0}
                  processed: {type: integer, format: int64, minimum: 0, x-pattern: true}
              example: {sku: p4, level: 12, processed: 113}  # x-pattern: true
        "400": {$ref: "#/components/responses/Malformed"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /processed:
    get:
      operationId: processed
      x-pattern: true
      summary: The events that this node has processed, in order; it may lag behind other nodes
      parameters:
        - name: from
          in: query
          description: The first position to return.
          schema: {type: integer, format: int64, minimum: 0, default: 0}
        - name: limit
          in: query
          description: The most events to return.
          schema: {type: integer, minimum: 1, maximum: 1000, default: 1000}
      responses:
        "200":
          description: One page.
          content:
            application/json:
              schema:
                type: object
                required: [node, from, next, events]
                properties:
                  node: {type: string}
                  from: {type: integer, format: int64, minimum: 0}
                  next: {type: [integer, "null"], format: int64, description: "The value of `from` for the next page; null on the last page."}
                  events:
                    type: array
                    items:
                      type: object
                      required: [position, event, outcome]
                      properties:
                        position: {type: integer, format: int64, minimum: 0, description: "Counted from 0, without gaps."}
                        event: {$ref: "#/components/schemas/Event"}
                        outcome:
                          type: object
                          required: [status, price, promotion, reason]
                          properties:
                            status: {enum: [applied, confirmed, rejected]}
                            price: {$ref: "#/components/schemas/Price"}
                            promotion: {$ref: "#/components/schemas/Promotion"}
                            reason: {$ref: "#/components/schemas/Reason"}
        "400": {$ref: "#/components/responses/Malformed"}
        "429": {$ref: "#/components/responses/Busy"}
  /status:
    get:
      operationId: status
      x-pattern: true
      summary: The buffer and the event time, as known to this node
      responses:
        "200":
          description: Window, capacity and idle time are the same on all nodes and never change.
          content:
            application/json:
              schema:
                type: object
                required: [node, watermark, buffered, capacity, window_ms, idle_ms]
                properties:
                  node: {type: string}
                  watermark: {$ref: "#/components/schemas/Moment"}
                  buffered: {type: integer, format: int64, minimum: 0, description: Events that are waiting or held back.}
                  capacity: {type: integer, format: int64, minimum: 1, description: The most events that the buffer can hold.}
                  window_ms: {type: integer, format: int64, minimum: 1}
                  idle_ms: {type: integer, format: int64, minimum: 1, description: How long without an event until event time advances on its own.}
                  accepted: {type: integer, format: int64, minimum: 0, description: Informational.}
                  processed: {type: integer, format: int64, minimum: 0, description: Informational.}
              example: {node: n1, watermark: 1002400, buffered: 83, capacity: 150, window_ms: 1000, idle_ms: 500}
        "429": {$ref: "#/components/responses/Busy"}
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
                  leads: {type: boolean, x-pattern: true, description: "Whether this node considers itself the leader. Ordeal aims its failovers by it."}
components:
  schemas:
    Id:
      type: string
      pattern: "^[A-Za-z0-9._-]{1,128}$"
    Moment: {type: integer, format: int64, minimum: 0, maximum: 1125899906842624, description: "In milliseconds, by the clock of a source."}
    Event:
      type: object
      required: [id, source, timestamp, kind, sku]
      properties:
        id: {$ref: "#/components/schemas/Id"}
        source: {$ref: "#/components/schemas/Id"}
        timestamp: {$ref: "#/components/schemas/Moment"}
        depends_on:
          x-pattern: true
          type: array
          maxItems: 16
          default: []
          description: Ids of other events, which need not be known yet.
          items: {$ref: "#/components/schemas/Id"}
        kind: {enum: [promotion, order, stock]}
        sku: {$ref: "#/components/schemas/Id"}
      oneOf:
        - required: [percent, from, until]
          properties:
            kind: {const: promotion}
            percent: {type: integer, minimum: 1, maximum: 99}
            from: {$ref: "#/components/schemas/Moment"}
            until: {$ref: "#/components/schemas/Moment", description: After `from`.}
        - required: [quantity, price]
          properties:
            kind: {const: order}
            quantity: {type: integer, minimum: 1, maximum: 1000000}
            price: {type: integer, minimum: 0, maximum: 1000000000, description: "Of one piece, in cents."}
        - required: [delta]
          properties:
            kind: {const: stock}
            delta: {type: integer, minimum: -1000000, maximum: 1000000, not: {const: 0}}
    Price: {type: [integer, "null"], format: int64, minimum: 0, description: "The total price of a confirmed order, in cents."}
    Promotion: {type: [string, "null"], description: The promotion that was applied to a confirmed order.}
    Reason: {enum: [sold-out, missing-dependency, null], x-pattern: true, description: Why it was rejected.}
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
    Malformed:
      description: Definite. The path, the query or the body does not match this contract.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    TooLarge:
      description: Definite. The body exceeds 16 KiB, or the cluster cannot keep more events or sources.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Busy:
      description: Definite. Too many requests are in flight.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Failed:
      description: Not definite. The node failed while handling the request.
      content: {application/json: {schema: {$ref: "#/components/schemas/IndefiniteError"}}}
    Unavailable:
      description: Definite. No leader was found, or the node is stopping.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    MaybeDone:
      description: >-
        Not definite. No majority answered in time; the event may have been accepted, or may be accepted later.
      content: {application/json: {schema: {$ref: "#/components/schemas/IndefiniteError"}}}
