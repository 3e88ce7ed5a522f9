"""Drills on a cluster with a life: copies run beside it with its old configuration, and the printed steps are followed."""

import base64
import re
import shutil
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from servers import Cluster
from servers.cluster import PORTS, wait
from servers.etcd import encoded
from tools import Broken
from undo_clients import client_of
from undo_history import NOMAD_JOB, History, Write, bring_up, state_after
from undo_rewind import member_flags
from undo_sources import base_flags, run
from undo_steps import follow, take_job, take_key

# So many copies run at once. Each takes five ports.
COPIES = PORTS // 5
# Consul and Vault split a request of this size into chunks. Nomad's variables are limited to 64 KiB.
LARGE_BYTES = {"consul": 512 << 10, "vault": 600_000, "nomad": 50_000}
# A copy that can reach its cluster takes it over within this time.
TAKEOVER_SECONDS = 5


def write_value(history: History, key: str, value: str) -> None:
    history.client.change(key, value)
    history.writes.append(Write(key, value, history.client.index()))


def swap(history: History, key: str) -> None:
    """Writes a key that exists by compare-and-swap, where the server has that."""
    client, server, value = history.client, history.shape.server, f"swapped{len(history.writes)}"
    if server == "consul":
        assert client.call("PUT", f"/v1/kv/{key}?cas={client.call('GET', f'/v1/kv/{key}')[0]['ModifyIndex']}", value)
    elif server == "nomad":
        client.call("PUT", f"/v1/var/{key}?cas={client.call('GET', f'/v1/var/{key}')['ModifyIndex']}", {"Items": {"v": value}})
    elif history.is_etcd:
        revision = client.call("POST", "/v3/kv/range", {"key": encoded(key)})["kvs"][0]["mod_revision"]
        compare = {"key": encoded(key), "target": "MOD", "mod_revision": revision}
        put = {"request_put": {"key": encoded(key), "value": encoded(value)}}
        assert client.call("POST", "/v3/kv/txn", {"compare": [compare], "success": [put]})["succeeded"]
    else:
        client.change(key, value)
    history.writes.append(Write(key, value, client.index()))


def give_life(history: History) -> None:
    """Founds the cluster, for every other seed with a gossip key, and gives it what else real ones have."""
    history.cluster.gossip_key = base64.b64encode(history.random.randbytes(32)).decode() * history.random.randrange(2)
    history.found()
    client, server = history.client, history.shape.server
    history.work(3, 6)
    history.take_bases("old")
    if server == "consul":
        session = client.call("PUT", "/v1/session/create", {"Behavior": "delete", "Checks": []})["ID"]
        client.call("PUT", f"/v1/kv/lock?acquire={session}", "held")
    elif server == "nomad":
        client.call("PUT", "/v1/jobs", {"Job": NOMAD_JOB})
        client.call("PUT", "/v1/namespace/team", {"Name": "team", "Description": "as it was"})
    elif history.is_etcd:
        lease = client.call("POST", "/v3/lease/grant", {"TTL": 3600})["ID"]
        client.call("POST", "/v3/kv/put", {"key": encoded("lock"), "value": encoded("held"), "lease": lease})
    write_value(history, "key-large", "x" * LARGE_BYTES.get(server, 600_000))
    write_value(history, "key-swapped", "first")
    swap(history, "key-swapped")


class Accident:
    """One key is deleted, and the cluster goes on."""

    def __init__(self, history: History, number: int) -> None:
        self.history, self.number, self.key = history, number, f"key-lost{number:02}"
        self.node = history.random.choice(history.cluster.nodes)
        # Only etcd takes every byte. A shell would lose some of these.
        odd = "-\0 \"'$(x)\\\n\n" * history.is_etcd
        write_value(history, self.key, f"{odd}value{number}{odd}")
        self.before, self.cut = state_after(history.writes), history.writes[-1].index + 1
        history.write(self.key, is_deletion=True)
        swap(history, "key-swapped")
        history.work(2, 4)
        self.report: dict = {}
        self.copy = self.neighbour()

    def __str__(self) -> str:
        return f"a copy of n{self.node} before {self.cut}, beside the cluster"

    def neighbour(self) -> Cluster:
        """It has the node's configuration with the addresses of the others, and only its own ports are new."""
        cluster, copy = self.history.cluster, self.history.copy(f"beside{self.number}")
        first = cluster.first_port + PORTS + 5 * (self.number % COPIES)
        copy.port = lambda node, which=0: first + which if node == self.node else cluster.port(node, which)
        return copy

    def start_copy(self) -> None:
        history = self.history
        bases = base_flags([history.bases["old saved"]] * (history.shape.server == "vault"))
        flags = ["--live", "--before", self.cut, *bases, *member_flags(history, self.node)]
        self.report = run(history.root, "rewind", history.cluster.data(self.node), *flags, "--out", self.copy.data(self.node))
        bring_up(self.copy, [self.node], "the copy")

    def take_back(self) -> None:
        history, apart = self.history, client_of(self.copy, self.node)
        apart.expect(self.before, "on the copy")
        take_key(history, self.report, apart, history.client, self.key, exists=False)
        history.writes.append(Write(self.key, self.before[self.key], history.client.index()))
        if history.is_etcd or history.shape.server == "consul":
            # The copy has an older value of this key, which a step for its prefix must leave alone.
            follow(self.report, "to restore single keys", apart, history.client, history.root, PREFIX="key-swap")
        if history.shape.server == "nomad" and self.number == 0:
            take_job(history, self.report, apart, history.client)
            history.client.call("DELETE", "/v1/namespace/team")
            follow(self.report, "to restore a namespace", apart, history.client, history.root, NOMAD_NAMESPACE="team")
            assert history.client.call("GET", "/v1/namespace/team")["Description"] == "as it was"
        history.client.expect(state_after(history.writes), "with the key back", 5)

    def judge(self) -> str:
        """After both were started again."""
        history = self.history
        client_of(self.copy, self.node).expect(self.before, "after a restart, on the copy")
        client_of(history.cluster, self.node).expect(state_after(history.writes), f"after a restart, on n{self.node}", 10)
        if history.shape.server == "consul" and not history.client.call("GET", "/v1/kv/lock")[0].get("Session"):
            raise Broken("the cluster has lost its lock")
        self.copy.kill()
        shutil.rmtree(self.copy.root)
        return "exact"


def round_of(history: History, numbers: range) -> list[Accident]:
    """Takes each accident back from a copy of its own, then kills and starts the cluster and all copies."""
    accidents = [Accident(history, number) for number in numbers]
    history.settle()
    with ThreadPoolExecutor(COPIES + 1) as pool:
        list(pool.map(Accident.start_copy, accidents))
        time.sleep(TAKEOVER_SECONDS)
        for accident in accidents:
            accident.take_back()
        history.kill()
        again = [(history.cluster, history.cluster.nodes, "the cluster"), *((it.copy, [it.node], "the copy") for it in accidents)]
        list(pool.map(lambda it: bring_up(*it), again))
    history.find_leader()
    return accidents


def refuse_harm(history: History) -> str:
    """A skip would fail a later compare-and-swap, and a peers.json would crash a server that has chunks to replay."""
    cluster = history.cluster
    index = [it.index for it in history.writes if it.key == "key-swapped"][-2]
    history.settle()
    if history.shape.server != "vault":
        flags = ["--live", "--skip", index, "--base", history.bases["old saved"].path, "--dry-run"]
        run(history.root, "rewind", cluster.data(1), *flags, codes=(12,))
    if history.shape.server == "consul":
        cluster.kill()
        run(history.root, "recover", cluster.data(1), "--write", codes=(12,))
        bring_up(cluster, cluster.nodes, "the cluster")
        history.find_leader()
    return "refused"


def remove(history: History, node: int) -> None:
    """Takes a dead node out of the membership, in the ordinary way."""
    cluster = history.cluster
    helper = client_of(cluster, cluster.helper(node))
    if history.is_etcd or history.shape.server == "vault":
        cluster.remove(node)
        return

    def is_gone() -> bool:
        cluster.ask(helper.node, "PUT", cluster.force_leave.format(node))
        return len(helper.call("GET", "/v1/operator/raft/configuration")["Servers"]) == 2

    assert wait(is_gone, 90)


def depose(history: History) -> str:
    """The leader takes a write that reaches nobody, and dies. No copy may have that write."""
    cluster, leader = history.cluster, history.client.node
    if history.is_etcd:
        states = {node: client_of(cluster, node).call("POST", "/v3/maintenance/status", {}) for node in cluster.nodes}
        leader = next(node for node, it in states.items() if it["leader"] == it["header"]["member_id"])
    history.settle()
    others = cluster.others(leader)
    cluster.kill(*others)
    assert not cluster.put(leader, "ghost")
    cluster.kill()
    bring_up(cluster, others, "the rest of the cluster")
    remove(history, leader)
    cluster.kill()
    ghosts = run(history.root, "compare", *map(cluster.data, cluster.nodes), codes=(0, 3))["result"]["conflict"]
    if not ghosts:
        raise Broken("the leader has stepped down before the write")
    flags = ["--before", ghosts["index"] + 1, *base_flags([history.bases["old saved"]]), "--base", cluster.data(others[0])]
    report = run(history.root, "rewind", cluster.data(leader), *flags, *member_flags(history, leader), "--dry-run", codes=(12,))
    print(f"    {report['error']['message']}")
    return "refused"


def recover_around_chunks(history: History) -> str:
    """One node of Consul is left, with a large value in its log. It follows the way that the refusal prints."""
    cluster = history.cluster
    members = run(history.root, "compare", *map(cluster.data, cluster.nodes), codes=(3,))["result"]["groups"][0]["most_complete"]
    node = next(it for it in cluster.nodes if str(cluster.data(it)) == members[0])
    old, new = cluster.data(node), cluster.data(node).with_suffix(".alone")
    refusal = subprocess.run(["raftlog", "recover", old, "--write"], capture_output=True, text=True, check=False)
    run(history.root, *re.search("raftlog (rewind .*)", refusal.stderr)[1].split(), codes=(3,))
    for keyring in new.glob("serf/*.keyring"):
        keyring.unlink()
    for keyring in old.glob("serf/*.keyring"):
        shutil.copy(keyring, new / "serf")
    for it in cluster.nodes:
        cluster.set_aside(it)
    new.rename(old)
    bring_up(cluster, [node], "the node that is left")
    bring_up(cluster, cluster.others(node), "the nodes that join")
    for it in cluster.nodes:
        client_of(cluster, it).expect(state_after(history.writes), f"after the recovery, on n{it}", 20)
    return "exact"
