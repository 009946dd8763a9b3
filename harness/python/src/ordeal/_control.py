"""The calls of the protocol, one method each."""

from __future__ import annotations

import math
import os
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from ._decode import decode
from ._protocol import exchange
from ._replies import Address, Anomaly, CommandOutput, Completion, Healing, Injection, LogFile, Operations, Status

__tracebackhide__ = True


class Control:
    """The control socket of a running cluster. Nodes are named as in faults: `n1`, `db-1`, or a role with one node.

    Calls block, and may come from several threads. They raise `ConnectionLost` if the cluster has ended, and a subclass
    of `Refused` if the request is wrong or impossible.
    """

    def __init__(self, socket: str | os.PathLike[str]) -> None:
        self.socket = Path(socket)

    def call(self, call: str, /, **fields: Any) -> dict[str, Any]:
        """Sends any request of the protocol, without the fields that are `None`, and returns its result."""
        given = {name: value for name, value in fields.items() if value is not None}
        return exchange(self.socket, {"call": call, **given})

    def status(self) -> Status:
        """The nodes and the active faults."""
        return decode(Status, self.call("status"))

    def primaries(self) -> list[str]:
        """The nodes that consider themselves primary."""
        return list(self.call("primary")["nodes"])

    def wait_ready(self, *nodes: str, timeout_s: float | None = None) -> None:
        """Waits until these nodes are ready; by default, all that no fault on request stops or cuts off."""
        self.call("wait-ready", nodes=nodes or None, timeout_ms=_milliseconds(timeout_s))

    def inject(self, fault: str) -> Injection:
        """Injects a fault, written as for `--faults` but without a time, and returns when it is proved."""
        return decode(Injection, self.call("inject", fault=fault))

    def heal(self, fault: Injection | int | None = None) -> Healing:
        """Heals one fault, or all on request, and returns when that is proved. The nodes may not be ready yet."""
        return decode(Healing, self.call("heal", id=fault.id if isinstance(fault, Injection) else fault))

    def invoke(self, f: str, value: Any = None, *, key: int | str | None = None, node: str | None = None) -> Completion:
        """Runs and records an operation of the workload; by default on the first node that serves clients."""
        return decode(Completion, self.call("invoke", f=f, value=value, key=key, node=node))

    def start_load(self) -> None:
        """Starts the workload's clients in the background."""
        self.call("start-load")

    def stop_load(self) -> Operations:
        """Stops them, and returns the numbers of all operations so far."""
        return decode(Operations, self.call("stop-load")["operations"])

    def exec(
        self, node: str | None, command: Sequence[str | os.PathLike[str]], *, timeout_s: float | None = None
    ) -> CommandOutput:
        """Runs a command inside a node, or with `None` in the clients' network; by default for at most a minute."""
        if isinstance(command, str):
            raise TypeError(f"the command must be a list, such as {['sh', '-c', command]}")
        argv = [os.fspath(argument) for argument in command]
        return decode(CommandOutput, self.call("exec", node=node, command=argv, timeout_ms=_milliseconds(timeout_s)))

    def logs(self, node: str, lines: int | None = None) -> list[LogFile]:
        """The last lines of each of a node's logs; by default 100."""
        return [decode(LogFile, file) for file in self.call("logs", node=node, lines=lines)["files"]]

    def address(self, node: str, port: int) -> Address:
        """Where any driver in this process reaches a TCP port of a node, through the clients' network."""
        host, _, forwarded = self.call("address", node=node, port=port)["address"].rpartition(":")
        return Address(host, int(forwarded))

    def check(self) -> list[Anomaly]:
        """The violations in what was recorded so far. Some, such as lost data, only show when the cluster stops."""
        return [decode(Anomaly, anomaly) for anomaly in self.call("check")["anomalies"]]


def _milliseconds(seconds: float | None) -> int | None:
    return None if seconds is None else math.ceil(seconds * 1000)
