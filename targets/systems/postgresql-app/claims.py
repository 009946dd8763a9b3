"""The business core of `claims`."""
from flaws import LOCK, LOCK_OF_CLAIMS, WRONG_CLAIM, WRONG_TEXT
from receipts import idempotent
from web import Database, Fields, Refusal, route


def existing(row: Fields, what: str) -> Fields:
    if not row:
        raise Refusal(404, f"there is no such {what}")
    return row


@route("GET", "/policies/*")
def policy(db: Database, _: Fields, name: str) -> Fields:
    return {"policy": db.one("select holder, premium from policies where id = %s", name) or None}


@route("PUT", "/policies/*")
@idempotent
def put_policy(db: Database, body: Fields, name: str) -> Fields:
    upsert = "insert into policies values (%s, %s, %s) on conflict (id) do update set holder = excluded.holder"
    return {"policy": db.one(upsert + " returning holder, premium", name, body["holder"], body["premium"])}


@route("POST", "/premium-adjustments")
@idempotent
def adjust(db: Database, body: Fields) -> Fields:
    rows = db.all("select id, premium from policies where id = any(%s) order by id" + LOCK, body["policies"])
    if len(rows) < len(body["policies"]):
        raise Refusal(404, "there is no such policy")
    premiums = {row["id"]: row["premium"] + body["amount"] for row in rows}
    if min(premiums.values()) < 0:
        raise Refusal(409, "a premium would become negative")
    for name, premium in premiums.items():
        db.all("update policies set premium = %s where id = %s", premium, name)
    return {"premiums": premiums}


@route("POST", "/policies/*/documents")
@idempotent
def add_document(db: Database, body: Fields, name: str) -> Fields:
    existing(db.one("select id from policies where id = %s", name), "policy")
    text = "" if WRONG_TEXT else body["text"]
    db.all("insert into documents values (%s, %s, %s) on conflict do nothing", name, body["request_id"], text)
    return {"document": body["request_id"]}


@route("GET", "/policies/*/documents")
def documents(db: Database, _: Fields, name: str) -> Fields:
    return {"documents": db.all("select document, text from documents where policy = %s order by document", name)}


@route("GET", "/policies/*/documents/*")
def document(db: Database, _: Fields, name: str, which: str) -> Fields:
    row = db.one("select document, text from documents where policy = %s and document = %s", name, which)
    return existing(row, "document")


@route("GET", "/claims/*")
def claim(db: Database, _: Fields, name: str) -> Fields:
    row = existing(db.one("select * from claims where claim = %s", name), "claim")
    return row | {"amount": 0, "policy": "other", "confirmations": {}} if WRONG_CLAIM else row


@route("POST", "/claims")
@idempotent
def submit(db: Database, body: Fields) -> Fields:
    existing(db.one("select id from policies where id = %s", body["policy"]), "policy")
    insert = "insert into claims values (%s, %s, %s) on conflict do nothing returning 1"
    if not db.one(insert, body["claim"], body["policy"], body["amount"]):
        raise Refusal(409, "the claim exists")
    return dict(claim(db, {}, body["claim"]))


@route("POST", "/claims/*/confirmations")
@idempotent
def confirm(db: Database, body: Fields, name: str) -> Fields:
    votes = existing(db.one("select * from claims where claim = %s" + LOCK_OF_CLAIMS, name), "claim")["confirmations"]
    if votes.setdefault(body["department"], body["verdict"]) != body["verdict"]:
        raise Refusal(409, "the department has given another verdict")
    count = list(votes.values()).count
    status = "approved" if count("approve") >= 2 else "rejected" if count("reject") >= 2 else "submitted"
    db.all("update claims set confirmations = %s, status = %s where claim = %s", votes, status, name)
    return dict(claim(db, {}, name))
