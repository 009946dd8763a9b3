#!/usr/bin/env python3
"""shop.py KIND broken|correct: one object whose write `a` has a flaw of this kind, or does without it. Prints its URL."""

import datetime
import json
import random
import sys
import threading
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

KIND, IS_BROKEN = sys.argv[1], sys.argv[2] == "broken"
ROWS = {}
LOCKS = defaultdict(threading.Lock)
NUMBERS = [1000]


def query():
    """Long enough for a rival on a busy machine."""
    time.sleep(0.01)


def missing_lock(name):
    return nullcontext() if IS_BROKEN else LOCKS[name]


def change(key, row, field, first, edit):
    """Reads a field, and then writes it. Another field counts all writes."""
    with missing_lock(key):
        before = row.get(field, first)
        query()
        row[field] = edit(before)
    with LOCKS[key]:
        row["writes"] = row.get("writes", 0) + 1
    return 200, {}


def date(key, row, verb, n):
    return change(key, row, "until", "2040-01-01", lambda it: str(datetime.date.fromisoformat(it) + datetime.timedelta(n)))


def order(key, row, verb, n):
    return change(key, row, "songs", list("abcdefg"), lambda it: it[1:] + it[:1])


def tags(key, row, verb, n):
    return change(key, row, "tags", [], lambda it: [*it, {"id": n, "name": f"t{n}"}])


def total(key, row, verb, n):
    return change(key, row, "total", 0, lambda it: it + n)


def refused(key, row, verb, n):
    seen = row.get("total", 0)
    query()
    with LOCKS[key]:
        has_lost = row.get("total", 0) != seen
        if IS_BROKEN or not has_lost:
            row["total"] = row.get("total", 0) + n
    return 409 if has_lost else 200, {}


def error(key, row, verb, n):
    if not LOCKS[key].acquire(blocking=False):
        return 500 if IS_BROKEN else 503, {}
    query()
    row["total"] = row.get("total", 0) + n
    LOCKS[key].release()
    return 200, {}


def redirect(key, row, verb, n):
    with missing_lock(key):
        is_taken = "taken" in row
        query()
        row["taken"] = True
    return 303, "/soldout" if is_taken else "/thanks"


def repeat(key, row, verb, n):
    return (404 if redirect(key, row, verb, n)[1] == "/soldout" else 200), {}


def number(key, row, verb, n):
    with LOCKS[key], missing_lock("numbers"):
        drawn = max(NUMBERS) + 1
        query()
        NUMBERS.append(drawn)
        row["invoices"] = [*row.get("invoices", []), drawn]
    return 200, {}


def cache(key, row, verb, n):
    with LOCKS[key]:
        row["price"] = n
        ROWS.pop(f"cache {key}", None)
    return 200, {}


def latent(key, row, verb, n):
    with missing_lock(key):
        copies = ROWS.get(f"copies {key}", 0)
        query()
        if copies > 1:
            return 500, {}
        ROWS[f"copies {key}"] = copies or ROWS.get(f"copies {key}", 0) + 1
        row["rating"] = n
    return 200, {}


def oversold(key, row, verb, n):
    with LOCKS[key]:
        if verb == "a" and row["stock"] > 0:
            row["carts"] = row.get("carts", 0) + 1
        elif verb == "b" and row.get("carts") and (IS_BROKEN or row["stock"] > 0):
            row.update(carts=row["carts"] - 1, stock=row["stock"] - 1)
        else:
            return 409, {}
    return 200, {}


def worker(key, row, verb, n):
    threading.Timer(0.2, total, [key, row, verb, n]).start()
    return 202, {}


def sampled(key, row, verb, n):
    with LOCKS[key]:
        query()
        row["payments"] = [*row.get("payments", []), {"amount": n, "review": random.random() < 0.05}]
    return 200, {}


def link(key, row, verb, n):
    with missing_lock(key):
        found = row.get("link")
        query()
        found = row["link"] = found or f"7{random.getrandbits(64):x}z"
    return 200, {"link": found}


def token(key, row, verb, n):
    row["is_shared"] = True
    return link(key, ROWS.setdefault(f"secrets {key}", {}), verb, n)


def parking(key, row, verb, n):
    return change(key, row, "until", int(time.time()), lambda it: it + 60 * n)


def dated(key, row, verb, n):
    with LOCKS[key], missing_lock("numbers"):
        drawn = max(NUMBERS) + 1
        query()
        NUMBERS.append(drawn)
        row["invoices"] = [*row.get("invoices", []), f"INV-2040-01-01-{drawn}"]
    return 200, {}


def stuck(key, row, verb, n):
    """The loser of a race blocks the object: for good, or for half a second."""
    if time.time() < ROWS.get(f"blocked {key}", 0):
        return 409, {}
    status, body = error(key, row, verb, n)
    if status != 200:
        ROWS[f"blocked {key}"] = time.time() + (1000 if IS_BROKEN else 0.5)
    return 200 if status == 200 else 409, body


def audit(key, row, verb, n):
    is_done = error(key, row, verb, n)[0] == 200
    with LOCKS["audit"]:
        row["audit"] = [*row.get("audit", []), "done" if is_done else "rejected"]
    return 200 if is_done else 409, {}


def steps(key, row, verb, n):
    for step in "began", "ended":
        query()
        with LOCKS[key]:
            row["log"] = [*row.get("log", []), f"{n} {step}"]
    return 200, {}


def page(key, row, verb, n):
    return 303, "/thanks" if refused(key, row, verb, n)[0] == 200 else "/conflict"


def joined(key, row, verb, n):
    """A request that comes during the payment gets its receipt."""
    if "paid" in row:
        return 409, {}
    receipt = ROWS.setdefault(f"receipt {key}", f"7{random.getrandbits(64):x}z")
    query()
    row["paid"] = True
    return 200, {"receipt": receipt}


def conditional(key, row, verb, n):
    return (412 if redirect(key, row, verb, n)[1] == "/soldout" else 200), {}


def refund(key, row, verb, n):
    with LOCKS[key] if row.get("state") != "paid" or verb != "c" else missing_lock(key):
        state = row.get("state", "open")
        query()
        if verb == "a":
            row["note"] = n
        elif state == "cancelled" or (verb, state) == ("b", "paid"):
            return 200, {}
        else:
            row["state"] = "paid" if verb == "b" else "cancelled"
            if state == "paid":
                row["refunds"] = row.get("refunds", 0) + 1
    return 200, {}


def lines(key, row, verb, n):
    with LOCKS["numbers"]:
        NUMBERS.append(NUMBERS[-1] + 1)
        row["lines"] = {**row.get("lines", {}), NUMBERS[-1]: n}
        row["etag"] = f"{time.time_ns() // 10**6:x}"
    query()
    return 200, {}


def ticket(key, row, verb, n):
    """Only one request wins. Each draws its number before that is decided."""
    with LOCKS[key]:
        drawn = ROWS[f"drawn {key}"] = ROWS.get(f"drawn {key}", 0) + 1
    time.sleep(0.03 if drawn == 1 else 0)
    with LOCKS[key]:
        if "tickets" in row:
            return 402, {}
        row["tickets"] = [{"number": drawn}]
    return 200, {}


def lease(key, row, verb, n):
    """Only one request may pay. A second one does so too, and then notices that it has lost its lock."""
    if "paid" in row:
        return 402, {}
    query()
    with LOCKS[key]:
        row.update(paid=n, entries=[*row.get("entries", []), n])
        return 200 if len(row["entries"]) == 1 else 500, {}


def create(key):
    if KIND == "queued":
        ROWS.setdefault(key, {})
        return 202, {}
    if KIND == "session":
        with LOCKS[key]:
            ROWS[key]["items"] += 1
        return 200, {}
    if KIND == "welcome":
        with missing_lock(key):
            is_new = key not in ROWS
            query()
            ROWS.setdefault(key, {"gifts": []})["gifts"] += ["welcome"] * is_new
        return 200, {}
    with missing_lock(key) if KIND == "signup" else LOCKS[key]:
        if key in ROWS:
            return 409, {}
        if KIND == "signup":
            query()
        ROWS[key] = {"stock": 1}
    return 201, {}


def read(key):
    if KIND == "binary":
        return 200, bytes([0x80 + ROWS[key].get("total", 0) % 127, 0xFF])
    if KIND != "cache":
        return 200, dict(ROWS[key])
    with missing_lock(key):
        if f"cache {key}" not in ROWS:
            row = dict(ROWS[key])
            query()
            ROWS[f"cache {key}"] = row
        return 200, ROWS.get(f"cache {key}", ROWS[key])


def signup(key, row, verb, n):
    row["age"] = n
    return 200, {}


binary = session = total
welcome = signup


def queued(key, row, verb, n):
    threading.Timer(0.6, total, [key, row, verb, n]).start()
    return 202, {}


WORKER = ThreadPoolExecutor(1)


def backlog(key, row, verb, n):
    WORKER.submit(time.sleep, 0.08)
    WORKER.submit(total, key, row, verb, n)
    return 202, {}


def render(key, row, verb, n):
    """The job of `a` saves the whole row, long after its answer. A correct one says if the row has changed meanwhile."""

    def job():
        seen = dict(row)
        time.sleep(0.1)
        with LOCKS[key]:
            if IS_BROKEN:
                row.update(seen, picture="ready")
            else:
                row["picture"] = "ready" if row["stock"] == seen["stock"] else "superseded"

    if verb == "a":
        threading.Timer(0.05, job).start()
        return 202, {}
    with LOCKS[key]:
        row["stock"] += 1
    return 200, {}


def subscription(key, row, verb, n):
    """The job of `a` ignores that `b` has cancelled it."""
    with LOCKS[key]:
        if ("state" in row) == (verb == "a"):
            return 409, {}
        row["state"] = "pending" if verb == "a" else "cancelled"
    if verb == "a":
        threading.Timer(0.15, row.update, [{"state": "active"}]).start()
    return 202 if verb == "a" else 200, {}


def uncharged(key, row, verb, n):
    """`b` refunds what the job of `a` may not have charged yet."""

    def charge():
        if row["state"] == "paid":
            row["stock"] -= 1

    with LOCKS[key]:
        if row.get("state") != (None if verb == "a" else "paid"):
            return 409, {}
        row["state"] = "paid" if verb == "a" else "cancelled"
        row["stock"] += verb == "b"
    if verb == "a":
        threading.Timer(0.15, charge).start()
    return 202 if verb == "a" else 200, {}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_GET(self):
        _, key, verb, *n = self.path.split("/")
        if KIND == "session":
            key = self.headers.get("Cookie", f"cart={random.random()}")
            ROWS.setdefault(key, {"items": 0})
        if verb == "create":
            status, body = create(key)
        elif verb == "get":
            status, body = read(key)
        elif verb == "moved":
            status, body = 307, f"{self.path}/"
        else:
            status, body = globals()[KIND](key, ROWS[key], verb, int(n[0]) if n else 1)
        data = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.send_response(status)
        if KIND == "session":
            self.send_header("Set-Cookie", f"{key}; Path=/")
        if 300 <= status < 400:
            self.send_header("Location", body)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    do_POST = do_PUT = do_DELETE = do_GET

    def log_message(self, *_):
        pass


ThreadingHTTPServer.request_queue_size = 128
SERVER = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
print(f"http://127.0.0.1:{SERVER.server_port}", flush=True)
SERVER.serve_forever()
