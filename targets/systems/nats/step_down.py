#!/usr/bin/python3
"""Asks the stream's leader to step down, as `nats stream cluster step-down` does: step_down.py IP"""

import sys
import time

from jetstream import STREAM, Connection

connection = Connection(sys.argv[1], time.monotonic() + 2.0)  # type: ignore[no-untyped-call]
connection.ask_json(f"$JS.API.STREAM.LEADER.STEPDOWN.{STREAM['name']}", "")  # type: ignore[no-untyped-call]
