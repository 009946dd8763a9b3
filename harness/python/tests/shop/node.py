#!/usr/bin/env python3
"""A node that answers one line per connection: `add KEY N`, `read KEY`, `address` or `crash`."""

import os
import socket
import socketserver
import sys

ip, data_dir, *database = sys.argv[1:]


def answer(request):
    if request == "address":
        return ip
    if request == "crash":
        os._exit(7)
    if database:
        try:
            with socket.create_connection((database[0], 7000), timeout=0.5) as connection:
                connection.sendall(f"{request}\n".encode())
                return connection.makefile().readline().strip() or "unavailable"
        except OSError:
            return "unavailable"
    _, key, *values = request.split()
    with open(f"{data_dir}/{key}", "a+") as elements:
        elements.writelines(f"{value}\n" for value in values)
        elements.seek(0)
        return f"[{','.join(elements.read().split())}]"


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        if request := self.rfile.readline().decode().strip():
            self.wfile.write(f"{answer(request)}\n".encode())


socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer.request_queue_size = 128
print(f"listening on {ip}", flush=True)
socketserver.ThreadingTCPServer((ip, 7000), Handler).serve_forever()
