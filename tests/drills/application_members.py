"""Grows a cluster on raft-rs or openraft, restores it from backups of different ages or destroys its quorum,
and follows the steps of `compare` and `recover`. Of seven seeds, five are restores."""

import random
import re
import shutil
import sys
import time
from dataclasses import dataclass
from pathlib import Path

from application import Failed, Pantry, Shelf, run_seeds

NAMES = ("n{}".format, lambda node: f"node-{node - 1}", lambda node: f"host-{'_abcdef'[node]}/data")
# The number of voters and of all members at each stage.
STAGES = ((1, 1), (1, 3), (3, 3), (3, 3), (3, 4), (3, 4), (3, 5), (5, 5), (5, 5))
ANY_VERDICT = (0, 1, 3, 4)
REFUSED = 12
# Longer than an election takes in either application.
ELECTION_S = 2.5


@dataclass
class Age:
    """The cluster at the time of a node's files."""

    voters: int
    writes: int


class History:
    def __init__(self, root: Path, draw: random.Random, is_raft_rs: bool) -> None:
        self.draw = draw
        self.is_raft_rs = is_raft_rs
        purges = draw.choice(({"every": 10, "keep": 2}, {"every": 25, "keep": 8}, {"every": 5000}))
        if is_raft_rs:
            style = draw.choice(("meta", "mark", "tables", "bytes"))
            self.cluster = Shelf(root, voters=1, style=style, sm="file", snap="made", boot="snap", **purges)
            fastlog = [{"log": "import"}]
        else:
            codecs = ("json", "postcard", "bincode")
            ids = draw.choice(("number", "number", "string", "uuid"))
            self.cluster = Pantry(root, sm="file", codec="json" if ids == "uuid" else draw.choice(codecs), ids=ids, **purges)
            fastlog = [{"log": "import_from", "new_codec": codec} for codec in codecs]
        self.engines = draw.choice(([{"log": "redb"}], fastlog, fastlog + [{"log": "redb"}] * len(fastlog)))
        self.cluster.name_of = draw.choice(NAMES)
        self.voters = 1
        self.members = [1]
        self.ages: dict[int, Age] = {}

    def path(self, node: int) -> Path:
        return self.cluster.root / self.cluster.directory(node)

    def id_of(self, node: int) -> str:
        forms = {"string": f"node-{node}", "uuid": f"9c41e7d2-5b0a-4f63-a8d5-17c3f29e6b0{node}"}
        return forms.get(self.cluster.settings.get("ids"), str(node))

    def found(self) -> None:
        self.cluster.start(1, **self.draw.choice(self.engines))
        self.cluster.own_settings[1]["boot"] = "none"
        if not self.is_raft_rs:
            self.cluster.ask(1, "init", [1])

    def grow(self, voters: int, members: int, stays_joint: bool) -> None:
        cluster = self.cluster
        for node in range(len(self.members) + 1, members + 1):
            cluster.add_learner(node, **self.draw.choice(self.engines))
            self.members.append(node)
        new = range(self.voters + 1, voters + 1)
        if new and stays_joint:
            cluster.change_members("explicit " + " ".join(f"+{node}" for node in new), lambda state: state["outgoing"])
        elif new:
            cluster.promote(*new)
        self.voters = voters
        cluster.write(self.draw.choice((2, 8, 20)))
        cluster.judge()

    def back_up(self, node: int) -> None:
        self.cluster.kill(node)
        self.cluster.raftlog(f"backup {self.cluster.directory(node)} {node}.tar", (0, 3))
        self.ages[node] = Age(self.voters, len(self.cluster.acknowledged))
        self.cluster.start(node)

    def empty(self, node: int) -> None:
        print(f"# node {node} is emptied", file=self.cluster.transcript)
        shutil.rmtree(self.path(node))
        self.path(node).mkdir()
        self.ages.pop(node, None)


class Operator:
    """Knows the configuration and the ages of the backups, but uses that only where a step asks for it."""

    def __init__(self, history: History, given: list[int]) -> None:
        self.history = history
        self.cluster = history.cluster
        self.given = given
        self.outcomes: list[str] = []

    def named_in(self, text: str) -> list[int]:
        words = re.split(r"[ ,]+", text)
        return [node for node in self.history.members if self.cluster.directory(node) in words]

    def ask(self, command: str) -> dict:
        paths = " ".join(map(self.cluster.directory, self.given))
        return self.cluster.raftlog(f"{command} {paths}", (*ANY_VERDICT, REFUSED))

    def steps(self, has_lost_quorum: bool) -> list[str]:
        report = self.ask("compare")
        steps = [step["say"] or "" for step in report.get("next", [])]
        commands = [step["command"] or "" for step in report.get("next", [])]
        is_unchecked = report["result"]["groups"][0]["voters"] is None
        if not has_lost_quorum and not any(command.startswith("raftlog recover") for command in commands):
            return steps
        if has_lost_quorum and report["exit_code"] == 0 and not is_unchecked and all(node["member"] for node in report["result"]["nodes"]):
            raise Failed("compare has promised a leader")
        if any(step.startswith("compare the other nodes") for step in steps):
            return steps
        report = self.ask("recover")
        if report["error"] and "--voters" in str(report):
            self.leave_out_learners()
            report = self.ask(f"recover --voters {self.history.voters}")
        if report["error"] and "node-id" not in report["error"]["message"]:
            raise Failed(f"recover has refused: {report['error']['message']}")
        self.outcomes.append("recover")
        return [report["error"]["message"]] if report["error"] else report["result"]["steps"]

    def leave_out_learners(self) -> bool:
        ages = self.history.ages
        learners = [node for node in self.given if node > self.history.voters]
        self.given = [node for node in self.given if node not in learners]
        kept = max((ages[node].writes for node in self.given if node in ages), default=0)
        for node in learners:
            if node in ages and ages[node].writes > kept:
                self.outcomes.append("an announced loss")
                del self.cluster.acknowledged[kept:]
                self.history.empty(node)
        return bool(learners)

    def prepare(self, step: str) -> bool:
        """Carries out a step that changes files. Returns whether it says to ask again."""
        history = self.history
        if "write each node's id" in step:
            for node in self.given:
                (history.path(node) / "node-id").write_text(history.id_of(node) + "\n")
            self.outcomes.append("node-id")
            return True
        if "If one is a learner" in step:
            return self.leave_out_learners()
        if found := re.match(r"if (.*) was restored from a backup that is older", step):
            old = [node for node in self.named_in(found[1]) if history.ages[node].voters != history.voters]
            for node in old:
                history.empty(node)
            return bool(old)
        if found := re.search(r"remove (.*) from the cluster, and move the old data aside", step):
            for node in self.named_in(found[1]):
                history.empty(node)
                self.given.remove(node)
            self.outcomes.append("R139")
            return True
        if found := re.search(r"move aside the data directories of (.*), including", step):
            absent = [node for node in history.members if node not in self.given and "not given" in step]
            for node in self.named_in(found[1]) + absent:
                history.empty(node)
        if found := re.match(r"(\S+) cannot lead, so copy .* directory of (.*?)\. ", step):
            [learner] = self.named_in(found[1])
            [heir] = self.named_in(found[2]) or [1]
            shutil.copytree(history.path(learner), history.path(heir), dirs_exist_ok=True, ignore=shutil.ignore_patterns("node-id"))
            self.cluster.own_settings[heir] = self.cluster.own_settings[learner]
            self.outcomes.append("the copy of a learner")
        return False

    def start(self, nodes: list[int]) -> None:
        """Starts the oldest files first, and gives them time to elect a leader that lacks writes."""
        ages = self.history.ages
        newest = [node for node in nodes if node in ages and ages[node].writes >= len(self.cluster.acknowledged)]
        for node in sorted(set(nodes) - set(newest)):
            self.cluster.start(node)
        if self.cluster.running:
            time.sleep(ELECTION_S)
        for node in list(self.cluster.running):
            if (self.cluster.status(node) or {}).get("leader") and self.cluster.put(node, "early"):
                self.cluster.acknowledged.append("early")
        for node in newest:
            self.cluster.start(node)
        self.cluster.write(2)

    def rescue(self) -> None:
        voters = range(1, self.history.voters + 1)
        for _ in range(6):
            steps = self.steps(has_lost_quorum=len(set(voters) & set(self.given)) <= len(voters) // 2)
            if not any(self.prepare(step) for step in steps):
                break
        else:
            raise Failed("the steps repeat")
        text = "\n".join(steps)
        first = list(self.given)
        if found := re.search(r"start only (.*?)(?:(\d+) of the other voters|$)", text, re.MULTILINE):
            first = self.named_in(found[1]) or [1]
            first += [node for node in voters if node not in first][: int(found[2] or 0)]
            self.outcomes.append("a start order")
        elif found := re.search(r"run (.*) without the other nodes.*\nthen start (.*), and admit", text):
            first = self.named_in(found[1]) + self.named_in(found[2])
        if "add them one at a time" in text:
            first += [node for node in voters if node not in first][: max(0, len(voters) // 2 + 1 - len(first))]
        self.start(first)
        for node in set(self.history.members) - set(first):
            self.cluster.start(node)
        self.cluster.judge()


def trial(root: Path, seed: int) -> list[str]:
    draw = random.Random(seed)
    history = History(root, draw, is_raft_rs=seed % 2 == 0)
    is_restore = seed % 7 < 5
    stages = STAGES[: draw.randrange(3, len(STAGES) + 1)]
    last = len(stages) - 1
    voters, members = stages[last]
    oldest = draw.choice((0, last - 1))
    backup_stage = {
        node: draw.choice([stage for stage in range(oldest, last + 1) if node <= stages[stage][1]]) for node in range(1, members + 1)
    }
    backup_stage[draw.randint(1, members)] = last
    with history.cluster as cluster:
        history.found()
        for stage, sizes in enumerate(stages):
            history.grow(*sizes, stays_joint=history.is_raft_rs and stage == last)
            for node in history.members:
                if is_restore and backup_stage[node] == stage:
                    history.back_up(node)
        cluster.kill(*history.members)
        for count in {voters, members}:
            cluster.raftlog("compare " + " ".join(map(cluster.directory, history.members[:count])))

        if is_restore:
            given = list(history.members)
            for node in given:
                shutil.rmtree(history.path(node))
                history.path(node).mkdir()
                cluster.raftlog(f"restore {node}.tar {cluster.directory(node)} --in-place", (0, 3))
        else:
            given = draw.sample(history.members[:voters], draw.randint(1, voters // 2)) + history.members[voters:]
            history.ages = dict.fromkeys(given, Age(voters, len(cluster.acknowledged)))
            for node in set(history.members) - set(given):
                history.empty(node)
        operator = Operator(history, given)
        operator.rescue()
    return [f"{'restores' if is_restore else 'lost quorums'} of {cluster.program}", *(f"with {step}" for step in set(operator.outcomes))]


if __name__ == "__main__":
    sys.exit(run_seeds(__doc__, trial))
