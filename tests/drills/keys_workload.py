"""What the random workloads of `keys.py` have in common."""

import base64
import hashlib
import json
import random
import subprocess
from collections.abc import Callable, Container
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from servers import Cluster
from tools import Broken


class Served(NamedTuple):
    """A key as its server has served it."""

    digest: str
    changed: int
    flags: int
    is_held: bool


State = dict[bytes, Served]

# Each of these is special to a shell, a URL or a terminal.
ODD_NAMES = ["it's", '"q"', "$(touch x)", "`touch x`", "a b", "-n", "%41?#", "back\\slash", "é", "*", "new\nline", "a//b", "\x1b[2J"]


def b64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def digest(value: bytes) -> str:
    return hashlib.sha256(value).hexdigest()[:12]


class Workload:
    """Sends random requests, many of which fail, and records what the server serves after each."""

    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster, self.chance = cluster, random.Random(seed)
        self.state: State = {}
        # What was served after each of these entries.
        self.states: dict[int, State] = {}
        # The keys, with the index of their last change, whose session would release them.
        self.released: set[tuple[bytes, int]] = set()

    def actions(self) -> dict[Callable[[], object], int]:
        """Each kind of request with its weight."""
        raise NotImplementedError

    def index(self) -> int | None:
        """The last entry, if the server has applied it."""
        raise NotImplementedError

    def read(self) -> State | None:
        """None if the server refuses."""
        raise NotImplementedError

    def begin(self) -> None:
        """Prepares a server that has just started."""

    def save(self, file: Path) -> None:
        raise NotImplementedError

    def prepare_restore(self) -> dict[str, str]:
        """Lets root write again, deletes about half of the keys, and returns the environment of the server's client."""
        raise NotImplementedError

    def outlives_holder(self, key: bytes, served: Served) -> bool:
        return (key, served.changed) in self.released

    def value(self) -> bytes:
        few = [b"", b"a", b"b", b"ab", b"-", b"@file", b"line\n", b"'$(touch x)'", b"\0\xff\n\n"]
        return self.chance.choice(few) if self.chance.random() < 0.6 else self.chance.randbytes(self.chance.randint(1, 40))

    def observe(self) -> None:
        for _ in range(20):
            index, state = self.index(), self.read()
            if state is None:
                return
            if index and index == self.index():
                self.state = self.states[index] = state
                return

    def run(self, count: int) -> None:
        actions = self.actions()
        for action in self.chance.choices(list(actions), list(actions.values()), k=count):
            action()
            self.observe()

    def logged(self, first: int, last: int) -> set[bytes]:
        """The keys that got a new value from the entries `first` to `last`, which `dump` therefore shows."""
        states = [state for index, state in self.states.items() if first <= index <= last]
        return {key for old, new in pairwise(states) for key, it in new.items() if key not in old or old[key].digest != it.digest}

    def recorded(self) -> str:
        """The states as JSON, each with only the keys that differ from the one before."""
        steps, last = [], {}
        for index, state in self.states.items():
            changes = {b64(key): state.get(key) for key in sorted(last.keys() | state.keys()) if state.get(key) != last.get(key)}
            steps.append({"index": index, "changes": changes})
            last = state
        return json.dumps(steps)


def judge(served: State, *arguments: object, logged: Container[bytes] = ()) -> str:
    """Compares `ls` and `export` with the server. No gap may hide a `logged` key. Returns right, marked, gap or refused."""
    listed, exported = (subprocess.run(["raftlog", it, *map(str, arguments), "--json"], capture_output=True, check=False) for it in ("ls", "export"))
    if listed.returncode == 12:
        return "refused"
    if listed.returncode not in (0, 3):
        raise Broken(f"ls {arguments} exits with {listed.returncode}: {listed.stderr[-300:]!r}")
    result = json.loads(listed.stdout)["result"]
    rows = {base64.b64decode(it["key_base64"]) if "key_base64" in it else it["key"].encode(): it for it in result["keys"]}
    if list(rows) != sorted(rows) or (listed.returncode == 3) != any([*result["doubts"], *(it["uncertain"] for it in rows.values())]):
        raise Broken(f"ls {arguments} exits with {listed.returncode} and prints {result}")
    decode = str.encode if result["server"] == "consul" else base64.b64decode
    values = {decode(it["key"]): digest(base64.b64decode(it["value"])) for it in json.loads(exported.stdout)}
    for key in rows.keys() | served.keys():
        row, true = rows.get(key), served.get(key)
        if row["uncertain"] if row else result["doubts"] and key not in logged:
            continue
        # Without the number of its last change, its holder may not be known either.
        found = row and true and Served(values.get(key), row["changed"] or true.changed, row.get("flags", 0), "held_by" in row if row["changed"] else true.is_held)
        if not true or found != true:
            raise Broken(f"{arguments}: the server has served {key!r} as {true}, and raftlog has {row} with {values.get(key)}")
    if result["doubts"]:
        # A listing may be incomplete now, but `get` must not deny a key.
        for key in sorted(it for it in served.keys() - rows.keys() if b"\0" not in it)[:2]:
            if (code := subprocess.run(["raftlog", "get", *map(str, arguments), "--", key], capture_output=True, check=False).returncode) != 3:
                raise Broken(f"get {arguments} {key!r} exits with {code}")
        return "gap"
    return "marked" if listed.returncode else "right"
