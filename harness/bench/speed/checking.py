#!/usr/bin/env python3
"""Measures `ordeal check`: of transactions beside AWDIT, of ever longer histories, and of EDN beside JSON lines."""

import argparse
import multiprocessing
import os
import random
import statistics
import subprocess
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

LEVELS = ["read-committed", "read-atomic", "causal"]
PARTS = ["peer", "growth", "edn"]


@dataclass(frozen=True)
class Shape:
    """A serial history. Unless it is `in_order`, the numbers of its transactions do not show their order."""

    in_order: bool = False
    sessions: int = 50
    keys: int = 1_000
    steps: int = 5


SHAPES = {
    "in-order": Shape(in_order=True),
    "renumbered": Shape(),
    "few-keys": Shape(sessions=10, keys=20),
    "many-keys": Shape(keys=100_000),
    "long": Shape(sessions=20, steps=20),
}


@dataclass(frozen=True)
class Cost:
    cpu_s: float
    wall_s: float
    peak_mb: float

    def __str__(self) -> str:
        return f"{self.cpu_s:.3f} | {self.wall_s:.3f} | {self.peak_mb:.0f}"


def write_plume(path: Path, shape: Shape, transactions: int) -> None:
    rng = random.Random(9100)
    values = [0] * shape.keys
    written = 0
    sessions: list[list[tuple[int, list[str]]]] = [[] for _ in range(shape.sessions)]
    for number in range(transactions):
        session = rng.randrange(shape.sessions)
        steps = []
        for key in rng.sample(range(shape.keys), shape.steps):
            writes = rng.random() < 0.5
            if writes:
                written += 1
                values[key] = written
            steps.append(f"{'w' if writes else 'r'}({key},{values[key]},{session}")
        sessions[session].append((number, steps))
    with path.open("w") as file:
        for position, (number, steps) in enumerate(txn for of_session in sessions for txn in of_session):
            file.writelines(f"{step},{number if shape.in_order else position})\n" for step in steps)


def run(command: list[str]) -> Cost:
    began = time.monotonic()
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as child:
        output = child.stdout.read() if child.stdout else ""
        _, status, usage = os.wait4(child.pid, 0)
    # AWDIT's exit code does not show its verdict.
    if status != 0 or ("--isolation" in command and "Consistent." not in output):
        raise SystemExit(f"{command} did not accept a valid history:\n{output}")
    return Cost(usage.ru_utime + usage.ru_stime, time.monotonic() - began, usage.ru_maxrss / 1024)


@dataclass(frozen=True)
class Bench:
    ordeal: str
    folder: Path
    rounds: int

    def medians(self, commands: list[list[str]]) -> list[Cost]:
        """The commands take turns, so that a change of the machine's speed affects all."""
        rounds = [[run(command) for command in commands] for _ in range(self.rounds)]
        return [
            Cost(
                statistics.median(cost.cpu_s for cost in costs),
                statistics.median(cost.wall_s for cost in costs),
                statistics.median(cost.peak_mb for cost in costs),
            )
            for costs in zip(*rounds, strict=True)
        ]

    def generated(self, name: str, arguments: list[str]) -> str:
        path = self.folder / name
        if not path.exists():
            run([self.ordeal, "generate", *arguments, "--output", str(path)])
        return str(path)

    def history(self, shape: str, transactions: int) -> str:
        path = self.folder / f"{shape}-{transactions}"
        if shape == "timed":
            return self.generated(path.name, ["rw-register", f"-n{transactions}", "--clients=50", "--keys=1000"])
        if not path.exists():
            # The peak memory of this process would count as that of its later children.
            writer = multiprocessing.Process(target=write_plume, args=(path, SHAPES[shape], transactions))
            writer.start()
            writer.join()
        return str(path)

    def at_level(self, history: str, level: str) -> list[str]:
        return [self.ordeal, "check", history, "--model", "rw-register", "--level", level]

    def peer(self, awdit: str) -> None:
        print("\n| 100,000 transactions | level | AWDIT: CPU, s | wall, s | MB ", end="")
        print("| `--level`: CPU, s | wall, s | MB | ratio | `--model`: CPU, s | wall, s | MB | ratio |")
        print("|---" * 13 + "|")
        for shape in SHAPES:
            history = self.history(shape, 100_000)
            for level in LEVELS:
                theirs, *ours = self.medians(
                    [
                        [awdit, "check", "--isolation", level, history],
                        self.at_level(history, level),
                        [self.ordeal, "check", history, "--model", level],
                    ]
                )
                cells = " | ".join(f"{cost} | {cost.cpu_s / theirs.cpu_s:.2f}" for cost in ours)
                print(f"| {shape} | {level} | {theirs} | {cells} |", flush=True)

    def growth(self) -> None:
        print("\n| history | level | 10,000: CPU, s | 100,000 | 1,000,000 | factors |\n" + "|---" * 6 + "|")
        for shape in ["in-order", "renumbered", "timed"]:
            histories = [self.history(shape, 10**power) for power in (4, 5, 6)]
            for level in LEVELS:
                costs = self.medians([self.at_level(history, level) for history in histories])
                short, middle, long = (cost.cpu_s for cost in costs)
                factors = f"{middle / short:.1f}, {long / middle:.1f}"
                print(f"| {shape} | {level} | {short:.3f} | {middle:.3f} | {long:.3f} | {factors} |", flush=True)

    def edn(self) -> None:
        print("\n| operations | JSON lines: CPU, s | wall, s | MB | EDN: CPU, s | wall, s | MB | ratios |")
        print("|---" * 8 + "|")
        for model, operations in [("register", 1_000_000), ("list-append", 100_000)]:
            arguments = [model, f"-n{operations}", "--format"]
            files = [self.generated(f"{model}.{syntax}", [*arguments, syntax]) for syntax in ("jsonl", "edn")]
            own, edn = self.medians([[self.ordeal, "check", file, "--model", model] for file in files])
            ratios = f"{edn.cpu_s / own.cpu_s:.2f}, {edn.wall_s / own.wall_s:.2f}"
            print(f"| {operations:,} of `{model}` | {own} | {edn} | {ratios} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("ordeal", help="a release build")
    parser.add_argument("--awdit", help="a release build of AWDIT")
    parser.add_argument("--only", nargs="+", choices=PARTS, default=PARTS)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--histories", type=Path, help="a folder that keeps the histories for the next time")
    args = parser.parse_args()
    if "peer" in args.only and not args.awdit:
        parser.error("the comparison needs --awdit; leave it out with `--only growth edn`")
    with tempfile.TemporaryDirectory() as temporary:
        bench = Bench(args.ordeal, args.histories or Path(temporary), args.rounds)
        bench.folder.mkdir(parents=True, exist_ok=True)
        if "peer" in args.only:
            bench.peer(args.awdit)
        if "growth" in args.only:
            bench.growth()
        if "edn" in args.only:
            bench.edn()


if __name__ == "__main__":
    main()
