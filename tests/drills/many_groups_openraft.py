"""Loses nodes of a sharded service on openraft, restores it from live backups, or converts it under load, and
follows the printed steps. The application in tests/helpers/shardkv judges."""

import copy
import json
import os
import random
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

from application import Failed, confirmed, run_seeds
from shardkv import NODES, Shardkv

SCRIPTS = Path(__file__).resolve().parents[2] / "packaging/scripts"
AT_RISK = 1
WARNING = 3
REFUSED = 12


def directories(nodes: tuple[int, ...] | list[int]) -> str:
    return " ".join(f"n{node}" for node in nodes)


def nodes_named_in(text: str) -> list[int]:
    return [int(number) for number in re.findall(r"\bn(\d)\b", text)]


def age(cluster: Shardkv, engine: str) -> None:
    """Lets every shard purge its members, and then converts the cluster if it is to run on FastLog."""
    for shard in cluster.shards:
        cluster.fill(shard, 26)
    cluster.judge()
    if engine == "FastLog":
        cluster.stop(*NODES)
        cluster.start_all(*NODES, log="import")
        cluster.judge()


def fill_in(template: str, cluster: Shardkv) -> str:
    """The operator knows the members from the placement driver."""

    def members(section: re.Match) -> str:
        shard = cluster.shards[int(section[2])]
        return f"{section[1]}voters = {shard.voters}\nlearners = {shard.learners}"

    with_ids = re.sub(r'^"n(\d)" = ""', r'"n\1" = \1', template, flags=re.MULTILINE)
    return re.sub(r'(\[groups."(\d+)"\]\n#.*\n)voters = \[\]\nlearners = \[\]', members, with_ids)


def printed_commands(report: dict, flag: str) -> list[str]:
    return [step["command"] for step in report.get("next", []) if flag in (step["command"] or "")]


def plan_recovery(cluster: Shardkv, survivors: list[int]) -> dict:
    """Runs `recover`, and gives it what it asks for."""
    codes = (0, WARNING, REFUSED)
    report = cluster.raftlog(f"recover {directories(survivors)}", codes)
    for command in printed_commands(report, "--voters COUNT"):
        report = json.loads(cluster.run(command.replace("COUNT", "3").split(), codes))
    for command in printed_commands(report, "--members-template"):
        cluster.run(["sh", "-c", command])
        file = cluster.root / "members.toml"
        file.write_text(fill_in(file.read_text(), cluster))
        [again] = printed_commands(report, "--members-file")
        report = json.loads(cluster.run(again.split(), codes))
    return report


def lose(cluster: Shardkv, lost: list[int]) -> str | None:
    """Follows the plan of `recover` for the other nodes. Returns the message if there is none."""
    cluster.settle()
    cluster.kill(*cluster.running)
    survivors = [node for node in NODES if node not in lost]
    for node in lost:
        shutil.rmtree(cluster.root / f"n{node}")
    report = plan_recovery(cluster, survivors)
    if report["error"]:
        return report["error"]["message"]

    stored = {node: cluster.stored(node) for node in survivors}
    surviving = json.dumps(stored)
    for shard in cluster.shards.values():
        shard.acknowledged = [key for key in shard.acknowledged if key in surviving]
    for step in report["result"]["steps"]:
        if "delete any removed replicas" in step:
            for node in cluster.running:
                for number in cluster.replicas_on(node):
                    if node not in cluster.shards[number].replicas():
                        cluster.on(node, number, "remove")
        elif "start the empty nodes" in step:
            for node in lost:
                start_empty(cluster, node, stored)
        elif re.match(r"start only|then start", step):
            cluster.start_all(*nodes_named_in(step))
            cluster.settle()
    cluster.judge()
    return None


def start_empty(cluster: Shardkv, node: int, stored: dict[int, dict[int, dict]]) -> None:
    """The node creates an empty replica for each group that would contact it, even through a removed replica."""
    cluster.start(node)
    contacting = {number for number, shard in cluster.shards.items() if node in shard.replicas()}
    for survivor, replicas in stored.items():
        for number in cluster.replicas_on(survivor):
            if f'"10.0.0.{node}:' in json.dumps(replicas.get(number)):
                contacting.add(number)
    for number in contacting:
        cluster.on(node, number, "create")
    cluster.settle()


def learner(cluster: Shardkv, engine: str) -> str:
    """Shard 1 has the voters 1, 4 and 5, and the learner 2. The nodes 4 and 5 are lost."""
    cluster.start_all(*NODES)
    for voters in [1, 4, 5], [1, 2, 3], [2, 3, 4], [1, 3, 5]:
        cluster.create(voters, 1)
    cluster.add_learner(1, 2)
    age(cluster, engine)
    lagging = cluster.draw.choice((1, 1, 2))
    cluster.kill(lagging)
    cluster.fill(1, 5)
    refusal = lose(cluster, [4, 5])
    if lagging == 1 and not re.search(r"in group 1, no voter has the most recent log", refusal or ""):
        raise Failed(f"only the learner has five writes, but recover says: {refusal}")
    if refusal and "no plan is safe for all groups" not in refusal:
        raise Failed(f"recover has refused: {refusal}")
    return f"the {'voter' if lagging == 1 else 'learner'} lags, {'refused' if refusal else 'recovered'}"


def removed_replica(cluster: Shardkv, engine: str) -> str:
    """Node 5 is down, so its replica of shard 1 moves to node 2. Then the other two voters are lost."""
    cluster.start_all(*NODES)
    for voters in [1, 3, 5], [1, 2, 4], [2, 4, 5], [3, 4, 5]:
        cluster.create(voters, 1)
    age(cluster, engine)
    cluster.kill(5)
    cluster.move(1, 5, 2)
    cluster.fill(1, cluster.draw.choice((3, 30, 30)))
    if refusal := lose(cluster, [1, 3]):
        raise Failed(f"recover has refused: {refusal}")
    return "recovered"


def back_up_under_load(cluster: Shardkv) -> None:
    """Afterwards the cluster is stopped, and expects the writes from before the first backup."""
    cluster.start_load()
    for _ in range(2):
        number = cluster.draw.choice(list(cluster.shards))
        voters = cluster.shards[number].voters
        cluster.move(number, cluster.draw.choice(voters), cluster.draw.choice([node for node in NODES if node not in voters]))
    before = copy.deepcopy(cluster.shards)
    are_simultaneous = cluster.draw.choice((True, False))
    backups = []
    for node in cluster.draw.sample(NODES, len(NODES)):
        backups.append(subprocess.Popen(["raftlog", "backup", "--live", "--quiet", f"n{node}", f"n{node}.tar"], cwd=cluster.root))
        if not are_simultaneous:
            backups[-1].wait()
    if any(backup.wait() for backup in backups):
        raise Failed("a live backup has failed")
    cluster.stop_load()
    cluster.kill(*NODES)
    cluster.shards = before


def restore(cluster: Shardkv, engine: str) -> str:
    cluster.start_all(*NODES, log="import" if engine == "FastLog" else "redb")
    for _ in range(cluster.draw.choice((6, 20))):
        cluster.create(sorted(cluster.draw.sample(NODES, 3)), cluster.draw.choice((1, 4, 16)))
    back_up_under_load(cluster)
    follows_guide = cluster.draw.choice((True, False))
    for node in NODES:
        shutil.rmtree(cluster.root / f"n{node}")
        cluster.raftlog(f"restore n{node}.tar n{node}")
        if follows_guide:
            cluster.raftlog(f"repair n{node} --in-place --withdraw-grants", (0, WARNING))

    compare = f"compare {directories(NODES)}"
    report = cluster.raftlog(compare, (0, AT_RISK, WARNING))
    withdrawals: list[str] = []
    # The next comparison may name further nodes, but none twice.
    while commands := printed_commands(report, "--withdraw-grants"):
        for command in commands:
            if command in withdrawals:
                raise Failed(f"compare asks again for: {command}")
            cluster.run(command.split(), (0, WARNING))
        withdrawals += commands
        report = cluster.raftlog(compare, (0, AT_RISK, WARNING))
    order = [nodes_named_in(step["say"]) for step in report.get("next", []) if re.match(r"start only|then start", step["say"] or "")]
    if not order and report["exit_code"] != 0:
        raise Failed("compare has found no start order")
    for nodes in order or [cluster.draw.sample(NODES, len(NODES))]:
        cluster.start_all(*nodes)
        cluster.settle()
    cluster.judge()
    withdrawal = "the guide's withdrawal" if follows_guide else "a printed withdrawal" if withdrawals else "no withdrawal"
    return f"{withdrawal}, {'a start order' if order else 'any order'}"


def run_script(cluster: Shardkv, node: int, engine: str) -> None:
    """The script's STOP and START each create a file, and wait until this process has done the work."""
    root = cluster.root
    (root / "hook").write_text('touch "$1"; while [ -e "$1" ]; do sleep 0.05; done\n')
    (root / f"backups{node}").mkdir(exist_ok=True)
    settings = {
        "DATA": f"{root}/n{node}",
        "LOG": f"{root}/n{node}/raft.redb",
        "BACKUPS": f"{root}/backups{node}",
        "STOP": f"sh {root}/hook {root}/stop",
        "START": f"sh {root}/hook {root}/start",
    }
    if cluster.settings["sm"] == "same":
        settings["STATE"] = f"{root}/n{node}/state.redb"
    if cluster.settings["style"] == "tables":
        settings["GROUP_PATTERN"] = "log_{}"
    if node not in NODES:
        settings["LAYOUT"] = f"{root}/layout"
    output = cluster.transcript
    script = subprocess.Popen(["sh", SCRIPTS / f"to-{engine}.sh"], env=os.environ | settings, stdout=output, stderr=output)
    while script.poll() is None:
        if (root / "stop").exists():
            cluster.stop(node)
            (root / "stop").unlink()
        if (root / "start").exists():
            cluster.start(node, log=engine)
            (root / "start").unlink()
        time.sleep(0.05)
    if script.returncode != 0:
        raise Failed(f"to-{engine}.sh has exited with {script.returncode} on node {node}")


def check_healthy(cluster: Shardkv) -> None:
    for _ in range(4):
        cluster.raftlog(f"compare --live {directories(sorted(cluster.running))}")


def rolling(cluster: Shardkv, _: str) -> str:
    """Converts the cluster under load, replaces node 1 with node 6, which also becomes a learner, and rolls back."""
    cluster.start_all(*NODES)
    for _ in range(8):
        cluster.create(sorted(cluster.draw.sample(NODES, 3)), 20)
    cluster.create([2, 3, 4], 20)
    cluster.create([2, 4, 5], 20)
    cluster.start_load()
    check_healthy(cluster)
    (cluster.root / "layout").write_text(confirmed(cluster.run(["raftlog", "inspect", "--live", "n2", "--layout"], (0, WARNING))))
    for node in NODES:
        run_script(cluster, node, "fastlog")
        if node in (2, 5):
            check_healthy(cluster)
    cluster.kill(1)
    cluster.start(6, log="fastlog")
    for number, shard in cluster.shards.items():
        if 1 in shard.voters:
            cluster.move(number, 1, 6)
    cluster.add_learner(len(cluster.shards), 6)
    check_healthy(cluster)
    check_healthy(cluster)
    for node in sorted(cluster.running):
        run_script(cluster, node, "redb")
    cluster.stop_load()
    cluster.judge()
    return "no alarm"


TRIALS = [(scenario, engine) for scenario in (learner, removed_replica, restore) for engine in ("redb", "FastLog")]
TRIALS.append((rolling, "both"))


def trial(root: Path, seed: int) -> list[str]:
    draw = random.Random(seed)
    scenario, engine = TRIALS[seed % len(TRIALS)]
    settings = {
        "log": "redb",
        "style": draw.choice(("tuple", "tables", "prefix")),
        "codec": "json" if scenario is rolling else draw.choice(("json", "bincode", "postcard")),
        "sm": draw.choice(("file", "same")) if scenario in (restore, rolling) else "file",
        "members": draw.choice(("yes", "yes", "no")),
    }
    with Shardkv(root, draw, **settings) as cluster:
        return [f"{scenario.__name__} on {engine}: {scenario(cluster, engine)}"]


if __name__ == "__main__":
    sys.exit(run_seeds(__doc__, trial))
