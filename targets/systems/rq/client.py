#!/usr/bin/env python3
"""Puts jobs into RQ, and does those that one worker offers (see worker.py): client.py IP PORT REDIS"""

import importlib
import json
import socket
import sys
from typing import Any

# RQ is installed by the user, in any release.
redis, rq = map(importlib.import_module, ["redis", "rq"])

IP, PORT, REDIS_IP = sys.argv[1:]
TIMEOUT_S = 1.0
# How long `take` waits for the worker to have a job.
WAIT_S = 0.2
# More than any run needs, so that RQ never gives a job up.
RETRIES = 1_000_000

queue = rq.Queue("jobs", connection=redis.Redis(REDIS_IP, socket_timeout=TIMEOUT_S, socket_connect_timeout=TIMEOUT_S))
# The job that this client holds, and the connection to it.
held: dict[int, socket.socket] = {}


def put(key: int, number: int) -> dict[str, Any]:
    try:
        queue.enqueue("worker.job", key, number, retry=rq.Retry(max=RETRIES))
    except redis.RedisError as error:
        return {"type": "info", "error": str(error)}
    return {"type": "ok"}


def take(key: int) -> dict[str, Any]:
    try:
        connection = socket.create_connection((IP, int(PORT)), TIMEOUT_S)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    except OSError as error:
        return {"type": "fail", "error": str(error)}
    try:
        connection.settimeout(WAIT_S)
        connection.sendall(b"%d\n" % key)
        offer = connection.recv(64)
        if offer.endswith(b"\n"):
            connection.sendall(b"taken\n")
            held[int(offer)] = connection
            return {"type": "ok", "value": int(offer)}
    except OSError:
        pass
    connection.close()
    return {"type": "ok", "value": None}


def ack(number: int) -> dict[str, Any]:
    if number not in held:
        return {"type": "ok", "value": False}
    with held.pop(number) as connection:
        try:
            connection.settimeout(TIMEOUT_S)
            connection.sendall(b"ack\n")
            # A job that closes the connection without a word has not returned.
            return {"type": "ok", "value": bool(connection.recv(64))}
        except OSError as error:
            return {"type": "info", "error": str(error)}


for line in sys.stdin:
    op = json.loads(line)
    if op["f"] == "ack":
        answer = ack(op["value"])
    else:
        while held:
            held.popitem()[1].close()
        answer = put(op["key"], op["value"]) if op["f"] == "put" else take(op["key"])
    print(json.dumps(answer), flush=True)
