"""Converts a node to raft-wal and back, and starts its server with the right and the wrong setting.

The server must either have all its writes, or exit without creating a log.
"""

import shutil
import sys

from rescue import Rescue, main
from tools import Broken, raftlog


def succeed(report: dict) -> None:
    problems = [it for it in report["findings"] if it["severity"] != "info"]
    if report["error"] or problems:
        raise Broken(f"{report['command']} reports {report['error'] or problems}")


def convert(rescue: Rescue, to: str) -> None:
    succeed(rescue.ask("migrate", "--to", to, "--in-place"))


def expect_refusal(rescue: Rescue) -> None:
    cluster = rescue.cluster
    if cluster.start_all([1]) or any(it.exists() for it in rescue.data.glob("**/raft/raft.db") if ".raftlog" not in it.parts):
        raise Broken("the server has created a second log")
    if "raft.db: no such file" not in cluster.output(1):
        raise Broken(f"the server exits for another reason: {cluster.last_words(1)}")
    cluster.kill()
    succeed(rescue.ask("verify"))


def wrong_setting(rescue: Rescue) -> None:
    rescue.live()
    convert(rescue, "raft-wal")
    expect_refusal(rescue)
    succeed(rescue.ask("backup", "../converted.tar.zst"))
    shutil.rmtree(rescue.data)
    succeed(raftlog(rescue.stage, "restore", "../converted.tar.zst", rescue.cluster.path(1)))
    expect_refusal(rescue)
    convert(rescue, "boltdb")
    rescue.expect(rescue.acknowledged)


def reverting(rescue: Rescue) -> None:
    rescue.live()
    convert(rescue, "raft-wal")
    expect_refusal(rescue)
    succeed(rescue.ask("revert"))
    rescue.expect(rescue.acknowledged)


def right_setting(rescue: Rescue) -> None:
    rescue.live()
    convert(rescue, "raft-wal")
    rescue.cluster.settings = {"raft_wal": "true"}
    rescue.start()
    rescue.write(10)
    succeed(rescue.ask("backup", "../live.tar.zst", "--live"))
    rescue.cluster.stop()
    # The way back needs no placeholder, because raft.db overrides the setting.
    convert(rescue, "boltdb")
    rescue.expect(rescue.acknowledged)
    if (rescue.data / "raft/wal").exists():
        raise Broken("the server has created a second log")


SERVERS = ["consul", "nomad", "vault"]
DRILLS = [
    *(("wrong setting", it, 1, wrong_setting) for it in SERVERS),
    *(("revert", it, 1, reverting) for it in SERVERS),
    ("right setting", "vault", 1, right_setting),
]

if __name__ == "__main__":
    sys.exit(main(__doc__, DRILLS, 29500))
