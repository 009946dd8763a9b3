#!/usr/bin/env python3
"""The client of the workload `set`."""

import json
import socket
import sys

for line in sys.stdin:
    operation = json.loads(line)
    is_read = operation["f"] == "read"
    request = f"read {operation['key']}" if is_read else f"add {operation['key']} {operation['value']}"
    try:
        with socket.create_connection((sys.argv[1], 7000), timeout=1) as connection:
            connection.sendall(f"{request}\n".encode())
            elements = json.loads(connection.makefile().readline())
        answer = {"type": "ok", "value": elements} if is_read else {"type": "ok"}
    except (OSError, ValueError) as error:
        answer = {"type": "info", "error": str(error)}
    print(json.dumps(answer), flush=True)
