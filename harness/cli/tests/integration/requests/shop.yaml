openapi: 3.1.0
servers: [{ url: "https://example.invalid/v1" }]
paths:
  /items:
    post:
      requestBody: { $ref: "#/bodies/name" }
      responses: { 201: { links: { get: { parameters: { item: "$response.body#/ref" } } } } }
    delete: {}
  /items/{item}:
    get: {}
    delete: {}
    patch:
      requestBody:
        content:
          application/json:
            example: { colour: "#{{red}}", shelf_id: 1 }
            schema: { properties: { colour: {}, shelf_id: { type: integer }, callback_url: {} } }
  /items/bump: { post: { requestBody: { $ref: "#/bodies/name" } } }
  /items/delete_all_except: { post: { requestBody: { $ref: "#/bodies/name" } } }
  /items/{item}/fail: { post: {} }
  /items/{item}/merge:
    post: { requestBody: { content: { application/json: { schema: { required: [into], properties: { into: { type: integer } } } } } } }
  /items/{item}/move: { post: { requestBody: { $ref: "https://example.invalid/move.yaml" } } }
  /items/{item}/webhooks: { post: {} }
  /shelves/{shelf}: { get: {}, delete: {} }
  /shelves/{shelf}/labels: { post: {} }
  /carts: { post: {} }
  /carts/{cart}: { get: {}, delete: {} }
bodies:
  name: { content: { application/json: { schema: { required: [name], properties: { name: { example: old } } } } } }
