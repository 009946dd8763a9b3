#!/usr/bin/env python3
"""Measures `ordeal test` on the stacks in this folder. Runs that have ended are not made again."""

import argparse
import json
import os
import shlex
import shutil
import signal
import subprocess
from collections import Counter
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
ARGUMENTS = {
    "box-office": "-- node --test test/api.test.js",
    "invoicing": "-- go test -count=1 ./integration",
    "orders": "-o variant={variant} --completes-within 15s -- /usr/bin/python3 tests.py",
    "echo": "-- curl -fsS localhost:8000",
}
BUGS = {"box-office": "ab", "invoicing": "abc", "orders": "abc"}
CORRECT = "none"


def run(stack: str, variant: str, out: Path, command: list[str]) -> Any:
    """Returns the verdict. With a bug, the run ends at its first confirmed failure."""
    # An interrupted run has a verdict too.
    done = out.with_name(f"{out.name}.done")
    if not done.exists():
        shutil.rmtree(out, ignore_errors=True)
        command = ["ordeal", command[0], "--out", str(out), *command[1:]]
        env = os.environ | {"VARIANT": variant}
        with subprocess.Popen(
            command, cwd=HERE / stack, env=env, text=True, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE
        ) as process:
            line = ""
            for line in process.stderr or []:
                if "is confirmed" in line and variant != CORRECT and command[1] == "test":
                    process.send_signal(signal.SIGINT)
        if not (out / "verdict.json").exists():
            raise SystemExit(f"{out} has no verdict: {line}")
        done.touch()
    return json.loads((out / "verdict.json").read_text())


def test(stack: str, variant: str, out: Path, options: str) -> Any:
    return run(stack, variant, out, shlex.split(f"test {options} {ARGUMENTS[stack].format(variant=variant)}"))


def of_suite(verdict: Any) -> Any:
    return next((finding for finding in verdict["findings"] if finding["checker"] == "suite"), {})


def bug(stack: str, variant: str, out: Path, options: str, repeats: int) -> str:
    """Returns whether the bug is a violation, is put to the user as a question about an answer, or is missed."""
    suite = of_suite(test(stack, variant, out, options))
    anomalies = suite.get("anomalies", [])
    if anomalies:
        result, detail = "violation", anomalies[0]["message"].splitlines()[0]
    elif questions := suite.get("measurements", {}).get("unusual_answers"):
        result, detail = "question", json.dumps(questions[0]["answer"])
    else:
        result, detail = "missed", suite.get("summary", "")
    seconds = json.loads((out / "history.jsonl").read_text().splitlines()[-1])["time"] // 10**9
    print(out.name, f"{seconds} s", f"{result}:", detail, flush=True)
    for nth in range(repeats if anomalies else 0):
        plan = out / "suite" / f"{anomalies[0]['details']['repetition']}.plan.json"
        again = run(stack, variant, out.with_name(f"{out.name}-again-{nth}"), ["run", "--plan", str(plan)])
        names = [anomaly["name"] for anomaly in of_suite(again).get("anomalies", [])]
        print(out.name, "recurred" if anomalies[0]["name"] in names else "did not recur", flush=True)
    return result


def correct(stack: str, out: Path, options: str) -> Counter[str]:
    """Counts the trials, the accusations, the questions and the calls of all jobs."""
    test(stack, CORRECT, out, options)
    counts: Counter[str] = Counter()
    for file in [out / "verdict.json", *out.glob("stacks/*/verdict.json")]:
        verdict = json.loads(file.read_text())
        # A stack that made no repetition has no counts.
        measurements = of_suite(verdict).get("measurements", {})
        counts["trials"] += measurements.get("repetitions", 0)
        counts["accusations"] += sum(len(finding.get("anomalies", [])) for finding in verdict["findings"])
        counts["questions"] += len(measurements.get("unusual_answers", []))
        counts["undecided"] += verdict["verdict"] not in ("valid", "invalid")
        counts.update({f"calls.{name}": count for name, count in measurements.get("calls", {}).items()})
    print(out.name, dict(counts), flush=True)
    return counts


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("what", choices=["bugs", "correct", "latency"])
    parser.add_argument("--out", type=Path, required=True, help="the folder for the runs")
    parser.add_argument("--stacks", nargs="+", choices=list(BUGS), default=list(BUGS))
    parser.add_argument("--seeds", nargs="+", type=int, default=[201, 202])
    parser.add_argument("--for", dest="duration", default="3m")
    parser.add_argument("--repeat", type=int, default=0, help="how often to run the plan of each finding")
    parser.add_argument("--jobs", type=int, default=1, help="how many copies of a correct stack share its faults")
    args = parser.parse_args()
    out: Path = args.out.resolve()
    out.mkdir(parents=True, exist_ok=True)
    if args.what == "latency":
        for name, faults in [("plain", "none"), ("traced", "lose-response")]:
            test("echo", CORRECT, out / name, f"--for 1ms --faults {faults}")
            print(name, (out / name / "suite/2.log").read_text())
        return
    total: Counter[str] = Counter()
    for seed in args.seeds:
        options = f"--seed {seed} --for {args.duration}"
        for stack in args.stacks:
            if args.what == "correct":
                total.update(correct(stack, out / f"{stack}-{seed}", f"{options} --jobs {args.jobs}"))
                continue
            for variant in BUGS[stack]:
                total[bug(stack, variant, out / f"{stack}-{variant}-{seed}", options, args.repeat)] += 1
    if total:
        print("total", dict(total))


if __name__ == "__main__":
    main()
