#!/usr/bin/python3
"""Does what the commands of `nats` do: admin.py IP ACTION

step-down       nats stream cluster step-down
meta-step-down  nats server cluster step-down
backup          nats stream backup
"""
import json
import sys
import time
from typing import Any

import jetstream

IP, ACTION = sys.argv[1:]
NAME = jetstream.STREAM["name"]
SYSTEM_USER = "admin"
connect: Any = jetstream.Connection


def backup(nats: Any) -> None:
    """Receives a snapshot of the stream, and discards it."""
    chunks = f"{nats.inbox}.chunks"
    request = json.dumps({"deliver_subject": chunks})
    nats.send(f"PUB $JS.API.STREAM.SNAPSHOT.{NAME} {nats.inbox}.begun {len(request)}", request)
    while True:
        verb, *words = nats.receive().split()
        if verb == "PING":
            nats.send("PONG")
        if verb not in ("MSG", "HMSG"):
            continue
        body = nats.reader.read(int(words[-1]) + 2)[:-2]
        if verb == "HMSG" or not body:
            # The last message is empty. A status other than 204 is an error.
            sys.exit(0 if not body or body.startswith(b"NATS/1.0 204") else body.decode().strip())
        if words[0] != chunks:
            if error := json.loads(body).get("error"):
                sys.exit(error["description"])
        elif len(words) == 4:
            nats.send(f"PUB {words[2]} 0", "")


if ACTION == "step-down":
    connect(IP, time.monotonic() + 2.0).ask_json(f"$JS.API.STREAM.LEADER.STEPDOWN.{NAME}", "")
elif ACTION == "meta-step-down":
    connect(IP, time.monotonic() + 2.0, SYSTEM_USER).ask_json("$JS.API.META.LEADER.STEPDOWN", "")
else:
    backup(connect(IP, time.monotonic() + 10.0))
