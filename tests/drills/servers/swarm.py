"""Managers of Docker Swarm."""

import base64
import json
import re
from collections.abc import Sequence
from pathlib import Path

from .cluster import THRESHOLD, TRAILING, value_of, wait
from .unshared import PACKAGES, Unshared


class Swarm(Unshared):
    program = str(PACKAGES / "usr/sbin/dockerd")
    subdirectory = "swarm"
    pasts_of_one = ("plain", "restored", "recovered", "removed")
    pasts_of_three = ("plain", "recovered", "removed", "received")

    def socket_of(self, node: int) -> Path:
        return self.root / f"n{node}.sock"

    def headers(self) -> dict[str, str]:
        return {"Content-Type": "application/json"}

    def command(self, node: int) -> list[str]:
        # The key would otherwise go to /etc/docker.
        settings = {"deprecated-key-path": str(self.root / f"n{node}.key")}
        return [
            *[*self.enter(), self.program, f"--config-file={self.configuration(node, settings)}"],
            *[f"--data-root={self.data(node).parent}", f"--exec-root=/run/n{node}", f"--pidfile=/run/n{node}.pid"],
            *[f"--host=unix://{self.socket_of(node)}", "--group=root", "--storage-driver=vfs"],
            *["--iptables=false", "--ip-forward=false", "--ip-masq=false", "--bridge=none"],
        ]

    def state(self, node: int) -> str:
        """Empty if the daemon does not answer. A manager without a leader is `pending` or `active`."""
        status, answer = self.ask(node, "GET", "/info", seconds=15)
        return json.loads(answer)["Swarm"]["LocalNodeState"] if status == 200 else ""

    def is_up(self, node: int) -> bool:
        return bool(self.state(node))

    def has_started(self, node: int) -> bool:
        """A daemon that runs, but not as a member of a swarm, has not started."""
        return super().has_started(node) and self.state(node) in ("pending", "active")

    def last_words(self, node: int) -> str:
        status, answer = self.ask(node, "GET", "/info")
        if status == 200:
            swarm = json.loads(answer)["Swarm"]
            return f"the daemon runs, its swarm is {swarm['LocalNodeState']}: {swarm['Error'][:200]}"
        lines = [line for line in self.output(node).splitlines() if re.search("^panic|^fatal|level=(panic|fatal)", line)]
        return (lines or self.output(node).splitlines()[-1:] or [""])[0][:300]

    def listening(self, node: int) -> dict[str, str]:
        return {"ListenAddr": self.address(node, 1), "AdvertiseAddr": self.address(node, 1)}

    def start_daemon(self, node: int) -> None:
        self.start(node)
        assert wait(lambda: self.is_up(node), 90), self.last_words(node)

    def found(self) -> None:
        self.start_daemon(1)
        raft = {"SnapshotInterval": THRESHOLD, "LogEntriesForSlowFollowers": TRAILING} if self.is_trimmed else {}
        self.insist(1, "POST", "/swarm/init", self.listening(1) | {"Spec": {"Raft": raft}})
        for node in self.others(1):
            self.add(node)

    def snapshot(self) -> None:
        """It takes them as it goes."""

    def restore(self) -> None:
        """Docker's guide restores a copy of the directory, and then forces a new cluster."""
        self.stop()
        self.start_as_survivor(1)

    def add(self, node: int) -> None:
        helper = self.helper(node)
        token = json.loads(self.insist(helper, "GET", "/swarm"))["JoinTokens"]["Manager"]
        self.start_daemon(node)
        self.ask(node, "POST", "/swarm/join", self.listening(node) | {"RemoteAddrs": [self.address(helper, 1)], "JoinToken": token}, 60)
        assert self.takes_writes(node, 60), self.last_words(node)

    def remove(self, node: int) -> None:
        helper = self.helper(node)
        for member in json.loads(self.insist(helper, "GET", "/nodes")):
            if member.get("ManagerStatus", {}).get("Addr") == self.address(node, 1):
                assert wait(lambda member=member: self.demote(helper, member["ID"]), 60)
                self.insist(helper, "DELETE", f"/nodes/{member['ID']}?force=1")

    def demote(self, helper: int, member: str) -> bool:
        now = json.loads(self.insist(helper, "GET", f"/nodes/{member}"))
        path = f"/nodes/{member}/update?version={now['Version']['Index']}"
        return self.ask(helper, "POST", path, now["Spec"] | {"Role": "worker"})[0] == 200

    def rejoin(self, node: int) -> None:
        self.remove(node)
        super().rejoin(node)

    def start_as_survivor(self, node: int) -> None:
        self.start_daemon(node)
        self.ask(node, "POST", "/swarm/init", self.listening(node) | {"ForceNewCluster": True}, 90)

    def takes_writes(self, node: int, seconds: float = 60) -> bool:
        """An election takes 10 to 20 seconds."""
        return super().takes_writes(node, seconds)

    def put(self, node: int, key: str) -> bool:
        status, answer = self.ask(node, "POST", "/configs/create", {"Name": key, "Data": self.encoded(key)})
        if status == 201:
            # The log is encrypted, but the version of a config is the index before its entry.
            found, config = self.ask(node, "GET", f"/configs/{json.loads(answer)['ID']}")
            if found == 200:
                self.index_of[key] = json.loads(config)["Version"]["Index"] + 1
        # A config cannot be created twice, so a write that timed out may be refused from then on.
        return status in (201, 409)

    @staticmethod
    def encoded(key: str) -> str:
        return base64.b64encode(value_of(key).encode()).decode()

    def has(self, node: int, key: str) -> bool:
        return bool(self.contents(node, [key]))

    def contents(self, node: int, keys: Sequence[str]) -> dict[str, object]:
        status, answer = self.ask(node, "GET", "/configs")
        stored = {it["Spec"]["Name"]: it["Spec"].get("Data") for it in json.loads(answer)} if status == 200 else {}
        return {key: True for key in keys if stored.get(key) == self.encoded(key)}
