openapi: 3.0.3
servers: [{ url: /v1 }]
paths:
  /orders: { post: {} }
  /orders/{order}: { get: {} }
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
