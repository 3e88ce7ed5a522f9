"""What can go wrong with node 1: which troubles a scene allows, how they are drawn, and how each is caused."""

import contextlib
import functools
import os
import random
import re
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from scene import Scene
from servers.cluster import wait
from tools import copy, used

PAGE = 4096
NOBODY = 65534
# So many bytes after its key, every store is in the middle of a value.
INSIDE_VALUE = 50
KEY = re.compile(rb"key\d{4}x(?!\.)")


@dataclass(frozen=True)
class Trouble:
    kind: str
    # Relative to the data directory. Empty if the trouble is not one of a file.
    file: str = ""

    def __str__(self) -> str:
        return f"{self.kind} {self.file}".strip()


@dataclass(frozen=True)
class Case:
    """What one drill does to a scene."""

    troubles: tuple[Trouble, ...] = ()
    # Whether somebody starts the node before anybody asks raftlog.
    is_tried: bool = False

    def __str__(self) -> str:
        return (" + ".join(map(str, self.troubles)) or "none") + ", tried" * self.is_tried

    def has(self, kind: str) -> bool:
        return any(it.kind == kind for it in self.troubles)


@functools.cache
def can_mount() -> bool:
    with tempfile.TemporaryDirectory() as place:
        is_mounted = subprocess.run(["mount", "-t", "tmpfs", "tmpfs", place], capture_output=True, check=False).returncode == 0
        return is_mounted and subprocess.run(["umount", place], check=False).returncode == 0


def can_run_as_nobody(scene: Scene) -> bool:
    program = shutil.which(scene.cluster.program, path=scene.cluster.environment()["PATH"])
    return os.geteuid() == 0 and subprocess.run(["test", "-x", program, "-a", "-x", scene.root], user=NOBODY, check=False).returncode == 0


def of_the_node(scene: Scene) -> list[Trouble]:
    kinds = ["lagging", "no-quorum"] * (not scene.is_alone) + ["full-disk"] * can_mount()
    kinds += ["expelled"] * bool(scene.cluster.was_removed and not scene.is_alone)
    found = [Trouble(kind) for kind in kinds]
    if (scene.whole / "saved.db").exists():
        found.append(Trouble("overwritten", "member/snap/db"))
    return found


def of_a_file(scene: Scene, name: str, may_change_owner: bool) -> list[Trouble]:
    path = scene.cluster.path(1)
    file, older = scene.whole / path / name, scene.older / path / name
    data = used(file)
    kinds = ["deleted"] + ["emptied", "cut", "zeroed"] * bool(data) + ["wrong-owner"] * (may_change_owner and bool(data))
    if older.exists() and used(older) != data:
        kinds.append("older")
    if name == scene.cluster.store and KEY.search(data):
        kinds.append("changed")
    if KEY.search(data) or "-encrypted/" in name and data:
        kinds.append("garbled")
    return [Trouble(kind, name) for kind in kinds if not (scene.is_alone and leaves_no_trace(scene, kind, file))]


def leaves_no_trace(scene: Scene, kind: str, file: Path) -> bool:
    """Nothing shows that the only copy of a log has lost whole records at its end."""
    server = scene.shape.server
    if server in ("dqlite", "lxd"):
        if file.name.startswith("open-"):
            return kind in ("older", "deleted", "emptied") and bool(used(file))
        return kind == "deleted" and file == max(file.parent.glob("0*-0*"), default=None)
    # A state database or a newer snapshot would show it.
    is_log = file.name.endswith(".wal") if server == "swarm" else file.name.endswith(("raft.db", ".log")) and server != "vault"
    return kind == "older" and is_log and not scene.shape.is_trimmed


def draw(scene: Scene, seed: int) -> list[Case]:
    """No trouble at all, and then every trouble of the scene once, in a random order. Some get a second one."""
    chance = random.Random(f"{seed} {scene.shape}")
    node = scene.whole / scene.cluster.path(1)
    may_change_owner = "wrong-owner" not in scene.cluster.spared and can_run_as_nobody(scene)
    weights = dict.fromkeys(of_the_node(scene), 8)
    for path in sorted(node.rglob("*")):
        name = str(path.relative_to(node))
        if path.is_file():
            # Large files decide more than small ones, so they come up earlier.
            weights |= dict.fromkeys(of_a_file(scene, name, may_change_owner), 4 if len(used(path)) > PAGE else 1)
        elif path.is_dir() and path.name.startswith("snap") and any(path.iterdir()):
            weights[Trouble("deleted", name)] = 4
    troubles = [it for it in weights if it.kind not in scene.cluster.spared]
    troubles.sort(key=lambda it: chance.expovariate(weights[it]))
    cases = [Case()]
    for first in troubles:
        second = chance.choices(troubles, [weights[it] for it in troubles])[0]
        is_pair = chance.random() < 0.3 and go_together(scene, first, second)
        both = sorted([first, second], key=lambda it: it.file) if is_pair else [first]
        cases.append(Case(tuple(both), chance.random() < 0.3 and first.kind not in ("no-quorum", "full-disk")))
    return cases


def go_together(scene: Scene, first: Trouble, second: Trouble) -> bool:
    kinds = {first.kind, second.kind}
    # The last node of a cluster is judged by `recover`, which wants it sound. Two older files can make an older node.
    # Only a whole log shows a changed value.
    if kinds & {"no-quorum", "lagging", "expelled", "changed"} or kinds == {"older"} and scene.is_alone:
        return False
    # Without etcd's store, nothing shows that an untrimmed log is older.
    is_traceless = scene.is_alone and not scene.shape.is_trimmed and scene.shape.server.startswith("etcd")
    if is_traceless and "older" in kinds and kinds & {"deleted", "emptied"}:
        return False
    if first.file and second.file:
        return not (first.file.startswith(second.file) or second.file.startswith(first.file))
    return first != second


def cause(scene: Scene, case: Case, seed: int) -> None:
    """Sets the stage with all troubles of the case but the full disk."""
    cluster = scene.cluster
    scene.set_stage(scene.whole)
    for trouble in case.troubles:
        damage(scene, trouble, random.Random(f"{seed} {scene.shape} {trouble}"))
    cluster.user = NOBODY if case.has("wrong-owner") else None
    cluster.hand_over(scene.stage)
    for trouble in case.troubles:
        if trouble.kind == "wrong-owner":
            os.chown(cluster.data(1) / trouble.file, 0, 0)
            os.chmod(cluster.data(1) / trouble.file, 0o600)


def damage(scene: Scene, trouble: Trouble, chance: random.Random, victim: int = 1) -> None:
    cluster = scene.cluster
    file = cluster.data(victim) / trouble.file
    match trouble.kind:
        case "no-quorum":
            for node in cluster.others(1):
                cluster.set_aside(node)
        case "lagging" | "older":
            delete(file)
            copy(scene.older / cluster.path(1) / trouble.file, file)
        case "overwritten":
            shutil.copyfile(scene.whole / "saved.db", file)
        case "deleted":
            delete(file)
        case "emptied":
            os.truncate(file, 0)
        case "cut":
            os.truncate(file, chance.randrange(len(used(file))))
        case "zeroed":
            data = used(file)
            at = chance.choice([at for at in range(0, len(data), PAGE) if any(data[at : at + PAGE])])
            overwrite(file, at, bytes(min(PAGE, file.stat().st_size - at)))
        case "garbled":
            garble(file, chance)
        case "changed":
            change_value(file, chance)
        case "expelled":
            expel(scene)


def change_value(file: Path, chance: random.Random) -> None:
    """Flips a bit in each copy of a value that is so new that even a trimmed log has its write."""
    data = used(file)
    key = chance.choice(sorted(set(KEY.findall(data)))[-5:])
    for found in KEY.finditer(data):
        # In a branch page, another key follows instead of a value.
        if found[0] == key and data[found.end()] < ord(" ") and any(data[found.end() : found.end() + 5]):
            at = found.end() + INSIDE_VALUE
            overwrite(file, at, bytes([data[at] ^ 1]))


def expel(scene: Scene) -> None:
    """Removes node 1 while it follows, so that it learns of that."""
    cluster = scene.cluster
    cluster.user = None
    assert cluster.start_all(cluster.others(1)) and cluster.takes_writes(2, 60)
    assert cluster.start_all([1]) and cluster.takes_writes(1)
    cluster.remove(1)
    assert wait(lambda: cluster.was_removed in cluster.output(1), 60), cluster.last_words(1)
    cluster.stop()


def garble(file: Path, chance: random.Random) -> None:
    """Spoils the byte before one key, in each copy of its record. That is the key's length or type, and 0xc1
    is too long for protobuf and no type of MessagePack. In an encrypted file any byte will do."""
    data = used(file)
    if keys := sorted(set(KEY.findall(data))):
        key = chance.choice(keys)
        for found in KEY.finditer(data):
            if found[0] == key and data[found.start() - 1] != ord("."):
                overwrite(file, found.start() - 1, b"\xc1")
    else:
        at = chance.randrange(len(data))
        overwrite(file, at, bytes([data[at] ^ 1]))


def overwrite(file: Path, at: int, data: bytes) -> None:
    with open(file, "r+b") as opened:
        opened.seek(at)
        opened.write(data)


def delete(path: Path) -> None:
    (shutil.rmtree if path.is_dir() else os.remove)(path)


@contextlib.contextmanager
def full_disk(scene: Scene) -> Iterator[None]:
    """Puts node 1 on a file system without a free block. Afterwards its files are back where there is room."""
    node, parked = scene.stage / "n1", scene.stage / "parked"
    node.rename(parked)
    node.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1g", "tmpfs", node], check=True)
    try:
        subprocess.run(["cp", "-a", "--sparse=always", f"{parked}/.", node], check=True)
        shutil.rmtree(parked)
        subprocess.run(["mount", "-o", f"remount,size={max(shutil.disk_usage(node).used, PAGE)}", node], check=True)
        yield
    finally:
        scene.cluster.kill()
        copy(node, parked)
        subprocess.run(["umount", "--lazy", node], check=True)
        node.rmdir()
        parked.rename(node)
