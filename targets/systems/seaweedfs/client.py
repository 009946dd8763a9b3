#!/usr/bin/python3
"""A client of the S3 interface: client.py ADDRESS [VALUE_BYTES]

A register is an object. A set is a prefix with one object per element, so reading it asks only the filer.
"""
import hashlib
import http.client
import json
import os
import socket
import sys
from contextlib import closing
from typing import Any
from urllib.parse import urlencode
from xml.etree import ElementTree

from padding import padded, unpadded

ADDRESS = sys.argv[1]
LARGEST = int(sys.argv[2]) if sys.argv[2:] else 0
WORKLOAD = os.environ["ORDEAL_WORKLOAD"]
TIMEOUT_S = 3
# With the bucket, its objects are gone too.
ABSENT = ("NoSuchKey", "NoSuchBucket")
CONTINUE = b"HTTP/1.1 100"


class NotSent(Exception):
    """There was no connection."""


class S3Error(Exception):
    """An error response; its text is S3's code."""


class Refused(S3Error):
    """An error response that came before the request's body was sent."""


def put_if_match(connection: http.client.HTTPConnection, path: str, body: str, etag: str) -> bool:
    """Sends the body only if the server asks for it, and returns whether it did.

    The server tests the condition before it reads the body, and again when it stores the object. Since version 4.29 it
    tests it once more if storing reported an error, and may then find its own write. So `PreconditionFailed` only
    proves that nothing was written if the server never had the body.
    """
    connection.request("PUT", path, None, {"If-Match": etag, "Expect": "100-continue", "Content-Length": str(len(body))})
    is_wanted: bool = connection.sock.recv(len(CONTINUE), socket.MSG_PEEK) == CONTINUE
    if is_wanted:
        connection.send(body.encode())
    return is_wanted


def request(method: str, path: str, body: str | None = None, etag: str | None = None) -> bytes:
    """Sends the request once, on a connection of its own."""
    with closing(http.client.HTTPConnection(ADDRESS, timeout=TIMEOUT_S)) as connection:
        try:
            connection.connect()
        except OSError as error:
            raise NotSent(error) from error
        if body is None or etag is None:
            connection.request(method, f"/ordeal{path}", body)
            is_sent = True
        else:
            is_sent = put_if_match(connection, f"/ordeal{path}", body, etag)
        response = connection.getresponse()
        content = response.read()
    if response.status == 200:
        return content
    try:
        code = ElementTree.fromstring(content).findtext("{*}Code")
    except ElementTree.ParseError:
        code = None
    raise (S3Error if is_sent else Refused)(code or f"status {response.status}")


def elements(prefix: str) -> list[int]:
    found: list[int] = []
    query = {"list-type": "2", "prefix": prefix}
    while True:
        page = ElementTree.fromstring(request("GET", f"?{urlencode(query)}"))
        found += [int((name.text or "").removeprefix(prefix)) for name in page.iterfind("{*}Contents/{*}Key")]
        if page.findtext("{*}IsTruncated") != "true":
            return found
        query["continuation-token"] = page.findtext("{*}NextContinuationToken", "")


def do(f: str, name: str, value: Any) -> Any:
    if f == "read":
        return elements(f"{name}/") if WORKLOAD == "set" else unpadded(request("GET", f"/{name}"), LARGEST)
    if f == "cas":
        # An object's ETag is the MD5 of its content.
        etag = hashlib.md5(padded(value[0], LARGEST).encode(), usedforsecurity=False).hexdigest()
        request("PUT", f"/{name}", padded(value[1], LARGEST), f'"{etag}"')
    else:
        request("PUT", f"/{name}/{value}" if f == "add" else f"/{name}", padded(value, LARGEST))
    return None


def answer(f: str, key: int, value: Any) -> dict[str, Any]:
    try:
        return {"type": "ok", "value": do(f, f"{WORKLOAD}-{key}", value)}
    except S3Error as error:
        code = str(error)
        if f == "read" and code in ABSENT:
            return {"type": "ok", "value": None}
        certain = f == "read" or isinstance(error, Refused) or (f != "cas" and code in ABSENT)
        return {"type": "fail" if certain else "info", "error": code}
    except (NotSent, OSError, http.client.HTTPException) as error:
        certain = f == "read" or isinstance(error, NotSent)
        return {"type": "fail" if certain else "info", "error": str(error)}


for line in sys.stdin:
    op = json.loads(line)
    print(json.dumps(answer(op["f"], op["key"], op.get("value"))), flush=True)
