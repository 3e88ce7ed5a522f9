"""Checks on real servers that the printed steps keep the last copy of the data: in the memory of a server whose
snapshots or store are deleted, and on the restored members of etcd beside one that was left out of the restore."""

import json
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from servers import SERVERS, Cluster
from servers.cluster import wait
from tools import raftlog

PORT = 24600
KEYS = [f"k{number}" for number in range(130)]


def write(cluster: Cluster, keys: list[str]) -> None:
    for key in keys:
        assert wait(lambda key=key: cluster.put(1, key), 60), key


def assert_serves(cluster: Cluster, nodes: list[int], keys: list[str]) -> None:
    assert cluster.start_all(nodes) and cluster.takes_writes(1, 90), cluster.last_words(1)
    assert len(cluster.contents(1, keys)) == len(keys)


def without_snapshots(cluster: Cluster) -> None:
    write(cluster, KEYS)
    cluster.snapshot()
    # hashicorp/raft may skip a snapshot that would have nothing new.
    write(cluster, ["last"])
    for snapshot in cluster.data(1).glob("**/raft/snapshots/*"):
        shutil.rmtree(snapshot)
    first = raftlog(cluster.root, "verify", "--live", cluster.path(1))["next"][0]
    assert first["say"].startswith("do not stop"), first
    if not first["command"]:
        assert "GET /v1/jobs" in first["say"], first
        assert set(KEYS) <= {job["name"] for job in json.loads(cluster.insist(1, "GET", "/v1/jobs"))}
        return
    addresses = dict.fromkeys(("CONSUL_HTTP_ADDR", "NOMAD_ADDR"), f"http://{cluster.address(1)}")
    subprocess.run(shlex.split(first["command"]), cwd=cluster.root, env=cluster.environment() | addresses, capture_output=True, check=True)
    assert raftlog(cluster.root, "verify", "--live", cluster.path(1))["exit_code"] == 0
    cluster.kill()
    assert_serves(cluster, [1], KEYS)


def without_store(cluster: Cluster) -> None:
    write(cluster, KEYS)
    # The log of a restored member cannot rebuild its store.
    cluster.restore()
    write(cluster, ["last"])
    (cluster.data(1) / "member/snap/db").unlink()
    copy, check, plan, *_ = raftlog(cluster.root, "verify", "--live", cluster.path(1))["next"]
    for step, code in ((copy, 0), (check, 3)):
        assert subprocess.run(step["command"], shell=True, cwd=cluster.root, capture_output=True, check=False).returncode == code, step
    cluster.kill()
    steps = raftlog(cluster.root, *shlex.split(plan["command"])[1:])["next"]
    repair = next(step["command"] for step in steps if step["command"])
    assert raftlog(cluster.root, *shlex.split(repair)[1:])["exit_code"] == 0, steps
    assert_serves(cluster, [1], [*KEYS, "last"])


def left_out_of_restore(cluster: Cluster) -> None:
    write(cluster, KEYS)
    cluster.kill(3)
    cluster.data(3).rename(cluster.root / "old")
    assert cluster.takes_writes(1)
    cluster.restore()
    later = [f"later{number}" for number in range(9)]
    write(cluster, later)
    cluster.stop()
    assert raftlog(cluster.root, "compare", "n1", "n2", "n3")["exit_code"] == 0
    report = raftlog(cluster.root, "compare", "n1", "n2", "old")
    steps = json.dumps(report["next"])
    assert report["exit_code"] == 1 and "old seems to be from before the restore" in steps and "start only" not in steps, steps
    assert raftlog(cluster.root, "compare", "n1", "n2")["exit_code"] == 0
    assert_serves(cluster, [1, 2], KEYS + later)


def main(names: list[str]) -> None:
    for name in names or [name for name in SERVERS if name.startswith(("consul", "nomad", "dkron", "etcd"))]:
        if not SERVERS[name].is_installed():
            print(f"skipped: {name} is not installed")
            continue
        drills = [(3, left_out_of_restore), (1, without_store)] if name.startswith("etcd") else [(1, without_snapshots)]
        for size, drill in drills:
            with tempfile.TemporaryDirectory() as root:
                cluster = SERVERS[name](Path(root), PORT, size, is_trimmed=True)
                try:
                    cluster.found()
                    drill(cluster)
                finally:
                    cluster.kill()
            print(f"{name}: {drill.__name__} has passed", flush=True)


if __name__ == "__main__":
    main(sys.argv[1:])
