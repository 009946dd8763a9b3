#!/usr/bin/python3
"""Asks the masters, and prepares and maintains the cluster:

admin.py is-leader MASTER
admin.py await-leader MASTERS
admin.py await-volume-servers MASTERS COUNT
admin.py create-bucket S3 MASTERS
admin.py shell WEED MASTERS COMMAND
admin.py vacuum WEED MASTERS
"""
import http.client
import json
import random
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import closing
from typing import Any


def request(address: str, method: str, path: str, body: str | None = None, timeout: float = 1) -> bytes | None:
    """The body of a successful response; otherwise None, with the reason on standard error."""
    try:
        with closing(http.client.HTTPConnection(address, timeout=timeout)) as connection:
            connection.request(method, path, body)
            response = connection.getresponse()
            content = response.read()
    except (OSError, http.client.HTTPException) as error:
        print(f"{method} {address}{path}: {error}", file=sys.stderr)
        return None
    if response.status != 200:
        print(f"{method} {address}{path}: {response.status} {content!r}", file=sys.stderr)
        return None
    return content


def is_leader(master: str) -> bool:
    return bool(json.loads(request(master, "GET", "/cluster/status") or "{}").get("IsLeader"))


def topology(master: str) -> Any:
    return json.loads(request(master, "GET", "/dir/status") or "{}").get("Topology", {})


def volume_servers(master: str) -> int:
    racks = [rack for center in topology(master).get("DataCenters") or [] for rack in center.get("Racks") or []]
    return sum(len(rack.get("DataNodes") or []) for rack in racks)


def volumes_of_bucket(master: str) -> list[int]:
    layouts = topology(master).get("Layouts") or []
    return [volume for layout in layouts if layout["collection"] == "ordeal" for volume in layout["writables"] or []]


def wait_until(condition: Callable[[], bool]) -> None:
    """Ordeal limits the time of a setup."""
    while not condition():
        time.sleep(0.2)


def shell(weed: str, masters: str, command: str) -> None:
    """`weed shell` reports errors only in its output."""
    script = f"lock\n{command}\nunlock\n"
    done = subprocess.run([weed, "shell", f"-master={masters}"], input=script, capture_output=True, text=True, check=False)
    errors = [line for line in (done.stdout + done.stderr).splitlines() if "error:" in line]
    sys.exit(errors[0] if errors else done.returncode)


match sys.argv[1:]:
    case ["is-leader", master]:
        sys.exit(0 if is_leader(master) else 1)
    case ["await-leader", masters]:
        wait_until(lambda: any(map(is_leader, masters.split(","))))
    case ["await-volume-servers", masters, count]:
        wait_until(lambda: any(volume_servers(master) == int(count) for master in masters.split(",")))
    case ["create-bucket", s3, masters]:
        wait_until(lambda: request(s3, "PUT", "/ordeal", timeout=30) is not None)
        wait_until(lambda: request(s3, "PUT", "/ordeal/first", "first", timeout=30) is not None)
        # A new leader creates one volume for that write, and the others up to 15 s later. Writes can block until then.
        wait_until(lambda: any(len(volumes_of_bucket(master)) > 1 for master in masters.split(",")))
    case ["shell", weed, masters, command]:
        shell(weed, masters, command)
    case ["vacuum", weed, masters]:
        # One volume, because the master pauses for 10 s after each if it is asked for all.
        volumes = [volume for master in masters.split(",") for volume in volumes_of_bucket(master)]
        if not volumes:
            sys.exit("no master knows a volume of the bucket")
        shell(weed, masters, f"volume.vacuum -garbageThreshold=0.0001 -volumeId={random.choice(volumes)}")
    case _:
        sys.exit(__doc__)
