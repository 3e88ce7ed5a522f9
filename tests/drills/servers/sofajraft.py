"""SOFAJRaft, from the jars and the compiled `Store.java` in RAFTLOG_JRAFT."""

import os
from pathlib import Path

from .cluster import Cluster, value_of, wait


class SofaJraft(Cluster):
    """The real library in Nacos's layout, with the state machine of `Store.java`."""

    program = "java"
    status = "/up"
    # raftlog knows no recovery of its clusters, and it has no snapshots to save.
    spared = ("no-quorum",)
    pasts_of_one = ("plain", "with-learner", "removed")
    pasts_of_three = ("plain", "removed", "received")
    has_received = "snapshot loaded"
    classes = os.environ.get("RAFTLOG_JRAFT", "")

    @classmethod
    def is_installed(cls) -> bool:
        return bool(cls.classes) and Path(cls.classes, "Store.class").exists()

    def command(self, node: int) -> list[str]:
        group = self.data(node) / "data/protocol/raft/naming"
        return [
            *["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m"],
            *[f"-Duser.home={self.root}", f"-Djava.io.tmpdir={self.root}"],
            *["-cp", f"{self.classes}:{self.classes}/*", "Store", str(group), str(self.port(node))],
            *[self.address(node, 1), ",".join(self.address(it, 1) for it in self.voters[: self.founders])],
        ]

    def snapshot(self) -> None:
        for node in self.nodes:
            self.ask(node, "POST", "/snapshot", "")

    def leave_behind(self, node: int) -> None:
        """The log is trimmed up to the snapshot before the newest."""
        for _ in range(2):
            assert self.takes_writes(self.helper(node))
            self.snapshot()

    def tell_leader(self, path: str, node: int) -> None:
        assert wait(lambda: any(self.ask(it, "POST", path, self.address(node, 1))[0] == 200 for it in self.others(node)), 60)

    def add(self, node: int) -> None:
        assert self.start_all([node])
        self.tell_leader("/learner" if node in self.learners else "/add", node)

    def remove(self, node: int) -> None:
        self.tell_leader("/remove", node)

    def rejoin(self, node: int) -> None:
        self.set_aside(node)
        self.start(node)

    def put(self, node: int, key: str) -> bool:
        """Only the leader takes a write."""
        running = [it for it in self.nodes if self.is_alive(it)]
        is_written = any(self.ask(it, "PUT", f"/kv/{key}", value_of(key))[0] == 200 for it in running)
        return is_written and (not key.startswith("probe") or wait(lambda: self.has(node, key), 1))

    def has(self, node: int, key: str) -> bool:
        return self.ask(node, "GET", f"/kv/{key}")[1] == value_of(key)
