"""The child process `ordeal up --serve`. It ends when its input is closed or this process dies."""

from __future__ import annotations

import csv
import os
import socket
import subprocess
import tempfile
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from ._errors import ProgramError, ProtocolError, StartError
from ._protocol import parse

__tracebackhide__ = True

# How long it gets to heal, stop the nodes and write the report, once its input is closed.
EXIT_TIMEOUT_S = 60
STDERR_BYTES_MAX = 16 << 10


def bundled_program(site: Path) -> str | None:
    """The program that was installed with the package in this folder, if its wheel had one."""
    for record in site.glob("ordeal-*.dist-info/RECORD"):
        for row in csv.reader(record.read_text(encoding="utf-8").splitlines()):
            if row and Path(row[0]).name == "ordeal":
                # `pip install --target` moves it to the first place, and does not correct the record.
                for program in (site / "bin/ordeal", site / row[0]):
                    if program.is_file():
                        return str(program.resolve())
    return None


class Server:
    """Starts a cluster, and waits until it is ready."""

    def __init__(self, args: Sequence[str]) -> None:
        program = os.environ.get("ORDEAL") or bundled_program(Path(__file__).parents[1]) or "ordeal"
        self._stderr = b""
        # A file never blocks its writer, as a pipe does.
        self._stderr_file = tempfile.TemporaryFile()  # noqa: SIM115
        # A socket can be shut down even if a forked child has a copy of it; a pipe cannot.
        self._input, server_input = socket.socketpair()
        try:
            with server_input:
                # In its own session, Ctrl-C reaches it only through this process.
                self._process = subprocess.Popen(
                    [program, "up", "--serve", *args],
                    stdin=server_input.fileno(),
                    stdout=subprocess.PIPE,
                    stderr=self._stderr_file,
                    start_new_session=True,
                    # Under root, databases run as their own users, who must be able to enter the run directory.
                    umask=0o022 if os.geteuid() == 0 else -1,
                )
        except OSError as error:
            self._close_files()
            remedy = "install Ordeal so that `ordeal` is in PATH, or name its program in the variable ORDEAL"
            raise ProgramError(f"cannot run {program}: {error.strerror}; {remedy}") from None
        try:
            self.socket = self._read_greeting(program)
        except BaseException:
            self.end()
            raise

    def _read_greeting(self, program: str) -> Path:
        assert self._process.stdout is not None
        line = self._process.stdout.readline()
        if not line:
            raise StartError(f"the cluster did not start: {program} {self.end()}")
        try:
            return Path(parse(line)["socket"])
        except (KeyError, ProtocolError):
            raise StartError(f"{program} printed {line!r:.200} instead of its socket; is it Ordeal?") from None

    def end(self) -> str:
        """Ends the cluster, if it still runs, and waits for that. Returns how the program exited."""
        with suppress(OSError):
            self._input.shutdown(socket.SHUT_RDWR)
        try:
            with suppress(subprocess.TimeoutExpired):
                self._process.wait(EXIT_TIMEOUT_S)
        finally:
            # After the timeout or a second Ctrl-C. The kernel then removes the sandbox.
            self._process.kill()
            code = self._process.wait()
            assert self._process.stdout is not None
            self._process.stdout.close()
            self._close_files()
        how = f"was killed by signal {-code}" if code < 0 else f"exited with {code}"
        return f"{how}\n{self._stderr.decode(errors='replace')}".strip()

    def _close_files(self) -> None:
        self._input.close()
        if not self._stderr_file.closed:
            with self._stderr_file as file:
                file.seek(max(0, file.seek(0, os.SEEK_END) - STDERR_BYTES_MAX))
                self._stderr = file.read()
