"""What a node, a backup or a saved file holds, and so whether `rewind` may refuse."""

import json
import subprocess
from dataclasses import dataclass
from pathlib import Path

from tools import Broken, raftlog


@dataclass
class Source:
    """A node, a backup or a saved file, with the indexes of its states and of its entries."""

    node: int
    path: Path
    states: list[int]
    entries: range


def run(directory: Path, *arguments: object, codes: tuple[int, ...] = (0,)) -> dict:
    """The report of a raftlog command that must end with one of these codes."""
    command = ["raftlog", *map(str, arguments)]
    done = subprocess.run([*command, "--json"], cwd=directory, capture_output=True, text=True, check=False)
    report = json.loads(done.stdout or "{}") | {"code": done.returncode}
    if done.returncode not in codes:
        words = report.get("error") or [it["message"] for it in report.get("findings", [])] or done.stderr
        raise Broken(f"`{' '.join(command)}` exits with {done.returncode}: {str(words)[:600]}")
    return report


def log_of(path: Path, *flags: str) -> range:
    """The indexes in the log of a node. An empty one lies just behind the snapshot."""
    group = raftlog(path.parent, "inspect", str(path), *flags)["result"]["groups"][0]
    end = (group["last_index"] or group["snapshot"]["index"]) + 1
    return range(group["first_index"] or end, end)


def source_of(node: int, directory: Path, path: Path, *flags: str) -> Source:
    """Judges mostly by the names of the files in `directory`, which `path` is or holds. The empty state has index 0."""
    entries = log_of(directory, *flags)
    if segments := [int(it.stem.split("-")[1], 16) for it in directory.glob("member/wal/*.wal")]:
        return Source(node, path, [0, entries.stop - 1], range(max(min(segments), 1), entries.stop))
    if (directory / "vault.db").exists():
        return Source(node, path, [entries.stop - 1], entries)
    return Source(node, path, [0, *(int(it.name.split("-")[1]) for it in directory.glob("**/snapshots/*[0-9]"))], entries)


def stamps(paths: list[Path]) -> dict[Path, tuple[int, int]]:
    """Any write changes these."""
    return {it: (it.stat().st_size, it.stat().st_ctime_ns) for path in paths for it in [path, *path.rglob("*")]}


def can_reach(last: int, node: Source, bases: list[Source], floor: int) -> bool:
    """Whether some state, and all entries from it to `last`, can be had."""

    def is_covered(after: int, to: int) -> bool:
        return all(any(index in it.entries for it in [node, *bases]) for index in range(after + 1, to + 1))

    # A state that no log touches needs no rewind: the server's own tools restore it.
    is_in_a_log = is_covered(last - 1, last) or is_covered(last, last + 1)
    return is_in_a_log and any(floor <= state <= last and is_covered(state, last) for it in [node, *bases] for state in it.states)


def base_flags(bases: list[Source]) -> list[object]:
    return [word for it in bases for word in ("--base", it.path)]
