"""A cluster from its start to its verdict."""

from __future__ import annotations

import os
import sys
import threading
import warnings
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from types import TracebackType

from ._control import Control
from ._decode import decode
from ._errors import ConnectionLost, InvalidRequest, NoCluster, OrdealError, Violation
from ._hosts import resolving
from ._replies import Injection, Report
from ._server import Server

__tracebackhide__ = True


def why_undecided(report: Report) -> str:
    return f"the run is undecided: {report.headline}"


class Cluster(Control):
    """A running cluster, from `start` or `attach`.

    Leaving its `with` block stops a cluster that was started, and raises `Violation` if one was found. A cluster that
    was attached to keeps running.
    """

    def __init__(self, socket: str | os.PathLike[str], server: Server | None = None) -> None:
        super().__init__(socket)
        self._server = server
        self._ending = threading.Lock()
        self._is_ended = False
        self._report: Report | None = None
        # The last exception that has left the block of a fault, and the id of the innermost such fault.
        self._left_fault: tuple[BaseException, int] | None = None

    @classmethod
    def start(cls, target: str | os.PathLike[str], *args: str | os.PathLike[str]) -> Cluster:
        """Starts a target (a manifest, its folder, or a system that comes with Ordeal), and waits until it is ready.

        `args` are further arguments of `ordeal up`. The program is that of the variable `ORDEAL`, else the one that
        came in the wheel, else `ordeal` from `PATH`. The cluster ends with this process at the latest.
        """
        server = Server([os.fspath(argument) for argument in ("--target", target, *args)])
        return cls(server.socket, server)

    @classmethod
    def attach(cls, socket: str | os.PathLike[str] | None = None) -> Cluster:
        """The cluster with this control socket; by default that of `ORDEAL_CONTROL`, in which this process runs."""
        socket = socket or os.environ.get("ORDEAL_CONTROL")
        if not socket:
            raise NoCluster(
                "there is no cluster here (ORDEAL_CONTROL is not set): "
                "run this inside `ordeal up` or `ordeal run --load`, or use Cluster.start"
            )
        cluster = cls(socket)
        cluster.status()
        return cluster

    @contextmanager
    def fault(self, fault: str, *, wait: bool = True) -> Iterator[Injection]:
        """Injects and proves a fault, and heals it however the block ends. `wait`: then wait for ready nodes."""
        injection = self.inject(fault)
        try:
            yield injection
        except (KeyboardInterrupt, SystemExit):
            wait = False
            raise
        except BaseException as error:
            self._left_fault = (error, self._fault_left_by(error) or injection.id)
            raise
        finally:
            self.heal(injection)
            if wait:
                self.wait_ready()

    def _fault_left_by(self, error: BaseException | None) -> int | None:
        return self._left_fault[1] if self._left_fault and self._left_fault[0] is error else None

    def resolve_hosts(self) -> AbstractContextManager[None]:
        """In this block, drivers written in Python reach the nodes by their own names and addresses, at any port."""
        return resolving(self)

    def stop(self, *, check: bool = True) -> Report:
        """Heals all faults, runs the final reads, stops the nodes, and checks all that was recorded.

        With `check`, it raises `Violation` if the verdict is `invalid`, and warns if the run is undecided.
        Further calls have the same result.
        """
        with self._ending:
            if self._report is None:
                self._report = self._request_stop()
        if check and self._report.verdict == "invalid":
            raise Violation(self._report)
        if check and self._report.undecided:
            warnings.warn(f"ordeal: {why_undecided(self._report)}", RuntimeWarning, stacklevel=2)
        return self._report

    def _request_stop(self) -> Report:
        if self._server is None and self.status().inside:
            raise InvalidRequest("this process runs inside the cluster, and would end with it; use `check` instead")
        self._is_ended = True
        try:
            return decode(Report, self.call("stop"))
        except ConnectionLost as error:
            if self._server is None:
                raise
            raise ConnectionLost(f"the cluster has ended without a verdict: ordeal {self._server.end()}") from error
        finally:
            if self._server is not None:
                self._server.end()

    def abort(self) -> None:
        """Ends a cluster that was started, without final reads and without a verdict."""
        with self._ending:
            if self._server is not None:
                self._is_ended = True
                self._server.end()

    @property
    def is_ended(self) -> bool:
        """Whether `stop` or `abort` has ended it."""
        return self._is_ended

    def __repr__(self) -> str:
        return f"<Cluster at {self.socket}>"

    def __enter__(self) -> Cluster:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if self._server is None or self._is_ended:
            return
        if isinstance(error, KeyboardInterrupt):
            self.abort()
        elif error is None or (isinstance(error, SystemExit) and not error.code):
            self.stop()
        else:
            # The block's own exception comes first.
            try:
                report = self.stop(check=False)
                violation = f"{report.headline}\n" if report.verdict == "invalid" else ""
                print(f"ordeal: {violation}report: {report.report}", file=sys.stderr)
            except OrdealError as failure:
                print(f"ordeal: {failure}", file=sys.stderr)
