#!/usr/bin/env python3
"""notes.py TRAITS ADDRESS PORT: counters that answer in many ordinary ways, beside a note of the user.

It logs every request and every answer. With the trait `racy`, it loses updates.
"""

import gzip
import itertools
import json
import os
import re
import sys
import threading
import time
from contextlib import nullcontext
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, quote, unquote

TRAITS = sys.argv[1].split(",")
NOTES = {"1": [7]}
IDS = itertools.count(10**24 if "long-ids" in TRAITS else 2)
READS = itertools.count()
WRITES = itertools.count()
LOCK = threading.Lock()
TOKEN = "MARK+issued/Token=="
CSRF = "MARK+csrf/Token=="
print("started with", TOKEN, dict(os.environ), sys.argv, flush=True)


def shown(note):
    total = sum(note)
    if "page" in TRAITS:
        tips = "<li>A tip</li>\n" * (os.urandom(1)[0] % 3)
        token = f'<input name="csrf" value="MARK{os.urandom(4).hex()}1">'
        return f"<html>\n<title>{len(note) > 0}</title>\n{tips}<p>Total: {total}{token}</p>\n</html>"
    forms = {
        "number": total,
        "large": {"text": "x" * 300_000, "total": total},
        "coarse": {"used": bool(note)},
        "list": [{"id": os.urandom(4).hex()} for _ in note],
        "long-numbers": {"balance": 5 * 10**19 + total, "used": bool(note)},
        "token-field": {"token": f"sum-{total}", "used": bool(note)},
        "by-id": {f"{os.urandom(8).hex()}1": True for _ in [0, *note]},
        "secrets": {"total": total, "api_keys": ["MARKinList1"], "secret": {"value": "MARKb"}, "echo": f"by {TOKEN}"},
        "rows": {"total": total, "read": next(READS), "rows": [{"id": at, "name": f"row {at}"} for at in range(500)]},
    }
    return json.dumps(next((forms[trait] for trait in TRAITS if trait in forms), {"total": total}))


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def route(self, body):
        path = self.path.split("?")[0].split("/")
        cookies = dict(re.findall(r"([\w-]+)=([^;]*)", self.headers["Cookie"] or ""))
        print("cookies", [unquote(it) for it in cookies.values()], file=sys.stderr, flush=True)
        if path[1] == "form":
            page = f'<form><input value="{CSRF.replace("+", "&#43;")}" type=hidden name="authenticity_token"></form>'
            return 200, page, [f"XSRF-TOKEN={quote(CSRF, safe='')}; Path=/; Secure"]
        if path[1] == "login":
            return 200, json.dumps({"value": TOKEN}).replace("+", "\\u002B"), ["sid=MARKcookie1; Path=/"]
        if "token" in TRAITS and self.headers["Authorization"] != f"Bearer {TOKEN}":
            return 401, "{}", []
        if self.command == "POST" and "csrf" in TRAITS:
            sent = [self.headers["X-XSRF-TOKEN"], *parse_qs(body).get("authenticity_token", [])]
            if sent != [CSRF, CSRF] or "XSRF-TOKEN" not in cookies:
                return 419, "{}", []
        if self.command == "POST" and "Content-Length" not in self.headers:
            return 411, "{}", []
        if self.path == "/notes":
            name = str(next(IDS))
            NOTES[name] = []
            cookie = f"mine={name}" if "mine" in TRAITS else "locale=en" if "locale" in TRAITS else f"visit={name}"
            return 201, f'{{"id": {name}, "owner": 1}}', [f"{cookie}; Path=/"]
        name = cookies.get("mine", "1") if path[1] == "mine" else path[-2] if path[-1] == "add" else path[-1]
        if name not in NOTES:
            return 404, "{}", []
        if self.command != "POST":
            if "dies" in TRAITS and next(READS) > 40:
                os._exit(1)
            if "hangs" in TRAITS and next(READS) > 40:
                open("hanging", "w").close()
                threading.Event().wait()
            if path[-1] == "receipt":
                return (200, str(sum(NOTES[name])), []) if NOTES[name] and name != "1" else (404, "{}", [])
            if path[-1] == "bonus":
                return 200, str(sum(n for n in NOTES[name] if n >= 10)), []
            return 200, "\ufeff" * ("bom" in TRAITS) + shown(NOTES[name]), []
        if "throttled" in TRAITS:
            arrival = next(WRITES)
            time.sleep(0.2)
            if next(WRITES) != arrival + 1:
                return 429, "{}", []
        if "soft" in TRAITS and "racy" not in TRAITS and LOCK.locked():
            return 200, '{"errors": ["conflict"]}', []
        with nullcontext() if "racy" in TRAITS else LOCK:
            before = NOTES[name]
            # Long enough for a rival on a busy machine.
            time.sleep(0.02 if "racy" in TRAITS else 0.005)
            NOTES[name] = [*before, int(self.path.partition("n=")[2].split("&")[0] or 1)]
        if "soft" in TRAITS:
            return 200, '{"data": 1}', []
        return 201 if "created" in TRAITS else 204, "", []

    def do_GET(self):
        body = self.rfile.read(int(self.headers["Content-Length"] or 0)).decode()
        status, text, cookies = self.route(body)
        print(self.command, self.path, dict(self.headers), body, status, cookies, file=sys.stderr, flush=True)
        if status == 204:
            self.wfile.write(b"HTTP/1.1 204 No Content\r\n\r\n")
            return
        data = gzip.compress(text.encode()) if "gzip" in TRAITS else text.encode()
        self.send_response(status)
        for header in [("Content-Length", len(data)), *[("Set-Cookie", it) for it in cookies]]:
            self.send_header(*header)
        if "gzip" in TRAITS:
            self.send_header("Content-Encoding", "gzip")
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(data)

    do_POST = do_HEAD = do_GET

    def log_message(self, *_):
        pass


ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer.handle_error = lambda *_: None
ThreadingHTTPServer((sys.argv[2], int(sys.argv[3])), Handler).serve_forever()
