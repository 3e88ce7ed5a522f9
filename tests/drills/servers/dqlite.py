"""dqlite, as Debian's go-dqlite has it."""

import socket
import struct
import subprocess

from .cluster import Cluster, value_of


class Dqlite(Cluster):
    """The example server of go-dqlite."""

    program = "dqlite-demo"
    repeats_keys = True
    # Its learners are the nodes beyond the third, which it calls stand-bys.
    pasts_of_one = ("plain", "recovered")
    pasts_of_three = ("plain", "recovered", "with-learner", "removed", "received")

    def command(self, node: int) -> list[str]:
        is_founder = node == 1 and (len(self.nodes) == 1 or not self.processes)
        joins = [] if is_founder else ["--join", ",".join(self.address(it, 1) for it in self.others(node))]
        return [self.program, "--api", self.address(node), "--db", self.address(node, 1), "--dir", str(self.root / "dirs"), *joins]

    def start(self, node: int, *flags: str) -> None:
        # The server names its directory after its address.
        link = self.root / "dirs" / self.address(node, 1)
        link.parent.mkdir(exist_ok=True)
        if not link.is_symlink():
            link.symlink_to(f"../n{node}")
        super().start(node, *flags)

    def is_up(self, node: int) -> bool:
        """Its API opens only under a leader, so this asks in dqlite's own protocol who leads."""
        try:
            with socket.create_connection(("127.0.0.1", self.port(node, 1)), timeout=1) as connection:
                connection.sendall(struct.pack("<QIIQ", 1, 1, 0, 0))
                return bool(connection.recv(8))
        except OSError:
            return False

    def found(self) -> None:
        for node in self.nodes:
            self.start(node)
            assert self.takes_writes(node)

    def snapshot(self) -> None:
        """It takes one every 1,024 entries."""
        self.fill(1, 1030)

    def leave_behind(self, node: int) -> None:
        """It keeps 8,192 entries behind a snapshot."""
        self.fill(self.helper(node), 8192 + 1030)

    def fill(self, node: int, count: int) -> None:
        for number in range(count):
            self.put(node, f"filler{number % 10}")

    def remove(self, node: int) -> None:
        servers = ",".join(self.address(it, 1) for it in self.others(node))
        subprocess.run(["dqlite", "--servers", servers, "demo", f".remove {self.address(node, 1)}"], capture_output=True, check=True)

    def rejoin(self, node: int) -> None:
        self.remove(node)
        super().rejoin(node)

    def put(self, node: int, key: str) -> bool:
        return self.ask(node, "PUT", f"/{key}", value_of(key)) == (200, "done\n")

    def has(self, node: int, key: str) -> bool:
        return self.ask(node, "GET", f"/{key}")[1] == value_of(key) + "\n"
