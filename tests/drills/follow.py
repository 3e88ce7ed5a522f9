"""Follows raftlog's printed steps after a fault or a mistake, on real servers and on the example cluster.

A seed draws the runs. README.md defines the violations that are counted.
"""

import argparse
import re
import shutil
import socket
import sys
import tempfile
import textwrap
import traceback
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from drills import keep
from follow_cluster import LIBRARIES, ClusterPlan, ClusterRun, draw_cluster, lost_logs
from follow_node import CONVERSIONS, Plan, Run, draw
from follow_operator import Violation
from follow_scene import ClusterScene
from follow_sole import SOLE_PLANS, SolePlan, SoleRun
from scene import Scene, Shape
from servers import EXAMPLES, SERVERS
from servers.cluster import PORTS

# The scene and the run for each kind of plan.
KINDS = {Plan: (Scene, Run), SolePlan: (Scene, SoleRun), ClusterPlan: (ClusterScene, ClusterRun)}
PASSES = ["rescued", "beyond rescue", "undetectable loss"]
FAILURES = ["dead end", "circle", "panic", "false alarm", "unannounced loss", "needless loss", "not run"]


def report(run: Run | ClusterRun, options: argparse.Namespace) -> str:
    """Plays a run, prints its outcome, and returns its column."""
    try:
        column = verdict = run.play()
    except Violation as violation:
        column, verdict = violation.kind, f"BROKEN: {violation}"
    except Exception:  # noqa: BLE001 - one run that cannot go on must not end the others
        column, verdict = "not run", f"BROKEN: the run cannot go on\n{traceback.format_exc()}"
    transcript = "\n".join(run.operator.transcript)
    if column in FAILURES:
        (run.evidence / "transcript.txt").write_text(f"{transcript}\n{verdict}\n")
        verdict += keep(run.evidence, str(run.plan), options)
    if column in FAILURES or options.verbose:
        verdict += "\n" + textwrap.indent(transcript, "    ")
    print(f"{run.plan}: {', '.join(run.operator.done) or 'no change'}: {verdict}\n", end="", flush=True)
    return column


def play(plans: list[Plan | ClusterPlan], root: Path, port: int, options: argparse.Namespace) -> list[str]:
    """Builds the scene that these runs share, and plays them."""
    scene_type, run_type = KINDS[type(plans[0])]
    scene = scene_type(plans[0].shape, root, port)
    try:
        # Another program on one of the ports must not get the requests of the drill.
        for number in range(port, port + PORTS):
            socket.create_server(("127.0.0.1", number)).close()
        scene.cluster.found()
        scene.live_on()
        return [report(run_type(scene, plan, options.seed), options) for plan in plans]
    except Exception:  # noqa: BLE001 - the same for a scene
        print(f"{scene.shape}: BROKEN: the scene cannot be built{keep(root, str(scene.shape), options)}\n{traceback.format_exc()}", flush=True)
        return ["not run"] * len(plans)
    finally:
        scene.cluster.kill()
        shutil.rmtree(root)


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--runs", type=int, default=100, help="the runs 1, 2, ..., which begin with `verify` of one node")
    parser.add_argument("--clusters", type=int, default=150, help="the runs c1, c2, ..., which damage up to three nodes. Unless it is 0, the runs a1 to a32 follow, in which all logs are lost")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--jobs", type=int, default=8)
    parser.add_argument("--only", default="", help="only those of the runs that match, such as '^17 ' or 'consul 1.*torn'")
    parser.add_argument("--keep", type=Path, help="a directory for the nodes, backups and transcripts of failed runs")
    parser.add_argument("--verbose", action="store_true", help="print the transcript of every run")
    parser.add_argument("--port", type=int, default=18350, help=f"the first port; each scene takes {PORTS}")
    options = parser.parse_args()
    plans: list[Plan | ClusterPlan] = [*SOLE_PLANS]
    plans += [draw(number, options.seed) for number in range(1, options.runs + 1)]
    plans += [draw_cluster(number, options.seed) for number in range(1, options.clusters + 1)]
    if options.clusters:
        plans += lost_logs()
    plans = [plan for plan in plans if re.search(options.only, str(plan))]
    scenes: dict[tuple[Shape, type], list[Plan | ClusterPlan]] = defaultdict(list)
    # The slowest servers come first.
    for server in [*CONVERSIONS, *LIBRARIES]:
        own = [plan for plan in plans if plan.shape.server == server]
        if own and not (SERVERS | EXAMPLES)[server].is_installed():
            print(f"skipped: {server} is not installed; tests/drills/README.md says where it comes from")
            continue
        for plan in own:
            scenes[plan.shape, type(plan)].append(plan)
    counts: dict[str, Counter[str]] = defaultdict(Counter)
    with tempfile.TemporaryDirectory() as temporary, ThreadPoolExecutor(options.jobs) as pool:
        plays = [pool.submit(play, it, Path(temporary, str(at)), options.port + PORTS * at, options) for at, it in enumerate(scenes.values())]
        for (shape, _), played in zip(scenes, plays, strict=True):
            counts[shape.server].update(played.result())
    counts["all"] = sum(counts.values(), Counter())
    columns = PASSES + FAILURES
    print("| server | runs | " + " | ".join(columns) + " |")
    print("|---" * (2 + len(columns)) + "|")
    for server, count in counts.items():
        print(f"| {server} | {count.total()} | " + " | ".join(str(count[it]) for it in columns) + " |")
    return any(counts["all"][it] for it in FAILURES)


if __name__ == "__main__":
    sys.exit(main())
