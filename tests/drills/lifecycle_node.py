"""A node of tests/helpers/kvnode: its files, its application, and the writes that it has acknowledged."""

import contextlib
import json
import os
import shlex
import shutil
import subprocess
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

SILENT_LOSS = "silent loss"
FALSE_OK = "false ok"
FALSE_ALARM = "false alarm"
FAILED_START = "failed start"
DEAD_END = "dead end"

ENVIRONMENT = os.environ | {"RUST_BACKTRACE": "0"}


class Violation(Exception):
    """Ends a sequence."""

    def __init__(self, kind: str, detail: str) -> None:
        super().__init__(detail)
        self.kind = kind


@dataclass(frozen=True)
class Outcome:
    code: int
    text: str
    report: dict[str, Any]

    @property
    def succeeded(self) -> bool:
        return self.code in (0, 3)

    @property
    def was_killed(self) -> bool:
        return self.code in (-9, 128 + 9)

    def has_finding(self, code: str) -> bool:
        return any(finding["code"] == code for finding in self.report.get("findings", []))

    def hint(self, word: str, with_consent: bool = False) -> list[str]:
        """The arguments of the first recommended command that has this word, and nothing to fill in."""
        for step in self.report.get("next") or []:
            words = shlex.split(step.get("command") or "")
            is_complete = words[:1] == ["raftlog"] and not any(argument.isupper() for argument in words)
            if is_complete and word in words and ("--allow-loss" in words) == with_consent:
                return [argument for argument in words[1:] if argument != "--json"]
        return []


def summarise(report: dict[str, Any]) -> str:
    lines = [report["error"]["message"]] if report.get("error") else []
    for finding in report.get("findings", []):
        if finding["severity"] != "info":
            lines.append(f"{finding['severity']} {finding['code']}: {finding['message']}")
    for step in report.get("next") or []:
        lines.append(f"next: {step.get('command') or step.get('say')}")
    return "\n".join(lines)


@dataclass
class Shell:
    """Runs commands in the current directory, and keeps a transcript."""

    trace: list[str] = field(default_factory=list)
    counts: Counter[str] = field(default_factory=Counter)
    serial: int = 0

    def note(self, text: str) -> None:
        self.trace.append(f"# {text}")

    def unique(self, stem: str) -> str:
        self.serial += 1
        return f"{stem}{self.serial}"

    def new_directory(self, stem: str) -> Path:
        path = Path(self.unique(stem))
        path.mkdir(parents=True)
        return path

    def run(self, *command: str | Path) -> Outcome:
        words = [str(word) for word in command]
        done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, env=ENVIRONMENT, timeout=300, check=False)
        report = json.loads(done.stdout) if "--json" in words and done.stdout else {}
        text = summarise(report) if report else done.stderr.strip()
        self.trace.append(f"$ {shlex.join(words)}  # exit {done.returncode}")
        self.trace.extend(f"    {line}" for line in text.splitlines())
        return Outcome(done.returncode, text, report)

    def raftlog(self, *arguments: str | Path) -> Outcome:
        return self.run("raftlog", *arguments, "--json")

    def move(self, source: Path, target: Path) -> None:
        self.trace.append(f"$ mv {source} {target}")
        source.rename(target)

    def copy(self, source: Path, target: Path) -> None:
        self.trace.append(f"$ cp -a {source} {target}")
        shutil.copytree(source, target, symlinks=True)


@dataclass(frozen=True)
class Shape:
    """How the application is built. `kvnode --help` describes the first five fields."""

    library: str = "openraft"
    mode: str = "import-from"
    machine: str = "shared"
    cluster_id: str = "nowhere"
    groups: bool = False
    # "default", "other-name" or "other-disk"
    place: str = "default"


@dataclass(frozen=True)
class Data:
    keys: frozenset[str] = frozenset()
    cluster_id: str | None = None


class Application:
    def __init__(self, process: subprocess.Popen[str]) -> None:
        self.process = process
        _, cluster_id, *keys = self.answer()
        self.found = Data(frozenset(keys), None if cluster_id == "-" else cluster_id)

    def answer(self) -> list[str]:
        words = self.process.stdout.readline().split()
        if not words:
            raise Violation(FAILED_START, self.process.stderr.read().strip())
        return words

    def request(self, *words: str) -> None:
        print(*words, file=self.process.stdin, flush=True)
        self.answer()


@dataclass
class Node:
    """One log and its state machine. Two shards are two nodes with the same directory."""

    shell: Shell
    shape: Shape
    directory: Path = Path("node")
    other_disk: Path = Path("fast")
    shard: str = ""
    on_fastlog: bool = False
    acknowledged: Data = field(default_factory=Data)

    @property
    def log(self) -> Path:
        return self.directory / f"{self.shard or 'log'}.redb"

    @property
    def fastlog(self) -> Path:
        if self.shape.place == "default":
            return self.log.with_suffix(".redb.fastlog")
        return self.directories[-1] / f"{self.log.stem}.fastlog"

    @property
    def state(self) -> Path:
        name = {"shared": "state.redb", "separate": "sm.redb", "memory": "state.bin"}[self.shape.machine]
        return self.directory / (f"{self.shard}-{name}" if self.shard else name)

    @property
    def directories(self) -> list[Path]:
        return [self.directory, self.other_disk] if self.shape.place == "other-disk" else [self.directory]

    @property
    def address(self) -> Path:
        """The path that the operator passes to raftlog."""
        if not self.shard:
            return self.directory
        return self.fastlog if self.on_fastlog else self.log

    def has_redb_log(self) -> bool:
        # A placeholder is one page.
        return self.log.is_file() and self.log.stat().st_size > 4096

    def files(self) -> dict[Path, int]:
        """A hash of each file."""
        paths = (path for directory in self.directories for path in directory.rglob("*"))
        return {path: hash(path.read_bytes()) for path in paths if path.is_file()}

    def command(self, mode: str = "") -> list[str]:
        shape = self.shape
        mode = mode or (shape.mode if self.on_fastlog else "redb")
        words = ["kvnode", shape.library, mode, shape.machine, shape.cluster_id]
        words += [f"--log={self.log}", f"--fastlog={self.fastlog}", f"--state={self.state}"]
        if shape.groups:
            words.append("--groups")
        if self.shard:
            words.append("--beside-other-logs")
        return words

    @contextlib.contextmanager
    def started(self) -> Iterator[Application]:
        pipe = subprocess.PIPE
        with subprocess.Popen(self.command(), stdin=pipe, stdout=pipe, stderr=pipe, text=True, env=ENVIRONMENT) as process:
            yield Application(process)
            process.communicate(timeout=60)

    @contextlib.contextmanager
    def running(self, writes: int, purge: bool) -> Iterator[Application]:
        """Starts the application, checks its data, and writes new keys."""
        for directory in self.directories:
            directory.mkdir(exist_ok=True)
        keys = [self.shell.unique("k") for _ in range(writes)]
        requests = [["put", *keys[:-2]], ["purge"], ["put", *keys[-2:]]] if purge else [["put", *keys]]
        lines = shlex.join(" ".join(request) for request in requests)
        self.shell.trace.append(f"$ printf '%s\\n' {lines} | {shlex.join(self.command())}")
        with self.started() as application:
            self.compare(application.found)
            for request in requests:
                application.request(*request)
            cluster_id = self.acknowledged.cluster_id or application.found.cluster_id
            self.acknowledged = Data(self.acknowledged.keys.union(keys), cluster_id)
            yield application

    def work(self, writes: int = 8, purge: bool = False) -> None:
        with self.running(writes, purge):
            pass

    def observe(self) -> Data:
        """Starts the application, and then undoes the start, which may have imported or recovered files.

        A copy takes the place of the files meanwhile, because a FastLog and its placeholder record paths.
        """
        originals = {directory: directory.rename(f"original-{number}") for number, directory in enumerate(self.directories)}
        try:
            for directory, original in originals.items():
                shutil.copytree(original, directory, symlinks=True)
            with self.started() as application:
                return application.found
        finally:
            for directory, original in originals.items():
                shutil.rmtree(directory)
                original.rename(directory)

    def compare(self, found: Data) -> None:
        expected = self.acknowledged
        if found.keys != expected.keys:
            missing = len(expected.keys - found.keys)
            returned = len(found.keys - expected.keys)
            raise Violation(SILENT_LOSS, f"{self.log}: {missing} acknowledged writes are missing, and {returned} discarded ones are back")
        if expected.cluster_id and found.cluster_id not in (None, expected.cluster_id):
            raise Violation(SILENT_LOSS, f"{self.log}: the application has made a new cluster id")

    def judge(self) -> None:
        self.compare(self.observe())

    def problem(self) -> str | None:
        try:
            self.judge()
        except Violation as violation:
            return violation.kind
        return None

    def verify(self, *flags: str) -> None:
        """For a node that the application has found healthy."""
        outcome = self.shell.raftlog("verify", self.address, *flags)
        self.shell.counts[f"verify of a healthy node: exit {outcome.code}"] += 1
        if not outcome.succeeded:
            raise Violation(FALSE_ALARM, f"verify exits with {outcome.code}: {outcome.text}")

    def check(self) -> None:
        self.judge()
        self.verify()
