"""Kills raftlog just before one of its system calls, with strace."""

import re
import shutil
import subprocess
import tempfile
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

from tools import Broken, Skipped

RENAMES = "/^rename"
RENAMES_LINKS_AND_SYNCS = "/^(rename|link|fsync|fdatasync)"


@dataclass(frozen=True)
class Call:
    name: str
    # 1 for the first call with this name.
    number: int

    def __str__(self) -> str:
        return f"{self.name} {self.number}"


def check_strace() -> None:
    if not shutil.which("strace") or subprocess.run(["strace", "true"], capture_output=True, check=False).returncode:
        raise Skipped("strace is missing or may not trace")


def calls_of(command: list[str], directory: Path, kinds: str) -> list[Call]:
    """Runs the command to its end."""
    check_strace()
    with tempfile.NamedTemporaryFile("r") as trace:
        done = subprocess.run(["strace", "-o", trace.name, "-e", f"trace={kinds}", *command], cwd=directory, capture_output=True, text=True, check=False)
        names = re.findall(r"(?m)^(\w+)\(", trace.read())
    if done.returncode not in (0, 3) or not names:
        raise Broken(f"{command} exits with {done.returncode} after {len(names)} calls: {(done.stdout + done.stderr)[-600:]}")
    counts, calls = Counter(), []
    for name in names:
        counts[name] += 1
        calls.append(Call(name, counts[name]))
    return calls


def kill_before(call: Call, command: list[str], directory: Path) -> None:
    check_strace()
    injection = ["-e", f"trace={call.name}", "-e", f"inject={call.name}:signal=KILL:when={call.number}"]
    done = subprocess.run(["strace", "-o", "/dev/null", *injection, *command], cwd=directory, capture_output=True, check=False)
    if done.returncode not in (-9, 128 + 9):
        raise Broken(f"{command} exits with {done.returncode} before {call}")
