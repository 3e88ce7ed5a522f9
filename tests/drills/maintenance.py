"""Runs a whole maintenance procedure on healthy clusters, and counts the commands that do not exit with 0.

Each round reads the busy nodes, stops them under load, converts each log and goes back, restarts the cluster,
and discards the old files. Every node must then serve the acknowledged writes.
"""

import argparse
import contextlib
import itertools
import random
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from servers import EXAMPLES, SERVERS, Cluster
from servers.cluster import PORTS, wait
from servers.hashicorp import HashiCorp
from servers.kvnode import KvNode
from tools import Broken, copy

NAMES = ["vault", "consul", "nomad", "etcd-3.4", "openraft-redb", "raft-rs-redb", "openraft-fastlog", "raft-rs-fastlog"]
STOPS = ["together", "one-by-one", "killed"]
CLIENTS = 4


class Maintenance:
    def __init__(self, name: str, cluster: Cluster, keep: Path | None) -> None:
        self.name = name
        self.cluster = cluster
        self.keep = keep
        self.paths = [cluster.path(node) for node in cluster.nodes]
        self.numbers = itertools.count()
        self.acknowledged: list[str] = []
        self.commands = 0
        self.alarms = 0

    def raftlog(self, *arguments: str) -> str:
        done = subprocess.run(["raftlog", *arguments], cwd=self.cluster.root, capture_output=True, text=True, check=False)
        self.commands += 1
        if done.returncode:
            self.alarms += 1
            print(f"FALSE ALARM {self.name}: raftlog {' '.join(arguments)} exits with {done.returncode}\n{done.stdout[:2000]}{done.stderr}", flush=True)
            if self.keep:
                # A running server may delete a file during the copy.
                with contextlib.suppress(subprocess.CalledProcessError):
                    copy(self.cluster.root, self.keep / f"{self.name}-{self.commands}")
        return done.stdout

    @contextlib.contextmanager
    def busy(self) -> Iterator[None]:
        is_over = threading.Event()

        def write() -> None:
            while not is_over.wait(0.1):
                key = f"key{next(self.numbers)}x"
                if self.cluster.put(random.choice(self.cluster.nodes), key):
                    self.acknowledged.append(key)

        goal = len(self.acknowledged) + 30
        with ThreadPoolExecutor(CLIENTS) as pool:
            clients = [pool.submit(write) for _ in range(CLIENTS)]
            try:
                if not wait(lambda: len(self.acknowledged) >= goal, self.cluster.patience):
                    raise Broken("the cluster takes no writes")
                yield
            finally:
                is_over.set()
        for client in clients:
            client.result()

    def read_live(self) -> None:
        self.raftlog("compare", "--live", *self.paths)
        for path in self.paths:
            self.raftlog("verify", "--live", path)
            self.raftlog(random.choice(["inspect", "dump"]), "--live", path)
            self.raftlog("backup", "--live", path, f"backups/{path}.live.tar.zst")
            (self.cluster.root / f"backups/{path}.summary").write_text(self.raftlog("summary", "--live", path))
        for suffix in ["live.tar.zst", "summary"]:
            self.raftlog("compare", *[f"backups/{path}.{suffix}" for path in self.paths])

    def end(self, nodes: Sequence[int], is_kill: bool) -> None:
        cluster = self.cluster
        for node in nodes:
            if is_kill:
                cluster.processes[node].kill()
            elif isinstance(cluster, KvNode):
                cluster.call(node, "stop")
            else:
                cluster.processes[node].terminate()
        if not wait(lambda: not any(map(cluster.is_alive, nodes)), cluster.patience):
            raise Broken("a server does not stop")

    def stop(self, how: str) -> None:
        nodes = random.sample(self.cluster.nodes, len(self.cluster.nodes))
        if how != "one-by-one":
            self.end(nodes, is_kill=how == "killed")
            return
        for node in nodes:
            self.end([node], is_kill=False)
            time.sleep(0.5)

    def formats(self) -> list[str]:
        """The target of the conversion, and that of the rollback."""
        if isinstance(self.cluster, HashiCorp):
            return ["raft-wal", "boltdb"]
        return ["fastlog", "redb"] if self.cluster.log.endswith(".redb") else []

    def maintain(self, path: str) -> None:
        archive = f"backups/{path}.tar.zst"
        self.raftlog("backup", path, archive)
        self.raftlog("verify", archive)
        for target in self.formats():
            self.raftlog("migrate", path, "--to", target, "--in-place")
            self.raftlog("diff", archive, path)
            self.raftlog("verify", path, "--before-start")
        self.raftlog("restore", archive, f"backups/{path}.restored")
        self.raftlog("restore", archive, path, "--in-place")
        self.raftlog("verify", path, "--before-start")

    def restart(self) -> None:
        """The last node starts after the election, so that Raft replaces its tail if it has one."""
        cluster = self.cluster
        *first, last = random.sample(cluster.nodes, len(cluster.nodes))
        if not (cluster.start_all(first) and cluster.takes_writes(first[0], cluster.patience) and cluster.start_all([last])):
            raise Broken(f"the cluster does not restart: {list(map(cluster.last_words, cluster.nodes))}")
        # Raft applies in order, so the newest writes tell most.
        keys = set(self.acknowledged[-40:] + self.acknowledged[::50])
        if not wait(lambda: all(set(cluster.contents(node, list(keys))) == keys for node in cluster.nodes), cluster.patience):
            raise Broken("acknowledged writes are missing")

    def run_round(self, how: str) -> None:
        backups = self.cluster.root / "backups"
        backups.mkdir()
        with self.busy():
            self.read_live()
            self.stop(how)
        self.raftlog("verify", *self.paths)
        self.raftlog("compare", *self.paths)
        self.raftlog("compare", *self.paths, f"backups/{self.paths[0]}.live.tar.zst")
        for path in self.paths:
            self.maintain(path)
        self.raftlog("compare", *self.paths)
        self.restart()
        for path in self.paths:
            self.raftlog("discard", path)
        shutil.rmtree(backups)

    def run(self, stops: Sequence[str]) -> bool:
        try:
            self.cluster.found()
            for number, how in enumerate(stops):
                if number % 2:
                    self.cluster.snapshot()
                self.run_round(how)
        except (Broken, AssertionError) as error:
            print(f"BROKEN {self.name}: {error}", flush=True)
            return False
        finally:
            self.cluster.kill()
        print(f"{self.name}: {self.commands} commands, {self.alarms} false alarms", flush=True)
        return self.alarms == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--servers", nargs="+", choices=NAMES, default=NAMES)
    parser.add_argument("--stops", nargs="+", choices=STOPS, default=STOPS)
    parser.add_argument("--rounds", type=int, default=1, help="for each server and each kind of stop")
    parser.add_argument("--jobs", type=int, default=3)
    parser.add_argument("--keep", type=Path, help="saves the cluster after each false alarm")
    parser.add_argument("--port", type=int, default=17300, help=f"the first port; each server takes {PORTS}")
    arguments = parser.parse_args()
    if arguments.keep:
        arguments.keep.mkdir(parents=True, exist_ok=True)
    drills: list[Maintenance] = []
    with tempfile.TemporaryDirectory() as temporary, ThreadPoolExecutor(arguments.jobs) as pool:
        for name in arguments.servers:
            server = (SERVERS | EXAMPLES)[name]
            if not server.is_installed():
                print(f"skipped: {name} is not installed")
                continue
            cluster = server(Path(temporary, name), arguments.port + PORTS * len(drills), 3, True)
            cluster.root.mkdir()
            drills.append(Maintenance(name, cluster, arguments.keep))
        passed = list(pool.map(lambda drill: drill.run(arguments.stops * arguments.rounds), drills))
    print(f"{sum(drill.commands for drill in drills)} commands, {sum(drill.alarms for drill in drills)} false alarms")
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
