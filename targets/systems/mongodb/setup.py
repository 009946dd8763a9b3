#!/usr/bin/python3
"""Forms the replica set, and waits until all members have the collections: setup.py ADDRESSES ELECTION_TIMEOUT_MS"""
import sys
import time
from typing import Any

import pymongo  # type: ignore[import-not-found, import-untyped, unused-ignore]

MEMBERS, ELECTION_TIMEOUT_MS = sys.argv[1].split(","), int(sys.argv[2])
# MongoDB's own 2 s, unless a short election timeout needs more heartbeats.
HEARTBEAT_MS = min(2000, ELECTION_TIMEOUT_MS // 5)
STEP_UP_ATTEMPTS = 50

configuration = {
    "_id": "ordeal",
    "members": [{"_id": number, "host": host} for number, host in enumerate(MEMBERS)],
    "settings": {"electionTimeoutMillis": ELECTION_TIMEOUT_MS, "heartbeatIntervalMillis": HEARTBEAT_MS},
}
first: Any = pymongo.MongoClient(MEMBERS[0], directConnection=True)
first.admin.command("replSetInitiate", configuration)
# Otherwise the first election waits for the whole timeout. It fails until the others have the configuration.
for _ in range(STEP_UP_ATTEMPTS):
    try:
        first.admin.command("replSetStepUp")
        break
    except pymongo.errors.PyMongoError:
        time.sleep(0.2)
replica_set: Any = pymongo.MongoClient(MEMBERS, replicaSet="ordeal", w=len(MEMBERS), serverSelectionTimeoutMS=100_000)
for workload in ("register", "set", "append"):
    replica_set.ordeal.create_collection(workload)
