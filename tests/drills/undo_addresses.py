"""Drills of `recover --address`."""

import random
import re
import subprocess
from pathlib import Path

from scene import Scene, Shape
from servers import Cluster
from servers.cluster import PORTS
from tools import Broken
from undo_history import bring_up
from undo_sources import run

MOVES = {1: ["all", "backup"], 3: ["one", "all", "backup"]}


def id_of(cluster: Cluster, node: int) -> str:
    """From the node's files, or else from its configuration."""
    info = cluster.data(node) / "info.yaml"
    if info.exists():
        return re.search(r"ID: (\d+)", info.read_text())[1]
    return next((it.read_text() for it in cluster.data(node).rglob("node-id")), f"n{node}")


def move(shape: Shape, root: Path, port: int, seed: int, what: str) -> str:
    """Gives one node or all other ports, or restores the backup of one as n4."""
    scene = Scene(shape, root, port)
    cluster, stage = scene.cluster, scene.stage
    try:
        cluster.found()
        scene.work()
        assert all(map(scene.wait_for, cluster.nodes))
        cluster.kill() if shape.is_killed else cluster.stop()
        one = random.Random(f"{seed} {shape} {what}").choice(cluster.nodes)
        moved = {"one": [one], "all": cluster.nodes, "backup": [4]}[what]
        if what == "backup":
            run(stage, "backup", cluster.path(one), "backup.tar.zst", "--compression", 0, codes=(0, 3))
            run(stage, "restore", "backup.tar.zst", cluster.path(4), codes=(0, 3))
            cluster.nodes = [4]
        cluster.port = lambda node, which=0: port + 5 * node + which + PORTS * (node in moved)
        ids = {node: "n4" if (node, shape.server) == (4, "vault") else id_of(cluster, node) for node in cluster.nodes}
        flags = [f"--address={ids[node]}={cluster.address(node, 1)}" for node in moved]
        report = run(stage, "recover", *map(cluster.path, cluster.nodes), *flags, *["--write"] * (shape.server != "dqlite"))
        for step in report["result"]["steps"]:
            if command := re.search(r": ((raftlog|dqlite) .*)", step):
                subprocess.run(command[1], shell=True, cwd=stage, capture_output=True, check=True)
        for _ in range(2):
            bring_up(cluster, cluster.nodes, "the moved cluster")
            for node in cluster.nodes:
                if not scene.wait_for(node, 20) or len(cluster.contents(node, scene.acknowledged)) < len(scene.acknowledged):
                    raise Broken(f"n{node} has lost writes")
            cluster.kill()
        members = run(stage, "inspect", cluster.path(moved[0]), codes=(0, 3))["result"]["groups"][0]["membership"]["servers"]
        if {it["id"]: it["address"] for it in members} != {ids[node]: cluster.address(node, 1) for node in cluster.nodes}:
            raise Broken(f"the members are {members}")
        return "exact"
    finally:
        cluster.kill()
