"""Fixed faults of a sole voter with a complete log, after which the files still prove known writes."""

import os

from follow_faults import newest_log_file, spoil, zero_write
from follow_node import Plan, Run
from follow_operator import Violation
from follow_scene import salvageable
from scene import Scene, Shape
from undo_clients import client_of

LATER_BACKUP = "../evidence/later.tar.gz"
META_PAGES_BYTES = 8192
CASES = [
    ("consul", "older-log"),
    ("openraft-redb", "older-log"),
    ("raft-rs-fastlog", "older-log"),
    ("consul", "hole"),
    ("etcd-3.4", "store"),
    ("etcd-3.4", "store-and-hole"),
    ("vault", "store"),
    ("etcd-3.4", "hole"),
]


class SolePlan(Plan):
    def __str__(self) -> str:
        return f"s{self.number} {self.shape}: {self.fault}"


SOLE_PLANS = [SolePlan(number, Shape(server, 1), fault, has_backup=False) for number, (server, fault) in enumerate(CASES, 1)]


class SoleRun(Run):
    def __init__(self, scene: Scene, plan: Plan, seed: int) -> None:
        super().__init__(scene, plan, seed)
        self.provable = scene.acknowledged
        # The values of early keys that were changed again after the hole. A deleted key has None.
        self.changed: dict[str, str | None] = {}

    def cause(self, fault: str) -> None:
        scene = self.scene
        operator = self.operator
        data = self.cluster.data(1)
        if fault == "older-log":
            operator.run(f"raftlog backup {self.path} {LATER_BACKUP}")
            operator.base = LATER_BACKUP
            operator.note(spoil(scene, "older", data / self.cluster.log, self.chance))
        if fault in ("hole", "store-and-hole"):
            self.change_early_keys()
            operator.note(zero_write(newest_log_file(scene), self.chance.choice(scene.acknowledged[40:80])))
            intact = salvageable(scene, 1)
            self.provable = [key for key in scene.acknowledged if scene.index_of[key] in intact and key not in self.changed]
        if fault == "store":
            operator.note(spoil(scene, "cut", data / self.cluster.store, self.chance))
        if fault == "store-and-hole":
            # A store that has lost only unused pages would become the new member instead.
            os.truncate(data / self.cluster.store, META_PAGES_BYTES)

    def change_early_keys(self) -> None:
        cluster = self.cluster
        deleted, replaced, recreated = self.scene.acknowledged[:3]
        assert cluster.start_all([1]) and cluster.takes_writes(1), "the undamaged node does not start"
        for key, value in [(deleted, None), (replaced, "new"), (recreated, None), (recreated, "again")]:
            client_of(cluster, 1).change(key, value)
            self.changed[key] = value
            self.operator.lost.append((self.scene.index_of[key],) * 2)
        cluster.kill()

    def judge_surrender(self) -> str:
        raise Violation("dead end", f"a backup is required, but the files prove {len(self.provable)} writes")

    def judge_rescue(self) -> str:
        served = self.cluster.contents(1, self.provable)
        if len(served) < len(self.provable):
            raise Violation("needless loss", f"the node serves {len(served)} of the {len(self.provable)} writes that the files prove")
        values = client_of(self.cluster, 1).state() if self.changed else {}
        if wrong := [key for key, value in self.changed.items() if values.get(key) != value]:
            raise Violation("needless loss", f"the changes of {wrong} after the hole are lost")
        return super().judge_rescue()
