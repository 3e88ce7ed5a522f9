"""Consul, Nomad and Vault."""

import base64
import json
import os
from pathlib import Path

from .certificates import Certificates
from .cluster import THRESHOLD, TRAILING, Cluster, value_of, wait


class HashiCorp(Cluster):
    log = "raft/raft.db"
    # Only their paid editions have learners.
    pasts_of_one = ("plain", "restored", "recovered")
    pasts_of_three = ("plain", "restored", "recovered", "removed", "received")
    has_received = "nstalled remote snapshot"
    # How a snapshot is restored. A GET of the same path saves one.
    snapshot_api = ("", "")
    force_leave = ""
    # The key of their gossip, in base64.
    gossip_key = ""

    def secure(self, directory: Path) -> None:
        self.tls = Certificates(directory)
        self.gossip_key = base64.b64encode(os.urandom(32)).decode()

    def tls_files(self) -> dict[str, str]:
        return {"ca_file": self.tls.authority, "cert_file": self.tls.certificate, "key_file": self.tls.key}

    def restrict_access(self) -> None:
        self.token = json.loads(self.insist(1, "PUT", "/v1/acl/bootstrap"))["SecretID"]

    def headers(self) -> dict[str, str]:
        return {"Authorization": f"Bearer {self.token}"} if self.token else {}

    def expected(self) -> int:
        return min(len(self.nodes), 3)

    def is_voter(self, node: int) -> bool:
        servers = json.loads(self.insist(1, "GET", "/v1/operator/raft/configuration"))["Servers"]
        return any(it["Voter"] and it["Address"] == self.address(node, 1) for it in servers)

    def remove(self, node: int) -> None:
        """A node that runs would deny that it has left."""
        self.kill(node)
        path = self.force_leave.format(node)
        assert wait(lambda: self.ask(self.helper(node), "PUT", path) and not self.is_voter(node), 90)

    def restore(self) -> None:
        method, path = self.snapshot_api
        leader = self.leader()
        self.insist(leader, method, path, self.insist(leader, "GET", path))
        assert self.have_started(self.nodes)

    def leader(self) -> int:
        answer = self.insist(1, "GET", "/v1/status/leader").decode()
        return next(node for node in self.nodes if self.address(node, 1) in answer)


class Consul(HashiCorp):
    program = "consul"
    snapshot_api = ("PUT", "/v1/snapshot")
    force_leave = "/v1/agent/force-leave/n{}"

    def command(self, node: int) -> list[str]:
        settings = {
            "server": True,
            "node_name": f"n{node}",
            "data_dir": str(self.data(node)),
            "bind_addr": "127.0.0.1",
            "client_addr": "127.0.0.1",
            "bootstrap_expect": self.expected(),
            "disable_update_check": True,
            "disable_host_node_id": True,
            "performance": {"raft_multiplier": 1},
            "ports": {
                "http": self.port(node),
                "server": self.port(node, 1),
                "serf_lan": self.port(node, 2),
                "serf_wan": -1,
                "dns": -1,
                "grpc": -1,
            },
            "encrypt": self.gossip_key,
            "retry_interval": "1s",
            "retry_join": [self.address(other, 2) for other in self.others(node)],
        }
        if self.is_trimmed:
            settings |= {
                "raft_snapshot_threshold": THRESHOLD,
                "raft_snapshot_interval": "1s",
                "raft_trailing_logs": TRAILING,
            }
        if self.tls:
            settings |= self.tls_files() | dict.fromkeys(["verify_incoming", "verify_outgoing", "verify_server_hostname"], True)
            settings["ports"] |= {"http": -1, "https": self.port(node), "serf_wan": self.port(node, 3)}
            settings["acl"] = {"enabled": True, "default_policy": "deny", "enable_token_persistence": True}
        return ["consul", "agent", f"-config-file={self.configuration(node, settings)}"]

    def restrict_access(self) -> None:
        super().restrict_access()
        for node in self.nodes:
            self.insist(node, "PUT", "/v1/agent/token/agent", {"Token": self.token})

    def put(self, node: int, key: str) -> bool:
        return self.ask(node, "PUT", f"/v1/kv/{key}", value_of(key))[0] == 200

    def has(self, node: int, key: str) -> bool:
        return self.ask(node, "GET", f"/v1/kv/{key}?raw&stale")[1] == value_of(key)


class Nomad(HashiCorp):
    program = "nomad"
    log = "server/raft/raft.db"
    status = "/v1/agent/members"
    snapshot_api = ("PUT", "/v1/operator/snapshot")
    force_leave = "/v1/agent/force-leave?node=n{}.global"

    def command(self, node: int) -> list[str]:
        server = {
            "enabled": True,
            "bootstrap_expect": self.expected(),
            "num_schedulers": 1,
            "encrypt": self.gossip_key,
            "raft_multiplier": 1,
            "server_join": {
                "retry_join": [self.address(other, 2) for other in self.others(node)],
                "retry_interval": "1s",
            },
        }
        if self.is_trimmed:
            server |= {
                "raft_snapshot_threshold": THRESHOLD,
                "raft_snapshot_interval": "1s",
                "raft_trailing_logs": TRAILING,
            }
        names = ["http", "rpc", "serf"]
        settings = {
            "name": f"n{node}",
            "data_dir": str(self.data(node)),
            "bind_addr": "127.0.0.1",
            "disable_update_check": True,
            "advertise": {name: self.address(node, at) for at, name in enumerate(names)},
            "ports": {name: self.port(node, at) for at, name in enumerate(names)},
            # Nomad would otherwise look for a Consul at its usual port.
            "consul": {
                "address": self.address(node, 4),
                "auto_advertise": False,
                "server_auto_join": False,
                "client_auto_join": False,
            },
            "server": server,
        }
        if self.tls:
            settings["tls"] = self.tls_files() | dict.fromkeys(["http", "rpc", "verify_server_hostname", "verify_https_client"], True)
            settings["acl"] = {"enabled": True}
        return ["nomad", "agent", f"-config={self.configuration(node, settings)}"]

    def put(self, node: int, key: str) -> bool:
        return self.ask(node, "PUT", f"/v1/var/{key}", {"Items": {"v": value_of(key)}})[0] == 200

    def has(self, node: int, key: str) -> bool:
        return value_of(key) in self.ask(node, "GET", f"/v1/var/{key}?stale")[1]


class Vault(HashiCorp):
    program = "vault"
    status = "/v1/sys/seal-status"
    snapshot_api = ("POST", "/v1/sys/storage/raft/snapshot")
    # Its values are encrypted, so nothing but Vault can tell whether one is damaged.
    spared = ("garbled",)
    store = "vault.db"
    was_removed = "removed"
    secrets: dict | None = None
    settings: dict | None = None

    def headers(self) -> dict[str, str]:
        return {"X-Vault-Token": self.secrets["root_token"]} if self.secrets else {}

    def command(self, node: int) -> list[str]:
        others = self.others(node)
        trust = {"leader_ca_cert_file": self.tls.authority} if self.tls else {}
        storage = {
            "path": str(self.data(node)),
            "performance_multiplier": "1",
            "retry_join": [{"leader_api_addr": f"{self.scheme}://{self.address(it)}", **trust} for it in others],
            **(self.settings or {}),
        }
        if not others:
            del storage["retry_join"]
        # An only voter makes up its id, and keeps it in a file.
        if node > 1 or self.founders > 1:
            storage["node_id"] = f"n{node}"
        if self.is_trimmed:
            storage |= {
                "snapshot_threshold": str(THRESHOLD),
                "snapshot_interval": "1s",
                "trailing_logs": str(TRAILING),
            }
        listener = {
            "address": self.address(node),
            "cluster_address": self.address(node, 1),
            "tls_disable": not self.tls,
        }
        if self.tls:
            listener |= {"tls_cert_file": self.tls.certificate, "tls_key_file": self.tls.key}
        settings = {
            "disable_mlock": True,
            "api_addr": f"{self.scheme}://{self.address(node)}",
            "cluster_addr": f"https://{self.address(node, 1)}",
            "listener": [{"tcp": listener}],
            "storage": {"raft": storage},
        }
        return ["vault", "server", f"-config={self.configuration(node, settings)}"]

    def unseal(self, node: int) -> bool:
        answer = self.ask(node, "PUT", "/v1/sys/unseal", {"key": self.secrets["keys"][0]}, 20)
        return '"sealed":false' in answer[1]

    def has_started(self, node: int) -> bool:
        """A Vault that cannot be unsealed has not started. One that joins takes a while."""
        if not super().has_started(node):
            return False
        is_unsealed = wait(lambda: not self.is_alive(node) or self.unseal(node), 15)
        return is_unsealed and not wait(lambda: not self.is_alive(node), 1)

    def found(self) -> None:
        for node in self.nodes:
            self.start(node)
        assert Cluster.has_started(self, 1)
        shares = {"secret_shares": 1, "secret_threshold": 1}
        self.secrets = json.loads(self.ask(1, "PUT", "/v1/sys/init", shares, 60)[1])
        assert all(wait(lambda node=node: self.unseal(node), 60) for node in self.nodes)
        assert wait(lambda: self.ask(1, "POST", "/v1/sys/mounts/kv", {"type": "kv"})[0] == 204, 30)
        assert wait(lambda: all(map(self.is_voter, self.nodes)), 90)

    def is_voter(self, node: int) -> bool:
        status, answer = self.ask(1, "GET", "/v1/sys/storage/raft/configuration")
        servers = json.loads(answer)["data"]["config"]["servers"] if status == 200 else []
        return any(it["voter"] and it["address"] == self.address(node, 1) for it in servers)

    def leader(self) -> int:
        return next(node for node in self.nodes if b'"is_self":true' in self.insist(node, "GET", "/v1/sys/leader"))

    def remove(self, node: int) -> None:
        self.insist(self.helper(node), "POST", "/v1/sys/storage/raft/remove-peer", {"server_id": f"n{node}"})

    def put(self, node: int, key: str) -> bool:
        return self.ask(node, "PUT", f"/v1/kv/{key}", {"v": value_of(key)})[0] == 204

    def has(self, node: int, key: str) -> bool:
        return value_of(key) in self.ask(node, "GET", f"/v1/kv/{key}")[1]
