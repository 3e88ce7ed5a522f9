"""Runs a cluster of an application in tests/helpers, and remembers its acknowledged writes."""

import argparse
import json
import re
import shutil
import socket
import struct
import subprocess
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Self

PATIENCE_S = 90


def confirmed(layout: str) -> str:
    """A printed layout after its guesses were compared with the application's source."""
    return re.sub(r"^\[guessed\]\n(.+\n)*", "", layout, flags=re.MULTILINE)


class Failed(Exception):
    """The application or raftlog has broken a rule."""


class Cluster:
    """The nodes talk through Unix sockets in `root`. A subclass knows the requests of its application."""

    program: str
    name_of: Callable[[int], str] = "n{}".format

    def __init__(self, root: Path, **settings: object) -> None:
        (root / "s").mkdir()
        self.root = root
        self.settings = settings
        self.own_settings: dict[int, dict] = {}
        self.running: dict[int, subprocess.Popen] = {}
        self.acknowledged: list[str] = []
        self.attempts = 0
        self.transcript = (root / "transcript").open("w", buffering=1)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill(*self.running)
        self.transcript.close()

    def directory(self, node: int) -> str:
        return self.name_of(node)

    def arguments(self, node: int, **more: object) -> list[str]:
        place = {"id": node, "dir": self.directory(node), "socks": "s"}
        settings = self.settings | self.own_settings.get(node, {}) | place | more
        return [self.program, *(f"{name}={value}" for name, value in settings.items())]

    def run(self, arguments: list[str], codes: tuple[int, ...] = (0,)) -> str:
        done = subprocess.run(arguments, cwd=self.root, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        print("$", *arguments, f"\n{done.stdout}{done.stderr}[exit {done.returncode}]", file=self.transcript)
        if done.returncode not in codes:
            raise Failed(f"{' '.join(arguments)} has exited with {done.returncode}")
        return done.stdout

    def raftlog(self, line: str, codes: tuple[int, ...] = (0,)) -> dict:
        return json.loads(self.run(["raftlog", *line.split(), "--json"], codes))

    def wait_for(self, what: str, find: Callable[[], Any]) -> Any:
        deadline = time.monotonic() + PATIENCE_S
        while not (found := find()):
            for node, process in self.running.items():
                if process.poll() is not None:
                    raise Failed(f"node {node} has exited with {process.returncode}")
            if time.monotonic() > deadline:
                raise Failed(f"gave up waiting for {what}: {[self.status(node) for node in self.running]}")
            time.sleep(0.05)
        return found

    def start(self, node: int, **settings: object) -> None:
        self.own_settings.setdefault(node, {}).update(settings)
        print("$", *self.arguments(node), "&", file=self.transcript)
        self.running[node] = subprocess.Popen(self.arguments(node), cwd=self.root, stdout=self.transcript, stderr=self.transcript)
        self.wait_for(f"the start of node {node}", lambda: self.status(node))

    def kill(self, *nodes: int) -> None:
        for node in nodes:
            self.running[node].kill()
        for node in nodes:
            self.running.pop(node).wait()

    def connect(self, node: int) -> socket.socket:
        link = socket.socket(socket.AF_UNIX)
        link.settimeout(6)
        link.connect(str(self.root / "s" / str(node)))
        return link

    def leader(self) -> int:
        def leaders() -> list[tuple[int, int]]:
            states = {node: self.status(node) for node in self.running}
            return [(state["term"], node) for node, state in states.items() if state and state["leader"]]

        return max(self.wait_for("a leader", leaders))[1]

    def write(self, count: int) -> None:
        def attempt() -> str | None:
            self.attempts += 1
            key = f"k{self.attempts}"
            return key if self.put(self.leader(), key) else None

        for _ in range(count):
            self.acknowledged.append(self.wait_for("a write", attempt))

    def judge(self) -> None:
        """Requires that all running nodes become equal, and have every acknowledged write."""
        self.write(1)

        def common_data() -> dict | None:
            first, *others = map(self.data, self.running)
            is_current = self.acknowledged[-1] in first
            return first if is_current and all(other == first for other in others) else None

        data = self.wait_for("equal replicas", common_data)
        if lost := [key for key in self.acknowledged if key not in data]:
            raise Failed(f"acknowledged writes are lost: {lost}")

    def status(self, node: int) -> dict | None:
        raise NotImplementedError

    def put(self, node: int, key: str) -> bool:
        raise NotImplementedError

    def data(self, node: int) -> dict:
        raise NotImplementedError


class Shelf(Cluster):
    """The application on raft-rs."""

    program = "shelf"

    def ask(self, node: int, line: str) -> str:
        body = f"0 {line}".encode()
        try:
            with self.connect(node) as link, link.makefile("rb") as answer:
                link.sendall(struct.pack(">Ic", len(body), b"c") + body)
                length, _ = struct.unpack(">Ic", answer.read(5))
                return answer.read(length).decode()
        except (OSError, struct.error):
            return ""

    def status(self, node: int) -> dict | None:
        return json.loads(self.ask(node, "status") or "null")

    def put(self, node: int, key: str) -> bool:
        return self.ask(node, f"put {key} v{key}").startswith("ok")

    def data(self, node: int) -> dict:
        return dict(line.split("=") for line in self.ask(node, "dump").splitlines()[1:])

    def change_members(self, request: str, is_done: Callable[[dict], bool]) -> None:
        def attempt() -> bool:
            leader = self.leader()
            if (state := self.status(leader)) and is_done(state):
                return True
            self.ask(leader, f"conf {request}")
            time.sleep(0.2)
            return False

        self.wait_for(f"the change {request}", attempt)

    def add_learner(self, node: int, **settings: object) -> None:
        self.start(node, boot="none", **settings)
        self.change_members(f"v1 l{node}", lambda state: node in state["learners"])

    def promote(self, *nodes: int) -> None:
        request = "auto " + " ".join(f"+{node}" for node in nodes)
        self.change_members(request, lambda state: set(nodes) <= set(state["voters"]))
        self.wait_for("the end of the joint state", lambda: (self.status(self.leader()) or {}).get("outgoing") == [])


class Pantry(Cluster):
    """The application on openraft."""

    program = "pantry"

    def ask(self, node: int, kind: str, body: object = None) -> Any:
        try:
            with self.connect(node) as link, link.makefile("rb") as answer:
                link.sendall(json.dumps([0, kind, body]).encode())
                link.shutdown(socket.SHUT_WR)
                return json.loads(answer.read()).get("Ok")
        except (OSError, ValueError):
            return None

    def status(self, node: int) -> dict | None:
        return self.ask(node, "status")

    def put(self, node: int, key: str) -> bool:
        return bool(self.ask(node, "put", {"key": key, "value": f"v{key}"}))

    def data(self, node: int) -> dict:
        return self.ask(node, "dump") or {}

    def add_learner(self, node: int, **settings: object) -> None:
        self.start(node, **settings)
        self.wait_for(f"the learner {node}", lambda: self.ask(self.leader(), "learner", node))

    def promote(self, *nodes: int) -> None:
        voters = list(range(1, max(nodes) + 1))
        self.wait_for(f"the voters {voters}", lambda: self.ask(self.leader(), "voters", voters))


def run_seeds(description: str, trial: Callable[[Path, int], list[str]]) -> int:
    """Runs `trial` for each seed, and counts the outcomes that it returns. Returns the exit code."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--seeds", type=int, default=50)
    parser.add_argument("--only", default="", help="a regular expression for the seeds to run")
    parser.add_argument("--jobs", type=int, default=4)
    options = parser.parse_args()

    def outcomes_of(seed: int) -> list[str]:
        root = Path(tempfile.mkdtemp(prefix=f"seed-{seed}-"))
        try:
            outcomes = trial(root, seed)
        except Failed as failure:
            print(f"seed {seed}: {failure}; see {root}/transcript", flush=True)
            return ["failed"]
        shutil.rmtree(root)
        return [*outcomes, "passed"]

    seeds = [seed for seed in range(options.seeds) if re.search(options.only, str(seed))]
    with ThreadPoolExecutor(options.jobs) as pool:
        counts = Counter(outcome for outcomes in pool.map(outcomes_of, seeds) for outcome in outcomes)
    for outcome, count in sorted(counts.items()):
        print(f"{count:5}  {outcome}")
    return 1 if counts["failed"] or not counts["passed"] else 0
