"""Idempotency keys."""
import functools
from typing import Any

import flaws
from web import Database, Fields, Handler


def idempotent(handler: Handler) -> Handler:
    """Executes the requests with one `request_id` and one path once."""

    @functools.wraps(handler)
    def once(db: Database, body: Fields, *path: str) -> Any:
        request = "/".join([flaws.SCOPE_OF_IDS, handler.__name__, *path, body["request_id"]])
        return db.once(request, lambda: handler(db, body, *path))

    return handler if flaws.RETRY else once
