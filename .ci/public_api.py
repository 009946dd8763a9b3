#!/usr/bin/env python3
"""Fails if a program written against a released commit could no longer be compiled.

    .ci/public_api.py COMMIT

Reduces rustdoc's JSON of both versions to facts that a program can rely on, and lists those that no longer hold. The
same compiler describes both versions, so signatures can be compared as JSON.
"""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

Json = dict[str, Any]
ROOT = Path(__file__).resolve().parent.parent
# Auto traits that no stable program can name.
UNSTABLE_TRAITS = {"Freeze", "UnsafeUnpin", "StructuralPartialEq", "TrivialClone"}


def normalized(value: Any) -> Any:
    """A signature without what callers can't see: ids, names of parameters, and how a type was imported."""
    if isinstance(value, list):
        return [normalized(part) for part in value]
    if not isinstance(value, dict):
        return value
    kept = {key: part for key, part in value.items() if key not in ("id", "has_body")}
    if "path" in kept:
        kept["path"] = kept["path"].split("::")[-1]
    if "is_c_variadic" in kept:
        kept["inputs"] = [kind for _name, kind in kept["inputs"]]
    return {key: normalized(part) for key, part in kept.items()}


def without_aliases(value: Any, aliases: dict[str, str]) -> Any:
    """A normalized signature with the types that aliases stand for."""
    if isinstance(value, list):
        return [without_aliases(part, aliases) for part in value]
    if not isinstance(value, dict):
        return value
    kept = {key: without_aliases(part, aliases) for key, part in value.items()}
    return kept | {"path": aliases.get(kept["path"], kept["path"])} if "path" in kept else kept


class Api:
    """The public items of the crates of a workspace."""

    def __init__(self, crates: dict[str, Json]) -> None:
        self.crates = crates
        # What must stay as it is, by description.
        self.facts: dict[str, Any] = {}
        # What a program must list in full, so nothing may be added: fields, variants, required methods.
        self.closed: dict[str, set[str]] = {}
        # The type that each alias stands for, so that a type can be renamed.
        self.aliases: dict[str, str] = {}
        for name, crate in crates.items():
            self.add(crate, crate["root"], name)

    def add(self, crate: Json, number: int, path: str) -> None:
        """Adds an item, and all that can be reached through it."""
        item = crate["index"].get(str(number))
        if item is None:
            self.add_foreign(crate["paths"][str(number)], path)
            return
        [(kind, inner)] = item["inner"].items()
        exhaustive = "non_exhaustive" not in json.dumps(item["attrs"])
        if kind == "module":
            self.facts[f"module {path}"] = None
            self.add_members(crate, inner["items"], path)
        elif kind in ("struct", "variant"):
            self.add_fields(crate, inner["kind"], path, exhaustive)
        elif kind == "enum":
            variants = self.add_members(crate, inner["variants"], path)
            if exhaustive:
                self.closed[f"variants of {path}"] = variants
        elif kind == "trait":
            self.add_trait(crate, inner, path)
        elif kind == "type_alias" and (alias := inner["type"].get("resolved_path")) and not alias["args"]:
            self.aliases[item["name"]] = normalized(alias)["path"]
            self.add(crate, alias["id"], path)
        elif kind in ("constant", "static", "assoc_const"):
            self.facts[f"constant {path}"] = normalized(inner["type"])
        else:
            self.facts[f"{kind.replace('_', ' ')} {path}"] = normalized(inner)
        if kind in ("struct", "enum"):
            self.facts[f"{kind} {path}"] = normalized(inner["generics"])
            for block in inner["impls"]:
                self.add_impl(crate, crate["index"][str(block)]["inner"]["impl"], path)

    def add_foreign(self, origin: Json, path: str) -> None:
        """Adds an item that is exported here and defined in another crate."""
        crate = self.crates.get(origin["path"][0], {"paths": {}})
        for number, known in crate["paths"].items():
            if (known["path"], known["kind"]) == (origin["path"], origin["kind"]) and number in crate["index"]:
                self.add(crate, int(number), path)
                return
        self.facts[f"export {path}"] = origin["path"][-1]

    def add_members(self, crate: Json, numbers: list[int], path: str) -> set[str]:
        """Adds the members of a module, type or trait, and returns their names."""
        names = set()
        for number in numbers:
            item = crate["index"][str(number)]
            if use := item["inner"].get("use"):
                self.add(crate, use["id"], path if use["is_glob"] else f"{path}::{use['name']}")
            else:
                self.add(crate, number, f"{path}::{item['name']}")
                names.add(item["name"])
        return names

    def add_fields(self, crate: Json, shape: Json | str, path: str, exhaustive: bool) -> None:
        fields = [] if isinstance(shape, str) else next(iter(shape.values()))
        if isinstance(fields, dict):
            fields = fields["fields"] + [None] * fields["has_stripped_fields"]
        self.facts[f"name {path}"] = None
        names = self.add_members(crate, [field for field in fields if field is not None], path)
        if exhaustive and None not in fields:
            self.closed[f"fields of {path}"] = names

    def add_trait(self, crate: Json, trait: Json, path: str) -> None:
        self.facts[f"trait {path}"] = normalized([trait[key] for key in ("generics", "bounds", "is_dyn_compatible")])
        self.add_members(crate, trait["items"], path)
        required = self.closed[f"required items of {path}"] = set()
        for item in (crate["index"][str(number)] for number in trait["items"]):
            [(kind, inner)] = item["inner"].items()
            default = {"function": "has_body", "assoc_const": "value", "assoc_type": "type"}[kind]
            if not inner[default]:
                required.add(item["name"])

    def add_impl(self, crate: Json, block: Json, path: str) -> None:
        trait = normalized(block["trait"])
        if trait is None:
            self.add_members(crate, block["items"], path)
        elif not (block["blanket_impl"] or block["is_negative"] or trait["path"] in UNSTABLE_TRAITS):
            arguments = f" with {json.dumps(trait['args'])}" if trait["args"] else ""
            self.facts[f"impl {trait['path']} for {path}{arguments}"] = None


def breaks(old: Api, new: Api) -> list[str]:
    """What a program written against `old` could no longer use in `new`."""
    found = []
    for fact, signature in old.facts.items():
        if fact not in new.facts:
            found.append(f"{fact}: removed")
        elif without_aliases(new.facts[fact], new.aliases) != without_aliases(signature, new.aliases):
            found.append(f"{fact}: changed")
    for what, names in old.closed.items():
        if what not in new.closed:
            found.append(f"{what}: can no longer be listed in full")
        elif added := new.closed[what] - names:
            found.append(f"{what}: added {', '.join(sorted(added))}")
    return sorted(found)


def describe(workspace: Path, target: Path) -> dict[str, Json]:
    """Rustdoc's JSON of each library of a workspace."""
    cargo = ["cargo", "--quiet"]
    metadata = subprocess.check_output([*cargo, "metadata", "--no-deps", "--format-version=1"], cwd=workspace)
    targets = [target for package in json.loads(metadata)["packages"] for target in package["targets"]]
    names = [target["name"] for target in targets if "lib" in target["kind"]]
    # The JSON format is unstable.
    unstable = {"RUSTC_BOOTSTRAP": "1", "RUSTDOCFLAGS": "-Zunstable-options --output-format=json"}
    files = {name: target / "doc" / f"{name}.json" for name in names}
    for file in files.values():
        file.unlink(missing_ok=True)
    doc = [*cargo, "doc", "--workspace", "--lib", "--no-deps", "--target-dir", str(target)]
    subprocess.run(doc, cwd=workspace, env=os.environ | unstable, check=True)
    return {name: json.loads(file.read_text()) for name, file in files.items()}


def released(commit: str, target: Path) -> dict[str, Json]:
    """The description of a commit, which is kept for each version of the compiler."""
    compiler = subprocess.check_output(["rustc", "--version"], text=True).split()[1]
    cache = target / f"{commit}-{compiler}.json"
    if not cache.exists():
        archive = subprocess.check_output(["git", "archive", commit], cwd=ROOT)
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run(["tar", "--extract", "--touch", "--directory", folder], input=archive, check=True)
            # With the same version, Cargo would take these crates for those of the working tree.
            manifest = Path(folder) / "Cargo.toml"
            manifest.write_text(manifest.read_text().replace('\nversion = "', '\nversion = "0.0.0-', 1))
            cache.write_text(json.dumps(describe(Path(folder), target)))
    crates: dict[str, Json] = json.loads(cache.read_text())
    return crates


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    commit, target = sys.argv[1], ROOT / "target/public-api"
    old = Api(released(commit, target))
    if found := breaks(old, Api(describe(ROOT, target))):
        advice = f"Programs written against {commit} would break. Keep these items as they were, and add new ones."
        sys.exit("\n".join([*found, advice]))
    print(f"all {len(old.facts)} public items of {commit} are unchanged")


if __name__ == "__main__":
    main()
