#!/usr/bin/env python3
"""Moves nodes to FastLog and back in seeded random sequences, and restores whole clusters.

A running application judges each step.
raftlog and kvnode must be on the PATH. README.md describes the steps and the outcomes.
"""

import argparse
import contextlib
import os
import re
import shutil
import sys
import tempfile
import traceback
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import lifecycle_releases as releases
import lifecycle_restores as restores
from interruption import check_strace
from lifecycle_cases import CASES as REGRESSIONS
from lifecycle_deployments import DEPLOYMENTS
from lifecycle_node import (
    DEAD_END,
    FAILED_START,
    FALSE_ALARM,
    FALSE_OK,
    SILENT_LOSS,
    Shell,
    Violation,
)
from lifecycle_sequence import Sequence
from tools import Skipped

CASES = REGRESSIONS | DEPLOYMENTS
PASSED = "passed"
NOT_RUN = "not run"
FAILURES = [SILENT_LOSS, FALSE_OK, FALSE_ALARM, FAILED_START, NOT_RUN]


@dataclass
class Result:
    counts: Counter[str]
    kind: str = PASSED
    detail: str = ""


def run(name: str, work: Path, keep: Path, released: list[Path], can_kill: bool) -> Result:
    """`name` is the seed of a sequence, the name of a case, or that of a restore, such as `restore-7`."""
    shell = Shell()
    result = Result(shell.counts)
    with tempfile.TemporaryDirectory(dir=work) as directory, contextlib.chdir(directory):
        try:
            if name in CASES:
                CASES[name](shell)
            elif name.startswith(restores.PREFIX):
                restores.run(name, shell)
            else:
                Sequence(int(name), shell, released, can_kill).run()
        except Violation as violation:
            result = Result(shell.counts, violation.kind, str(violation))
        except Exception as error:  # noqa: BLE001 (the other sequences should still run)
            shell.note(traceback.format_exc())
            result = Result(shell.counts, NOT_RUN, repr(error))
        if result.kind != PASSED:
            shell.note(f"{result.kind}: {result.detail}")
            shutil.rmtree(keep / name, ignore_errors=True)
            shutil.copytree(directory, keep / name, symlinks=True)
            (keep / f"{name}.txt").write_text("\n".join(shell.trace).replace(directory, "$PWD") + "\n")
    return result


def strace_works() -> bool:
    try:
        check_strace()
    except Skipped as reason:
        print(f"skipped: the kills during a change, as {reason}")
        return False
    return True


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--sequences", type=int, default=20, help="the number of random sequences")
    parser.add_argument("--restores", type=int, default=0, help="the number of restores of a whole cluster")
    parser.add_argument("--seed", type=int, default=1, help="the seed of the first sequence and of the first restore")
    parser.add_argument("--only", default="", help="a regular expression that selects seeds and names of cases")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    parser.add_argument("--keep", type=Path, default=Path("target/lifecycle"), help="the directory for the traces and files of failures")
    parser.add_argument("--verbose", action="store_true", help="also count the steps and routes")
    options = parser.parse_args()
    for program in ("raftlog", "kvnode"):
        if not shutil.which(program):
            parser.error(f"{program} is not on the PATH")
    seeds = range(options.seed, options.seed + options.sequences)
    restore_names = [f"{restores.PREFIX}{options.seed + number}" for number in range(options.restores)]
    names = [name for name in [*CASES, *map(str, seeds), *restore_names] if re.search(options.only, name)]
    if not names:
        parser.error("--only selects nothing")

    outcomes: Counter[str] = Counter()
    counts: Counter[str] = Counter()
    with tempfile.TemporaryDirectory() as work, ProcessPoolExecutor(options.jobs) as pool:
        released = releases.unpack(Path(work, "released"))
        run_one = partial(run, work=Path(work), keep=options.keep.resolve(), released=released, can_kill=strace_works())
        for name, result in zip(names, pool.map(run_one, names), strict=True):
            outcomes[result.kind] += 1
            counts += result.counts
            if result.kind != PASSED:
                first_line = result.detail.partition("\n")[0]
                print(f"{name}: {result.kind}: {first_line}", flush=True)
    if options.verbose:
        for what, count in sorted(counts.items()):
            print(f"{count:6}  {what}")
    print(", ".join(f"{kind}: {outcomes[kind]}" for kind in [PASSED, DEAD_END, *FAILURES]))
    if outcomes[PASSED] < len(names):
        print(f"The traces are in {options.keep}.")
    return 1 if any(outcomes[kind] for kind in FAILURES) else 0


if __name__ == "__main__":
    sys.exit(main())
