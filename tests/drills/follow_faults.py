"""The damage that `follow.py` does to the files of a node."""

import random
import signal
from pathlib import Path

from scene import Scene
from tools import copy, raftlog, used
from troubles import PAGE, Trouble, damage, delete, overwrite

SECTOR = 512
APPENDED = (".wal", ".seg")


def files_in(path: Path) -> list[Path]:
    return [it for it in [path, *sorted(path.rglob("*"))] if it.is_file() and used(it)]


def newest_log_file(scene: Scene, node: int = 1) -> Path:
    log = scene.cluster.data(node) / scene.cluster.log
    return log if log.is_file() else max(it for it in files_in(log) if it.suffix in APPENDED)


def state_files(scene: Scene, node: int) -> list[Path]:
    """The snapshots and the store. raftlog cannot read the state file of the examples."""
    data = scene.cluster.data(node)
    return [file for file in files_in(data) if file == data / scene.cluster.store or file.suffix == ".snap" or file.parent.parent.name == "snapshots"]


def any_file(scene: Scene, chance: random.Random) -> Path:
    """A file of the log, a snapshot or the store."""
    state = state_files(scene, 1)
    return chance.choice(state if chance.random() < 0.35 and state else files_in(scene.cluster.data(1) / scene.cluster.log))


def spoil(scene: Scene, kind: str, file: Path, chance: random.Random, node: int = 1) -> str:
    """Damages a file or folder, and describes the damage."""
    trouble = Trouble(kind, str(file.relative_to(scene.cluster.data(node))))
    before = used(file) if kind == "zeroed" else b""
    damage(scene, trouble, chance, node)
    if kind == "zeroed":
        return f"{trouble} at {differences(before, used(file), PAGE)[0]} of {len(before)}"
    return f"{trouble} to {file.stat().st_size}" if kind == "cut" else str(trouble)


def zero_needed_page(scene: Scene, chance: random.Random) -> str:
    """Prefers a page without which `repair` refuses, because many pages are free or covered by a snapshot."""
    for _ in range(8):
        description = spoil(scene, "zeroed", newest_log_file(scene), chance)
        if raftlog(scene.stage, "repair", scene.cluster.path(1), "--in-place")["exit_name"] == "refused":
            return description
        scene.set_stage(scene.whole)
    return spoil(scene, "zeroed", newest_log_file(scene), chance)


def zero_write(file: Path, key: str) -> str:
    """Zeroes each page that has this write, because a database keeps old copies in its free pages."""
    data = used(file)
    pages = [at for at in range(0, len(data), PAGE) if key.encode() in data[at : at + PAGE + len(key) - 1]]
    for at in pages:
        overwrite(file, at, bytes(min(PAGE, len(data) - at)))
    return f"zeroed {key} in {file.name}, at {pages}"


def block(data: bytes, at: int, size: int) -> bytes:
    return data[at : at + size].ljust(size, b"\0")


def differences(old: bytes, new: bytes, size: int) -> list[int]:
    """The offsets of the blocks that differ."""
    return [at for at in range(0, max(len(old), len(new)), size) if block(old, at, size) != block(new, at, size)]


def tear(scene: Scene, chance: random.Random) -> str:
    """Leaves node 1 with a part of one more write, which does not count as acknowledged."""
    cluster, before = scene.cluster, scene.stage / "before"
    assert cluster.start_all(cluster.nodes) and cluster.takes_writes(1, 60), cluster.last_words(1)
    cluster.signal(signal.SIGSTOP)
    copy(cluster.data(1), before)
    cluster.signal(signal.SIGCONT)
    assert cluster.takes_writes(1), cluster.last_words(1)
    cluster.kill()
    file = newest_log_file(scene)
    name = file.relative_to(cluster.data(1))
    old, new = used(before / name), used(file)
    file.replace(before / name)
    delete(cluster.data(1))
    before.rename(cluster.data(1))
    if file.suffix in APPENDED:
        size, unwritten = SECTOR, differences(old, new, SECTOR)[-1:]
    else:
        # redb writes its header together with the pages. BoltDB writes a meta page only after a sync.
        metas = [] if file.suffix == ".redb" else [0, PAGE]
        pages = [at for at in differences(old, new, PAGE) if at]
        size, unwritten = PAGE, metas + chance.sample(pages, min(1, len(pages)))
    for at in unwritten:
        overwrite(file, at, block(old, at, size))
    return f"torn {name}: the blocks at {unwritten} were not written"


def looks_like_crash(scene: Scene, undamaged: Path, node: int) -> bool:
    """Whether the log has only lost its end to zeros, as it can when the power fails before a sync."""
    whole = undamaged / scene.cluster.path(node)
    for original in files_in(whole / scene.cluster.log):
        file = scene.cluster.data(node) / original.relative_to(whole)
        if file.suffix in APPENDED and file.exists() and file.stat().st_size == original.stat().st_size:
            old, new = used(original), used(file)
            if old != new and old.startswith(new):
                return True
    return False
