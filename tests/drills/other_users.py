"""Checks on real servers that run as their own user that a restore by another user gives them files that they can
open, or prints the command that does. Needs root."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from servers import SERVERS, Cluster
from servers.cluster import ENVIRONMENT, wait

PORT = 24700
KEYS = [f"k{number}" for number in range(60)]
# The server's user has the group of the same number. The backup user is another member of that group.
ROOT, SERVER, BACKUP_USER = 0, 4001, 4002
SHARE_WITH_GROUP = "chmod -R g=u,o= n1 && find n1 -type d -exec chmod g+s {} +"


def shell(cluster: Cluster, script: str) -> None:
    subprocess.run(script, shell=True, cwd=cluster.root, check=True)


def raftlog_as(cluster: Cluster, user: int, *arguments: str) -> dict:
    command = [cluster.root / "raftlog", *arguments, "--json"]
    done = subprocess.run(command, cwd=cluster.root, user=user, group=user, extra_groups=[SERVER], capture_output=True, check=False)
    report = json.loads(done.stdout)
    assert report["exit_code"] == 0, report
    return report


def assert_serves(cluster: Cluster) -> None:
    assert cluster.start_all([1]) and cluster.takes_writes(1, 90), cluster.last_words(1)
    assert len(cluster.contents(1, KEYS)) == len(KEYS)
    cluster.kill()


def assert_serves_only_after_fix(cluster: Cluster, report: dict) -> None:
    assert not cluster.start_all([1]), "the warning is needless"
    assert "permission denied" in cluster.output(1), cluster.last_words(1)
    shell(cluster, report["chown"])
    assert_serves(cluster)


def by_member_of_group(cluster: Cluster) -> None:
    shell(cluster, SHARE_WITH_GROUP)
    raftlog_as(cluster, BACKUP_USER, "backup", "n1", "out/shared.tar")
    shell(cluster, "rm -r n1/*")
    assert "chown" not in raftlog_as(cluster, BACKUP_USER, "restore", "out/shared.tar", "n1", "--in-place")
    assert_serves(cluster)


def by_member_who_may_only_read(cluster: Cluster) -> None:
    shell(cluster, f"chown -R {SERVER}:{SERVER} n1 && chmod -R g=rX,o= n1")
    raftlog_as(cluster, BACKUP_USER, "backup", "n1", "out/readable.tar")
    shell(cluster, "rm -r n1/* n1/.raftlog && chmod g+w n1")
    assert_serves_only_after_fix(cluster, raftlog_as(cluster, BACKUP_USER, "restore", "out/readable.tar", "n1", "--in-place"))


def by_root_onto_volume_of_group(cluster: Cluster) -> None:
    shell(cluster, "chown -R 0:0 n1 && chmod -R go= n1")
    raftlog_as(cluster, ROOT, "backup", "n1", "out/of-root.tar")
    shell(cluster, f"rm -r n1 && install -d -g {SERVER} -m 2770 n1")
    assert_serves_only_after_fix(cluster, raftlog_as(cluster, ROOT, "restore", "out/of-root.tar", "n1", "--in-place"))


def drill(name: str, root: Path) -> None:
    # The other users may be unable to reach the programs where they are installed.
    root.chmod(0o755)
    for program in ("raftlog", SERVERS[name].program):
        shutil.copy(shutil.which(program), root)
    ENVIRONMENT.update(PATH=f"{root}:{os.environ['PATH']}", HOME=str(root / "out"))
    cluster = SERVERS[name](root, PORT, 1, is_trimmed=True)
    cluster.user = SERVER
    shell(cluster, "mkdir -m 1777 out")
    try:
        cluster.found()
        for key in KEYS:
            assert wait(lambda key=key: cluster.put(1, key), 60), key
        cluster.snapshot()
        cluster.kill()
        for restore in (by_member_of_group, by_member_who_may_only_read, by_root_onto_volume_of_group):
            restore(cluster)
            print(f"{name}: {restore.__name__} has passed", flush=True)
    finally:
        cluster.kill()


def main(names: list[str]) -> None:
    if os.geteuid() != ROOT:
        print("skipped: only root can run servers as another user")
        return
    for name in names or ["consul", "vault"]:
        if not SERVERS[name].is_installed():
            print(f"skipped: {name} is not installed")
            continue
        with tempfile.TemporaryDirectory() as root:
            drill(name, Path(root))


if __name__ == "__main__":
    main(sys.argv[1:])
