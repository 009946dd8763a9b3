"""The business core of `telecom`."""
from flaws import FLAW, LOCK
from receipts import idempotent
from web import Database, Fields, require, require_range, route

SCHEMA = """
create table customers (name text primary key, plan text, balance bigint not null default 0);
create table calls (customer text, number bigserial, id text, cost bigint, primary key (customer, number));
"""


@route("GET", "/customers/*/*")
def read(db: Database, _: Fields, region: str, customer: str) -> Fields:
    name = f"{region}/{customer}"
    # With `read-skew`, each of the two queries has its own snapshot.
    if FLAW != "read-skew":
        db.all("set transaction isolation level repeatable read")
    record = db.one("select plan, balance from customers where name = %s", name)
    calls = db.all("select id, cost from calls where customer = %s order by number", name)
    return {"plan": None, "balance": 0, **record, "calls": calls}


@route("PUT", "/customers/*/*")
@idempotent
def record_call(db: Database, call: Fields, region: str, customer: str) -> Fields:
    require(len(call["plan"].encode()) <= 128, "a plan of at most 128 bytes")
    require_range(call, "cost", 0, 10**9)
    name = f"{region}/{customer}"
    db.all("insert into customers values (%s) on conflict do nothing", name)
    balance = db.one("select balance from customers where name = %s" + LOCK, name)["balance"] - call["cost"]
    db.all("insert into calls values (%s, default, %s, %s)", name, call["request_id"], call["cost"])
    db.all("update customers set plan = %s, balance = %s where name = %s", call["plan"], balance, name)
    return {"plan": call["plan"], "balance": balance}
