#!/usr/bin/env python3
"""Fails if Rust files import each other in a circle.

    .ci/circles.py [FOLDER...]      default: the whole repository

A file imports another if it names an item that the other defines, by `use` or by a path. If it names the item through a
re-export, it imports both the file of the definition and that of the module in the path, unless it is inside that
module. A re-export is no import itself; neither is `mod`. Test modules are left out.
"""

import os
import re
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
# Comments, raw strings, strings and characters.
NOT_CODE = re.compile(r"""//[^\n]*|/\*.*?\*/|\br(#*)".*?"\1|"(?:\\.|[^"\\])*"|'(?:\\.[^']*|[^'\\])'""", re.DOTALL)
USE = re.compile(r"(\bpub(?:\([^)]*\))?\s+)?\buse\s+([^;]+);")
MOD_WITH_PATH = re.compile(r'#\[path = "([^"]+)"\]\s*(?:pub\S* )?mod (\w+);')
PATH = re.compile(r"(?<![\w:])\w+(?:::\w+)+")
# Items of the file itself, also types that stand indented in a macro.
ITEM = re.compile(
    r"^(?: +(?=pub\S* (?:struct|enum) ))?(?:pub\S* )?(?:async |unsafe |const )*(?:fn|struct|enum|trait|type|const|static) (\w+)",
    re.MULTILINE,
)

Segments = list[str]
# For each file, the files that it imports, each with the items that it names.
Imports = dict[Path, dict[Path, set[str]]]


def without_tests(code: str) -> str:
    """The code without the items that only tests have."""
    while test := re.search(r"#\[cfg\((?:all\()?test\b[^{;]*[{;]", code):
        end, depth = test.end(), int(test[0].endswith("{"))
        while depth:
            depth += {"{": 1, "}": -1}.get(code[end], 0)
            end += 1
        code = code[: test.start()] + code[end:]
    return code


def use_tree(text: str) -> Iterator[tuple[str, Segments]]:
    """The names that a `use` binds, each with its path. The name of a glob is `*`."""
    prefixes: list[Segments] = [[]]
    for part, end in re.findall(r"([^{},]*)([{},]|$)", text):
        written, _, alias = part.strip().partition(" as ")
        path = prefixes[-1] + [segment for segment in written.split("::") if segment]
        if end == "{":
            prefixes.append(path)
        elif written:
            target = path[:-1] if path[-1] in ("self", "*") else path
            yield alias or ("*" if path[-1] == "*" else target[-1]), target
        if end == "}":
            prefixes.pop()


@dataclass(eq=False)
class Module:
    """A file and the names in it."""

    file: Path
    parent: "Module | None"
    children: dict[str, "Module"] = field(default_factory=dict)
    items: set[str] = field(default_factory=set)
    uses: list[tuple[str, Segments]] = field(default_factory=list)
    # The paths that its own code names.
    paths: list[Segments] = field(default_factory=list)
    words: set[str] = field(default_factory=set)


def read(file: Path, parent: Module | None) -> Module:
    module = Module(file, parent)
    code = without_tests(NOT_CODE.sub(" ", file.read_text()))
    body = re.sub(r"\bpub\(in [^)]*\)", "pub", USE.sub("", code))
    module.items, module.words = set(ITEM.findall(body)), set(re.findall(r"(?<![\w:.])\w+", body))
    module.paths = [path.split("::") for path in PATH.findall(body)]
    for is_export, tree in USE.findall(code):
        for name, path in use_tree(tree):
            module.uses.append((name, path))
            if name != "*" and (not is_export or name in module.words):
                module.paths.append(path)
    folder = file.parent if file.name in ("lib.rs", "main.rs", "mod.rs") else file.with_suffix("")
    elsewhere = {name: (file.parent / path).resolve() for path, name in MOD_WITH_PATH.findall(file.read_text())}
    for name in re.findall(r"\bmod (\w+);", code):
        for child in [elsewhere[name]] if name in elsewhere else [folder / f"{name}.rs", folder / name / "mod.rs"]:
            if child.exists():
                module.children[name] = read(child, module)
    return module


def look_up(module: Module, path: Segments, seen: frozenset[tuple[Module, str]] = frozenset()) -> tuple[Module, str] | None:
    """The module that defines what a path names, and the item's name, which is empty for the module itself."""
    if not path:
        return module, ""
    first, rest = path[0], path[1:]
    if (module, first) in seen:
        return None
    seen |= {(module, first)}
    if first == "self" or (first == "crate" and not module.parent):
        return look_up(module, rest, seen)
    if first in ("crate", "super"):
        above = path if first == "crate" else rest
        return look_up(module.parent, above, seen - {(module, first)}) if module.parent else None
    if first in module.items and not (rest and first in module.children):
        return module, first
    named = [target for name, target in module.uses if name == first]
    if first in module.children and (rest or not named):
        return look_up(module.children[first], rest, seen)
    targets = named or [[*target, first] for name, target in module.uses if name == "*"]
    # `use a::a` names a module before it binds the same name.
    found = (look_up(module, target + rest, seen - {(module, t) for t in module.children}) for target in targets)
    return next(filter(None, found), None)


def module_in_path(module: Module, path: Segments) -> Module | None:
    """The last module that a path names on the way to its item."""
    prefixes = (look_up(module, path[:length]) for length in range(len(path) - 1, 0, -1))
    return next((found[0] for found in prefixes if found and not found[1]), None)


def is_inside(module: Module | None, other: Module) -> bool:
    return module is not None and (module is other or is_inside(module.parent, other))


def add_imports(module: Module, imports: Imports) -> None:
    through_globs = [[word] for word in module.words] if any(name == "*" for name, _ in module.uses) else []
    imports[module.file] = {}
    for path in module.paths + [path for path in through_globs if path[0][0].isupper()]:
        found = look_up(module, path)
        if not found or not found[1]:
            continue
        definition, item = found
        if definition is not module:
            imports[module.file].setdefault(definition.file, set()).add(item)
        named = module_in_path(module, path)
        if named and not is_inside(module, named):
            imports[module.file].setdefault(named.file, set()).add(item)
    for child in module.children.values():
        add_imports(child, imports)


def circles(imports: Imports) -> list[list[Path]]:
    """The groups of files that all reach each other."""
    reached: dict[Path, set[Path]] = {}
    for file in imports:
        reached[file], pending = set(), [file]
        while pending:
            new = imports[pending.pop()].keys() - reached[file]
            reached[file] |= new
            pending += new
    groups = {tuple(sorted(other for other in reached[file] if file in reached[other])) for file in imports}
    return sorted(list(group) for group in groups if group)


def imports_below(folder: Path) -> Imports:
    imports: Imports = {}
    for path, folders, files in os.walk(folder):
        folders[:] = [name for name in folders if name != "target" and not name.startswith(".")]
        for name in {"lib.rs", "main.rs"} & set(files):
            add_imports(read(Path(path, name), None), imports)
    return imports


def main() -> None:
    imports: Imports = {}
    for folder in sys.argv[1:] or [os.path.relpath(ROOT)]:
        imports |= imports_below(Path(folder))
    if not imports:
        sys.exit(f"There is no crate in these folders.\n\n{__doc__}")
    found = circles(imports)
    for group in found:
        print(f"{len(group)} files import each other:")
        for file in group:
            for other in sorted(imports[file].keys() & group):
                print(f"  {file} -> {other}: {', '.join(sorted(imports[file][other]))}")
    if found:
        sys.exit("Move what two files share into a third one, which imports neither.")
    print(f"no circles among {len(imports)} files")


if __name__ == "__main__":
    main()
