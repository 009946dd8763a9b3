#!/usr/bin/python3
"""Waits until a stopped node may start, and prints its option if it must found the cluster again.

If all nodes are down, Galera's operator has to compare their positions and bootstrap the most advanced one. Here the
waiting nodes tell each other their positions. In the data directory: bootstrap.py IP PEERS RECOVERED_POSITION
"""

import json
import re
import socket
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

GALERA_PORT = 4567
WAITING_PORT = 4570
TIMEOUT_S = 0.5
STATE = Path("db/grastate.dat")
# The last primary component. A clean shutdown deletes it.
VIEW = Path("db/gvwstate.dat")


class Waiting(NamedTuple):
    """A node that waits. The greatest one starts first."""

    position: int
    ip: str
    view: str


def read(path: Path) -> str:
    return path.read_text(errors="replace") if path.exists() else ""


def announce(own: Waiting) -> None:
    with socket.create_server((own.ip, WAITING_PORT)) as server:
        while True:
            with suppress(OSError), server.accept()[0] as peer:
                peer.sendall(json.dumps(own).encode())


def waiting(ip: str) -> Waiting | None:
    with suppress(OSError, ValueError), socket.create_connection((ip, WAITING_PORT), TIMEOUT_S) as peer:
        return Waiting(*json.load(peer.makefile()))
    return None


def is_running(ip: str) -> bool:
    with suppress(OSError), socket.create_connection((ip, GALERA_PORT), TIMEOUT_S):
        return True
    return False


def main(ip: str, peers: str, recovered: str) -> None:
    positions = re.findall(r":(\d+)", recovered) + re.findall(r"seqno: *(\d+)", read(STATE))
    own = Waiting(max(map(int, positions), default=-1), ip, "".join(re.findall("view_id:.*", read(VIEW))))
    threading.Thread(target=announce, args=[own], daemon=True).start()
    others = [peer for peer in peers.split(",") if peer != ip]
    while not any(map(is_running, others)):
        behind = [node for node in map(waiting, others) if node is not None and node < own]
        if len(behind) == len(others):
            # Nodes that all crashed in one primary component restore it by themselves.
            if not own.view or any(node.view != own.view for node in behind):
                VIEW.unlink(missing_ok=True)
                STATE.write_text(read(STATE).replace("safe_to_bootstrap: 0", "safe_to_bootstrap: 1"))
                print("--wsrep-new-cluster")
            return
        time.sleep(0.1)


if __name__ == "__main__":
    main(*sys.argv[1:])
