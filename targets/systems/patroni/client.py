#!/usr/bin/python3
"""A client of PostgreSQL that connects to the primary, trying its own node first: client.py IP"""
import json
import os
import select
import sys
import time

import psycopg2
from psycopg2 import extensions

# The user's settings of libpq, such as PGDATABASE, are meant for other servers.
for name in [name for name in os.environ if name.startswith("PG")]:
    del os.environ[name]

IP = sys.argv[1]
# A set needs only single statements.
ISOLATION = "serializable" if os.environ["ORDEAL_WORKLOAD"] == "append" else "read committed"
NODES = ",".join([IP, *(ip for ip in os.environ["ORDEAL_NODES"].split(",") if ip != IP)])
TIMEOUT_S = 1.5
# The pause after a failed search for the primary, because all clients search at the same time.
REST_S = 0.2

primary, deadline = None, 0.0


def wait(connection):
    """Waits for the server as psycopg2 asks to, but not beyond the operation's deadline."""
    while (state := connection.poll()) != extensions.POLL_OK:
        read, write = ([connection] if state == s else [] for s in (extensions.POLL_READ, extensions.POLL_WRITE))
        if not any(select.select(read, write, [], max(0, deadline - time.monotonic()))):
            raise TimeoutError("no answer in time")


def do(sql, f, key, value):
    # A commit waits for the standby only if the transaction has written something. Reads must wait too: a primary that
    # shuts down shows commits that no standby has.
    sql.execute("SELECT pg_logical_emit_message(true, '', '')")
    if f == "add":
        sql.execute("INSERT INTO sets VALUES (%s, %s)", (key, value))
        return None
    if f == "read":
        sql.execute("SELECT element FROM sets WHERE key = %s", (key,))
        return [element for element, in sql.fetchall()]
    return [step(sql, *words) for words in value]


def step(sql, f, key, value):
    if f == "append":
        sql.execute(
            "INSERT INTO lists VALUES (%s, ARRAY[%s]) ON CONFLICT (key) DO UPDATE SET elements = lists.elements || %s",
            (key, value, value),
        )
    else:
        sql.execute("SELECT elements FROM lists WHERE key = %s", (key,))
        value = (sql.fetchone() or [[]])[0]
    return [f, key, value]


def answer(op):
    global primary, deadline
    deadline = time.monotonic() + TIMEOUT_S
    try:
        if primary is None or primary.closed:
            primary = psycopg2.connect(host=NODES, user="postgres", target_session_attrs="primary")
            primary.set_session(isolation_level=ISOLATION)
    except (psycopg2.Error, TimeoutError) as error:
        time.sleep(REST_S)
        return {"type": "fail", "error": f"no connection to the primary: {error}".strip()}
    try:
        value = do(primary.cursor(), op["f"], op.get("key"), op.get("value"))
    except (psycopg2.Error, TimeoutError) as error:
        # Nothing takes effect without a commit, which was not sent.
        primary.close()
        return {"type": "fail", "error": str(error).strip()}
    try:
        primary.commit()
    except extensions.TransactionRollbackError as error:
        return {"type": "fail", "error": str(error).strip()}
    except (psycopg2.Error, TimeoutError) as error:
        primary.close()
        return {"type": "info", "error": str(error).strip()}
    return {"type": "ok", "value": value}


extensions.set_wait_callback(wait)
for line in sys.stdin:
    print(json.dumps(answer(json.loads(line))), flush=True)
