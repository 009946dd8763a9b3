#!/usr/bin/env python3
"""An RQ worker whose jobs are done by clients: worker.py IP PORT REDIS

A job offers itself to the clients that connect, one line each way:

    client: KEY    job: NUMBER    client: taken    client: ack    job: finished

It returns after `ack`. Otherwise it raises an error, and RQ retries it. RQ's timers, which take minutes, are set to
seconds; the rest of its worker is unchanged.
"""

import contextlib
import importlib
import socket
import sys
import time
from typing import Any

# RQ is installed by the user, in any release.
try:
    redis, rq = map(importlib.import_module, ["redis", "rq"])
except ModuleNotFoundError:
    sys.exit("RQ is not installed: run `pip install --target FOLDER rq==1.16.2`, and add `-o packages=$PWD/FOLDER`")
Worker: Any = rq.Worker

# How long a client may hold a job.
HOLD_S = 0.5
# After this time without a sign of life, RQ takes a job away from its worker.
ABANDONED_S = 3
MAINTENANCE_S = 1
# RQ waits for a job 15 s less than this.
WORKER_TTL_S = 16
REDIS_TIMEOUT_S = 5


def job(key: int, number: int) -> None:
    """Runs in RQ's work horse, which inherits the listening socket."""
    while True:
        connection, _ = listener.accept()
        connection.settimeout(HOLD_S)
        with connection, connection.makefile("r") as lines:
            try:
                if lines.readline() != f"{key}\n":
                    continue
                connection.sendall(b"%d\n" % number)
                if lines.readline() != "taken\n":
                    continue
            except OSError:
                continue
            if lines.readline() != "ack\n":
                raise RuntimeError("the client has abandoned the job")
            connection.sendall(b"finished\n")
            return


class QuickWorker(Worker):  # type: ignore[misc]
    maintained = 0.0

    def get_heartbeat_ttl(self, job: Any, **_: Any) -> int:
        return ABANDONED_S

    @property
    def should_run_maintenance_tasks(self) -> bool:
        return time.monotonic() - self.maintained > MAINTENANCE_S

    def clean_registries(self) -> None:
        self.maintained = time.monotonic()
        for queue in self.queues:
            if self.connection.ttl(queue.registry_cleaning_key) > MAINTENANCE_S:
                self.connection.expire(queue.registry_cleaning_key, MAINTENANCE_S)
        super().clean_registries()


def is_abandoned(queue: Any, job_id: str) -> bool:
    since = queue.get_first_seen(job_id)
    return bool(since and time.time() - since.timestamp() > ABANDONED_S)


# Only some releases have this timer.
with contextlib.suppress(ModuleNotFoundError):
    importlib.import_module("rq.intermediate_queue").IntermediateQueue.should_be_cleaned_up = is_abandoned

ip, port, redis_ip = sys.argv[1:]
listener = socket.create_server((ip, int(port)))
# Jobs name their function `worker.job`.
sys.modules["worker"] = sys.modules[__name__]
server = redis.Redis(redis_ip, socket_timeout=REDIS_TIMEOUT_S, socket_connect_timeout=REDIS_TIMEOUT_S)
QuickWorker(["jobs"], connection=server, default_worker_ttl=WORKER_TTL_S, job_monitoring_interval=1).work()
