"""Fixed sequences, each of which went wrong in 0.5.0."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path

import lifecycle_routes as routes
import lifecycle_state as state
from lifecycle_node import (
    FALSE_ALARM,
    FALSE_OK,
    SILENT_LOSS,
    Node,
    Shape,
    Shell,
    Violation,
)
from lifecycle_routes import Route


def require(condition: object, kind: str, detail: str) -> None:
    if not condition:
        raise Violation(kind, detail)


def must(shell: Shell, *arguments: str | Path) -> None:
    outcome = shell.raftlog(*arguments)
    require(outcome.succeeded, FALSE_ALARM, f"{arguments[0]} exits with {outcome.code}: {outcome.text}")


def switch(node: Node, route: Route) -> None:
    require(routes.take(route, node), FALSE_ALARM, f"the route {route.__name__} is refused")


def converted(shell: Shell, shape: Shape, route: Route, purge: bool = True) -> Node:
    node = Node(shell, shape)
    node.work(purge=purge)
    switch(node, route)
    node.work(purge=purge)
    return node


def restored_from_before_the_split(shell: Shell, route: Route) -> Node:
    node = Node(shell, Shape())
    node.work(purge=True)
    must(shell, "backup", node.directory, "before.tar")
    earlier = replace(node)
    switch(node, route)
    node.work()
    must(shell, "restore", "before.tar", node.directory, "--in-place", "--allow-loss", "entries,vote")
    return earlier


def rollback_keeps_other_data(cluster_id: str, there: Route, back: Route, shell: Shell) -> None:
    node = converted(shell, Shape(machine="separate", cluster_id=cluster_id), there)
    outcome = back(node)
    require(outcome.succeeded or "other-tables" in outcome.text, FALSE_ALARM, "the refusal does not name the loss other-tables")
    node.on_fastlog = not outcome.succeeded
    node.check()


def repair_after_a_rollback(converts_again: bool, shell: Shell) -> None:
    node = converted(shell, Shape(place="other-name"), routes.in_place, purge=False)
    switch(node, routes.side_by_side)
    node.work(0)
    if converts_again:
        routes.move_leftovers_away(node)
        switch(node, routes.side_by_side)
    node.verify()
    shell.raftlog("repair", node.directory, "--in-place")
    require(node.log.exists(), SILENT_LOSS, "the repair has left the path of the old log empty")
    node.check()


def conversion_after_a_restore(shell: Shell) -> None:
    node = restored_from_before_the_split(shell, routes.in_place)
    node.work(purge=True)
    switch(node, routes.in_place_by_hints)
    node.check()


def conversion_beside_a_leftover(shell: Shell) -> None:
    node = converted(shell, Shape(), routes.in_place)
    switch(node, routes.side_by_side)
    if node.fastlog.exists():
        shell.move(node.fastlog, Path("leftover"))
    node.work(purge=True)
    outcome = routes.in_place_by_hints(node)
    node.on_fastlog = outcome.succeeded
    if not outcome.succeeded:
        require(node.state.name in outcome.text, FALSE_ALARM, "the refusal does not name the leftover")
        routes.move_leftovers_away(node)
        switch(node, routes.in_place_by_hints)
    node.check()


def adapter_refuses_another_state_file(shell: Shell) -> None:
    node = converted(shell, Shape(), routes.in_place)
    abandoned = node.state.read_bytes()
    switch(node, routes.in_place)
    node.work()
    must(shell, "migrate", node.directory, "--to", "fastlog", "--in-place", "--other-tables-to", "node/state-2.redb")
    node.state.write_bytes(abandoned)
    require(not routes.adapter(node).succeeded, FALSE_OK, "the application starts on a state file that the FastLog does not record")


def rehearsal_with_another_disk(shell: Shell) -> None:
    node = converted(shell, Shape(place="other-disk"), routes.adapter)
    before = node.files()
    for directory in node.directories:
        shell.copy(directory, "trial" / directory)
    routes.script(replace(node, directory="trial" / node.directory))
    require(node.files() == before, SILENT_LOSS, "a command on a copy has changed the original")
    node.check()


def backup_of_one_disk(shell: Shell) -> None:
    node = converted(shell, Shape(place="other-disk"), routes.adapter)
    for directory in reversed(node.directories):
        for arguments in (["backup", directory, f"{directory}.tar"], ["verify", f"{directory}.tar"]):
            require(shell.raftlog(*arguments).code != 0, FALSE_OK, f"{arguments[0]} takes {directory} for the whole node")
        require(Path(f"{directory}.tar").exists(), FALSE_ALARM, f"{directory} cannot be backed up")


def rollback_without_a_placeholder(born_on_fastlog: bool, shell: Shell) -> None:
    shape = Shape(mode="open", machine="memory")
    if born_on_fastlog:
        node = Node(shell, shape, on_fastlog=True)
        node.work()
        source = node.directory
    else:
        node = converted(shell, replace(shape, place="other-name"), routes.side_by_side, purge=False)
        node.log.unlink()
        source = node.fastlog
    if shell.raftlog("migrate", source, "--to", "redb", "--in-place").succeeded:
        node.on_fastlog = False
    else:
        switch(node, routes.in_place)
    node.check()


def damaged_state(mode: str, route: Route, shell: Shell) -> None:
    node = converted(shell, Shape(mode=mode), route)
    for fault in state.FAULTS:
        state.damage_and_put_back(node, fault)
    node.check()


def merge_with_an_earlier_log(shell: Shell) -> None:
    node = Node(shell, Shape())
    node.work()
    must(shell, "migrate", node.log, node.fastlog, "--to", "fastlog", "--allow-loss", "other-tables")
    node.work()
    before = node.files()
    for flags in ([], ["--other-tables-from", node.log]):
        outcome = shell.raftlog("migrate", node.fastlog, "--to", "redb", "--in-place", *flags)
        require(outcome.code == 12 and node.files() == before, SILENT_LOSS, "an earlier log may replace a later one")
    node.judge()


def restore_over_an_import(shell: Shell) -> None:
    node = restored_from_before_the_split(shell, routes.adapter)
    node.judge()
    node.verify("--before-start")


def import_after_a_split(shell: Shell) -> None:
    converted(shell, Shape(), routes.side_by_side, purge=False).check()


def adapter_refuses_a_diverged_fastlog(shell: Shell) -> None:
    node = Node(shell, Shape(mode="open"))
    node.work()
    routes.side_by_side(node)
    node.work(2)
    require(not shell.run(*node.command("open")).succeeded, SILENT_LOSS, "the adapter starts")
    require(not routes.in_place(node).succeeded, SILENT_LOSS, "an outdated FastLog replaces the redb log")
    node.judge()


def adapter_refuses_the_state_of_the_original(shell: Shell) -> None:
    node = Node(shell, Shape(mode="import-redb"))
    node.work()
    flag = f"--state={shell.new_directory('disk')}/state.redb"

    def starts(one: Node) -> bool:
        words = [flag if word.startswith("--state=") else word for word in one.command("import-redb")]
        return shell.run(*words).succeeded

    require(starts(node), FALSE_ALARM, "the import fails")
    copy = replace(node, directory=Path("copy"))
    shell.copy(node.directory, copy.directory)
    require(not starts(copy), SILENT_LOSS, "a copy starts on the state machine of the original")
    shell.move(node.directory, Path("retired"))
    require(starts(copy), FALSE_ALARM, "a node that has moved does not start")


def state_ahead_of_the_log(shell: Shell) -> None:
    node = converted(shell, Shape(), routes.in_place)
    shell.copy(node.fastlog, Path("earlier"))
    node.work()
    shell.move(node.fastlog, Path("later"))
    shell.move(Path("earlier"), node.fastlog)
    state.require_alarms(node, "newer than the log")


def plain_open_refuses_a_copied_state(shell: Shell) -> None:
    node = converted(shell, Shape(mode="open"), routes.in_place)
    shell.copy(node.directory, Path("trial"))
    words = ["--state=trial/state.redb" if word.startswith("--state=") else word for word in node.command()]
    require(not shell.run(*words).succeeded, SILENT_LOSS, "a trial takes over the FastLog")
    node.check()


def merge_of_outdated_state(shape: Shape, back: Route, shell: Shell) -> None:
    node = converted(shell, shape, routes.in_place)
    outdated = node.state.read_bytes()
    node.work(24, purge=True)
    node.state.write_bytes(outdated)
    require(not back(node).succeeded, SILENT_LOSS, "the rollback merges an outdated state machine")


def adapter_refuses_a_state_without_bytes(shell: Shell) -> None:
    node = converted(shell, Shape(cluster_id="own-table"), routes.in_place)
    node.state.write_bytes(b"")
    shell.run(*node.command())
    state.require_alarms(node, "emptied")


def copy_of_the_state_is_no_log(shell: Shell) -> None:
    node = converted(shell, Shape(), routes.adapter)
    shell.run("cp", node.state, node.state.with_suffix(".redb.bak"))
    must(shell, "verify", "--before-start", node.directory)
    switch(node, routes.in_place_by_hints)
    node.work()


CASES: dict[str, Callable[[Shell], None]] = {
    "other-table-script": partial(rollback_keeps_other_data, "own-table", routes.adapter, routes.script),
    "other-table-migrate": partial(rollback_keeps_other_data, "own-table", routes.adapter, routes.side_by_side),
    "other-key-migrate": partial(rollback_keeps_other_data, "beside-vote", routes.adapter, routes.in_place),
    "other-key-export": partial(rollback_keeps_other_data, "beside-vote", routes.in_place, routes.adapter),
    "repair-after-rollback": partial(repair_after_a_rollback, False),
    "repair-after-second-conversion": partial(repair_after_a_rollback, True),
    "abandoned-state-restore": conversion_after_a_restore,
    "abandoned-state-rollback": conversion_beside_a_leftover,
    "abandoned-state-adapter": adapter_refuses_another_state_file,
    "other-disk-rehearsal": rehearsal_with_another_disk,
    "other-disk-backup": backup_of_one_disk,
    "no-placeholder-converted": partial(rollback_without_a_placeholder, False),
    "no-placeholder-born": partial(rollback_without_a_placeholder, True),
    "damaged-state-import-from": partial(damaged_state, "import-from", routes.adapter),
    "damaged-state-import-redb": partial(damaged_state, "import-redb", routes.adapter),
    "damaged-state-side-by-side": partial(damaged_state, "open", routes.side_by_side),
    "damaged-state-in-place": partial(damaged_state, "import-from", routes.in_place),
    "damaged-state-script": partial(damaged_state, "import-redb", routes.script),
    "merge-with-earlier-log": merge_with_an_earlier_log,
    "mixed-routes-restore": restore_over_an_import,
    "mixed-routes-split": import_after_a_split,
    "diverged-fastlog": adapter_refuses_a_diverged_fastlog,
    "state-of-original": adapter_refuses_the_state_of_the_original,
    "state-ahead": state_ahead_of_the_log,
    "state-without-bytes": adapter_refuses_a_state_without_bytes,
    "state-bak": copy_of_the_state_is_no_log,
    "state-copied": plain_open_refuses_a_copied_state,
    "state-outdated-groups": partial(merge_of_outdated_state, Shape(groups=True), routes.in_place),
    "state-outdated-raft-rs": partial(merge_of_outdated_state, Shape(library="raft-rs"), routes.in_place),
    "state-outdated-raft-rs-groups": partial(merge_of_outdated_state, Shape(library="raft-rs", groups=True), routes.in_place),
    "state-outdated-export": partial(merge_of_outdated_state, Shape(), routes.adapter),
    "state-outdated-raft-rs-export": partial(merge_of_outdated_state, Shape(library="raft-rs"), routes.adapter),
}
