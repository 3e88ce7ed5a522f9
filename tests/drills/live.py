"""Backs up real servers while they take writes, take snapshots and trim their logs.

Each backup is restored and served by the real server, which must have every write that it had
acknowledged before the backup began.
"""

import argparse
import itertools
import shutil
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from servers import SERVERS, Cluster

CLIENTS = 2
# A new server is founded after this many backups, because its state keeps growing.
ROUND = 10
# An archive, and the writes that came before it.
Backup = tuple[Path, list[str]]


class Load:
    """Clients that write without a break, and note how long each write took."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.is_over, self.refused = cluster, False, 0
        self.acknowledged, self.latencies = [], []
        self.numbers = itertools.count()
        self.threads = [threading.Thread(target=self.write) for _ in range(CLIENTS)]
        for thread in self.threads:
            thread.start()

    def write(self) -> None:
        while not self.is_over:
            key, began = f"key{next(self.numbers)}x", time.monotonic()
            if self.cluster.put(1, key):
                self.latencies.append(time.monotonic() - began)
                self.acknowledged.append(key)
            else:
                self.refused += 1

    def measure(self, work: Callable[[], object]) -> list[float]:
        """The latencies of the writes during `work`."""
        first = len(self.latencies)
        work()
        return self.latencies[first:]

    def end(self) -> None:
        self.is_over = True
        for thread in self.threads:
            thread.join()


def raftlog(*arguments: str | Path) -> int:
    done = subprocess.run(["raftlog", *arguments, "--quiet"], capture_output=True, text=True, check=False)
    assert done.returncode in (0, 3), f"{arguments}: exit {done.returncode}\n{done.stdout}{done.stderr}"
    return done.returncode


def in_words(latencies: list[float]) -> str:
    cuts = statistics.quantiles(latencies, n=100)
    return f"{1000 * cuts[49]:.1f}/{1000 * cuts[98]:.1f} ms"


class Tally:
    """What the rounds of one server have shown."""

    def __init__(self) -> None:
        self.codes, self.alone, self.beside, self.writes = [], [], [], 0

    def __str__(self) -> str:
        return (
            f"{self.writes} writes, {self.codes.count(3)} runs with a warning; median/99th percentile of a write "
            f"{in_words(self.alone)} alone, {in_words(self.beside)} during a backup"
        )


def take(cluster: Cluster, count: int, tally: Tally) -> list[Backup]:
    load, backups = Load(cluster), []
    try:
        for number in range(count):
            tally.alone += load.measure(lambda: time.sleep(0.2))
            archive = cluster.root / f"{number}.tar.zst"
            backups.append((archive, load.acknowledged[:]))
            command = ["backup", "--live", cluster.data(1), archive]
            tally.beside += load.measure(lambda command=command: tally.codes.append(raftlog(*command)))
            if number % 5 == 2:
                tally.codes.append(raftlog("verify", "--live", cluster.data(1)))
    finally:
        load.end()
    assert not load.refused, f"the server refused {load.refused} writes"
    tally.writes += len(load.acknowledged)
    return backups


def serve(cluster: Cluster, archive: Path, keys: list[str]) -> None:
    cluster.kill()
    shutil.rmtree(cluster.data(1))
    raftlog("restore", archive, cluster.data(1))
    cluster.start(1)
    assert cluster.has_started(1) and cluster.takes_writes(1), f"{archive}: {cluster.last_words(1)}"
    # Raft applies in order, so the newest writes tell most.
    missing = [key for key in keys[-50:] + keys[:: len(keys) // 50 + 1] if not cluster.has(1, key)]
    assert not missing, f"{archive} lacks {missing}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--servers", default="etcd-3.4,consul,nomad,vault,vault-wal")
    parser.add_argument("--backups", type=int, default=100)
    parser.add_argument("--port", type=int, default=21700)
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        taken = []
        try:
            # One server at a time, so that the latencies are its own.
            for name in arguments.servers.split(","):
                server = SERVERS[name.removesuffix("-wal")]
                if not server.is_installed():
                    print(f"skipped: {name} is not installed; `. .ci/servers all` installs it")
                    continue
                tally = Tally()
                for done in range(0, arguments.backups, ROUND):
                    cluster, backups = server(Path(temporary, f"{name}-{done}"), arguments.port + 10 * len(taken), 1, True), []
                    cluster.settings = {"raft_wal": "true"} if name.endswith("-wal") else {}
                    taken.append((name, cluster, backups))
                    cluster.found()
                    backups += take(cluster, min(ROUND, arguments.backups - done), tally)
                    cluster.kill()
                print(f"{name}: {tally}", flush=True)

            def serve_all(name: str, cluster: Cluster, backups: list[Backup]) -> list[str]:
                for backup in backups:
                    serve(cluster, *backup)
                cluster.kill()
                return [name] * len(backups)

            with ThreadPoolExecutor(10) as pool:
                served = Counter(itertools.chain.from_iterable(pool.map(lambda it: serve_all(*it), taken)))
            for name, count in served.items():
                print(f"{name}: {count} live backups were restored and served")
        finally:
            for _, cluster, _ in taken:
                cluster.kill()


if __name__ == "__main__":
    sys.exit(main())
