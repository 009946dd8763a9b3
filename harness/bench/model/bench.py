#!/usr/bin/env python3
"""Times a register model in Python beside the built-in one: bench.py ORDEAL"""
import subprocess
import sys
import tempfile
import time
from pathlib import Path

MODELS = ["register", str(Path(__file__).resolve().with_name("register.py"))]
# The arguments of `ordeal generate`, each with the exit code of the verdict.
HISTORIES = {
    "register": 0,
    "cas-register": 0,
    "cas-register --values 5": 0,
    "register --violation stale-read": 1,
}


def seconds(ordeal: str, history: Path, model: str, expected: int) -> float:
    began = time.monotonic()
    checked = subprocess.run([ordeal, "check", history, "--model", model], capture_output=True, text=True)
    if checked.returncode != expected:
        sys.exit(f"{model} ended with {checked.returncode}, not {expected}:\n{checked.stdout}{checked.stderr}")
    return time.monotonic() - began


def main(ordeal: str) -> None:
    print("| 100,000 operations of 10 clients | built in, s | Python, s |\n|---|---|---|")
    for arguments, expected in HISTORIES.items():
        with tempfile.TemporaryDirectory() as folder:
            history = Path(folder, "history.jsonl")
            generate = [ordeal, "generate", *arguments.split(), "-q", "-n", "100000", "--clients", "10", "-o"]
            subprocess.run([*generate, str(history)], check=True)
            times = [f"{seconds(ordeal, history, model, expected):.2f}" for model in MODELS]
        print(f"| `{arguments}` | {' | '.join(times)} |", flush=True)


if __name__ == "__main__":
    main(sys.argv[1]) if len(sys.argv) == 2 else sys.exit(__doc__)
