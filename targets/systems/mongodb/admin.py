#!/usr/bin/python3
"""Runs a command of maintenance: admin.py step-down ADDRESSES, or admin.py compact|checkpoint ADDRESS"""
import sys
from typing import Any

import pymongo  # type: ignore[import-not-found, import-untyped, unused-ignore]

ACTION, MEMBERS = sys.argv[1], sys.argv[2].split(",")
# For so long, the old primary stands for no election. It waits half as long for a secondary to catch up.
STEP_DOWN_S = 10

server: Any = pymongo.MongoClient(MEMBERS, directConnection=ACTION != "step-down", serverSelectionTimeoutMS=5000)
try:
    if ACTION == "step-down":
        server.admin.command("replSetStepDown", STEP_DOWN_S, secondaryCatchUpPeriodSecs=STEP_DOWN_S // 2)
    elif ACTION == "checkpoint":
        server.admin.command("fsync")
    else:
        for name in server.ordeal.list_collection_names():
            server.ordeal.command("compact", name, force=True)
except pymongo.errors.PyMongoError as error:
    sys.exit(str(error))
