"""Measures `raftlog ls` and `get` on etcd members with 1 GB or a million small keys, and with a tenth of each.

The shape `emergency` reads deleted keys from a compacted member, and restores them into etcd and Consul.
"""

import argparse
import json
import random
import shutil
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from keys_workload import b64
from large_etcd import Grpc, LargeEtcd, cost, field
from servers import SERVERS, Cluster
from tools import Broken

# The number of keys, and the bytes of each value.
SHAPES = {"100 MB": (25_000, 3_500), "1 GB": (250_000, 3_500), "100,000 keys": (100_000, 50), "1,000,000 keys": (1_000_000, 50)}
# The limits of time are stated for these. The others are measured for comparison.
LARGE_SHAPES = ("1 GB", "1,000,000 keys")
MEMORY_MIB_MAX, TIME_SHARE_MAX, GET_SECONDS_MAX = 128, 1 / 2, 1
EMERGENCY_KEYS, TIMES_VERIFY_MAX, KEYS_PER_CALL_MIN = 100_000, 3, 20


def key(number: int) -> str:
    """50 bytes, in another order than that of the writes."""
    return f"/registry/pods/space-{number % 200:03}/pod-{number:021}"


def fill(etcd: LargeEtcd, keys: int, value_bytes: int) -> None:
    """Saves a snapshot after nine tenths of the keys, and notes an entry halfway from there to the end."""
    chance, client = random.Random(1), Grpc(etcd.port(1))
    # A request must fit into the first window of its stream.
    batch = 100 if value_bytes < 500 else 10
    for first in range(0, keys, batch):
        puts = (field(1, key(it).encode()) + field(2, chance.randbytes(value_bytes)) for it in range(first, first + batch))
        client.transact(b"".join(field(2, field(2, put)) for put in puts))
        if client.unanswered > 20 or first >= 0.9 * keys:
            client.finish()
        if first == keys * 9 // 10:
            save = ["etcdctl", "--endpoints", etcd.address(1), "snapshot", "save", etcd.root / "base.db"]
            subprocess.run(save, env=etcd.environment(), capture_output=True, check=True)
        if first == keys * 19 // 20 // batch * batch:
            (etcd.root / "cut").write_text(json.loads(etcd.insist(1, "POST", "/v3/maintenance/status", {}))["raftIndex"])


def measure(etcd: LargeEtcd, tool: str, rounds: int, limits_time: bool) -> list[str]:
    """Returns the commands that exceed a limit."""
    member, store, before = etcd.data(1), etcd.data(1) / etcd.store, ["--before", (etcd.root / "cut").read_text()]
    base = [*before, "--base", etcd.root / "base.db"]
    print(f"  store: {store.stat().st_size / 1e6:.0f} MB")
    commands = {
        "snapshot status": [tool, "snapshot", "status", store],
        "ls STORE": ["raftlog", "ls", "-q", store],
        "get STORE": ["raftlog", "get", "-q", store, key(7)],
        "ls NODE": ["raftlog", "ls", "-q", member],
        "get NODE": ["raftlog", "get", "-q", member, key(7)],
        "ls NODE --before": ["raftlog", "ls", "-q", member, *before],
        "get NODE --before": ["raftlog", "get", "-q", member, key(7), *before],
        "ls NODE --before --base": ["raftlog", "ls", "-q", member, *base],
    }
    seconds, exceeding = {}, []
    for name, command in commands.items():
        costs = [cost(command, etcd.environment()) for _ in range(rounds)]
        seconds[name], memory_mib = statistics.median(it[0] for it in costs), max(it[1] for it in costs)
        print(f"  {name}: {seconds[name]:.2f} s of processor time, {memory_mib:.0f} MiB", flush=True)
        seconds_max = {"ls STORE": TIME_SHARE_MAX * seconds["snapshot status"], "get STORE": GET_SECONDS_MAX}.get(name, seconds[name])
        if command[0] == "raftlog" and (memory_mib >= MEMORY_MIB_MAX or (limits_time and seconds[name] > seconds_max)):
            exceeding.append(name)
    return exceeding


def lose_keys(etcd: Cluster, keys: int) -> int:
    """Fills a restored member, compacts it, and deletes a tenth of its keys. Returns the entry of the deletion."""
    etcd.found()
    etcd.restore()
    chance, client = random.Random(1), Grpc(etcd.port(1))
    for first in range(0, keys, 20):
        puts = (field(1, f"app/{it % 10}/{it}".encode()) + field(2, chance.randbytes(1_200)) for it in range(first, first + 20))
        client.transact(b"".join(field(2, field(2, put)) for put in puts))
        client.finish()
    status = json.loads(etcd.insist(1, "POST", "/v3/maintenance/status", {}))
    etcd.insist(1, "POST", "/v3/kv/compaction", {"revision": status["header"]["revision"], "physical": True})
    etcd.insist(1, "POST", "/v3/kv/deleterange", {"key": b64(b"app/7/"), "range_end": b64(b"app/70")})
    assert all(etcd.put(1, "tick") for _ in range(300))
    return int(status["raftIndex"]) + 2


def count_calls(cluster: Cluster, client: str, source: list, keys: int) -> list[str]:
    """Runs the script twice, so that it first writes every key, and then finds every key."""
    root, environment, exceeding = cluster.root, cluster.environment(), []
    (root / "restore.sh").write_bytes(subprocess.check_output(["raftlog", "export", "-q", *source, "--prefix", "app/7/", "--output", "script"]))
    (root / "bin").mkdir()
    (root / "bin" / client).write_text(f'#!/bin/sh\necho >> calls\nexec "{shutil.which(client, path=environment["PATH"])}" "$@"\n')
    (root / "bin" / client).chmod(0o755)
    environment = environment | dict.fromkeys(["ETCDCTL_ENDPOINTS", "CONSUL_HTTP_ADDR"], f"http://{cluster.address(1)}") | {"PATH": f"{root}/bin:{environment['PATH']}"}
    for expected in (f"{keys} written", f"0 written, {keys} already there"):
        (root / "calls").write_text("")
        summary = subprocess.check_output(["sh", "restore.sh"], cwd=root, env=environment, text=True).splitlines()[-1]
        calls = (root / "calls").stat().st_size
        print(f"  {calls} calls of {client}: {summary}", flush=True)
        if not summary.startswith(expected) or calls * KEYS_PER_CALL_MIN > keys:
            exceeding.append(f"the script with {client}")
    return exceeding


def restore_consul(consul: Cluster, keys: int) -> list[str]:
    consul.found()
    for first in range(0, keys, 50):
        consul.insist(1, "PUT", "/v1/txn", [{"KV": {"Verb": "set", "Key": f"app/7/{it}", "Value": b64(bytes(1_200))}} for it in range(first, min(first + 50, keys))])
    (consul.root / "saved.snap").write_bytes(consul.insist(1, "GET", "/v1/snapshot"))
    consul.insist(1, "DELETE", "/v1/kv/app/?recurse")
    return count_calls(consul, "curl", [consul.root / "saved.snap"], keys)


def emergency(root: Path, options: argparse.Namespace) -> list[str]:
    class Member(SERVERS["etcd-3.4"]):
        def command(self, node: int) -> list[str]:
            return [*super().command(node), "--snapshot-count=100000"]

    for name in ("etcd", "consul"):
        (root / name).mkdir(parents=True)
    etcd, consul = Member(root / "etcd", options.port, 1, False), SERVERS["consul"](root / "consul", options.port, 1, False)
    node, backup, exceeding = root / "node", root / "node.tar.gz", []
    try:
        cut = lose_keys(etcd, options.keys)
        etcd.stop()
        shutil.copytree(etcd.data(1), node)
        assert etcd.start_all([1]) and etcd.takes_writes(1)
        exceeding += count_calls(etcd, "etcdctl", [node, "--before", str(cut)], options.keys // 10)
        etcd.kill()
        exceeding += restore_consul(consul, options.keys // 10)
    finally:
        etcd.kill()
        consul.kill()
    subprocess.run(["raftlog", "backup", "-q", node, backup], check=True)
    print(f"  store: {(node / etcd.store).stat().st_size / 1e6:.0f} MB")
    early = cut - options.keys // 50
    reads = {"before the deletion": ("app/7/7", cut, 0), "before the compaction": ("app/7/7", early, 0), "of a missing key": ("none", early, 3)}
    for source in (node, backup):
        limit = statistics.median(cost(["raftlog", "verify", "-q", source], etcd.environment())[0] for _ in range(options.rounds))
        print(f"  verify {source.name}: {limit:.2f} s of processor time")
        for name, (wanted, before, code) in reads.items():
            costs = [cost(["raftlog", "get", "-q", source, wanted, "--before", str(before)], etcd.environment(), code) for _ in range(options.rounds)]
            seconds, memory_mib = statistics.median(it[0] for it in costs), max(it[1] for it in costs)
            print(f"    get {name}: {seconds:.2f} s, {seconds / limit:.1f} times verify, {memory_mib:.0f} MiB", flush=True)
            if memory_mib >= MEMORY_MIB_MAX or seconds > TIMES_VERIFY_MAX * limit:
                exceeding.append(f"get {name} from {source.name}")
    return exceeding


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--shapes", nargs="+", default=[*SHAPES, "emergency"], choices=[*SHAPES, "emergency"])
    parser.add_argument("--keys", type=int, default=EMERGENCY_KEYS, help="the size of the emergency")
    parser.add_argument("--keep", type=Path, help="where the members stay. Those that are already there are measured again")
    parser.add_argument("--tool", default="etcdutl", help="the program whose `snapshot status` is measured")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--port", type=int, default=15600)
    options, exceeding = parser.parse_args(), []
    for shape in options.shapes:
        needed = ["etcd-3.4", "consul"] if shape == "emergency" else ["etcd-3.6"]
        if not all(SERVERS[it].is_installed() for it in needed):
            print(f"skipped: {shape} needs {' and '.join(needed)}; tests/drills/README.md says how to install servers")
            continue
        print(shape)
        with tempfile.TemporaryDirectory() as temporary:
            if shape == "emergency":
                exceeding += emergency(Path(tempfile.mkdtemp(dir=options.keep or temporary)).resolve(), options)
                continue
            root = (options.keep or Path(temporary)).resolve() / str(SHAPES[shape][0])
            root.mkdir(parents=True, exist_ok=True)
            etcd = LargeEtcd(root, options.port, 1, False)
            if not etcd.data(1).exists():
                try:
                    etcd.found()
                    fill(etcd, *SHAPES[shape])
                    etcd.stop()
                finally:
                    etcd.kill()
            exceeding += [f"{it} with {shape}" for it in measure(etcd, options.tool, options.rounds, shape in LARGE_SHAPES)]
    if exceeding:
        raise Broken(f"these exceed their limits: {exceeding}")


if __name__ == "__main__":
    sys.exit(main())
