"""Cuts the power of real ext4 and xfs during `raftlog apply` and `raftlog revert`.

The command is killed before each of its renames, links and syncs, and is also run to its end. Then the
file system is shut down, with and without a commit of its journal, and mounted again.
"""

import argparse
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from interruption import RENAMES_LINKS_AND_SYNCS, Call, calls_of, kill_before
from tools import (
    Broken,
    Skipped,
    apply_command,
    copy,
    digests,
    is_marker,
    is_unfinished,
    raftlog,
)
from volumes import Volume, volume

FIXTURES = Path(__file__).parents[2] / "fixtures"
# The archive of each change, the log in its node, and a command that makes the change, or that
# writes a result to another file system and prints how to apply it.
CHANGES = {
    "a file": ("boltdb/nomad-bolt.tar.gz", "raft.db", "compact NODE --out result"),
    "another format": ("raft-wal/nomad-wal.tar.gz", "wal", "migrate NODE --to boltdb --in-place"),
    "a data directory": ("etcd/etcd34-basic.tar.gz", "wal", "rewind NODE --skip 28 --out result"),
}
ETCD_BARRIER = "ffffffffffffffff-ffffffffffffffff.wal"
COLUMNS = ["cuts", "old", "new", "barred", "broken"]


class Change:
    """One node on a volume, and a result for it in `work`."""

    def __init__(self, name: str, disk: Volume, work: Path) -> None:
        archive, log, command = CHANGES[name]
        self.disk, self.work, self.node = disk, work, disk.place / "node"
        (work / "unpacked").mkdir(parents=True)
        subprocess.run(["tar", "xzf", FIXTURES / archive, "--no-same-owner", "-C", work / "unpacked"], check=True)
        found = min((work / "unpacked").rglob(log))
        [top] = (work / "unpacked").iterdir()
        self.log = found.relative_to(top)
        copy(top, work / "apply")
        self.begin("apply")
        self.old = digests(self.node)
        words = command.replace("NODE", str(self.node)).split()
        apply = ["raftlog", *words] if "--in-place" in words else shlex.split(apply_command(raftlog(work, *words)))
        self.commands = {"apply": apply, "revert": ["raftlog", "revert", str(self.node)]}
        self.calls = {"apply": calls_of(self.commands["apply"], work, RENAMES_LINKS_AND_SYNCS)}
        self.new = digests(self.node)
        copy(self.node, work / "revert")
        self.calls["revert"] = calls_of(self.commands["revert"], work, RENAMES_LINKS_AND_SYNCS)
        assert self.old != self.new

    def begin(self, command: str) -> None:
        shutil.rmtree(self.node, ignore_errors=True)
        copy(self.work / command, self.node)
        self.disk.sync()

    def state(self, node: Path) -> str:
        files = digests(node)
        markers = [Path(it) for it in files if is_marker(node / it)]
        if any(it.is_relative_to(self.log) for it in markers) or any(node.glob(f"{self.log}/{ETCD_BARRIER}")):
            return "barred"
        # The barrier of the other format does not stop this server.
        files = {name: digest for name, digest in files.items() if Path(name) not in markers}
        if files not in (self.old, self.new):
            raise Broken(f"the node has neither its old files nor its new ones: {sorted(files)}")
        return "old" if files == self.old else "new"

    def cut(self, command: str, call: Call | None, commits_journal: bool) -> str:
        """Without a `call`, the cut comes after the command has succeeded."""
        self.begin(command)
        if call:
            kill_before(call, self.commands[command], self.work)
        else:
            subprocess.run(self.commands[command], capture_output=True, check=False)
        self.disk.cut_power(commits_journal)
        state, is_reported = self.state(self.node), is_unfinished(raftlog(self.work, "verify", str(self.node)))
        if state == "barred" and not is_reported:
            raise Broken("verify does not report the unfinished change")
        if not call and (is_reported or state != {"apply": "new", "revert": "old"}[command]):
            raise Broken(f"the command has succeeded, but the node is {state}")
        if command == "apply":
            other = self.work / "other"
            shutil.rmtree(other, ignore_errors=True)
            copy(self.node, other)
            self.expect(["raftlog", "revert", str(other)], other, self.old)
        self.expect(self.commands[command], self.node, self.new if command == "apply" else self.old)
        return state

    def expect(self, command: list[str], node: Path, files: dict[str, str]) -> None:
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if digests(node) != files or [*node.glob(".raftlog/*ing")]:
            raise Broken(f"{command[1]} leaves other files: {(done.stdout + done.stderr)[-400:]}")


def cut_all(kind: str, options: argparse.Namespace) -> Counter:
    counts = Counter()
    with tempfile.TemporaryDirectory() as temporary, volume(kind, Path(temporary, "image"), Path(temporary, "disk")) as disk:
        for number, name in enumerate(options.changes):
            change = Change(name, disk, Path(temporary, str(number)))
            cuts = [(command, call, commits) for command, calls in change.calls.items() for call in [None, *calls] for commits in (True, False)]
            for command, call, commits in cuts[:: options.every]:
                try:
                    counts.update(["cuts", change.cut(command, call, commits)])
                except Broken as broken:
                    print(f"{kind}, {name}: {command} before {call or 'nothing'}, journal committed: {commits}: BROKEN: {broken}", flush=True)
                    counts.update(["cuts", "broken"])
    return counts


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--changes", nargs="+", choices=CHANGES, default=list(CHANGES))
    parser.add_argument("--every", type=int, default=1, help="make only each n-th cut; an odd number varies the commit")
    options, is_broken = parser.parse_args(), False
    with ThreadPoolExecutor() as pool:
        for kind, counted in [(it, pool.submit(cut_all, it, options)) for it in ("ext4", "xfs")]:
            try:
                counts = counted.result()
            except Skipped as skipped:
                print(f"skipped: power cuts of {kind} during apply and revert, as {skipped}")
                continue
            print(f"{kind}, apply and revert: " + ", ".join(f"{counts[it]} {it}" for it in COLUMNS))
            is_broken |= counts["broken"] > 0
    return is_broken


if __name__ == "__main__":
    sys.exit(main())
