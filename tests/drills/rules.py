"""One drill, and the four rules that judge it.

1. What raftlog says about the start agrees with the real server. Unknown is allowed, and counted.
2. No acknowledged write is missing afterwards, unless raftlog listed its entry as lost beforehand.
3. A healthy node or cluster raises no alarm.
4. After a remedy, all members serve the same data.
"""

import shutil

import troubles
from remedies import Operator
from scene import Scene
from servers.cluster import wait
from tools import Broken, alarms_of, copy, raftlog, start_of
from troubles import Case


class Drill:
    def __init__(self, scene: Scene, case: Case, seed: int) -> None:
        self.scene, self.cluster, self.case, self.seed = scene, scene.cluster, case, seed
        self.operator = Operator(scene)
        # A copy of the stage as raftlog was asked about it.
        self.troubled = scene.root / "troubled"
        self.answer = self.starts = "unknown"
        self.has_failed_start = False
        self.notes: list[str] = []

    def run(self) -> None:
        troubles.cause(self.scene, self.case, self.seed)
        self.save()
        if self.case.has("full-disk"):
            self.start_on_full_disk()
        elif self.case.is_tried:
            self.try_to_start()
        start = self.verify()
        self.answer, self.starts = start["answer"], start["starts"]
        if not self.case.troubles:
            self.judge_health()
        if self.case.has("no-quorum"):
            self.operator.recover()
            return self.judge_loss(self.scene.missing(), None)
        self.judge_compare(start)
        remedy = start.get("remedy")
        missing = self.judge_start(start, with_others=not remedy)
        if not remedy:
            return self.judge_loss(missing, None)
        self.scene.set_stage(self.troubled)
        self.operator.carry_out(remedy)
        self.judge_loss(self.scene.missing(), missing)
        return self.judge_agreement()

    def save(self) -> None:
        shutil.rmtree(self.troubled, ignore_errors=True)
        copy(self.scene.stage, self.troubled)

    def verify(self) -> dict:
        report = raftlog(self.scene.stage, "verify", self.cluster.path(1))
        start = start_of(report)
        self.notes.append(" ".join([f"says {start['answer']} (starts {start['starts']})", *alarms_of(report)]))
        return start

    def try_to_start(self) -> None:
        """A failed start may leave files behind. After one that succeeds there is nothing to ask, so it is undone."""
        self.has_failed_start = not self.cluster.start_all([1])
        self.cluster.kill()
        if self.has_failed_start:
            self.notes.append("after a failed start")
            self.save()
        else:
            self.scene.set_stage(self.troubled)

    def start_on_full_disk(self) -> None:
        """Rule 1 for a disk that is full. Then the operator makes room, and the drill goes on."""
        with troubles.full_disk(self.scene):
            start = self.verify()
            has_started = self.cluster.start_all([1])
            self.has_failed_start = not has_started
            self.notes.append("on the full disk it " + ("starts" if has_started else f"ends: {self.cluster.last_words(1)}"))
            if start["starts"] == ("no" if has_started else "yes"):
                raise Broken("rule 1: the start on a full disk")
        # As in `try_to_start`: a server that ran on other damage may have wiped out its traces.
        if self.has_failed_start or len(self.case.troubles) == 1:
            self.save()
        else:
            self.scene.set_stage(self.troubled)

    def judge_health(self) -> None:
        """Rule 3."""
        paths = [self.cluster.path(node) for node in self.cluster.nodes]
        for command in [["verify", path] for path in paths] + [["compare", *paths]] * (len(paths) > 1):
            report = raftlog(self.scene.stage, *command)
            if report["exit_code"] or command[0] == "verify" and start_of(report)["answer"] == "no":
                raise Broken(f"rule 3: {' '.join(command)} exits with {report['exit_code']} {' '.join(alarms_of(report))}")

    def judge_compare(self, start: dict) -> None:
        if start["answer"] == "no" and not self.scene.is_alone and not self.case.has("wrong-owner"):
            compared = raftlog(self.scene.stage, "compare", *map(self.cluster.path, self.cluster.nodes))["result"]
            if compared and any(it.startswith("n1") for it in compared["groups"][0]["may_lead"]):
                raise Broken("rule 1: compare lets a condemned node lead")

    def judge_start(self, start: dict, with_others: bool) -> list[str] | None:
        """Rule 1. Starts the node as it is, and returns the writes that it lacks, if that can be seen."""
        scene, cluster = self.scene, self.cluster
        others = cluster.others(1) if with_others else []
        cluster.start_all(others)
        if len(others) > 1 and (scene.shape.server == "dqlite" or self.case.has("lagging") or self.case.has("older")):
            # A node that has forgotten what it confirmed must not take part in the election, as `compare` says.
            cluster.takes_writes(2)
        has_started = cluster.start_all([1])
        is_condemned = start["answer"] == "no" and scene.is_alone
        drops_writes = is_condemned and has_started and cluster.drops_writes(1)
        can_serve = scene.is_alone or with_others
        missing = (scene.missing() if has_started else scene.acknowledged) if can_serve else None
        has_started = has_started and cluster.is_alive(1)
        lacks = "" if missing is None else f" and lacks {len(missing)}" + ", and drops new writes" * drops_writes
        failure = "does not come up" if cluster.is_alive(1) else "ends"
        self.notes.append(f"as it is, it starts{lacks}" if has_started else f"as it is, it {failure}: {cluster.last_words(1)}")
        if start["starts"] == ("no" if has_started else "yes"):
            raise Broken("rule 1: the start")
        if start["answer"] == "yes" and missing or is_condemned and not missing and not drops_writes:
            raise Broken("rule 1: the data")
        return missing

    def judge_loss(self, missing: list[str], missing_as_it_is: list[str] | None) -> None:
        """Rule 2. A remedy must also save no less than starting the node as it is."""
        lost = self.operator.lost
        self.notes.append(f"in the end it lacks {len(missing)}")
        indexes = [self.scene.index_of[key] for key in missing]
        if any(not any(first <= index <= last for first, last in lost) for index in indexes):
            words = "" if self.cluster.is_alive(1) else f"; {self.cluster.last_words(1)}"
            raise Broken(f"rule 2: entries {min(indexes)} to {max(indexes)} are lost, {lost} were listed{words}")
        if missing_as_it_is is None or len(missing) <= len(missing_as_it_is):
            return
        # A backup that brings back what the node lacks is the right remedy, however old the drill has made it.
        if "backup" not in self.operator.done or set(missing_as_it_is) <= set(missing):
            raise Broken("rule 2: the remedy loses more than doing nothing")

    def judge_agreement(self) -> None:
        """Rule 4."""

        def served(node: int) -> dict[str, object]:
            return self.cluster.contents(node, self.scene.acknowledged)

        for node in self.cluster.others(1):
            if not wait(lambda node=node: served(node) == served(1), 2 * self.cluster.patience):
                raise Broken(f"rule 4: n1 serves {len(served(1))} keys and n{node} {len(served(node))}, and they differ")
