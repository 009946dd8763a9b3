#!/usr/bin/env python3
"""Keeps a log of additions: db.py IP PORT FILE

`add ID KEY AMOUNT` appends one, and is answered with `ok`. `follow POSITION` subscribes to the log from there on; an
empty line is a heartbeat.
"""
import os
import sqlite3
import sys
import threading
from socketserver import StreamRequestHandler, ThreadingTCPServer

FLAW = os.environ["FLAW"]
HEARTBEAT_S = 0.2

ip, port, file = sys.argv[1:]
changed = threading.Condition()
db = sqlite3.connect(file, isolation_level=None, check_same_thread=False)
db.executescript("""
    pragma journal_mode = WAL;
    create table if not exists log (id, key, amount);
    create index if not exists ids on log (id);
""")


def is_duplicate(request_id: str) -> bool:
    if FLAW == "no-ids":
        return False
    if FLAW == "last-id":
        # The API sends one request at a time, so it seems that only the latest can come again.
        return (request_id,) in db.execute("select id from log order by rowid desc limit 1").fetchall()
    return bool(db.execute("select id from log where id = ?", (request_id,)).fetchall())


def entries(position: int) -> list[str]:
    rows = db.execute("select key, amount from log where rowid > ? order by rowid", (position,))
    return [f"{key} {amount}" for key, amount in rows]


class Connection(StreamRequestHandler):
    disable_nagle_algorithm = True

    def handle(self) -> None:
        try:
            # A connection may end in the middle of a line.
            while (line := self.rfile.readline().decode()).endswith("\n"):
                command, *arguments = line.split()
                if command == "follow":
                    self.publish(int(arguments[0]))
                else:
                    self.add(*arguments)
        except OSError:
            pass

    def add(self, request_id: str, key: str, amount: str) -> None:
        with changed:
            if not is_duplicate(request_id):
                db.execute("insert into log values (?, ?, ?)", (request_id, key, amount))
                changed.notify_all()
        self.wfile.write(b"ok\n")

    def publish(self, position: int) -> None:
        while True:
            with changed:
                new = changed.wait_for(lambda: entries(position), HEARTBEAT_S)
            self.wfile.write("\n".join(new).encode() + b"\n")
            position += len(new)


ThreadingTCPServer.allow_reuse_address = True
ThreadingTCPServer((ip, int(port)), Connection).serve_forever()
