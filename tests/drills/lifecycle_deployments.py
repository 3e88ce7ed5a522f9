"""What happens to a node in its years on FastLog: new volumes, rehearsals, and files that move."""

import shutil
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

import lifecycle_routes as routes
from lifecycle_cases import converted, require, switch
from lifecycle_node import (
    FALSE_ALARM,
    FALSE_OK,
    SILENT_LOSS,
    Node,
    Outcome,
    Shape,
    Shell,
)


@dataclass
class Reconfigured(Node):
    """A node whose application is given other paths."""

    own_log: str = ""
    own_fastlog: str = ""
    own_state: str = ""

    @property
    def log(self) -> Path:
        return self.directory / self.own_log if self.own_log else super().log

    @property
    def fastlog(self) -> Path:
        return self.directory / self.own_fastlog if self.own_fastlog else super().fastlog

    @property
    def state(self) -> Path:
        return self.directory / self.own_state if self.own_state else super().state


def with_paths(node: Node, **paths: str) -> Reconfigured:
    return Reconfigured(**(vars(node) | paths))


def exits(code: int, shell: Shell, *arguments: str | Path) -> Outcome:
    outcome = shell.raftlog(*arguments)
    require(outcome.code == code, FALSE_OK if outcome.code == 0 else FALSE_ALARM, f"{arguments[0]} exits with {outcome.code}: {outcome.text}")
    return outcome


def refuses(node: Node, words: str, mode: str = "") -> None:
    outcome = node.shell.run(*node.command(mode))
    require(not outcome.succeeded, SILENT_LOSS, "the application starts")
    require(words in outcome.text, FALSE_ALARM, f"the refusal does not say {words!r}: {outcome.text}")


def passes_as_a_service(node: Node, *backup_flags: str) -> None:
    """Starts the node behind `verify --before-start`. Afterwards nothing may cause a warning."""
    shell = node.shell
    exits(0, shell, "verify", "--before-start", node.directory)
    node.work()
    archive = f"{shell.unique('backup')}.tar"
    exits(0, shell, "verify", node.directory)
    exits(0, shell, "backup", node.directory, archive, *backup_flags)
    exits(0, shell, "verify", archive)


def blank_volume(shape: Shape, shell: Shell) -> None:
    node = Node(shell, shape, on_fastlog=True)
    (node.fastlog / "lost+found").mkdir(parents=True)
    node.work()
    node.work()
    shutil.rmtree(node.fastlog)
    (node.fastlog / "lost+found").mkdir(parents=True)
    for mode in ("import-from", "import-redb", "open", "export-to"):
        refuses(node, "found nothing", mode)
    exits(1, shell, "verify", node.directory)
    (node.fastlog / "anchor.fastlog").touch()
    refuses(node, "found nothing")


def import_onto_a_volume(shape: Shape, shell: Shell) -> None:
    node = Reconfigured(shell, shape, own_fastlog="wal")
    node.work()
    (node.fastlog / "lost+found").mkdir(parents=True)
    before = node.files()
    for mode in ("import-from", "import-redb"):
        refuses(node, "mount point", mode)
    require(node.files() == before, SILENT_LOSS, "a refused import has changed the node")
    passes_as_a_service(replace(node, own_fastlog="wal/log", on_fastlog=True))


def export_from_a_mount_point(shape: Shape, shell: Shell) -> None:
    node = converted(shell, shape, routes.adapter)
    mounted = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" "$0" && exec "$@"', node.fastlog]
    if not shell.run(*mounted, "true").succeeded:
        print("skipped: the export from a mount point, as nothing can be mounted here")
        return
    before = node.files()
    outcome = shell.run(*mounted, *node.command("export-to"))
    require("mount point" in outcome.text and node.files() == before, SILENT_LOSS, "the export ends halfway")
    shell.move(node.fastlog, Path("volume"))
    node.fastlog.symlink_to(Path("volume").resolve())
    switch(node, routes.adapter)
    node.work()


def in_place_with_consent(node: Node) -> Outcome:
    """Converts a node whose log is behind a link."""
    step = routes.in_place_by_hints(node).hint("other-files", with_consent=True)
    require(step, FALSE_OK, "a file outside the directory is changed without consent")
    return exits(0, node.shell, *step)


def rehearsal_on_a_linked_log(shape: Shape, shell: Shell) -> None:
    node = Node(shell, shape)
    node.work()
    real = shell.new_directory("ssd").resolve() / node.log.name
    shell.move(node.log, real)
    node.log.symlink_to(real)
    trial = replace(node, directory=Path("trial"))
    shell.copy(node.directory, trial.directory)
    change = in_place_with_consent(trial).report["change"]
    require(change.get("behind_links") == [str(real)], FALSE_OK, "the original's file is not named")
    revert = exits(0, shell, "discard", trial.directory).hint("revert")
    require(revert, SILENT_LOSS, "the original's log is deleted")
    exits(0, shell, *revert)
    shutil.rmtree(trial.directory)
    node.work()

    switch(node, in_place_with_consent)
    exits(0, shell, *exits(0, shell, "discard", node.directory).hint("--move-to"))
    require(not (node.directory / ".raftlog").exists(), FALSE_ALARM, "the node itself cannot get rid of its old files")
    passes_as_a_service(node)


def rehearsal_on_a_linked_folder(shape: Shape, shell: Shell) -> None:
    node = Reconfigured(shell, replace(shape, machine="separate"), own_log="raft/log.redb")
    node.directory.mkdir()
    node.log.parent.symlink_to(shell.new_directory("ssd").resolve())
    node.work()
    switch(node, routes.adapter)
    trial = replace(node, directory=Path("trial"))
    shell.copy(node.directory, trial.directory)
    exits(12, shell, "migrate", trial.directory, "--to", "redb", "--in-place")
    for mode in ("import-from", "import-redb", "open", "export-to"):
        refuses(trial, "cp -aL", mode)
    Path("current").symlink_to(node.directory)
    replace(node, directory=Path("current")).work(0)
    node.work(0)
    shell.move(node.directory, Path("retired"))
    trial.work()


def import_behind_a_link(shape: Shape, shell: Shell) -> None:
    node = Reconfigured(shell, replace(shape, machine="separate", place="other-name"), own_log="raft/log.redb")
    node.directory.mkdir()
    node.log.parent.symlink_to(shell.new_directory("ssd").resolve())
    node.work()
    trial = replace(node, directory=Path("trial"))
    shell.copy(node.directory, trial.directory)
    require(str(node.log.resolve()) in routes.adapter(trial).text, FALSE_OK, "the original's file is not named")
    switch(replace(trial, on_fastlog=True), routes.adapter)
    shutil.rmtree(trial.directory)
    node.work()


def export_of_a_copy(shell: Shell) -> None:
    node = converted(shell, Shape(machine="memory"), routes.adapter)
    copy = replace(node, directory=Path("restored"))
    shell.copy(node.directory, copy.directory)
    for exported in (node, copy):
        switch(exported, routes.adapter)
        shown = shell.run("sh", "-c", 'raftlog dump "$0" >&2', exported.log).text
        require("(not granted)" in shown, SILENT_LOSS, f"the leader on {exported.log} can resume")


def own_snapshots(shape: Shape, shell: Shell) -> None:
    node = converted(shell, replace(shape, machine="separate"), routes.adapter)
    (node.directory / "snapshots/12").mkdir(parents=True)
    passes_as_a_service(node)


def renamed_state(shape: Shape, shell: Shell) -> None:
    node = converted(shell, shape, routes.adapter)
    renamed = with_paths(node, own_state="fsm.redb")
    shell.move(node.state, renamed.state)
    passes_as_a_service(renamed)
    shutil.copy(renamed.state, node.directory / "fsm-before-upgrade.redb")
    passes_as_a_service(renamed)
    switch(renamed, routes.in_place_by_hints)
    renamed.work()


def renamed_fastlog(mode: str, shape: Shape, shell: Shell) -> None:
    node = converted(shell, replace(shape, mode=mode), routes.in_place)
    renamed = with_paths(node, own_fastlog="journal")
    shell.move(node.fastlog, renamed.fastlog)
    passes_as_a_service(renamed)
    require(b"\njournal\n" in node.log.read_bytes(), FALSE_ALARM, "the placeholder has the old path")


def older_copy_of_a_lost_fastlog(shape: Shape, shell: Shell) -> None:
    node = converted(shell, replace(shape, machine="memory"), routes.in_place)
    shell.copy(node.fastlog, node.directory / "journal")
    node.work()
    shutil.rmtree(node.fastlog)
    exits(3, shell, "verify", node.directory)
    exits(12, shell, "migrate", node.directory, "--to", "redb", "--in-place")
    exits(12, shell, "discard", node.directory)
    refuses(node, "found nothing")


def second_conversion(shape: Shape, shell: Shell) -> None:
    node = converted(shell, replace(shape, mode="import-redb", machine="separate"), routes.adapter)
    switch(node, routes.side_by_side)
    require(not routes.side_by_side(node).hint("migrate"), SILENT_LOSS, "the hint leads to another name")
    shell.raftlog("migrate", node.log, f"{node.log}-2.fastlog", "--to", "fastlog")
    switch(node, routes.adapter)
    exits(0, shell, "verify", "--before-start", node.directory)
    exits(3, shell, "verify", node.directory)


def dropped_state(shape: Shape, shell: Shell) -> None:
    node = converted(shell, shape, routes.in_place)
    later = with_paths(replace(node, shape=replace(shape, mode="open", machine="separate")), own_state="../elsewhere.redb")
    shell.move(node.state, later.state)
    exits(3, shell, "verify", node.directory)
    passes_as_a_service(later, "--alone")
    exits(12, shell, "discard", node.directory)
    refuses(node, "is missing")


def new_state_file(shape: Shape, shell: Shell) -> None:
    node = converted(shell, shape, routes.adapter)
    previous = node.state.read_bytes()
    node.work(purge=True)
    later = with_paths(node, own_state="state-2.redb")
    shutil.copy(node.state, later.state)
    refuses(later, "If the store at this path is current")
    node.state.write_bytes(previous)
    passes_as_a_service(later)
    refuses(node, later.state.name)


def rebuilt_state(mode: str, shape: Shape, shell: Shell) -> None:
    node = converted(shell, replace(shape, mode=mode), routes.adapter, purge=False)
    node.state.unlink()
    refuses(node, "touch")
    node.state.touch()
    passes_as_a_service(node)
    node.work(purge=True)
    node.state.write_bytes(b"")
    refuses(node, "purged")


def new_disk(shape: Shape, shell: Shell) -> None:
    node = converted(shell, replace(shape, place="other-disk"), routes.adapter)
    moved = replace(node, other_disk=Path("faster"))
    shell.copy(node.other_disk, moved.other_disk)
    refuses(moved, "rename the old one")
    shell.move(node.other_disk, Path("retired"))
    require("If it was moved" in str(exits(1, shell, "verify", node.directory).report), FALSE_ALARM, "no step is for a move")
    exits(0, shell, "verify", "--before-start", moved.fastlog)
    moved.work()
    exits(0, shell, "verify", node.directory)


def rollback_onto_the_old_log(shape: Shape, shell: Shell) -> None:
    node = Node(shell, replace(shape, mode="open", machine="memory", place="other-name"))
    node.work()
    old_log = node.log.read_bytes()
    switch(node, routes.side_by_side)
    node.work()
    # Releases up to 0.9.0 could run beside the old log.
    node.log.write_bytes(old_log)
    exits(0, shell, *routes.side_by_side(node).hint("migrate"))
    replace(node, on_fastlog=False).work()


def revert_behind_the_state(machine: str, shape: Shape, shell: Shell) -> None:
    node = Node(shell, replace(shape, machine=machine))
    node.work(purge=True)
    earlier = replace(node)
    exits(0, shell, "backup", node.directory, "before.tar")
    switch(node, routes.in_place)
    node.work()
    is_separate = machine == "separate"
    outcome = exits(3 if is_separate else 0, shell, "revert", node.directory, "--allow-loss", "entries,vote")
    require(outcome.has_finding("R118") == is_separate, FALSE_OK, "the warning is not about the state machine")
    if is_separate:
        exits(0, shell, "restore", "before.tar", node.directory, "--in-place", "--allow-loss", "contents")
    earlier.work()


STORIES: dict[str, Callable[[Shape, Shell], None]] = {
    "blank-volume": blank_volume,
    "import-onto-volume": import_onto_a_volume,
    "export-from-mount-point": export_from_a_mount_point,
    "linked-log": rehearsal_on_a_linked_log,
    "linked-folder": rehearsal_on_a_linked_folder,
    "linked-import": import_behind_a_link,
    "own-snapshots": own_snapshots,
    "renamed-state": renamed_state,
    "renamed-fastlog-import": partial(renamed_fastlog, "import-from"),
    "renamed-fastlog-open": partial(renamed_fastlog, "open"),
    "older-copy": older_copy_of_a_lost_fastlog,
    "second-conversion": second_conversion,
    "dropped-state": dropped_state,
    "new-state-file": new_state_file,
    "rebuilt-state-import-from": partial(rebuilt_state, "import-from"),
    "rebuilt-state-import-redb": partial(rebuilt_state, "import-redb"),
    "new-disk": new_disk,
    "rollback-hint": rollback_onto_the_old_log,
    "revert-separate": partial(revert_behind_the_state, "separate"),
    "revert-shared": partial(revert_behind_the_state, "shared"),
}

DEPLOYMENTS: dict[str, Callable[[Shell], None]] = {
    f"deployment-{name}-{library}": partial(story, Shape(library=library)) for name, story in STORIES.items() for library in ("openraft", "raft-rs")
}
DEPLOYMENTS["deployment-export-of-copy"] = export_of_a_copy
