"""Takes a sharded database through a conversion, splits, moves, a restore, lost nodes and the rollback,
and follows the printed steps. The application in tests/helpers/ranges judges."""

import json
import random
import re
import shutil
import sys
from pathlib import Path

from application import Cluster, Failed, confirmed, run_seeds

NODES = (1, 2, 3, 4, 5)
STYLES = ("tuple", "tables", "bytes", "meta")
STYLES_WITH_TABLES_FOR_EACH_GROUP = ("tables", "meta")
CONVERSIONS = ("migrate", "import_redb", "import_groups_from")
LAYOUT = "raft.layout"
WARNING = 3
REFUSED = 12


def directories(nodes: tuple[int, ...] | list[int]) -> str:
    return " ".join(f"n{node}" for node in nodes)


def nodes_named_in(text: str) -> list[int]:
    return [int(number) for number in re.findall(r"\bn(\d)\b", text)]


class Ranges(Cluster):
    """All nodes run in one process, which ends after a given number of steps."""

    program = "ranges"

    def __init__(self, root: Path, draw: random.Random, **settings: object) -> None:
        super().__init__(root, **settings)
        self.draw = draw
        self.on_fastlog: set[int] = set()
        self.lost_writes: set[int] = set()
        self.never_on_redb: set[int] = set()
        # Converted nodes with only such purge marks as (5, 5), which do not show where the index is.
        self.with_unordered_marks: set[int] = set()

    def call(self, command: str, codes: tuple[int, ...] = (0,), **more: object) -> str:
        fast = ",".join(map(str, sorted(self.on_fastlog)))
        settings = self.settings | {"fast": fast, "seed": self.draw.randrange(1 << 30)} | more
        return self.run([self.program, command, ".", *(f"{name}={value}" for name, value in settings.items())], codes)

    def work(self, steps: int, **more: object) -> None:
        """Replicas may lag at the end."""
        self.call("run", steps=steps, judge=0, end=self.draw.choice(("open", "kill")), **more)

    def replicas(self, node: int) -> list[dict]:
        """What the application reads from the files of a stopped node."""
        return [json.loads(line) for line in self.call("state", node=node, still=1).splitlines()]

    def settle(self, running: list[int]) -> dict:
        """Runs only these nodes until they have caught up. Returns the judge's verdict."""
        absent = ",".join(str(node) for node in NODES if node not in running)
        return json.loads(self.call("run", (0, 1), absent=absent, judge=0) or "null") or {}

    def require_all_writes(self, groups_without_copy: frozenset[int] = frozenset()) -> None:
        verdict = self.settle(list(NODES))
        if not verdict:
            raise Failed("the application does not start")
        if lost := set(verdict["lost"]) - self.lost_writes:
            raise Failed(f"acknowledged writes are lost: {sorted(lost)}")
        if faulty := set(verdict["leaderless"] + verdict["differing"]) - groups_without_copy:
            raise Failed(f"these groups have no leader, or their replicas differ: {sorted(faulty)}")

    def empty(self, node: int) -> None:
        print(f"# node {node} is emptied", file=self.transcript)
        shutil.rmtree(self.root / f"n{node}")
        (self.root / f"n{node}").mkdir()


def shows_keys(cluster: Ranges, node: int) -> bool:
    """Keys of plain bytes show their structure only if two groups have entries. Otherwise raftlog asks for a layout."""
    return sum(replica["first"] <= replica["last"] for replica in cluster.replicas(node)) >= 2


def check_healthy(cluster: Ranges) -> None:
    cluster.raftlog(f"verify {directories(NODES)}")
    cluster.raftlog(f"compare {directories(NODES)}")


def convert(cluster: Ranges, node: int, conversion: str) -> None:
    before = cluster.replicas(node)
    if conversion in ("import_groups_from", "migrate") and all(replica["first"] - 1 == replica["base_term"] for replica in before):
        cluster.with_unordered_marks.add(node)
    if conversion == "migrate":
        cluster.raftlog(f"migrate n{node} --to fastlog --in-place --other-tables-to n{node}/state.redb", (0, WARNING))
    cluster.on_fastlog.add(node)
    if cluster.replicas(node) != before:
        raise Failed(f"the conversion has changed node {node}")


def start_in_order(cluster: Ranges, steps: list[str]) -> None:
    """Starts the nodes in the order in which the steps name them, and lets each start take effect."""
    if any("move aside" in step or "move the old data aside" in step for step in steps):
        raise Failed("a step empties a node")
    starts = [step for step in steps if re.match(r"(then )?start ", step)]
    unnamed = [node for node in NODES if node not in nodes_named_in(" ".join(starts))]
    running: list[int] = []
    for step in starts:
        if "keep the running nodes from creating" in steps[steps.index(step) - 1]:
            cluster.settings["votes"] = 0
        named = nodes_named_in(step)
        if more := re.search(r"and (\d) of the empty nodes", step):
            named += [unnamed.pop() for _ in range(int(more[1]))]
        waves = [[node] for node in named + unnamed] if "one at a time" in step else [named]
        for wave in waves:
            running += wave
            cluster.settle(running)
    cluster.settings["votes"] = 1


def restore_older_backup(cluster: Ranges) -> None:
    node = cluster.draw.choice(NODES)
    cluster.raftlog(f"backup n{node} backup.tar")
    cluster.work(4)
    # Otherwise the node may be one of only two that have a write, and the judge cannot tell.
    cluster.require_all_writes()
    cluster.empty(node)
    cluster.raftlog(f"restore backup.tar n{node} --in-place", (0, WARNING))
    report = cluster.raftlog(f"compare {directories(NODES)}", (0, WARNING))
    start_in_order(cluster, [step["say"] or "" for step in report.get("next", [])])
    cluster.require_all_writes()


def lose_nodes(cluster: Ranges, count: int) -> bool:
    """Returns whether `recover` has found a plan."""
    lost = cluster.draw.sample(NODES, count)
    survivors = [node for node in NODES if node not in lost]
    replicas = {node: cluster.replicas(node) for node in NODES}
    surviving_writes = {write for node in survivors for replica in replicas[node] for write in replica["writes"]}
    for node in lost:
        cluster.empty(node)
        cluster.never_on_redb.add(node)

    cluster.raftlog(f"compare {directories(survivors)}", (0, WARNING))
    report = cluster.raftlog(f"recover {directories(survivors)}", (0, WARNING, REFUSED))
    if report["error"]:
        if count == 1:
            raise Failed(f"recover has refused after the loss of one node: {report['error']['message']}")
        return False
    result = report["result"]
    # A write may be lost only in a group that was named, and only if no survivor had applied it.
    announced = {int(group) for group in result.get("groups_without_quorum", [])}
    without_copy = frozenset(int(group) for group in result.get("groups_without_copy", []))
    # Every plan announces the loss of the groups that lived only on lost nodes.
    known = {replica["group"] for node in survivors for replica in replicas[node]}
    without_copy |= {replica["group"] for node in lost for replica in replicas[node]} - known
    for node in lost:
        for replica in replicas[node]:
            if replica["group"] in announced | without_copy:
                cluster.lost_writes |= set(replica["writes"]) - surviving_writes
    start_in_order(cluster, result["steps"])
    cluster.require_all_writes(without_copy)
    return True


def roll_back(cluster: Ranges, node: int) -> str:
    """Returns the rollback that has worked."""
    before = cluster.replicas(node)
    forecast = cluster.raftlog(f"inspect n{node}")["result"]["rollback"]
    is_promised = bool(forecast) and forecast["route"] == "migrate" and not forecast["reasons"]
    command = f"migrate n{node} --to redb --in-place --other-tables-from n{node}/state.redb"
    report = cluster.raftlog(command, (0, WARNING, REFUSED))
    rollback = "migrate"
    if report["error"]:
        if is_promised:
            raise Failed(f"inspect has promised the rollback of node {node}")
        if cluster.settings["style"] not in STYLES_WITH_TABLES_FOR_EACH_GROUP or node in cluster.with_unordered_marks:
            cluster.call("export", node=node)
            rollback = "export_groups_to"
        elif node in cluster.never_on_redb and cluster.settings["how"] == "from":
            # Neither the application nor a file of this node has ever named the tables.
            cluster.raftlog(f"{command} --redb-layout {LAYOUT}", (0, WARNING))
            rollback = "migrate and the layout of another node"
        else:
            raise Failed(f"the rollback of node {node} is refused, although each group has its tables")
    else:
        # After a warning, the FastLog may have the only copy of a snapshot.
        cluster.raftlog(f"discard n{node} --dry-run", (0, REFUSED) if report["exit_code"] == WARNING else (0,))
    cluster.on_fastlog.remove(node)
    if cluster.replicas(node) != before:
        raise Failed(f"the rollback has changed node {node}")
    return rollback


def trial(root: Path, seed: int) -> list[str]:
    draw = random.Random(seed)
    style = STYLES[seed % len(STYLES)]
    conversion = CONVERSIONS[seed % len(CONVERSIONS)]
    settings = {
        "style": style,
        "how": "from" if conversion == "import_groups_from" else "redb",
        "ids": draw.choice(("node", "peer", "replica")),
        "idfile": draw.choice((0, 1)),
        "gc": draw.choice((0, 1, 1)),
        "votes": 1,
        "keep": 4,
    }
    with Ranges(root, draw, **settings) as cluster:
        cluster.work(5, groups=12)
        while style == "bytes" and not all(shows_keys(cluster, node) for node in NODES):
            cluster.work(1)
        check_healthy(cluster)
        (root / LAYOUT).write_text(confirmed(cluster.run(["raftlog", "inspect", "n1", "--layout"], (0, WARNING))))
        for node in NODES:
            convert(cluster, node, conversion)
        cluster.work(10)
        check_healthy(cluster)

        restore_older_backup(cluster)
        cluster.work(3)
        count = draw.choice((3, 4) if seed % 5 == 4 else (1, 2))
        if not lose_nodes(cluster, count):
            return ["refusals of recover"]
        outcomes = [f"recoveries from the loss of {count} of 5 nodes"]
        # A node may now be left without any group.
        if count > 2:
            return outcomes

        rollbacks = [roll_back(cluster, node) for node in NODES]
        cluster.require_all_writes()
    return outcomes + [f"nodes in the style {style}, back with {rollback}" for rollback in rollbacks]


if __name__ == "__main__":
    sys.exit(run_seeds(__doc__, trial))
