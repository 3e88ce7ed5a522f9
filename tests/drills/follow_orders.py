"""An operator who runs the printed commands for a whole cluster, and notes what is left to do by hand."""

import json
import math
import re
from dataclasses import dataclass, field

from follow_operator import CONSENT, MOST_CHANGES, Follower, Violation, steps_of
from remedies import BACKUP, GIVING_UP
from scene import Scene
from tools import digests

NODE = re.compile(r"(?<![\w.-])n([1-3])(?![\w.]\w)")
REJOIN = re.compile(r"\brejoin|new id|new member|member add|add it again")
NEW_ID = re.compile(r"new (\w+ )?id")
START_FIRST = re.compile(r"^start only (.*)")
START_LATER = re.compile(r"start .* only after")


def nodes_in(text: str) -> list[int]:
    return list(dict.fromkeys(int(number) for number in NODE.findall(text)))


@dataclass
class Orders:
    """How the servers are to be started."""

    # The nodes that may start only when the others have a leader.
    later: set[int] = field(default_factory=set)
    # The nodes that give up their files, each with the words that say how.
    rejoining: dict[int, str] = field(default_factory=dict)
    # The node that `recover` has kept, and the steps for its start.
    survivor: int | None = None
    recovery: str = ""

    def first(self, nodes: list[int]) -> list[int]:
        return [node for node in nodes if node not in self.later and node not in self.rejoining]


class ClusterFollower(Follower):
    def __init__(self, scene: Scene, has_backup: bool) -> None:
        super().__init__(scene, has_backup)
        self.orders = Orders()
        self.stopped = self.cluster.nodes[:]
        # The commands that raftlog has printed and then refused, other than for consent or a missing fact.
        self.refused: list[str] = []
        self.repeated: list[str] = []

    def state(self) -> str:
        return json.dumps([digests(self.cluster.data(node)) for node in self.stopped], sort_keys=True)

    def first_command(self) -> str:
        paths = " ".join(map(self.cluster.path, self.stopped))
        if len(self.stopped) == 1:
            return f"raftlog verify {paths}" + f" --base {BACKUP}" * self.has_backup
        return f"raftlog compare {paths}" + f" {BACKUP}" * self.has_backup

    def prepare(self) -> Orders:
        """Follows the first command, again after each change, until only the servers' own steps are left."""
        states = [self.state()]
        for _ in range(MOST_CHANGES):
            self.orders = Orders()
            self.repeated.clear()
            self.seen.clear()
            if not self.obey(self.first_command(), []) or self.orders.survivor:
                return self.orders
            if (state := self.state()) in states:
                raise Violation("circle", "the changes lead back to earlier files")
            states.append(state)
        raise Violation("circle", f"{MOST_CHANGES} rounds of changes do not fix the cluster")

    def obey(self, command: str, earlier: list[dict]) -> bool:
        """Runs a command and then its steps, and returns whether a node has changed."""
        if (visit := self.visit(command)) in self.seen:
            self.repeated.append(command)
            return False
        self.seen.add(visit)
        report = self.run(command)
        name = report.get("command")
        reports = [*earlier, report]
        has_changed = self.state() != visit[1]
        if has_changed:
            self.done.append(name or command.split()[0])
            if CONSENT.search(command) and name != "recover":
                self.note_announced(reports, is_lossy=True)
        if name == "recover" and report["result"] and not report["error"]:
            return self.obey_recovery(command, reports) or has_changed
        if has_changed or name in (None, "backup"):
            return has_changed
        nodes = nodes_in(command.split(" --")[0])
        if name == "verify" and len(nodes) > 1:
            # Its steps do not say which node they are for.
            flags = "".join(command.partition(" --")[1:])
            return any(self.obey(f"raftlog verify {self.cluster.path(node)}{flags}", earlier) for node in nodes)
        if error := report["error"]:
            if "--member ID" in (error.get("hint") or "") and "--member" not in command:
                return self.obey(f"{command} --member {self.cluster.member_id(nodes_in(error['message'])[0])}", reports)
            if earlier and report["exit_name"] == "refused" and error["kind"] != "loss":
                self.refused.append(command)
        if name == "compare":
            self.read_plan(report)
        elif name in ("verify", "repair") and nodes:
            self.read_advice(nodes[0], report)
        return self.obey_steps(reports)

    def obey_steps(self, reports: list[dict]) -> bool:
        """The commands of `compare` are a sequence, and those for one node are alternatives."""
        has_changed = False
        for command in filter(None, map(self.command_of, steps_of(reports[-1]))):
            if has_changed and command.startswith("raftlog compare "):
                break
            has_changed |= self.obey(command, reports)
            if self.orders.survivor or has_changed and reports[-1]["command"] != "compare":
                break
        return has_changed

    def obey_recovery(self, command: str, reports: list[dict]) -> bool:
        result = reports[-1]["result"]
        if result["peers"] and "--write" not in command.split():
            return self.obey(f"{command} --write", reports)
        self.transcript += [f"  step: {step}" for step in result["steps"]]
        self.note_lost(result["lost"])
        if result["missing_voters"]:
            self.lost.append((result["last_index"] + 1, math.inf))
        [kept] = nodes_in(result["keep"])
        told = "\n".join(result["steps"])
        self.orders = Orders(rejoining=dict.fromkeys(self.cluster.others(kept), told), survivor=kept, recovery=told)
        return False

    def read_plan(self, report: dict) -> None:
        for step in steps_of(report):
            if found := START_FIRST.search(step["say"] or ""):
                self.orders.later |= set(self.cluster.nodes) - set(nodes_in(found[1]))

    def read_advice(self, node: int, report: dict) -> None:
        advice = self.advice(report)
        said = "\n".join(step["say"] or "" for step in steps_of(report))
        if advice.get("kind") == "rejoin" or advice.get("name") in (*GIVING_UP, "new-member") or report["error"] and REJOIN.search(said):
            self.orders.rejoining[node] = said
        elif START_LATER.search(said):
            self.orders.later.add(node)
