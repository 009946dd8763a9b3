"""Writes the types in rustdoc's JSON as text that does not depend on the compiler's version."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any

Json = dict[str, Any]


def variant(value: Json | str) -> tuple[str, Any]:
    """The name and the contents of a value of an enum."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


def within(before: str, parts: Iterable[str], after: str = "", between: str = ", ") -> str:
    """The parts with text around them; nothing if there are none."""
    joined = between.join(parts)
    return joined and before + joined + after


@dataclass
class Writer:
    """`name` gives the path of the item with this id. `self_type` stands for `Self`."""

    name: Callable[[int], str]
    self_type: str = "Self"

    def type(self, value: Json | str) -> str:
        kind, inner = variant(value)
        match kind:
            case "resolved_path":
                return self.path(inner)
            case "generic" | "primitive":
                return self.self_type if inner == "Self" else str(inner)
            case "tuple":
                return f"({', '.join(map(self.type, inner))})"
            case "slice":
                return f"[{self.type(inner)}]"
            case "array":
                return f"[{self.type(inner['type'])}; {inner['len']}]"
            case "borrowed_ref" | "raw_pointer":
                lifetime = f"{inner['lifetime']} " if inner.get("lifetime") else ""
                sign = "&" if kind == "borrowed_ref" else "*"
                return f"{sign}{lifetime}{'mut ' * inner['is_mutable']}{self.type(inner['type'])}"
            case "dyn_trait":
                traits = [self.path(bound["trait"]) for bound in inner["traits"]]
                return "dyn " + " + ".join(filter(None, [*traits, inner["lifetime"]]))
            case "impl_trait":
                return f"impl {self.bounds(inner)}"
            case "function_pointer":
                return self.function(inner)
            case "qualified_path":
                return f"<{self.type(inner['self_type'])}>::{inner['name']}{self.arguments(inner['args'])}"
        raise ValueError(f"rustdoc has a new kind of type, {kind}; add it to {__file__}")

    def path(self, path: Json) -> str:
        return self.name(path["id"]) + self.arguments(path["args"])

    def arguments(self, arguments: Json | None) -> str:
        if arguments is None:
            return ""
        kind, inner = variant(arguments)
        if kind == "parenthesized":
            return self.call(inner["inputs"], inner["output"])
        return within("<", [*map(self.term, inner["args"]), *map(self.constraint, inner["constraints"])], ">")

    def term(self, term: Json) -> str:
        kind, inner = variant(term)
        return self.type(inner) if kind == "type" else str(inner if kind == "lifetime" else inner["expr"])

    def constraint(self, constraint: Json) -> str:
        kind, inner = variant(constraint["binding"])
        return str(constraint["name"]) + (f" = {self.term(inner)}" if kind == "equality" else f": {self.bounds(inner)}")

    def bounds(self, bounds: list[Json]) -> str:
        def bound(kind: str, inner: Any) -> str:
            if kind == "trait_bound":
                return ("?" if inner["modifier"] == "maybe" else "") + self.path(inner["trait"])
            return str(inner) if kind == "outlives" else f"use<{', '.join(variant(used)[1] for used in inner)}>"

        return " + ".join(sorted(bound(*variant(each)) for each in bounds))

    def generics(self, generics: Json) -> str:
        """The parameters, and then all bounds, wherever they were written."""
        names, bounds = [], []
        for parameter in generics["params"]:
            kind, inner = variant(parameter["kind"])
            if not inner.get("is_synthetic"):
                names.append(parameter["name"])
                bounds.append(within(f"{parameter['name']}: ", inner.get("outlives", [])))
                if kind == "type" and inner["bounds"]:
                    bounds.append(f"{parameter['name']}: {self.bounds(inner['bounds'])}")
        for kind, inner in map(variant, generics["where_predicates"]):
            if kind == "bound_predicate":
                bounds.append(f"{self.type(inner['type'])}: {self.bounds(inner['bounds'])}")
            else:
                bounds.append(within(f"{inner['lifetime']}: ", inner["outlives"]))
        return within("<", names, within(" where ", sorted(filter(None, bounds))) + ">")

    def function(self, function: Json) -> str:
        qualifiers = [word for word in ("const", "async", "unsafe") if function["header"][f"is_{word}"]]
        generics = self.generics(function["generics"]) if "generics" in function else ""
        inputs = [kind for _name, kind in function["sig"]["inputs"]]
        return " ".join([*qualifiers, "fn"]) + generics + self.call(inputs, function["sig"]["output"])

    def call(self, inputs: list[Json], output: Json | None) -> str:
        return f"({', '.join(map(self.type, inputs))})" + (f" -> {self.type(output)}" if output else "")
