"""A service on PostgreSQL that writes again after a broken connection, and its test."""

import sys
import threading
import time
import urllib.request
import uuid
from contextlib import closing, suppress
from http.server import BaseHTTPRequestHandler, HTTPServer

import psycopg2  # type: ignore[import-untyped]


def transact(query: str, *values: str) -> str:
    with (
        closing(psycopg2.connect("host=db user=postgres")) as db,
        db,
        db.cursor() as cursor,
    ):
        cursor.execute(query, values)
        return str(cursor.fetchall())


class Handler(BaseHTTPRequestHandler):
    def answer(self, query: str) -> None:
        try:
            rows = transact(query, self.path)
        except psycopg2.OperationalError:
            rows = transact(query, self.path)
        self.send_response(200)
        self.send_header("Content-Length", str(len(rows)))
        self.end_headers()
        self.wfile.write(rows.encode())

    def do_POST(self) -> None:
        self.answer("SELECT credit(%s) FROM offers")

    def do_GET(self) -> None:
        self.answer("SELECT count(*) FROM credits WHERE name = %s")


def poll() -> None:
    """Its commit has the same label as that of a request."""
    while True:
        time.sleep(0.2)
        with suppress(psycopg2.OperationalError):
            transact("SELECT credit('bonus') FROM offers WHERE false")


if sys.argv[1] == "serve":
    threading.Thread(target=poll).start()
    HTTPServer(("", 8080), Handler).serve_forever()
else:
    url = f"http://localhost:8000/credits/{uuid.uuid4()}"
    urllib.request.urlopen(url, b"").read()
    assert urllib.request.urlopen(url).read() == b"[(1,)]"
