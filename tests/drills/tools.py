"""The programs that the drills run, other than servers."""

import json
import subprocess
from pathlib import Path


class Broken(Exception):
    """A drill has broken a rule."""


def copy(source: Path, target: Path) -> None:
    subprocess.run(["cp", "-a", "--sparse=always", source, target], check=True)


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
