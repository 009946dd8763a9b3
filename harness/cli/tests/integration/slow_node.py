"""node.py DATA HABIT: sets in a log. Each node also shows the log of the other one, while that is ready."""
import http.server
import json
import os
import socket
import sys
import threading
import time

data, habit, node = *sys.argv[1:], socket.gethostname()
other = "n1" if node == "n2" else "n2"
is_restart = os.path.exists(f"{data}/started")
open(f"{data}/started", "w").close()
open(f"{data}/log", "a").close()
visible = 0


def start_slowly():
    if habit == "dead-thread":
        threading.Thread(target=lambda: 1 / 0).start()
    for step in range(18 if habit == "slow" else 10**6):
        if habit in ("slow", "endless", "dead-thread"):
            print(f"replayed {step} segments", flush=True)
        elif habit == "overwrites":
            with open(f"{data}/segment", "wb") as segment:
                segment.write(b"\0" + os.urandom(8))
        elif habit == "stuck":
            print(f"{time.strftime('%H:%M:%S')} attempt {step}: the lock is taken", flush=True)
        time.sleep(0.2)


def is_up(host):
    with socket.socket() as probe:
        return probe.connect_ex((host, 8080)) == 0


def answer(op):
    global visible
    if op["f"] == "add":
        with open(f"{data}/log", "a") as log:
            log.write(f"{op['key']} {op['value']}\n")
        return {"type": "ok"}
    lines = open(f"{data}/log").readlines()
    theirs = open(f"{data}/../../{other}/data/log").readlines() if is_up(other) else []
    if habit == "lagging" and node == "n2":
        visible += '"settle"' in open("../../history.jsonl").read()
        theirs = theirs[:visible]
    pairs = [line.split() for line in lines + theirs]
    return {"type": "ok", "value": [int(value) for key, value in pairs if key == str(op["key"])]}


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = json.dumps(answer(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))).encode()
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


if is_restart:
    start_slowly()
http.server.ThreadingHTTPServer(("", 8080), Handler).serve_forever()
