#!/usr/bin/env python3
"""Nodes that earlier releases have moved to FastLog.

As a script, this writes the fixture of one release:

    RAFTLOG_SCRIPTS=CHECKOUT/packaging/scripts python3 tests/drills/lifecycle_releases.py 0.5.0

The PATH must have that release's raftlog, and a kvnode that was built with that release's adapters.
"""

import contextlib
import itertools
import json
import shutil
import sys
import tarfile
import tempfile
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path

from lifecycle_node import DEAD_END, Data, Node, Shape, Shell, Violation
from lifecycle_routes import (
    REPOSITORY,
    Route,
    adapter,
    in_place,
    runbook,
    script,
    side_by_side,
    take,
)

FIXTURES = REPOSITORY / "fixtures/released"


def unpack(directory: Path) -> list[Path]:
    """Returns one folder for each node, alternating between the releases."""
    for fixture in FIXTURES.glob("lifecycle-*.tar.xz"):
        with tarfile.open(fixture) as archive:
            archive.extractall(directory, filter="data")
    return sorted(directory.glob("*/*"), key=lambda folder: (folder.name, folder.parent))


def load(folder: Path, shell: Shell) -> Node:
    facts = json.loads((folder / "node.json").read_text())
    shell.note(f"release {folder.parent.name} wrote this node: {folder.name}")
    shell.counts[f"nodes of {folder.parent.name}"] += 1
    shell.serial = facts["serial"]
    node = Node(shell, Shape(**facts["shape"]), on_fastlog=True, acknowledged=Data(frozenset(facts["keys"]), facts["cluster_id"]))
    shutil.copytree(folder / "node", node.directory, symlinks=True)
    if node.shape.mode == "open" and node.has_redb_log():
        step = shell.raftlog("verify", node.directory, "--before-start").hint("--in-place")
        if not step or not shell.raftlog(*step).succeeded:
            raise Violation(DEAD_END, "the upgrade step does not retire the redb file")
    return node


def histories() -> Iterator[tuple[Route | None, Shape]]:
    """A node without a route is born on FastLog."""
    routes = [
        (adapter, "import-from"),
        (adapter, "import-redb"),
        (side_by_side, "import-redb"),
        (side_by_side, "open"),
        (in_place, "import-from"),
        (script, "import-redb"),
        (runbook, "open"),
        (None, "import-from"),
        (None, "open"),
    ]
    places = itertools.cycle(["default", "default", "default", "other-name"])
    for number, (route, mode) in enumerate(routes):
        cluster_id = "own-table" if route is adapter else "beside-vote"
        if mode == "import-redb":
            cluster_id = "nowhere"
        yield route, Shape("openraft", mode, "shared", "own-table", place=next(places))
        yield route, Shape("openraft", mode, "separate", cluster_id, number % 3 == 1, next(places))
        yield route, Shape("raft-rs", mode, "memory" if number % 2 else "shared", place=next(places))


def write_node(route: Route | None, shape: Shape, folder: Path) -> None:
    node = Node(Shell(), shape, on_fastlog=route is None)
    node.work(purge=True)
    if route and not take(route, node):
        print(f"{folder.name} is left out, because the release refuses:", *node.shell.trace[1:], sep="\n")
        return
    node.work(purge=True)
    shutil.copytree(node.directory, folder / "node", symlinks=True)
    data = node.acknowledged
    facts = {"shape": asdict(shape), "keys": sorted(data.keys), "cluster_id": data.cluster_id, "serial": node.shell.serial}
    (folder / "node.json").write_text(json.dumps(facts))


def main(release: str) -> None:
    with tempfile.TemporaryDirectory() as nodes:
        for route, shape in histories():
            name = f"{route.__name__ if route else 'born'}-{shape.mode}-{shape.library}-{shape.machine}"
            with tempfile.TemporaryDirectory() as directory, contextlib.chdir(directory):
                try:
                    write_node(route, shape, Path(nodes, name))
                except Violation as violation:
                    print(f"{name} is left out, because of a {violation.kind}: {violation}")
        with tarfile.open(FIXTURES / f"lifecycle-{release}.tar.xz", "w:xz") as archive:
            archive.add(nodes, release)


if __name__ == "__main__":
    main(sys.argv[1])
