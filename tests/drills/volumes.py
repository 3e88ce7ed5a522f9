"""Real file systems on images, whose power can be cut."""

import contextlib
import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

from servers.cluster import wait
from tools import Broken, Skipped


def check_volumes(kind: str) -> None:
    if os.geteuid() != 0:
        raise Skipped("it needs root")
    for program in (f"mkfs.{kind}", "xfs_io", "losetup"):
        if not shutil.which(program):
            raise Skipped(f"there is no {program} here")
    if subprocess.run(["losetup", "--find"], capture_output=True, check=False).returncode:
        raise Skipped("there is no free loop device")


class Volume:
    def __init__(self, image: Path, place: Path) -> None:
        self.image, self.place = image, place

    def attach(self) -> None:
        subprocess.run(["mount", "-o", "loop", self.image, self.place], capture_output=True, check=True)

    def detach(self) -> None:
        subprocess.run(["umount", self.place], check=True)

    def sync(self) -> None:
        subprocess.run(["sync", "-f", self.place], check=True)

    def cut_power(self, commits_journal: bool) -> None:
        """A commit of the journal makes names durable, but not the contents of new files."""
        subprocess.run(["xfs_io", "-x", "-c", "shutdown -f" if commits_journal else "shutdown", self.place], check=True)
        self.detach()
        # Another mount namespace may still hold the dead file system, and `mount` would then bring that one back.
        if not wait(lambda: not subprocess.check_output(["losetup", "--associated", self.image]), 120):
            raise Broken(f"{self.image} is still in use after its power was cut")
        self.attach()

    def fill(self) -> Path:
        """Returns the file that takes all free space."""
        filler = self.place / "filler"
        with open(filler, "wb") as opened:
            for step in (1 << 24, 1 << 18, 1 << 10):
                with contextlib.suppress(OSError):
                    while True:
                        os.posix_fallocate(opened.fileno(), filler.stat().st_size, step)
        return filler


@contextlib.contextmanager
def volume(kind: str, image: Path, place: Path) -> Iterator[Volume]:
    """Mounts a new file system at `place`."""
    check_volumes(kind)
    with open(image, "wb") as opened:
        opened.truncate(512 << 20)
    subprocess.run([f"mkfs.{kind}", "-q", *["-m0", "-b4096"] * (kind == "ext4"), image], check=True)
    place.mkdir(parents=True, exist_ok=True)
    mounted = Volume(image, place)
    try:
        mounted.attach()
    except subprocess.CalledProcessError as error:
        raise Skipped(f"{kind} cannot be mounted here") from error
    try:
        yield mounted
    finally:
        mounted.detach()
