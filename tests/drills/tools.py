"""The programs that the drills run, other than servers."""

import contextlib
import hashlib
import json
import os
import subprocess
from pathlib import Path


class Broken(Exception):
    """A drill has broken a rule."""


class Skipped(Exception):
    """A drill needs something that this machine lacks."""


def copy(source: Path, target: Path) -> None:
    subprocess.run(["cp", "-a", "--sparse=always", source, target], check=True)


def used(file: Path) -> bytes:
    """The file without the zeros that are reserved at its end, of which there can be 64 MB."""
    with open(file, "rb") as opened:
        end = 0
        # The search for data fails behind the last of them.
        with contextlib.suppress(OSError):
            while True:
                end = os.lseek(opened.fileno(), os.lseek(opened.fileno(), end, os.SEEK_DATA), os.SEEK_HOLE)
        return os.pread(opened.fileno(), end, 0).rstrip(b"\0")


def raftlog(directory: Path, *arguments: str) -> dict:
    done = subprocess.run(["raftlog", *arguments, "--json"], cwd=directory, capture_output=True, check=False)
    return json.loads(done.stdout)


def start_of(report: dict) -> dict:
    """What a report of `verify` says about the start."""
    stores = (report["result"] or {}).get("stores") or [{}]
    return stores[0].get("start") or {"answer": "unknown", "starts": "unknown", "remedy": report.get("remedy")}


def alarms_of(report: dict) -> list[str]:
    """The codes of its warnings and errors, such as R109e."""
    return sorted({it["code"] + it["severity"][0] for it in report["findings"] if it["severity"] != "info"})


def commands_of(report: dict) -> list[str]:
    """The commands under `next`."""
    return [it["command"] for it in report.get("next") or [] if it["command"]]


def apply_command(report: dict) -> str:
    """The printed command that installs a result."""
    for command in commands_of(report):
        if command.startswith("raftlog apply "):
            return command
    raise Broken(f"no `raftlog apply` is printed: {report.get('error') or report.get('next')}")


def is_unfinished(report: dict) -> bool:
    """Whether a report says that a change was interrupted."""
    return any(it["code"] == "R137" for it in report["findings"])


def is_marker(file: Path) -> bool:
    with open(file, "rb") as opened:
        return b"raftlog is changing this node" in opened.read(1024)


def digests(top: Path) -> dict[str, str]:
    """Of each file below `top`, except those that raftlog keeps for `revert`."""
    found = {}
    for directory, folders, names in os.walk(top, followlinks=True):
        folders[:] = [it for it in folders if it != ".raftlog"]
        for file in (Path(directory, name) for name in names):
            # A placeholder may be a symbolic link to nothing.
            digest = f"{file.stat().st_size} {hashlib.sha1(used(file)).hexdigest()}" if file.exists() else os.readlink(file)
            found[str(file.relative_to(top))] = digest
    return found
