"""The rescue of one node after a fault or a mistake."""

import random
import shutil
from dataclasses import dataclass

from follow_faults import any_file, looks_like_crash, spoil, tear, zero_needed_page
from follow_operator import End, Follower, Violation
from remedies import BACKUP
from scene import Scene, Shape
from servers import EXAMPLES
from servers.cluster import wait
from tools import copy, start_of
from troubles import delete

# The servers, each with the formats to which its log is converted by mistake.
CONVERSIONS = {
    "vault": ["raft-wal", "raft-wal", "fastlog"],
    "nomad": ["raft-wal", "raft-wal", "fastlog"],
    "consul": ["raft-wal", "raft-wal", "fastlog"],
    "etcd-3.4": ["fastlog"],
    "kv-redb": ["fastlog"],
    "kv-fastlog": ["redb"],
}
FAULTS = {"zeroed": 4, "cut": 3, "deleted": 2, "missing-log": 2, "torn": 2, "wrong-setting": 2, "older-backup": 1, "reverted-repair": 2}


@dataclass(frozen=True)
class Plan:
    number: int
    shape: Shape
    fault: str
    has_backup: bool

    def __str__(self) -> str:
        return f"{self.number} {self.shape}: {self.fault}, {'with' if self.has_backup else 'no'} backup"


def draw(number: int, seed: int) -> Plan:
    """A run depends only on its number and the seed, so that `--only` can repeat it."""
    chance = random.Random(f"{seed} {number}")
    server = list(CONVERSIONS)[number % len(CONVERSIONS)]
    [fault] = chance.choices(list(FAULTS), list(FAULTS.values()))
    # A member of a cluster rejoins instead of accepting a loss.
    size = 1 if fault == "reverted-repair" else chance.choice([1, 1, 3])
    # Before its first snapshot, an example node without a log is an empty directory.
    is_trimmed = chance.random() < 0.5 or server in EXAMPLES and fault in ("deleted", "missing-log")
    is_killed = random.Random(f"{seed} {server} {size} {is_trimmed}").random() < 0.6
    has_backup = chance.random() < 0.5 or fault == "older-backup"
    return Plan(number, Shape(server, size, "plain", is_trimmed, is_killed), fault, has_backup)


class Run:
    def __init__(self, scene: Scene, plan: Plan, seed: int) -> None:
        self.scene, self.cluster, self.plan = scene, scene.cluster, plan
        self.chance = random.Random(f"{seed} {plan}")
        self.operator = Follower(scene, plan.has_backup)
        self.path = self.operator.path
        # The stage after the fault, and the backup.
        self.evidence = scene.root / "evidence"
        self.is_undetectable = False
        # Whether the server has acknowledged a write after a change that may be reverted.
        self.has_later_write = False

    def play(self) -> str:
        """Returns the outcome if it passes, or raises a violation."""
        scene, operator, fault = self.scene, self.operator, self.plan.fault
        shutil.rmtree(self.evidence, ignore_errors=True)
        self.evidence.mkdir()
        scene.set_stage(scene.whole)
        self.cause(fault)
        copy(scene.stage, self.evidence)
        copy(scene.stage / BACKUP, self.evidence)
        if fault == "older-backup":
            operator.demand(f"raftlog restore {BACKUP} {self.path} --in-place")
        if fault == "reverted-repair":
            self.repair_and_revert()
        end = operator.rescue()
        if end is End.NO_BACKUP:
            return self.judge_surrender()
        works = self.start(end)
        if not works and operator.done == ["migrate"]:
            # No file shows the server's setting, but `migrate` has printed this command.
            self.cluster.kill()
            operator.demand(f"raftlog revert {self.path}")
            works = self.start(operator.rescue())
        if not works:
            raise Violation("dead end", "the server does not work after the last step")
        return self.judge_rescue()

    def cause(self, fault: str) -> None:
        scene, chance, note = self.scene, self.chance, self.operator.note
        match fault:
            case "zeroed" | "cut" | "deleted":
                note(spoil(scene, fault, any_file(scene, chance), chance))
            case "missing-log":
                note(spoil(scene, "deleted", self.cluster.data(1) / self.cluster.log, chance))
            case "reverted-repair":
                note(zero_needed_page(scene, chance))
            case "torn":
                note(tear(scene, chance))
            case "wrong-setting":
                self.convert_and_start()
        self.is_undetectable = looks_like_crash(scene, scene.whole, 1)

    def convert_and_start(self) -> None:
        operator, cluster = self.operator, self.cluster
        command = f"raftlog migrate {self.path} --to {self.chance.choice(CONVERSIONS[self.plan.shape.server])} --in-place"
        before = operator.state()
        operator.run(command)
        if operator.state() == before:
            return
        operator.note_change(command, [])
        has_started = cluster.start_all([1])
        operator.note("with its old setting, the server " + ("starts" if has_started else f"fails: {cluster.last_words(1)}"))
        if has_started and self.scene.is_alone:
            self.write_later()
        cluster.kill()

    def repair_and_revert(self) -> None:
        """The operator repairs the node without a backup, starts it, and then wants the old files back."""
        operator = self.operator
        operator.has_backup = False
        end = operator.rescue()
        operator.has_backup = self.plan.has_backup
        if not operator.changes:
            return
        if not self.start(end):
            raise Violation("dead end", "the server does not work after the repair")
        self.write_later()
        self.cluster.kill()
        operator.demand(f"raftlog revert {self.path}")
        if self.has_later_write and not operator.has_consented:
            raise Violation("unannounced loss", "`revert` drops a later write without consent")

    def write_later(self) -> None:
        self.has_later_write = wait(lambda: self.cluster.put(1, "later"), 6)
        self.operator.has_consented = False
        self.operator.note(f"the server acknowledges {'a' if self.has_later_write else 'no'} later write")

    def start(self, end: End) -> bool:
        """Whether node 1 works. It starts when the other nodes have a leader."""
        cluster = self.cluster
        if end is End.REJOIN:
            self.operator.done.append("rejoin")
            self.operator.rejoin()
        else:
            if others := cluster.others(1):
                assert cluster.start_all(others) and cluster.takes_writes(2, 60), "the other nodes have no leader"
            cluster.start_all([1])
        key = f"started{next(cluster.probes)}"
        works = wait(lambda: not cluster.is_alive(1) or cluster.has(1, key) or cluster.put(1, key) and cluster.has(1, key), 40)
        works = works and cluster.is_alive(1)
        self.operator.note("the server works" if works else f"the server does not work: {cluster.last_words(1)}")
        if works:
            self.operator.run_scripts(1)
        return works

    def judge_rescue(self) -> str:
        scene, operator = self.scene, self.operator
        served = self.cluster.contents(1, scene.acknowledged)
        missing = [scene.index_of[key] for key in scene.acknowledged if key not in served]
        operator.note(f"it serves {len(served)} of {len(scene.acknowledged)} writes")
        # The other two voters have every write.
        announced = operator.lost if scene.is_alone else []
        silent = [index for index in missing if not any(first <= index <= last for first, last in announced)]
        if silent and not (self.is_undetectable and scene.is_alone):
            raise Violation("unannounced loss", f"entries {min(silent)} to {max(silent)} are lost, and {announced} were announced")
        if self.has_later_write and not operator.has_consented and not self.cluster.has(1, "later"):
            raise Violation("unannounced loss", "the write after the change is lost without consent")
        self.cluster.kill()
        self.judge_alarms()
        if missing and operator.done and self.plan.fault != "older-backup":
            scene.set_stage(self.evidence / "stage")
            if (unchanged := self.served_by_force()) > set(served):
                raise Violation("needless loss", f"the unchanged node serves {len(unchanged)} writes")
        return "undetectable loss" if silent else "rescued"

    def judge_alarms(self) -> None:
        verified = self.operator.run(f"raftlog verify {self.path}")
        # A damaged file that the server does not need, such as an old snapshot, is still there.
        is_harmless = not self.operator.done and start_of(verified)["answer"] == "yes"
        if verified["exit_code"] not in (0, 3) and not is_harmless:
            raise Violation("false alarm", "`verify` fails, although the server works")
        if self.operator.run(f"raftlog verify {self.path} --before-start")["exit_code"]:
            raise Violation("false alarm", "`verify --before-start` fails, although the server works")

    def judge_surrender(self) -> str:
        """Asking for a backup is a dead end if the node's own files still make a working server."""
        if self.plan.fault == "wrong-setting":
            raise Violation("dead end", "a backup is required, but the old files have every write")
        self.scene.set_stage(self.evidence / "stage")
        if served := self.served_by_force():
            raise Violation("dead end", f"a backup is required, but the unchanged node serves {len(served)} writes")
        self.scene.set_stage(self.evidence / "stage")
        log, salvaged = self.cluster.data(1) / self.cluster.log, self.scene.stage / "salvaged"
        self.operator.ask("repair", self.path, "--out", salvaged.name)
        if salvaged.exists() and log.exists():
            delete(log)
            salvaged.rename(log)
            if served := self.served_by_force():
                raise Violation("dead end", f"a backup is required, but the log from `repair --out` serves {len(served)} writes")
        return "beyond rescue"

    def served_by_force(self) -> set[str]:
        """The writes that a sole voter serves if it is started against the advice."""
        cluster = self.cluster
        works = cluster.start_all([1]) and not cluster.drops_writes(1) and cluster.takes_writes(1, 8)
        return set(cluster.contents(1, self.scene.acknowledged)) if works else set()
