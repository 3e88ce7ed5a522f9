"""Drills of `rewind --before` and `--until`."""

import random
import shutil
import time

from scene import Shape
from tools import Broken
from undo_clients import client_of
from undo_history import History, bring_up, state_after
from undo_sources import Source, base_flags, can_reach, run, source_of, stamps

BASES = [["new backup"], ["new saved"], [], ["old saved", "new backup"], ["old backup", "new backup"], ["old backup"], ["old saved"]]


def member_flags(history: History, node: int) -> list[str]:
    """No file of these servers says which of several members a node is."""
    return ["--member", f"n{node}"] * (history.shape.server in ("vault", "dkron") and history.shape.size > 1)


class Rewind:
    """`write` makes the copy, and `judge` starts the server on it when the cluster is down."""

    def __init__(self, history: History, number: int) -> None:
        self.history, self.number, self.random = history, number, random.Random(history.random.random())
        self.node = self.random.choice(history.cluster.nodes)
        choices = [it for it in BASES if set(it) <= set(history.bases)]
        self.bases = choices[number % len(choices)]
        self.how = self.random.choice(["directory", "directory", "live", "backup"])
        self.copy = history.copy(f"copy{number}")
        self.kept, self.is_of_base = 0, False
        self.report: dict = {}
        self.cut: list[object] = []

    def __str__(self) -> str:
        return f"rewind {self.how} n{self.node} {' '.join(map(str, self.cut))}, base: {', '.join(self.bases) or 'none'}"

    def write(self) -> None:
        history, live = self.history, ["--live"] * (self.how == "live")
        path = directory = history.cluster.data(self.node)
        if self.how == "backup":
            path = self.copy.root / "node.tar.zst"
            run(history.root, "backup", directory, path, "--compression", 0, codes=(0, 3))
        node, bases = source_of(self.node, directory, path, *live), [history.bases[it] for it in self.bases]

        def is_reachable(kept: int) -> bool:
            return can_reach(history.writes[kept - 1].index, node, bases, history.floor)

        # Most drills are to end in a start, and a third of them just before the accident.
        counts = range(history.begin + 1, len(history.writes))
        counts = self.random.random() < 0.85 and list(filter(is_reachable, counts)) or counts
        is_at_accident = history.accident in counts and (self.number == 0 or self.random.random() < 0.35)
        self.kept = history.accident if is_at_accident else self.random.choice(counts)
        self.cut = ["--before", history.writes[self.kept - 1].index + 1]
        if self.kept == history.accident and history.time and self.random.random() < 0.7:
            self.cut = ["--until", time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(history.time))]
        flags = [*self.cut, *live, *member_flags(history, self.node), *base_flags(bases)]
        sources = [it.path for it in bases] + [path] * (not live)
        before, files = stamps(sources), set(self.copy.root.iterdir())
        dry = run(history.root, "rewind", path, *flags, "--dry-run", codes=(0, 12))
        expected_code = dry["code"]
        if expected_code == 12 and is_reachable(self.kept):
            # Across a gap nothing shows that a backup is of this history, but it can be rewound itself.
            named = next((it for it in bases if f"rewind {it.path}" in str(dry["error"])), None)
            if not named or named.entries.stop > node.entries.start:
                raise Broken(f"a state and its entries can be had, but: {dry['error']['message']}")
            path, self.node, self.is_of_base = named.path, named.node, True
            # raftlog warns of a rewind point that leaves nothing out.
            expected_code = 3 if self.cut == ["--before", named.entries.stop] else 0
            flags = [*self.cut, *member_flags(history, self.node), *base_flags(bases[: bases.index(named)])]
        self.report = run(history.root, "rewind", path, *flags, "--out", self.copy.data(self.node), codes=(expected_code,))
        if stamps(sources) != before:
            raise Broken("a source was written")
        if set(self.copy.root.iterdir()) - files != (set() if expected_code == 12 else {self.copy.data(self.node)}):
            raise Broken("something else than the target was written")

    def judge(self) -> str:
        if self.report["code"] == 12:
            print(f"    {self.report['error']['message']}")
            return "refused"
        history, copy, node = self.history, self.copy, self.node
        left_out = {key.rsplit("/")[-1] for it in self.report["result"]["left_out"] for key in it["keys"]}
        unlisted = {it.key for it in history.writes[self.kept :]} - left_out
        if unlisted and self.kept >= history.accident and not self.is_of_base:
            raise Broken(f"not listed as left out: {sorted(unlisted)}")
        run(history.root, "verify", copy.data(node))
        expected, client = state_after(history.writes[: self.kept]), client_of(copy, node)
        bring_up(copy, [node], "the copy")
        client.expect(expected, "on the copy")
        client.change("key-later", "later")
        copy.kill() if self.random.random() < 0.5 else copy.stop()
        bring_up(copy, [node], "after a restart, the copy")
        client.expect(expected | {"key-later": "later"}, "after a restart")
        copy.kill()
        shutil.rmtree(copy.root)
        return "exact"


def strangers(history: History) -> dict[str, Source]:
    """Bases of another cluster with the same names and addresses, and those from before a restore that began a new log."""
    shape = Shape(history.shape.server, history.shape.size)
    twin = History(shape, history.root / "twin", history.cluster.first_port, str(history.random.random()))
    history.copies.append(twin.cluster)
    # The twin of a plain cluster has its node's id too.
    for file in history.cluster.data(1).rglob("node-id") if history.shape.past == "plain" else []:
        same = twin.cluster.root / file.relative_to(history.cluster.root)
        same.parent.mkdir(parents=True)
        shutil.copy(file, same)
    twin.found()
    twin.work(30, 40)
    twin.take_bases("twin")
    twin.kill()
    return twin.bases | {name: it for name, it in history.bases.items() if name.startswith("former") and history.is_etcd}


def refuse(history: History, base: Source) -> str:
    """The cut lies so that this base has the newest state before it."""
    flags = ["--before", max(base.entries.stop, *base.states) + 3, "--base", base.path, *member_flags(history, 1)]
    out = history.root / f"from-{base.path.name}"
    report = run(history.root, "rewind", history.cluster.data(1), *flags, "--out", out, codes=(12,))
    print(f"    {report['error']['message']}")
    if out.exists():
        raise Broken("the target was written")
    return "refused"
