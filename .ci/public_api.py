#!/usr/bin/env python3
"""Fails if a program written against a release could no longer be compiled, or if the public API has grown unnoticed.

    .ci/public_api.py              compares the working tree with api/released.txt.gz and api/added.txt
    .ci/public_api.py --print      prints its facts, as those files have them

Rustdoc's JSON is reduced to facts that a program can rely on, each a name and a signature. Hidden items have none.
"""

import gzip
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from signatures import Json, Writer, variant, within

HERE = Path(__file__).resolve().parent
# Traits that no stable program can name.
UNSTABLE_TRAITS = {"Freeze", "UnsafeUnpin", "StructuralPartialEq", "TrivialClone"}
# Begins the facts about what a program must list in full, so that nothing may be added to it.
CLOSED = "all "
# Begins the name of a type of ours that has no public path.
UNNAMED = "?"

Facts = dict[str, str]


class Api:
    """The public items of a workspace. A type with several paths is called by one of those in `known`."""

    def __init__(self, workspace: Path, known: Facts) -> None:
        self.crates = describe(workspace)
        self.facts: Facts = {}
        # Calls of the functions whose result has a type without a name, by path.
        self.calls: dict[str, str] = {}
        items = [item for name, crate in self.crates.items() for item in self.walk(crate, crate["root"], name)]
        # The public path of each item, by the path of its definition.
        self.names: dict[tuple[str, ...], str] = {}
        released = {fact.split()[-1] for fact in known}
        for crate, item, path in sorted(items, key=lambda each: (each[2] not in released, each[2])):
            if origin := crate["paths"].get(str(item["id"])):
                self.names.setdefault((origin["kind"], *origin["path"]), path)
        for crate, item, path in items:
            self.add(crate, item, path, self.writer(crate))
        for crate in self.crates.values():
            for item in crate["index"].values():
                if (block := item["inner"].get("impl")) and block["trait"] and not block["blanket_impl"]:
                    self.add_trait_impl(crate, block)
        self.facts |= {f"result of {path}": "Send" for path in sendable(workspace, self.calls)}

    def walk(self, crate: Json, number: int, path: str) -> Iterator[tuple[Json, Json, str]]:
        """An item and those that can be reached through modules, each with its crate and its path."""
        item = crate["index"].get(str(number))
        if item is None:
            origin = crate["paths"].get(str(number), {"path": [""]})
            other = self.crates.get(origin["path"][0], {"paths": {}})
            for same, known in other["paths"].items():
                if (known["path"], known["kind"]) == (origin["path"], origin["kind"]) and same in other["index"]:
                    yield from self.walk(other, int(same), path)
                    return
            if origin["path"][0]:
                self.facts[f"export {path}"] = origin["path"][-1]
            return
        kind, inner = variant(item["inner"])
        alias = inner["type"].get("resolved_path") if kind == "type_alias" else None
        if alias and not alias["args"]:
            yield from self.walk(crate, alias["id"], path)
        elif kind != "module":
            yield crate, item, path
        elif "doc(hidden)" not in json.dumps(item["attrs"]):
            for member in members(crate, inner["items"]):
                if use := member["inner"].get("use"):
                    yield from self.walk(crate, use["id"], path if use["is_glob"] else f"{path}::{use['name']}")
                else:
                    yield from self.walk(crate, member["id"], f"{path}::{member['name']}")

    def writer(self, crate: Json, self_type: Json | None = None) -> Writer:
        def name(number: int) -> str:
            item = crate["index"].get(str(number))
            if item and (alias := item["inner"].get("type_alias", {}).get("type", {}).get("resolved_path")):
                if not alias["args"]:
                    return name(alias["id"])
            origin = crate["paths"].get(str(number))
            if origin is None:
                return UNNAMED
            path: list[str] = origin["path"]
            if path[0] in self.crates:
                return self.names.get((origin["kind"], *path), UNNAMED + path[-1])
            # Other crates move their items between private modules, and the standard library between its crates.
            return f"{path[path[0] in ('std', 'core', 'alloc')]}::{path[-1]}"

        return Writer(name, Writer(name).type(self_type)) if self_type else Writer(name)

    def add(self, crate: Json, item: Json, path: str, writer: Writer, context: str = "") -> None:
        """Adds an item and its members. `context`: the `impl` in which it stands, if that is generic."""
        kind, inner = variant(item["inner"])
        is_closed = "non_exhaustive" not in json.dumps(item["attrs"])
        signature = writer.generics(inner["generics"]) if isinstance(inner, dict) and "generics" in inner else ""
        inside: list[Json] = []
        if kind == "function":
            signature = writer.function(inner)
            self.add_call(inner, path, context)
        elif kind in ("struct", "variant"):
            shape, fields = variant(inner["kind"])
            fields = fields["fields"] + [None] * fields["has_stripped_fields"] if isinstance(fields, dict) else fields
            inside = members(crate, fields or [])
            if is_closed and None not in (fields or []):
                self.facts[f"shape of {path}"] = shape
                self.facts[f"{CLOSED}fields of {path}"] = names(inside)
        elif kind == "enum":
            inside = members(crate, inner["variants"])
            if is_closed:
                self.facts[f"{CLOSED}variants of {path}"] = names(inside)
        elif kind == "trait":
            inside = members(crate, inner["items"])
            abilities = "unsafe " * inner["is_unsafe"] + "dyn " * inner["is_dyn_compatible"]
            signature = f"{abilities}{signature}: {writer.bounds(inner['bounds'])}"
            self.facts[f"{CLOSED}required items of {path}"] = names(list(filter(is_required, inside)))
        elif kind == "struct_field":
            signature = writer.type(inner)
        elif kind == "assoc_type":
            signature += f": {writer.bounds(inner['bounds'])}"
        elif kind in ("constant", "static", "assoc_const", "type_alias"):
            signature += writer.type(inner["type"])
        self.facts[f"{kind.replace('_', ' ')} {path}"] = signature + context
        for member in inside:
            self.add(crate, member, f"{path}::{member['name']}", writer, " in trait" * (kind == "trait"))
        for block in members(crate, inner["impls"]) if kind in ("struct", "enum") else []:
            if not (block := block["inner"]["impl"])["trait"]:
                own = self.writer(crate, block["for"])
                context = within(" in impl", filter(None, [own.generics(block["generics"])]))
                for member in members(crate, block["items"]):
                    self.add(crate, member, f"{path}::{member['name']}", own, context)

    def add_call(self, function: Json, path: str, context: str) -> None:
        is_opaque = function["header"]["is_async"] or "impl_trait" in json.dumps(function["sig"]["output"])
        if is_opaque and context != " in trait":
            self.calls[path] = f"{path}({', '.join('any()' for _ in function['sig']['inputs'])})"

    def add_trait_impl(self, crate: Json, block: Json) -> None:
        writer = self.writer(crate, block["for"])
        fact = f"impl {writer.path(block['trait'])} for {writer.self_type}"
        if block["is_negative"] or block["trait"]["path"] in UNSTABLE_TRAITS or UNNAMED in fact:
            return
        types = [
            f"{item['name']} = {writer.type(associated['type'])}"
            for item in members(crate, block["items"])
            if (associated := item["inner"].get("assoc_type"))
        ]
        # The bounds that rustdoc derives for auto traits differ between its versions.
        generics = "" if block["is_synthetic"] else writer.generics(block["generics"])
        self.facts[fact] = generics + within("{ ", sorted(types), " }")


def members(crate: Json, numbers: list[int | None]) -> list[Json]:
    return [crate["index"][str(number)] for number in numbers if number is not None]


def names(items: list[Json]) -> str:
    return " ".join(sorted(item["name"] for item in items))


def is_required(item: Json) -> bool:
    kind, inner = variant(item["inner"])
    return not inner[{"function": "has_body", "assoc_const": "value", "assoc_type": "type"}[kind]]


def cargo(workspace: Path, *arguments: str, **env: str) -> str:
    return subprocess.check_output(["cargo", "--quiet", *arguments], cwd=workspace, env=os.environ | env, text=True)


def describe(workspace: Path) -> dict[str, Json]:
    """Rustdoc's JSON of each library of a workspace."""
    metadata = json.loads(cargo(workspace, "metadata", "--no-deps", "--format-version=1"))
    targets = [target for package in metadata["packages"] for target in package["targets"]]
    # The JSON format is unstable. If all of Cargo ran with RUSTC_BOOTSTRAP, it would build everything again.
    with tempfile.TemporaryDirectory() as folder:
        rustdoc = Path(folder, "rustdoc")
        rustdoc.write_text('#!/bin/sh\nRUSTC_BOOTSTRAP=1 exec rustdoc "$@"\n')
        rustdoc.chmod(0o755)
        flags = "-Zunstable-options --output-format=json"
        cargo(workspace, "doc", "--workspace", "--lib", "--no-deps", RUSTDOC=str(rustdoc), RUSTDOCFLAGS=flags)
    libraries = [target["name"] for target in targets if "lib" in target["kind"]]
    return {name: json.loads(Path(metadata["target_directory"], "doc", f"{name}.json").read_text()) for name in libraries}


def sendable(workspace: Path, calls: dict[str, str]) -> set[str]:
    """The calls whose result is `Send`, which only the compiler knows. One whose types it cannot infer is left out."""
    built = map(json.loads, cargo(workspace, "check", "--workspace", "--lib", "--message-format=json").splitlines())
    used = {path.split("::")[0] for path in calls}
    files = {each["target"]["name"]: each["filenames"][0] for each in built if each["reason"] == "compiler-artifact"}
    libraries = [f"--extern={name}={files[name]}" for name in used]
    libraries += {f"-Ldependency={Path(files[name]).parent}" for name in used}
    lines = [f"fn call{number}() {{ send({call}) }}" for number, call in enumerate(calls.values())]
    program = "\n".join([*lines, "fn any<T>() -> T { panic!() } fn send(_: impl Send) {}"])
    with tempfile.TemporaryDirectory() as folder:
        rustc = ["rustc", "-", "--edition=2024", "--crate-type=lib", "--emit=metadata", "--error-format=json", "-Awarnings"]
        errors = subprocess.run(rustc + libraries, input=program, cwd=folder, capture_output=True, text=True).stderr
    spans = [span for error in map(json.loads, errors.splitlines()) for span in error["spans"]]
    failed = {span["line_start"] for span in spans if span["is_primary"] and span["file_name"] == "<anon>"}
    return {path for line, path in enumerate(calls, 1) if line not in failed}


def breaks(old: Facts, new: Facts) -> list[str]:
    """What a program written against `old` could no longer use in `new`."""
    found = []
    for fact, signature in sorted(old.items()):
        if fact not in new:
            found.append(f"{fact}: removed")
        elif not fact.startswith(CLOSED):
            if new[fact] != signature:
                found.append(f"{fact}: changed from `{signature}` to `{new[fact]}`")
        elif added := set(new[fact].split()) - set(signature.split()):
            found.append(f"{fact}: added {', '.join(sorted(added))}")
    return found


def additions(old: Facts, new: Facts) -> list[str]:
    """The lines for the facts that only `new` has."""
    return [f"{fact}\t{new[fact]}".rstrip("\t") for fact in sorted(new.keys() - old.keys())]


def main() -> None:
    if sys.argv[1:] not in ([], ["--print"]):
        sys.exit(__doc__)
    text = gzip.decompress((HERE / "api/released.txt.gz").read_bytes()).decode() + (HERE / "api/added.txt").read_text()
    listed = dict(line.partition("\t")[::2] for line in text.splitlines() if line and not line.startswith("#"))
    now = Api(HERE.parent, listed).facts
    if sys.argv[1:]:
        print("\n".join(additions({}, now)))
    elif found := breaks(listed, now):
        sys.exit("\n".join([*found, "Programs written against a release would break. Keep these items as they were."]))
    elif found := additions(listed, now):
        advice = "The public API has grown. Move what only our crates use into the crate's hidden module `internal`."
        sys.exit("\n".join([*found, f"{advice} If it is meant for users, add these lines to .ci/api/added.txt."]))
    else:
        print(f"the public API is as listed: {len(listed)} facts")


if __name__ == "__main__":
    main()
