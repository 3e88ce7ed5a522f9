"""Moves a cluster on raft-rs to FastLog and back, with each style of its store and each way to convert it."""

import json
import random
import shutil
import sys
from pathlib import Path

from application import Failed, Shelf, confirmed, run_seeds

STYLES = ("meta", "mark", "tables", "bytes")
CONVERSIONS = ("migrate", "import_redb", "import_from")
REFUSED = 12


def restore_own_backup(cluster: Shelf, node: int) -> None:
    cluster.raftlog(f"verify n{node}")
    cluster.raftlog(f"backup n{node} n{node}.tar.gz")
    shutil.rmtree(cluster.root / f"n{node}")
    (cluster.root / f"n{node}").mkdir()
    cluster.raftlog(f"restore n{node}.tar.gz n{node} --in-place")


def stored(cluster: Shelf, node: int, **settings: object) -> dict:
    """What the application reads from the log of a stopped node."""
    state = json.loads(cluster.run(cluster.arguments(node, show=1, **settings)))
    return {name: state[name] for name in ("hard", "voters", "learners", "last", "last_term")}


def convert(cluster: Shelf, node: int, conversion: str) -> None:
    before = stored(cluster, node)
    if conversion == "migrate":
        split = f"--other-tables-to n{node}/state.redb" if cluster.settings["sm"] == "shared" else ""
        cluster.raftlog(f"migrate n{node} --in-place {split}")
    cluster.own_settings[node]["log"] = "direct" if conversion == "import_redb" else "import"
    if stored(cluster, node) != before:
        raise Failed(f"the conversion has changed node {node}")


def roll_back(cluster: Shelf, node: int) -> str:
    """Returns the rollback that has worked."""
    before = stored(cluster, node)
    forecast = cluster.raftlog(f"inspect n{node}")["result"]["rollback"]
    join = f"--other-tables-from n{node}/state.redb" if cluster.settings["sm"] == "shared" else ""
    report = cluster.raftlog(f"migrate n{node} --to redb --in-place {join}", (0, REFUSED))
    if report["error"]:
        if not forecast["reasons"]:
            raise Failed(f"inspect has promised the rollback of node {node}")
        if "export_to" not in json.dumps(report):
            raise Failed(f"the refusal for node {node} does not name export_to")
        cluster.run(cluster.arguments(node, log="export"))
    cluster.own_settings[node]["log"] = "redb"
    cluster.raftlog(f"verify n{node}")
    if stored(cluster, node) != before:
        raise Failed(f"the rollback has changed node {node}")
    return "export_to" if report["error"] else "migrate"


def trial(root: Path, seed: int) -> list[str]:
    draw = random.Random(seed)
    style = STYLES[seed % len(STYLES)]
    conversion = CONVERSIONS[seed % len(CONVERSIONS)]
    machine = draw.choice(("mem", "file", "shared"))
    # `import_redb` needs a file for the key `first_index`.
    if conversion == "import_redb" and style == "bytes":
        machine = "shared"
    settings = {
        "style": style,
        "sm": machine,
        "snap": "stored" if machine == "mem" else draw.choice(("stored", "made")),
        "keep": draw.choice((0, 8)),
        "boot": draw.choice(("conf", "snap")),
    }
    with Shelf(root, voters=1, every=20, log="redb", **settings) as cluster:
        cluster.start(1)
        cluster.write(draw.choice((1, 30)))
        cluster.add_learner(2)
        cluster.write(draw.choice((0, 5, 45)))
        cluster.judge()
        cluster.kill(1, 2)
        if conversion == "import_redb" and style in ("tables", "bytes"):
            (root / "raft.layout").write_text(confirmed(cluster.run(["raftlog", "inspect", "n1", "--layout"], (0, 3))))
            cluster.settings["layout"] = "raft.layout"
        for node in (1, 2):
            restore_own_backup(cluster, node)
            convert(cluster, node, conversion)
            cluster.start(node)

        cluster.write(draw.randrange(20, 40))
        cluster.add_learner(3, log=cluster.own_settings[1]["log"])
        cluster.promote(2, 3)
        cluster.write(draw.randrange(1, 40))
        cluster.judge()
        cluster.kill(1, 2, 3)
        rollbacks = [roll_back(cluster, node) for node in (1, 2, 3)]

        for node in (1, 2, 3):
            cluster.start(node)
        # The leader of a new follower reads its log from the start.
        cluster.add_learner(4)
        cluster.judge()
    return [f"nodes with {conversion}, and back with {rollback}" for rollback in rollbacks]


if __name__ == "__main__":
    sys.exit(run_seeds(__doc__, trial))
