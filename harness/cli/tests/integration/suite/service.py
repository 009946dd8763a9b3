"""The services of a small stack: `api` keeps notes in `store`, and `worker` marks them as done."""

import os
import sys
import threading
import time
import urllib.request
import uuid
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from socketserver import StreamRequestHandler

ROLE, FLAW = sys.argv[1:3]
FOLDER = Path(sys.argv[3]) / (str(time.time_ns()) if FLAW == "forgets" else "notes")
# As a connection that is never opened again, the api may only work with the first process of the store.
STORES: set[bytes] = set()


def store(method: str, path: str, body: bytes | None = None) -> bytes:
    request = urllib.request.Request(f"http://store:8080{path}", body, method=method)
    try:
        with urllib.request.urlopen(request, timeout=5) as answer:
            # Python takes a head that breaks off for a whole answer without a body.
            if answer.headers["Content-Length"] is None:
                raise ConnectionError
            return bytes(answer.read())
    except HTTPException as error:
        raise ConnectionError from error


def as_store(method: str, path: str, body: bytes) -> bytes:
    file = FOLDER / path[1:].replace("/", "-")
    if path == "/":
        # Without jobs, the store only has the traffic of the tests.
        while not any(FOLDER.glob("job*")):
            time.sleep(0.1)
        return " ".join(os.listdir(FOLDER)).encode()
    if method == "POST":
        body = b"%d" % (int(body) + int(as_store("GET", path, b"") or 0))
    if method != "GET":
        # A kill must not leave half of a note.
        draft = FOLDER.parent / f"draft-{time.time_ns()}"
        draft.write_bytes(body)
        draft.replace(file)
    return file.read_bytes() if file.exists() else b""


def put_receipt(name: str, attempts: int) -> None:
    try:
        store("PUT", f"/receipt/{name}", b"paid")
    except OSError:
        if attempts == 1:
            raise
        put_receipt(name, attempts - 1)


def pay(name: str, compensates: bool) -> bytes:
    """If the second write fails, it undoes the first a little later, or else makes up for the second."""
    store("POST", f"/debit/{name}", b"5")
    try:
        put_receipt(name, attempts=11 if FLAW == "gives-up-late" else 1)
    except OSError:
        later = ("POST", f"/debit/{name}", b"-5") if compensates else ("PUT", f"/receipt/{name}", b"paid")
        if FLAW not in ("drops-work", "gives-up-late", "fragile"):
            threading.Timer(1, store, later).start()
        if compensates:
            raise
    return name.encode()


def as_api(method: str, path: str, body: bytes) -> bytes:
    if body == b"poison":
        raise OSError
    if path.startswith("/pay/") and body == b"with-id":
        pay(path.removeprefix("/pay/"), compensates=True)
        payment = uuid.uuid4().hex
        store("PUT", f"/payment/{payment}", b"paid")
        return payment.encode()
    if path.startswith("/pay/"):
        return pay(path.removeprefix("/pay/"), compensates=body != b"eventually")
    if FLAW == "gives-up":
        STORES.add(store("GET", "/started"))
        if len(STORES) > 1:
            raise OSError
    return store("GET" if method == "GET" else "PUT", path, body or None)


class Handler(BaseHTTPRequestHandler):
    def answer(self) -> None:
        length = int(self.headers["Content-Length"] or 0)
        body = self.rfile.read(length)
        if len(body) < length:
            return
        is_form = body == b"form"
        try:
            status, body = 200, (as_api if ROLE == "api" else as_store)(self.command, self.path, body)
        except OSError:
            status, body = 503, b""
        self.send_response(303 if is_form else status)
        if is_form:
            self.send_header("Location", f"/debit/{body.decode()}" if status == 200 else "/cart")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_PUT = do_POST = answer


class Echo(StreamRequestHandler):
    """A protocol that is not HTTP."""

    def handle(self) -> None:
        self.wfile.writelines(self.rfile)


if ROLE == "store":
    threading.Thread(target=ThreadingHTTPServer(("", 7000), Echo).serve_forever).start()
FOLDER.mkdir(exist_ok=True)
(FOLDER / "started").write_text(str(time.time_ns()))
if ROLE != "worker":
    ThreadingHTTPServer(("", 8080), Handler).serve_forever()
print("working", flush=True)
while True:
    try:
        names = store("GET", "/").decode().split()
        for name in names:
            if name.startswith("job") and f"done-{name}" not in names:
                store("PUT", f"/done-{name}", b"yes")
    except OSError as error:
        if FLAW == "fragile" and isinstance(error, ConnectionError):
            raise
        time.sleep(0.1)
    time.sleep(0.02)
