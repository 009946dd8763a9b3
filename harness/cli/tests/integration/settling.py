"""settling.py KIND BUILD ARGUMENT…: small services that answer each line of JSON with one.

The build is `flawed`, `sound`, or `slow`, which is sound but takes SLOW_S longer.
"""

import json
import socket
import socketserver
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

Json = dict[str, Any]
KIND, BUILD, *ARGS = sys.argv[1:]
SLOW_S = 4 if BUILD == "slow" else 0
PORT = 7000
LEASE_S = 1.5
mutex = threading.Lock()


def ok(value: object = None) -> Json:
    return {"type": "ok", "value": value}


def fail(why: str) -> Json:
    return {"type": "fail", "error": why}


def serve(answer: Callable[[Json, object], Json], closed: Callable[[object], None] = lambda _: None) -> None:
    class Handler(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            try:
                for line in self.rfile:
                    self.wfile.write(json.dumps(answer(json.loads(line), self)).encode() + b"\n")
            except OSError:
                pass
            closed(self)

    server = socketserver.ThreadingTCPServer
    server.allow_reuse_address = server.daemon_threads = True
    server.request_queue_size = 64
    server(("", PORT), Handler).serve_forever()


def ask(op: Json, host: str) -> Json:
    try:
        with socket.create_connection((host, PORT), 0.5) as link:
            link.sendall(json.dumps(op).encode() + b"\n")
            return dict(json.loads(link.makefile().readline()))
    except (OSError, ValueError):
        return {"type": "info", "error": "no answer"}


def client() -> None:
    """Its connection is its session."""
    link = socket.create_connection((ARGS[0], PORT)).makefile("rw")
    for line in sys.stdin:
        link.write(line)
        link.flush()
        print(link.readline(), end="", flush=True)


def store() -> None:
    """Hands out identifiers, and one lease."""
    holder, until = None, 0.0

    def answer(op: Json, _: object) -> Json:
        nonlocal holder, until
        with mutex:
            if op["f"] == "generate":
                return ok(time.monotonic_ns())
            if holder == op["value"] or time.monotonic() > until:
                holder, until = op["value"], time.monotonic() + LEASE_S
            return ok(holder == op["value"])

    serve(answer)


def candidate() -> None:
    """Flaw: once elected, it believes for ever that it leads. A slow one resigns late."""
    resigns_at = 0.0

    def campaign() -> None:
        nonlocal resigns_at
        is_leader = False
        while True:
            reply = ask({"f": "lead", "value": ARGS[1]}, ARGS[0])
            if reply.get("value"):
                is_leader, resigns_at = True, float("inf")
            elif is_leader and reply["type"] == "ok" and BUILD != "flawed":
                is_leader, resigns_at = False, time.monotonic() + SLOW_S
            time.sleep(0.2)

    threading.Thread(target=campaign, daemon=True).start()
    serve(lambda op, _: ask(op, ARGS[0]) if time.monotonic() < resigns_at else fail("not the leader"))


def front() -> None:
    """Forwards to the leader. Flaw: it keeps a leader that is silent. A slow one keeps it for a while."""
    members, answered_at = ARGS[0].split(","), time.monotonic()

    def answer(op: Json, _: object) -> Json:
        nonlocal answered_at
        member = members[0]
        reply = ask(op, member)
        with mutex:
            if reply["type"] != "info":
                answered_at = time.monotonic()
            has_given_up = BUILD != "flawed" and time.monotonic() > answered_at + SLOW_S
            if (reply["type"] == "fail" or reply["type"] == "info" and has_given_up) and members[0] == member:
                members.append(members.pop(0))
        return reply

    serve(answer)


def locks() -> None:
    """Locks that end with their session. Flaw: from its 40th request on, one refusal gives the lock to its session."""
    owners: dict[int, object] = {}
    leaked: dict[int, object] = {}
    requests, has_leaked = 0, False

    def answer(op: Json, session: object) -> Json:
        nonlocal requests, has_leaked
        key = op["key"]
        with mutex:
            requests += 1
            if op["f"] == "release":
                return ok(owners.pop(key) and None) if owners.get(key) is session else fail("not yours")
            if key in owners or key in leaked:
                return fail("held")
            if requests >= 40 and not has_leaked and BUILD != "sound":
                leaked[key], has_leaked = session, True
                return fail("held")
            owners[key] = session
            return ok()

    def closed(session: object) -> None:
        with mutex:
            for table in (owners, leaked):
                for key in [key for key in table if table[key] is session]:
                    del table[key]

    def sweep() -> None:
        while not has_leaked:
            time.sleep(0.1)
        time.sleep(2 * SLOW_S)
        leaked.clear()

    if BUILD == "slow":
        threading.Thread(target=sweep, daemon=True).start()
    serve(answer, closed)


if KIND == "leads":
    sys.exit(ask({"f": "generate"}, ARGS[0])["type"] != "ok")
{"client": client, "store": store, "candidate": candidate, "front": front, "locks": locks}[KIND]()
