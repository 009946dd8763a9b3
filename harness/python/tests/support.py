"""What the tests share, also those that pytester writes."""

import socket
import time
from contextlib import suppress
from pathlib import Path

SHOP = Path(__file__).parent / "shop"
TIMEOUT_S = 60


def ask(address, request):
    with socket.create_connection(address, timeout=TIMEOUT_S) as connection, connection.makefile() as answers:
        connection.sendall(f"{request}\n".encode())
        return answers.readline().strip()


def wait_until(condition):
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(0.02)


def crash(cluster, node):
    """Makes a node exit, and waits until Ordeal has recorded that."""
    known = cluster.check()
    with suppress(ConnectionError):
        ask(cluster.address(node, 7000), "crash")
    wait_until(lambda: cluster.check() != known)


def processes_naming(text):
    """The command lines that contain this text. Those of Ordeal and of the nodes have their run directory."""
    found = []
    for file in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(OSError):
            found.append(file.read_bytes().decode(errors="replace"))
    return [line for line in found if str(text) in line]
