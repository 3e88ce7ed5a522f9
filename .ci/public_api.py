#!/usr/bin/env python3
"""Checks two rules for the published crates:

- Every type or trait in a documented signature has a page in `cargo doc`.
- Every struct and enum that has a page implements `Debug`.

    python3 .ci/public_api.py

The script reads rustdoc's JSON output, whose format is unstable. It was written for Rust 1.100.
"""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = dict[str, Any]
# The path at which an item is defined, starting with its crate.
Definition = tuple[str, ...]

ROOT = Path(__file__).resolve().parent.parent
# docs.rs builds these with all features.
ADAPTERS = ["raftlog-openraft", "raftlog-raft-rs"]
RUSTDOC_FLAGS = "-D warnings -Z unstable-options --output-format=json --document-hidden-items"
FUNCTIONS = {"function", "macro", "constant", "static"}
# Only our adapters implement the trait `Adapter`, so no user needs its supertrait `From<Group>`.
EXCEPTIONS = {("raftlog_embed::log::adapter::Adapter", "raftlog_embed::group::Group")}


@dataclass(frozen=True)
class Item:
    """An item of rustdoc's index, and the output of the crate that defines it."""

    crate: Json
    data: Json

    @property
    def kind(self) -> str:
        return next(iter(self.data["inner"]))

    @property
    def inner(self) -> Any:
        return self.data["inner"][self.kind]

    @property
    def is_hidden(self) -> bool:
        return "doc(hidden)" in json.dumps(self.data["attrs"])

    @property
    def location(self) -> str:
        span = self.data["span"]
        return f"{span['filename']}:{span['begin'][0]}"

    def definition_of(self, item_id: int | None) -> Definition:
        summary = self.crate["paths"].get(str(item_id))
        return tuple(summary["path"]) if summary else ()

    def visible(self, item_ids: list[int | None]) -> list[Item]:
        """The items with these ids that are neither private nor hidden."""
        found = [self.crate["index"].get(str(item_id)) for item_id in item_ids]
        items = [Item(self.crate, data) for data in found if data]
        return [item for item in items if not item.is_hidden]


def cargo(*arguments: str) -> str:
    environment = os.environ | {"RUSTDOC": str(ROOT / ".ci/rustdoc-json"), "RUSTDOCFLAGS": RUSTDOC_FLAGS}
    command = ["cargo", *arguments, "--locked", "--no-deps"]
    return subprocess.check_output(command, cwd=ROOT, env=environment, text=True)


def document_crates() -> list[Json]:
    """Runs rustdoc for every published crate."""
    metadata = json.loads(cargo("metadata", "--format-version=1"))
    published = [package for package in metadata["packages"] if package["publish"] != []]
    names = [package["name"] for package in published]
    features = [
        f"{package['name']}/{feature}"
        for package in published
        if package["name"] in ADAPTERS
        for feature in package["features"]
    ]
    output = Path(metadata["target_directory"]) / "doc"
    packages = [f"--package={name}" for name in names]
    cargo("doc", "--lib", *packages, f"--features={','.join(features)}")
    return [json.loads((output / f"{name.replace('-', '_')}.json").read_text()) for name in names]


def definitions_in(crates: list[Json]) -> dict[Definition, Item]:
    """The modules, types and traits of all crates, and the functions whose names no type has."""
    definitions: dict[Definition, Item] = {}
    for crate in crates:
        for data in crate["index"].values():
            item = Item(crate, data)
            definition = item.definition_of(data["id"])
            is_shadowed = item.kind in FUNCTIONS and definition in definitions
            if definition and data["crate_id"] == 0 and not is_shadowed:
                definitions[definition] = item
    return definitions


def find_pages(crates: list[Json]) -> dict[str, Item]:
    """The items that can be reached from a crate's root without passing a hidden item."""
    definitions = definitions_in(crates)
    pending = [Item(crate, crate["index"][str(crate["root"])]) for crate in crates]
    pages: dict[str, Item] = {}
    modules: set[str] = set()
    while pending:
        item = pending.pop()
        if item.is_hidden:
            continue
        if item.kind == "use":
            local = item.crate["index"].get(str(item.inner["id"]))
            foreign = definitions.get(item.definition_of(item.inner["id"]))
            target = Item(item.crate, local) if local else foreign
            pending += [target] if target else []
            continue
        if item.kind != "module":
            name = "::".join(item.definition_of(item.data["id"]))
            pages[f"{name}()" if item.kind == "function" else name] = item
        elif item.location not in modules:
            modules.add(item.location)
            pending += item.visible(item.inner["items"])
    return pages


def field_ids(shape: Json | str) -> list[int | None]:
    """The fields of a struct or a variant."""
    if isinstance(shape, str):
        return []
    fields = next(iter(shape.values()))
    return fields["fields"] if isinstance(fields, dict) else fields


def members(item: Item) -> list[Item]:
    """What the page of `item` shows directly below it."""
    match item.kind:
        case "struct":
            return item.visible(field_ids(item.inner["kind"]) + item.inner["impls"])
        case "enum":
            return item.visible(item.inner["variants"] + item.inner["impls"])
        case "variant":
            return item.visible(field_ids(item.inner["kind"]))
        case "trait":
            return item.visible(item.inner["items"])
        case "impl" if item.inner["trait"]:
            # The signatures of the methods are checked in the trait.
            return [child for child in item.visible(item.inner["items"]) if child.kind == "assoc_type"]
        case "impl":
            return item.visible(item.inner["items"])
    return []


def named_types(signature: Any) -> Iterator[Json]:
    """Every path to a type or a trait in a part of rustdoc's output."""
    if isinstance(signature, dict):
        if "path" in signature and "id" in signature:
            yield signature
        signature = list(signature.values())
    if isinstance(signature, list):
        for part in signature:
            yield from named_types(part)


def undocumented_types(item: Item, signature: Any, pages: dict[str, Item]) -> set[str]:
    definitions = [item.definition_of(path["id"]) or ("raftlog", path["path"]) for path in named_types(signature)]
    names = {"::".join(definition) for definition in definitions if definition[0].startswith("raftlog")}
    return names - pages.keys()


def check_signatures(name: str, item: Item, pages: dict[str, Item]) -> Iterator[str]:
    is_trait_impl = item.kind == "impl" and item.inner["trait"]
    # rustdoc omits the implementations of hidden traits, and those for hidden types.
    if is_trait_impl and (item.inner["blanket_impl"] or undocumented_types(item, item.inner, pages)):
        return
    for missing in undocumented_types(item, item.inner, pages):
        if (name, missing) not in EXCEPTIONS:
            yield f"{item.location}: {name} names {missing}, which has no page"
    for member in members(item):
        member_name = f"{name}::{member.data['name']}" if member.data["name"] else name
        yield from check_signatures(member_name, member, pages)


def implements_debug(item: Item) -> bool:
    impls = [item.crate["index"][str(impl_id)]["inner"]["impl"] for impl_id in item.inner["impls"]]
    traits = [item.definition_of(impl["trait"]["id"]) for impl in impls if impl["trait"]]
    return ("core", "fmt", "Debug") in traits


def find_problems(crates: list[Json]) -> list[str]:
    pages = find_pages(crates)
    problems: set[str] = set()
    for name, item in pages.items():
        problems.update(check_signatures(name, item, pages))
        if item.kind in ("struct", "enum") and not implements_debug(item):
            problems.add(f"{item.location}: {name} does not implement Debug")
    return sorted(problems)


def main() -> int:
    problems = find_problems(document_crates())
    for problem in problems:
        print(problem)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
