#!/usr/bin/python3
"""A client of one node of MariaDB: client.py IP VALUE_BYTES"""
import json
import sys

import pymysql

from padding import checked, padded

IP, LARGEST = sys.argv[1], int(sys.argv[2])
TIMEOUT_S = 1
# The error code of a transaction that was rolled back because of a conflict, on this node or another.
ROLLED_BACK = 1213


class Refused(Exception):
    """The transaction is impossible."""


def append(sql, steps):
    done = []
    for f, key, value in steps:
        if f == "append":
            sql.execute(
                "INSERT INTO lists VALUES (%s, %s, %s) "
                "ON DUPLICATE KEY UPDATE elements = CONCAT(elements, ',', %s), padding = VALUES(padding)",
                (key, value, padded(value, LARGEST) if LARGEST else None, value),
            )
        else:
            sql.execute("SELECT elements, padding FROM lists WHERE id = %s", key)
            row = sql.fetchone()
            value = [int(element) for element in row[0].split(",")] if row else []
            value[-1:] = [checked(last, row[1], LARGEST) for last in value[-1:]]
        done.append([f, key, value])
    return done


def open_accounts(sql, balances):
    sql.executemany("INSERT IGNORE INTO accounts VALUES (%s, %s)", [(int(id), balance) for id, balance in balances.items()])


def transfer(sql, order):
    """Reads both balances and writes the new ones, as programs do whose changes are no simple addition."""
    balances = []
    for account in order["from"], order["to"]:
        sql.execute("SELECT balance FROM accounts WHERE id = %s", account)
        balances.append(sql.fetchone()[0])
    source, destination = balances
    if source < order["amount"]:
        raise Refused("not enough money")
    sql.execute("UPDATE accounts SET balance = %s WHERE id = %s", (source - order["amount"], order["from"]))
    sql.execute("UPDATE accounts SET balance = %s WHERE id = %s", (destination + order["amount"], order["to"]))


def read(sql, _):
    sql.execute("SELECT id, balance FROM accounts")
    return dict(sql.fetchall())


DO = {"txn": append, "open": open_accounts, "transfer": transfer, "read": read}
connection, first_view = None, None


def view():
    """Identifies the node's current view of the cluster."""
    with connection.cursor() as sql:
        sql.execute("SHOW STATUS LIKE 'wsrep_cluster_conf_id'")
        return sql.fetchone()


def stayed_in_cluster():
    """A node that loses the cluster during a commit can report a conflict without knowing the outcome."""
    try:
        # Makes SHOW wait for the cluster.
        connection.query("SET wsrep_sync_wait = 8")
        return view() == first_view
    except (pymysql.Error, OSError):
        return False


def answer(op):
    global connection, first_view
    committing = False
    try:
        if connection is None:
            connection = pymysql.connect(
                host=IP, user="root", database="test", connect_timeout=TIMEOUT_S, read_timeout=TIMEOUT_S, write_timeout=TIMEOUT_S
            )
            first_view = view()
        with connection.cursor() as sql:
            sql.execute("BEGIN")
            value = DO[op["f"]](sql, op.get("value"))
            committing = True
            sql.execute("COMMIT")
        return {"type": "ok", "value": value}
    except (pymysql.Error, OSError, Refused) as error:
        certain = not committing or (ROLLED_BACK in error.args and stayed_in_cluster())
        # The server rolls back what the lost connection had begun.
        if connection is not None:
            connection.close()
        connection = None
        return {"type": "fail" if certain else "info", "error": str(error)}


for line in sys.stdin:
    print(json.dumps(answer(json.loads(line))), flush=True)
