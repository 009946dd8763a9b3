#!/usr/bin/python3
"""Succeeds if the server considers itself the primary: primary.py ADDRESS"""
import sys
from typing import Any

import pymongo  # type: ignore[import-not-found, import-untyped, unused-ignore]

LIMIT_MS = 1000

server: Any = pymongo.MongoClient(
    sys.argv[1], directConnection=True, serverSelectionTimeoutMS=LIMIT_MS, socketTimeoutMS=LIMIT_MS
)
try:
    hello = server.admin.command("hello")
except pymongo.errors.PyMongoError as error:
    sys.exit(str(error))
sys.exit(0 if hello["isWritablePrimary"] else 1)
