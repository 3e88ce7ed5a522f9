"""A server with acknowledged writes, for the drills of the commands that change a node."""

import argparse
import contextlib
import itertools
import json
import os
import re
import subprocess
import tempfile
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from servers import SERVERS
from servers.cluster import PORTS, wait
from tools import Broken, Skipped, raftlog
from troubles import NOBODY
from volumes import Volume, volume


class Rescue:
    """`server` may end in `+raft-wal` or `+wal-dir`. As root, the server runs as another user than raftlog."""

    def __init__(self, server: str, root: Path, port: int, size: int = 1) -> None:
        name, _, variant = server.partition("+")
        if not SERVERS[name].is_installed():
            raise Skipped(f"{name} is not installed")
        self.root, self.stage, self.exits = root, root / "stage", contextlib.ExitStack()
        self.stage.mkdir(parents=True)
        self.cluster = cluster = SERVERS[name](self.stage, port, size, False)
        self.data = cluster.data(1)
        self.acknowledged: list[str] = []
        self.numbers = itertools.count()
        # The flags that locate the node.
        self.flags: list[str] = []
        if os.geteuid() == 0:
            may_run = subprocess.run(["sh", "-c", f"command -v {cluster.program}"], user=NOBODY, env=cluster.environment(), capture_output=True, check=False)
            cluster.user = None if may_run.returncode else NOBODY
        if variant == "raft-wal":
            cluster.settings = {"raft_wal": "true"}
        if variant == "wal-dir":
            cluster.wal_dir = self.stage / "fast/wal"
            cluster.wal_dir.parent.mkdir()
            cluster.hand_over(cluster.wal_dir.parent)
            self.flags = ["--wal-dir", str(cluster.wal_dir)]

    def close(self) -> None:
        self.cluster.kill()
        self.exits.close()

    def mount(self, place: Path) -> Volume:
        disk = self.exits.enter_context(volume("ext4", self.root / f"{place.name}.image", place))
        (place / "lost+found").rmdir()
        self.cluster.hand_over(place)
        return disk

    def ask(self, command: str, *arguments: str) -> dict:
        """Runs raftlog on node 1, which it names by a relative path."""
        return raftlog(self.stage, command, self.cluster.path(1), *arguments, *self.flags)

    def paste(self, commands: list[str], directory: Path | None = None) -> list[int]:
        """As in a terminal, each line runs whatever the one before it did. Returns their exit codes."""
        if not commands:
            raise Broken("no command is printed")
        # A hardened machine has this umask.
        return [subprocess.run(it, shell=True, cwd=directory or self.stage, umask=0o077, capture_output=True, check=False).returncode for it in commands]

    def write(self, count: int) -> None:
        for key in (f"key{number:04}x" for number in itertools.islice(self.numbers, count)):
            if not wait(lambda key=key: self.cluster.put(1, key), 30):
                raise Broken(f"the server takes no write: {self.cluster.last_words(1)}")
            self.acknowledged.append(key)

    def live(self) -> None:
        """Founds the cluster, takes the backup `old.tar.zst` between two series of writes, and stops it."""
        self.cluster.found()
        self.write(20)
        # Not every format can be copied while its server runs.
        if self.ask("backup", "../old.tar.zst", "--live")["error"]:
            self.cluster.stop()
            self.ask("backup", "../old.tar.zst")
            self.start()
        self.write(60)
        if self.cluster.is_trimmed:
            self.cluster.snapshot()
        self.cluster.stop()

    def start(self) -> None:
        if not (self.cluster.start_all(self.cluster.nodes) and self.cluster.takes_writes(1, 60)):
            raise Broken(f"the server does not start: {self.cluster.last_words(1)}")

    def served(self) -> list[str]:
        """Those of the acknowledged writes that the running server has."""
        return list(self.cluster.contents(1, self.acknowledged))

    def expect(self, keys: list[str]) -> None:
        """Starts the server, which must have exactly these of the acknowledged writes, and kills it."""
        self.start()
        if not wait(lambda: self.served() == keys, 5):
            raise Broken(f"the server has {len(self.served())} acknowledged writes, but should have {len(keys)}")
        self.cluster.kill()

    def index_of(self, key: str) -> int:
        command = ["raftlog", "inspect", self.data, "--entries", "--grep", key, "--json", *self.flags]
        lines = map(json.loads, subprocess.run(command, capture_output=True, check=False).stdout.splitlines())
        return next(it["index"] for it in lines if it["type"] == "entry")


# A name, the server, the size of its cluster, and the drill. The drill may return a note.
Drill = tuple[str, str, int, Callable[[Rescue], str | None]]


def play(drill: Drill, root: Path, port: int) -> bool:
    name, server, size, function = drill
    try:
        with contextlib.closing(Rescue(server, root, port, size)) as rescue:
            verdict = ": ".join(filter(None, [function(rescue), "ok"]))
    except Skipped as skipped:
        print(f"skipped: {name} on {server}, as {skipped}", flush=True)
        return True
    except Broken as broken:
        verdict = f"BROKEN: {broken}"
    except Exception:  # noqa: BLE001 - one drill that cannot go on must not end the others
        verdict = f"BROKEN: the drill cannot go on\n{traceback.format_exc()}"
    print(f"{name} on {server}: {verdict}", flush=True)
    return not verdict.startswith("BROKEN")


def main(description: str, drills: list[Drill], port: int) -> bool:
    """Whether a drill is broken."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--only", default="", help="only drills that match, such as 'on etcd'")
    parser.add_argument("--jobs", type=int, default=4)
    parser.add_argument("--port", type=int, default=port, help=f"the first port; each drill takes {PORTS}")
    options = parser.parse_args()
    chosen = [it for it in drills if re.search(options.only, f"{it[0]} on {it[1]}")]
    with tempfile.TemporaryDirectory() as temporary, ThreadPoolExecutor(options.jobs) as pool:
        os.chmod(temporary, 0o711)
        plays = [pool.submit(play, it, Path(temporary, str(at)), options.port + PORTS * at) for at, it in enumerate(chosen)]
    return not all(it.result() for it in plays)
