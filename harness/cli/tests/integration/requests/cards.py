#!/usr/bin/env python3
"""cards.py TRAITS ADDRESS PORT FOLDER: gift cards behind a login. Traits that begin with `bug-` break a rule."""

import json
import os
import random
import sqlite3
import sys
import threading
import time
import uuid
from contextlib import nullcontext
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

TRAITS = sys.argv[1].split(",")
PASSWORD = "correct-horse-battery"
SESSIONS: set[str] = set()
CACHE: dict[str, Any] = {}
PROCESS = uuid.uuid4().hex
WARMING = iter(range(1, 5))
STORE = sqlite3.connect(":memory:" if "bug-volatile" in TRAITS else f"{sys.argv[4]}/cards.db", check_same_thread=False)
STORE.executescript("PRAGMA synchronous = OFF; CREATE TABLE IF NOT EXISTS cards (id PRIMARY KEY, card)")
STORE_LOCK = threading.Lock()
ONE_THREAD = threading.Lock()
Answer = tuple[int, dict[str, Any]]


def load(name: str) -> Any:
    with STORE_LOCK:
        row = STORE.execute("SELECT card FROM cards WHERE id = ?", [name]).fetchone()
    return row and json.loads(row[0])


def save(name: str, card: Any) -> None:
    with STORE_LOCK, STORE:
        STORE.execute("REPLACE INTO cards VALUES (?, ?)", [name, json.dumps(card)])


def read(name: str) -> Answer:
    card = load(name)
    if not card:
        return 404, {}
    shown = {"id": name, "credit": card["credit"], "closed": card["closed"], "loads": card["loads"]}
    if "bug-own-sum" in TRAITS:
        shown["sums"] = [[CACHE.get(f"sum {name}", card["credit"])]]
    if "revisions" in TRAITS:
        shown["revision"] = CACHE.get(f"revision {name}", 0)
    if {"codes", "bug-volatile-code"} & set(TRAITS):
        shown["code"] = CACHE.get(f"code {name}", card["code"])
    if "noisy" in TRAITS:
        random.shuffle(shown["loads"])
        shown |= {"made": int(card["made"]), "old": time.time() - card["made"] > 1, "by": card["by"]}
    return 200, shown


def change(name: str, action: str, body: Any, request_id: str) -> Answer:
    card = CACHE["current"] = load(name)
    if not card:
        return 404, {}
    # Long enough for a rival on a busy machine.
    time.sleep(0.02)
    if "bug-global" in TRAITS:
        card = json.loads(json.dumps(CACHE["current"]))
    if action == "close":
        if card["closed"]:
            return 403 if "own-session" in TRAITS else 409, {}
        card["closed"] = True
    elif "bug-keeps-ids" in TRAITS and request_id not in card["seen"] and load(request_id):
        return 423, {}
    elif request_id not in card["seen"] or "bug-forgets-ids" in TRAITS:
        if "bug-keeps-ids" in TRAITS:
            save(request_id, "in progress")
            time.sleep(0.2)
        if "quota" in TRAITS:
            save("quota", (load("quota") or 0) + 1)
            if load("quota") > 30:
                return 402, {}
        if "three-loads" in TRAITS and len(card["seen"]) >= 3:
            return 409, {}
        card["seen"].append(request_id)
        card["credit"] += body["amount"]
        if "bug-two-commits" in TRAITS:
            save(name, card)
            time.sleep(0.2)
        card["loads"].append({"id": uuid.uuid4().hex, "amount": body["amount"]})
        if {"skips-numbers", "bug-reuses-numbers"} & set(TRAITS):
            first = 100 * (len(card["loads"]) - 1) if "skips-numbers" in TRAITS else 0
            card["loads"][-1]["number"] = CACHE[f"number {name}"] = CACHE.get(f"number {name}", first) + 1
    answer = {"credit": card["credit"]}
    if action == "close" and {"codes", "bug-volatile-code"} & set(TRAITS):
        answer["code"] = CACHE[f"code {name}"] = uuid.uuid4().hex
        if "codes" in TRAITS:
            card["code"] = answer["code"]
    save(name, card)
    CACHE[f"revision {name}"] = CACHE.get(f"revision {name}", 0) + 1
    return 200, answer


def write(name: str, action: str, body: Any, request_id: str) -> Answer:
    if "bug-early-limit" in TRAITS and action == "load" and len(load(name)["seen"]) >= 3:
        return (200, {"credit": -1}) if "refuses-with-200" in TRAITS else (409, {})
    lock = CACHE.setdefault(f"lock {name}", threading.Lock())
    if "conflicts" in TRAITS and lock.locked():
        return random.choice([(409, {}), (503, {}), (200, {"errors": ["busy"]})])
    if "no-effect" in TRAITS and action == "close":
        return 202, {}
    if "bug-own-sum" in TRAITS and action == "load" and request_id not in load(name)["seen"]:
        credit = load(name)["credit"]
        time.sleep(0.02)
        CACHE[f"sum {name}"] = credit + body["amount"]
    if "bug-books-conflicts" in TRAITS and lock.locked():
        with lock:
            return change(name, action, body, request_id)[0], {"conflict": True}
    with nullcontext() if f"bug-unlocked-{action}" in TRAITS else lock:
        answer = change(name, action, body, request_id)
    if "bug-late-answer" in TRAITS and action == "load":
        time.sleep(0.05)
        return 200, {"credit": load(name)["credit"]}
    return answer


class Handler(BaseHTTPRequestHandler):
    wbufsize = -1

    def route(self, body: Any) -> Answer:
        if self.headers["Host"] != ("127.0.0.1:8000" if "numeric-host" in TRAITS else "localhost:8000"):
            return 400, {"error": "this host is not allowed"}
        if self.path == "/health":
            return 200, {}
        if "slow-writes" in TRAITS and self.command == "POST":
            with ONE_THREAD:
                time.sleep(0.25)
        if self.path == "/login":
            time.sleep(3 if "slow-login" in TRAITS else 0)
            return (200, {}) if body["password"] == PASSWORD else (401, {"error": "wrong password"})
        if self.headers["Cookie"] not in SESSIONS:
            return 401, {}
        if "short-sessions" in TRAITS and random.random() < 0.01:
            SESSIONS.discard(self.headers["Cookie"])
        if self.path.startswith("/vouchers"):
            # They are gone once somebody logs in again.
            if len(SESSIONS) > 1:
                return 404, {}
            self.path = self.path.replace("/vouchers", "/cards")
        if self.path == "/cards" and "warms-up" in TRAITS and next(WARMING, None):
            return 503, {}
        if self.path == "/cards":
            name = uuid.uuid4().hex
            origin = {"made": time.time(), "by": PROCESS, "code": uuid.uuid4().hex}
            save(name, {"credit": 0, "closed": False, "loads": [], "seen": []} | origin)
            return 201, {"id": name, "echo": self.headers["Cookie"]}
        _, _, name, *action = self.path.split("/")
        if action:
            answer = write(name, action[0], body, self.headers["Idempotency-Key"])
            CACHE.pop(name, None)
            return answer
        if "own-session" in TRAITS:
            return 200, read(name)[1] | {"since": CACHE.setdefault(self.headers["Cookie"], time.time())}
        if "bug-cache" in TRAITS:
            return CACHE.setdefault(name, read(name))
        return read(name)

    def do_GET(self) -> None:
        status, body = self.route(json.loads(self.rfile.read(int(self.headers["Content-Length"] or 0)) or "{}"))
        text = json.dumps(body).encode()
        self.send_response(status)
        if self.path == "/login" and status == 200:
            session = f"session=s3ss10n-{os.urandom(8).hex()}"
            SESSIONS.add(session)
            self.send_header("Set-Cookie", f"{session}; Path=/")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_POST = do_GET

    def log_message(self, format: str, *args: object) -> None:
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 128

    def handle_error(self, request: Any, client_address: Any) -> None:
        pass


if "starts-once" in TRAITS:
    if load("started"):
        sys.exit(0)
    save("started", True)
time.sleep(21 if "slow-start" in TRAITS else 0)
Server((sys.argv[2], int(sys.argv[3])), Handler).serve_forever()
