"""What a cluster has been through. Each past founds the cluster, and leaves it running."""

import shutil
from collections.abc import Callable

from remedies import Operator
from scene import Scene
from servers.cluster import wait
from tools import Broken, raftlog, start_of


def plain(scene: Scene) -> None:
    scene.cluster.found()


def begin(scene: Scene) -> None:
    """Writes what must survive the past."""
    scene.cluster.found()
    scene.write_surely(30)
    assert all(map(scene.wait_for, scene.cluster.nodes))


def restarted(scene: Scene) -> None:
    begin(scene)
    scene.cluster.stop()
    assert scene.cluster.start_all(scene.cluster.nodes)


def restored(scene: Scene) -> None:
    begin(scene)
    scene.cluster.restore()


def upgraded(scene: Scene) -> None:
    come_from(scene, scene.cluster.older)


def downgraded(scene: Scene) -> None:
    come_from(scene, scene.cluster.newer)


def come_from(scene: Scene, source: str) -> None:
    target, scene.cluster.release = scene.cluster.release, source
    begin(scene)
    scene.cluster.change_release(target)


def recovered(scene: Scene) -> None:
    """Two voters of three were lost, and `recover` has brought the cluster back."""
    cluster = scene.cluster
    cluster.nodes, cluster.founders = [1, 2, 3], 3
    begin(scene)
    # Entries after the commit index on the disk may be given up, so none of these is counted.
    for _ in range(3):
        assert cluster.takes_writes(1)
    cluster.kill()
    for node in cluster.others(1):
        cluster.set_aside(node)
    Operator(scene).recover()
    lose_nothing(scene)
    for node in range(2, scene.shape.size + 1):
        join(scene, node)


def rebuilt(scene: Scene) -> None:
    """An only member of etcd has lost its log, and raftlog's remedy has made a new one from its store."""
    begin(scene)
    scene.cluster.stop()
    shutil.rmtree(scene.cluster.data(1) / "member/wal")
    Operator(scene).carry_out(start_of(raftlog(scene.stage, "verify", "n1"))["remedy"])
    lose_nothing(scene)


def lose_nothing(scene: Scene) -> None:
    if missing := scene.missing():
        raise Broken(f"rule 2: the remedy in its past loses {len(missing)} writes: {scene.cluster.last_words(1)}")


def join(scene: Scene, node: int) -> None:
    cluster = scene.cluster
    cluster.nodes = sorted({*cluster.nodes, node})
    cluster.add(node)
    assert cluster.has_started(node) and scene.wait_for(node), cluster.last_words(node)
    assert node in cluster.learners or wait(lambda: cluster.is_voter(node), 90)


def with_learner(scene: Scene) -> None:
    begin(scene)
    node = len(scene.cluster.nodes) + 1
    scene.cluster.learners.append(node)
    join(scene, node)


def learner(scene: Scene) -> None:
    """The node that gets the troubles is the learner."""
    begin(scene)
    scene.cluster.remove(1)
    scene.cluster.set_aside(1)
    scene.cluster.learners.append(1)
    join(scene, 1)


def removed(scene: Scene) -> None:
    cluster = scene.cluster
    begin(scene)
    node = len(cluster.nodes) + 1
    join(scene, node)
    scene.write_surely(10)
    cluster.remove(node)
    cluster.set_aside(node)
    cluster.nodes.remove(node)


def received(scene: Scene) -> None:
    """Node 1 was down for so long that its leader had to send it a snapshot."""
    cluster = scene.cluster
    cluster.is_trimmed = True
    begin(scene)
    cluster.kill(1)
    scene.write_surely(100)
    cluster.leave_behind(1)
    # In a young scene the received snapshot stays the newest.
    cluster.is_trimmed = scene.shape.is_trimmed
    scene.write_surely(1)
    assert cluster.start_all([1]) and scene.wait_for(1), cluster.last_words(1)
    assert cluster.has_received in cluster.output(1), "no snapshot was sent"


def aged(scene: Scene) -> None:
    """Dkron has run for long enough to take a snapshot by itself."""
    begin(scene)
    scene.cluster.age()


PASTS: dict[str, Callable[[Scene], None]] = {
    past.__name__.replace("_", "-"): past
    for past in [plain, restarted, restored, upgraded, downgraded, recovered, rebuilt, with_learner, learner, removed, received, aged]
}
