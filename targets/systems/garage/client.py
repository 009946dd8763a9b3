#!/usr/bin/python3
"""A client of the S3 interface, for which a set is a prefix with one object per element: client.py ADDRESS VALUE_BYTES"""
import http.client
import json
import random
import sys
from typing import Any
from xml.etree import ElementTree

from padding import DAMAGED, padded, unpadded
from s3 import NotSent, request

ADDRESS, LARGEST = sys.argv[1], int(sys.argv[2])
# The errors with which Garage refuses a request before it writes. After any other, such as `ServiceUnavailable` for a
# missed quorum, some nodes may have the object.
DEFINITE = ("AccessDenied", "NoSuchBucket")


class S3Error(Exception):
    """An error response; its text is S3's code."""


def call(method: str, name: str, parameters: dict[str, str], body: bytes = b"") -> bytes:
    status, content = request(ADDRESS, method, name, parameters, body)
    if status == 200:
        return content
    try:
        code = ElementTree.fromstring(content).findtext("{*}Code")
    except ElementTree.ParseError:
        code = None
    raise S3Error(code or f"status {status}")


def elements(prefix: str) -> list[int]:
    found: list[int] = []
    parameters = {"list-type": "2", "prefix": prefix}
    while True:
        page = ElementTree.fromstring(call("GET", "", parameters))
        found += [int((name.text or "").removeprefix(prefix)) for name in page.iterfind("{*}Contents/{*}Key")]
        if page.findtext("{*}IsTruncated") != "true":
            return found
        parameters["continuation-token"] = page.findtext("{*}NextContinuationToken", "")


def read(prefix: str) -> list[int]:
    """A listing has no contents, so each read also fetches one padded object."""
    found = elements(prefix)
    if LARGEST and found:
        element = random.choice(found)
        if unpadded(call("GET", f"{prefix}{element}", {}), LARGEST) != element:
            found.append(DAMAGED)
    return found


def answer(f: str, prefix: str, value: Any) -> dict[str, Any]:
    try:
        if f == "read":
            return {"type": "ok", "value": read(prefix)}
        call("PUT", f"{prefix}{value}", {}, padded(value, LARGEST).encode())
        return {"type": "ok"}
    except (NotSent, S3Error, OSError, http.client.HTTPException) as error:
        certain = f == "read" or isinstance(error, NotSent) or str(error) in DEFINITE
        return {"type": "fail" if certain else "info", "error": str(error)}


for line in sys.stdin:
    op = json.loads(line)
    print(json.dumps(answer(op["f"], f"set-{op['key']}/", op.get("value"))), flush=True)
