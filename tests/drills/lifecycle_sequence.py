"""A random sequence of an operator's steps. The application judges the node after each step."""

import contextlib
import shutil
import tarfile
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from random import Random

import lifecycle_releases as releases
import lifecycle_routes as routes
import lifecycle_state as state
from lifecycle_node import (
    DEAD_END,
    FALSE_ALARM,
    FALSE_OK,
    SILENT_LOSS,
    Data,
    Node,
    Outcome,
    Shape,
    Shell,
    Violation,
)


def draw_shape(random: Random) -> Shape:
    library = random.choice(["openraft", "raft-rs"])
    mode = random.choice(["import-from"] * 3 + ["import-redb"] * 2 + ["open"])
    machine = random.choice(["shared", "shared", "separate", "memory"])
    ids = ["nowhere"]
    # Without a state file, `import_redb` has no place for other data, and `migrate` has none for a table.
    if machine == "shared" or mode != "import-redb":
        ids.append("beside-vote")
    if machine == "shared" or mode == "import-from":
        ids.append("own-table")
    places = ["default"] * 3 + ["other-name"]
    # Without a placeholder, nothing in the node would lead to the other disk.
    if mode != "open":
        places.append("other-disk")
    return Shape(library, mode, machine, random.choice(ids), random.random() < 0.2, random.choice(places))


def deploy_what_fits(node: Node) -> None:
    """Chooses the binary after a command that may have left the node on either log."""
    if not node.has_redb_log():
        node.on_fastlog = True
    elif not node.fastlog.exists():
        node.on_fastlog = False
    elif node.problem() and not replace(node, on_fastlog=not node.on_fastlog).problem():
        node.on_fastlog = not node.on_fastlog


class Sequence:
    def __init__(self, seed: int, shell: Shell, released: list[Path], can_kill: bool) -> None:
        self.random = Random(seed)
        self.shell = shell
        self.can_kill = can_kill
        # Each archive, with the node as it was then.
        self.backups: list[tuple[Path, Node]] = []
        self.checked: object = None
        if seed % 5 == 0:
            self.nodes = [releases.load(released[seed // 5 % len(released)], shell)]
        else:
            shape = draw_shape(self.random)
            shards = ["orders", "users"] if self.chance(0.12) else [""]
            born_on_fastlog = self.chance(0.15)
            self.nodes = [Node(shell, shape, shard=shard, on_fastlog=born_on_fastlog) for shard in shards]
        shell.note(str(self.nodes[0].shape))

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def run(self) -> None:
        for node in self.nodes:
            if not node.acknowledged.keys:
                node.work(purge=self.chance(0.6))
        first = self.nodes[0]
        if first.on_fastlog:
            self.check()
        else:
            if not first.shard and self.chance(0.5):
                self.backup(first)
            self.perform(self.switch, first)
        previous = None
        for _ in range(self.random.randint(5, 8)):
            node = self.random.choice(self.nodes)
            previous = self.draw_step(node, previous)
            self.perform(previous, node)

    def draw_step(self, node: Node, previous: Callable[[Node], None] | None) -> Callable[[Node], None]:
        weights = {self.switch: 7, self.discard: 2, self.trial: 2, self.revert: 1, self.repair: 1, self.move: 1}
        if previous != self.work:
            weights[self.work] = 10
        if self.can_kill:
            weights[self.killed_switch] = 3
        if not node.shard:
            weights[self.backup] = 2
        if self.backups:
            weights[self.restore] = 3
        if not node.on_fastlog:
            weights[self.unused_conversion] = 1
        elif node.shape.machine == "shared":
            weights[self.damage_state] = 3
        return self.random.choices(list(weights), list(weights.values()))[0]

    def perform(self, step: Callable[[Node], None], node: Node) -> None:
        self.shell.note(f"step: {step.__name__}")
        self.shell.counts[f"step {step.__name__}"] += 1
        step(node)
        self.check()

    def check(self) -> None:
        # Many steps change nothing, and the check costs more than most steps.
        current = (self.nodes[0].files(), [(node.on_fastlog, node.acknowledged) for node in self.nodes])
        if current != self.checked:
            for node in self.nodes:
                node.check()
        self.checked = current

    def work(self, node: Node) -> None:
        with node.running(self.random.randint(6, 8), self.chance(0.6)) as application:
            self.shell.note("the application is still running")
            meanwhile = self.random.choice(["backup", "verify", "discard", "nothing", "nothing"])
            if meanwhile == "backup" and not node.shard:
                self.backup(node, "--live")
            elif meanwhile == "verify":
                node.verify("--live")
            elif meanwhile == "discard":
                self.discard(node)
            if self.chance(0.3):
                application.process.kill()
                self.shell.note("the application is killed")
            else:
                self.shell.note("the application stops")

    def switch(self, node: Node) -> None:
        """Tries the routes to the other log until one succeeds."""
        candidates = routes.routes_of(node)
        self.random.shuffle(candidates)
        if routes.adapter in candidates and self.chance(0.25):
            candidates.sort(key=lambda route: route is not routes.adapter)
        was_on_fastlog = node.on_fastlog
        clear_the_way = routes.put_imported_store_back if was_on_fastlog else routes.move_leftovers_away
        while candidates:
            if routes.take(candidates[0], node):
                return
            # A script can fail after its conversion.
            deploy_what_fits(node)
            if node.on_fastlog != was_on_fastlog:
                return
            self.check()
            if not clear_the_way(node):
                candidates.pop(0)
        raise Violation(DEAD_END, f"every route to {'redb' if was_on_fastlog else 'FastLog'} is refused")

    def unused_conversion(self, node: Node) -> None:
        routes.side_by_side(node)
        node.work()

    def run_and_kill(self, *command: str | Path) -> Outcome:
        """The command finishes if it makes fewer calls than the drawn number."""
        calls, most = self.random.choice([("/^rename", 3), ("fsync", 16)])
        injection = f"inject={calls}:signal=KILL:when={self.random.randint(1, most)}"
        outcome = self.shell.run("strace", "-f", "-o", "/dev/null", "-e", f"trace={calls}", "-e", injection, *command)
        if outcome.was_killed:
            self.shell.counts[f"kills of {command[0]}"] += 1
        return outcome

    def killed_switch(self, node: Node) -> None:
        by_adapter = routes.adapter in routes.routes_of(node) and self.chance(0.5)
        command = routes.adapter_command(node) if by_adapter else ["raftlog", *routes.migrate_arguments(node), "--in-place"]
        outcome = self.run_and_kill(*command)
        if outcome.succeeded:
            node.on_fastlog = not node.on_fastlog
        if not outcome.was_killed:
            return
        # A service manager may restart the binary. It may refuse, but must not run with wrong data.
        # An application without an import cannot know that it had a log before.
        if node.shape.mode != "open" and node.problem() == SILENT_LOSS:
            node.judge()
        if by_adapter:
            routes.take(routes.adapter, node)
            return
        for directory in node.directories:
            report = self.shell.raftlog("verify", directory)
            if report.has_finding("R137"):
                hints = [hint for word in ("apply", "repair", "revert") if (hint := report.hint(word))]
                if not hints or not self.shell.raftlog(*self.random.choice(hints)).succeeded:
                    raise Violation(DEAD_END, "the printed command does not resolve an interrupted change")
        deploy_what_fits(node)

    def backup(self, node: Node, *flags: str) -> None:
        archive = self.shell.new_directory("backups/backup") / "node.tar"
        outcome = self.shell.raftlog("backup", node.directory, archive, *flags)
        if not outcome.succeeded:
            raise Violation(FALSE_ALARM, f"backup exits with {outcome.code}: {outcome.text}")
        if node.on_fastlog and node.shape.place == "other-disk":
            with tarfile.open(archive) as content:
                has_log = node.has_redb_log() or any(node.fastlog.name in Path(name).parts for name in content.getnames())
            if outcome.code == 0 and not has_log:
                raise Violation(FALSE_OK, "a backup without the FastLog exits with 0")
            return
        elsewhere = self.shell.new_directory("elsewhere")
        restored = replace(node, directory=elsewhere / "node")
        if not self.shell.raftlog("restore", archive, restored.directory).succeeded:
            raise Violation(FALSE_OK, "a backup cannot be restored")
        restored.judge()
        shutil.rmtree(elsewhere)
        self.backups.append((archive, replace(node)))

    def consent(self, refusal: Outcome, command: str) -> bool:
        """Usually accepts the loss that a refusal names. Returns whether the command has then succeeded."""
        hint = refusal.hint(command, with_consent=True)
        return not refusal.succeeded and bool(hint) and self.chance(0.7) and self.shell.raftlog(*hint).succeeded

    def restore(self, node: Node) -> None:
        archive, earlier = self.random.choice(self.backups)
        outcome = self.shell.raftlog("restore", archive, node.directory, "--in-place")
        has_consented = self.consent(outcome, "restore")
        if outcome.succeeded or has_consented:
            node.on_fastlog = earlier.on_fastlog
            if has_consented or earlier.acknowledged.keys >= node.acknowledged.keys:
                node.acknowledged = earlier.acknowledged

    def revert(self, node: Node) -> None:
        before = node.files()
        outcome = self.shell.raftlog("revert", node.address)
        # A revert takes only a shared state machine back with the log. Any other would be ahead of it.
        has_consented = node.shape.machine == "shared" and self.consent(outcome, "revert")
        if node.files() == before:
            return
        # The last change in the directory may be that of the other shard.
        for shard in self.nodes:
            self.accept_reverted(shard, has_consented)

    def accept_reverted(self, node: Node, has_consented: bool) -> None:
        """Deploys the binary that finds the most writes. Reverting a restore brings discarded writes back."""
        found: dict[bool, Data] = {}
        for on_fastlog, has_log in ((False, node.has_redb_log()), (True, node.fastlog.exists())):
            if has_log:
                with contextlib.suppress(Violation):
                    found[on_fastlog] = replace(node, on_fastlog=on_fastlog).observe()
        if not found:
            deploy_what_fits(node)
            return
        node.on_fastlog = max(found, key=lambda on_fastlog: len(found[on_fastlog].keys))
        keys = found[node.on_fastlog].keys
        if has_consented:
            node.acknowledged = Data(keys)
        elif keys > node.acknowledged.keys:
            node.acknowledged = replace(node.acknowledged, keys=keys)

    def discard(self, node: Node) -> None:
        flags = ["--move-to", self.shell.new_directory("backups/discarded")] if self.chance(0.4) else []
        self.shell.raftlog("discard", node.address, *flags)

    def repair(self, node: Node) -> None:
        self.shell.raftlog("repair", node.address, "--in-place")

    def damage_state(self, node: Node) -> None:
        state.damage_and_put_back(node, self.random.choice(state.FAULTS))

    def move(self, node: Node) -> None:
        target = self.shell.new_directory("moved") / self.random.choice(["node", "data", "server", "old", "raft.bak"])
        self.shell.move(node.directory, target)
        for shard in self.nodes:
            shard.directory = target

    def trial(self, node: Node) -> None:
        """Rehearses a switch on a copy, which must leave the original as it is."""
        before = node.files()
        outside = self.shell.new_directory("trial")
        copy = replace(node, directory=outside / "node", other_disk=outside / "fast")
        for source, target in zip(node.directories, copy.directories, strict=True):
            self.shell.copy(source, target)
        is_inside = self.chance(0.4)
        if is_inside:
            self.shell.move(copy.directory, node.directory / "trial")
            copy.directory = node.directory / "trial"
        if routes.take(self.random.choice(routes.routes_of(copy)), copy):
            copy.judge()
            self.shell.raftlog("discard", copy.address)
        after = {path: digest for path, digest in node.files().items() if copy.directory not in path.parents}
        if changed := before.items() ^ after.items():
            raise Violation(SILENT_LOSS, f"a command on a copy has changed the original: {min(changed)[0]}")
        if is_inside:
            node.check()
            shutil.rmtree(copy.directory)
        shutil.rmtree(outside)
        self.shell.note("the copy is removed")
