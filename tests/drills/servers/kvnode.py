"""Clusters of `tests/helpers/kvnode`, whose `member.rs` defines the requests."""

import socket
import subprocess
from collections.abc import Sequence
from pathlib import Path

from .cluster import Cluster, value_of, wait


class KvNode(Cluster):
    program = "kvnode"
    library = ""
    # A node stops when its input closes.
    stdin = subprocess.PIPE

    def id_file(self, node: int) -> Path:
        """It is beside the data directory, like the configuration of a server."""
        return self.root / f"n{node}.id"

    def member_id(self, node: int) -> str:
        return self.id_file(node).read_text() if self.id_file(node).exists() else str(node)

    def command(self, node: int) -> list[str]:
        data = self.data(node)
        mode = "redb" if self.log.endswith(".redb") else "open"
        return [
            *[self.program, self.library, mode, "memory", "nowhere"],
            *[f"--log={data}/log.redb", f"--fastlog={data}/log.fastlog", f"--state={data}/state.bin"],
            *["--member", self.member_id(node), "--ports", ",".join(str(self.port(place + 1)) for place in range(self.founders))],
        ]

    def call(self, node: int, verb: str, argument: str = "") -> str | None:
        """The answer, if the request succeeds."""
        try:
            with socket.create_connection(("127.0.0.1", self.port(node)), 5) as connection, connection.makefile() as answer:
                connection.sendall(f"{verb} {argument}\n".encode())
                connection.shutdown(socket.SHUT_WR)
                return answer.read() if answer.readline() == "ok\n" else None
        except OSError:
            return None

    def call_leader(self, verb: str, argument: str) -> bool:
        return any(self.call(node, verb, argument) is not None for node in filter(self.is_alive, self.nodes))

    def is_up(self, node: int) -> bool:
        return self.call(node, "keys") is not None

    def found(self) -> None:
        for node in self.nodes:
            self.start(node, "--founders", ",".join(map(self.member_id, self.nodes)))
        assert self.have_started(self.nodes) and self.takes_writes(1, 90), self.last_words(1)

    def put(self, node: int, key: str) -> bool:
        return self.call_leader("put", value_of(key))

    def has(self, node: int, key: str) -> bool:
        return bool(self.contents(node, [key]))

    def contents(self, node: int, keys: Sequence[str]) -> dict[str, object]:
        values = set((self.call(node, "keys") or "").split())
        return {key: True for key in keys if value_of(key) in values}

    def snapshot(self) -> None:
        assert wait(lambda: len({self.call(node, "keys") for node in self.nodes}) == 1, 60), "a member does not follow"
        for node in self.nodes:
            assert self.call(node, "purge") is not None, self.last_words(node)

    def remove(self, node: int) -> None:
        assert wait(lambda: self.call_leader("remove", self.member_id(node)), 60), f"n{node} cannot be removed"

    def replace(self, node: int) -> None:
        self.remove(node)
        self.set_aside(node)
        # The last digit selects the port.
        self.id_file(node).write_text(str(int(self.member_id(node)) + 10))
        self.start(node)
        assert wait(lambda: self.call_leader("add", self.member_id(node)), 60), f"n{node} cannot be added"

    def last_words(self, node: int) -> str:
        """A node prints nothing but its error, or the place and the message of its panic."""
        return " ".join(self.output(node).partition("stack backtrace")[0].split())[-300:]


class OpenraftOnRedb(KvNode):
    library = "openraft"
    log = "log.redb"
    schema = "openraft-postcard"


class OpenraftOnFastLog(KvNode):
    library = "openraft"
    log = "log.fastlog"


class RaftRsOnRedb(KvNode):
    library = "raft-rs"
    log = "log.redb"
    schema = "eraftpb"


class RaftRsOnFastLog(KvNode):
    library = "raft-rs"
    log = "log.fastlog"
