"""A cluster that has had an accident, with its state after every write and the backups that were taken on the way."""

import copy
import json
import math
import random
import shutil
import tarfile
import time
from dataclasses import dataclass
from pathlib import Path

import tools
from scene import Shape
from servers import SERVERS, Cluster
from servers.cluster import wait
from servers.etcd import encoded
from tools import Broken
from undo_clients import PREFIX, State, client_of
from undo_sources import Source, log_of, run, source_of

# It waits to be dispatched, so it needs no client.
NOMAD_JOB = {
    "ID": "report",
    "Type": "batch",
    "ParameterizedJob": {},
    "TaskGroups": [{"Name": "all", "Tasks": [{"Name": "one", "Driver": "exec", "Config": {"command": "true"}}]}],
}


@dataclass
class Write:
    key: str
    # None for a deletion.
    value: str | None
    index: int


def state_after(writes: list[Write]) -> State:
    return {key: value for key, value in {it.key: it.value for it in writes}.items() if value}


def bring_up(cluster: Cluster, nodes: list[int], what: str) -> None:
    if not (cluster.start_all(nodes) and all(cluster.takes_writes(node, 60) for node in nodes)):
        raise Broken(f"{what} takes no write: {[cluster.last_words(node) for node in nodes]}")


class History:
    """Below its root, the servers run in `stage`, and `whole` is what they left."""

    def __init__(self, shape: Shape, root: Path, port: int, seed: str) -> None:
        self.shape, self.root, self.random = shape, root, random.Random(f"{seed} {shape}")
        self.is_etcd = shape.server.startswith("etcd")
        self.cluster = SERVERS[shape.server](root / "stage", port, shape.size, shape.is_trimmed)
        self.cluster.root.mkdir(parents=True)
        self.copies: list[Cluster] = []
        self.writes: list[Write] = []
        # The numbers of writes before the end of the cluster's past and before the accident.
        self.begin = self.accident = 0
        # A whole second between the accident and the write before it.
        self.time = 0
        # No state below this index belongs to the log that the cluster has now.
        self.floor = 0
        self.bases: dict[str, Source] = {}

    def found(self) -> None:
        self.cluster.found()
        self.find_leader()

    def find_leader(self) -> None:
        assert self.cluster.takes_writes(1, 60)
        self.client = client_of(self.cluster, 1).leader()

    def play(self) -> None:
        """Leaves the cluster running."""
        self.found()
        if self.shape.server == "nomad":
            self.client.call("PUT", "/v1/jobs", {"Job": NOMAD_JOB})
        self.work(20, 25)
        if self.shape.past == "restored":
            self.take_bases("former")
            self.work(3, 6)
            self.cluster.restore()
            self.find_leader()
            self.begin, self.floor = len(self.writes), 1 if self.is_etcd else self.writes[-1].index + 1
            self.work(20, 25)
        self.work(15, 25)
        self.take_bases("old")
        self.work(15, 45)
        self.trim()
        self.take_bases("new")
        if self.shape.past == "aged" and self.is_etcd:
            self.purge()
        self.work(3, 12)
        self.take_late_backup()
        self.have_accident()
        for _ in range(self.random.randint(1, 3)):
            self.take_late_backup()
            self.work(3, 14)
        self.take_late_backup()
        if self.shape.is_trimmed and self.shape.server != "dkron":
            self.cluster.snapshot()
        self.work(1, 3)
        self.settle()

    def write(self, key: str, is_deletion: bool = False) -> None:
        value = None if is_deletion else f"v{self.random.getrandbits(64):x}"
        self.client.change(key, value)
        self.writes.append(Write(key, value, self.client.index()))

    def work(self, least: int, most: int) -> None:
        """Every write changes the state, so that a cut that is off by one shows."""
        for _ in range(self.random.randint(least, most)):
            key = f"{PREFIX}{self.random.randrange(60):02}"
            self.write(key, key in state_after(self.writes) and self.random.random() < 0.2)

    def have_accident(self) -> None:
        """Three keys are deleted for good, and two are overwritten."""
        doomed = [f"{PREFIX}-doomed{number}" for number in range(5)]
        for key in doomed:
            self.write(key)
        if self.client.has_times:
            self.time = math.ceil(time.time())
            time.sleep(self.time + 1 - time.time())
        self.accident = len(self.writes)
        for number, key in enumerate(doomed):
            self.write(key, number < 3)

    def trim(self) -> None:
        cluster = self.cluster
        if self.shape.past == "aged" and self.is_etcd:
            # A transaction that fails fills the log, but not the store.
            compare = {"key": encoded("filler"), "target": "VALUE", "value": encoded("x" * 1_000_000)}
            for _ in range(70):
                self.client.call("POST", "/v3/kv/txn", {"compare": [compare], "success": [{"request_put": {"key": encoded("filler")}}]})
            self.work(45, 50)
        elif self.shape.past == "aged":
            # Dkron keeps 10,240 entries, and looks every two to four minutes whether a snapshot is due.
            for number in range(10_270):
                cluster.put(1, f"filler{number % 10}")
            assert wait(lambda: log_of(cluster.data(1), "--live").start > 20, 300), "the log is not trimmed"
        elif self.shape.is_trimmed:
            cluster.snapshot()
        self.find_leader()
        self.work(1, 3)

    def purge(self) -> None:
        """Lets etcd delete its first segment."""
        self.cluster.stop()
        self.cluster.start(1, "--max-wals=1")
        assert wait(lambda: len(list(self.cluster.data(1).glob("member/wal/*.wal"))) == 1, 90), "no segment is purged"
        self.find_leader()

    def settle(self) -> None:
        """Waits until every node has the last write in its log."""
        for node in self.cluster.nodes:
            assert wait(lambda node=node: self.writes[-1].index < log_of(self.cluster.data(node), "--live").stop, 60)

    def take_late_backup(self) -> None:
        """These follow each other so closely that their logs overlap."""
        if self.shape.is_trimmed and self.shape.size == 3:
            self.take_backup(f"late{len(self.bases)}")

    def take_backup(self, age: str) -> None:
        self.settle()
        node, backup = self.random.choice(self.cluster.nodes), self.root / f"{age}.tar.zst"
        run(self.root, "backup", "--live", self.cluster.data(node), backup, "--compression", 0, codes=(0, 3))
        run(self.root, "restore", backup, "unpacked", codes=(0, 3))
        self.bases[f"{age} backup"] = source_of(node, self.root / "unpacked", backup)
        shutil.rmtree(self.root / "unpacked")

    def take_bases(self, age: str) -> None:
        """A backup of any node, and the owner's own file."""
        self.take_backup(age)
        if self.client.saves:
            saved = self.root / f"{age}.snap"
            self.client.shell(f"{self.client.saves} {saved}", self.root)
            if self.is_etcd:
                index = self.client.index()
            else:
                with tarfile.open(saved) as archive:
                    index = json.load(archive.extractfile("meta.json"))["Index"]
            self.bases[f"{age} saved"] = Source(self.client.node, saved, [index], range(0))

    def end(self) -> None:
        if self.shape.is_killed:
            self.cluster.kill()
        else:
            self.cluster.stop()
        tools.copy(self.cluster.root, self.root / "whole")

    def set_stage(self) -> None:
        self.kill()
        shutil.rmtree(self.cluster.root)
        tools.copy(self.root / "whole", self.cluster.root)

    def copy(self, name: str) -> Cluster:
        """A cluster with the same configuration, in another directory."""
        other = copy.copy(self.cluster)
        other.root, other.processes = self.root / name, {}
        other.root.mkdir()
        self.copies.append(other)
        return other

    def kill(self) -> None:
        for cluster in [self.cluster, *self.copies]:
            cluster.kill()
