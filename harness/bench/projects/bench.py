#!/usr/bin/env python3
"""Runs `ordeal test` on checkouts of the projects in projects.toml, and prints a line for each verdict."""

import argparse
import json
import shlex
import subprocess
import sys
import tomllib
from pathlib import Path

PROJECTS: dict[str, dict[str, str]] = tomllib.loads(Path(__file__).with_name("projects.toml").read_text())


def identify(checkout: Path) -> str:
    """Returns the name of the project, which must be unchanged."""
    git = ["git", "-C", str(checkout)]
    commit = subprocess.check_output([*git, "rev-parse", "HEAD"], text=True).strip()
    if subprocess.call([*git, "diff", "--quiet", "HEAD"]):
        sys.exit(f"{checkout} has changes; undo them")
    for name, project in PROJECTS.items():
        if project["commit"] == commit:
            return name
    sys.exit(f"{checkout} is at {commit}; check out the commit in projects.toml")


def confirmed_after(run: Path) -> dict[int, str]:
    """Returns when the failure of each repetition was confirmed."""
    events = map(json.loads, (run / "history.jsonl").read_text().splitlines())
    return {it["value"]["repetition"]: f"{it['time'] // 10**9} s" for it in events if it["f"] == "examined"}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("checkouts", nargs="+", type=Path)
    parser.add_argument("--out", type=Path, required=True, help="the folder for the runs")
    parser.add_argument("--seed", default="1")
    parser.add_argument("--for", dest="duration", default="30s")
    args = parser.parse_args()
    for checkout in args.checkouts:
        name = identify(checkout)
        run = args.out.resolve() / f"{name}-{args.seed}"
        command = ["ordeal", "test", "--json", "--out", str(run), "--seed", args.seed, "--for", args.duration]
        command += shlex.split(PROJECTS[name]["arguments"])
        folder = checkout / PROJECTS[name].get("folder", ".")
        ended = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, check=False)
        if not ended.stdout:
            sys.exit(f"{name}: no verdict; ordeal exited with {ended.returncode}")
        verdict = json.loads(ended.stdout)
        summary = next(it["summary"] for it in verdict["findings"] if it["checker"] == "suite")
        print(name, args.seed, verdict["verdict"], verdict.get("headline", summary), sep="\t", flush=True)
        times = confirmed_after(run)
        for finding in verdict["findings"]:
            for anomaly in finding.get("anomalies", []):
                time = times.get((anomaly.get("details") or {}).get("repetition", 0), "")
                print("", anomaly["name"], time, anomaly["message"].splitlines()[0], sep="\t", flush=True)


if __name__ == "__main__":
    main()
