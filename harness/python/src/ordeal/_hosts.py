"""Makes the cluster's host names and addresses resolve to forwarded ports, by wrapping `socket.getaddrinfo`."""

from __future__ import annotations

import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from ._control import Control
from ._errors import OrdealError
from ._replies import Node

_LOCK = threading.Lock()


@contextmanager
def resolving(control: Control) -> Iterator[None]:
    """Wraps `socket.getaddrinfo` for all threads. Of several clusters, the one that came last has the names."""
    status = control.status()
    if status.inside:
        # The sandbox has the names and the addresses itself.
        yield
        return
    with _LOCK:
        resolver = _Resolver(control, status.nodes, socket.getaddrinfo)
        socket.getaddrinfo = resolver
    try:
        yield
    finally:
        with _LOCK:
            # If it was wrapped in turn, it has to stay, and passes everything on.
            resolver.is_active = False
            while isinstance(outermost := socket.getaddrinfo, _Resolver) and not outermost.is_active:
                socket.getaddrinfo = outermost.wrapped


class _Resolver:
    def __init__(self, control: Control, nodes: list[Node], wrapped: Callable[..., list[Any]]) -> None:
        self.is_active = True
        self.wrapped = wrapped
        self._control = control
        self._hosts: dict[str, list[Node]] = {}
        for node in nodes:
            # As in the sandbox, a role's name does not lead to a node that has yet to join.
            role = node.role if node.state != "not-joined" else None
            for name in filter(None, (node.id, node.ip, node.alias, role)):
                self._hosts.setdefault(name, []).append(node)

    def __call__(
        self,
        host: bytes | str | None,
        port: bytes | str | int | None,
        family: int = 0,
        type: int = 0,
        proto: int = 0,
        flags: int = 0,
    ) -> list[Any]:
        name = (host.decode(errors="replace") if isinstance(host, bytes) else str(host or "")).lower()
        nodes = self._hosts.get(name) if self.is_active else None
        if not nodes or (flags & socket.AI_NUMERICHOST and name != nodes[0].ip):
            return self.wrapped(host, port, family, type, proto, flags)
        # This turns "5432" or "postgresql" into a number.
        number = self.wrapped("127.0.0.1", port, socket.AF_INET)[0][4][1]
        if number == 0:
            # Not the loopback address: with the driver's own port, that would lead to a service of this machine.
            return [info for node in nodes for info in self.wrapped(node.ip, 0, family, type, proto)]
        if type not in (0, socket.SOCK_STREAM):
            raise socket.gaierror(socket.EAI_SOCKTYPE, f"Ordeal forwards only TCP to {name}")
        try:
            addresses = [self._control.address(node.id, number) for node in nodes]
        except OrdealError as error:
            raise socket.gaierror(socket.EAI_FAIL, f"Ordeal cannot forward to {name}:{number}: {error}") from error
        return [info for address in addresses for info in self.wrapped(*address, family, socket.SOCK_STREAM, proto)]
