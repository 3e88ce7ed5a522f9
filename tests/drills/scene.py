"""A cluster with a past, from whose files many drills begin."""

import base64
import json
import re
import shutil
import signal
import subprocess
import threading
from dataclasses import dataclass
from pathlib import Path

from servers import EXAMPLES, SERVERS
from servers.cluster import wait
from tools import copy, raftlog


@dataclass(frozen=True)
class Shape:
    server: str
    size: int
    past: str = "plain"
    is_trimmed: bool = False
    is_killed: bool = True

    def __str__(self) -> str:
        log, end = "trimmed" if self.is_trimmed else "young", "killed" if self.is_killed else "stopped"
        return f"{self.server} {self.size} {self.past} {log} {end}"


class Scene:
    """Below its root, servers run in `stage`. `whole` is what they left, and `older` an earlier copy of node 1."""

    def __init__(self, shape: Shape, root: Path, port: int) -> None:
        self.shape, self.root = shape, root
        self.stage, self.whole, self.older = root / "stage", root / "whole", root / "older"
        self.stage.mkdir(parents=True)
        self.cluster = (SERVERS | EXAMPLES)[shape.server](self.stage, port, shape.size, shape.is_trimmed)
        self.acknowledged: list[str] = []
        self.index_of: dict[str, int] = {}
        self.backup_end = 0
        # The voters and learners that `whole` has. A recovery changes those of the cluster.
        self.members: tuple[list[int], list[int]] = ([], [])

    @property
    def is_alone(self) -> bool:
        return self.cluster.voters == [1]

    def write(self, count: int) -> bool:
        node = next(filter(self.cluster.is_alive, self.cluster.voters), 1)
        for _ in range(count):
            key = f"key{len(self.acknowledged):04}x"
            if not self.cluster.put(node, key):
                return False
            self.acknowledged.append(key)
        return True

    def write_surely(self, count: int) -> None:
        goal = len(self.acknowledged) + count
        assert wait(lambda: self.write(goal - len(self.acknowledged)), 120), "the cluster takes no writes"

    def wait_for(self, node: int, seconds: float = 90) -> bool:
        """Whether the node gets the newest write."""
        cluster = self.cluster
        return wait(lambda: not cluster.is_alive(node) or cluster.has(node, self.acknowledged[-1]), seconds) and cluster.is_alive(node)

    def live_on(self) -> None:
        """Writes to the cluster, takes a backup of node 1 halfway, and ends all servers."""
        cluster = self.cluster
        self.work()
        assert all(map(self.wait_for, cluster.nodes)), "a member does not follow"
        cluster.signal(signal.SIGSTOP)
        self.older.mkdir()
        copy(self.stage / "n1", self.older)
        cluster.signal(signal.SIGCONT)
        self.work()
        if self.shape.is_killed:
            self.kill_under_load()
        else:
            cluster.stop()
        self.members = (cluster.nodes[:], cluster.learners[:])
        self.stage.rename(self.whole)
        raftlog(self.older, "backup", cluster.path(1), "../backup.tar.gz")
        self.backup_end = raftlog(self.older, "inspect", cluster.path(1))["result"]["groups"][0]["last_index"] or 0
        self.find_indexes()

    def work(self) -> None:
        self.write_surely(60)
        if self.cluster.is_trimmed:
            self.cluster.snapshot()
        self.write_surely(5)

    def kill_under_load(self) -> None:
        goal = len(self.acknowledged) + 15
        load = threading.Thread(target=self.write, args=[25])
        load.start()
        while len(self.acknowledged) < goal and load.is_alive():
            load.join(0.001)
        self.cluster.kill()
        load.join()

    def find_indexes(self) -> None:
        """Notes the entry of each write. One that is in no log any more gets the lowest possible index."""
        cluster = self.cluster
        self.index_of = dict(cluster.index_of)
        for path in [self.older / cluster.path(1), *(self.whole / cluster.path(node) for node in cluster.nodes)]:
            command = ["raftlog", "inspect", path, "--entries", "--payload", "base64", "--json"]
            lines = subprocess.run(command, capture_output=True, check=False).stdout.splitlines()
            for entry in filter(lambda line: line["type"] == "entry", map(json.loads, lines)):
                payload = base64.b64decode(entry.get("data_b64") or "")
                for key in re.findall(rb"key\d{4}x", payload):
                    if not (cluster.repeats_keys and key.decode() in self.index_of):
                        self.index_of[key.decode()] = entry["index"]
        assert self.index_of, "no write is in any log"
        # A restore begins a new log. The writes from before it come before all of its entries.
        lowest = 0
        for key in self.acknowledged:
            lowest = self.index_of.setdefault(key, lowest)
            lowest += lowest > 0

    def set_stage(self, source: Path) -> None:
        self.cluster.kill()
        self.cluster.nodes, self.cluster.learners = (it[:] for it in self.members)
        shutil.rmtree(self.stage, ignore_errors=True)
        copy(source, self.stage)

    def missing(self) -> list[str]:
        """The acknowledged writes that node 1 does not serve. A node that takes no write serves none."""
        if not self.cluster.takes_writes(1):
            return self.acknowledged
        self.wait_for(1, 2 if self.is_alone else 20)
        served = self.cluster.contents(1, self.acknowledged)
        return [key for key in self.acknowledged if key not in served]
