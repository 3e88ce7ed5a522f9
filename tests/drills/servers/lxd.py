"""LXD on one machine. Its writes are profiles."""

import json
from collections.abc import Sequence
from pathlib import Path

from .cluster import value_of
from .unshared import PACKAGES, Unshared


class Lxd(Unshared):
    program = str(PACKAGES / "usr/bin/lxd")
    subdirectory = "lxd"
    patience = 180
    repeats_keys = True
    pasts_of_one = ("plain", "restarted")

    def socket_of(self, node: int) -> Path:
        return self.data(node) / "unix.socket"

    def command(self, node: int) -> list[str]:
        return [*self.enter(), "env", f"LXD_DIR={self.data(node)}", self.program]

    def is_up(self, node: int) -> bool:
        return self.ask(node, "GET", "/internal/ready")[0] == 200

    def snapshot(self) -> None:
        """dqlite takes one every 1,024 entries."""
        for number in range(1030):
            self.ask(1, "PUT", "/1.0/profiles/default", {"description": str(number)})

    def put(self, node: int, key: str) -> bool:
        return self.ask(node, "POST", "/1.0/profiles", {"name": key, "description": value_of(key)})[0] in (200, 201)

    def has(self, node: int, key: str) -> bool:
        return bool(self.contents(node, [key]))

    def contents(self, node: int, keys: Sequence[str]) -> dict[str, object]:
        status, answer = self.ask(node, "GET", "/1.0/profiles?recursion=1", seconds=20)
        stored = {it["name"]: it["description"] for it in json.loads(answer)["metadata"]} if status == 200 else {}
        return {key: True for key in keys if stored.get(key) == value_of(key)}
