"""The business core of `trades`."""
from flaws import LOCK, RETRY
from web import Database, Fields, Refusal, require_ids, require_range, route

SCHEMA = """
create table trades (correlation_id text primary key, status text not null, details jsonb not null);
create table positions (counterparty text primary key, position bigint not null default 0);
create table ledger (line bigserial primary key, correlation_id text, counterparty text, volume bigint, position bigint);
"""


@route("GET", "/trades/*")
def read(db: Database, _: Fields, trade: str) -> Fields:
    unknown = {"correlation_id": trade, "status": "none", "details": None}
    return db.one("select * from trades where correlation_id = %s", trade) or unknown


@route("POST", "/trades")
def submit(db: Database, details: Fields) -> Fields:
    trade = details.pop("correlation_id")
    require_ids(trade, details["counterparty"])
    require_range(details, "price", 1, 10**9)
    require_range(details, "volume", 1, 10**9)
    new = db.one("insert into trades values (%s, 'confirmed', %s) on conflict do nothing returning 1", trade, details)
    stored: Fields = read(db, {}, trade)
    if stored["details"] != details:
        raise Refusal(409, "the trade is confirmed with other details")
    if new or RETRY:
        book(db, trade, details["counterparty"], details["volume"])
    return stored


def book(db: Database, trade: str, counterparty: str, volume: int) -> None:
    db.all("insert into positions values (%s) on conflict do nothing", counterparty)
    position = db.one("select * from positions where counterparty = %s" + LOCK, counterparty)["position"] + volume
    db.all("update positions set position = %s where counterparty = %s", position, counterparty)
    db.all("insert into ledger values (default, %s, %s, %s, %s)", trade, counterparty, volume, position)


@route("POST", "/trades/*/settlement")
def settle(db: Database, _: Fields, trade: str) -> Fields:
    settled = db.one("update trades set status = 'settled' where correlation_id = %s returning *", trade)
    if not settled:
        raise Refusal(409, "the trade is not confirmed")
    return settled


@route("GET", "/ledger")
def ledger(db: Database, _: Fields) -> Fields:
    bookings = db.all("select correlation_id, counterparty, volume, position from ledger order by line")
    return {"bookings": bookings, "next": None}
