"""Kills raftlog before each rename of a change, and starts the real server on what is left.

The server must either fail to start, or have all its old writes or all its new ones. A failed start must
harm neither finishing nor reverting. After a successful start, neither may lose a later write.
"""

import shutil
import sys
from collections import Counter
from collections.abc import Callable

from interruption import RENAMES, calls_of, check_strace, kill_before
from rescue import Rescue, main
from tools import Broken, copy, is_marker, is_unfinished


def load(rescue: Rescue, name: str) -> None:
    shutil.rmtree(rescue.stage)
    copy(rescue.root / name, rescue.stage)


def save(rescue: Rescue, name: str) -> None:
    shutil.rmtree(rescue.root / name, ignore_errors=True)
    copy(rescue.stage, rescue.root / name)


def interrupt(rescue: Rescue, command: list[str], old: list[str], new: list[str], configure: Callable[[bool], None]) -> str:
    """`old` and `new` are the writes of the node before and after the command. `configure` sets the server up for either."""
    cluster, outcomes = rescue.cluster, Counter()
    load(rescue, "old")
    for call in calls_of(command, rescue.stage, RENAMES):
        load(rescue, "old")
        kill_before(call, command, rescue.stage)
        if not is_unfinished(rescue.ask("verify")):
            continue
        # The operator changes the configuration as soon as the old log is gone.
        configure(not (rescue.data / "raft/raft.db").exists())
        try:
            outcomes[after_start(rescue, old, new) if cluster.start_all([1]) else after_failure(rescue, old, new, configure)] += 1
        except Broken as broken:
            raise Broken(f"killed before {call}: {broken}") from broken
    if not outcomes["barred"]:
        raise Broken(f"no barrier has stopped the server: {outcomes}")
    return ", ".join(f"{count} {outcome}" for outcome, count in outcomes.items())


def after_failure(rescue: Rescue, old: list[str], new: list[str], configure: Callable[[bool], None]) -> str:
    rescue.cluster.kill()
    save(rescue, "failed")
    # Vault writes to its store before it opens its log. If the log of the other format has no barrier any
    # more, raftlog cannot tell that write from a successful start on that log.
    meta = rescue.data / "raft/wal/wal-meta.db"
    may_have_run = meta.exists() and not is_marker(meta) and meta.parent.with_name("raft.db").exists()
    for next_step, keys in [(["repair", "--in-place"], new), (["revert"], old)]:
        load(rescue, "failed")
        if error := rescue.ask(*next_step).get("error"):
            if may_have_run and next_step == ["revert"] and error["kind"] in ("refused", "loss"):
                return "barred and finished, but not reverted"
            raise Broken(f"{next_step[0]} fails after a failed start: {error['message']}")
        configure(next_step[0] == "repair")
        rescue.expect(keys)
    return "barred"


def after_start(rescue: Rescue, old: list[str], new: list[str]) -> str:
    cluster = rescue.cluster
    if not (cluster.takes_writes(1) and cluster.put(1, "later")):
        raise Broken(f"the server starts, but takes no write: {cluster.last_words(1)}")
    if (served := rescue.served()) not in (old, new):
        raise Broken(f"the server starts with {len(served)} writes, not {len(old)} or {len(new)}")
    cluster.kill()
    errors = [rescue.ask(*next_step)["error"] for next_step in (["repair", "--in-place"], ["revert"])]
    if is_unfinished(rescue.ask("verify")):
        raise Broken(f"the change can be neither finished nor reverted: {errors}")
    rescue.start()
    if rescue.served() != served or not cluster.has(1, "later"):
        raise Broken("a write is lost after the server has run")
    cluster.kill()
    return "started"


def restoring(rescue: Rescue) -> str:
    check_strace()
    # The snapshot has to go too, so more than one file changes.
    rescue.cluster.is_trimmed = True
    rescue.live()
    save(rescue, "old")
    command = ["raftlog", "restore", "../old.tar.zst", rescue.cluster.path(1), "--in-place", "--allow-loss", *rescue.flags]
    return interrupt(rescue, command, rescue.acknowledged, rescue.acknowledged[:20], lambda _: None)


def migrating(rescue: Rescue) -> str:
    def configure(is_new: bool) -> None:
        rescue.cluster.settings = {"raft_wal": "true"} if is_new else None

    check_strace()
    rescue.live()
    save(rescue, "old")
    command = ["raftlog", "migrate", rescue.cluster.path(1), "--to", "raft-wal", "--in-place"]
    return interrupt(rescue, command, rescue.acknowledged, rescue.acknowledged, configure)


SERVERS = ["consul", "nomad", "vault", "vault+raft-wal", "etcd-3.4", "etcd-3.4+wal-dir", "etcd-3.5", "etcd-3.6", "etcd-3.7", "dqlite"]
DRILLS = [("migrate", "vault", 1, migrating), *(("restore", it, 1, restoring) for it in SERVERS)]

if __name__ == "__main__":
    sys.exit(main(__doc__, DRILLS, 27000))
