#!/usr/bin/env python3
"""Serves counters: api.py IP PORT DB_IP DB_PORT

An addition goes to the database. A read is answered from totals, which a subscription to its log keeps up to date.
"""
import contextlib
import json
import os
import socket
import sys
import threading
import time
import uuid
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

FLAW = os.environ["FLAW"]
TIMEOUT_S = 0.5
RECONNECT_S = 0.05
ATTEMPTS = 3

ip, port, db_ip, db_port = sys.argv[1:]
totals: Counter[str] = Counter()
one_at_a_time = threading.Lock()


def connect() -> socket.socket:
    return socket.create_connection((db_ip, int(db_port)), TIMEOUT_S)


def follow() -> None:
    position = 0
    while True:
        with contextlib.suppress(OSError), connect() as db, db.makefile() as lines:
            if FLAW == "no-timeout":
                db.settimeout(None)
            db.sendall(f"follow {0 if FLAW == 'replay' else position}\n".encode())
            while (line := lines.readline()).endswith("\n"):
                if line.strip():
                    key, amount = line.split()
                    totals[key] += int(amount)
                    position += 1
        time.sleep(RECONNECT_S)


def add(key: int, amount: int) -> dict[str, Any]:
    request = f"add {uuid.uuid4().int} {key} {amount}\n".encode()
    for _ in range(ATTEMPTS):
        with contextlib.suppress(OSError), connect() as db:
            db.sendall(request)
            if db.recv(16):
                return {"type": "ok"}
    return {"type": "info", "error": "the database did not answer"}


def perform(op: dict[str, Any]) -> dict[str, Any]:
    if op["f"] == "read":
        return {"type": "ok", "value": totals[str(op["key"])]}
    if not one_at_a_time.acquire(timeout=TIMEOUT_S):
        return {"type": "fail", "error": "busy"}
    try:
        return add(op["key"], op["value"])
    finally:
        one_at_a_time.release()


class Connection(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self) -> None:
        with contextlib.suppress(OSError):
            super().handle()

    def do_POST(self) -> None:
        answer = json.dumps(perform(json.loads(self.rfile.read(int(self.headers["content-length"]))))).encode()
        self.send_response_only(200)
        self.send_header("content-length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)


threading.Thread(target=follow, daemon=True).start()
ThreadingHTTPServer((ip, int(port)), Connection).serve_forever()
