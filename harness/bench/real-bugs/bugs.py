"""The benchmark's data: publicly reported bugs, and the releases that have or lack them."""

import gzip
import re
import shutil
import subprocess
import tomllib
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal, TextIO

INSTALL_TIMEOUT_S = 1800
# The Python of the targets' nodes: what a package depends on varies with its version.
PIP = ["/usr/bin/python3", "-m", "pip"]

# A line of the `runs.jsonl` of a search.
Run = dict[str, Any]


class Unusable(Exception):
    """A release cannot be installed or searched. The message says why."""


@dataclass(frozen=True)
class Release:
    """One version of a system, and the arguments of `ordeal run` that select it."""

    installer: Literal["pip", "conda", "debian"]
    package: str
    version: str
    arguments: list[str]

    @property
    def name(self) -> str:
        return f"{self.package}-{self.version}"

    def install(self, folder: Path, progress: TextIO) -> list[str]:
        """Installs the release unless it is there, and returns its arguments."""
        if not self.is_installed(folder):
            command = self.install_command(folder)
            print(f"installing {self.name} in {folder}", file=progress, flush=True)
            try:
                subprocess.run(command, stdout=progress, stderr=progress, timeout=INSTALL_TIMEOUT_S, check=True)
            except subprocess.SubprocessError as error:
                raise Unusable(f"cannot install {self.name}: {error}") from error
        return [argument.format(dir=folder) for argument in self.arguments]

    def is_installed(self, folder: Path) -> bool:
        """Reads the installer's own records, since an interrupted installation leaves a folder too."""
        if self.installer == "pip":
            return any(folder.glob(f"{self.package.replace('-', '_')}-{self.version}.dist-info"))
        if self.installer == "conda":
            return any(folder.glob(f"conda-meta/{self.name}-*.json"))
        if shutil.which("dpkg-query") is None:
            return False
        query = ["dpkg-query", "--show", "--showformat=${db:Status-Status} ${Version}", self.package]
        return subprocess.run(query, capture_output=True, text=True).stdout.startswith(f"installed {self.version}-")

    def install_command(self, folder: Path) -> list[str]:
        wanted = f"{self.package}=={self.version}"
        if self.installer == "pip":
            if subprocess.run([*PIP, "--version"], capture_output=True).returncode != 0:
                raise Unusable(f"{self.name} needs pip: apt-get install python3-pip")
            return [*PIP, "install", "--quiet", "--upgrade", "--target", str(folder), wanted]
        if self.installer == "conda":
            if shutil.which("micromamba") is None:
                raise Unusable(f"{self.name} needs micromamba in PATH: see https://mamba.readthedocs.io")
            channel = ["--override-channels", "--channel", "conda-forge"]
            return ["micromamba", "create", "--quiet", "--yes", "--prefix", str(folder), *channel, wanted]
        raise Unusable(f"{self.name} is a package of Debian 12: apt-get install {self.package}")


@dataclass(frozen=True)
class Symptom:
    """What counts as a detection of one bug. The search never sees it."""

    anomalies: list[str]
    # A regular expression that the anomaly's message must contain.
    message: str = ""
    # Faults under which another known bug of the release causes the same anomalies.
    ambiguous_with: list[str] = field(default_factory=list)
    # Faults of which the bug needs one. Without them, the anomalies have another cause.
    needs_one_of: list[str] = field(default_factory=list)
    # Whether only a state derived from a recording tells it from other bugs of the release, since a run has many faults.
    needs_crash_test: bool = False

    def shown_by(self, run: Run) -> bool:
        if run["verdict"] != "invalid" or any(fault in self.ambiguous_with for fault in run["faults"]):
            return False
        if self.needs_one_of and not any(fault in self.needs_one_of for fault in run["faults"]):
            return False
        if self.needs_crash_test and not run.get("is_crash_state"):
            return False
        return any(
            anomaly["name"] in self.anomalies and re.search(self.message, anomaly["message"])
            for anomaly in run["anomalies"]
        )


@dataclass(frozen=True)
class Bug:
    """A row of the benchmark."""

    row: str
    report: str
    target: str
    workload: str
    affected: Release
    symptom: Symptom
    # Whether Ordeal has been seen to report the symptom. If not, a miss says nothing about the search.
    reproduced: bool
    # Arguments of `ordeal run` that provoke the bug, quoted as in a shell. The search never sees them.
    trigger: str = ""
    # An earlier name of the row, which the command line accepts too.
    formerly: str = ""
    # A fixed or unaffected release, if one is packaged.
    control: Release | None = None
    # Arguments of `ordeal run` that describe the deployment.
    settings: list[str] = field(default_factory=list)


def load(path: Path) -> dict[str, Bug]:
    """The bugs of a data file, which may be compressed, by row. An unknown key is an error."""
    content = path.read_bytes()
    data = tomllib.loads((gzip.decompress(content) if path.suffix == ".gz" else content).decode())
    releases = {
        release.name: release
        for package in data["package"]
        for version in package["versions"]
        for release in [Release(package["installer"], package["name"], version, package["arguments"])]
    }
    bugs = {}
    for row, keys in data["bug"].items():
        resolved = {key: releases[keys[key]] for key in ("affected", "control") if key in keys}
        bugs[row] = Bug(row=row, **{**keys, **resolved, "symptom": Symptom(**keys["symptom"])})
    return bugs
