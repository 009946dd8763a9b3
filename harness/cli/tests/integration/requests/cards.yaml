openapi: 3.0.3
paths:
  /login: { post: {} }
  /cards: { post: {} }
  /cards/{id}: { get: {} }
  /cards/{id}/close: { post: {} }
  /cards/{id}/load:
    post:
      parameters: [{ name: Idempotency-Key, in: header }]
      requestBody:
        content:
          application/json: { schema: { required: [amount], properties: { amount: { type: integer } } } }
  /vouchers: { post: {} }
  /vouchers/{id}: { get: {} }
  /vouchers/{id}/close: { post: {} }
