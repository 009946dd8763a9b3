openapi: 3.1.0
info:
  title: iot
  version: "1"
  summary: Machines in a factory, as a replicated state machine
  description: |
    **Business core.** A factory follows the states of its machines. Each machine is linearizable across all nodes, and
    follows the rules of the next paragraph. A retry has no further effect, and returns the same `state`.

    A machine is `running`, on `alert`, `slowed` or in `shutdown`; a machine without any readings is running. A reading
    at or above the first threshold of its kind moves the machine one step forward in this order, so repeated alerts
    escalate. A reading at or above the second threshold shuts the machine down at once. Other readings change nothing.
    Only an operator's reset returns a machine to `running`, from any state. The thresholds are defined by
    `x-thresholds` below.

    What a response says about a request:

    - 2xx: done. The change is durable, and visible to every later linearizable read at any node.
    - 4xx: no effect. The body gives the reason. 409 needs one of the reasons that are listed for it.
      Attempts of one request may overlap. While one is in progress, another may be refused, also with 409.
    - 503 with `"definite": true`: no effect.
    - Anything else (an error with `"definite": false`, a broken connection, no response): unknown. The change may have
      been made, may become visible at any later time, or never.

    `definite` refers to this attempt only. If an earlier attempt with the same request id ended unknown, it stays
    unknown until a retry is answered with 2xx.

    Every change carries a globally unique `request_id` chosen by the client. A retry sends the same body, to any node.
    Any number of attempts have one effect, and all return the transition of the first. A request id is remembered for
    at least 100,000 later transitions. With `--promise idempotency-keys=false`, no request is sent twice.

    **Wrong clocks.** All of this holds whatever the nodes' wall clocks say, also in the business core.

    **What the pattern adds.** The following paragraphs, and all that is marked `x-pattern`, belong to the pattern. With
    `--promise pattern=false`, none of it is sent, required or checked.

    Every node serves this contract and can be asked about any machine.

    Every reading and every reset that takes effect is a *transition* in one log, which is the same on all nodes. Its
    index is above 0 and increases, with gaps if the log has other entries. Each node has applied the log up to some
    index. A transition that changes a state is also an *event*; events are numbered from 1 without gaps, in log order.
    What a node returns never shrinks, even across restarts. A node that lags behind returns less, but never something
    different.

    **Availability.** While less than half of the nodes are down, paused or cut off, and no other fault is active, each
    other node serves readings, resets and reads of machines again within 30 s. A system that needs longer states that
    with `--promise serve-ms=N`.

    <!-- rules: begin -->
    **Rules.** A verdict lists these rules, and names the anomalies that break them:

    - A machine's state follows from all earlier readings and resets: `nonlinearizable`
    - A response has the form that the contract gives for its request: `wrong-field`
    - A retry gets the response of its first attempt: `contradictory-responses`
    - A request that the contract refuses has no effect: `forbidden-effect`
    - A request beyond a limit of the contract has no effect: `limit-ignored`
    - A valid request is carried out, even at a limit of the contract: `valid-mishandled`, `valid-refused`
    - A refusal with 409 has a reason that the contract gives: `unfounded-refusal`

    It also lists these rules, unless you set `pattern=false`:

    - All nodes have the same transition at each index: `log-fork`
    - An acknowledged request is never lost from the log: `lost-transition`
    - A request is in the log only once: `applied-twice`
    - The log has only what was sent and not refused: `invented-transition`
    - A request's log entry matches its response: `contradicted-answer`
    - A transition follows from the last state and the thresholds: `wrong-transition`
    - A page of the log has increasing indices within its range: `log-disorder`
    - A node's log never shrinks, even across restarts: `log-shrunk`
    - A strong read of the log sees every earlier transition: `stale-log`
    - All nodes end with the same log: `unequal-end`
    - Responses about a machine agree on its state after a transition: `conflicting-action`
    - An immediate retry returns the transition of the first attempt: `retry-answered-differently`
    - Responses never go back to an outdated state of a machine: `stale-answer`
    - A machine that has shut down stays down until it is reset: `shutdown-forgotten`
    - The stream has every change of state, without gaps: `event-gap`
    - A consumer gets each event only once: `event-repeated`
    - Events are in the order of the log: `event-disorder`
    - An event number always means the same event on all nodes: `event-fork`
    - Every event matches a transition in the log: `event-invented`
    - A node that cannot replay its log tells its operator: `damage-not-reported`
    - Without a minority, the other nodes serve within `serve-ms`: `stopped-serving`

    <!-- rules: end -->
servers:
  - url: http://{node}:8080
    description: any node
    variables:
      node:
        default: 10.78.0.1
x-thresholds:
  # Degrees Celsius.
  temperature: {alert: 80, shutdown: 120}
  # Millimetres per second.
  vibration: {alert: 7, shutdown: 11}
  # Kilowatts.
  energy: {alert: 50, shutdown: 80}
paths:
  /machines/{id}:
    parameters:
      - $ref: "#/components/parameters/machine"
    get:
      operationId: machine
      summary: The state of a machine
      description: Linearizable.
      responses:
        "200":
          description: The machine's state after its last transition.
          content:
            application/json:
              schema:
                type: object
                required: [machine, state, index]
                properties:
                  machine: {$ref: "#/components/schemas/Id", x-pattern: true}
                  state: {$ref: "#/components/schemas/State"}
                  index:
                    x-pattern: true
                    type: integer
                    format: int64
                    description: The index of this machine's last transition; 0 if there is none.
              example: {machine: m1, state: alert, index: 17}  # x-pattern: true
        "400": {$ref: "#/components/responses/Malformed"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /machines/{id}/readings:
    parameters:
      - $ref: "#/components/parameters/machine"
    post:
      operationId: reading
      summary: Record a sensor reading
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [request_id, sensor, kind, value]
              properties:
                request_id: {$ref: "#/components/schemas/Id"}
                sensor: {$ref: "#/components/schemas/Id"}
                kind: {$ref: "#/components/schemas/Kind"}
                value: {$ref: "#/components/schemas/Value"}
            example: {request_id: r-123, sensor: s1, kind: temperature, value: 83.5}
      responses: &mutated
        "200":
          description: Done. The machine right after this transition.
          content:
            application/json:
              schema:
                type: object
                required: [machine, state, index, term]
                properties:
                  machine: {$ref: "#/components/schemas/Id", x-pattern: true}
                  state: {$ref: "#/components/schemas/State"}
                  index: {type: integer, format: int64, x-pattern: true, description: The index of the transition in the log.}
                  term: {type: integer, format: int64, x-pattern: true, description: The term in which it was proposed; constant without elections.}
              example: {machine: m1, state: alert, index: 17, term: 2}  # x-pattern: true
        "400": {$ref: "#/components/responses/Malformed"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/MaybeDone"}
  /machines/{id}/reset:
    parameters:
      - $ref: "#/components/parameters/machine"
    post:
      operationId: reset
      summary: Reset a machine to `running`, on behalf of an operator
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [request_id]
              properties:
                request_id: {$ref: "#/components/schemas/Id"}
            example: {request_id: r-124}
      responses: *mutated
  /log:
    get:
      operationId: log
      x-pattern: true
      summary: The log of transitions, in pages
      parameters: &page
        - name: from
          in: query
          description: The first index (log) or number (events) to return. Default, the oldest that is kept.
          schema: {type: integer, format: int64, minimum: 0}
        - name: limit
          in: query
          schema: {type: integer, minimum: 1, maximum: 1000, default: 1000}
        - name: consistency
          in: query
          description: |
            `local`: what this node has applied, which may lag behind. `strong`: at least everything that was acknowledged, or
            returned by any node, before the request.
          schema: {enum: [local, strong], default: local}
      responses:
        "200":
          description: |
            All transitions from index `from` up to, but not including, `next`. A page with fewer than `limit` entries reaches
            up to `applied`, so its `next` is above that.
          content:
            application/json:
              schema:
                type: object
                required: [from, next, applied, entries]
                properties:
                  from: {type: integer, format: int64, description: "As in the request, if that has it."}
                  next: {type: integer, format: int64}
                  applied: {type: integer, format: int64, description: The index of the last transition that this node had applied.}
                  entries:
                    type: array
                    items: {$ref: "#/components/schemas/Transition"}
        "400": {$ref: "#/components/responses/Malformed"}
        "410": {$ref: "#/components/responses/Gone"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /events:
    get:
      operationId: events
      x-pattern: true
      summary: The events, in pages
      parameters: *page
      responses:
        "200":
          description: All events from number `from` up to, but not including, `next`.
          content:
            application/json:
              schema:
                type: object
                required: [from, next, applied, events]
                properties:
                  from: {type: integer, format: int64, description: "As in the request, if that has it."}
                  next: {type: integer, format: int64}
                  applied: {type: integer, format: int64, description: The index of the last transition that this node had applied.}
                  events:
                    type: array
                    items: {$ref: "#/components/schemas/Event"}
        "400": {$ref: "#/components/responses/Malformed"}
        "410": {$ref: "#/components/responses/Gone"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /events/stream:
    get:
      operationId: stream
      x-pattern: true
      summary: The events as server-sent events
      description: |
        First the existing events from number `from` on, then new ones as they happen. Each message has the event's number as
        `id` and a single `data` line with the event as JSON. When a stream ends, a consumer can continue at any node, after
        the last number that it received.
      parameters:
        - name: from
          in: query
          schema: {type: integer, format: int64, minimum: 0}
        - name: limit
          in: query
          description: The stream ends after this many events.
          schema: {type: integer, format: int64}
        - name: for_ms
          in: query
          description: The stream ends after this time. The default and the maximum are ten minutes.
          schema: {type: integer, format: int64}
      responses:
        "200":
          description: The stream.
          content:
            text/event-stream:
              schema: {type: string}
              example: "id: 5\ndata: {\"number\":5,\"index\":17,\"term\":2,\"machine\":\"m1\",\"before\":\"running\",\"after\":\"alert\"}\n\n"
        "400": {$ref: "#/components/responses/Malformed"}
        "410": {$ref: "#/components/responses/Gone"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /health:
    get:
      operationId: health
      summary: Whether the node is ready
      responses:
        "200":
          description: The node is ready once it knows a leader. It never is if its log is damaged.
          content:
            application/json:
              schema:
                type: object
                required: [id, ready]
                properties:
                  id: {type: string, x-pattern: true, description: The node's name.}
                  ready: {type: boolean}
                  leads: {type: boolean, x-pattern: true, description: "Whether this node considers itself the leader. Ordeal aims its failovers by it."}
              example: {id: n1, ready: true}  # x-pattern: true
  /operator/status:
    get:
      operationId: status
      x-pattern: true
      summary: The status of a node, for its operator
      description: |
        Answered in every state. A starting node refuses clients (503, definite) until it has replayed its snapshot and log and
        has caught up. A node whose snapshot or log cannot be read refuses them until an operator replaces it. Ordeal only
        asks a node whose files it has damaged, and does not wait for one that answers `damaged`.
      responses:
        "200":
          description: The status.
          content:
            application/json:
              schema:
                type: object
                required: [state, reason]
                properties:
                  state: {enum: [catching-up, serving, damaged]}
                  reason: {type: [string, "null"], description: "What is damaged, and where."}
                  raft: {description: The state of the Raft node; informational.}
              example: {state: damaged, reason: "the log is damaged at 17: its checksum is wrong", raft: null}
components:
  parameters:
    machine:
      name: id
      in: path
      required: true
      description: The machine.
      schema: {$ref: "#/components/schemas/Id"}
  schemas:
    Id:
      type: string
      minLength: 1
      maxLength: 128
      pattern: "^[A-Za-z0-9._-]+$"
    Kind:
      type: string
      enum: [temperature, vibration, energy]
    Value:
      type: number
      minimum: -1000000
      maximum: 1000000
      description: At most three decimals, because nodes calculate in thousandths.
    State:
      type: string
      enum: [running, alert, slowed, shutdown]
    Transition:
      x-pattern: true
      type: object
      required: [index, term, request_id, machine, action, before, after]
      properties:
        index: {type: integer, format: int64}
        term: {type: integer, format: int64}
        request_id: {$ref: "#/components/schemas/Id"}
        machine: {$ref: "#/components/schemas/Id"}
        action: {enum: [reading, reset]}
        sensor: {$ref: "#/components/schemas/Id"}
        kind: {$ref: "#/components/schemas/Kind"}
        value: {$ref: "#/components/schemas/Value"}
        before: {$ref: "#/components/schemas/State"}
        after: {$ref: "#/components/schemas/State"}
      description: Readings also have `sensor`, `kind` and `value`, as they were sent.
    Event:
      x-pattern: true
      type: object
      required: [number, index, term, machine, before, after]
      properties:
        number: {type: integer, format: int64, minimum: 1}
        index: {type: integer, format: int64, description: The index of its transition.}
        term: {type: integer, format: int64}
        machine: {$ref: "#/components/schemas/Id"}
        before: {$ref: "#/components/schemas/State"}
        after: {$ref: "#/components/schemas/State"}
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
    Malformed:
      description: Definite. The path, the query or the body does not match this contract.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Conflict:
      description: Definite. The request id was already used for something else.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Gone:
      x-pattern: true
      description: >-
        Definite. The requested entries are no longer kept. Nodes keep at least the last 100,000; the reason names the
        oldest.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    TooLarge:
      description: Definite. The body exceeds 16 KiB, or there are already 10,000 machines.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Busy:
      description: Definite. Too many requests or streams are in flight.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Unavailable:
      description: |
        Definite. The node is catching up or damaged, or no leader could be reached. A read always has no effect, whatever went
        wrong.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    MaybeDone:
      description: >-
        Not definite. The change was proposed, but no majority confirmed it in time; it may have been made, or may be
        made later.
      content: {application/json: {schema: {$ref: "#/components/schemas/IndefiniteError"}}}
