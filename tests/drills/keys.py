"""Runs seeded random workloads on real servers, and compares `ls` and `export` at many entries with what was served."""

import argparse
import json
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path

from keys_consul import LARGE_BYTES, ConsulWorkload
from keys_etcd import EtcdWorkload
from keys_workload import Workload, b64, judge
from servers import SERVERS, Cluster
from servers.cluster import wait
from tools import Broken, used

RELEASES = ["consul", "etcd-3.4", "etcd-3.5", "etcd-3.6", "etcd-3.7"]
# plain: the log has every entry. ambiguous: it also has requests that releases treat differently.
# secure: with TLS, and with ACLs or JWT. late: the log begins late, so the keys come from a snapshot or from history.
# deposed: the leader of three takes a write that reaches nobody.
# compacted: as late, but no earlier state or history is left. trimmed: the log no longer reaches the saved snapshot.
# restored: the saved snapshot is from before a restore.
COMPLETE = ["plain", "ambiguous", "secure"]
SCENES = [*COMPLETE, "late", "deposed", "compacted", "trimmed", "restored"]


def cluster_of(server: str, root: Path, port: int, scene: str, requests: int) -> Cluster:
    class Configured(SERVERS[server]):
        def configuration(self, node: int, settings: dict) -> Path:
            if scene in ("compacted", "trimmed"):
                settings |= {"raft_trailing_logs": requests // (3 if scene == "trimmed" else 2)}
            return super().configuration(node, settings | {"limits": {"kv_max_value_size": 2 * LARGE_BYTES}})

        def command(self, node: int) -> list[str]:
            return super().command(node) + ([] if server == "consul" else ["--bcrypt-cost=4"])

        def security_flags(self) -> list[str]:
            """Unlike a simple token, a JWT keeps its revision, so etcd logs requests with an old one."""
            if scene != "secure":
                return []
            if not (key := root / "jwt.key").exists():
                subprocess.run(["openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", key], check=True)
            return [f"--auth-token=jwt,priv-key={key},sign-method=ES256,ttl=24h"]

    cluster = Configured(root, port, 3 if scene == "deposed" else 1, scene == "late" and server == "consul")
    if scene == "secure" and server == "consul":
        cluster.secure(root / "tls")
    return cluster


def check_script(workload: Workload, node: Path, index: int) -> None:
    """The script creates the missing keys that do not end with a holder, keeps all others, and changes nothing the second time."""
    root, environment = workload.cluster.root, workload.prepare_restore()
    script = subprocess.run(["raftlog", "export", node, "--live", "--before", str(index + 1), "--output", "script"], capture_output=True, check=False)
    (root / "restore.sh").write_bytes(script.stdout)
    before = workload.read()
    lasting = {key: it._replace(is_held=False) for key, it in workload.states[index].items() if not it.is_held or workload.outlives_holder(key, it)}
    wanted = lasting | before
    for shell in ("dash", "bash"):
        done = subprocess.run([shell, "restore.sh"], cwd=root, env=environment, capture_output=True, check=False)
        after = workload.read()
        wrong = [key for key in wanted.keys() | after.keys() if key not in wanted or key not in after or after[key]._replace(changed=0) != wanted[key]._replace(changed=0)]
        # With uncertain keys it may fail, and then leave keys out.
        may_fail = script.returncode == 3 and b" 0 failed" in done.stdout
        if may_fail and done.returncode:
            wrong = [key for key in wrong if key in after and (key in wanted or key not in workload.states[index])]
        if (done.returncode and not may_fail) or wrong or any(after[key] != it for key, it in before.items()) or (root / "x").exists():
            raise Broken(f"the script exits with {done.returncode}, and these keys differ: {wrong}. {done.stderr[-300:]!r}")
        before = after


def pack(root: Path, names: list[str], archive: Path) -> None:
    for segment in root.glob("*/member/wal/*"):
        # etcd reserves 64 MB for each, and reads zeros as the end of the log.
        segment.unlink() if segment.suffix == ".tmp" else segment.write_bytes(used(segment) + bytes(4096))
    subprocess.run(["tar", "--owner=0", "--group=0", "-czf", archive.resolve(), *names], cwd=root, check=True)


def check_restored_base(workload: EtcdWorkload) -> None:
    """All restores begin with the same entries, so only its keys give away a directory made from the wrong snapshot."""
    cluster, (index, state) = workload.cluster, next(iter(workload.states.items()))
    for snapshot in ("saved.db", "base.snap"):
        tool, base = "etcdctl" if cluster.release == "3.4" else "etcdutl", cluster.root / f"from-{snapshot}"
        subprocess.run([tool, "snapshot", "restore", cluster.root / snapshot, *cluster.identity(1), f"--data-dir={base}"], env=cluster.environment(), capture_output=True, check=True)
        if judge(state, cluster.data(1), "--before", index + 1, "--base", base) == "refused" and snapshot == "saved.db":
            raise Broken("the snapshot from which the member was restored is refused")


def record(workload: Workload, archive: Path) -> None:
    """Packs the stopped node with what it has served, as a fixture."""
    (workload.cluster.root / "served.json").write_text(workload.recorded())
    pack(workload.cluster.root, ["n1", "base.snap", "served.json"], archive)


def restore(workload: Workload) -> None:
    """Restores the cluster from a snapshot of its present state."""
    workload.prepare_restore()
    if isinstance(workload, ConsulWorkload):
        workload.cluster.restore()
        return
    while workload.has_auth:
        workload.switch_auth()
    workload.cluster.token = ""
    workload.cluster.restore()
    # etcd would wait for the index in an old token.
    workload.tokens.clear()
    assert workload.cluster.takes_writes(1)
    workload.states.clear()


def discard_past(workload: Workload) -> None:
    """Compacts etcd. Consul trims its log with each snapshot, and keeps only two."""
    if isinstance(workload, EtcdWorkload):
        workload.disarm()
        workload.read()
        workload.call("kv/compaction", {"revision": workload.revision, "physical": True})
        return
    for _ in range(2):
        assert workload.cluster.put(1, "tick")
        workload.save(workload.cluster.root / "discarded.snap")


def fill_segment(workload: EtcdWorkload) -> Path:
    """Returns the first segment of the log, after it has been filled with requests that change nothing."""
    workload.disarm()
    log = workload.cluster.data(1) / "member/wal"
    while len(segments := sorted(log.glob("*.wal"))) < 2:
        assert workload.call("kv/deleterange", {"key": b64(b"z" * 1_000_000)})
    return segments[0]


def first_entry(node: Path) -> int:
    lines = subprocess.run(["raftlog", "dump", node, "--index", "1..", "--limit", "1", "--output", "jsonl"], capture_output=True, check=False).stdout
    return next(it["index"] for it in map(json.loads, lines.splitlines()) if it["type"] == "entry")


def compare(workload: Workload, scene: str, every: int) -> Counter:
    node, base = workload.cluster.data(1), workload.cluster.root / "base.snap"
    states, first, counts = list(workload.states.items()), first_entry(node), Counter()
    for flags, sample in (([], states[::every]), (["--base", base], states[:: -3 * every])):
        found = Counter(judge(state, node, "--before", index + 1, *flags, logged=workload.logged(first, index)) for index, state in sample)
        is_foreign = flags and scene == "restored" and isinstance(workload, EtcdWorkload)
        if (found["refused"] and not is_foreign) or (found["gap"] and scene in COMPLETE):
            raise Broken(f"with the flags {flags}, the files contain more than this: {found}")
        counts += found
    return counts


def depose(workload: Workload, archive: Path | None) -> Counter:
    cluster = workload.cluster
    if isinstance(workload, ConsulWorkload):
        leader = cluster.leader()
    else:
        states = {node: json.loads(cluster.insist(node, "POST", "/v3/maintenance/status", {})) for node in cluster.nodes}
        leader = next(node for node, it in states.items() if it["leader"] == it["header"]["member_id"])
    assert all(cluster.put(leader, f"key{number}") for number in range(5))
    assert wait(lambda: all(cluster.has(node, "key4") for node in cluster.nodes), 30)
    served = workload.read()
    cluster.kill(*cluster.others(leader))
    assert not cluster.put(leader, "ghost")
    cluster.kill()
    counts = Counter(judge(served, cluster.data(node)) for node in cluster.nodes)
    if archive:
        cluster.data(leader).rename(cluster.root / "leader")
        cluster.data(cluster.helper(leader)).rename(cluster.root / "follower")
        pack(cluster.root, ["leader", "follower"], archive)
    return counts


def drill(server: str, scene: str, seed: int, options: argparse.Namespace, root: Path) -> Counter:
    cluster = cluster_of(server, root, options.port, scene, options.requests)
    workload = (ConsulWorkload if server == "consul" else EtcdWorkload)(cluster, seed)
    workload.is_ambiguous, node, base = scene == "ambiguous", cluster.data(1), root / "base.snap"
    try:
        cluster.found()
        workload.begin()
        if scene == "deposed":
            return depose(workload, options.record and options.record / f"{server}-{scene}.tar.gz")
        if scene == "restored" or (scene in ("late", "compacted") and server != "consul"):
            workload.run(options.requests // 3)
            workload.save(base)
            restore(workload)
        workload.run(options.requests // 2)
        if scene != "restored":
            workload.save(base)
        purged = None
        if scene == "trimmed":
            workload.run(options.requests // 4)
            purged = None if server == "consul" else fill_segment(workload)
        workload.run(options.requests // 2)
        if scene in ("compacted", "trimmed"):
            discard_past(workload)
        # A kill leaves entries that the store has not applied.
        cluster.kill() if seed % 2 else cluster.stop()
        if purged:
            # etcd would remove it only after its next snapshot.
            purged.rename(root / "purged")
        counts = compare(workload, scene, options.every)
        if scene == "restored" and server != "consul":
            check_restored_base(workload)
        later = list(workload.states.items())[-options.requests // 3 :]
        if options.record:
            record(workload, options.record / f"{server}-{scene}.tar.gz")
            return counts
        if purged:
            (root / "purged").rename(purged)
        cluster.start(1)
        assert wait(lambda: cluster.is_up(1) and (cluster.put(1, "up") or (server != "consul" and workload.index())), 60)
        check_script(workload, node, max(later, key=lambda it: len(it[1]))[0])
        return counts
    except Broken:
        if options.keep and base.exists():
            cluster.kill()
            record(workload, options.keep / f"{server}-{scene}-{seed}.tar.gz")
        raise
    finally:
        cluster.kill()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--servers", nargs="+", default=RELEASES, choices=RELEASES)
    parser.add_argument("--scenes", nargs="+", default=SCENES, choices=SCENES)
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2])
    parser.add_argument("--requests", type=int, default=400)
    parser.add_argument("--every", type=int, default=1, help="compare after every so many requests")
    parser.add_argument("--record", type=Path, help="a directory for the workloads as fixtures")
    parser.add_argument("--keep", type=Path, help="a directory for the workloads that raftlog gets wrong")
    parser.add_argument("--port", type=int, default=15700)
    options, broken = parser.parse_args(), 0
    for server in options.servers:
        if not SERVERS[server].is_installed():
            print(f"skipped: {server} is not installed; tests/drills/README.md says how to get it")
            continue
        for scene, seed in ((scene, seed) for scene in options.scenes for seed in options.seeds):
            with tempfile.TemporaryDirectory() as temporary:
                try:
                    outcome = json.dumps(drill(server, scene, seed, options, Path(temporary)))
                except Broken as error:
                    outcome, broken = f"BROKEN: {error}", broken + 1
            print(f"{server} {scene} seed {seed}: {outcome}", flush=True)
    return min(broken, 1)


if __name__ == "__main__":
    sys.exit(main())
