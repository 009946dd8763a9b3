"""Test suites for the stack of `service.py`. The argument names one, and a second one the address of the api."""

import contextlib
import socket
import sys
import time
import urllib.request
import uuid

NAME = uuid.uuid4().hex
ADDRESS = sys.argv[2] if sys.argv[2:] else "localhost:8000"


def call(method: str, path: str, body: bytes | None = None) -> bytes:
    request = urllib.request.Request(f"http://{ADDRESS}/{path}", body, method=method)
    with urllib.request.urlopen(request, timeout=30) as answer:
        return bytes(answer.read())


def notes(method: str = "PUT") -> None:
    call(method, NAME, b"milk")
    assert call("GET", NAME) == b"milk", "the note is gone"


def posts() -> None:
    notes("POST")


def pays(when: bytes = b"now") -> None:
    assert call("POST", f"pay/{NAME}", when) == NAME.encode()
    assert call("GET", f"debit/{NAME}") == b"5", "the debit is wrong"
    assert call("GET", f"receipt/{NAME}") == b"paid", "there is no receipt"


def pays_eventually() -> None:
    pays(b"eventually")


def pays_with_id() -> None:
    payment = call("POST", f"pay/{NAME}", b"with-id").decode()
    assert call("GET", f"payment/{payment}") == b"paid", "the payment is unknown"
    assert call("GET", f"debit/{NAME}") == b"5", "the debit is wrong"
    assert call("GET", f"receipt/{NAME}") == b"paid", "there is no receipt"


def pays_by_form() -> None:
    assert call("POST", f"pay/{NAME}", b"form") == b"5", "the debit is wrong"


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


def ping(connection: socket.socket) -> None:
    connection.sendall(b"ping\n")
    if not connection.recv(5):
        raise ConnectionError


def with_fixture() -> None:
    with socket.create_connection(("store", 7000)) as connection:
        ping(connection)
        try:
            notes()
        finally:
            ping(connection)


def in_process(reconnects: bool = True) -> None:
    connection = socket.create_connection(("store", 7000))
    failed = 0
    for test in range(10):
        try:
            ping(connection)
        except OSError:
            print(f"FAILED test_{test}")
            failed += 1
            if reconnects:
                connection = socket.create_connection(("store", 7000))
    sys.exit(failed)


def stuck() -> None:
    in_process(reconnects=False)


if __name__ == "__main__":
    globals()[sys.argv[1]]()
