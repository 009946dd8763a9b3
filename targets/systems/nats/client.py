#!/usr/bin/python3
"""A client of one NATS server: client.py IP COPIES VALUE_BYTES"""
import json
import os
import sys
import time

from jetstream import Connection, Refused, Unsure
from padding import padded, unpadded

IP, COPIES, LARGEST = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
WORKLOAD = os.environ["ORDEAL_WORKLOAD"]
LIMIT_S = 1.5

nats = None


def connected(end):
    """A connection to the server. Like applications, it first creates the stream if that does not exist."""
    global nats
    if nats is None:
        connection = Connection(IP, end)
        if not connection.has_stream():
            connection.make_stream(COPIES)
        nats = connection
    nats.end = end
    return nats


def do(nats, f, subject, value):
    if f in ("append", "add"):
        return nats.publish(subject, padded(value, LARGEST))
    if f == "poll":
        return [[place, unpadded(text, LARGEST)] for place, text in nats.messages(subject, max(value, 1), 10) if text]
    # Reads of a log must not go back in time, which Direct Get alone does not promise (NATS's ADR-31).
    messages = nats.current_messages(subject) if WORKLOAD == "log" else nats.messages(subject)
    return [unpadded(text, LARGEST) for _, text in messages if text]


def answer(op):
    global nats
    sent = False
    try:
        connection = connected(time.monotonic() + LIMIT_S)
        sent = True
        return {"type": "ok", "value": do(connection, op["f"], f"{WORKLOAD}.{op['key']}", op.get("value"))}
    except (OSError, Refused, Unsure) as error:
        nats = None
        certain = not sent or isinstance(error, Refused)
        return {"type": "fail" if certain else "info", "error": str(error)}


for line in sys.stdin:
    print(json.dumps(answer(json.loads(line))), flush=True)
