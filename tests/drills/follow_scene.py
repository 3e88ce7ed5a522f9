"""The three nodes from whose files the rescues of a cluster begin, the damage to them, and what they can still prove."""

import random
import shutil
import signal
from dataclasses import dataclass
from pathlib import Path

from follow_faults import files_in, newest_log_file, spoil, state_files, zero_write
from scene import Scene, Shape
from tools import copy, raftlog, used
from troubles import PAGE, overwrite

LAG = 20


@dataclass(frozen=True)
class Extent:
    """What an undamaged node has."""

    entries: range
    # The last entry whose effect its snapshot or its store has.
    state: int


@dataclass(frozen=True)
class Moment:
    """The files of all nodes at one time."""

    files: Path
    acknowledged: list[str]
    extents: dict[int, Extent]


def entries_of(group: dict) -> range:
    return range(group["first_index"], group["last_index"] + 1) if group["last_index"] and group["first_index"] is not None else range(0)


def extent_of(directory: Path, path: str) -> Extent:
    group = raftlog(directory, "inspect", path)["result"]["groups"][0]
    entries = entries_of(group)
    return Extent(entries, max(entries.start - 1, 0))


class ClusterScene(Scene):
    """In the moment `level` all nodes have every write. In `lagging`, node 1 was down during the last writes."""

    def __init__(self, shape: Shape, root: Path, port: int) -> None:
        super().__init__(shape, root, port)
        self.moments: dict[str, Moment] = {}

    def live_on(self) -> None:
        cluster = self.cluster
        self.work()
        backup = self.capture(self.older)
        self.backup_end = backup.extents[1].entries[-1]
        raftlog(self.older, "backup", cluster.path(1), "../backup.tar.gz")
        self.work()
        self.moments["level"] = self.capture(self.root / "level")
        cluster.kill(1)
        self.write_surely(LAG)
        self.moments["lagging"] = self.capture(self.whole)
        cluster.kill()
        self.members = (cluster.nodes[:], [])
        self.find_indexes()
        # The index of a write that is in no log any more is only a lower bound.
        for key in self.acknowledged[len(backup.acknowledged) :]:
            self.index_of[key] = max(self.index_of[key], self.backup_end + 1)

    def capture(self, target: Path) -> Moment:
        cluster = self.cluster
        # A node stores its commit index only with a later entry.
        assert cluster.takes_writes(2) and cluster.takes_writes(2), cluster.last_words(2)
        assert all(map(self.wait_for, filter(cluster.is_alive, cluster.nodes))), "a member does not follow"
        cluster.signal(signal.SIGSTOP)
        copy(self.stage, target)
        cluster.signal(signal.SIGCONT)
        return Moment(target, self.acknowledged[:], {node: extent_of(target, cluster.path(node)) for node in cluster.nodes})


class Damage:
    """The faults of one run."""

    def __init__(self, scene: Scene, chance: random.Random) -> None:
        self.scene = scene
        self.chance = chance
        # The nodes with a damaged log, and those with a damaged snapshot or store.
        self.logs: set[int] = set()
        self.states: set[int] = set()

    def cause(self, node: int, fault: str) -> str:
        scene = self.scene
        log = scene.cluster.data(node) / scene.cluster.log
        if fault == "state" and (files := state_files(scene, node)):
            self.states.add(node)
            # A server falls back on an older snapshot, so each large file is damaged.
            large = [file for file in files if len(used(file)) > PAGE] or files
            return ", ".join(spoil(scene, self.chance.choice(["zeroed", "zeroed", "cut"]), file, self.chance, node) for file in large)
        self.logs.add(node)
        if scene.shape.server.startswith("raft-rs"):
            # Its snapshot is in its log.
            self.states.add(node)
        if fault == "missing-log":
            return spoil(scene, "deleted", log, self.chance, node)
        if fault in ("empty-log", "blank-log", "first-pages"):
            for file in files_in(log):
                overwrite(file, 0, bytes(2 * PAGE if fault == "first-pages" else len(used(file))))
                if fault == "empty-log":
                    file.write_bytes(b"")
            return fault
        if fault == "cut":
            return spoil(scene, "cut", newest_log_file(scene, node), self.chance, node)
        if fault == "zeroed":
            return spoil(scene, "zeroed", self.chance.choice(files_in(log)), self.chance, node)
        file = newest_log_file(scene, node)
        data = used(file)
        keys = [key for key in scene.acknowledged if key.encode() in data] or ["probe"]
        return zero_write(file, keys[-1] if fault == "tail" else self.chance.choice(keys))

    def provable_end(self, moment: Moment, has_backup: bool) -> int:
        """The entry up to which an intact state and the intact entries of all nodes lead without a hole."""
        scene = self.scene
        end = scene.backup_end if has_backup else 0
        entries: set[int] = set()
        for node, extent in moment.extents.items():
            entries.update(salvageable(scene, node) if node in self.logs else extent.entries)
            if node not in self.states:
                end = max(end, extent.state)
        while end + 1 in entries:
            end += 1
        return end


def salvageable(scene: Scene, node: int) -> set[int]:
    """What `repair --out` verifies in this log alone, which does not depend on any plan."""
    folder = scene.stage / "salvaged"
    folder.mkdir()
    result = raftlog(scene.stage, "repair", scene.cluster.path(node), "--out", "salvaged/log")["result"]
    shutil.rmtree(folder)
    if not result or not result["groups"] or result["unproven"]:
        return set()
    group = result["groups"][0]
    return set(entries_of(group)).difference(*(range(hole["first"], hole["last"] + 1) for hole in group["holes"]))
