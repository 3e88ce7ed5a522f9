"""An operator who follows the steps under `next`, and knows only the size of the cluster and whether there is a backup."""

import json
import math
import re
import shutil
import subprocess
from enum import Enum

from remedies import BACKUP, GIVING_UP, GOING_ON, Operator, advice_of
from scene import Scene
from tools import Broken, digests, start_of
from undo_clients import Client

# These commands decide or change something. The output of any other command has no steps to follow.
DECIDING = ("verify", "repair", "rewind", "restore", "revert", "apply", "migrate", "compact")
LOSSLESS = ("nothing", "torn-write", "vote", "own-copy")
PLACEHOLDER = re.compile(r" [A-Z][A-Z_]+( |\.|$)")
IF_SOLE = re.compile(r"if this is (a single-node cluster|the sole voter)", re.IGNORECASE)
RESTORE = re.compile(r"restore .*backup|backup.*restore it|needs a backup", re.IGNORECASE)
CONSENT = re.compile(r"--allow-loss($| -|[ =]\S*entries)")
# This command needs a running server, so JSON has it only at the end of a sentence.
SCRIPT = re.compile(r": ((\w+=\w+ )*sh \S+)$")
MOST_CHANGES = 6


class Violation(Broken):
    """`kind` is its column in the table of results."""

    def __init__(self, kind: str, reason: str) -> None:
        super().__init__(f"{kind}: {reason}")
        self.kind = kind


class End(Enum):
    """Where a series of steps leads."""

    CHANGED = "the node was changed"
    START = "start the node"
    REJOIN = "let the node rejoin"
    NO_BACKUP = "restore a backup, but there is none"


def steps_of(report: dict) -> list[dict]:
    """The steps under `next`, or else the hint of the error."""
    hint = (report["error"] or {}).get("hint")
    if report.get("next") or not hint:
        return report.get("next") or []
    return [{"say": None, "command": hint} if hint.startswith("raftlog ") else {"say": hint, "command": None}]


class Follower(Operator):
    def __init__(self, scene: Scene, has_backup: bool) -> None:
        super().__init__(scene)
        self.has_backup = has_backup
        self.transcript: list[str] = []
        # Each command that was run, with the files that it found.
        self.seen: set[tuple[frozenset[str], str]] = set()
        # For each change that can be reverted, the losses that had been announced before it.
        self.changes: list[list[tuple[int, float]]] = []
        self.has_consented = False
        # The backup that the operator passes to the first command.
        self.base = ""
        # The commands that repeat writes once the server runs.
        self.scripts: list[str] = []

    def note(self, text: str) -> None:
        self.transcript.append(f"# {text}")

    def state(self) -> str:
        return json.dumps(digests(self.cluster.data(1)), sort_keys=True)

    def run(self, command: str) -> dict:
        """Runs a command, and adds it to the transcript. Another program's report has only an exit code."""
        is_raftlog = command.startswith("raftlog ")
        line = f"{command} --json" if is_raftlog and "--json" not in command.split() else command
        done = subprocess.run(
            line, shell=True, cwd=self.scene.stage, env=self.cluster.environment(), stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
        )
        self.transcript.append(f"$ {command}  [exit {done.returncode}]")
        if not (is_raftlog and done.stdout):
            if done.returncode:
                raise Violation("dead end", f"`{command}` fails: {done.stderr[-300:]}")
            return {"exit_code": 0}
        report = json.loads(done.stdout)
        self.note_scripts([step["say"] or "" for step in steps_of(report)])
        lines = [f"{it['code']} {it['severity']}: {it['message']}" for it in report["findings"] if it["severity"] != "info"][:4]
        if report["error"]:
            lines.append(f"error: {report['error']['message']}")
        if advice := self.advice(report):
            lines.append(f"advice: {advice['name']}, loses {advice['loses']} {advice['lost']}")
        lines += ["next: " + ": ".join(filter(None, [it["say"], it["command"]])) for it in steps_of(report)]
        self.transcript += [f"  {it}" for it in lines]
        return report

    def note_scripts(self, sentences: list[str]) -> None:
        self.scripts += [found[1] for found in map(SCRIPT.search, sentences) if found]

    def run_scripts(self, node: int) -> None:
        """Runs the scripts that an earlier step has written."""
        for command in dict.fromkeys(self.scripts):
            if (self.scene.stage / command.split()[-1]).exists():
                self.transcript.append(f"$ {command}")
                try:
                    Client(self.cluster, node).shell(command, self.scene.stage)
                except Broken as broken:
                    raise Violation("dead end", str(broken)) from broken
        self.scripts.clear()

    def advice(self, report: dict) -> dict:
        return advice_of(report, self.scene.is_alone)

    def first_command(self) -> str:
        return f"raftlog verify {self.path}" + (f" --base {self.base}" if self.base else "")

    def rescue(self) -> End:
        """Follows `verify`, again after each change, until only the server's own steps are left."""
        self.seen.clear()
        for _ in range(MOST_CHANGES):
            end = self.pursue(self.first_command(), [])
            if end is None:
                raise Violation("dead end", "no step is left")
            if end is not End.CHANGED:
                self.note(end.value)
                return end
        raise Violation("circle", f"{MOST_CHANGES} changes do not fix the node")

    def demand(self, command: str) -> None:
        """Makes a change that the operator has decided on."""
        self.seen.clear()
        if self.pursue(command, []) is not End.CHANGED:
            raise Violation("dead end", f"`{command}` leads to no change")

    def visit(self, command: str) -> tuple[frozenset[str], str]:
        return frozenset(command.split()) - {"--json"}, self.state()

    def pursue(self, command: str, earlier: list[dict]) -> End | None:
        """Runs a command and then its steps. `earlier` has the reports that led to the command."""
        if (visit := self.visit(command)) in self.seen:
            raise Violation("circle", f"`{command}` comes up again, with the same files")
        self.seen.add(visit)
        report = self.run(command)
        if self.state() != visit[1]:
            self.note_change(command, earlier)
            return End.CHANGED
        if report.get("command") not in DECIDING:
            return None
        reports = [*earlier, report]
        if self.advice(report).get("name") == "new-member" and not self.scene.is_alone:
            return End.REJOIN
        points_back = False
        for following in filter(None, map(self.command_of, steps_of(report))):
            if following.startswith("raftlog verify ") and self.visit(following) in self.seen:
                # The operator has just read that report, and first looks for another step.
                points_back = True
            elif end := self.pursue(following, reports):
                return end
        end = self.without_command(reports)
        if "--base" in command.split() and report["error"] and end in (None, End.START):
            # The backup is of no use, and the report that asked for it has further steps.
            return None
        if end is None and points_back:
            raise Violation("circle", f"`{command}` only points back to `verify`")
        return end

    def command_of(self, step: dict) -> str | None:
        """The command of a step, if the step applies to this cluster."""
        command = step["command"]
        if not command or command.startswith(("raftlog explain", "raftlog formats", "raftlog inspect", "raftlog discard")):
            return None
        if not self.scene.is_alone and ("--sole-voter" in command or IF_SOLE.search(step["say"] or "")):
            return None
        if re.match(r"(\S+=\S+ )?etcdctl member ", command):
            # `rejoin` sends these requests, to the right address.
            return None
        if "BACKUP" in command.split() and self.has_backup and BACKUP not in command:
            command = command.replace("BACKUP", BACKUP)
            # A second request is for another backup.
            return None if self.visit(command) in self.seen else command
        if command.startswith("raftlog backup ") and self.visit(command) in self.seen:
            return None
        return None if PLACEHOLDER.search(command) else command

    def without_command(self, reports: list[dict]) -> End | None:
        """What the last report tells the operator to do by hand."""
        report = reports[-1]
        advice, steps = self.advice(report), steps_of(report)
        name, kind = advice.get("name"), advice.get("kind")
        said = "\n".join(it["say"] or "" for it in steps)
        gives_up = kind == "rejoin" or name in GIVING_UP
        is_sound = report["command"] == "verify" and not gives_up and (report["exit_code"] in (0, 3) or start_of(report)["answer"] == "yes")
        waits_for_leader = name == "start-after-leader" and not self.scene.is_alone
        goes_on = name in GOING_ON and kind in (None, "manual")
        if kind == "start" or goes_on or is_sound or waits_for_leader:
            self.note_announced([report], is_lossy=advice.get("loses", "nothing") not in LOSSLESS)
            return End.START
        if not self.scene.is_alone:
            return End.REJOIN if gives_up or "rejoin" in said else None
        if "on a copy of the directory" in said and self.copy_beats_backup():
            self.note_announced([report], is_lossy=True)
            return End.START
        asks_for_backup = any("BACKUP" in (it["command"] or "") for it in steps)
        if not self.has_backup:
            return End.NO_BACKUP if gives_up or asks_for_backup or RESTORE.search(said) else None
        if gives_up or RESTORE.search(said):
            return self.pursue(f"raftlog restore {BACKUP} {self.path} --in-place", reports)
        return None

    def copy_beats_backup(self) -> bool:
        """Starts the server, counts its writes, and puts its files back."""
        cluster, scene = self.cluster, self.scene
        saved = shutil.copytree(cluster.data(1), scene.stage / "before-trial")
        works = cluster.start_all([1]) and cluster.takes_writes(1, 8)
        served = cluster.contents(1, scene.acknowledged) if works else []
        cluster.kill()
        shutil.rmtree(cluster.data(1))
        saved.rename(cluster.data(1))
        self.note(f"a copy serves {len(served)} writes")
        return any(not self.has_backup or scene.index_of[key] > scene.backup_end for key in served)

    def note_change(self, command: str, earlier: list[dict]) -> None:
        words = command.split()
        has_consent = bool(CONSENT.search(command))
        self.has_consented |= has_consent
        self.done.append(words[1])
        if words[1] == "revert" or any(self.advice(it).get("kind") == "revert" for it in earlier):
            # Its consent covers only the writes since the change.
            self.lost = self.changes.pop() if self.changes else []
            return
        self.changes.append(self.lost[:])
        if words[1] == "restore":
            # A node without any data needs no consent, but the advice to restore it has named the loss.
            if has_consent or earlier:
                self.lost.append((self.scene.backup_end + 1, math.inf))
        elif has_consent:
            self.note_announced(earlier, is_lossy=True)

    def note_announced(self, reports: list[dict], is_lossy: bool) -> None:
        """A loss without indexes may be that of any entry."""
        ranges = [lost for it in reports for lost in self.advice(it).get("lost", [])]
        self.note_lost(ranges)
        if is_lossy and not ranges:
            self.lost.append((0, math.inf))
