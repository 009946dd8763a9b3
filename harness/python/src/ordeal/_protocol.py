"""The lines on the control socket. Each call has its own connection, so threads share nothing."""

from __future__ import annotations

import json
import socket
from pathlib import Path
from typing import Any

from ._errors import ConnectionLost, InvalidRequest, ProtocolError, refusal

# Keeps these frames out of the failures that pytest prints.
__tracebackhide__ = True

VERSION = 1
REQUEST_BYTES_MAX = 1 << 20


def exchange(path: Path, request: dict[str, Any]) -> dict[str, Any]:
    """Sends a request and returns its result."""
    line = json.dumps({"version": VERSION, **request}).encode() + b"\n"
    if len(line) >= REQUEST_BYTES_MAX:
        # The cluster would hang up before it has read all of it.
        raise InvalidRequest("a request must be shorter than 1 MiB")
    try:
        with socket.socket(socket.AF_UNIX) as connection:
            # The cluster limits each call itself; a test's `socket.setdefaulttimeout` is meant for its drivers.
            connection.settimeout(None)
            connection.connect(str(path))
            connection.sendall(line)
            with connection.makefile("rb") as replies:
                reply = replies.readline()
    except OSError as error:
        raise ConnectionLost(f"cannot reach the cluster at {path}, which may have ended: {error}") from None
    if not reply.endswith(b"\n"):
        raise ConnectionLost(f"the cluster at {path} hung up without an answer; it may have ended")
    return parse(reply)


def parse(line: bytes) -> dict[str, Any]:
    """The result in a line from the cluster. Raises its error."""
    try:
        reply = json.loads(line)
        if "ok" in reply:
            return dict(reply["ok"])
        error = refusal(reply["error"]["code"], reply["error"]["message"])
    except (KeyError, TypeError, ValueError):
        raise ProtocolError(f"the cluster's answer is not understood: {line!r:.200}") from None
    raise error
