"""The nodes of `examples/kv-cluster`, whose `wire.rs` defines the requests."""

import io
import socket
import subprocess
from collections.abc import Sequence

from .cluster import Cluster, value_of, wait

INITIALIZE, PUT, STATUS, VALUES = 3, 5, 6, 7
OK = b"\0"


def number(value: int) -> bytes:
    """In postcard's encoding: seven bits in each byte, the lowest first."""
    return bytes([value]) if value < 0x80 else bytes([value & 0x7F | 0x80]) + number(value >> 7)


def text(value: str) -> bytes:
    return number(len(value)) + value.encode()


def read_number(stream: io.BytesIO) -> int:
    [byte] = stream.read(1)
    return byte if byte < 0x80 else byte & 0x7F | read_number(stream) << 7


def read_text(stream: io.BytesIO) -> str:
    return stream.read(read_number(stream)).decode()


class Example(Cluster):
    program = "kv-cluster"
    engine = ""
    # A node stops when its input closes.
    stdin = subprocess.PIPE

    def command(self, node: int) -> list[str]:
        return [self.program, "node", self.engine, str(node), self.address(node), str(self.data(node))]

    def call(self, node: int, request: int, body: bytes = b"") -> bytes:
        """The answer of Raft group 0, which is empty if the node does not answer."""
        message = number(0) + number(request) + body
        try:
            with socket.create_connection(("127.0.0.1", self.port(node)), 5) as connection, connection.makefile("rb") as answer:
                connection.sendall(len(message).to_bytes(4, "big") + message)
                return answer.read(int.from_bytes(answer.read(4), "big"))
        except OSError:
            return b""

    def is_up(self, node: int) -> bool:
        return bool(self.call(node, STATUS))

    def found(self) -> None:
        assert self.start_all(self.nodes), self.last_words(1)
        members = b"".join(number(node) + text(self.address(node)) for node in self.nodes)
        self.call(1, INITIALIZE, number(len(self.nodes)) + members)
        assert self.takes_writes(1, 90), self.last_words(1)

    def put(self, node: int, key: str) -> bool:
        """A follower does not forward writes, so the client looks for the leader."""
        running = filter(self.is_alive, [node, *self.others(node)])
        return any(self.call(it, PUT, text(key) + text(value_of(key))) == OK for it in running)

    def has(self, node: int, key: str) -> bool:
        return bool(self.contents(node, [key]))

    def contents(self, node: int, keys: Sequence[str]) -> dict[str, object]:
        answer = io.BytesIO(self.call(node, VALUES) or number(0))
        values = {read_text(answer): read_text(answer) for _ in range(read_number(answer))}
        return {key: True for key in keys if values.get(key) == value_of(key)}

    def snapshot(self) -> None:
        """A node first purges its log at entry 400, which a scene reaches with its second call."""
        for _ in range(170):
            assert self.takes_writes(1), self.last_words(1)

    def stop(self) -> None:
        for process in self.processes.values():
            process.stdin.close()
        assert wait(lambda: not any(map(self.is_alive, self.nodes)), 90), "a node does not stop"
        self.kill()


class ExampleOnRedb(Example):
    engine, log = "redb", "log.redb"


class ExampleOnFastLog(Example):
    engine, log = "fastlog", "log.fastlog"
