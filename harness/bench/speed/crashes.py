#!/usr/bin/env python3
"""Measures how many crash states `ordeal crash-test` tries, beside the power losses of `ordeal search`."""

import argparse
import contextlib
import json
import os
import subprocess
import tempfile
import time
from pathlib import Path

SQLITE = ["--target", str(Path(__file__).resolve().parents[3] / "targets/examples/sqlite")]
TRIVIAL = ["--load", "for i in $(seq 100); do echo $i >> log; echo $i; done", "--check", "true", "--accept-loss"]
# It has one crash state for each line, and four failing calls.
SHORT = ["--load", "for i in $(seq 100); do echo $i; done > log", *TRIVIAL[2:], "--crash", "kill"]
REPETITIONS = 10


def expect(command: list[str], code: int) -> None:
    ended = subprocess.run(command, capture_output=True, text=True)
    if ended.returncode != code:
        raise SystemExit(f"{command} exited with {ended.returncode}:\n{ended.stdout}{ended.stderr}")


def states_per_second(command: list[str], out: Path) -> float:
    """The time includes the recording."""
    began = time.monotonic()
    expect([*command, "--out", str(out)], 0)
    return int(json.loads((out / "crash-test.json").read_text())["passed"]) / (time.monotonic() - began)


def compare_failing_calls(command: list[str], out: Path) -> None:
    """The time of the failing calls is what `--io-errors` adds."""
    began = time.monotonic()
    states = states_per_second(command, out / "without")
    without = time.monotonic() - began
    expect([*command, "--io-errors", "--out", str(out / "with")], 0)
    added = time.monotonic() - began - 2 * without
    calls = json.loads((out / "with/crash-test.json").read_text())["failing_calls"]["passed"] / added
    print(f"100 writes: {states:.0f} states and {calls:.0f} failing calls a second", flush=True)


def losses_per_second(command: list[str], out: Path) -> float:
    """The time ends with the last run, and begins with the first, so it is without the search's own crash test."""
    kept = out.with_name("histories")
    kept.mkdir()
    seen: list[float] = []
    with subprocess.Popen([*command, "--out", str(out)], stdout=subprocess.DEVNULL) as search:
        while search.poll() is None:
            # A search deletes its valid runs.
            for history in out.glob("[0-9]*/history.jsonl"):
                seen.append(time.monotonic())
                with contextlib.suppress(FileExistsError, FileNotFoundError):
                    os.link(history, kept / history.parent.name)
            time.sleep(0.2)
    if search.returncode != 0:
        raise SystemExit(f"{command} exited with {search.returncode}")
    events = (json.loads(line) for history in kept.iterdir() for line in history.read_text().splitlines())
    losses: int = sum(event["f"] == "inject" and event["value"].get("proved") is True for event in events)
    return losses / (seen[-1] - seen[0])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--ordeal", default="ordeal", help="the program, built with --release")
    parser.add_argument("--budget", default="60s", help="of each measurement")
    args = parser.parse_args()
    crash_test = [args.ordeal, "crash-test", "--budget", args.budget]
    search = [args.ordeal, "--quiet", "search", "--budget", args.budget, "--faults", "power-loss"]
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        trivial = states_per_second(crash_test + TRIVIAL, folder / "trivial")
        print(f"a trivial command: {trivial:.0f} states a second", flush=True)
        compare_failing_calls(crash_test + SHORT, folder)
        states = 60 * states_per_second(crash_test + SQLITE, folder / "states")
        print(f"sqlite, crash-test: {states:.0f} states a minute", flush=True)
        losses = 60 * losses_per_second(search + SQLITE, folder / "search")
        print(f"sqlite, search: {losses:.0f} power losses a minute; ratio {states / losses:.1f}", flush=True)
        expect([*crash_test, *SQLITE, "--out", f"{folder}/off", "--", "-o", "synchronous=OFF"], 1)
        again = [args.ordeal, "crash-test", "--again", f"{folder}/off/failures/1"]
        failed = sum(subprocess.run(again, capture_output=True).returncode == 1 for _ in range(REPETITIONS))
        print(f"sqlite without syncs: a saved state fails again {failed} of {REPETITIONS} times")


if __name__ == "__main__":
    main()
