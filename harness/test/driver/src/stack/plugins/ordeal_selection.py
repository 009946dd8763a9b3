"""The plugin of `ordeal test` for pytest: reports when each test runs, and runs only the selected ones.

It is loaded into the user's Python and pytest, which may be old. So annotations are strings, and only old hooks are used.
"""

import json
import os
import time
from typing import Callable

import pytest

FOLDER = os.path.dirname(os.path.abspath(__file__))
NO_TESTS_COLLECTED = 5


def now_ms(clock: "Callable[[], float]" = time.time) -> float:
    """Keeps the clock in an argument, where tests that freeze the time do not replace it."""
    return clock() * 1000


def file_of(nodeid: str) -> str:
    return nodeid.split("::")[0]


class Reporter:
    """Appends a line for each test. Under xdist, only the worker that runs a test sees its setup."""

    def __init__(self, report: int) -> None:
        self.report = report
        self.times = dict(began=0.0, body=0.0)
        self.has_failed = False

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self) -> None:
        self.times.update(began=now_ms(), body=0.0)
        self.has_failed = False

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_call(self) -> None:
        self.times.update(body=now_ms())

    def pytest_runtest_logreport(self, report: "pytest.TestReport") -> None:
        self.has_failed = self.has_failed or report.failed

    def pytest_runtest_logfinish(self, nodeid: str) -> None:
        # A test whose fixture has failed has no body.
        if self.times["body"] or (self.times["began"] and self.has_failed):
            line = json.dumps(
                dict(self.times, ended=now_ms(), file=file_of(nodeid), name=nodeid, failed=self.has_failed)
            )
            os.write(self.report, (line + "\n").encode())


class Selector:
    def __init__(self, file: str, test: "str | None") -> None:
        self.file = file
        self.test = test

    def is_selected(self, item: "pytest.Item") -> bool:
        return file_of(item.nodeid) == self.file and self.test in (None, item.nodeid)

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, config: "pytest.Config", items: "list[pytest.Item]") -> None:
        config.hook.pytest_deselected(items=[item for item in items if not self.is_selected(item)])
        items[:] = filter(self.is_selected, items)

    def pytest_sessionstart(self, session: "pytest.Session") -> None:
        # One test cannot reach the coverage that is demanded of the suite.
        coverage = session.config.pluginmanager.getplugin("_cov")
        if hasattr(coverage, "options"):
            coverage.options.cov_fail_under = 0

    def pytest_sessionfinish(self, session: "pytest.Session") -> None:
        # A script may run pytest several times, and only one of them has the selection.
        if session.exitstatus == NO_TESTS_COLLECTED:
            session.exitstatus = 0


def pytest_configure(config: "pytest.Config") -> None:
    try:
        with open(os.path.join(FOLDER, "selection.json"), encoding="utf-8") as file:
            selection = json.load(file)
        report = os.open(os.path.join(FOLDER, "tests.jsonl"), os.O_WRONLY | os.O_APPEND)
    except OSError:
        # The tests may run as a user who cannot write there. Without a report, the whole suite is repeated.
        return
    config.add_cleanup(lambda: os.close(report))
    config.pluginmanager.register(Reporter(report))
    if selection:
        config.pluginmanager.register(Selector(**selection))
