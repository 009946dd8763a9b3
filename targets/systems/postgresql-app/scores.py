"""The business core of `scores`."""
from flaws import FLAW
from receipts import idempotent
from web import Database, Fields, require, require_range, route

SCHEMA = """
create table matches (id text primary key, score jsonb);
create table goals (line bigserial, match text, score jsonb not null, primary key (match, line));
"""

# A server keeps the scores that it has written, and does not hear of goals at other servers.
HAS_CACHE = FLAW == "score-cache"
cache: dict[str, Fields] = {}


@route("GET", "/matches/*")
def standing(db: Database, _: Fields, match: str) -> Fields:
    return {"score": cache.get(match) or db.one("select score from matches where id = %s", match).get("score")}


@route("PUT", "/matches/*/score")
@idempotent
def goal(db: Database, body: Fields, match: str) -> Fields:
    require_range(body, "home", 0, 10**6)
    require_range(body, "away", 0, 10**6)
    require(1 <= len(body["event"].encode()) <= 1000, "an event of 1 to 1000 bytes")
    score = {field: body[field] for field in ("home", "away", "event")}
    db.all("insert into matches values (%s) on conflict do nothing", match)
    # The lock makes the goals of a match commit in the order of their lines.
    db.all("select from matches where id = %s for update", match)
    db.all("insert into goals values (default, %s, %s)", match, score)
    db.all("update matches set score = %s where id = %s", score, match)
    if HAS_CACHE:
        db.after_commit.append(lambda: cache.update({match: score}))
    return {}


@route("GET", "/matches/*/events")
def events(db: Database, _: Fields, match: str) -> Fields:
    goals = db.all("select score from goals where match = %s order by line", match)
    return {"events": [row["score"] for row in goals], "next": None}
