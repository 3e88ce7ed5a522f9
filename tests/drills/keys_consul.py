"""A random workload for Consul: conditions, transactions, large values, and sessions that end in every way."""

import base64
import json
import urllib.parse
from collections.abc import Callable
from pathlib import Path

from keys_workload import ODD_NAMES, Served, State, Workload, b64, digest

NODES, CHECKS, SERVICES = ["alpha", "beta"], ["disk", "http"], ["web"]
NO_SESSION = "00000000-0000-0000-0000-000000000001"
# Consul splits a request of more than 512 KiB.
LARGE_BYTES = 1_200_000


class ConsulWorkload(Workload):
    # Whether it also sends requests whose outcome depends on the release, or on what raftlog does not follow.
    is_ambiguous = False

    def call(self, method: str, path: str, body: object = None) -> object:
        status, answer = self.cluster.ask_bytes(1, method, f"/v1/{path}", body, 30)
        return json.loads(answer or "null") if status == 200 else None

    def begin(self) -> None:
        self.sessions = [NO_SESSION]
        self.behaviours: dict[str, str] = {}
        self.weak_token = ""
        if self.cluster.token:
            policy = self.call("PUT", "acl/policy", {"Name": f"p{self.chance.random()}".replace(".", ""), "Rules": 'key_prefix "a/" { policy = "write" }'})
            self.weak_token = self.call("PUT", "acl/token", {"Policies": [{"ID": policy["ID"]}]})["SecretID"]

    def actions(self) -> dict[Callable[[], object], int]:
        return {self.write: 30, self.delete: 6, self.transact: 22, self.lock: 18, self.register: 14, self.deregister: 3, self.create_session: 10, self.destroy_session: 2}

    def index(self) -> int | None:
        raft = self.call("GET", "agent/self")["Stats"]["raft"]
        return int(raft["last_log_index"]) if raft["applied_index"] == raft["last_log_index"] and raft["fsm_pending"] == "0" else None

    def read(self) -> State | None:
        rows = self.call("GET", "kv/?recurse&consistent") or []
        self.released |= {(it["Key"].encode(), it["ModifyIndex"]) for it in rows if self.behaviours.get(it.get("Session")) == "release"}
        return {it["Key"].encode(): Served(digest(base64.b64decode(it["Value"] or "")), it["ModifyIndex"], it["Flags"], "Session" in it) for it in rows}

    def save(self, file: Path) -> None:
        file.write_bytes(self.cluster.insist(1, "GET", "/v1/snapshot"))

    def prepare_restore(self) -> dict[str, str]:
        for session in self.sessions:
            self.call("PUT", f"session/destroy/{session}")
        for key in list(self.read())[::2]:
            self.call("PUT", "txn", [{"KV": {"Verb": "delete", "Key": key.decode()}}])
        tls, variables = self.cluster.tls, {"HTTP_ADDR": f"{self.cluster.scheme}://{self.cluster.address(1)}", "HTTP_TOKEN": self.cluster.token}
        variables |= {"CACERT": tls.authority, "CLIENT_CERT": tls.certificate, "CLIENT_KEY": tls.key} if tls else {}
        return self.cluster.environment() | {f"CONSUL_{name}": str(value) for name, value in variables.items()}

    def key(self) -> str:
        if self.chance.random() < 0.12:
            return "c/" + self.chance.choice(ODD_NAMES)
        return f"{self.chance.choice('aab')}/{self.chance.choice(['0', '1', '10', '2', '3', '4/', '4/x'])}"

    def index_of(self, key: str) -> int:
        present = self.state.get(key.encode())
        return self.chance.choice([present.changed if present else 0] * 4 + [0, 5])

    def session(self) -> str:
        return self.chance.choice(self.sessions[-3:])

    def on_key(self, method: str, key: str, body: bytes | None = None, **query: object) -> None:
        """With ACLs, some of these come from a token that may write only below `a/`."""
        token = self.cluster.token
        self.cluster.token = self.chance.choice([token, token, self.weak_token])
        self.call(method, f"kv/{urllib.parse.quote(key)}?{urllib.parse.urlencode(query)}", body)
        self.cluster.token = token

    def flags(self) -> int:
        return self.chance.choice([0, 0, 0, 7, 2**64 - 1])

    def write(self) -> None:
        key, is_large = self.key(), self.chance.random() < 0.02
        condition = {"cas": self.index_of(key)} if self.chance.random() < 0.4 else {}
        value, flags = (self.chance.randbytes(10) * (LARGE_BYTES // 10) if is_large else self.value()), self.flags()
        for _ in range(self.chance.choice([1, 1, 2])):
            self.on_key("PUT", key, value, flags=flags, **condition)

    def delete(self) -> None:
        key = self.key()
        key, query = self.chance.choice([(key, {}), (key, {"cas": self.index_of(key)}), (key[: self.chance.randint(2, 3)], {"recurse": ""})])
        self.on_key("DELETE", key, **query)

    def lock(self) -> None:
        self.on_key("PUT", self.key(), self.value(), **{self.chance.choice(["acquire", "acquire", "acquire", "release"]): self.session()})

    def check(self, node: str) -> dict:
        status = self.chance.choice(["passing"] * 5 + ["warning", "critical"])
        check = self.chance.choice(CHECKS)
        return {"Node": node, "CheckID": check, "Name": check, "Status": status, "ServiceID": "web" if check == "http" else ""}

    def operation(self) -> dict:
        key, node = self.key(), self.chance.choice(NODES)
        if self.chance.random() < 0.12:
            verb = self.chance.choice(["get", "set", "delete", *["cas", "delete-cas"] * self.is_ambiguous])
            service = {"Service": {"Verb": "delete" if verb == "set" and not self.is_ambiguous else verb, "Node": node, "Service": {"ID": "web", "Service": "web"}}}
            return self.chance.choice([{"Check": {"Verb": verb, "Check": self.check(node)}}, {"Node": {"Verb": verb, "Node": {"Node": node, "Address": "127.0.0.9"}}}, service])
        verbs = ["set"] * 8 + ["cas", "cas", "delete", "delete-cas", "delete-tree", "lock", "unlock", "get", "get-tree", "check-index", "check-session", "check-not-exists"]
        verb = self.chance.choice(verbs + ["new-verb"] * self.is_ambiguous)
        return {"KV": {"Verb": verb, "Key": key, "Value": b64(self.value()), "Flags": self.flags(), "Index": self.index_of(key), "Session": self.session()}}

    def transact(self) -> None:
        self.call("PUT", "txn", [self.operation() for _ in range(self.chance.randint(1, 4))])

    def register(self) -> None:
        """The same id under another name renames a node, which ends its sessions."""
        node = self.chance.choice(NODES)
        number = NODES.index(node) if self.chance.random() < 0.93 else self.chance.randint(0, 2)
        meta = {"Meta": {"not valid": "x"}} if self.chance.random() < 0.1 else {}
        service = {"Service": {"ID": "web", "Service": "web"} | meta} if self.chance.random() < 0.7 else {}
        checks = [self.check(node) for _ in range(self.chance.randint(0, 3))]
        self.call("PUT", "catalog/register", {"Node": node, "ID": f"{NO_SESSION[:-2]}a{number}", "Address": "127.0.0.9", "Checks": checks} | service)

    def deregister(self) -> None:
        part = self.chance.choice([{}, {"ServiceID": "web"}, {"CheckID": self.chance.choice(CHECKS).upper()}])
        self.call("PUT", "catalog/deregister", {"Node": self.chance.choice(NODES)} | part)

    def create_session(self) -> None:
        checks = self.chance.sample(CHECKS, self.chance.randint(0, 2))
        session = {"Node": self.chance.choice(NODES), "NodeChecks": checks, "LockDelay": "1ms", "Behavior": self.chance.choice(["release", "delete"])}
        if created := self.call("PUT", "session/create", session | {"TTL": self.chance.choice(["", "", "10s"])}):
            self.sessions.append(created["ID"])
            self.behaviours[created["ID"]] = session["Behavior"]

    def destroy_session(self) -> None:
        self.call("PUT", f"session/destroy/{self.session()}")
