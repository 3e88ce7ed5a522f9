"""Causes troubles on real servers, asks raftlog, does what its JSON says, and reads everything back.

A drill is a release, a past and up to two troubles, drawn by seed. `rules.py` judges it.
"""

import argparse
import os
import random
import re
import shutil
import sys
import tempfile
import traceback
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import troubles
from pasts import PASTS
from rules import Drill
from scene import Scene, Shape
from servers import SERVERS
from servers.cluster import PORTS
from tools import Broken, copy

COLUMNS = ["drills", "two troubles", "failed start", "yes", "no", "unknown", "cannot tell", "broken"]


def shapes(server: str, seed: int) -> list[Shape]:
    """Every past with every size. The seed decides about the log and the end, but a plain cluster gets all four."""
    found = []
    for size in (3, 1):
        for past in SERVERS[server].pasts(size):
            kinds = [(is_trimmed, is_killed) for is_trimmed in (True, False) for is_killed in (True, False)]
            if past != "plain":
                kinds = random.Random(f"{seed} {server} {size} {past}").choices(kinds, [2, 1, 2, 1])
            found += [Shape(server, size, past, is_trimmed and past != "aged", is_killed) for is_trimmed, is_killed in kinds]
    return found


def keep(directory: Path, name: str, options: argparse.Namespace) -> str:
    if not options.keep:
        return ""
    target = options.keep / re.sub(r"[^\w.+]+", "-", f"{name} {options.seed}")[:200]
    shutil.rmtree(target, ignore_errors=True)
    options.keep.mkdir(parents=True, exist_ok=True)
    copy(directory, target)
    return f" (kept in {target})"


def can_files_tell(drill: Drill) -> bool:
    """No file says which user a server runs as, whether a killed dqlite had another open segment, or which
    of two BoltDB files has the true value."""
    shape = drill.scene.shape
    is_open_ended = shape.server in ("dqlite", "lxd") and shape.is_killed and drill.starts == "yes"
    is_tied = shape.server == "vault" and drill.case.has("changed")
    return not (drill.case.has("wrong-owner") or is_open_ended or is_tied)


def run(drill: Drill, options: argparse.Namespace) -> Counter:
    name, verdict = f"{drill.scene.shape}: {drill.case}", "ok"
    try:
        drill.run()
    except Broken as broken:
        verdict = f"BROKEN: {broken}{keep(drill.troubled, name, options)}"
    except Exception:  # noqa: BLE001 - one drill that cannot go on must not end the others
        verdict = f"BROKEN: the drill cannot go on{keep(drill.troubled, name, options)}\n{traceback.format_exc()}"
    remedies = [f"remedies: {', '.join(drill.operator.done)}"] * bool(drill.operator.done)
    print(f"{name}: {'; '.join(drill.notes + remedies)}: {verdict}", flush=True)
    marks = {
        "two troubles": len(drill.case.troubles) == 2,
        "failed start": drill.has_failed_start,
        "cannot tell": drill.answer == "unknown" and not can_files_tell(drill),
        "broken": verdict != "ok",
    }
    return Counter(["drills", drill.answer, *(mark for mark, is_so in marks.items() if is_so)])


def play(shape: Shape, root: Path, port: int, options: argparse.Namespace) -> Counter:
    """Builds a scene, and runs its drills."""
    scene = Scene(shape, root, port)
    try:
        if not options.insecure:
            scene.cluster.secure(root / "tls")
        PASTS[shape.past](scene)
        scene.live_on()
        cases = [it for it in troubles.draw(scene, options.seed) if re.search(options.only, str(it))]
        return sum((run(Drill(scene, it, options.seed), options) for it in cases[options.skip :][: options.each]), Counter())
    except Exception:  # noqa: BLE001 - the same for a scene
        print(f"{shape}: BROKEN: the scene cannot be built{keep(root, str(shape), options)}\n{traceback.format_exc()}", flush=True)
        return Counter(["broken"])
    finally:
        scene.cluster.kill()
        shutil.rmtree(root)


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--servers", nargs="+", choices=SERVERS, default=list(SERVERS))
    parser.add_argument("--scenes", default="", help="only scenes that match, such as '1 restored'")
    parser.add_argument("--only", default="", help="only troubles that match, such as 'cut .*raft.db'")
    parser.add_argument("--each", type=int, default=1000, help="the most drills of each scene")
    parser.add_argument("--skip", type=int, default=0, help="leave out the first drills of each scene")
    parser.add_argument("--insecure", action="store_true", help="without TLS, access control and gossip keys")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--jobs", type=int, default=4)
    parser.add_argument("--port", type=int, default=22000, help=f"the first port; each scene takes {PORTS}")
    parser.add_argument("--keep", type=Path, help="a directory for the nodes of drills that break a rule")
    options = parser.parse_args()
    counts = {}
    for name in options.servers:
        if SERVERS[name].is_installed():
            counts[name] = Counter()
        else:
            print(f"skipped: {name} is not installed; tests/drills/README.md says where it comes from")
    chosen = [it for name in counts for it in shapes(name, options.seed) if re.search(options.scenes, str(it))]
    with tempfile.TemporaryDirectory() as temporary, ThreadPoolExecutor(options.jobs) as pool:
        # With a wrong owner, the servers run as another user.
        os.chmod(temporary, 0o711)
        plays = [pool.submit(play, it, Path(temporary, str(at)), options.port + PORTS * at, options) for at, it in enumerate(chosen)]
        for shape, played in zip(chosen, plays, strict=True):
            counts[shape.server] += played.result()
    print("| server | " + " | ".join(COLUMNS) + " |")
    print("|---" * (1 + len(COLUMNS)) + "|")
    for name, count in counts.items():
        print(f"| {name} | " + " | ".join(str(count[column]) for column in COLUMNS) + " |")
    return any(count["broken"] for count in counts.values())


if __name__ == "__main__":
    sys.exit(main())
