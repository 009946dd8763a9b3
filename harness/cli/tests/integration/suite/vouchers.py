"""`vouchers.py FLAW` hands out vouchers from a list in Redis, and `vouchers.py test` is its suite."""

import json
import socket
import sys
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import urlopen


def redis(command: str) -> str:
    with socket.create_connection(("db", 6379), 5) as link:
        link.sendall(command.encode() + b"\r\n")
        return link.recv(999).decode().split()[-1]


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        _, verb, key = self.path.split("/")
        commands = {"fill": f"RPUSH {key} v v v", "take": f"BLPOP {key} 1", "left": f"LLEN {key}"}
        try:
            status, body = 200, redis(commands[verb])
        except (OSError, IndexError):
            status, body = (402, "sold out") if sys.argv[1] == "lies" else (503, "try again")
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    do_GET = do_POST


if sys.argv[1] == "test":
    name = uuid.uuid4()
    for step, data, expected in [("fill", b"", ":3"), ("take", b"", "v"), ("left", None, ":2")]:
        assert json.load(urlopen(f"http://localhost:8000/{step}/{name}", data)) == expected
else:
    ThreadingHTTPServer(("0.0.0.0", 8080), Handler).serve_forever()
