"""An operator who runs the printed commands for a whole cluster, and notes what is left to do by hand."""

import itertools
import json
import math
import re
from dataclasses import dataclass, field

from follow_operator import CONSENT, MOST_CHANGES, Follower, Violation, steps_of
from remedies import BACKUP, GIVING_UP
from scene import Scene
from tools import commands_of, digests

NODE = re.compile(r"(?<![\w.-])n([1-3])(?![\w.]\w)")
REJOIN = re.compile(r"\brejoin|new id|new member|member add|add it again")
NEW_ID = re.compile(r"new (\w+ )?id|as a new member")
START_FIRST = re.compile(r"^start only (.*)", re.MULTILINE)
START_LATER = re.compile(r"start .* only after")
START_ALONE = re.compile(r"\balone\b|--force-new-cluster|snapshot restore")
EMPTY = re.compile(r"move aside the data directories of (.*)")
FOR_NODE = re.compile(r"^then, for n(\d)\S*:$", re.MULTILINE)
FROM_STORE = re.compile(r"create a new cluster with `.*?(etcd[uc]tl snapshot restore) n(\d)/(.*?)`")
STORE_END = re.compile(r"up to entry (\d+)\. A new cluster from that store loses any later entry")
# The steps after this sentence are for an operator whose first choice has failed.
FALLBACK = "Only if the steps above do not succeed"


def nodes_in(text: str) -> list[int]:
    return list(dict.fromkeys(int(number) for number in NODE.findall(text)))


def first_choice(report: dict) -> list[dict]:
    return list(itertools.takewhile(lambda step: FALLBACK not in (step["say"] or ""), steps_of(report)))


def words_of(report: dict) -> str:
    return "\n".join(step["say"] or "" for step in first_choice(report))


@dataclass
class Orders:
    """How the servers are to be started."""

    # The nodes that may start only when the others have a leader.
    later: set[int] = field(default_factory=set)
    # The nodes that give up their files, each with the words that say how.
    rejoining: dict[int, str] = field(default_factory=dict)
    # The same for nodes whose log looks torn, and that should rejoin because no write was interrupted.
    torn: dict[int, str] = field(default_factory=dict)
    # The nodes that lose their files before any node starts.
    emptied: list[int] = field(default_factory=list)
    # The nodes for which there was any advice.
    advised: set[int] = field(default_factory=set)
    # The steps of a recovery, and the node that they start alone, if any.
    recovery: str = ""
    survivor: int | None = None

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
            has_changed = self.obey(self.first_command(), []) or self.verify_remaining()
            if not has_changed or self.orders.recovery:
                self.let_torn_nodes_rejoin()
                return self.orders
            if (state := self.state()) in states:
                raise Violation("circle", "the changes lead back to earlier files")
            states.append(state)
        raise Violation("circle", f"{MOST_CHANGES} rounds of changes do not fix the cluster")

    def verify_remaining(self) -> bool:
        """The operator starts no node without having read any advice for it."""
        if self.orders.recovery:
            return False
        remaining = [node for node in self.stopped if node not in self.orders.advised]
        return any(self.obey(f"raftlog verify {self.cluster.path(node)}", []) for node in remaining)

    def let_torn_nodes_rejoin(self) -> None:
        """A node can rejoin only if the other two elect a leader. Otherwise it starts as it is."""
        orders = self.orders
        for node, words in orders.torn.items():
            if len(orders.first(self.cluster.others(node))) == 2:
                orders.rejoining[node] = words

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
            if name == "restore":
                self.lost.append((self.scene.backup_end + 1, math.inf))
            elif CONSENT.search(command) and name != "recover":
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
            # After an error, raftlog can only suggest what to try.
            if earlier and not earlier[-1]["error"] and report["exit_name"] == "refused" and error["kind"] != "loss":
                self.refused.append(command)
        if name in ("compare", "recover"):
            self.read_plan(report)
        elif name in ("verify", "repair") and nodes:
            self.read_advice(nodes[0], report)
        return not self.orders.recovery and self.obey_steps(reports)

    def obey_steps(self, reports: list[dict]) -> bool:
        """The commands of `compare` are a sequence, and those for one node are alternatives."""
        has_changed = False
        for step in first_choice(reports[-1]):
            if not (command := self.command_of(step)):
                continue
            if has_changed and command.startswith("raftlog compare "):
                break
            has_changed |= self.obey(command, reports)
            if self.orders.recovery or has_changed and reports[-1]["command"] != "compare":
                break
        return has_changed

    def command_of(self, step: dict) -> str | None:
        """The operator knows the id of each node, the schema of its log, and that the backup is of node 1."""
        command = step["command"] or ""
        if " --out " in command:
            # A copy of the readable entries is optional, and changes no node.
            return None
        if "--redb-schema" in command and self.cluster.schema not in command.split():
            return None
        if "--member ID" in command:
            node = nodes_in(f"{step['say']} {command}")[0]
            command = command.replace("--member ID", f"--member {self.cluster.member_id(node)}")
        command = command.replace(" NODE ", f" {self.cluster.path(1)} ")
        return super().command_of(step | {"command": command})

    def obey_recovery(self, command: str, reports: list[dict]) -> bool:
        report = reports[-1]
        result = report["result"]
        told = "\n".join(result["steps"])
        if "--write" not in command.split():
            for write in commands_of(report):
                if "--write" in write.split():
                    return self.obey(write, reports)
            if result["peers"]:
                return self.obey(f"{command} --write", reports)
        self.transcript += [f"  step: {step}" for step in result["steps"]]
        self.note_scripts(result["steps"])
        self.note_lost(result["lost"])
        if result["missing_voters"] or (result.get("plan") or {}).get("has_open_end"):
            self.lost.append((result["last_index"] + 1, math.inf))
        if START_ALONE.search(told):
            self.keep_alone(nodes_in(result["keep"])[0], told)
        else:
            self.orders = Orders(emptied=nodes_in(" ".join(EMPTY.findall(told))), recovery=told)
            self.read_start_order(told)
        return False

    def keep_alone(self, kept: int, told: str) -> None:
        self.orders = Orders(rejoining=dict.fromkeys(self.cluster.others(kept), told), survivor=kept, recovery=told)

    def read_start_order(self, words: str) -> None:
        if found := START_FIRST.search(words):
            self.orders.later |= set(self.cluster.nodes) - set(nodes_in(found[1]))
            self.orders.advised.update(nodes_in(found[1]))

    def read_plan(self, report: dict) -> None:
        common, *parts = FOR_NODE.split(words_of(report))
        self.read_start_order(common)
        self.read_new_cluster(common)
        for node, words in zip(map(int, parts[::2]), parts[1::2], strict=True):
            self.orders.advised.add(node)
            if REJOIN.search(words):
                self.orders.rejoining[node] = words

    def read_new_cluster(self, words: str) -> None:
        """The operator adds the flags for the new member to the printed command of etcd."""
        if found := FROM_STORE.search(words):
            self.keep_alone(int(found[2]), f"{found[1]} {found[3]}")
            self.lost.append((int(STORE_END.search(words)[1]) + 1, math.inf))

    def read_advice(self, node: int, report: dict) -> None:
        orders = self.orders
        advice = self.advice(report)
        words = words_of(report)
        orders.advised.add(node)
        if advice.get("kind") == "rejoin" or advice.get("name") in (*GIVING_UP, "new-member") or report["error"] and REJOIN.search(words):
            orders.rejoining[node] = words
        elif not any(self.cluster.data(node).iterdir()):
            # raftlog can say nothing about an empty directory, so the operator follows the manual.
            orders.rejoining[node] = "rejoin under a new id"
        elif START_LATER.search(words):
            orders.later.add(node)
        elif advice.get("loses") == "torn-write" and REJOIN.search(words):
            orders.torn[node] = words
