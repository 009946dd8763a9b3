openapi: 3.1.0
info:
  title: accounts
  version: "1"
  summary: Bank accounts in a fixed number of partitions, with atomic transfers and nodes that join at runtime
  description: |
    **Business core.** A bank keeps accounts, and transfers money between them. Each balance is linearizable and never
    negative. A transfer changes both accounts or neither, so `/balances` of all accounts always has the same total.
    Without the pattern, the response to a transfer may omit any field; those that it has are checked. In that mode,
    the load also sends two transfers at once from an account that has enough money for only one of them.

    What a response says about a request:

    - 200: done, durably, even if all nodes are killed at once.
    - 4xx: no effect, now or later. The body gives the reason. 409 needs one of the reasons that are listed for it.
      Attempts of one request may overlap. While one is in progress, another may be refused, also with 409.
    - 503 with `"definite": true`: no effect.
    - Anything else (an error with `"definite": false`, a broken connection, no response): unknown.

    Every change has a request id chosen by its client. A retry, at any node, is the same request, and any number of
    attempts have one effect. A later attempt may succeed although an earlier one was refused. A transfer's request id
    is remembered in the partition of the account that pays, so use each request id for one transfer only. With
    `--promise idempotency-keys=false`, no request is sent again, and request ids may be ignored. If an `open` is not
    acknowledged and the account is still missing, a new one follows; it must not change an account that exists.

    **Wrong clocks.** What is said about responses holds whatever the nodes' wall clocks say, also in the business core.

    **What the pattern adds.** The following paragraphs, and all that is marked `x-pattern`, belong to the pattern. With
    `--promise pattern=false`, none of it is sent, required or checked.

    Every node serves this contract and can be asked about any account. A node that is running but not yet a member
    answers `/health` with 200; it forwards every other request or, if it cannot, answers with 503 and
    `"definite": true`.

    Each account belongs to one of a fixed number of partitions (the system chooses it). The partition follows from the account's
    name and never changes. Each partition has one owner per epoch. Epochs start at 1 and grow by one with every change
    of the owner. The members are the nodes that can own partitions; Ordeal reads their names from `/partitions`.

    A node that joins receives its share of the partitions in the background: `partitions / members`, rounded down. No
    other partition moves, and each moves once. Partitions move as a whole.

    An account has a balance in cents, which is never negative, and a version: 1 when it is opened, and one more with
    each transfer from or to it. A version of an account always has the same balance, whichever node returns it.

    Transfers and reads are strictly serializable: one order of all of them explains every response and agrees with real
    time. A transfer changes both accounts or neither. Money is neither created nor lost.

    While the owner of an account is down or partitioned, the account is unavailable, and so are transfers from or to
    it. When all nodes have been able to reach each other for 3 s, no transfer is undecided, and the partition counts of
    all members differ by at most one. The 3 s count from when all clocks are right again.

    **Availability.** While partitions move and no fault is active, the accounts of all other partitions go unserved for
    at most 10 s. A system that needs longer states that with `--promise serve-ms=N`.

    <!-- rules: begin -->
    **Rules.** A verdict lists these rules, and names the anomalies that break them:

    - Every complete snapshot has the same total: `wrong-total`
    - No snapshot shows an overdrawn account: `negative-value`
    - A snapshot without a null has the requested accounts, and no others: `missing-account`, `no-number`,
      `unexpected-account`
    - A response has the form that the contract gives for its request: `wrong-field`
    - A refusal with 409 has a reason that the contract gives: `unfounded-refusal`
    - A write gets 404 only if it refers to a missing record: `refused-as-absent`
    - A request that the contract refuses has no effect: `forbidden-effect`
    - A request beyond a limit of the contract has no effect: `limit-ignored`
    - A valid request is carried out, even at a limit of the contract: `valid-mishandled`, `valid-refused`

    It also lists these rules, unless you set `pattern=false`:

    - An acknowledged transfer is never lost: `lost-transfer`
    - In the end, a transfer has changed both accounts or neither: `half-transfer`
    - A retried transfer has one effect and one receipt: `repeated-transfer`
    - Each account version has one balance, and comes from one transfer: `two-balances`, `version-made-twice`
    - A balance changes only by the amounts of successful transfers: `unexplained-balance`, `version-skipped`
    - An open account never disappears: `missing-account`
    - A response is about what was asked for: `other-account`, `other-receipt`
    - All transfers and reads fit into one order: `not-serializable`
    - Each data partition is listed once, and a cluster member owns it: `partition-missing`, `unknown-owner`
    - A node stays a member until it leaves: `member-lost`
    - An account stays in its partition: `partition-changed`
    - Partition maps agree on the owner of a partition in an epoch: `two-owners`
    - The epoch of a partition never goes back: `epoch-went-back`
    - Rebalancing moves no more partitions than necessary: `moved-needlessly`
    - In the end, the partitions are spread evenly: `unbalanced`
    - During a move, data that is not moving is served within `serve-ms`: `stopped-by-move`

    With `pattern=false`, it adds these rules or anomalies:

    - A balance reflects every earlier transfer, once: `nonlinearizable`
    - A retry gets the response of its first attempt: `contradictory-responses`

    <!-- rules: end -->
servers:
  - url: http://{node}:8080
    description: any node
    variables:
      node:
        default: 10.78.0.1
paths:
  /accounts:
    post:
      operationId: open
      summary: Open an account
      description: If the account was already opened with this balance, the response is the same as the first time.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [request_id, id, balance]
              properties:
                request_id: {$ref: "#/components/schemas/Id"}
                id: {$ref: "#/components/schemas/Id"}
                balance: {type: integer, format: int64, minimum: 0, maximum: 1000000000000000}
            example: {request_id: open-a1, id: a1, balance: 1000000000}
      responses:
        "200":
          description: The account is open. With the pattern, its version is 1.
          content: {application/json: {schema: {$ref: "#/components/schemas/Account"}}}
        "400": {$ref: "#/components/responses/Malformed"}
        "409":
          description: Definite. The account was already opened with another balance.
          content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/MaybeDone"}
  /accounts/{id}:
    parameters:
      - name: id
        in: path
        required: true
        schema: {$ref: "#/components/schemas/Id"}
    get:
      operationId: read
      summary: The balance of an account
      responses:
        "200":
          description: The account at some moment between request and response.
          content: {application/json: {schema: {$ref: "#/components/schemas/Account"}}}
        "400": {$ref: "#/components/responses/Malformed"}
        "404":
          description: There is no such account.
          content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /transfers:
    post:
      operationId: transfer
      summary: Move money from one account to another
      description: The accounts must be different.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [request_id, from, to, amount]
              properties:
                request_id: {$ref: "#/components/schemas/Id"}
                from: {$ref: "#/components/schemas/Id"}
                to: {$ref: "#/components/schemas/Id"}
                amount: {type: integer, format: int64, minimum: 1, maximum: 1000000000000000}
            example: {request_id: t17, from: a1, to: a4, amount: 17}
      responses:
        "200":
          description: >-
            Done, now or by an earlier attempt. Both accounts are returned as they were right after the transfer.
          content: {application/json: {schema: {$ref: "#/components/schemas/Receipt"}}}
        "400": {$ref: "#/components/responses/Malformed"}
        "404":
          description: Definite. There is no such account.
          content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
        "409":
          description: |
            Definite. The payer's balance is insufficient, the payee's balance would exceed 2^63 - 1, or the request id was
            already used for another transfer from this account.
          content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/MaybeDone"}
  /balances:
    get:
      operationId: balances
      summary: A consistent snapshot of several accounts
      parameters:
        - name: ids
          in: query
          required: true
          description: Account names, separated by commas; 1 to 1000.
          allowReserved: true
          schema: {type: string, pattern: "^[A-Za-z0-9._-]{1,128}(,[A-Za-z0-9._-]{1,128})*$"}
      responses:
        "200":
          description: All accounts at the same moment between request and response.
          content:
            application/json:
              schema:
                type: object
                required: [balances]
                properties:
                  balances:
                    type: object
                    description: Exactly the requested accounts, by name; null for an account that does not exist.
                    additionalProperties:
                      oneOf: [{$ref: "#/components/schemas/Account"}, {type: "null"}]
              example: {balances: {a1: {id: a1, balance: 999999983, version: 2}, a9: null}}  # x-pattern: true
        "400": {$ref: "#/components/responses/Malformed"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "500": {$ref: "#/components/responses/Failed"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /partitions:
    get:
      operationId: partitions
      x-pattern: true
      summary: The owners of all partitions, and the partitions of some accounts
      description: Linearizable. Epochs never decrease, whichever node is asked.
      parameters:
        - name: ids
          in: query
          description: Account names, separated by commas; at most 1000. The accounts need not exist.
          allowReserved: true
          schema: {type: string}
      responses:
        "200":
          description: |
            `partitions`: all partitions, numbered from 0, each with the member that owns it; their number never changes.
            `nodes`: all members, both the initial ones and those added later. `accounts`: the partition of each requested
            account.
          content:
            application/json:
              schema:
                type: object
                required: [partitions, nodes, accounts]
                properties:
                  partitions:
                    type: array
                    items:
                      type: object
                      required: [partition, node, epoch]
                      properties:
                        partition: {type: integer, format: int64, minimum: 0}
                        node: {type: string}
                        epoch: {type: integer, format: int64, minimum: 1}
                  nodes: {type: array, items: {type: string}}
                  accounts: {type: object, additionalProperties: {type: integer, format: int64, minimum: 0}}
              example:
                partitions: [{partition: 0, node: n1, epoch: 1}, {partition: 1, node: n2, epoch: 1}]
                nodes: [n1, n2, n3]
                accounts: {a1: 0}
        "400": {$ref: "#/components/responses/Malformed"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /nodes:
    post:
      operationId: join
      x-pattern: true
      summary: Add a node
      description: >-
        Sent by the `join` fault, not by the clients of the workload. The node must be one of the configured peers.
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
            example: {request_id: join-n4, id: n4}
      responses:
        "200":
          description: The node is a member, durably, until it is removed. Partitions are moved to it in the background.
          content:
            application/json:
              schema: {type: object, required: [id], properties: {id: {type: string}}}
        "400": {$ref: "#/components/responses/Malformed"}
        "404":
          description: Definite. The node is not one of the configured peers.
          content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/MaybeDone"}
  /leaving:
    post:
      operationId: leave
      x-pattern: true
      summary: Remove a node
      description: >-
        Sent before the node is stopped. Only nodes that joined later can leave. Repeat the request until it is answered
        with 200.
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
            example: {request_id: leave-n4-1, id: n4}
      responses:
        "200":
          description: The node is no longer a member, and the other nodes no longer need it.
          content:
            application/json:
              schema: {type: object, required: [id], properties: {id: {type: string}}}
        "400": {$ref: "#/components/responses/Malformed"}
        "404":
          description: Definite. The node is not one of the configured peers.
          content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
        "409":
          description: Definite. The node is an initial member and cannot leave.
          content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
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
    Account:
      type: object
      required: [id, balance, version]
      properties:
        id: {$ref: "#/components/schemas/Id"}
        balance: {type: integer, format: int64, minimum: 0}
        version: {type: integer, format: int64, minimum: 1, x-pattern: true}
      example: {id: a1, balance: 999999983, version: 2}  # x-pattern: true
    Receipt:
      type: object
      required: [request_id, amount, from, to]
      properties:
        request_id: {$ref: "#/components/schemas/Id"}
        amount: {type: integer, format: int64, minimum: 1}
        from: {$ref: "#/components/schemas/Account"}
        to: {$ref: "#/components/schemas/Account"}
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
      description: Definite. The body exceeds 64 KiB, or the request names more than 1000 accounts.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Busy:
      description: Definite. Too many requests are in flight, or a queue is full.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    Failed:
      description: Not definite. The node's storage failed; the change may or may not have been made.
      content: {application/json: {schema: {$ref: "#/components/schemas/IndefiniteError"}}}
    Unavailable:
      description: >-
        Definite. An owner cannot be reached, its partition is being moved, an undecided transfer has locked an account,
        the accounts change too fast for a snapshot, or a node is to join before the partition map is known.
      content: {application/json: {schema: {$ref: "#/components/schemas/DefiniteError"}}}
    MaybeDone:
      description: >-
        Not definite. An owner did not answer in time, or other nodes still need the node that is to leave. Also for a
        join or leave that a later request has undone since an earlier attempt, whose request id was used for another
        node, or after which no initial member can confirm the partition map.
      content: {application/json: {schema: {$ref: "#/components/schemas/IndefiniteError"}}}
