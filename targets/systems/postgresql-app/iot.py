"""The business core of `iot`."""
import functools

import receipts
from flaws import FLAW, LOCK
from web import Database, Fields, require, require_ids, route

SCHEMA = """
create table machines (machine text primary key, state text not null default 'running');
"""

THRESHOLDS = {"temperature": (80, 120), "vibration": (7, 11), "energy": (50, 80)}
ESCALATED = {"running": "alert", "alert": "slowed", "slowed": "shutdown", "shutdown": "shutdown"}

idempotent = functools.partial(receipts.idempotent, is_global=True)


def reaches(value: float, threshold: int) -> bool:
    # The flaw overlooks a reading that is exactly at a threshold.
    return value > threshold if FLAW == "boundary" else value >= threshold


@route("GET", "/machines/*")
def read(db: Database, _: Fields, machine: str) -> Fields:
    return db.one("select state from machines where machine = %s", machine) or {"state": "running"}


@route("POST", "/machines/*/readings", body_kib_max=16)
@idempotent
def reading(db: Database, body: Fields, machine: str) -> Fields:
    require_ids(body["sensor"])
    require(body["kind"] in THRESHOLDS, "a known kind")
    require(abs(body["value"]) <= 10**6 and round(body["value"], 3) == body["value"], "a value in range, in thousandths")
    db.all("insert into machines values (%s) on conflict do nothing", machine)
    state = db.one("select state from machines where machine = %s" + LOCK, machine)["state"]
    alert, shutdown = THRESHOLDS[body["kind"]]
    if reaches(body["value"], shutdown):
        state = "shutdown"
    elif reaches(body["value"], alert):
        state = ESCALATED[state]
    return db.one("update machines set state = %s where machine = %s returning state", state, machine)


@route("POST", "/machines/*/reset", body_kib_max=16)
@idempotent
def reset(db: Database, _: Fields, machine: str) -> Fields:
    db.all("update machines set state = 'running' where machine = %s", machine)
    return {"state": "running"}
