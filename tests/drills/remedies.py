"""Does what raftlog's JSON says, as an operator would."""

import json
import math
import re
import shutil
import subprocess

from scene import Scene
from tools import Broken, apply_command, commands_of, raftlog, start_of

# The scene's backup of node 1, from the stage.
BACKUP = "../backup.tar.gz"
# After these remedies the node's own files are given up.
GIVING_UP = ("rejoin", "rejoin-swarm", "add-member-again", "restore-file", "restore-log", "restore-snapshot", "restore-backup")
# After these the node goes on without the entries that they list, unless a backup has more.
GOING_ON = ("start", "restore-or-continue")
# How a step that rebuilds the node says what it keeps.
KEEPS = re.compile(r"keep every entry up to (\d+)$")
# How such a step says what it needs of a backup.
NEEDS = re.compile(r"that extends to entry (\d+)")


def number_in(step: dict, sentence: re.Pattern[str]) -> int | None:
    found = sentence.search(step["say"] or "")
    return int(found[1]) if found else None


def options_of(report: dict) -> list[dict]:
    """The ranked options in a report of `verify`."""
    return [it for store in (report["result"] or {}).get("stores") or [] for it in store.get("options") or []]


def advice_of(report: dict, is_alone: bool) -> dict:
    """The first option for a cluster of this size, or else the report's remedy. Empty if there is neither."""
    if options := options_of(report):
        return next((it for it in options if is_alone and it["needs"] == ["sole-voter"]), options[0])
    of_findings = (it["remedy"] for it in report["findings"] if it.get("remedy") and it["severity"] != "info")
    return start_of(report).get("remedy") or next(of_findings, {})


def consent_of(report: dict) -> str | None:
    """The command that accepts the loss for which a change was refused."""
    if not report["error"] or report["error"]["kind"] != "loss":
        return None
    if "--allow-loss" not in (command := "".join(commands_of(report)[-1:])):
        raise Broken(f"a refusal does not end with the command that accepts its loss: {report.get('next')}")
    return command


class Operator:
    def __init__(self, scene: Scene) -> None:
        self.scene, self.cluster = scene, scene.cluster
        self.path = scene.cluster.path(1)
        # The names of the remedies that were carried out.
        self.done: list[str] = []
        # The first and last index of each range of entries that raftlog has called lost.
        self.lost: list[tuple[int, float]] = []

    def ask(self, *arguments: str) -> dict:
        return raftlog(self.scene.stage, *arguments)

    def shell(self, command: str) -> bytes:
        environment = self.cluster.environment()
        done = subprocess.run(command, shell=True, cwd=self.scene.stage, env=environment, capture_output=True, check=False)
        if done.returncode not in (0, 3) and not command.startswith("raftlog "):
            raise Broken(f"the step `{command}` fails: {done.stderr.decode()[-200:]}")
        return done.stdout

    def report_of(self, command: str) -> dict:
        """Runs a printed command of raftlog. One that repeats the operator's own has `--json` already."""
        command = command.replace("--base BACKUP", f"--base {BACKUP}")
        return json.loads(self.shell(command if "--json" in command.split() else f"{command} --json"))

    def attempt(self, command: str) -> dict:
        """Runs a command whose loss the operator has been told, and accepts that loss if raftlog asks."""
        report = self.report_of(command)
        if not (consent := consent_of(report)):
            return report
        self.note_lost((report.get("remedy") or {}).get("lost", []))
        return self.report_of(consent)

    def change(self, command: str) -> None:
        if error := self.attempt(command)["error"]:
            raise Broken(f"the step `{command}` fails: {error['message']}")

    def follow(self, steps: list[dict]) -> None:
        for step in filter(lambda it: it["command"], steps):
            command = step["command"]
            if command.endswith("--member ID"):
                self.write_node_id(step)
            elif command.startswith(("raftlog apply ", "raftlog revert ")) or "--in-place" in command.split():
                self.change(command)
            else:
                self.shell(command)

    def note_lost(self, ranges: list[dict]) -> None:
        self.lost += [(it["first"], it["last"] or math.inf) for it in ranges]

    def carry_out(self, remedy: dict, rounds: int = 4) -> None:
        """Follows a remedy and all that come after it, and starts the cluster."""
        scene = self.scene
        remedy = self.state_sole_voter(remedy)
        self.done.append(remedy["name"])
        if remedy["name"] == "rebuild" or scene.is_alone:
            remedy = self.rebuild(remedy)
        self.note_lost(remedy.get("lost", []))
        name = remedy["name"]
        if name in GIVING_UP or name == "new-member" and not scene.is_alone:
            return self.restore() if scene.is_alone else self.rejoin()
        if name in GOING_ON and scene.is_alone and any(it["first"] <= scene.backup_end for it in remedy["lost"]):
            return self.restore()
        if name == "write-yaml":
            self.write_yaml()
        if name == "write-state" and not remedy["steps"][0]["command"]:
            (self.cluster.data(1) / "docker-state.json").write_text(json.dumps(self.cluster.listening(1)))
        self.follow(remedy["steps"])
        following = start_of(self.ask("verify", self.path)).get("remedy")
        # `verify` goes on naming a loss that the operator has accepted.
        if following and rounds and not (name in GOING_ON and following["name"] in GOING_ON):
            return self.carry_out(following, rounds - 1)
        return self.start()

    def state_sole_voter(self, remedy: dict) -> dict:
        """The operator knows the size of the cluster, where the files do not show it."""
        others = [it for it in remedy["steps"] if "--sole-voter" not in (it["command"] or "")]
        if self.scene.is_alone and others != remedy["steps"]:
            return start_of(self.ask("verify", self.path, "--sole-voter")).get("remedy") or remedy
        return {**remedy, "steps": others}

    def rebuild(self, remedy: dict) -> dict:
        """Runs the printed rebuilds up to the first that works. If none does, the remedy's other steps are left."""
        others, error = [], None
        for step in remedy["steps"]:
            last = number_in(step, KEEPS)
            if last is None or not step["command"]:
                others.append(step)
                continue
            if last < self.scene.backup_end:
                return {"name": "restore-backup"}
            # With the loss allowed, raftlog does not refuse a backup that misses the step's condition.
            is_too_old = self.scene.backup_end < (number_in(step, NEEDS) or 0)
            if is_too_old and "--allow-loss entries" in step["command"]:
                continue
            report = self.attempt(step["command"])
            if not (error := report["error"]):
                if "--out" in step["command"].split():
                    self.change(apply_command(report))
                self.done.append("rebuilt")
                return {"name": "rebuilt", "lost": [{"first": last + 1, "last": None}], "steps": []}
        if remedy["name"] == "rebuild":
            raise Broken(f"no printed rebuild works: {error}")
        return {**remedy, "steps": others}

    def start(self) -> None:
        cluster = self.cluster
        if not (self.scene.is_alone and self.lost):
            cluster.start_all(cluster.nodes)
        elif cluster.start_all([1]) and cluster.takes_writes(1):
            # They may hold entries that their voter has given up.
            for learner in cluster.learners:
                cluster.rejoin(learner)

    def write_node_id(self, step: dict) -> None:
        """Takes the one of the listed ids that no other node has."""
        others = [next(self.cluster.data(node).rglob("node-id")) for node in self.cluster.others(1)]
        [own] = set(step["say"].rsplit(": ", 1)[1].split(", ")) - {it.read_text() for it in others}
        self.change(step["command"].replace("--member ID", f"--member {own}"))

    def write_yaml(self) -> None:
        """The operator knows the address of the node."""
        members = self.ask("inspect", self.path)["result"]["groups"][0]["membership"]["servers"]
        lines = {it["address"]: [f"ID: {it['id']}", f"Address: {it['address']}", "Role: 0"] for it in members}
        (self.cluster.data(1) / "info.yaml").write_text("\n".join(lines[self.cluster.address(1, 1)]))
        (self.cluster.data(1) / "cluster.yaml").write_text("".join("- " + "\n  ".join(it) + "\n" for it in lines.values()))

    def restore(self) -> None:
        """The last resort of an only voter. The remedy has said that it loses the later writes."""
        self.done.append("backup")
        shutil.rmtree(self.cluster.data(1))
        self.ask("restore", BACKUP, self.path)
        self.cluster.hand_over(self.cluster.data(1))
        self.lost.append((self.scene.backup_end + 1, math.inf))
        self.start()

    def rejoin(self) -> None:
        cluster = self.cluster
        if not (cluster.start_all(cluster.others(1)) and cluster.takes_writes(2, 60)):
            raise Broken("the other nodes have no leader")
        cluster.rejoin(1)
        cluster.has_started(1)
        self.scene.wait_for(1)

    def recover(self) -> None:
        """Makes a cluster of node 1 alone."""
        server = self.scene.shape.server
        self.done.append("recover")
        # The operator knows the id that the configuration gives to a node.
        command = ["recover", self.path, *["--member", "n1"] * (server in ("vault", "dkron"))]
        report = self.ask(*command)
        result = report["result"]
        self.cluster.nodes, self.cluster.learners = [1], []
        refusal = "" if result else report["error"]["message"]
        if result:
            self.prepare_recovery(command, result)
        else:
            # A refusal that names the server's own way promises no more than what the log has.
            log = self.ask("inspect", self.path)["result"]["groups"][0]
            kept = log["applied"] if "the entries that the store has not applied" in refusal else log["last_index"]
            self.lost.append((kept + 1, math.inf))
            self.note_lost(report.get("remedy", {}).get("lost", []))
        told = " ".join(result["steps"]) if result else refusal
        if from_store := re.search(r"etcd[uc]tl snapshot restore .*? --data-dir NEW", told):
            tool = "etcdctl" if self.cluster.release == "3.4" and "(etcd 3.4: etcdctl)" in told else "etcdutl"
            self.cluster.start_from_store(1, from_store[0].replace("etcdutl", tool))
        elif result or "docker swarm init --force-new-cluster" in refusal:
            self.cluster.start_as_survivor(1)
        else:
            raise Broken(f"recover refuses: {refusal}")
        self.cluster.has_started(1)

    def prepare_recovery(self, command: list[str], result: dict) -> None:
        self.note_lost(result["lost"])
        if result["missing_voters"]:
            self.lost.append((result["last_index"] + 1, math.inf))
        if self.scene.shape.server == "dqlite":
            for step in result["steps"]:
                if command := re.search(r": ((raftlog|dqlite) .*)", step):
                    self.shell(command[1])
        if result["peers"]:
            self.ask(*command, "--write")
