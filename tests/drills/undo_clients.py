"""What the drills of `undo.py` ask of a running server: to change keys, to list them, and to save its state."""

import base64
import json
import subprocess
from pathlib import Path

from servers import Cluster
from servers.cluster import wait
from servers.etcd import encoded
from tools import Broken
from undo_sources import log_of

# The keys that count begin with this. Probes and fillers do not.
PREFIX = "key"
State = dict[str, str]


class Client:
    """Talks to one node of a cluster."""

    # The owner's command that saves the state in a file.
    saves = ""
    has_times = True

    def __init__(self, cluster: Cluster, node: int) -> None:
        self.cluster, self.node = cluster, node

    def call(self, method: str, path: str, body: object = None) -> dict | list:
        return json.loads(self.cluster.insist(self.node, method, path, body) or "{}")

    def shell(self, command: str, directory: Path) -> str:
        """Runs a command whose owner's tools talk to this node."""
        url = f"http://{self.cluster.address(self.node)}"
        environment = self.cluster.environment() | {"VAULT_TOKEN": self.cluster.headers().get("X-Vault-Token", "")}
        environment |= dict.fromkeys(["CONSUL_HTTP_ADDR", "NOMAD_ADDR", "VAULT_ADDR", "ETCDCTL_ENDPOINTS"], url)
        done = subprocess.run(command, shell=True, cwd=directory, env=environment, capture_output=True, text=True, timeout=120, check=False)
        if done.returncode:
            raise Broken(f"`{command}` exits with {done.returncode}: {(done.stdout + done.stderr)[-400:]}")
        return done.stdout

    def leader(self) -> Client:
        return type(self)(self.cluster, self.cluster.leader())

    def change(self, key: str, value: str | None) -> None:
        """Writes the key, or deletes it."""
        raise NotImplementedError

    def state(self) -> State:
        """As this node has it, if the server can be asked so."""
        raise NotImplementedError

    def index(self) -> int:
        """An index from that of the last change on."""
        raise NotImplementedError

    def header(self, path: str, name: str) -> int:
        connection = self.cluster.connect(self.node, 30)
        try:
            connection.request("GET", path)
            return int(connection.getresponse().headers[name])
        finally:
            connection.close()

    def expect(self, expected: State, where: str, seconds: float = 0) -> None:
        if not wait(lambda: self.state() == expected, seconds):
            found = self.state()
            wrong = {key: (found.get(key), expected.get(key)) for key in sorted(found | expected) if found.get(key) != expected.get(key)}
            raise Broken(f"{where}, {len(wrong)} of {len(expected)} keys are wrong (found, right): {str(wrong)[:300]}")


class Consul(Client):
    saves = "consul snapshot save"
    has_times = False

    def change(self, key: str, value: str | None) -> None:
        self.call("PUT" if value else "DELETE", f"/v1/kv/{key}", value)

    def state(self) -> State:
        listed = self.cluster.ask(self.node, "GET", f"/v1/kv/{PREFIX}?recurse&stale")[1]
        return {it["Key"]: base64.b64decode(it["Value"]).decode() for it in json.loads(listed or "[]")}

    def index(self) -> int:
        return self.header(f"/v1/kv/{PREFIX}?keys&consistent", "X-Consul-Index")


class Nomad(Client):
    saves = "nomad operator snapshot save"

    def change(self, key: str, value: str | None) -> None:
        self.call("PUT" if value else "DELETE", f"/v1/var/{key}", value and {"Items": {"v": value}})

    def state(self) -> State:
        keys = [it["Path"] for it in self.call("GET", f"/v1/vars?prefix={PREFIX}&stale")]
        return {key: self.call("GET", f"/v1/var/{key}?stale")["Items"]["v"] for key in keys}

    def index(self) -> int:
        return self.header("/v1/vars", "X-Nomad-Index")


class Vault(Client):
    saves = "vault operator raft snapshot save"

    def change(self, key: str, value: str | None) -> None:
        self.call("PUT" if value else "DELETE", f"/v1/kv/{key}", value and {"v": value})

    def state(self) -> State:
        keys = [it for it in self.call("LIST", "/v1/kv/")["data"]["keys"] if it.startswith(PREFIX)]
        return {key: self.call("GET", f"/v1/kv/{key}")["data"]["v"] for key in keys}

    def index(self) -> int:
        return max(Vault(self.cluster, node).call("GET", "/v1/sys/leader")["raft_committed_index"] for node in self.cluster.nodes)


class Etcd(Client):
    saves = "etcdctl snapshot save"
    has_times = False

    def leader(self) -> Client:
        return self

    def change(self, key: str, value: str | None) -> None:
        if value:
            self.call("POST", "/v3/kv/put", {"key": encoded(key), "value": encoded(value)})
        else:
            self.call("POST", "/v3/kv/deleterange", {"key": encoded(key)})

    def state(self) -> State:
        listed = self.call("POST", "/v3/kv/range", {"key": encoded(PREFIX), "range_end": encoded(PREFIX + "~")}).get("kvs", [])
        return {base64.b64decode(it["key"]).decode(): base64.b64decode(it["value"]).decode() for it in listed}

    def index(self) -> int:
        return int(self.call("POST", "/v3/maintenance/status", {})["raftIndex"])

    def revision(self) -> int:
        return int(self.call("POST", "/v3/maintenance/status", {})["header"]["revision"])


class Dkron(Client):
    def leader(self) -> Dkron:
        return Dkron(self.cluster, int(self.call("GET", "/v1/leader")["Name"][1:]))

    def change(self, key: str, value: str | None) -> None:
        if value:
            self.call("POST", "/v1/jobs", {"name": key, "schedule": "@manually", "executor": "shell", "metadata": {"v": value}})
        else:
            self.call("DELETE", f"/v1/jobs/{key}")

    def jobs(self) -> list[dict]:
        return self.call("GET", "/v1/jobs")

    def state(self) -> State:
        return {it["name"]: it["metadata"]["v"] for it in self.jobs() if it["name"].startswith(PREFIX)}

    def index(self) -> int:
        """Its API tells no index."""
        return log_of(self.cluster.data(self.node), "--live")[-1]

    def restore(self, file: Path) -> None:
        url = f"http://{self.cluster.address(self.node)}/v1/restore"
        answer = self.shell(f"curl -sS --noproxy '*' --fail-with-body -F file=@{file.name} {url}", file.parent)
        if "fail" in answer:
            raise Broken(f"/v1/restore answers {answer[:400]}")


def client_of(cluster: Cluster, node: int) -> Client:
    name = type(cluster).__name__
    return next(it for it in Client.__subclasses__() if name.startswith(it.__name__))(cluster, node)
