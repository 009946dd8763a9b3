#!/usr/bin/python3
"""Takes kazoo's locks without blocking, all in one session: kazoo_client.py LIBRARY IP,IP,…"""

import importlib
import json
import sys
from typing import Any

sys.path.insert(0, sys.argv[1])
zookeeper = importlib.import_module("kazoo.client").KazooClient(sys.argv[2], timeout=10.0)
KazooException = importlib.import_module("kazoo.exceptions").KazooException
held: dict[int, Any] = {}


def perform(f: str, key: int) -> dict[str, str]:
    if f == "release":
        held.pop(key).release()
        return {"type": "ok"}
    lock = zookeeper.Lock(f"/lock-{key}")
    if not lock.acquire(blocking=False):
        return {"type": "fail", "error": "not acquired"}
    held[key] = lock
    return {"type": "ok"}


zookeeper.start(timeout=120)
for line in sys.stdin:
    op = json.loads(line)
    try:
        answer = perform(op["f"], op["key"])
    except KazooException as error:
        answer = {"type": "info", "error": repr(error)}
    print(json.dumps(answer), flush=True)
