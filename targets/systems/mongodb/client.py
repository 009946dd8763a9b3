#!/usr/bin/python3
"""A client of the replica set, with one document per key:

client.py ADDRESSES WRITE_CONCERN READ_CONCERN VALUE_BYTES
"""
import json
import os
import sys
from typing import Any

import pymongo  # type: ignore[import-not-found, import-untyped, unused-ignore]
from padding import padded, unpadded
from pymongo import errors, monitoring, read_concern

MEMBERS, W, READ_CONCERN = sys.argv[1].split(","), sys.argv[2], sys.argv[3]
LARGEST = int(sys.argv[4])
WORKLOAD = os.environ["ORDEAL_WORKLOAD"]
# The server checks this before it writes. One that steps down later answers with another code.
NOT_WRITABLE_PRIMARY = 10107
INVALID_OPTIONS = 72

Answer = dict[str, Any]


class Commands(monitoring.CommandListener):  # type: ignore[misc, unused-ignore]
    """Notes where the driver sent the last command of an operation; None if it has sent nothing."""

    node: str | None = None

    def started(self, event: Any) -> None:
        host, port = event.connection_id
        self.node = f"{host}:{port}"

    def succeeded(self, event: Any) -> None:
        pass

    def failed(self, event: Any) -> None:
        pass


commands = Commands()
replica_set: Any = pymongo.MongoClient(
    MEMBERS,
    replicaSet="ordeal",
    w=int(W) if W.isdigit() else W,
    readConcernLevel=READ_CONCERN,
    # Each operation is one request, so that its error says what became of it.
    retryWrites=False,
    retryReads=False,
    serverSelectionTimeoutMS=1000,
    connectTimeoutMS=2000,
    socketTimeoutMS=3000,
    event_listeners=[commands],
)
documents = replica_set.ordeal[WORKLOAD]


def problem(error: Exception, certain: bool) -> Answer:
    details = getattr(error, "details", None)
    name = details.get("codeName") if isinstance(details, dict) else None
    return {"type": "fail" if certain else "info", "error": name or type(error).__name__}


def stored(value: int) -> int | str:
    return padded(value, LARGEST) if LARGEST else value


def numbers(value: Any) -> Any:
    if isinstance(value, list):
        return [numbers(each) for each in value]
    return unpadded(value, LARGEST) if isinstance(value, str) else value


def dump(address: str) -> Answer:
    """The documents of one member. A snapshot says at which cluster time it was taken."""
    try:
        member: Any
        with pymongo.MongoClient(address, directConnection=True, serverSelectionTimeoutMS=1000, socketTimeoutMS=3000) as member:
            cursor = member.ordeal.command("find", WORKLOAD, readConcern={"level": "snapshot"}, batchSize=2**31 - 1)["cursor"]
    except errors.PyMongoError as error:
        # Before version 5, only transactions can read a snapshot.
        is_old = getattr(error, "code", None) == INVALID_OPTIONS
        is_down = "Connection refused" in str(error)
        return {"type": "ok", "value": None} if is_old or is_down else problem(error, certain=True)
    if cursor["id"]:
        # They do not fit into one answer.
        return {"type": "ok", "value": None}
    entries = {document["_id"]: numbers(document["value"]) for document in cursor["firstBatch"]}
    time = cursor.get("atClusterTime")
    return {"type": "ok", "value": {"position": time and [time.time, time.inc], "entries": entries}, "node": address}


def read(key: int, session: Any = None) -> Any:
    return numbers((documents.find_one({"_id": key}, session=session) or {}).get("value"))


def single(f: str, key: int, value: Any) -> Answer:
    try:
        if f == "read":
            return {"type": "ok", "value": read(key)}
        if f == "cas":
            result = documents.update_one({"_id": key, "value": stored(value[0])}, {"$set": {"value": stored(value[1])}})
            return {"type": "ok"} if result.matched_count else {"type": "fail", "error": "another value"}
        documents.update_one({"_id": key}, {"$push" if f == "add" else "$set": {"value": stored(value)}}, upsert=True)
        return {"type": "ok"}
    except errors.WriteConcernError as error:
        # The primary has written it, and the others may follow.
        return problem(error, certain=False)
    except errors.PyMongoError as error:
        details = getattr(error, "details", None)
        refused = isinstance(details, dict) and details.get("code") == NOT_WRITABLE_PRIMARY
        return problem(error, certain=f == "read" or commands.node is None or refused)


def step(session: Any, f: str, key: int, value: Any) -> list[Any]:
    if f == "r":
        return [f, key, read(key, session)]
    documents.update_one({"_id": key}, {"$push": {"value": stored(value)}}, upsert=True, session=session)
    return [f, key, value]


def transaction(steps: list[list[Any]]) -> Answer:
    committing = False
    try:
        # Leaving the session aborts what was not committed. `with_transaction` would run the steps again.
        with replica_set.start_session() as session:
            session.start_transaction(read_concern.ReadConcern("snapshot"))
            results = [step(session, *each) for each in steps]
            committing = True
            # The driver may send the commit twice, but the server applies a transaction at most once.
            session.commit_transaction()
    except errors.PyMongoError as error:
        return problem(error, certain=not committing)
    return {"type": "ok", "value": results}


for line in sys.stdin:
    op = json.loads(line)
    commands.node = None
    if op["f"] == "dump":
        answer = dump(MEMBERS[op["value"]])
    elif op["f"] == "txn":
        answer = transaction(op["value"])
    else:
        answer = single(op["f"], op["key"], op.get("value"))
    if commands.node is not None:
        answer["node"] = commands.node
    print(json.dumps(answer), flush=True)
