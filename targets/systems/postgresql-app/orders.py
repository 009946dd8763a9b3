"""The business core of `orders`. Each event is processed as it arrives."""
from flaws import FLAW, LOCK, RETRY
from web import Database, Fallback, Fields, Refusal, require, require_ids, require_range, route

SCHEMA = """
create table sale_events (id text primary key, event jsonb not null);
create table sale_stock (sku text primary key, level bigint not null default 0);
create table promotions (id text, sku text, percent int, period int8range);
create table orders (id text primary key, status text not null, price bigint, promotion text);
"""

# With the flaw, a promotion still applies at the moment at which it ends.
BOUNDS = "[]" if FLAW == "boundary" else "[)"


@route("GET", "/stock/*")
def stock(db: Database, _: Fields, sku: str) -> Fields:
    return db.one("select level from sale_stock where sku = %s", sku) or Fallback(level=0)


@route("GET", "/orders/*")
def read(db: Database, _: Fields, order: str) -> Fields:
    return db.one("select status, price, promotion from orders where id = %s", order) or {"status": "none"}


@route("POST", "/events", body_kib_max=16)
def send(db: Database, event: Fields) -> Fields:
    validate(event)
    new = db.one("insert into sale_events values (%s, %s) on conflict do nothing returning 1", event["id"], event)
    if not new and db.one("select event from sale_events where id = %s", event["id"])["event"] != event:
        raise Refusal(409, "the id belongs to another event")
    if new or RETRY:
        if event["kind"] == "promotion":
            values = [event[field] for field in ("id", "sku", "percent", "from", "until")]
            db.all("insert into promotions values (%s, %s, %s, int8range(%s, %s, %s))", *values, BOUNDS)
        elif event["kind"] == "stock":
            move(db, event["sku"], event["delta"])
        else:
            db.all("insert into orders values (%s, %s, %s, %s) on conflict do nothing", event["id"], *sell(db, event))
    return {"status": "accepted"}


def validate(event: Fields) -> None:
    require_ids(event["id"], event["source"], event["sku"])
    require_range(event, "timestamp", 0, 2**50)
    if event["kind"] == "promotion":
        require_range(event, "percent", 1, 99)
        require_range(event, "from", 0, 2**50)
        require_range(event, "until", event["from"] + 1, 2**50)
    elif event["kind"] == "stock":
        require_range(event, "delta", -(10**6), 10**6)
        require(event["delta"] != 0, "a `delta` other than 0")
    else:
        require(event["kind"] == "order", "a known kind")
        require_range(event, "quantity", 1, 10**6)
        require_range(event, "price", 0, 10**9)


def move(db: Database, sku: str, delta: int) -> bool:
    """Changes the stock, unless it would become negative."""
    db.all("insert into sale_stock values (%s) on conflict do nothing", sku)
    level: int = db.one("select level from sale_stock where sku = %s" + LOCK, sku)["level"] + delta
    if level >= 0:
        db.all("update sale_stock set level = %s where sku = %s", level, sku)
    return level >= 0


def sell(db: Database, order: Fields) -> tuple[str, int | None, str | None]:
    """Returns status, price and promotion."""
    if not move(db, order["sku"], -order["quantity"]):
        return "rejected", None, None
    in_force = "select * from promotions where sku = %s and period @> %s::bigint order by percent desc"
    best = db.one(in_force, order["sku"], order["timestamp"])
    return "confirmed", order["quantity"] * order["price"] * (100 - best.get("percent", 0)) // 100, best.get("id")
