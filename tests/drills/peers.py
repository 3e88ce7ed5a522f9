"""Damages the logs of all three nodes, follows `compare`, and requires that each node serves every write."""

import argparse
import random
import shlex
import socket
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from follow_faults import files_in
from scene import Scene, Shape
from servers import EXAMPLES, SERVERS
from servers.cluster import PORTS, wait
from tools import Broken, commands_of, raftlog, used
from troubles import PAGE, overwrite


def destroy(scene: Scene, node: int, key: str) -> None:
    """Zeroes the pages of the node's log that have this write."""
    cluster = scene.cluster
    for file in files_in(cluster.data(node) / cluster.log):
        data = used(file)
        at = data.find(key.encode())
        while at >= 0:
            overwrite(file, at // PAGE * PAGE, bytes(PAGE))
            if cluster.repeats_keys:
                return
            at = data.find(key.encode(), at + 1)


def play(scene: Scene, chance: random.Random) -> str:
    cluster, keys = scene.cluster, scene.acknowledged
    scene.set_stage(scene.whole)
    # The first page of a log may have the member's id, and the last one its vote. No base replaces those.
    places = [int(len(keys) * (start + chance.random() / 10)) for start in (0.3, 0.45, 0.6)]
    for node, place in zip(cluster.nodes, chance.sample(places, 3), strict=True):
        destroy(scene, node, keys[place])
    paths = [cluster.path(node) for node in cluster.nodes]
    commands = commands_of(raftlog(scene.stage, "compare", *paths))
    repairs = [it for it in commands if it.startswith("raftlog repair ")]
    if not repairs and not scene.shape.is_trimmed:
        raise Broken(f"`compare` prints no repair: {commands}")
    taken = 0
    # Damage that a snapshot covers needs no base.
    for command in [*repairs, *(f"raftlog repair {it} --in-place" for it in paths)]:
        report = raftlog(scene.stage, *shlex.split(command)[1:])
        if report["exit_code"] not in (0, 3):
            raise Broken(f"`{command}` fails: {report.get('error') or report['findings']}")
        taken += sum(base["entries"] for base in (report["result"] or {}).get("bases", []))
    if not (cluster.start_all(cluster.nodes) and cluster.takes_writes(1, 60)):
        raise Broken(f"the cluster does not work: {[cluster.last_words(it) for it in cluster.nodes]}")
    for node in cluster.nodes:
        if not wait(lambda node=node: len(cluster.contents(node, keys)) == len(keys), 30):
            raise Broken(f"node {node} serves {len(cluster.contents(node, keys))} of {len(keys)} writes")
    return f"{len(repairs)} repairs took {taken} entries, and each node serves all {len(keys)} writes"


def drill(scene: Scene, rounds: int) -> bool:
    """Whether all rounds have passed."""
    try:
        # Another program on one of the ports must not get the requests of the drill.
        for number in range(PORTS):
            socket.create_server(("127.0.0.1", scene.cluster.first_port + number)).close()
        scene.cluster.found()
        scene.write_surely(100)
        scene.live_on()
        for number in range(rounds):
            print(f"{scene.shape}: {play(scene, random.Random(f'{scene.shape} {number}'))}\n", end="", flush=True)
        return True
    except Broken as broken:
        print(f"{scene.shape}: BROKEN: {broken}", flush=True)
        return False
    finally:
        scene.cluster.kill()


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--servers", nargs="+", default=["consul", "etcd-3.4", "dqlite", "kv-redb", "kv-fastlog"])
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--trimmed", action="store_true", help="let the servers take snapshots and trim their logs")
    parser.add_argument("--port", type=int, default=21350, help=f"the first port; each server takes {PORTS}")
    options = parser.parse_args()
    shapes = []
    for server in options.servers:
        if (SERVERS | EXAMPLES)[server].is_installed():
            shapes.append(Shape(server, 3, is_trimmed=options.trimmed))
        else:
            print(f"skipped: {server} is not installed; tests/drills/README.md says where it comes from")
    with tempfile.TemporaryDirectory() as temporary, ThreadPoolExecutor() as pool:
        scenes = [Scene(it, Path(temporary, it.server), options.port + PORTS * at) for at, it in enumerate(shapes)]
        return not all(list(pool.map(lambda scene: drill(scene, options.rounds), scenes)))


if __name__ == "__main__":
    sys.exit(main())
