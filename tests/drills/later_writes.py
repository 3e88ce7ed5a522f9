"""Makes a hole in the log of a real Consul or etcd, repairs it, and compares what `later-writes.sh` does with what was served."""

import argparse
import json
import re
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Callable
from pathlib import Path

from follow_faults import zero_write
from keys import RELEASES, pack
from keys_consul import ConsulWorkload
from keys_etcd import EtcdWorkload
from keys_workload import b64, digest
from servers import SERVERS
from tools import Broken, raftlog

LOST = "this write is lost"
LISTED = re.compile(rb'(?m)^(?:missing|skipped|check) +"?([\w/]+)')
ASSUMED = re.compile(rb'(?m)^(?:written|deleted) +"?([\w/]+)"?: uncertain')
# Enough keys that many have a single request after the hole.
KEYS = [f"{folder}/{number}" for folder in "abcdef" for number in range(6)]
Values = dict[bytes, str]


class Consul(ConsulWorkload):
    def key(self) -> str:
        return self.chance.choice(KEYS)

    def store(self, key: str, value: bytes, version: int | None = None) -> None:
        self.on_key("PUT", key, value, **({} if version is None else {"cas": version}))

    def remove(self, key: str, version: int | None = None) -> None:
        self.on_key("DELETE", key, **({} if version is None else {"cas": version}))

    def remove_folder(self, folder: str) -> None:
        self.on_key("DELETE", f"{folder}/", recurse="")

    def hold(self, key: str) -> Callable[[], object]:
        """Writes a key that ends with its holder, and returns the request that ends the holder."""
        session = self.call("PUT", "session/create", {"Behavior": "delete", "Checks": []})["ID"]
        self.on_key("PUT", key, b"held", acquire=session)
        return lambda: self.call("PUT", f"session/destroy/{session}")

    def damage(self, node: Path) -> None:
        zero_write(node / "raft/raft.db", LOST)


class Etcd(EtcdWorkload):
    def actions(self) -> dict[Callable[[], object], int]:
        """raftlog assumes that lost entries change no permission and raise no alarm."""
        left_out = [self.alarm, self.change_rights, self.switch_auth]
        return {action: weight for action, weight in super().actions().items() if action not in left_out}

    def key(self) -> bytes:
        return self.chance.choice(KEYS).encode()

    def send(self, key: str, version: int | None, step: dict) -> None:
        condition = {"key": b64(key.encode()), "target": "MOD", "result": "EQUAL", "mod_revision": version}
        self.call("kv/txn", {"compare": [] if version is None else [condition], "success": [step]})

    def store(self, key: str, value: bytes, version: int | None = None) -> None:
        self.send(key, version, {"request_put": {"key": b64(key.encode()), "value": b64(value)}})

    def remove(self, key: str, version: int | None = None) -> None:
        self.send(key, version, {"request_delete_range": {"key": b64(key.encode())}})

    def remove_folder(self, folder: str) -> None:
        self.call("kv/deleterange", {"key": b64(f"{folder}/".encode()), "range_end": b64(f"{folder}0".encode())})

    def hold(self, key: str) -> Callable[[], object]:
        lease = self.call("lease/grant", {"TTL": 600})["ID"]
        self.call("kv/put", {"key": b64(key.encode()), "value": b64(b"held"), "lease": lease})
        return lambda: self.call("lease/revoke", {"ID": lease})

    def damage(self, node: Path) -> None:
        zero_write(next(node.glob("member/wal/*.wal")), LOST)
        # With an intact store, no script is needed.
        (node / "member/snap/db").unlink()


class Drill:
    def __init__(self, server: Consul | Etcd) -> None:
        self.server = server
        self.cluster = server.cluster
        # What was served after each request.
        self.history: list[Values] = []

    def values(self) -> Values:
        self.server.state = self.server.read()
        return {key: served.digest for key, served in self.server.state.items() if not key.startswith((b"pad/", b"probe"))}

    def version(self, key: str) -> int:
        served = self.server.read().get(key.encode())
        return served.changed if served else 0

    def race(self) -> None:
        """Two clients change a key on the same condition, and the second loses."""
        chance = self.server.chance
        key = chance.choice(KEYS)
        version = self.version(key)
        for _ in range(chance.randint(1, 2)):
            if chance.random() < 0.3:
                self.server.remove(key, version)
            else:
                self.server.store(key, chance.randbytes(8), version)
            self.history.append(self.values())

    def work(self, count: int) -> None:
        actions = self.server.actions() | {self.race: 25}
        for action in self.server.chance.choices(list(actions), list(actions.values()), k=count):
            action()
            self.history.append(self.values())

    def write_hole(self, requests: int) -> None:
        """The middle of these writes will be lost. So many other `requests` follow each of them."""
        for number in range(21):
            self.server.store(f"pad/{number}", (LOST * (number == 10) + "p" * 900).encode())
            self.work(requests)

    def repair(self, archive: Path | None = None) -> None:
        self.cluster.stop()
        self.server.damage(self.cluster.data(1))
        if archive:
            pack(self.cluster.root, ["n1"], archive)
        report = raftlog(self.cluster.root, "repair", "n1", "--in-place", "--allow-loss", "entries,vote")
        if report["error"]:
            raise Broken(f"the repair fails: {report['error']}")
        self.cluster.start(1)
        assert self.cluster.takes_writes(1, 60), self.cluster.last_words(1)

    def run_script(self, shell: str, **variables: str) -> bytes:
        script = next(self.cluster.data(1).glob("**/later-writes.sh"))
        addresses = dict.fromkeys(["CONSUL_HTTP_ADDR", "ETCDCTL_ENDPOINTS"], f"http://{self.cluster.address(1)}")
        done = subprocess.run([shell, script], env=self.cluster.environment() | addresses | variables, capture_output=True, check=False)
        is_complete = b" 0 still missing" in done.stdout
        if b" 0 failed" not in done.stdout or done.returncode != int(not is_complete):
            raise Broken(f"the script exits with {done.returncode}: {done.stdout[-300:]!r} {done.stderr[-300:]!r}")
        return done.stdout

    def judge(self, keys: set[bytes], listed: list[bytes]) -> Counter:
        found = self.values()
        counts: Counter[str] = Counter()
        for key in keys:
            if key in found and all(served.get(key) != found[key] for served in self.history):
                counts["invented"] += 1
            elif found.get(key) == self.history[-1].get(key):
                counts["true"] += 1
            else:
                counts["listed" if key in listed else "silently wrong"] += 1
        return counts

    def write_as_client(self, keys: list[str]) -> set[bytes]:
        present = self.values()
        for number, key in enumerate(keys):
            if number % 2 and key.encode() in present:
                self.server.remove(key)
            else:
                self.server.store(key, b"newer")
        return {key.encode() for key in keys}

    def random(self, requests: int, loses_requests: bool) -> Counter:
        self.work(requests)
        self.write_hole(2 * loses_requests)
        first = len(self.history) - 1
        self.work(requests)
        later = self.history[first:]
        changed = {key for served in later for key in served if any(other.get(key) != served[key] for other in later)}
        self.repair()
        counts = self.judge(changed, LISTED.findall(self.run_script("dash")))

        newer = self.write_as_client(self.server.chance.sample(KEYS, len(KEYS) // 3))
        before = self.values()
        printed = self.run_script("bash", RESTORE_UNCERTAIN="yes")
        after = self.values()
        counts["overwritten"] = sum(before.get(key) != after.get(key) for key in newer)
        # The variable accepts an assumption that is false if the hole had such requests.
        accepted = ASSUMED.findall(printed) if loses_requests else []
        return counts + self.judge(changed.difference(newer, accepted), LISTED.findall(printed))

    def known_cases(self, archive: Path | None) -> Counter:
        server = self.server
        for key in ("user", "owner", "queue/0"):
            server.store(key, b"old")
        end_early_holder = server.hold("early")
        self.write_hole(0)
        server.remove("user", self.version("user"))
        server.store("job", b"created", 0)
        server.remove("job", self.version("job"))
        version = self.version("owner")
        server.store("owner", b"accepted", version)
        server.store("owner", b"rejected", version)
        server.hold("worker")()
        end_early_holder()
        server.store("plain", b"plain")
        server.remove_folder("queue")
        self.repair(archive)
        unlisted = {b"user", b"job", b"owner", b"early"}.difference(LISTED.findall(self.run_script("dash")))
        self.write_as_client(["plain", "queue/1"])
        self.run_script("dash", RESTORE_UNCERTAIN="yes")
        wanted = {b"owner": digest(b"accepted"), b"plain": digest(b"newer"), b"queue/1": digest(b"newer")}
        if unlisted or self.values() != wanted:
            raise Broken(f"{unlisted} are not listed, and the server has {self.values()} instead of {wanted}")
        return Counter()


def play(server: str, seed: int, options: argparse.Namespace, root: Path) -> Counter:
    """The seed 0 stands for the known cases."""
    cluster = SERVERS[server](root, options.port, 1, is_trimmed=False)
    drill = Drill((Consul if server == "consul" else Etcd)(cluster, seed))
    try:
        cluster.found()
        drill.server.begin()
        if seed == 0:
            return drill.known_cases(options.record and options.record / f"{server}-later-writes.tar.gz")
        return drill.random(options.requests, loses_requests=seed % 2 == 0)
    except Broken as error:
        print(f"BROKEN: {error}")
        return Counter(broken=1)
    finally:
        cluster.kill()


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--servers", nargs="+", default=RELEASES, choices=RELEASES)
    parser.add_argument("--seeds", type=int, default=20, help="the number of random workloads for each server")
    parser.add_argument("--requests", type=int, default=80, help="before the hole, and again after it")
    parser.add_argument("--record", type=Path, help="a directory for the damaged nodes of the known cases, as fixtures")
    parser.add_argument("--port", type=int, default=15750)
    options = parser.parse_args()
    total: Counter[str] = Counter()
    for server in options.servers:
        if not SERVERS[server].is_installed():
            print(f"skipped: {server} is not installed; tests/drills/README.md says how to get it")
            continue
        for seed in range(options.seeds + 1):
            with tempfile.TemporaryDirectory() as temporary:
                counts = play(server, seed, options, Path(temporary))
            print(f"{server} seed {seed}: {json.dumps(counts)}", flush=True)
            total += counts
    print(f"keys: {json.dumps(total)}")
    return bool(total.keys() - {"true", "listed"})


if __name__ == "__main__":
    sys.exit(main())
