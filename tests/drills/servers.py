"""Real servers on loopback. Each class knows how to start its server, write to it and read from it."""

import base64
import http.client
import json
import os
import shutil
import signal
import socket
import struct
import subprocess
import time
from pathlib import Path

ENVIRONMENT = {**os.environ, "CHECKPOINT_DISABLE": "1", "GOMAXPROCS": "2", "ETCDCTL_API": "3"}
# Few entries between snapshots, and few kept behind one.
THRESHOLD, TRAILING = 40, 20


def wait(condition, seconds):
    """Whether the condition becomes true in time."""
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.15)
    return True


def value_of(key):
    return (f"{key}." * 40)[:200]


class Cluster:
    """The nodes 1 to `size`, whose data directories are `root/n1` and so on."""

    program = ""
    # How the server says that it has started, with or without a leader.
    status = "/v1/status/leader"
    # Whether later entries hold the keys of earlier ones again.
    repeats_keys = False

    def __init__(self, root, port, size, is_trimmed):
        self.root, self.first_port, self.is_trimmed = Path(root), port, is_trimmed
        self.nodes = list(range(1, size + 1))
        self.processes = {}

    @classmethod
    def is_installed(cls):
        return shutil.which(cls.program) is not None

    def data(self, node):
        return self.root / f"n{node}"

    def port(self, node, which=0):
        return self.first_port + 5 * node + which

    def address(self, node, which=0):
        return f"127.0.0.1:{self.port(node, which)}"

    def ask(self, node, method, path, body=None, seconds=5):
        """The status and body of the answer; status 0 if there is none."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port(node), timeout=seconds)
        try:
            text = body if isinstance(body, str | None) else json.dumps(body)
            connection.request(method, path, text, self.headers())
            answer = connection.getresponse()
            return answer.status, answer.read().decode(errors="replace")
        except (OSError, http.client.HTTPException):
            return 0, ""
        finally:
            connection.close()

    def headers(self):
        return {}

    def configuration(self, node, settings):
        path = self.root / f"n{node}.json"
        path.write_text(json.dumps(settings))
        return path

    def start(self, node, *flags):
        self.data(node).mkdir(parents=True, exist_ok=True)
        with open(self.root / f"n{node}.out", "wb") as output:
            self.processes[node] = subprocess.Popen(
                [*self.command(node), *flags],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                env=ENVIRONMENT,
                cwd=self.root,
            )

    def is_alive(self, node):
        return node in self.processes and self.processes[node].poll() is None

    def is_up(self, node):
        return self.ask(node, "GET", self.status, seconds=2)[0] != 0

    def has_started(self, node):
        """Waits until the server answers or ends, and gives it a moment to end after all."""
        wait(lambda: not self.is_alive(node) or self.is_up(node), 40)
        return not wait(lambda: not self.is_alive(node), 1) and self.is_up(node)

    def takes_writes(self, node):
        def is_decided():
            return not self.is_alive(node) or self.put(node, "probe")

        return wait(is_decided, 20) and self.is_alive(node)

    def found(self):
        """Starts a new cluster."""
        for node in self.nodes:
            self.start(node)
        assert all(self.has_started(node) for node in self.nodes) and self.takes_writes(1)

    def snapshot(self):
        """Lets the servers take a snapshot and trim their logs."""
        time.sleep(2.5)

    def rejoin(self, node):
        """What an operator does about the remedy `rejoin`, when the others have a leader."""
        self.data(node).rename(self.root / f"n{node}.away")
        self.start(node)

    def recovery_flags(self):
        return []

    def signal(self, number):
        for process in self.processes.values():
            process.send_signal(number)

    def kill(self):
        self.signal(signal.SIGKILL)
        for process in self.processes.values():
            process.wait()
        self.processes = {}

    def last_words(self, node):
        lines = (self.root / f"n{node}.out").read_text(errors="replace").splitlines()
        fatal = [line for line in lines if any(w in line for w in ("panic", "rror", "fatal", " C |"))]
        return (fatal or lines or [""])[0][:200]


class Consul(Cluster):
    program = "consul"

    def command(self, node):
        settings = {
            "server": True,
            "node_name": f"n{node}",
            "data_dir": str(self.data(node)),
            "bind_addr": "127.0.0.1",
            "client_addr": "127.0.0.1",
            "bootstrap_expect": len(self.nodes),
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
            "retry_interval": "1s",
            "retry_join": [self.address(other, 2) for other in self.nodes if other != node],
        }
        if self.is_trimmed:
            settings |= {
                "raft_snapshot_threshold": THRESHOLD,
                "raft_snapshot_interval": "1s",
                "raft_trailing_logs": TRAILING,
            }
        return ["consul", "agent", f"-config-file={self.configuration(node, settings)}"]

    def put(self, node, key):
        return self.ask(node, "PUT", f"/v1/kv/{key}", value_of(key))[0] == 200

    def has(self, node, key):
        return self.ask(node, "GET", f"/v1/kv/{key}?raw&stale")[1] == value_of(key)


class Nomad(Cluster):
    program = "nomad"
    status = "/v1/agent/members"

    def command(self, node):
        server = {
            "enabled": True,
            "bootstrap_expect": len(self.nodes),
            "num_schedulers": 1,
            "raft_multiplier": 1,
            "server_join": {
                "retry_join": [self.address(other, 2) for other in self.nodes if other != node],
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
        return ["nomad", "agent", f"-config={self.configuration(node, settings)}"]

    def put(self, node, key):
        return self.ask(node, "PUT", f"/v1/var/{key}", {"Items": {"v": value_of(key)}})[0] == 200

    def has(self, node, key):
        return value_of(key) in self.ask(node, "GET", f"/v1/var/{key}?stale")[1]


class Vault(Cluster):
    program = "vault"
    status = "/v1/sys/seal-status"
    secrets = None
    settings = None

    def headers(self):
        return {"X-Vault-Token": self.secrets["root_token"]} if self.secrets else {}

    def command(self, node):
        others = [other for other in self.nodes if other != node]
        storage = {
            "path": str(self.data(node)),
            "performance_multiplier": "1",
            "retry_join": [{"leader_api_addr": f"http://{self.address(it)}"} for it in others],
            **(self.settings or {}),
        }
        if not others:
            del storage["retry_join"]
        else:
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
            "tls_disable": True,
        }
        settings = {
            "disable_mlock": True,
            "api_addr": f"http://{self.address(node)}",
            "cluster_addr": f"https://{self.address(node, 1)}",
            "listener": [{"tcp": listener}],
            "storage": {"raft": storage},
        }
        return ["vault", "server", f"-config={self.configuration(node, settings)}"]

    def unseal(self, node):
        answer = self.ask(node, "PUT", "/v1/sys/unseal", {"key": self.secrets["keys"][0]}, 20)
        return '"sealed":false' in answer[1]

    def has_started(self, node):
        """A Vault that cannot be unsealed has not started. One that joins takes a while."""
        if not super().has_started(node):
            return False
        is_unsealed = wait(lambda: not self.is_alive(node) or self.unseal(node), 8)
        return is_unsealed and not wait(lambda: not self.is_alive(node), 1)

    def found(self):
        for node in self.nodes:
            self.start(node)
        assert Cluster.has_started(self, 1)
        shares = {"secret_shares": 1, "secret_threshold": 1}
        self.secrets = json.loads(self.ask(1, "PUT", "/v1/sys/init", shares, 60)[1])
        assert all(wait(lambda node=node: self.unseal(node), 60) for node in self.nodes)
        assert wait(lambda: self.ask(1, "POST", "/v1/sys/mounts/kv", {"type": "kv"})[0] == 204, 30)
        members = "/v1/sys/storage/raft/configuration"
        voters = len(self.nodes)
        assert wait(lambda: self.ask(1, "GET", members)[1].count('"voter":true') == voters, 90)

    def put(self, node, key):
        return self.ask(node, "PUT", f"/v1/kv/{key}", {"v": value_of(key)})[0] == 204

    def has(self, node, key):
        return value_of(key) in self.ask(node, "GET", f"/v1/kv/{key}")[1]


class Etcd(Cluster):
    program = "etcd"
    status = "/version"

    def peer(self, node):
        return f"http://{self.address(node, 1)}"

    def command(self, node):
        client = f"http://{self.address(node)}"
        return [
            *["etcd", "--name", f"n{node}", "--data-dir", str(self.data(node))],
            *["--listen-client-urls", client, "--advertise-client-urls", client],
            *["--listen-peer-urls", self.peer(node)],
            *["--initial-advertise-peer-urls", self.peer(node)],
            *["--initial-cluster", ",".join(f"n{it}={self.peer(it)}" for it in self.nodes)],
            *["--snapshot-count", str(THRESHOLD if self.is_trimmed else 100_000)],
            *["--heartbeat-interval", "50", "--election-timeout", "500"],
        ]

    def is_up(self, node):
        """Without a quorum, etcd answers only its peers."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port(node, 1), timeout=1)
        try:
            connection.request("GET", self.status)
            return connection.getresponse().status == 200
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()

    def snapshot(self):
        time.sleep(0.3)

    def rejoin(self, node):
        other = next(it for it in self.nodes if it != node)
        members = json.loads(self.ask(other, "POST", "/v3/cluster/member/list", {})[1])["members"]
        [member] = [it for it in members if it["peerURLs"] == [self.peer(node)]]
        for action, body in [("remove", {"ID": member["ID"]}), ("add", {"peerURLs": [self.peer(node)]})]:
            path = f"/v3/cluster/member/{action}"
            assert wait(lambda path=path, body=body: self.ask(other, "POST", path, body)[0] == 200, 30)
        self.data(node).rename(self.root / f"n{node}.away")
        self.start(node, "--initial-cluster-state", "existing")

    def recovery_flags(self):
        return ["--force-new-cluster"]

    @staticmethod
    def encoded(text):
        return base64.b64encode(text.encode()).decode()

    def put(self, node, key):
        body = {"key": self.encoded(key), "value": self.encoded(value_of(key))}
        return self.ask(node, "POST", "/v3/kv/put", body, 2)[0] == 200

    def has(self, node, key):
        body = {"key": self.encoded(key), "serializable": True}
        return self.encoded(value_of(key)) in self.ask(node, "POST", "/v3/kv/range", body)[1]


class SofaJraft(Cluster):
    """The real library in Nacos's layout, with the state machine of `Store.java`."""

    status = "/up"
    classes = os.environ.get("RAFTLOG_JRAFT", "")

    @classmethod
    def is_installed(cls):
        return bool(cls.classes) and Path(cls.classes, "Store.class").exists()

    def command(self, node):
        group = self.data(node) / "data/protocol/raft/naming"
        return [
            *["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m"],
            *[f"-Duser.home={self.root}", f"-Djava.io.tmpdir={self.root}"],
            *["-cp", f"{self.classes}:{self.classes}/*", "Store", str(group), str(self.port(node))],
            *[self.address(node, 1), ",".join(self.address(it, 1) for it in self.nodes)],
        ]

    def snapshot(self):
        for node in self.nodes:
            self.ask(node, "POST", "/snapshot", "")

    def put(self, node, key):
        """Only the leader takes a write."""
        running = [it for it in self.nodes if self.is_alive(it)]
        is_written = any(self.ask(it, "PUT", f"/kv/{key}", value_of(key))[0] == 200 for it in running)
        return is_written and (key != "probe" or self.has(node, key))

    def has(self, node, key):
        return self.ask(node, "GET", f"/kv/{key}")[1] == value_of(key)


class Dqlite(Cluster):
    """The example server of go-dqlite."""

    program = "dqlite-demo"
    repeats_keys = True

    def command(self, node):
        joins = ["--join", self.address(1, 1)] * (node > 1)
        return [self.program, "--api", self.address(node), "--db", self.address(node, 1), "--dir", self.root / "dirs", *joins]

    def start(self, node, *flags):
        # The server names its directory after its address.
        link = self.root / "dirs" / self.address(node, 1)
        link.parent.mkdir(exist_ok=True)
        if not link.is_symlink():
            link.symlink_to(f"../n{node}")
        super().start(node, *flags)

    def is_up(self, node):
        """Its API opens only under a leader, so this asks in dqlite's own protocol who leads."""
        try:
            with socket.create_connection(("127.0.0.1", self.port(node, 1)), timeout=1) as connection:
                connection.sendall(struct.pack("<QIIQ", 1, 1, 0, 0))
                return bool(connection.recv(8))
        except OSError:
            return False

    def found(self):
        for node in self.nodes:
            self.start(node)
            assert self.takes_writes(node)

    def snapshot(self):
        """It takes one every 1,024 entries."""
        for number in range(1030):
            self.put(1, f"filler{number % 10}")

    def put(self, node, key):
        return self.ask(node, "PUT", f"/{key}", value_of(key)) == (200, "done\n")

    def has(self, node, key):
        return self.ask(node, "GET", f"/{key}")[1] == value_of(key) + "\n"


SERVERS = {"etcd": Etcd, "consul": Consul, "nomad": Nomad, "vault": Vault, "sofajraft": SofaJraft, "dqlite": Dqlite}
