// Serves the workload `ids` over HTTP. `generate` returns a promise of the answer.
const http = require("http");

module.exports = (generate, isLeader = () => false) =>
  http
    .createServer((request, response) => {
      request.resume();
      if (request.url === "/leader") {
        return response.writeHead(isLeader() ? 200 : 503).end();
      }
      generate()
        .catch((error) => ({ type: "info", error: String(error) }))
        .then((answer) => response.end(JSON.stringify(answer)));
    })
    .listen(7000);
