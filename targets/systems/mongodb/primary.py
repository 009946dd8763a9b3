#!/usr/bin/python3 -S
"""Succeeds if the server considers itself the primary: primary.py ADDRESS

It is called often, and importing the driver would take many times as long as the question.
"""
import socket
import struct
import sys

LIMIT_S = 1
OP_MSG = 2013
# The BSON documents {hello: 1, $db: "admin"} and, as a part of the answer, {isWritablePrimary: true}.
FIELDS = b"\x10hello\0" + struct.pack("<i", 1) + b"\x02$db\0" + struct.pack("<i", 6) + b"admin\0"
HELLO = struct.pack("<i", len(FIELDS) + 5) + FIELDS + b"\0"
IS_PRIMARY = b"\x08isWritablePrimary\0\x01"

host, port = sys.argv[1].rsplit(":", 1)
# No flags, and one section with the command.
body = struct.pack("<IB", 0, 0) + HELLO
try:
    with socket.create_connection((host, int(port)), LIMIT_S) as server:
        server.sendall(struct.pack("<iiii", 16 + len(body), 1, 0, OP_MSG) + body)
        stream = server.makefile("rb")
        length = int.from_bytes(stream.read(4), "little")
        answer = stream.read(max(length - 4, 0))
except OSError as error:
    sys.exit(str(error))
sys.exit(0 if IS_PRIMARY in answer else 1)
