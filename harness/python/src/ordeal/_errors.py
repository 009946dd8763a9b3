"""Why a cluster could not be started or reached, refused a call, or failed its checks."""

from __future__ import annotations

from ._replies import Report


class OrdealError(Exception):
    """The base of this package's exceptions. None is an `OSError`, so a test cannot mistake one for its driver's."""


class StartError(OrdealError):
    """The cluster did not start."""


class ProgramError(StartError):
    """The program `ordeal` could not be run."""


class NoCluster(OrdealError):
    """There is no cluster to attach to."""


class ConnectionLost(OrdealError):
    """The control socket does not answer."""


class ProtocolError(OrdealError):
    """The cluster's answer does not follow the protocol."""


class Violation(OrdealError, AssertionError):
    """The system broke a promise, for example by crashing."""

    def __init__(self, report: Report) -> None:
        super().__init__(report)
        self.report = report

    def __str__(self) -> str:
        return f"{self.report.headline}\nreport: {self.report.report}"


class Refused(OrdealError):
    """The cluster answered with an error. A `code` of a later version has no subclass."""

    code: str


class InvalidRequest(Refused):
    """The request is malformed, or names something that this cluster lacks. The cluster is as it was."""

    code = "invalid"


class Conflict(Refused):
    """An active fault excludes this one. The cluster is as it was."""

    code = "conflict"


class Unavailable(Refused):
    """There is no primary, a node is down or not ready, or a command timed out. The cluster is as it was."""

    code = "unavailable"


class NotProved(Refused):
    """A fault was not seen to take effect, or to be healed."""

    code = "not-proved"


class Ending(Refused):
    """The cluster is being stopped."""

    code = "ending"


class Failed(Refused):
    """Ordeal itself has failed."""

    code = "failed"


_BY_CODE = {kind.code: kind for kind in (InvalidRequest, Conflict, Unavailable, NotProved, Ending, Failed)}


def refusal(code: str, message: str) -> Refused:
    """The exception for an error of the protocol."""
    error = _BY_CODE.get(code, Refused)(message)
    error.code = code
    return error
