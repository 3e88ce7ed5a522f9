"""Has accidents on real servers, undoes them with raftlog, and reads everything back.

A scene is a cluster with a history of writes, drawn by seed. Each of its drills ends exact, rightly refused, or broken.
"""

import argparse
import re
import shutil
import sys
import tempfile
import traceback
from collections import Counter, defaultdict
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from drills import keep
from scene import Shape
from servers import SERVERS
from servers.cluster import PORTS
from tools import Broken
from undo_addresses import MOVES, move
from undo_beside import (
    COPIES,
    depose,
    give_life,
    recover_around_chunks,
    refuse_harm,
    round_of,
)
from undo_export import exports
from undo_history import History
from undo_rewind import Rewind, refuse, strangers
from undo_steps import skip, take_back

NAMES = ["etcd-3.4", "etcd-3.5", "etcd-3.6", "etcd-3.7", "consul", "nomad", "vault", "dkron", "dqlite"]
KINDS = ["beside", "rewind", "stranger", "back", "skip", "address", "export"]
# raftlog cannot tell the saved file of a Consul or Nomad from that of another cluster with the same node id.
KNOWN_LIMIT = "same-id"
ENDS = ["exact", "refused", "broken"]


def shapes(server: str, seed: int) -> list[Shape]:
    found = [(1, "plain", False), (3, "plain", False), (1, "plain", True), (3, "plain", True)]
    found += [(1, "restored", False)] * ("restored" in SERVERS[server].pasts(1))
    found += [(1, "aged", True)] * server.startswith(("etcd", "dkron"))
    return [Shape(server, *it, is_killed=(seed + at + at // 2) % 2 == 1) for at, it in enumerate(found)]


class Play:
    """Runs the drills of one scene."""

    def __init__(self, shape: Shape, root: Path, port: int, options: argparse.Namespace) -> None:
        self.shape, self.root, self.port, self.options = shape, root, port, options
        self.ends: list[tuple[str, str]] = []

    def attempt(self, kind: str, name: object, drill: Callable[[], str | None]) -> bool:
        """Counts how the drill ends, unless it returns None to go on later. Returns whether it has held."""
        try:
            end = drill()
        except Exception as error:  # noqa: BLE001 - one drill that cannot go on must not end the others
            why = error if isinstance(error, Broken) else f"the drill cannot go on\n{traceback.format_exc()}"
            print(f"{self.shape}: {name}: BROKEN: {why}{keep(self.root, f'{self.shape} {name}', self.options)}", flush=True)
            self.ends.append((kind, "broken"))
            return False
        if end:
            print(f"{self.shape}: {name}: {end}", flush=True)
            self.ends.append((kind, end))
        return True

    def with_history(self, history: History) -> None:
        kinds, shape = self.options.kinds, self.shape
        history.play()
        first = history.random.randrange(7) if self.options.each > 1 else 0
        rewinds = [Rewind(history, first + number) for number in range(self.options.each * ("rewind" in kinds))]
        written = [it for it in rewinds if it.how == "live" and self.attempt("rewind", it, it.write)]
        history.end()
        written += [it for it in rewinds if it.how != "live" and self.attempt("rewind", it, it.write)]
        for rewind in written:
            self.attempt("rewind", rewind, rewind.judge)
            history.kill()
        if {"stranger", KNOWN_LIMIT} & set(kinds) and shape.size == 1 and not shape.is_trimmed:
            for name, base in strangers(history).items():
                is_limit = shape.server in ("consul", "nomad") and (shape.past, name) == ("plain", "twin saved")
                if (kind := KNOWN_LIMIT if is_limit else "stranger") in kinds:
                    self.attempt(kind, f"base: {name}", partial(refuse, history, base))
        if "back" in kinds and shape.past == "plain" and shape.is_trimmed == (shape.size == 3 and shape.server != "dkron"):
            self.attempt("back", "take back", partial(take_back, history))
        if "skip" in kinds and shape.size == 3:
            for base in ("new backup", "new saved")[: 1 + bool(history.client.saves)]:
                self.attempt("skip", f"skip, base if needed: {base}", partial(skip, history, base))

    def with_life(self, history: History) -> None:
        give_life(history)
        for first in range(0, self.options.beside, COPIES):
            for accident in round_of(history, range(first, min(first + COPIES, self.options.beside))):
                self.attempt("beside", accident, accident.judge)
        self.attempt("harm", "a skip or a recovery that would do harm", partial(refuse_harm, history))
        self.attempt("harm", "a deposed leader", partial(depose, history))
        if self.shape.server == "consul":
            self.attempt("harm", "a recovery around chunks", partial(recover_around_chunks, history))

    def with_exports(self) -> None:
        for export in exports(self.shape, self.root / "export", self.port, self.options.seed):
            self.attempt("export", export, export.judge)

    def run(self) -> list[tuple[str, str]]:
        kinds, shape, seed = self.options.kinds, self.shape, self.options.seed
        if "beside" in kinds and (shape.size, shape.is_trimmed) == (3, False) and shape.server not in ("dkron", "dqlite"):
            living = History(shape, self.root / "life", self.port, str(seed))
            try:
                self.attempt("scene", "the scene with a life", partial(self.with_life, living))
            finally:
                living.kill()
        history = History(shape, self.root, self.port, str(seed))
        try:
            if shape.server != "dqlite" and set(kinds) - {"beside", "address", "export"}:
                self.attempt("scene", "the scene", partial(self.with_history, history))
        finally:
            history.kill()
        if "address" in kinds and shape.past == "plain" and shape.is_trimmed == (shape.size == 3) and not history.is_etcd:
            for what in MOVES[shape.size]:
                self.attempt("address", f"address, {what}", partial(move, shape, self.root / what, self.port, seed, what))
        if "export" in kinds and shape.server == "dkron" and shape.past == "plain":
            self.attempt("scene", "the scene of export", self.with_exports)
        shutil.rmtree(self.root)
        return self.ends


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--servers", nargs="+", choices=NAMES, default=NAMES)
    parser.add_argument("--kinds", nargs="+", choices=[*KINDS, KNOWN_LIMIT], default=KINDS)
    parser.add_argument("--scenes", default="", help="only scenes that match, such as '1 plain young'")
    parser.add_argument("--each", type=int, default=6, help="the rewinds of each scene")
    parser.add_argument("--beside", type=int, default=15, help="the copies that run beside each cluster with a life")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--jobs", type=int, default=2)
    parser.add_argument("--port", type=int, default=15000, help=f"the first port; each scene takes {2 * PORTS}")
    parser.add_argument("--keep", type=Path, help="a directory for the scenes of broken drills")
    options = parser.parse_args()
    names = [name for name in options.servers if SERVERS[name].is_installed()]
    for name in sorted(set(options.servers) - set(names)):
        print(f"skipped: {name} is not installed; tests/drills/README.md says how to get it")
    chosen = [it for name in names for it in shapes(name, options.seed) if re.search(options.scenes, str(it))]
    counts: dict[tuple[str, str], Counter] = defaultdict(Counter)
    with tempfile.TemporaryDirectory() as temporary, ThreadPoolExecutor(options.jobs) as pool:
        plays = [Play(it, Path(temporary, str(at)), options.port + 2 * PORTS * at, options) for at, it in enumerate(chosen)]
        for shape, ends in zip(chosen, pool.map(Play.run, plays), strict=True):
            for kind, end in ends:
                counts[shape.server, kind][end] += 1
    print("| server | kind | drills | " + " | ".join(ENDS) + " |")
    for (name, kind), count in counts.items():
        print(f"| {name} | {kind} | {count.total()} | " + " | ".join(str(count[end]) for end in ENDS) + " |")
    return any(count["broken"] for count in counts.values())


if __name__ == "__main__":
    sys.exit(main())
