"""The rescue of a cluster in which one, two or all nodes are damaged."""

import itertools
import random
import re
import shutil
from dataclasses import dataclass

from follow_faults import looks_like_crash
from follow_operator import Violation
from follow_orders import NEW_ID, ClusterFollower, Orders
from follow_scene import ClusterScene, Damage
from remedies import BACKUP
from scene import Shape
from servers.cluster import wait
from tools import copy

LIBRARIES = ["openraft-redb", "openraft-fastlog", "raft-rs-redb", "raft-rs-fastlog"]
# Vault and Nomad take longest to start, and so get the fewest runs.
ROTATION = [*LIBRARIES, "consul", "etcd-3.4", "vault", *LIBRARIES, "consul", "etcd-3.4", "nomad", "consul"]
FAULTS = {"entry": 3, "tail": 2, "zeroed": 2, "cut": 3, "missing-log": 2, "state": 4}
PANIC = re.compile(r"^panic: |panicked at|Raft has stopped", re.MULTILINE)
FROM_STORE = re.compile(r"etcd[uc]tl snapshot restore .*? --data-dir NEW")
PATIENCE = 30


@dataclass(frozen=True)
class ClusterPlan:
    name: str
    shape: Shape
    # A moment of the scene, or `running` if only the damaged node stops.
    situation: str
    faults: dict[int, str]
    has_backup: bool

    def __str__(self) -> str:
        faults = ", ".join(f"n{node} {fault}" for node, fault in self.faults.items())
        return f"{self.name} {self.shape}: {self.situation}, {faults}, {'with' if self.has_backup else 'no'} backup"


def draw_cluster(number: int, seed: int) -> ClusterPlan:
    chance = random.Random(f"{seed} cluster {number}")
    server = ROTATION[number % len(ROTATION)]
    shape = Shape(server, 3, is_trimmed=chance.random() < 0.5)
    count = chance.choice([1, 1, 2, 2, 3] if server in LIBRARIES else [1, 2, 2, 2, 3, 3])
    situation = "running" if count == 1 and chance.random() < 0.7 else chance.choice(["level", "lagging", "lagging"])
    has_state = server in ("etcd-3.4", "vault") or shape.is_trimmed and server not in LIBRARIES
    weights = [weight if has_state or fault != "state" else 0 for fault, weight in FAULTS.items()]
    faults = chance.choices(list(FAULTS), weights, k=count)
    if chance.random() < 0.4:
        # A common cause does the same to each node.
        faults = faults[:1] * count
    nodes = sorted(chance.sample([1, 2, 3], count))
    return ClusterPlan(f"c{number}", shape, situation, dict(zip(nodes, faults, strict=True)), chance.random() < 0.5)


def lost_logs() -> list[ClusterPlan]:
    """Every node loses its log in the same way, so only the snapshots, the stores and an older backup are left."""
    servers = ["consul", "etcd-3.4", "nomad", "vault"]
    faults = ["missing-log", "empty-log", "blank-log", "first-pages"]
    plans = []
    for number, (server, fault, has_backup) in enumerate(itertools.product(servers, faults, [False, True]), 1):
        plans.append(ClusterPlan(f"a{number}", Shape(server, 3, is_trimmed=True), "lagging", dict.fromkeys([1, 2, 3], fault), has_backup))
    return plans


class ClusterRun:
    def __init__(self, scene: ClusterScene, plan: ClusterPlan, seed: int) -> None:
        self.scene = scene
        self.cluster = scene.cluster
        self.plan = plan
        self.moment = scene.moments["level" if plan.situation == "running" else plan.situation]
        scene.set_stage(self.moment.files)
        scene.acknowledged = self.moment.acknowledged
        self.damage = Damage(scene, random.Random(f"{seed} {plan}"))
        self.operator = ClusterFollower(scene, plan.has_backup)
        # The damaged nodes, and the backup.
        self.evidence = scene.root / "evidence"
        self.is_undetectable = False

    def play(self) -> str:
        """Returns the outcome if it passes, or raises a violation."""
        operator = self.operator
        provable = self.cause()
        orders = operator.prepare()
        if not orders.survivor and len(orders.first(self.cluster.nodes)) < 2:
            if not provable:
                return "beyond rescue"
            if operator.repeated:
                raise Violation("circle", f"no majority may start, and `{operator.repeated[0]}` comes up again with the same files")
            raise Violation("dead end", "no majority may start, and no step is left")
        try:
            self.start(orders)
        except AssertionError as error:
            raise Violation("dead end", f"the cluster refuses a step: {error}") from error
        finally:
            self.check_panics()
        outcome = self.check_writes(provable)
        if operator.refused:
            raise Violation("dead end", f"`{operator.refused[0]}` is printed, and then refused")
        return outcome

    def cause(self) -> list[str]:
        """Damages the nodes, and returns the writes that their files can still prove."""
        scene = self.scene
        shutil.rmtree(self.evidence, ignore_errors=True)
        (self.evidence / "stage").mkdir(parents=True)
        if self.plan.situation == "running":
            self.stop_follower(*self.plan.faults)
        for node, fault in self.plan.faults.items():
            self.operator.note(f"n{node}: {self.damage.cause(node, fault)}")
        self.is_undetectable = any(looks_like_crash(scene, self.moment.files, node) for node in self.plan.faults)
        for node in self.operator.stopped:
            copy(self.cluster.data(node), self.evidence / "stage")
        copy(scene.stage / BACKUP, self.evidence)
        end = self.damage.provable_end(self.moment, self.plan.has_backup)
        self.operator.note(f"the files prove the entries up to {end}")
        return [key for key in scene.acknowledged if max(scene.index_of[key], 1) <= end]

    def stop_follower(self, node: int) -> None:
        """The leader keeps running, and so remembers how far the log of this node has reached."""
        cluster = self.cluster
        others = cluster.others(node)
        assert cluster.start_all(others) and self.follows(others[0]), "the undamaged cluster has no leader"
        assert cluster.start_all([node]) and self.follows(node), cluster.last_words(node)
        cluster.kill(node)
        self.operator.stopped = [node]

    def follows(self, node: int) -> bool:
        """Whether a new write reaches the node, before any server exits."""
        cluster = self.cluster
        key = f"probe{next(cluster.probes)}"

        def has_exit() -> bool:
            return not all(map(cluster.is_alive, cluster.processes))

        def arrives() -> bool:
            return cluster.put(node, key) and wait(lambda: cluster.has(node, key), 1)

        return wait(lambda: has_exit() or arrives(), PATIENCE) and not has_exit()

    def require_following(self, nodes: list[int]) -> None:
        cluster = self.cluster
        cluster.have_started(nodes)
        for node in nodes:
            if not self.follows(node):
                failed = next((other for other in cluster.processes if not cluster.is_alive(other)), node)
                raise Violation("dead end", f"n{failed} does not work after the last step: {cluster.last_words(failed)}")

    def start(self, orders: Orders) -> None:
        cluster = self.cluster
        note = self.operator.note
        if orders.survivor:
            self.start_recovered(orders.survivor, orders)
            return
        for node in orders.emptied:
            note(f"n{node} is emptied")
            cluster.set_aside(node)
        for nodes in (orders.first(self.operator.stopped), sorted(orders.later - set(orders.rejoining))):
            for node in nodes:
                note(f"n{node} starts")
                cluster.start(node)
            self.require_following(nodes)
        for node, words in orders.rejoining.items():
            self.rejoin(node, words)

    def start_recovered(self, kept: int, orders: Orders) -> None:
        cluster = self.cluster
        self.operator.note(f"n{kept} starts alone")
        self.operator.done.append("alone")
        cluster.nodes = [kept]
        if from_store := FROM_STORE.search(orders.recovery):
            cluster.start_from_store(kept, from_store[0].replace("etcdutl", "etcdctl"))
        elif "--force-new-cluster" in orders.recovery:
            cluster.start_as_survivor(kept)
        else:
            cluster.start(kept)
        self.require_following([kept])
        self.operator.run_scripts(kept)
        for node, words in orders.rejoining.items():
            cluster.nodes.append(node)
            self.rejoin(node, words)

    def rejoin(self, node: int, words: str) -> None:
        """The node keeps the id in its configuration, unless the steps ask for a new id."""
        self.operator.done.append("rejoin")
        if NEW_ID.search(words):
            self.operator.note(f"n{node} is removed, and joins under a new id")
            self.cluster.replace(node)
        else:
            self.operator.note(f"n{node} rejoins with an empty directory")
            self.cluster.rejoin(node)
        self.require_following([node])

    def check_panics(self) -> None:
        for node in self.cluster.processes:
            if PANIC.search(self.cluster.output(node)):
                raise Violation("panic", f"n{node}: {self.cluster.last_words(node)}")

    def check_writes(self, provable: list[str]) -> str:
        outcome = "rescued"
        scene = self.scene
        announced = self.operator.lost
        for node in self.cluster.nodes:
            served = self.cluster.contents(node, scene.acknowledged)
            self.operator.note(f"n{node} serves {len(served)} of {len(scene.acknowledged)} writes")
            if needless := [scene.index_of[key] for key in provable if key not in served]:
                raise Violation("needless loss", f"n{node} lacks {len(needless)} writes in entries {min(needless)} to {max(needless)}, which the files prove")
            missing = [scene.index_of[key] for key in scene.acknowledged if key not in served]
            if silent := [index for index in missing if not any(first <= index <= last for first, last in announced)]:
                if not self.is_undetectable:
                    raise Violation("unannounced loss", f"entries {min(silent)} to {max(silent)} are lost, and {announced} were announced")
                outcome = "undetectable loss"
        return outcome
