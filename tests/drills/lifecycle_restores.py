"""Restores a whole cluster from backups of different ages, follows the printed steps, and compares the replicas."""

import contextlib
import itertools
import json
import random
import re
import shlex
import socket
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path

from lifecycle_node import (
    ENVIRONMENT,
    FAILED_START,
    FALSE_ALARM,
    SILENT_LOSS,
    Outcome,
    Shell,
    Violation,
)
from servers.cluster import value_of, wait
from servers.kvnode import KvNode

PREFIX = "restore-"
# Consecutive seeds take these in turn: the state machine, the log and the library, as kvnode calls them.
BUILDS = list(itertools.product(["sqlite", "memory"], ["redb", "open"], ["openraft", "openraft10", "raft-rs"]))
# Only a failure takes this many seconds.
PATIENCE = 60

START_ONLY = re.compile(r"^start only (.*?)(?:, together with (\d+) of the other voters, which must not be member (\d+))?$", re.MULTILINE)
RAISE_TERM = re.compile(r"run (.*) without the other nodes, .* a term after (\d+)")


class Members(KvNode):
    """A cluster whose directories can move."""

    def __init__(self, build: tuple[str, str, str], names: list[str], ports: list[int]) -> None:
        super().__init__(Path.cwd(), port=0, size=len(names), is_trimmed=False)
        self.machine, self.mode, self.library = build
        self.directories = dict(enumerate(names, 1))
        self.ports = ports

    def path(self, node: int) -> str:
        return self.directories[node]

    def port(self, node: int, which: int = 0) -> int:
        return self.ports[node - 1]

    def environment(self) -> dict[str, str]:
        return ENVIRONMENT

    def command(self, node: int) -> list[str]:
        data = self.path(node)
        state = "kv.db" if self.machine == "sqlite" else "state.bin"
        return [
            *[self.program, self.library, self.mode, self.machine, "nowhere"],
            *[f"--log={data}/log.redb", f"--fastlog={data}/log.fastlog", f"--state={data}/{state}"],
            *["--member", str(node), "--ports", ",".join(map(str, self.ports))],
        ]

    def values(self, node: int) -> set[str]:
        return set((self.call(node, "keys") or "").split())

    def leader_of(self, node: int) -> int | None:
        answer = self.call(node, "leader")
        return int(answer) if answer else None

    def agree_on_leader(self) -> bool:
        leaders = {self.leader_of(node) for node in self.nodes}
        return len(leaders) == 1 and None not in leaders

    def nodes_in(self, text: str) -> list[int]:
        return [node for node in self.nodes if self.path(node) in text.split()]


def reserve_port(stack: contextlib.ExitStack) -> int:
    """The socket does not listen, so a node can bind its port, but no other program is given that port."""
    holder = stack.enter_context(socket.socket())
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", 0))
    return holder.getsockname()[1]


class Restore:
    def __init__(self, seed: int, shell: Shell, stack: contextlib.ExitStack) -> None:
        self.random = random.Random(seed)
        self.shell = shell
        self.expected: set[str] = set()
        self.last_value = ""
        self.leader = 0
        build = BUILDS[seed % len(BUILDS)]
        self.record(" ".join(build))
        size = 2 if self.draw("two voters", 0.15) else 3
        names = ["east", "north", "west"] if self.draw("names without ids", 0.25) else ["n1", "n2", "n3"]
        self.cluster = Members(build, names[:size], [reserve_port(stack) for _ in range(size)])
        stack.callback(self.cluster.kill)

    def record(self, what: str) -> None:
        self.shell.note(what)
        self.shell.counts[f"cluster restore: {what}"] += 1

    def draw(self, what: str, probability: float) -> bool:
        is_drawn = self.random.random() < probability
        if is_drawn:
            self.record(what)
        return is_drawn

    def run(self) -> None:
        nodes = self.cluster.nodes
        self.start(nodes, "--founders", ",".join(map(str, nodes)))
        self.back_up()
        saved = set(self.expected)
        self.work(self.random.randint(5, 25))
        self.require(self.compare("--live"))
        self.stop(nodes, is_kill=self.draw("killed before the restore", 0.6))
        self.require(self.compare())
        is_in_place = self.draw("in place", 0.5)
        for node in nodes:
            self.restore(node, is_in_place)
        self.expected = saved
        self.start_as_printed()
        # A resumed leader must overtake the longest log, or a follower might never get the last write.
        self.write(30)
        self.check_replicas()
        self.stop(nodes, is_kill=False)

    def wait_until(self, goal: str, condition: Callable[[], object]) -> None:
        def is_reached() -> object:
            for node in self.cluster.processes:
                if not self.cluster.is_alive(node):
                    raise Violation(FAILED_START, f"{self.cluster.path(node)} has ended: {self.cluster.last_words(node)}")
            return condition()

        if not wait(is_reached, PATIENCE):
            raise Violation(FAILED_START, f"timed out before {goal}")

    def start(self, nodes: Sequence[int], *flags: str) -> None:
        for node in nodes:
            self.shell.trace.append(f"$ {shlex.join([*self.cluster.command(node), *flags])} &")
            self.cluster.start(node, *flags)
        self.wait_until("the nodes answer", lambda: all(map(self.cluster.is_up, nodes)))

    def stop(self, nodes: Sequence[int], is_kill: bool) -> None:
        self.shell.note(f"{'kill' if is_kill else 'stop'} the members {nodes}")
        if not is_kill:
            for node in nodes:
                self.cluster.call(node, "stop")
            for node in nodes:
                self.cluster.processes[node].wait(PATIENCE)
        self.cluster.kill(*nodes)

    def put(self, value: str) -> None:
        def is_acknowledged() -> bool:
            for node in self.cluster.processes:
                if self.cluster.call(node, "put", value) is not None:
                    self.leader = node
                    return True
            return False

        self.wait_until("a write succeeds", is_acknowledged)
        self.expected.add(value)
        self.last_value = value

    def write(self, count: int) -> None:
        for _ in range(count):
            self.put(value_of(self.shell.unique("k")))
        self.shell.note(f"member {self.leader} has acknowledged {count} writes")

    def wait_for_followers(self) -> None:
        cluster = self.cluster
        self.wait_until("all nodes have the last write", lambda: all(self.last_value in cluster.values(node) for node in cluster.nodes))

    def check_replicas(self) -> None:
        self.wait_for_followers()
        for node in self.cluster.nodes:
            found = self.cluster.values(node)
            if found != self.expected:
                missing = len(self.expected - found)
                returned = len(found - self.expected)
                raise Violation(SILENT_LOSS, f"{self.cluster.path(node)}: {missing} acknowledged writes are missing, and {returned} discarded ones are back")

    def work(self, writes: int) -> None:
        self.write(writes)
        self.check_replicas()
        if self.draw("purge", 0.25):
            for node in self.cluster.nodes:
                self.cluster.call(node, "purge")

    def back_up(self) -> None:
        self.work(self.random.randint(5, 20))
        # The seed decides the age of the leader's backup, whichever node has won the election.
        order = [self.leader, *self.cluster.others(self.leader)]
        self.random.shuffle(order)
        for position, node in enumerate(order):
            if position == 1 or (position == 2 and not self.draw("two backups of the same age", 0.3)):
                self.work(self.random.randint(3, 10))
            state = self.random.choice(["running", "stopped", "killed"])
            self.record(f"backup of a {state} node")
            command = ["backup", self.cluster.path(node), f"{node}.tar.gz"]
            if state == "running":
                self.require(self.shell.raftlog(*command, "--live"))
            else:
                self.stop([node], is_kill=state == "killed")
                self.require(self.shell.raftlog(*command))
                self.start([node])

    def require(self, outcome: Outcome) -> None:
        if not outcome.succeeded:
            raise Violation(FALSE_ALARM, f"raftlog exits with {outcome.code}: {outcome.text}")

    def compare(self, *flags: str) -> Outcome:
        return self.shell.raftlog("compare", *self.cluster.directories.values(), *flags)

    def restore(self, node: int, is_in_place: bool) -> None:
        if is_in_place:
            outcome = self.shell.raftlog("restore", f"{node}.tar.gz", self.cluster.path(node), "--in-place")
            if not outcome.succeeded and (command := outcome.hint("restore", with_consent=True)):
                outcome = self.shell.raftlog(*command)
        else:
            self.cluster.directories[node] += ".restored"
            outcome = self.shell.raftlog("restore", f"{node}.tar.gz", self.cluster.path(node))
        self.require(outcome)

    def term(self, node: int) -> int:
        command = ["raftlog", "dump", self.cluster.path(node), "--state", "--live", "--json"]
        lines = subprocess.run(command, capture_output=True, text=True, check=False).stdout.splitlines()
        return max((json.loads(line).get("term") or 0 for line in lines), default=0)

    def start_as_printed(self) -> None:
        cluster = self.cluster
        outcome = self.compare()
        self.record(f"verdict {outcome.report['result']['status']}")
        steps = "\n".join(step["say"] for step in outcome.report["next"] if step.get("say"))
        if match := RAISE_TERM.search(steps):
            self.record("the term is raised first")
            first = cluster.nodes_in(match[1])
            self.start(first)
            self.wait_until("the term rises", lambda: all(cluster.leader_of(node) == node or self.term(node) > int(match[2]) for node in first))
        elif match := START_ONLY.search(steps):
            first = cluster.nodes_in(match[1])
            if match[2]:
                others = [node for node in cluster.nodes if node not in first and node != int(match[3])]
                first += self.random.sample(others, int(match[2]))
            self.start(first)
            self.write(1)
        else:
            # Without a printed order, every order must be safe.
            self.require(outcome)
            first = self.random.sample(cluster.nodes, 2)
            self.start(first)
            self.write(1)
        self.start([node for node in cluster.nodes if node not in first])
        if "client" in steps:
            self.wait_until("the nodes agree on a leader", cluster.agree_on_leader)


def run(name: str, shell: Shell) -> None:
    with contextlib.ExitStack() as stack:
        Restore(int(name.removeprefix(PREFIX)), shell, stack).run()
