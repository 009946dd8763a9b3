"""The business core of `inventory`."""
from flaws import LOCK
from receipts import idempotent
from web import Database, Fields, route


@route("GET", "/stock/*")
def stock(db: Database, _: Fields, sku: str) -> Fields:
    return db.one("select level from stock where sku = %s", sku) or {"level": 0}


@route("POST", "/stock/*/movements")
@route("PUT", "/stock/*/count")
@idempotent
def update(db: Database, body: Fields, sku: str) -> Fields:
    db.all("insert into stock values (%s) on conflict do nothing", sku)
    before = db.one("select level from stock where sku = %s" + LOCK, sku)["level"]
    level = before + body["delta"] if "delta" in body else body["level"]
    return db.one("update stock set level = %s where sku = %s returning level", level, sku)
