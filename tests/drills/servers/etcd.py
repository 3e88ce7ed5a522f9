"""etcd 3.4 from the PATH, and later releases from the directories `3.5` and so on in RAFTLOG_ETCD."""

import base64
import http.client
import json
import os
import secrets
import shlex
import shutil
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path

from .certificates import Certificates
from .cluster import ENVIRONMENT, THRESHOLD, Cluster, value_of, wait


def search_path(release: str) -> str:
    if release == "3.4":
        return ENVIRONMENT["PATH"]
    return str(Path(os.environ.get("RAFTLOG_ETCD", "/nonexistent"), release))


def is_installed(release: str) -> bool:
    return shutil.which("etcd", path=search_path(release)) is not None


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Etcd(Cluster):
    program = "etcd"
    release = ""
    # The releases from which a cluster can come to this one.
    older = newer = ""
    log = "member/wal"
    store = "member/snap/db"
    status = "/version"
    pasts_of_one = ("plain", "restored", "recovered", "rebuilt", "with-learner", "removed")
    pasts_of_three = ("plain", "restored", "recovered", "learner", "removed", "received")
    has_received = "restor"
    # The --wal-dir of a single member.
    wal_dir: Path | None = None

    @classmethod
    def is_installed(cls) -> bool:
        return is_installed(cls.release)

    @classmethod
    def pasts(cls, size: int) -> tuple[str, ...]:
        sources = {"upgraded": cls.older, "downgraded": cls.newer}
        return super().pasts(size) + tuple(past for past, source in sources.items() if source and is_installed(source))

    def environment(self) -> dict[str, str]:
        return ENVIRONMENT | {"PATH": f"{search_path(self.release)}:{ENVIRONMENT['PATH']}"}

    def peer(self, node: int) -> str:
        return f"{self.scheme}://{self.address(node, 1)}"

    def identity(self, node: int) -> list[str]:
        return [
            *["--name", f"n{node}", "--data-dir", str(self.data(node))],
            *["--initial-advertise-peer-urls", self.peer(node)],
            *["--initial-cluster", ",".join(f"n{it}={self.peer(it)}" for it in self.nodes)],
        ]

    def command(self, node: int) -> list[str]:
        client = f"{self.scheme}://{self.address(node)}"
        return [
            *[self.program, *self.identity(node)],
            *["--listen-client-urls", client, "--advertise-client-urls", client],
            *["--listen-peer-urls", self.peer(node)],
            *["--snapshot-count", str(THRESHOLD if self.is_trimmed else 100_000)],
            *["--heartbeat-interval", "50", "--election-timeout", "500"],
            # Otherwise members can only be changed after five quiet seconds.
            "--strict-reconfig-check=false",
            *self.security_flags(),
            *(["--wal-dir", str(self.wal_dir)] if self.wal_dir else []),
        ]

    def secure(self, directory: Path) -> None:
        self.tls = Certificates(directory)

    def security_flags(self) -> list[str]:
        if not (tls := self.tls):
            return []
        flags = [f"cert-file={tls.certificate}", f"key-file={tls.key}", f"trusted-ca-file={tls.authority}", "client-cert-auth"]
        tokens = f"--auth-token=jwt,priv-key={tls.key},sign-method=ES256,ttl=24h"
        return [tokens, *(f"--{side}{flag}" for side in ("", "peer-") for flag in flags)]

    def restrict_access(self) -> None:
        root = {"name": "root", "password": secrets.token_hex()}
        self.insist(1, "POST", "/v3/auth/user/add", root | {"options": {}})
        self.insist(1, "POST", "/v3/auth/role/add", {"name": "root"})
        self.insist(1, "POST", "/v3/auth/user/grant", {"user": "root", "role": "root"})
        self.insist(1, "POST", "/v3/auth/enable", {})
        self.token = json.loads(self.insist(1, "POST", "/v3/auth/authenticate", root))["token"]

    def headers(self) -> dict[str, str]:
        return {"Authorization": self.token} if self.token else {}

    def is_up(self, node: int) -> bool:
        """Without a quorum, etcd answers only its peers."""
        connection = self.connect_to(self.port(node, 1), 1)
        try:
            connection.request("GET", self.status)
            return connection.getresponse().status == 200
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()

    def last_words(self, node: int) -> str:
        """Of a line of JSON, only the message and the error."""
        for line in self.output(node).splitlines():
            if line.startswith(('{"level":"fatal"', '{"level":"panic"')):
                return "{msg}: {error}".format_map({"error": ""} | json.loads(line))[:300]
        return super().last_words(node)

    def drops_writes(self, node: int) -> bool:
        """It does so until its log has caught up with a store that is ahead."""

        def applied() -> int:
            status, answer = self.ask(node, "POST", "/v3/maintenance/status", {})
            return int(json.loads(answer)["raftAppliedIndex"]) if status == 200 else 0

        if not wait(applied, 10):
            return False
        before, probe = applied(), f"probe{next(self.probes)}"
        self.put(node, probe)
        return applied() > before and not self.has(node, probe)

    def snapshot(self) -> None:
        time.sleep(0.3)

    def leave_behind(self, node: int) -> None:
        """A member keeps 5,000 entries for slow followers, but loads none from before its snapshot."""
        self.snapshot()
        self.kill()
        assert self.start_all(self.others(node))

    def restore(self) -> None:
        """The snapshot stays beside the nodes as `saved.db`."""
        parts = self.insist(1, "POST", "/v3/maintenance/snapshot", {}).splitlines()
        saved = self.root / "saved.db"
        saved.write_bytes(b"".join(base64.b64decode(json.loads(part)["result"]["blob"]) for part in parts))
        tool = "etcdctl" if self.release == "3.4" else "etcdutl"
        self.kill()
        for node in self.nodes:
            self.set_aside(node)
            command = [tool, "snapshot", "restore", saved, *self.identity(node)]
            subprocess.run(command, env=self.environment(), capture_output=True, check=True)
        self.found()

    def change_release(self, release: str) -> None:
        """Upgrades or downgrades one member after the other, as etcd's guide says."""
        assert wait(lambda: self.runs_as(self.release), 30)
        if release < self.release:
            self.insist(1, "POST", "/v3/maintenance/downgrade", {"action": "ENABLE", "version": f"{release}.0"})
            assert wait(lambda: self.runs_as(release) and self.runs_as(release, "storage"), 60)
        self.release = release
        for node in self.nodes:
            self.processes[node].terminate()
            self.processes[node].wait()
            assert self.start_all([node]) and self.takes_writes(node), self.last_words(node)
        assert wait(lambda: self.runs_as(release), 30)

    def runs_as(self, release: str, part: str = "etcdcluster") -> bool:
        return all(f'"{part}":"{release}.' in self.ask(node, "GET", "/version")[1] for node in self.nodes)

    def add(self, node: int) -> None:
        member = {"peerURLs": [self.peer(node)], "isLearner": node in self.learners}
        self.insist(self.helper(node), "POST", "/v3/cluster/member/add", member)
        self.start(node, "--initial-cluster-state", "existing")

    def remove(self, node: int) -> None:
        members = json.loads(self.insist(self.helper(node), "POST", "/v3/cluster/member/list", {}))["members"]
        for member in members:
            if member["peerURLs"] == [self.peer(node)]:
                self.insist(self.helper(node), "POST", "/v3/cluster/member/remove", {"ID": member["ID"]})

    def rejoin(self, node: int) -> None:
        self.remove(node)
        super().rejoin(node)

    def start_as_survivor(self, node: int) -> None:
        self.start(node, "--force-new-cluster")

    def start_from_store(self, node: int, command: str) -> None:
        """Runs a command that makes a member in NEW from the store of this one."""
        new = self.root / "new"
        command = command.replace("--data-dir NEW", shlex.join([*self.identity(node), "--data-dir", str(new)]))
        subprocess.run(command, shell=True, cwd=self.data(node), env=self.environment(), capture_output=True, check=True)
        self.set_aside(node)
        new.rename(self.data(node))
        self.start(node)

    def put(self, node: int, key: str) -> bool:
        """A learner takes no writes."""
        body = {"key": encoded(key), "value": encoded(value_of(key))}
        return self.ask(self.helper(node) if node in self.learners else node, "POST", "/v3/kv/put", body, 2)[0] == 200

    def has(self, node: int, key: str) -> bool:
        return bool(self.contents(node, [key]))

    def contents(self, node: int, keys: Sequence[str]) -> dict[str, object]:
        """Members must also agree on the revision of each key."""
        body = {"key": encoded(min(keys)), "range_end": encoded(max(keys) + "!"), "serializable": True}
        status, answer = self.ask(node, "POST", "/v3/kv/range", body)
        stored = json.loads(answer).get("kvs", []) if status == 200 else []
        revisions = {(it["key"], it.get("value")): it.get("mod_revision") for it in stored}
        return {key: revisions[pair] for key in keys if (pair := (encoded(key), encoded(value_of(key)))) in revisions}


class Etcd34(Etcd):
    release = "3.4"


class Etcd35(Etcd):
    older, release, newer = "3.4", "3.5", "3.6"


class Etcd36(Etcd):
    older, release, newer = "3.5", "3.6", "3.7"


class Etcd37(Etcd):
    older, release = "3.6", "3.7"
