#!/usr/bin/python3
"""Runs the server, and starts the node anew if the complete cluster has no quorum.

That happens if the only node with all data crashes while another joins. Galera then waits for an operator, who must
bootstrap the most advanced node ("Resetting the Quorum" in its manual). Servers that wait for their first quorum accept
no SQL, so all of them stop, and bootstrap.py compares their positions. Nothing commits without a quorum, so this is
as safe as any crash of all nodes.

In the data directory: supervise.py DATA_DIR ID IP PEERS SERVER...
"""

import os
import re
import signal
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

from bootstrap import is_running, read

LOG = Path("server.log")
QUORUM = re.compile(r"component *= ([A-Z-]+),\s+conf_id.*\s+members *= \d+/(\d+)")
FORWARDED = (signal.SIGTERM, signal.SIGINT, signal.SIGQUIT, signal.SIGHUP, signal.SIGABRT)
POLL_S = 1
OTHERS_STOP_S = 10


def needs_operator(log: str, nodes: int) -> bool:
    """Whether the last attempt to find a quorum failed although no node was missing."""
    return QUORUM.findall(log)[-1:] == [("NON-PRIMARY", str(nodes))]


def exit_like(code: int) -> None:
    """Ends as the server did, so that Ordeal sees its crashes."""
    if code < 0:
        with suppress(OSError):
            signal.signal(-code, signal.SIG_DFL)
        signal.raise_signal(-code)
    sys.exit(code)


def main(data_dir: str, name: str, ip: str, peers: str, *command: str) -> None:
    nodes, earlier = peers.split(","), len(read(LOG))
    server = subprocess.Popen(command)
    received: list[int] = []

    def forward(number: int, _: object) -> None:
        received.append(number)
        server.send_signal(number)

    for number in FORWARDED:
        signal.signal(number, forward)
    while received or not needs_operator(read(LOG)[earlier:], len(nodes)):
        with suppress(subprocess.TimeoutExpired):
            exit_like(server.wait(POLL_S))

    for number in FORWARDED:
        signal.signal(number, signal.SIG_DFL)
    print("all nodes are connected but have no quorum: stopping the server to bootstrap the cluster", flush=True)
    server.kill()
    server.wait()
    # The others have logged the same. A node that starts before they stop would only join them again.
    deadline = time.monotonic() + OTHERS_STOP_S
    while any(map(is_running, nodes)) and time.monotonic() < deadline:
        time.sleep(0.1)
    script = str(Path(__file__).with_name("node.sh"))
    os.execv(script, [script, data_dir, name, ip, peers])


if __name__ == "__main__":
    main(*sys.argv[1:])
