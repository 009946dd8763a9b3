"""The business core of `patients`."""
from flaws import FLAW, LOCK
from receipts import idempotent
from web import Database, Fields, require, route

SCHEMA = """
create table patients (id text primary key, summary text, chart jsonb not null default '{"entries": []}');
"""

# Each server caches summaries, and only its own writes invalidate them.
CACHED_SUMMARY = FLAW == "cached-summary"
cache: dict[str, Fields] = {}


@route("GET", "/patients/*/entries")
def entries(db: Database, _: Fields, patient: str) -> Fields:
    return db.one("select chart -> 'entries' as entries from patients where id = %s", patient) or {"entries": []}


@route("POST", "/patients/*/entries")
@idempotent
def append_entry(db: Database, body: Fields, patient: str) -> Fields:
    require(body["kind"] in ("history", "lab", "prescription"), "a known kind")
    db.all("insert into patients values (%s) on conflict do nothing", patient)
    chart = db.one("select chart from patients where id = %s" + LOCK, patient)["chart"]
    chart["entries"].append({"kind": body["kind"], "text": body["text"]})
    db.all("update patients set chart = %s where id = %s", chart, patient)
    return {}


@route("GET", "/patients/*/summary")
def summary(db: Database, _: Fields, patient: str) -> Fields:
    row = cache.get(patient) or db.one("select summary as text from patients where id = %s", patient)
    if CACHED_SUMMARY:
        cache[patient] = row
    return row or {"text": None}


@route("PUT", "/patients/*/summary")
@idempotent
def put_summary(db: Database, body: Fields, patient: str) -> Fields:
    upsert = "insert into patients values (%s, %s) on conflict (id) do update set summary = excluded.summary"
    db.all(upsert, patient, body["text"])
    cache.pop(patient, None)
    return {}
