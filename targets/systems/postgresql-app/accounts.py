"""The business core of `accounts`."""
from flaws import FLAW, LOCK
from receipts import idempotent
from web import Database, Fields, Refusal, require, require_ids, require_range, route

SCHEMA = """
create table accounts (id text primary key, opened_with bigint not null, balance bigint not null);
"""


def find(db: Database, ids: list[str], lock: str = "") -> dict[str, Fields]:
    # All transfers lock in the same order, so they cannot deadlock.
    rows = db.all("select id, balance from accounts where id = any(%s) order by id" + lock, ids)
    return {row["id"]: row for row in rows}


@route("POST", "/accounts")
def open_account(db: Database, body: Fields) -> Fields:
    require_ids(body["request_id"], body["id"])
    require_range(body, "balance", 0, 10**15)
    db.all("insert into accounts values (%s, %s, %s) on conflict do nothing", body["id"], body["balance"], body["balance"])
    account = db.one("select id, opened_with as balance from accounts where id = %s", body["id"])
    if account["balance"] != body["balance"]:
        raise Refusal(409, "the account was opened with another balance")
    return account


@route("GET", "/accounts/*")
def read(db: Database, _: Fields, account: str) -> Fields:
    found = find(db, [account])
    if not found:
        raise Refusal(404, "there is no such account")
    return found[account]


@route("GET", "/balances")
def balances(db: Database, query: Fields) -> Fields:
    ids = query["ids"].split(",")
    require(len(ids) <= 1000, "at most 1000 accounts")
    # One query for each account: at READ COMMITTED, each has its own snapshot.
    if FLAW == "read-skew":
        return {"balances": {account: find(db, [account]).get(account) for account in ids}}
    return {"balances": dict.fromkeys(ids) | find(db, ids)}


@route("POST", "/transfers")
@idempotent
def transfer(db: Database, body: Fields) -> Fields:
    require(body["from"] != body["to"], "two different accounts")
    require_range(body, "amount", 1, 10**15)
    both = find(db, [body["from"], body["to"]], LOCK)
    if len(both) < 2:
        raise Refusal(404, "a transfer needs two accounts that exist")
    both[body["from"]]["balance"] -= body["amount"]
    both[body["to"]]["balance"] += body["amount"]
    # With `overdraft`, nothing checks that the payer has the money.
    if both[body["from"]]["balance"] < 0 and FLAW != "overdraft":
        raise Refusal(409, "the balance is insufficient")
    for account in both.values():
        db.all("update accounts set balance = %s where id = %s", account["balance"], account["id"])
    return body | {"from": both[body["from"]], "to": both[body["to"]]}
