#!/usr/bin/python3 -B
"""An API server: app.py IP PORT DATABASE"""
import sys

import claims  # noqa: F401
import flaws
import inventory  # noqa: F401
import trades  # noqa: F401
from web import Database, Server

ip, port, database = sys.argv[1:]
Server(ip, int(port), lambda: Database(database, f"-c synchronous_commit={flaws.SYNCHRONOUS_COMMIT}")).serve_forever()
