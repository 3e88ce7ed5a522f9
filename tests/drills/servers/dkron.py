"""Open-source Dkron, whose binary RAFTLOG_DKRON names."""

import json
import os
import subprocess
from collections.abc import Sequence

from .cluster import Cluster, value_of, wait


class Dkron(Cluster):
    program = os.environ.get("RAFTLOG_DKRON", "")
    status = "/v1/members"
    pasts_of_one = ("plain", "recovered", "aged")
    pasts_of_three = ("plain", "recovered", "removed", "received")
    has_received = "nstalled remote snapshot"

    def command(self, node: int) -> list[str]:
        return [
            *[self.program, "agent", "--server", f"--node-name=n{node}", f"--data-dir={self.data(node)}"],
            *[f"--bind-addr={self.address(node, 2)}", f"--advertise-addr={self.address(node, 2)}"],
            *[f"--http-addr={self.address(node)}", f"--rpc-port={self.port(node, 1)}"],
            *["--disable-usage-stats", "--ui=false", "--profile=local", f"--bootstrap-expect={min(len(self.nodes), 3)}"],
            # It opens neither its API nor Raft before one join succeeds, so it also joins itself.
            *["--retry-interval=1s", *(f"--retry-join={self.address(it, 2)}" for it in self.nodes)],
            # Only at this level does Raft say anything.
            "--log-level=debug",
        ]

    def start_all(self, nodes: Sequence[int]) -> bool:
        """Nodes that start in the same instant may never find each other."""
        for node in nodes:
            self.start(node)
            wait(lambda node=node: not self.is_alive(node) or self.is_up(node), 60)
        return self.have_started(nodes)

    def takes_writes(self, node: int, seconds: float = 120) -> bool:
        """It answers before it has applied its log, which may have thousands of entries."""
        return super().takes_writes(node, seconds)

    def snapshot(self) -> None:
        """No setting makes it take one early, but it does so when it starts with a `peers.json`."""
        running = [node for node in self.nodes if self.is_alive(node)]
        assert self.takes_writes(running[0])
        probe = f"probe{next(self.probes)}"
        assert self.put(running[0], probe) and wait(lambda: all(self.has(node, probe) for node in running), 60)
        self.kill()
        peers = [{"id": f"n{node}", "address": self.address(node, 1)} for node in self.nodes]
        for node in running:
            (self.data(node) / "raft/peers.json").write_text(json.dumps(peers))
        assert self.start_all(running) and self.takes_writes(running[0], 90)

    def age(self) -> None:
        """By itself it takes a snapshot after 8,192 entries, and looks every two to four minutes."""
        self.snapshot()
        for number in range(8200):
            self.put(1, f"filler{number % 10}")
        assert wait(lambda: len(list(self.data(1).glob("raft/snapshots/*[0-9]"))) == 2, 300)

    def add(self, node: int) -> None:
        self.start(node)
        # The leader looks for new members once a minute.
        self.takes_writes(node, 90)

    def remove(self, node: int) -> None:
        self.kill(node)

        def is_removed_by(leader: int) -> bool:
            command = [self.program, "raft", "remove-peer", f"--peer-id=n{node}", f"--rpc-addr={self.address(leader, 1)}"]
            return subprocess.run(command, capture_output=True, check=False).returncode == 0

        assert wait(lambda: any(map(is_removed_by, self.others(node))), 60)

    def put(self, node: int, key: str) -> bool:
        job = {"name": key, "schedule": "@manually", "executor": "shell", "metadata": {"v": value_of(key)}}
        return self.ask(node, "POST", "/v1/jobs", job)[0] == 201

    def has(self, node: int, key: str) -> bool:
        return value_of(key) in self.ask(node, "GET", f"/v1/jobs/{key}")[1]
