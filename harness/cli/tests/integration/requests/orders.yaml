openapi: 3.0.3
servers: [{ url: /v1 }]
paths:
  /orders:
    post:
      requestBody:
        content:
          application/json:
            schema: { properties: { max_lines: { type: integer }, max_age: { type: integer } } }
  /orders/{order}:
    get: {}
    patch:
      requestBody:
        content:
          application/json:
            schema:
              properties:
                a: { minLength: 20 }
                b: {}
                c: { enum: [low, high] }
                discount: { type: number, maximum: 0.5 }
                frozen: {}
                is_live: { type: boolean }
                paused: { type: boolean }
                priority: { type: integer }
                status: { enum: [open, active, held] }
                version: { type: integer }
  /orders/{order}/activate: { post: {} }
  /orders/{order}/archive: { post: {} }
  /orders/{order}/cancel: { post: {} }
  /orders/{order}/charge: { post: {} }
  /orders/{order}/deliver: { post: {} }
  /orders/{order}/pay: { post: {} }
  /orders/{order}/ship: { post: {} }
  /orders/{order}/book:
    post:
      parameters: [{ name: X-Idempotency-Key, in: header }]
      requestBody:
        content:
          application/json:
            schema:
              required: [side, transaction_id]
              properties: { side: { enum: [debit, credit] }, transaction_id: { type: string }, position: { type: integer } }
  /orders/{order}/payments: { get: {} }
  /orders/{order}/lines: { post: {} }
  /orders/{order}/lines/{line}:
    get: {}
    patch: { requestBody: { content: { application/json: { schema: { properties: { sku: { type: string } } } } } } }
