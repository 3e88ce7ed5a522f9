"""What all servers have in common: processes, ports, HTTP, and what an operator can do with a cluster."""

import http.client
import itertools
import json
import os
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .certificates import Certificates

ENVIRONMENT = {**os.environ, "CHECKPOINT_DISABLE": "1", "GOMAXPROCS": "2", "ETCDCTL_API": "3"}
# Few entries between snapshots, and few kept behind one.
THRESHOLD, TRAILING = 40, 20
# The ports that a cluster of up to four nodes takes.
PORTS = 25


def wait(condition: Callable[[], object], seconds: float) -> bool:
    """Whether the condition becomes true in time."""
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.15)
    return True


def value_of(key: str) -> str:
    return (f"{key}." * 40)[:200]


class Cluster:
    """The nodes 1 to `size`, whose files are in `root/n1` and so on."""

    program = ""
    stdin = subprocess.DEVNULL
    # The file or folder of its log, in the data directory.
    log = ""
    # The value of --redb-schema for that log.
    schema = ""
    # Where in `n1` the directory is that an operator gives to raftlog.
    subdirectory = ""
    # How the server says that it has started, with or without a leader.
    status = "/v1/status/leader"
    # The seconds that it may take to start on a busy machine.
    patience = 90
    # Whether later entries hold the keys of earlier ones again.
    repeats_keys = False
    # The pasts that a cluster of each size can have, by their names in `pasts.py`.
    pasts_of_one: tuple[str, ...] = ()
    pasts_of_three: tuple[str, ...] = ()
    # The troubles that make no sense for this server.
    spared: tuple[str, ...] = ()
    # What a follower prints when its leader has sent it a snapshot.
    has_received = ""
    # The file, without checksums, in which it keeps the values that it has applied.
    store = ""
    # What a node prints when it has noted its own removal, if it does.
    was_removed = ""
    # Set by `secure`.
    tls: Certificates | None = None
    # What a client shows to a server with access control.
    token = ""

    def __init__(self, root: Path, port: int, size: int, is_trimmed: bool) -> None:
        self.root, self.first_port, self.is_trimmed = root, port, is_trimmed
        self.nodes = list(range(1, size + 1))
        self.founders = size
        self.learners: list[int] = []
        self.processes: dict[int, subprocess.Popen] = {}
        # The user and group that the servers run as, if it is not ours.
        self.user: int | None = None
        # The entry of each write, if only the server can tell.
        self.index_of: dict[str, int] = {}
        self.probes = itertools.count()

    @classmethod
    def is_installed(cls) -> bool:
        return shutil.which(cls.program) is not None

    @classmethod
    def pasts(cls, size: int) -> tuple[str, ...]:
        return cls.pasts_of_one if size == 1 else cls.pasts_of_three

    @property
    def voters(self) -> list[int]:
        return [node for node in self.nodes if node not in self.learners]

    @property
    def scheme(self) -> str:
        return "https" if self.tls else "http"

    def secure(self, directory: Path) -> None:
        """Sets a new cluster up as its makers advise for production. Its certificates go into `directory`."""

    def others(self, node: int) -> list[int]:
        return [it for it in self.nodes if it != node]

    def helper(self, node: int) -> int:
        """A voter that can take this node in, or remove it."""
        others = [voter for voter in self.voters if voter != node]
        return next(filter(self.is_alive, others), others[0])

    def path(self, node: int) -> str:
        return str(Path(f"n{node}", self.subdirectory))

    def data(self, node: int) -> Path:
        return self.root / self.path(node)

    def port(self, node: int, which: int = 0) -> int:
        return self.first_port + 5 * node + which

    def address(self, node: int, which: int = 0) -> str:
        return f"127.0.0.1:{self.port(node, which)}"

    def connect(self, node: int, seconds: float) -> http.client.HTTPConnection:
        return self.connect_to(self.port(node), seconds)

    def connect_to(self, port: int, seconds: float) -> http.client.HTTPConnection:
        if self.tls:
            return http.client.HTTPSConnection("127.0.0.1", port, timeout=seconds, context=self.tls.context)
        return http.client.HTTPConnection("127.0.0.1", port, timeout=seconds)

    def ask_bytes(self, node: int, method: str, path: str, body: object = None, seconds: float = 5) -> tuple[int, bytes]:
        """The status and body of the answer; status 0 if there is none."""
        connection = self.connect(node, seconds)
        try:
            text = body if isinstance(body, str | bytes | None) else json.dumps(body)
            connection.request(method, path, text, self.headers())
            answer = connection.getresponse()
            return answer.status, answer.read()
        except (OSError, http.client.HTTPException):
            return 0, b""
        finally:
            connection.close()

    def ask(self, node: int, method: str, path: str, body: object = None, seconds: float = 5) -> tuple[int, str]:
        status, answer = self.ask_bytes(node, method, path, body, seconds)
        return status, answer.decode(errors="replace")

    def insist(self, node: int, method: str, path: str, body: object = None) -> bytes:
        """Asks until the server agrees, as it may be in an election."""
        answers = []

        def agrees() -> bool:
            answers.append(self.ask_bytes(node, method, path, body, 30))
            return 200 <= answers[-1][0] < 300

        assert wait(agrees, 60), f"{path}: {answers[-1]}"
        return answers[-1][1]

    def headers(self) -> dict[str, str]:
        return {}

    def configuration(self, node: int, settings: dict) -> Path:
        path = self.root / f"n{node}.json"
        path.write_text(json.dumps(settings))
        return path

    def environment(self) -> dict[str, str]:
        """For the server, and for the commands of a remedy."""
        return ENVIRONMENT

    def command(self, node: int) -> list[str]:
        raise NotImplementedError

    def put(self, node: int, key: str) -> bool:
        """Whether the write was acknowledged."""
        raise NotImplementedError

    def has(self, node: int, key: str) -> bool:
        raise NotImplementedError

    def contents(self, node: int, keys: Sequence[str]) -> dict[str, object]:
        """Those of the keys that the node serves with their right value, each with what else members must agree on."""
        return {key: True for key in keys if self.has(node, key)}

    def hand_over(self, path: Path) -> None:
        """Gives these files to the user of the servers."""
        if self.user is not None:
            subprocess.run(["chown", "-hR", f"{self.user}:{self.user}", path], check=True)

    def start(self, node: int, *flags: str) -> None:
        self.kill(node)
        if not self.data(node).exists():
            self.data(node).mkdir(parents=True)
            self.hand_over(self.data(node))
        with open(self.root / f"n{node}.out", "wb") as output:
            self.processes[node] = subprocess.Popen(
                [*self.command(node), *flags],
                stdin=self.stdin,
                stdout=output,
                stderr=output,
                env=self.environment(),
                cwd=self.root,
                user=self.user,
                group=self.user,
            )

    def start_all(self, nodes: Sequence[int]) -> bool:
        """Starts these nodes, and says whether all have started."""
        for node in nodes:
            self.start(node)
        return self.have_started(nodes)

    def is_alive(self, node: int) -> bool:
        return node in self.processes and self.processes[node].poll() is None

    def is_up(self, node: int) -> bool:
        return self.ask(node, "GET", self.status, seconds=2)[0] != 0

    def has_started(self, node: int) -> bool:
        """Waits until the server answers or ends, and gives it a moment to end after all."""
        is_decided = wait(lambda: not self.is_alive(node) or self.is_up(node), self.patience)
        return is_decided and not wait(lambda: not self.is_alive(node), 1)

    def have_started(self, nodes: Sequence[int]) -> bool:
        with ThreadPoolExecutor() as pool:
            return all(list(pool.map(self.has_started, nodes)))

    def takes_writes(self, node: int, seconds: float = 30) -> bool:
        def is_decided() -> bool:
            return not self.is_alive(node) or self.put(node, f"probe{next(self.probes)}")

        return wait(is_decided, seconds) and self.is_alive(node)

    def drops_writes(self, node: int) -> bool:
        """Whether an only voter that has just started commits a write and then throws it away."""
        return False

    def found(self) -> None:
        """Starts a new cluster."""
        assert self.start_all(self.nodes), self.last_words(1)
        if self.tls and not self.token:
            self.restrict_access()
        assert self.takes_writes(1, 90), self.last_words(1)

    def restrict_access(self) -> None:
        """Turns on the access control of a new cluster, and sets `token`."""
        raise NotImplementedError

    def snapshot(self) -> None:
        """Lets the servers take a snapshot and trim their logs."""
        time.sleep(2.5)

    def leave_behind(self, node: int) -> None:
        """Sees to it that the others no longer have the entries that this stopped node needs."""
        self.snapshot()

    def restore(self) -> None:
        """Saves a snapshot with the server's own tools, and restores the cluster from it."""
        raise NotImplementedError

    def add(self, node: int) -> None:
        """Lets a node with an empty directory join. It is already in `nodes`, and perhaps in `learners`."""
        self.start(node)

    def is_voter(self, node: int) -> bool:
        """Whether a node that was added has got its vote. Most servers give it at once."""
        return True

    def remove(self, node: int) -> None:
        """Takes a node out of the membership."""
        raise NotImplementedError

    def set_aside(self, node: int) -> None:
        self.kill(node)
        shutil.rmtree(self.root / f"n{node}", ignore_errors=True)

    def rejoin(self, node: int) -> None:
        """What an operator does about the remedy `rejoin`, when the others have a leader."""
        self.set_aside(node)
        self.add(node)

    def replace(self, node: int) -> None:
        """Removes the member, and lets the node join under a new id. Most servers choose that id themselves."""
        self.rejoin(node)

    def member_id(self, node: int) -> str:
        """The id that the configuration gives to the node."""
        return f"n{node}"

    def start_as_survivor(self, node: int) -> None:
        """Starts the node that `recover` has kept."""
        self.start(node)

    def signal(self, number: int) -> None:
        for process in self.processes.values():
            process.send_signal(number)

    def stop(self) -> None:
        """Stops all nodes cleanly."""
        self.signal(signal.SIGTERM)
        assert wait(lambda: not any(map(self.is_alive, self.nodes)), 90), "a server does not stop"
        self.kill()

    def kill(self, *nodes: int) -> None:
        """Kills these nodes, or all."""
        doomed = [self.processes.pop(node) for node in nodes or list(self.processes) if node in self.processes]
        for process in doomed:
            process.kill()
        for process in doomed:
            process.wait()

    def output(self, node: int) -> str:
        return (self.root / f"n{node}.out").read_text(errors="replace")

    def last_words(self, node: int) -> str:
        lines = self.output(node).splitlines()
        for words in [("panic", "fatal", " C |"), ("Error",), ("rror",)]:
            if fatal := [line for line in lines if any(word in line for word in words)]:
                return fatal[0][:300]
        return (lines or [""])[-1][:300]
