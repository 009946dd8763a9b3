"""Test suites for the stack of `service.py`. The argument names one."""

import contextlib
import socket
import sys
import time
import urllib.request
import uuid

NAME = uuid.uuid4().hex


def call(method: str, path: str, body: bytes | None = None) -> bytes:
    request = urllib.request.Request(f"http://localhost:8000/{path}", body, method=method)
    with urllib.request.urlopen(request, timeout=30) as answer:
        return bytes(answer.read())


def notes(method: str = "PUT") -> None:
    call(method, NAME, b"milk")
    assert call("GET", NAME) == b"milk", "the note is gone"


def posts() -> None:
    notes("POST")


def expects_error() -> None:
    with contextlib.suppress(OSError):
        call("PUT", NAME, b"poison")
    notes()


def polls() -> None:
    call("PUT", f"job{NAME}", b"work")
    for _ in range(40):
        if call("GET", f"done-job{NAME}"):
            return
        time.sleep(0.05)
    sys.exit("not done")


def hurries() -> None:
    begun = time.monotonic()
    notes()
    assert time.monotonic() - begun < 2, "too slow"


def other_protocol() -> None:
    with socket.create_connection(("localhost", 8000)) as connection:
        # Python's server takes bare line feeds, which HTTP does not have.
        connection.sendall(b"GET /note HTTP/1.0\n\n")
        assert b" 200 " in connection.makefile("rb").read()


globals()[sys.argv[1]]()
