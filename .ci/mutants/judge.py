"""Finds the test that notices each mutant. `.ci/deep` runs this in the copy that contains the mutants.

Each test runs once, with all the mutants that no test has noticed yet. If it fails, their list is
halved until single mutants remain, so a mutant counts as noticed only if it fails a test on its own.
"""

import argparse
import functools
import hashlib
import os
import re
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

# No test of level `ci` takes this long without a mutant.
TEST_SECONDS_MAX = 900
# More mutants in one run would hide each other more often.
BATCH_SIZE = 100
TIMED_BATCH_SIZE = 10


@dataclass(frozen=True)
class Tests:
    """The tests of one program whose names match a pattern."""

    program: str
    pattern: str
    level: str = "ci"
    # The simulator searches until it is stopped, which is no failure.
    search_seconds: int | None = None


def suite(modules: str, level: str = "ci") -> Tests:
    return Tests("suite", f"^({modules})", level)


WRITERS = [suite("jobs::"), suite("ownership::|syncs::")]
CONVERSIONS = [suite("migrate::"), Tests("raftlog_jobs", "^migrate::")]
APPLICATIONS = [suite("embedding::"), suite("redb_logs::|released::|redb_layouts::(confirmed|rollback)")]
CHANGES = [suite("apply::(?!crashes|properties)|backup::(application|in_place)|migrate::in_place")]

# The first row whose pattern matches a mutant's file has its tests. Those that notice the most mutants
# per second come first. The survivors then meet the tests of their format or job.
TESTS_BY_PLACE = [
    (
        "crates/fastlog/src/files/(archive|copy_format)",
        [suite("fastlog::archive::|cli::simulate::promises::jobs_leave_a_complete_target")],
    ),
    (
        "crates/fastlog/",
        [
            Tests("raftlog_fastlog", ""),
            suite("engine::"),
            Tests("raftlog_simulate", "writes_of_a_killed_process"),
            Tests("raftlog_simulate", "the_sound_engine", level="deep", search_seconds=60),
            suite("fastlog::"),
        ],
    ),
    ("crates/embed/", APPLICATIONS + CHANGES),
    ("crates/jobs/src/migrate/", CONVERSIONS + WRITERS + APPLICATIONS),
    (
        "crates/jobs/src/gate/",
        [*CHANGES, *APPLICATIONS, suite("compare::(healthy|plan)|recover::|repair::(bases|losses)|rewind::|etcd::verd")],
    ),
    ("crates/jobs/src/change/", [*WRITERS, *CHANGES, suite("apply::crashes::")]),
    ("crates/jobs/src/(backup|archive)/", [*WRITERS, suite("backup::")]),
    ("crates/jobs/src/compact|src/", [*WRITERS, suite("cli::compact::|recover::|runbook::arguments")]),
    (".*/(boltdb|bbolt)", [*WRITERS, suite("boltdb::|repair::bolt")]),
    (".*/etcd", [*WRITERS, suite("etcd::|repair::etcd|rewind::")]),
    (".*/raft_engine/", [*WRITERS, suite("raft_engine::")]),
    (".*/raft_fastlog/", [*WRITERS, suite("raft_fastlog::")]),
    (".*/raft_wal/", [*WRITERS, suite("raft_wal::|repair::raft_wal")]),
    (".*/redb/", [*WRITERS, *CONVERSIONS, *APPLICATIONS]),
    (".*/fastlog/", [*WRITERS, *CONVERSIONS, suite("fastlog::|repair::fastlog")]),
    ("", [*WRITERS, *CONVERSIONS, *CHANGES, *APPLICATIONS, suite("repair::|rewind::")]),
]

# A missing sync first meets these few tests, which take seconds. Only if it survives them do those above run.
SYNC_TESTS_BY_PLACE = [
    (
        "crates/fastlog/src/files/(archive|copy_format)",
        [
            Tests("raftlog_fastlog", "the_copy_of_an_interrupted_purge"),
            suite("cli::simulate::promises::jobs_leave_a_complete_target"),
        ],
    ),
    (
        "crates/fastlog/",
        [
            Tests("raftlog_fastlog", "tests::anchors::|a_purge_at_level_0|full_at_level_minus_1|waits_for_three_syncs"),
            Tests("raftlog_fastlog", "damage_to_the_last_entry|callbacks_are_called_when"),
            suite("engine::purging::a_power_cut"),
            Tests("raftlog_simulate", "writes_of_a_killed_process"),
            Tests("raftlog_fastlog", "tests::torn_tails::|tight_disk::a_power_cut"),
        ],
    ),
    ("crates/embed/src/tables_file", [suite("redb_layouts::changing_groups::.*is_durable")]),
    ("crates/embed/src/(group|log)", [suite("embedding::adapter::a_closed_group")]),
    (
        "crates/embed/",
        [
            suite("embedding::own_store::power_cuts::.*is_durable"),
            suite("embedding::import::(after_a_power_cut|a_start_after_a_killed)", level="quick"),
        ],
    ),
    ("crates/jobs/src/change/lease/", [suite("syncs::a_restore_in_place")]),
    (
        "crates/jobs/src/change/",
        [
            suite("syncs::.*precopy"),
            suite("apply::crashes::a_", level="quick"),
            suite("apply::crashes::every_sync_is_needed"),
        ],
    ),
    ("crates/jobs/src/(assess|rewind)/|src/", [suite("syncs::|runbook::arguments::.*is_synced")]),
    ("", [suite("jobs::a_power_cut_leaves"), suite("syncs::|ownership::.*are_synced")]),
]


@dataclass
class Mutant:
    number: str
    place: str
    kind: str
    code: str
    noticed_by: str | None = None

    def tests(self) -> list[Tests]:
        return next(tests for pattern, tests in TESTS_BY_PLACE if re.match(pattern, self.place))

    def sync_tests(self) -> list[Tests]:
        if not self.kind.startswith("no sync"):
            return []
        return next(tests for pattern, tests in SYNC_TESTS_BY_PLACE if re.match(pattern, self.place))

    def rank(self, seed: str) -> bytes:
        """Leaves out the line and the number, so that a seed draws the same mutants after an edit."""
        file = self.place.rpartition(":")[0]
        return hashlib.sha256(f"{seed} {file} {self.kind} {self.code}".encode()).digest()

    def report(self) -> None:
        print(f"{self.noticed_by or 'SURVIVES'}\t{self.number}\t{self.place}\t{self.kind}\t{self.code}", flush=True)


@functools.cache
def names_in(program: str) -> list[str]:
    listed = subprocess.check_output([f"./{program}", "--list"], text=True)
    return re.findall(r"(?m)^(.+): test$", listed)


def passes(tests: Tests, name: str, mutants: list[Mutant], seconds: float) -> bool:
    numbers = ",".join(mutant.number for mutant in mutants)
    environment = os.environ | {"MUTANT": numbers, "RAFTLOG_TESTS": tests.level, "PROPTEST_RNG_SEED": "1"}
    package = "." if tests.program == "suite" else tests.program.replace("raftlog_", "crates/")
    process = subprocess.Popen(
        [Path(tests.program).resolve(), "--exact", name],
        cwd=package,
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    )
    try:
        return process.wait(tests.search_seconds or seconds) == 0
    except subprocess.TimeoutExpired:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        return tests.search_seconds is not None


def living(mutants: list[Mutant]) -> list[Mutant]:
    return [mutant for mutant in mutants if mutant.noticed_by is None]


def find_causes(tests: Tests, name: str, suspects: list[Mutant], seconds: float) -> None:
    suspects = living(suspects)
    if not suspects or passes(tests, name, suspects, seconds):
        return
    if len(suspects) > 1:
        middle = len(suspects) // 2
        find_causes(tests, name, suspects[:middle], seconds)
        find_causes(tests, name, suspects[middle:], seconds)
    elif living(suspects):
        suspects[0].noticed_by = name
        suspects[0].report()


class Judge:
    def __init__(self) -> None:
        self.broken_tests: list[str] = []
        # Two searches at once would mostly look for the same mutant.
        self.searching = threading.Lock()

    def run_test(self, tests: Tests, name: str, mutants: list[Mutant]) -> None:
        if not living(mutants) or passes(tests, name, living(mutants), TEST_SECONDS_MAX / 10):
            return
        start = time.monotonic()
        if not passes(tests, name, [], TEST_SECONDS_MAX):
            self.broken_tests.append(name)
            print(f"a test fails without a mutant: {name}", flush=True)
            return
        # With a mutant, the test may never end.
        seconds = 15 + 5 * (time.monotonic() - start)
        with self.searching:
            find_causes(tests, name, mutants, seconds)

    def run_tests(self, batch: list[Mutant], tests_of: Callable[[Mutant], list[Tests]]) -> None:
        steps = [step for mutant in batch for step in enumerate(tests_of(mutant))]
        steps.sort(key=lambda step: step[0])
        with ThreadPoolExecutor(os.cpu_count()) as pool:
            runs = []
            for tests in dict.fromkeys(tests for _, tests in steps):
                mutants = [mutant for mutant in batch if tests in tests_of(mutant)]
                names = [name for name in names_in(tests.program) if re.search(tests.pattern, name)]
                if not names:
                    sys.exit(f"no test matches {tests}")
                runs += [pool.submit(self.run_test, tests, name, mutants) for name in names]
            for run in runs:
                run.result()

    def run_batch(self, batch: list[Mutant]) -> None:
        self.run_tests(batch, Mutant.sync_tests)
        self.run_tests(living(batch), Mutant.tests)
        for mutant in living(batch):
            mutant.report()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--place", default="", help="a pattern for file:line")
    parser.add_argument("--kind", default="", help="a pattern for the kind of mutant")
    parser.add_argument("--seed", required=True)
    parser.add_argument("--count", type=int)
    parser.add_argument("--seconds-max", type=int, help="begins no further batch after this time")
    options = parser.parse_args()

    matching = []
    for line in Path("list").read_text().splitlines():
        mutant = Mutant(*line.split("\t", 3))
        if re.search(options.place, mutant.place) and re.search(options.kind, mutant.kind):
            matching.append(mutant)
    drawn = sorted(matching, key=lambda mutant: mutant.rank(options.seed))[: options.count]
    print(f"SEED={options.seed}", flush=True)

    judge = Judge()
    start = time.monotonic()
    size = TIMED_BATCH_SIZE if options.seconds_max else BATCH_SIZE
    tried: list[Mutant] = []
    for first in range(0, len(drawn), size):
        if options.seconds_max and time.monotonic() - start > options.seconds_max:
            break
        batch = drawn[first : first + size]
        judge.run_batch(batch)
        tried += batch
    survivors = living(tried)
    print(f"tried {len(tried)} of {len(matching)} with SEED={options.seed}; survivors: {len(survivors)}")
    # If a sync is left out, a test must fail, unless a comment above it says "not needed for safety".
    lacks_sync_test = any(mutant.kind == "no sync" for mutant in survivors)
    return 1 if lacks_sync_test or judge.broken_tests else 0


if __name__ == "__main__":
    sys.exit(main())
