"""Faults of the file that has the state machine of a node on FastLog."""

from lifecycle_node import FALSE_OK, Node, Violation

FAULTS = ["deleted", "truncated", "outdated"]


def require_alarms(node: Node, fault: str) -> None:
    shell = node.shell
    archive = shell.new_directory("backups/damaged") / "node.tar"
    for arguments in (["verify", node.address], ["backup", node.directory, archive], ["verify", archive]):
        if shell.raftlog(*arguments).code == 0:
            raise Violation(FALSE_OK, f"the state file is {fault}, but `{arguments[0]} {arguments[1]}` exits with 0")
    # The folder `new` has the result of a change that was reverted.
    old_stores = [path for path in node.files() if node.log.name in path.name and path.parent.name != "new"]
    shell.raftlog("discard", node.address)
    for path in old_stores:
        if not path.exists():
            raise Violation(FALSE_OK, f"the state file is {fault}, but discard has removed {path}")


def damage_and_put_back(node: Node, fault: str) -> None:
    # After a conversion side by side, the old log is a complete node until the application has run.
    if node.has_redb_log() or not node.state.exists():
        node.work(purge=True)
    content = node.state.read_bytes()
    if fault == "outdated":
        node.work(10, purge=True)
    intact = node.shell.new_directory("backups/intact") / node.state.name
    node.shell.move(node.state, intact)
    if fault != "deleted":
        node.state.write_bytes(content[:10_000] if fault == "truncated" else content)
    node.shell.note(f"{node.state} is now {fault}")
    # The application can rebuild its state from a log that was never purged.
    if node.problem():
        node.shell.counts[f"state file {fault}"] += 1
        require_alarms(node, fault)
    node.shell.move(intact, node.state)
