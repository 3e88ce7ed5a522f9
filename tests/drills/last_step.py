"""Runs the printed step that puts a result in place, as operators do: late, twice, elsewhere, or on a full disk.

Each of these drills lost acknowledged writes while that step was a line of shell commands.
"""

import shlex
import shutil
import subprocess
import sys
from pathlib import Path

from interruption import RENAMES, calls_of, kill_before
from rescue import Rescue, main
from servers.cluster import wait
from tools import (
    Broken,
    Skipped,
    apply_command,
    commands_of,
    copy,
    digests,
    is_unfinished,
    start_of,
    used,
)
from troubles import PAGE

SUCCESS, LOCKED, REFUSED = (0, 3), 11, 12


def log_of(rescue: Rescue) -> Path:
    """The file with the newest entries of node 1."""
    top = Path(rescue.flags[1]) if rescue.flags else rescue.data
    return max(it for pattern in ("raft.db", "*.wal") for it in top.rglob(pattern) if ".raftlog" not in it.parts)


def overwrite(file: Path, offset: int, data: bytes) -> None:
    with open(file, "r+b") as opened:
        opened.seek(offset)
        opened.write(data)


def flip(file: Path, offset: int, bit: int) -> None:
    overwrite(file, offset, bytes([used(file)[offset] ^ bit]))


def offsets(file: Path, text: bytes) -> list[int]:
    contents = used(file)
    return [at for at in range(len(contents)) if contents.startswith(text, at)]


def repaired(rescue: Rescue) -> dict:
    """Flips one bit that a checksum can correct, and repairs the log into `result`."""
    log = log_of(rescue)
    if log.suffix == ".wal":
        flip(log, offsets(log, b"key0040x")[0], 4)
    else:
        metas = {int.from_bytes(used(log)[at + 64 : at + 72], "little"): at for at in (0, PAGE)}
        flip(log, metas[max(metas)] + 41, 4)
    return rescue.ask("repair", "--out", "result")


def rebuilt(rescue: Rescue) -> dict:
    """Zeroes an early entry, and rebuilds the node into `result` with the help of the backup."""
    log, end = log_of(rescue), rescue.ask("inspect")["result"]["groups"][0]["last_index"] + 1
    size = 512 if log.suffix == ".wal" else PAGE
    for at in offsets(log, b"key0005x"):
        overwrite(log, at - at % size, bytes(size))
    return rescue.ask("rewind", "--before", str(end), "--base", "../old.tar.zst", "--out", "result")


def skipped(rescue: Rescue) -> dict:
    """Rewinds the node into `result` without its last write."""
    index = rescue.index_of(rescue.acknowledged[-1])
    return rescue.ask("rewind", "--skip", str(index), "--base", "../old.tar.zst", "--out", "result")


def remedy_commands(rescue: Rescue) -> list[str]:
    report = rescue.ask("verify")
    remedy = next(filter(None, [start_of(report).get("remedy"), *(it.get("remedy") for it in report["findings"])]))
    return [it["command"] for it in remedy["steps"] if it["command"]]


def expect_exit(rescue: Rescue, command: str, codes: tuple[int, ...], directory: Path | None = None) -> None:
    if (code := rescue.paste([command], directory)[0]) not in codes:
        raise Broken(f"`{command}` exits with {code}")


def run_again(rescue: Rescue) -> None:
    """The service manager starts the damaged node. What that start loses is not the fault of the step."""
    rescue.start()
    rescue.acknowledged = rescue.served()
    rescue.write(30)


def stale(rescue: Rescue) -> None:
    rescue.live()
    command = apply_command(repaired(rescue))
    run_again(rescue)
    rescue.cluster.stop()
    expect_exit(rescue, command, (REFUSED,))
    rescue.expect(rescue.acknowledged)


def stale_in_cluster(rescue: Rescue) -> None:
    """Only nodes 1 and 2 have the later writes. Then nodes 1 and 3 elect a leader."""
    cluster = rescue.cluster
    cluster.found()
    rescue.write(40)
    assert wait(lambda: all(cluster.has(it, rescue.acknowledged[-1]) for it in cluster.nodes), 60)
    cluster.kill()
    command = apply_command(repaired(rescue))
    assert cluster.start_all([1, 2])
    rescue.write(30)
    cluster.kill()
    expect_exit(rescue, command, (REFUSED,))
    assert cluster.start_all([1, 3]) and cluster.takes_writes(1, 60)
    cluster.kill()
    rescue.expect(rescue.acknowledged)


def stale_move_back(rescue: Rescue) -> None:
    rescue.live()
    log_of(rescue).rename(log_of(rescue).with_suffix(".db.bak"))
    commands = remedy_commands(rescue)
    run_again(rescue)
    rescue.cluster.stop()
    rescue.paste(commands)
    rescue.expect(rescue.acknowledged)


def running(rescue: Rescue) -> None:
    rescue.live()
    command = apply_command(repaired(rescue))
    run_again(rescue)
    expect_exit(rescue, command, (LOCKED,))
    rescue.write(30)
    rescue.cluster.stop()
    rescue.expect(rescue.acknowledged)


def other_directory(rescue: Rescue) -> None:
    rescue.live()
    expect_exit(rescue, apply_command(repaired(rescue)), SUCCESS, rescue.root)
    rescue.expect(rescue.acknowledged)


def twice(rescue: Rescue) -> None:
    """The third time, the operator has discarded the old files and removed the result."""
    rescue.live()
    command = apply_command(repaired(rescue))
    expect_exit(rescue, command, SUCCESS)
    files = digests(rescue.data)
    expect_exit(rescue, command, SUCCESS)
    rescue.ask("discard", "--allow-loss")
    (rescue.stage / "result").unlink()
    expect_exit(rescue, command, (REFUSED,))
    if digests(rescue.data) != files:
        raise Broken("a repetition has changed the node")
    rescue.expect(rescue.acknowledged)


def power_cut(rescue: Rescue) -> None:
    """The data directory is a mount point, so the result is on another file system."""
    disk = rescue.mount(rescue.data)
    rescue.live()
    command = apply_command(rebuilt(rescue))
    disk.sync()
    expect_exit(rescue, command, SUCCESS)
    disk.cut_power(commits_journal=True)
    rescue.expect(rescue.acknowledged)


def interrupted(rescue: Rescue) -> None:
    rescue.live()
    command = apply_command(skipped(rescue))
    copy(rescue.data, rescue.root / "before")
    calls = calls_of(shlex.split(command), rescue.stage, RENAMES)
    shutil.rmtree(rescue.data)
    copy(rescue.root / "before", rescue.data)
    kill_before(calls[len(calls) // 2], shlex.split(command), rescue.stage)
    if not is_unfinished(rescue.ask("verify")):
        raise Broken("verify does not report the unfinished change")
    expect_exit(rescue, command, SUCCESS)
    rescue.expect(rescue.acknowledged[:-1])


def full_disk(rescue: Rescue) -> None:
    disk = rescue.mount(rescue.data)
    rescue.live()
    command, files = apply_command(skipped(rescue)), digests(rescue.data)
    filler = disk.fill()
    [code] = rescue.paste([command])
    filler.unlink()
    if code in SUCCESS or digests(rescue.data) != files:
        raise Broken(f"the step exits with {code} on a full disk, or changes the node")
    expect_exit(rescue, command, SUCCESS)
    rescue.expect(rescue.acknowledged[:-1])


def one_line(rescue: Rescue) -> None:
    """One command replaces both the log and the store, although they are in two directories."""
    rescue.live()
    (rescue.data / "member/snap/db").unlink()
    expect_exit(rescue, apply_command(rebuilt(rescue)), SUCCESS)
    rescue.expect(rescue.acknowledged)


def keeps_flags(rescue: Rescue) -> None:
    rescue.live()
    commands = commands_of(repaired(rescue))
    if any(code not in SUCCESS for code in rescue.paste(commands)) or not all("--wal-dir" in it for it in commands):
        raise Broken(f"a command fails or lacks the flag: {commands}")
    rescue.expect(rescue.acknowledged)


def mounted_log(rescue: Rescue) -> None:
    rescue.live()
    folder = log_of(rescue).parent
    folder.rename(rescue.root / "log")
    disk = rescue.mount(folder)
    copy(f"{rescue.root}/log/.", folder)
    expect_exit(rescue, apply_command(skipped(rescue)), SUCCESS)
    # A reboot mounts the disk at its usual place.
    disk.detach()
    disk.attach()
    rescue.expect(rescue.acknowledged[:-1])


def linked_log(rescue: Rescue) -> None:
    rescue.live()
    folder = log_of(rescue).parent
    folder.symlink_to(folder.rename(rescue.root / "log"))
    expect_exit(rescue, apply_command(skipped(rescue)), SUCCESS)
    if not folder.is_symlink():
        raise Broken("the log has left its disk")
    rescue.expect(rescue.acknowledged[:-1])


def broken_entry(rescue: Rescue) -> None:
    """The key of a request that the backup has gets the wrong msgpack type."""
    rescue.live()
    for at in offsets(log_of(rescue), b"\xa8key0010x"):
        flip(log_of(rescue), at, 0x10)
    rescue.paste([it.replace("BACKUP", "../old.tar.zst") for it in remedy_commands(rescue)])
    rescue.expect(rescue.acknowledged)


def no_shell(rescue: Rescue) -> None:
    rescue.live()
    commands, files = commands_of(repaired(rescue)), digests(rescue.data)
    for program, *arguments in map(shlex.split, commands):
        done = subprocess.run([shutil.which(program), *arguments], env={"PATH": "/nonexistent"}, cwd=rescue.stage, capture_output=True, check=False)
        if program != "raftlog" or done.returncode not in SUCCESS:
            raise Broken(f"{program} {arguments} does not work without a shell")
    if digests(rescue.data) == files:
        raise Broken("the node has not got the result")
    rescue.expect(rescue.acknowledged)


def check_other_user(rescue: Rescue) -> None:
    if rescue.cluster.user is None:
        raise Skipped("the server cannot run as another user")


def lost_node_id(rescue: Rescue) -> None:
    check_other_user(rescue)
    rescue.live()
    next(rescue.data.rglob("node-id")).unlink()
    rescue.paste(remedy_commands(rescue))
    rescue.expect(rescue.acknowledged)


def copy_of_backup(rescue: Rescue) -> None:
    check_other_user(rescue)
    rescue.live()
    index = rescue.index_of(rescue.acknowledged[-1])
    rescue.ask("backup", "../now.tar.zst")
    shutil.rmtree(rescue.data)
    expect_exit(rescue, f"raftlog rewind ../now.tar.zst --before {index} --out {rescue.cluster.path(1)}", SUCCESS)
    rescue.expect(rescue.acknowledged[:-1])


ON_CONSUL = [stale, stale_move_back, running, other_directory, power_cut, interrupted, full_disk, linked_log, broken_entry, no_shell, copy_of_backup]
DRILLS = [
    (function.__name__, server, size, function)
    for server, size, functions in [
        ("consul", 3, [stale_in_cluster]),
        ("consul", 1, ON_CONSUL),
        ("nomad", 1, [twice, lost_node_id]),
        ("etcd-3.4", 1, [mounted_log, interrupted]),
        ("etcd-3.4+wal-dir", 1, [one_line, keeps_flags]),
    ]
    for function in functions
]

if __name__ == "__main__":
    sys.exit(main(__doc__, DRILLS, 28000))
