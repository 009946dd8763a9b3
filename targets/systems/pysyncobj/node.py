#!/usr/bin/python3
"""Serves replicated registers at POST /op:

node.py IP PORT PEERS DATA_DIR COMPACT_AFTER RECONNECT BATCH FORK COMPACT_EVERY CHUNK_BYTES VALUE_BYTES
"""

import json
import logging
import sys
from contextlib import suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import pysyncobj  # type: ignore[import-not-found]
from padding import padded, unpadded

IP, PORT, PEERS, DATA_DIR, COMPACT_AFTER, RECONNECT, BATCH, FORK = sys.argv[1:9]
COMPACT_EVERY, CHUNK_BYTES, LARGEST = map(int, sys.argv[9:])
RAFT_PORT = 4321
TIMEOUT_S = 1.5
STATES = ("follower", "candidate", "leader")

Json = dict[str, Any]


class Registers(pysyncobj.SyncObjConsumer):  # type: ignore[misc]
    """The version and value of each key."""

    def __init__(self) -> None:
        super().__init__()
        self.registers: dict[int, tuple[int, int | str]] = {}

    # Reads are replicated too, because a node's own copy may be outdated.
    @pysyncobj.replicated  # type: ignore[misc]
    def apply(self, f: str, key: int, value: Any) -> Json:
        version, current = self.registers.get(key, (0, None))
        if f == "cas":
            expected, value = value
            if current != expected:
                return {"type": "fail", "error": "the value did not match"}
        if f != "read":
            self.registers[key] = (version + 1, value)
        return {"type": "ok", "value": self.registers.get(key)}


def stored(value: Any) -> Any:
    """The input of an operation, with its numbers padded."""
    if isinstance(value, list):
        return [stored(each) for each in value]
    return padded(value, LARGEST) if LARGEST and value is not None else value


def perform(op: Json) -> Json:
    result: Json = registers.apply(op["f"], op["key"], stored(op.get("value")), sync=True, timeout=TIMEOUT_S)
    if LARGEST and result.get("value"):
        version, text = result["value"]
        result["value"] = version, unpadded(text, LARGEST)
    return result


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    # Head and body leave in one packet.
    wbufsize = -1

    def handle(self) -> None:
        with suppress(ConnectionError):
            super().handle()

    def reply(self, body: Json, status: HTTPStatus = HTTPStatus.OK) -> None:
        text = json.dumps(body).encode()
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def do_GET(self) -> None:
        status = raft.getStatus()
        holds = STATES[status["state"]] == "leader" if self.path == "/leader" else status["leader"] is not None
        self.reply({}, HTTPStatus.OK if holds else HTTPStatus.SERVICE_UNAVAILABLE)

    def do_POST(self) -> None:
        if self.path == "/compact":
            raft.forceLogCompaction()
            self.reply({})
            return
        op = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        try:
            self.reply(perform(op))
        except pysyncobj.SyncObjException as error:
            # The library does not say which of its errors are definite.
            self.reply({"type": "info", "error": f"error {error.errorCode} of PySyncObj"})


class Server(ThreadingHTTPServer):
    # All clients connect at once after a restart.
    request_queue_size = 128


logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")
config = pysyncobj.SyncObjConf(
    journalFile=f"{DATA_DIR}/journal",
    fullDumpFile=f"{DATA_DIR}/dump",
    logCompactionMinEntries=int(COMPACT_AFTER),
    logCompactionMinTime=COMPACT_EVERY,
    logCompactionBatchSize=CHUNK_BYTES,
    appendEntriesBatchSizeBytes=CHUNK_BYTES,
    connectionRetryTime=float(RECONNECT),
    appendEntriesUseBatch=BATCH == "true",
    useFork=FORK == "true",
    onStateChanged=lambda _, state: logging.info("became %s", STATES[state]),
)
registers = Registers()
others = [f"{peer}:{RAFT_PORT}" for peer in PEERS.split(",") if peer != IP]
raft = pysyncobj.SyncObj(f"{IP}:{RAFT_PORT}", others, config, consumers=[registers])
Server((IP, int(PORT)), Handler).serve_forever()
