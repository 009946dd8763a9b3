#!/usr/bin/env -S python3 -S
"""A set in a log behind `POST /op`, with a flaw of choice: store.py FOLDER FLAW"""

import json
import os
import signal
import socket
import sys
import threading
import time

folder, flaw = sys.argv[1:]
os.chdir(folder)
lock = threading.Lock()
began = time.monotonic()


def write(name, mode, text, sync=True):
    with open(name, mode) as file:
        file.write(text)
        file.flush()
        if sync:
            os.fsync(file.fileno())


def rewrite(in_place):
    name = "log" if in_place else "log.new"
    write(name, "w", "".join(json.dumps(record) + "\n" for record in [folder, *records]))
    os.rename(name, "log")
    os.fsync(os.open(".", os.O_RDONLY))


def perform(op):
    if op["f"] == "read" and flaw == "late" and time.monotonic() < began + 1.5:
        return {"type": "ok", "value": []}
    if op["f"] == "read":
        invented = [987654] if flaw == "invention" else []
        return {"type": "ok", "value": invented + [value for key, value in records if key == op["key"]]}
    if op["f"] == "resume":
        if flaw == "resume" and not is_new:
            os._exit(7)
    elif op["f"] == "compact":
        rewrite(in_place=flaw == "compaction")
    elif op["f"] != "backup":
        if flaw == "write-after-recovery" and not is_new:
            rewrite(in_place=True)
        try:
            write("log", "a", json.dumps([op["key"], op["value"]]) + "\n", sync=flaw != "no-sync")
        except OSError:
            if flaw != "hidden-error":
                os._exit(1)
        records.append([op["key"], op["value"]])
    return {"type": "ok"}


def back_up():
    """It uses the same temporary file as a compaction, and takes no lock."""
    try:
        write("log.new", "w", json.dumps(records))
        os.rename("log.new", "backup")
    except FileNotFoundError:
        print("fatal: log.new is gone", file=sys.stderr, flush=True)
        os._exit(1)


def serve(connection):
    with open(connection, "rb") as stream:
        for line in stream:
            if line.lower().startswith(b"content-length:"):
                length = int(line.split(b":")[1])
            elif line == b"\r\n":
                op = json.loads(stream.read(length))
                if op["f"] == "backup":
                    back_up()
                with lock:
                    answer = json.dumps(perform(op)).encode()
                os.write(connection, b"HTTP/1.1 200 OK\r\ncontent-length: %d\r\n\r\n%s" % (len(answer), answer))


if flaw == "exit" and os.path.exists("log.new"):
    sys.exit("log.new is in the way")
if flaw == "hang" and os.path.exists("log.new"):
    signal.pause()
records = []
is_new = not os.path.exists("log")
if not is_new:
    with open("log") as log:
        records = [json.loads(line) for line in log if line.endswith("\n") and "\0" not in line]
    assert not records or records.pop(0) == folder, "the log was moved"
if is_new or flaw != "torn-tail":
    rewrite(in_place=flaw == "recovery" and not is_new)
if flaw == "truncation":
    write("log", "w", json.dumps(folder) + "\n")
listener = socket.create_server(("", 8080))
while True:
    threading.Thread(target=serve, args=[listener.accept()[0].detach()]).start()
