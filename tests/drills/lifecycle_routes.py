"""The routes from redb to FastLog and back. None of them consents to a loss."""

import os
import subprocess
from collections.abc import Callable
from pathlib import Path

from lifecycle_node import Node, Outcome

REPOSITORY = Path(__file__).resolve().parents[2]
SCRIPTS = Path(os.environ.get("RAFTLOG_SCRIPTS", REPOSITORY / "packaging/scripts")).resolve()

Route = Callable[[Node], Outcome]


def migrate_arguments(node: Node) -> list[str | Path]:
    """Names every path, and leads away from the log that the node is on."""
    if node.on_fastlog:
        arguments = ["migrate", node.fastlog, node.log, "--to", "redb"]
    else:
        arguments = ["migrate", node.log, node.fastlog, "--to", "fastlog"]
    if node.shape.machine == "shared":
        arguments += ["--other-tables-from" if node.on_fastlog else "--other-tables-to", node.state]
    return arguments


def migrate_by_hints(node: Node, *arguments: str | Path) -> Outcome:
    outcome = node.shell.raftlog("migrate", *arguments)
    for _ in range(2):
        if not outcome.succeeded and (hint := outcome.hint("migrate")):
            outcome = node.shell.raftlog(*hint)
    return outcome


def side_by_side(node: Node) -> Outcome:
    """A rollback on this route writes onto the placeholder."""
    return node.shell.raftlog(*migrate_arguments(node))


def in_place(node: Node) -> Outcome:
    return node.shell.raftlog(*migrate_arguments(node), "--in-place")


def in_place_by_hints(node: Node) -> Outcome:
    """Gives as few paths as possible."""
    if node.on_fastlog:
        return migrate_by_hints(node, node.address, "--to", "redb", "--in-place")
    arguments = [] if node.shape.place == "default" else [node.fastlog]
    # raftlog cannot guess the name of a shard's state file.
    if node.shard and node.shape.machine == "shared":
        arguments += ["--other-tables-to", node.state]
    return migrate_by_hints(node, node.address, *arguments, "--to", "fastlog", "--in-place")


def script(node: Node) -> Outcome:
    settings = [f"DATA={node.directory}", f"LOG={node.log}", f"BACKUPS={node.shell.new_directory('backups/script')}"]
    script_reads_placeholder = node.on_fastlog and node.shape.mode != "open"
    if node.shape.place != "default" and not script_reads_placeholder:
        settings.append(f"NEW_LOG={node.fastlog}")
    if node.shape.machine == "shared":
        settings.append(f"STATE={node.state}")
    # The application has `export_to`, and a log that was never purged does not show its purge mark.
    settings.append("ROLLBACK_BY_EXPORT=yes")
    return node.shell.run("env", *settings, "sh", SCRIPTS / ("to-redb.sh" if node.on_fastlog else "to-fastlog.sh"))


def runbook(node: Node) -> Outcome:
    printing = ["raftlog", "runbook", "redb-to-fastlog", "--nodes", f"n1={node.directory.resolve()}"]
    Path("runbook.sh").write_bytes(subprocess.run(printing, capture_output=True, check=True).stdout)
    backups = node.shell.new_directory("backups/runbook").resolve()
    settings = [f"LOG={node.log.name}", f"NEW_LOG={node.fastlog.name}", f"BACKUPS={backups}", "STOP=true", "START=true"]
    if node.shape.machine == "shared":
        settings.append(f"STATE={node.state.name}")
    steps = ["back"] if node.on_fastlog else ["freeze", "compare", "backup", "convert", "switch"]
    return node.shell.run("env", *settings, "sh", "runbook.sh", *steps)


def adapter_command(node: Node) -> list[str]:
    return node.command("export-to" if node.on_fastlog else node.shape.mode)


def adapter(node: Node) -> Outcome:
    return node.shell.run(*adapter_command(node))


def routes_of(node: Node) -> list[Route]:
    routes = [side_by_side, in_place, in_place_by_hints, script]
    # The paths of a runbook are inside the data directory.
    if node.shape.place != "other-disk":
        routes.append(runbook)
    if node.on_fastlog or node.shape.mode != "open":
        routes.append(adapter)
    return routes


def take(route: Route, node: Node) -> bool:
    """Deploys the other binary if the route succeeds."""
    outcome = route(node)
    # An application without an import does not start beside its redb file.
    if outcome.succeeded and node.shape.mode == "open" and route is side_by_side and (step := outcome.hint("--in-place")):
        outcome = node.shell.raftlog(*step)
    succeeded = outcome.succeeded
    direction = "to redb" if node.on_fastlog else "to FastLog"
    node.shell.counts[f"{direction}, {route.__name__}: {'done' if succeeded else 'refused'}"] += 1
    if succeeded:
        node.on_fastlog = not node.on_fastlog
    return succeeded


def move_leftovers_away(node: Node) -> bool:
    """Removes what an earlier conversion has left in a node on redb. Returns whether there was anything."""
    paths = [node.fastlog, node.state] if node.shape.machine == "shared" else [node.fastlog]
    leftovers = [path for path in paths if path.exists()]
    for path in leftovers:
        node.shell.move(path, node.shell.new_directory("backups/leftover") / path.name)
    return bool(leftovers)


def put_imported_store_back(node: Node) -> bool:
    """Undoes the last `discard --move-to` of an imported store. Returns whether there was one."""
    stores = sorted(Path("backups").glob(f"discarded*/**/{node.log.name}.imported*"), key=os.path.getmtime)
    if not stores or (node.directory / stores[-1].name).exists():
        return False
    node.shell.move(stores[-1], node.directory / stores[-1].name)
    return True
