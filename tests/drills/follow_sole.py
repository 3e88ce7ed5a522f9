"""Fixed faults of a sole voter with a complete log, after which the files still prove known writes."""

from follow_faults import newest_log_file, spoil, zero_write
from follow_node import Plan, Run
from follow_operator import Violation
from follow_scene import salvageable
from scene import Scene, Shape

LATER_BACKUP = "../evidence/later.tar.gz"
CASES = [
    ("consul", "older-log"),
    ("openraft-redb", "older-log"),
    ("raft-rs-fastlog", "older-log"),
    ("consul", "hole"),
    ("etcd-3.4", "store"),
    ("etcd-3.4", "store-and-hole"),
    ("vault", "store"),
]


class SolePlan(Plan):
    def __str__(self) -> str:
        return f"s{self.number} {self.shape}: {self.fault}"


SOLE_PLANS = [SolePlan(number, Shape(server, 1), fault, has_backup=False) for number, (server, fault) in enumerate(CASES, 1)]


class SoleRun(Run):
    def __init__(self, scene: Scene, plan: Plan, seed: int) -> None:
        super().__init__(scene, plan, seed)
        self.provable = scene.acknowledged

    def cause(self, fault: str) -> None:
        scene = self.scene
        operator = self.operator
        data = self.cluster.data(1)
        if fault == "older-log":
            operator.run(f"raftlog backup {self.path} {LATER_BACKUP}")
            operator.base = LATER_BACKUP
            operator.note(spoil(scene, "older", data / self.cluster.log, self.chance))
        if fault in ("hole", "store-and-hole"):
            operator.note(zero_write(newest_log_file(scene), self.chance.choice(scene.acknowledged[40:80])))
            intact = salvageable(scene, 1)
            self.provable = [key for key in scene.acknowledged if scene.index_of[key] in intact]
        if fault in ("store", "store-and-hole"):
            operator.note(spoil(scene, "cut", data / self.cluster.store, self.chance))

    def judge_surrender(self) -> str:
        raise Violation("dead end", f"a backup is required, but the files prove {len(self.provable)} writes")

    def judge_rescue(self) -> str:
        served = self.cluster.contents(1, self.provable)
        if len(served) < len(self.provable):
            raise Violation("needless loss", f"the node serves {len(served)} of the {len(self.provable)} writes that the files prove")
        return super().judge_rescue()
