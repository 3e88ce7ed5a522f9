"""Drills that follow the steps which `rewind` prints: to take data back, and to skip an entry on every node."""

import json
import re
import shlex
import shutil
import subprocess
import time
from pathlib import Path

from servers import Cluster
from servers.cluster import ENVIRONMENT, PORTS
from servers.etcd import search_path
from tools import Broken
from undo_clients import Client, client_of
from undo_history import History, bring_up, state_after
from undo_rewind import member_flags
from undo_sources import base_flags, run, stamps


def follow(report: dict, beginning: str, apart: Client, live: Client, directory: Path, **variables: str) -> str:
    """Runs the command of the step that begins so. `live` is the cluster, and `apart` the copy."""
    command = next(it["command"] for it in report["next"] if (it["say"] or "").startswith(beginning))
    variables |= {name: f"http://{it.cluster.address(it.node)}" for name, it in [("COPY", apart), ("CLUSTER", live)]}
    exports = " ".join(f"{name}={shlex.quote(value)}" for name, value in variables.items())
    return live.shell(f"export {exports}; {command}", directory)


def chain_flags(history: History, first: str) -> list[object]:
    """This base, and the backups that lead from it to the end of the log."""
    names = [first, *["new backup"] * (first == "old backup"), *(it for it in history.bases if it.startswith("late"))]
    return base_flags([history.bases[name] for name in names])


def take_back(history: History) -> str:
    """The copy runs on other ports beside the live cluster. First single keys come back, then everything."""
    history.set_stage()
    cluster, copy, node = history.cluster, history.copy("apart"), history.random.choice(history.cluster.nodes)
    copy.first_port, copy.nodes = cluster.first_port + PORTS, [node]
    bases = chain_flags(history, "old backup")
    cut = ["--before", history.writes[history.accident].index, *member_flags(history, node)]
    report = run(history.root, "rewind", cluster.data(node), *cut, *bases, "--out", copy.data(node))
    bring_up(cluster, cluster.nodes, "the cluster")
    bring_up(copy, [node], "the copy")
    before, now = state_after(history.writes[: history.accident]), state_after(history.writes)
    # An old leader that can reach the copy takes it over within this time.
    time.sleep(15 * (len(cluster.nodes) > 1))
    live, apart = client_of(cluster, 1).leader(), client_of(copy, node)
    apart.expect(before, "on the copy")
    live.expect(now, "beside the copy")
    if history.shape.server == "nomad":
        take_job(history, report, apart, live)
    for key in [it.key for it in history.writes[history.accident :][:5]]:
        take_key(history, report, apart, live, key, key in now)
        now[key] = before[key]
    live.expect(now, "with single keys back")
    revision = live.revision() if history.is_etcd else 0
    take_all(history, report, apart, live)
    for it in cluster.nodes:
        if not cluster.takes_writes(it, 60):
            raise Broken(f"the restored cluster takes no write: {cluster.last_words(it)}")
        if history.is_etcd and client_of(cluster, it).revision() <= revision:
            raise Broken("the revision has gone back")
        # Dkron's restore adds jobs, and deletes none.
        kept = now if history.shape.server == "dkron" else {}
        client_of(cluster, it).expect(kept | before, "with the whole cluster back", 20)
    return "exact"


def take_key(history: History, report: dict, apart: Client, live: Client, key: str, exists: bool) -> None:
    if history.shape.server == "dkron":
        live.call("POST", "/v1/jobs", apart.call("GET", f"/v1/jobs/{key}"))
        return
    only_creates = history.is_etcd or history.shape.server == "consul"
    step = "to restore a key that was overwritten" if only_creates and exists else "to restore single keys"
    if not only_creates:
        step = "to restore a single"
    follow(report, step, apart, live, history.root, PREFIX=key, KEY=key, VARIABLE=key, SECRET=f"kv/{key}")


def take_job(history: History, report: dict, apart: Client, live: Client) -> None:
    live.call("DELETE", "/v1/job/report?purge=true")
    follow(report, "to restore a job", apart, live, history.root, JOB="report")
    if live.call("GET", "/v1/job/report")["TaskGroups"] != apart.call("GET", "/v1/job/report")["TaskGroups"]:
        raise Broken("the job has come back changed")


def take_all(history: History, report: dict, apart: Client, live: Client) -> None:
    if history.shape.server == "dkron":
        (history.root / "jobs.json").write_text(json.dumps(apart.jobs()))
        live.restore(history.root / "jobs.json")
        return
    follow(report, "to roll back the whole cluster", apart, live, history.root)
    if history.is_etcd:
        command = re.search("`(.*?)`", report["next"][-1]["say"])[1]
        restore_members(history.cluster, command.replace("back.snap", str(history.root / "back.snap")))
        return
    if history.shape.server == "vault":
        apart.cluster.stop()
        follow(report, "then restore", apart, live, history.root)
    history.cluster.have_started(history.cluster.nodes)


def restore_members(cluster: Cluster, command: str) -> None:
    """etcd 3.4 has no etcdutl, and borrows that of 3.5."""
    environment = ENVIRONMENT | {"PATH": search_path(max(cluster.release, "3.5"))}
    cluster.stop()
    for node in cluster.nodes:
        cluster.set_aside(node)
        subprocess.run([*command.split(), *cluster.identity(node)], env=environment, capture_output=True, check=True)
    bring_up(cluster, cluster.nodes, "the restored cluster")


def skip(history: History, base: str) -> str:
    """Skips one write of the accident. The base is given only where raftlog asks for one."""
    history.set_stage()
    cluster, stage = history.cluster, history.cluster.root
    skipped = history.writes[history.accident + history.random.randrange(5)]
    codes = []
    for node in history.random.sample(cluster.nodes, 3):
        command, before = ["rewind", cluster.path(node), "--skip", skipped.index, "--out", f"new{node}"], stamps([cluster.data(node)])
        report = run(stage, *command, codes=(0, 12))
        if report["code"]:
            report = run(stage, *command, *chain_flags(history, base))
        if stamps([cluster.data(node)]) != before:
            raise Broken("the source was written")
        *changes, comparison = [it["command"] for it in report["next"] if it["command"]]
        for change in changes:
            history.client.shell(change, stage)
        shutil.rmtree(stage / f"new{node}")
        run(stage, "verify", cluster.path(node))
        nodes = shlex.join(str(cluster.path(it)) for it in cluster.nodes)
        _, *arguments = shlex.split(comparison.replace("NODE...", nodes))
        codes.append(run(stage, *arguments, codes=(0, 1, 3))["code"])
    bring_up(cluster, cluster.nodes, "the cluster")
    expected = state_after([it for it in history.writes if it is not skipped])
    for node in cluster.nodes:
        client_of(cluster, node).expect(expected, f"on n{node}", 10)
    if 0 in codes[:2] or codes[2]:
        raise Broken(f"after one, two and three nodes, compare exits with {codes}")
    return "exact"
