"""The placement driver, the clients and the judge for a cluster of tests/helpers/shardkv."""

import json
import random
import socket
import threading
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from application import Cluster, Failed

NODES = (1, 2, 3, 4, 5)


@dataclass
class Shard:
    voters: list[int]
    learners: list[int] = field(default_factory=list)
    acknowledged: list[str] = field(default_factory=list)

    def replicas(self) -> list[int]:
        return self.voters + self.learners


class Shardkv(Cluster):
    program = "shardkv"

    def __init__(self, root: Path, draw: random.Random, **settings: object) -> None:
        # Each shard soon purges its membership entries.
        super().__init__(root, every=12, keep=4, **settings)
        self.draw = draw
        self.shards: dict[int, Shard] = {}
        self.writer: threading.Thread | None = None
        self.is_writing = False

    def __exit__(self, *_: object) -> None:
        self.stop_load()
        super().__exit__()

    def ask(self, node: int, shard: int, kind: str, body: object = None) -> dict:
        try:
            with self.connect(node) as link, link.makefile("rb") as answer:
                link.sendall(json.dumps([shard, kind, body]).encode())
                link.shutdown(socket.SHUT_WR)
                return json.loads(answer.read())
        except (OSError, ValueError):
            return {}

    def status(self, node: int) -> dict | None:
        """The state of each replica, under the key `shards`."""
        found = self.ask(node, 0, "status").get("Ok")
        return None if found is None else {"shards": {int(shard): state for shard, state in found.items()}}

    def replicas_on(self, node: int) -> dict[int, dict]:
        return (self.status(node) or {}).get("shards", {})

    def start_all(self, *nodes: int, **settings: object) -> None:
        for node in nodes:
            self.start(node, **settings)

    def stop(self, *nodes: int) -> None:
        for node in nodes:
            self.running[node].terminate()
        for node in nodes:
            self.running.pop(node).wait()

    def stored(self, node: int) -> dict[int, dict]:
        """What the application reads from the files of a stopped node."""
        shown = json.loads(self.run(self.arguments(node, do="show")))
        return {int(shard): replica for shard, replica in shown.items()}

    def at_leader(self, shard: int, kind: str, body: object) -> bool:
        replicas = [node for node in self.shards[shard].replicas() if node in self.running]
        return any("Ok" in self.ask(node, shard, kind, body) for node in replicas)

    def require(self, shard: int, kind: str, body: object) -> None:
        self.wait_for(f"{kind} {body} in shard {shard}", lambda: self.at_leader(shard, kind, body))

    def on(self, node: int, shard: int, kind: str) -> None:
        print(f"# {kind} shard {shard} on node {node}", file=self.transcript)
        self.wait_for(f"{kind} {shard} on {node}", lambda: "Ok" in self.ask(node, shard, kind))

    def try_write(self, shard: int) -> bool:
        key = f"k{time.time_ns()}"
        is_acknowledged = self.at_leader(shard, "write", {"Put": {"key": key, "value": "v"}})
        if is_acknowledged:
            self.shards[shard].acknowledged.append(key)
        return is_acknowledged

    def fill(self, shard: int, count: int) -> None:
        for _ in range(count):
            self.wait_for(f"a write to shard {shard}", lambda: self.try_write(shard))

    def start_load(self) -> None:
        def write() -> None:
            while self.is_writing:
                self.try_write(random.choice(list(self.shards)))
                time.sleep(0.03)

        self.is_writing = True
        self.writer = threading.Thread(target=write, daemon=True)
        self.writer.start()

    def stop_load(self) -> None:
        self.is_writing = False
        if self.writer:
            self.writer.join()

    def create(self, voters: list[int], writes: int) -> None:
        shard = len(self.shards) + 1
        for node in voters:
            self.on(node, shard, "create")
        self.ask(self.draw.choice(voters), shard, "init", voters)
        self.shards[shard] = Shard(voters)
        self.fill(shard, writes)

    def add_learner(self, shard: int, node: int) -> None:
        self.on(node, shard, "create")
        self.require(shard, "learner", node)
        self.shards[shard].learners.append(node)

    def move(self, shard: int, old: int, new: int) -> None:
        self.add_learner(shard, new)
        place = self.shards[shard]
        voters = sorted({*place.voters, new} - {old})
        self.require(shard, "voters", voters)
        place.voters = voters
        place.learners.remove(new)
        if old in self.running:
            self.on(old, shard, "remove")

    def settle(self) -> None:
        """Waits until each shard that has a majority of its voters running has a leader, and has caught up."""

        def is_settled() -> bool:
            states = {node: self.replicas_on(node) for node in self.running}
            for number, shard in self.shards.items():
                if 2 * sum(node in states for node in shard.voters) <= len(shard.voters):
                    continue
                seen = [states[node].get(number, {}) for node in shard.replicas() if node in states]
                # Its only replica with data has yet to start.
                if all(state.get("last") is None for state in seen):
                    continue
                positions = {(state.get("term"), state.get("last"), state.get("applied")) for state in seen}
                if len(positions) > 1 or not any(state.get("leader") for state in seen):
                    return False
            return True

        self.wait_for("leaders, and replicas that have caught up", is_settled)

    def judge(self) -> None:
        """Requires that the replicas of each shard are equal, and have every acknowledged write."""
        for number in self.shards:
            self.fill(number, 1)
        self.settle()
        for number, shard in self.shards.items():
            first, *others = (self.data_of(node, number) for node in shard.replicas())
            if any(other != first for other in others):
                raise Failed(f"the replicas of shard {number} have diverged")
            if lost := [key for key in shard.acknowledged if key not in first]:
                raise Failed(f"shard {number} has lost {len(lost)} acknowledged writes")

    def data_of(self, node: int, shard: int) -> Any:
        return self.wait_for(f"the data of shard {shard}", lambda: self.ask(node, shard, "data").get("Ok"))
