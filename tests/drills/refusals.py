"""Gives the real servers intact files that they may refuse, compares the result with raftlog's, and follows its steps."""

import argparse
import shutil
import subprocess
import sys
import tempfile
import traceback
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from servers import SERVERS
from servers.cluster import PORTS, THRESHOLD, Cluster
from tools import commands_of, copy, raftlog, start_of

KEYS = [f"key{number}" for number in range(THRESHOLD + 5)]
# Each runs in a directory with the files of a snapshot, whose names are in $all.
PACKINGS = {
    "exact": "tar -b1 -czf ../x.snap $all",
    "pax": "tar -b1 --format=pax -czf ../x.snap $all",
    "padded": "tar -czf ../x.snap $all",
    "zeros after gzip": "(tar -b1 -cf - $all | gzip; head -c 512 /dev/zero) > ../x.snap",
    "one end block": "tar -b1 -cf - $all | head -c -512 | gzip > ../x.snap",
    "partial end block": "tar -b1 -cf - $all | head -c -100 | gzip > ../x.snap",
    "dot names": "tar -b1 -czf ../x.snap ./*",
    "dot": "tar -b1 -czf ../x.snap .",
    "folder": "tar -b1 -czf ../x.snap ../in",
    "not compressed": "tar -b1 -cf ../x.snap $all",
    "bzip2": "tar -b1 -cjf ../x.snap $all",
    "other file": "touch README && tar -b1 -czf ../x.snap $all README",
    "directory": "mkdir empty && tar -b1 -czf ../x.snap $all empty",
    "global header": "tar -b1 --format=pax --pax-option=comment=x -czf ../x.snap $all",
    "state twice": "tar -b1 --hard-dereference -czf ../x.snap $all state.bin",
    "no sums": "rm SHA256SUMS && tar -b1 -czf ../x.snap *",
    "binary sums": "sha256sum -b meta.json state.bin > SHA256SUMS && tar -b1 -czf ../x.snap $all",
    "sums with CRLF": "sed -i 's/$/\\r/' SHA256SUMS && tar -b1 -czf ../x.snap $all",
    "sums with an empty line": "echo >> SHA256SUMS && tar -b1 -czf ../x.snap $all",
}
SAMPLE = ("padded", "dot")


def shell(directory: Path, script: str) -> None:
    subprocess.run(script, shell=True, cwd=directory, capture_output=True, check=True)


def repacked(packings: list[str], cluster: Cluster) -> None:
    """raftlog objects to exactly those archives that the server refuses, and the server restores them once repacked."""
    cluster.found()
    method, path = cluster.snapshot_api
    saved = cluster.insist(1, "GET", path)

    def is_restored(file: Path) -> bool:
        assert cluster.takes_writes(1)
        return 200 <= cluster.ask_bytes(1, method, path, file.read_bytes(), 30)[0] < 300

    for name in packings:
        directory = cluster.root / name
        (directory / "in").mkdir(parents=True)
        (directory / "saved.snap").write_bytes(saved)
        shell(directory / "in", f"tar -xf ../saved.snap && all=$(ls) && {PACKINGS[name]}")
        report = raftlog(directory, "verify", "x.snap")
        assert (report["exit_code"] == 0) == is_restored(directory / "x.snap"), f"{name}: {report['findings']}"
        if report["exit_code"]:
            (command,) = (it for it in commands_of(report) if not it.startswith("raftlog explain"))
            shell(directory, command)
            assert is_restored(directory / "x.repacked.snap"), f"{name}: {command}"


def copied(cluster: Cluster) -> None:
    """A copy of `etcdctl backup` serves only after the printed step, and then has every key."""
    cluster.found()
    assert all(cluster.put(1, key) for key in KEYS)
    cluster.stop()
    tool = "etcdctl" if cluster.release == "3.4" else "etcdutl"
    command = [tool, "backup", "--with-v3", "--data-dir", "n1", "--backup-dir", "copy"]
    subprocess.run(command, cwd=cluster.root, env=cluster.environment() | {"ETCDCTL_API": "2"}, capture_output=True, check=True)
    cluster.set_aside(1)
    (cluster.root / "copy").rename(cluster.data(1))
    cluster.start(1)
    assert not cluster.takes_writes(1, 2)
    cluster.kill()
    assert start_of(raftlog(cluster.root, "verify", "n1"))["answer"] == "no"
    assert any("--force-new-cluster" in step for step in raftlog(cluster.root, "recover", "n1")["result"]["steps"])
    cluster.start(1, "--force-new-cluster")
    assert cluster.takes_writes(1) and len(cluster.contents(1, KEYS)) == len(KEYS)
    cluster.stop()
    assert start_of(raftlog(cluster.root, "verify", "n1"))["answer"] == "yes"


def upgraded(cluster: Cluster) -> None:
    """raftlog has its note exactly if etcd 3.6 stops on the directory, also after that start."""
    newer = SERVERS["etcd-3.6"](cluster.root / "newer", cluster.first_port, 1, True)
    newer.root.mkdir()
    for method, key, is_in_snapshot, stops in [
        ("PUT", "_hidden", True, False),
        ("PUT", "key", False, True),
        ("GET", "key", True, True),
        ("DELETE", "key", False, True),
        ("GET", "key", True, False),
    ]:
        cluster.start(1, "--enable-v2")
        assert cluster.takes_writes(1) and cluster.ask(1, method, f"/v2/keys/{key}?value=x")[0]
        assert all(cluster.put(1, it) for it in KEYS * is_in_snapshot)
        cluster.stop()
        copy(cluster.data(1), newer.data(1))
        try:
            for _ in range(2):
                has_note = any(it["code"] == "R121" for it in raftlog(newer.root, "verify", "n1")["findings"])
                newer.start(1)
                assert has_note == stops == (not newer.takes_writes(1)), f"{method} {key}: {has_note}, {newer.last_words(1)}"
                newer.kill()
        finally:
            newer.set_aside(1)


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--sample", action="store_true", help="only a few packings, and only etcd 3.4")
    parser.add_argument("--port", type=int, default=21400)
    options = parser.parse_args()
    packings = [it for it in PACKINGS if (it in SAMPLE or not options.sample) and (it != "bzip2" or shutil.which(it))]
    drills = [("repacked", partial(repacked, packings), [server]) for server in ("consul", "nomad", "vault")]
    drills.append(("copied", copied, ["etcd-3.4"]))
    if not options.sample:
        drills += [("copied", copied, ["etcd-3.5"]), ("upgraded", upgraded, ["etcd-3.5", "etcd-3.6"])]

    def is_broken(at: int) -> bool:
        name, drill, servers = drills[at]
        if not all(SERVERS[it].is_installed() for it in servers):
            print(f"skipped: {name}, as it needs {' and '.join(servers)}")
            return False
        with tempfile.TemporaryDirectory() as root:
            cluster = SERVERS[servers[0]](Path(root), options.port + PORTS * at, 1, True)
            try:
                drill(cluster)
            except Exception:  # noqa: BLE001 - one drill that fails must not end the others
                print(f"{servers[0]} {name}: BROKEN\n{traceback.format_exc()}", flush=True)
                return True
            finally:
                cluster.kill()
        print(f"{servers[0]} {name}: ok", flush=True)
        return False

    with ThreadPoolExecutor(len(drills)) as pool:
        return any(list(pool.map(is_broken, range(len(drills)))))


if __name__ == "__main__":
    sys.exit(main())
