"""Balances in Redis: `POST /ACCOUNT` deposits the amount in its body, and `GET /ACCOUNT` reads the balance."""
import socket
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


def add(account: str, amount: int) -> int:
    with socket.create_connection(("redis", 6379), timeout=1) as redis:
        redis.sendall(f"INCRBY {account} {amount}\r\n".encode())
        return int(redis.makefile().readline().removeprefix(":"))


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.answer(0)

    def do_POST(self) -> None:
        self.answer(int(self.rfile.read(int(self.headers["Content-Length"]))))

    def answer(self, amount: int) -> None:
        try:
            body = str(add(self.path, amount)).encode()
        except (OSError, ValueError):
            self.send_error(503)
            return
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


ThreadingHTTPServer(("", 8000), Handler).serve_forever()
