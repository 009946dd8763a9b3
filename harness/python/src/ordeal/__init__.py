"""Starts a cluster from a test, and injects faults into it.

    with ordeal.Cluster.start("./mine") as cluster:
        host, port = cluster.address("db", 5432)
        with cluster.fault("partition(api | db)"):
            ...

With pytest, use the fixture `cluster` instead. `serve_client`, `serve_model` and `serve_generator` turn plain
functions into the programs of a manifest.
"""

from ._cluster import Cluster
from ._errors import (
    Conflict,
    ConnectionLost,
    Ending,
    Failed,
    InvalidRequest,
    NoCluster,
    NotProved,
    OrdealError,
    ProgramError,
    ProtocolError,
    Refused,
    StartError,
    Unavailable,
    Violation,
)
from ._programs import ANY, NoEffect, serve_client, serve_generator, serve_model
from ._replies import (
    Address,
    Anomaly,
    CommandOutput,
    Completion,
    Healing,
    Injection,
    LogFile,
    Node,
    Operations,
    Report,
    Status,
)

__all__ = [
    "ANY",
    "Address",
    "Anomaly",
    "Cluster",
    "CommandOutput",
    "Completion",
    "Conflict",
    "ConnectionLost",
    "Ending",
    "Failed",
    "Healing",
    "Injection",
    "InvalidRequest",
    "LogFile",
    "NoCluster",
    "NoEffect",
    "Node",
    "NotProved",
    "Operations",
    "OrdealError",
    "ProgramError",
    "ProtocolError",
    "Refused",
    "Report",
    "StartError",
    "Status",
    "Unavailable",
    "Violation",
    "serve_client",
    "serve_generator",
    "serve_model",
]
