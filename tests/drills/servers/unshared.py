"""Daemons that want a machine of their own. They come from Debian's packages, unpacked in RAFTLOG_DAEMONS."""

import http.client
import os
import socket
import subprocess
from pathlib import Path

from .cluster import ENVIRONMENT, Cluster

PACKAGES = Path(os.environ.get("RAFTLOG_DAEMONS", "/nonexistent"))
UNSHARE = ["unshare", "--user", "--map-root-user", "--net", "--mount"]


class UnixConnection(http.client.HTTPConnection):
    def __init__(self, path: Path, seconds: float) -> None:
        super().__init__("localhost", timeout=seconds)
        self.path = path

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(str(self.path))


class Unshared(Cluster):
    """All nodes share namespaces that have only a loopback and an empty /run. No container is ever started."""

    # These daemons run as root, which can open every file.
    spared = ("wrong-owner",)
    holder: subprocess.Popen | None = None

    @classmethod
    def is_installed(cls) -> bool:
        return Path(cls.program).exists() and subprocess.run([*UNSHARE, "true"], capture_output=True, check=False).returncode == 0

    def socket_of(self, node: int) -> Path:
        raise NotImplementedError

    def connect(self, node: int, seconds: float) -> http.client.HTTPConnection:
        return UnixConnection(self.socket_of(node), seconds)

    def environment(self) -> dict[str, str]:
        return ENVIRONMENT | {
            "PATH": f"{PACKAGES}/usr/sbin:{PACKAGES}/usr/bin:{ENVIRONMENT['PATH']}",
            "LD_LIBRARY_PATH": ":".join(map(str, PACKAGES.glob("usr/lib/*-linux-gnu"))),
            "HOME": str(self.root),
        }

    def enter(self) -> list[str]:
        """The words that run a command in the namespaces."""
        if not self.holder:
            # The daemons would leave files in these directories of the real machine.
            script = "ip link set lo up && for it in /run /opt; do mount -t tmpfs tmpfs $it; done && echo && exec cat"
            self.holder = subprocess.Popen([*UNSHARE, "sh", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            assert self.holder.stdout.readline()
        return ["nsenter", f"--target={self.holder.pid}", "--user", "--net", "--mount", "--preserve-credentials"]

    def kill(self, *nodes: int) -> None:
        super().kill(*nodes)
        # New namespaces are like a reboot, and see what was mounted meanwhile.
        if self.holder and not nodes:
            self.holder.communicate()
            self.holder = None
