"""Checks on real servers that the printed steps keep the last copy of the data: in the memory and the open files of a
server whose files are deleted, and on the restored members of etcd beside one that was left out of the restore."""

import json
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from servers import SERVERS, Cluster
from servers.cluster import wait
from tools import commands_of, raftlog

PORT = 24600
KEYS = [f"k{number}" for number in range(130)]
# What follows the data directory in each `rm -r`.
REMOVED = {
    "vault": ["/vault.db n1/raft/raft.db", "/vault.db", "/*"],
    "consul": ["/raft/raft.db", ""],
    "nomad": ["/*"],
    "etcd": ["/member/wal", "/member/snap/db", "/member"],
}


def environment_of_client(cluster: Cluster) -> dict[str, str]:
    return cluster.environment() | dict.fromkeys(("CONSUL_HTTP_ADDR", "NOMAD_ADDR"), f"http://{cluster.address(1)}")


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
    subprocess.run(shlex.split(first["command"]), cwd=cluster.root, env=environment_of_client(cluster), capture_output=True, check=True)
    assert raftlog(cluster.root, "verify", "--live", cluster.path(1))["exit_code"] == 0
    cluster.kill()
    assert_serves(cluster, [1], KEYS)


def follow_steps(cluster: Cluster, removed: str, flags: list[str]) -> None:
    """Deletes files of the running server, and runs every command that `verify` prints."""
    subprocess.run(f"rm -r {cluster.path(1)}{removed}", shell=True, cwd=cluster.root, check=True)
    commands = commands_of(raftlog(cluster.root, "verify", *flags, cluster.path(1)))
    if cluster.program == "etcd":
        # etcd exits within 30 seconds if its directory `wal` is gone.
        assert commands[0].startswith("kill -STOP"), commands
    for command in commands:
        done = subprocess.run(command, shell=True, cwd=cluster.root, env=environment_of_client(cluster), capture_output=True, check=False)
        has_warnings = command.startswith("raftlog ") and done.returncode == 3
        assert done.returncode == 0 or has_warnings, (removed, done)
    assert not cluster.is_alive(1), (removed, commands)


def with_deleted_files(cluster: Cluster) -> None:
    keys = list(KEYS)
    write(cluster, keys)
    if cluster.program == "etcd":
        # The log of a restored member cannot rebuild its store.
        cluster.restore()
    cluster.snapshot()
    for number, removed in enumerate(REMOVED[cluster.program]):
        keys.append(f"last{number}")
        write(cluster, keys[-1:])
        follow_steps(cluster, removed, ["--live"] if number % 2 else [])
        assert_serves(cluster, [1], keys)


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
    for name in names or [name for name in SERVERS if name.startswith(("consul", "nomad", "dkron", "vault", "etcd"))]:
        if not SERVERS[name].is_installed():
            print(f"skipped: {name} is not installed")
            continue
        program = SERVERS[name].program
        drills = [(1, with_deleted_files)] if program in REMOVED else []
        if program == "etcd":
            drills.append((3, left_out_of_restore))
        elif program != "vault":
            drills.append((1, without_snapshots))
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
