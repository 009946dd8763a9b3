#!/usr/bin/python3
"""Asks Patroni or etcd for maintenance: admin.py ACTION IP IP,IP,…

The action is for the node IP if that is among the others, and otherwise for the first of them.
"""
import json
import sys
from http.client import HTTPConnection
from typing import Any

ACTION, CHOSEN, NODES = sys.argv[1], sys.argv[2], sys.argv[3].split(",")
IP = CHOSEN if CHOSEN in NODES else NODES[0]
PATRONI_PORT = 8008
ETCD_PORT = 2379


def ask(port: int, path: str, body: dict[str, Any] | None = None) -> str:
    connection = HTTPConnection(IP, port, timeout=25)
    connection.request("GET" if body is None else "POST", path, None if body is None else json.dumps(body))
    response = connection.getresponse()
    text = response.read().decode()
    # etcd refuses a compaction if nothing was written since the last one.
    if response.status >= 300 and "has been compacted" not in text:
        sys.exit(f"{path}: {response.status} {text}")
    return text


if ACTION == "switchover":
    members = json.loads(ask(PATRONI_PORT, "/cluster"))["members"]
    leaders = [member["name"] for member in members if member["role"] == "leader"]
    if not leaders:
        sys.exit("there is no leader")
    ask(PATRONI_PORT, "/switchover", {"leader": leaders[0]})
elif ACTION == "restart":
    ask(PATRONI_PORT, "/restart", {})
else:
    revision = json.loads(ask(ETCD_PORT, "/v3/maintenance/status", {}))["header"]["revision"]
    ask(ETCD_PORT, "/v3/kv/compaction", {"revision": revision, "physical": True})
    ask(ETCD_PORT, "/v3/maintenance/defragment", {})
