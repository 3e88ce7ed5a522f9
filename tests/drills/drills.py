"""Causes troubles on real servers, asks raftlog, does what its JSON says, and reads everything back.

Two rules judge every drill:
1. What raftlog says about the start agrees with the real server. Unknown is allowed, and counted.
2. No acknowledged write is missing afterwards, unless raftlog listed its entry as lost beforehand.
"""

import argparse
import base64
import itertools
import json
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from servers import ENVIRONMENT, SERVERS, wait

PAGE = 4096
FILE_TROUBLES = ["deleted", "emptied", "cut", "zeroed", "older"]


def copy(source, target):
    subprocess.run(["cp", "-a", "--sparse=always", source, target], check=True)


def raftlog(directory, *arguments):
    done = subprocess.run(["raftlog", *arguments, "--json"], cwd=directory, capture_output=True, check=False)
    return json.loads(done.stdout)


class Broken(Exception):
    """A drill has broken a rule."""


class Scene:
    """A cluster that was killed under load, from which each of its drills begins."""

    def __init__(self, name, root, port, size, is_trimmed):
        self.server = name
        self.name = f"{name} {size} {'trimmed' if is_trimmed else 'young'}"
        self.root = root
        self.stage = root / "stage"
        self.cluster = SERVERS[name](self.stage, port, size, is_trimmed)
        self.acknowledged = []
        self.index_of = {}
        self.backup_end = 0

    def write(self, count):
        for _ in range(count):
            key = f"key{len(self.acknowledged):04}x"
            if not self.cluster.put(1, key):
                return False
            self.acknowledged.append(key)
        return True

    def write_surely(self, count):
        goal = len(self.acknowledged) + count
        assert wait(lambda: self.write(goal - len(self.acknowledged)), 60), self.name

    def build(self):
        cluster = self.cluster
        self.stage.mkdir(parents=True)
        cluster.found()
        for is_first in (True, False):
            self.write_surely(60)
            if cluster.is_trimmed:
                cluster.snapshot()
            self.write_surely(5)
            if is_first:
                cluster.signal(signal.SIGSTOP)
                copy(cluster.data(1), self.root / "older")
                cluster.signal(signal.SIGCONT)
        goal = len(self.acknowledged) + 15
        load = threading.Thread(target=self.write, args=[25])
        load.start()
        while len(self.acknowledged) < goal and load.is_alive():
            load.join(0.001)
        cluster.kill()
        load.join()
        self.stage.rename(self.root / "killed")
        raftlog(self.root, "backup", "older", "backup.tar.gz")
        self.backup_end = raftlog(self.root, "inspect", "older")["result"]["groups"][0]["last_index"]
        self.find_indexes()

    def find_indexes(self):
        """Notes the entry of each write. One that is in no log any more gets the lowest possible index."""
        for path in ["older", *(f"killed/n{node}" for node in self.cluster.nodes)]:
            command = ["raftlog", "inspect", path, "--entries", "--payload", "base64", "--json"]
            lines = subprocess.run(command, cwd=self.root, capture_output=True, check=False).stdout.splitlines()
            for entry in filter(lambda line: line["type"] == "entry", map(json.loads, lines)):
                payload = base64.b64decode(entry.get("data_b64") or "")
                for key in re.findall(rb"key\d{4}x", payload):
                    if not (self.cluster.repeats_keys and key.decode() in self.index_of):
                        self.index_of[key.decode()] = entry["index"]
        assert self.index_of, self.name
        index = 0
        for key in self.acknowledged:
            index = self.index_of.setdefault(key, index + 1)

    def troubles(self, seed):
        """All troubles of this scene as (kind, file), shuffled, but those of no file first."""
        node = self.root / "killed/n1"
        files = sorted(str(it.relative_to(node)) for it in node.rglob("*") if it.is_file())
        of_files = [it for it in itertools.product(FILE_TROUBLES, files) if self.is_possible(*it)]
        random.Random(f"{seed} {self.name}").shuffle(of_files)
        # Large files decide more than small ones, so they come up twice as often.
        large = [it for it in of_files if (node / it[1]).stat().st_size > PAGE]
        small = [it for it in of_files if it not in large]
        rounds = itertools.zip_longest(large[::2], small, large[1::2])
        others = ["killed"] + ["lagging", "no-quorum"] * (len(self.cluster.nodes) > 1)
        return [(kind, "") for kind in others] + [it for three in rounds for it in three if it]

    def is_possible(self, kind, name):
        file, older = self.root / "killed/n1" / name, self.root / "older" / name
        # Nothing shows that the only copy of a young log has lost whole records at its end.
        is_log = name.endswith(("raft.db", ".log")) and self.server != "vault"
        if kind == "older" and is_log and len(self.cluster.nodes) == 1 and not self.cluster.is_trimmed:
            return False
        is_open = name.startswith("open-") and any(file.read_bytes()[:PAGE])
        if is_open and kind in ("older", "deleted", "emptied") and len(self.cluster.nodes) == 1:
            return False
        if kind == "deleted" and len(self.cluster.nodes) == 1 and file == max(file.parent.glob("0*-0*"), default=None):
            return self.server != "dqlite"
        if kind == "older":
            return older.exists() and older.read_bytes() != file.read_bytes()
        return kind == "deleted" or any(file.read_bytes()[: 16 * PAGE])

    def set_stage(self, kind, name, seed):
        self.cluster.kill()
        shutil.rmtree(self.stage, ignore_errors=True)
        copy(self.root / "killed", self.stage)
        file, chance = self.cluster.data(1) / name, random.Random(f"{seed} {self.name} {kind}")
        if kind in ("lagging", "older"):
            (shutil.rmtree if kind == "lagging" else os.remove)(file)
            copy(self.root / "older" / name, file)
        elif kind == "no-quorum":
            for node in self.cluster.nodes[1:]:
                shutil.rmtree(self.cluster.data(node))
        elif kind == "deleted":
            file.unlink()
        elif kind != "killed":
            used = file.read_bytes().rstrip(b"\0")
            if kind == "zeroed":
                at = chance.choice([at for at in range(0, len(used), PAGE) if any(used[at : at + PAGE])])
                with open(file, "r+b") as opened:
                    opened.seek(at)
                    opened.write(bytes(min(PAGE, file.stat().st_size - at)))
            else:
                os.truncate(file, chance.randrange(len(used)) if kind == "cut" else 0)

    def start(self, nodes, *flags):
        """Starts these nodes, and says whether all have started."""
        for node in nodes:
            self.cluster.start(node, *flags)
        with ThreadPoolExecutor() as pool:
            return all(pool.map(self.cluster.has_started, nodes))

    def missing(self):
        """The acknowledged writes that node 1 does not serve. A node that takes no write serves none."""
        if not self.cluster.takes_writes(1):
            return self.acknowledged
        wait(lambda: self.cluster.has(1, self.acknowledged[-1]), 2)
        return [key for key in self.acknowledged if not self.cluster.has(1, key)]

    def shell(self, command):
        done = subprocess.run(command, shell=True, cwd=self.stage, env=ENVIRONMENT, capture_output=True, check=False)
        if done.returncode not in (0, 3) and not command.startswith("raftlog "):
            raise Broken(f"the step `{command}` fails: {done.stderr.decode()[:200]}")


class Drill:
    def __init__(self, scene, kind, file, seed):
        self.scene, self.cluster, self.trouble = scene, scene.cluster, (kind, file, seed)
        self.is_alone = len(self.cluster.nodes) == 1
        self.answer = "unknown"
        self.notes = []
        # The ranges of entries that raftlog has called lost.
        self.lost = []

    def ask(self, *arguments):
        return raftlog(self.scene.stage, *arguments)

    def run(self):
        scene = self.scene
        scene.set_stage(*self.trouble)
        report = self.ask("verify", "n1")
        start = report["result"]["stores"][0].get("start") or {"answer": "unknown", "starts": "unknown"}
        self.answer = start["answer"]
        codes = sorted({it["code"] + it["severity"][0] for it in report["findings"] if it["severity"] != "info"})
        self.notes += [f"says {self.answer} (starts {start['starts']})", *codes]
        if self.trouble[0] == "no-quorum":
            return self.judge_loss(self.recover(), None)
        remedy = start.get("remedy")
        if report["summary"]["errors"] and not self.is_alone:
            compared = self.ask("compare", "n1", "n2", "n3")["result"]
            if start["answer"] == "no" and compared and "n1" in compared["groups"][0]["may_lead"]:
                raise Broken("compare lets a condemned node lead")
        missing = self.judge_start(start, with_others=remedy is None)
        if remedy:
            scene.set_stage(*self.trouble)
            self.judge_loss(self.carry_out(remedy), missing)
        else:
            self.judge_loss(missing, None)

    def judge_start(self, start, with_others):
        """Rule 1. Starts the node as it is, and returns the writes that it lacks, if that can be seen."""
        scene = self.scene
        others = self.cluster.nodes[1:] if with_others else []
        for node in others:
            self.cluster.start(node)
        if others and scene.server == "dqlite":
            # A node that has forgotten what it confirmed must not take part in the election.
            self.cluster.takes_writes(2)
        has_started = scene.start([1])
        for node in others:
            self.cluster.has_started(node)
        can_serve = self.is_alone or with_others
        missing = (scene.missing() if has_started else scene.acknowledged) if can_serve else None
        has_started = has_started and self.cluster.is_alive(1)
        self.notes.append(f"as it is: lacks {missing and len(missing)}" if has_started else f"ends: {self.cluster.last_words(1)}")
        if start["starts"] == ("no" if has_started else "yes"):
            raise Broken("rule 1: the start")
        if start["answer"] == "yes" and missing or start["answer"] == "no" and self.is_alone and not missing:
            raise Broken("rule 1: the data")
        return missing

    def judge_loss(self, missing, missing_as_it_is):
        """Rule 2. A remedy must also save no less than starting the node as it is."""
        self.notes.append(f"in the end: lacks {len(missing)}")
        indexes = [self.scene.index_of[key] for key in missing]
        if any(not any(first <= index <= last for first, last in self.lost) for index in indexes):
            raise Broken(f"rule 2: entries {min(indexes)} to {max(indexes)} are lost, {self.lost} were listed")
        if missing_as_it_is is not None and len(missing) > len(missing_as_it_is):
            raise Broken("rule 2: the remedy loses more than doing nothing")

    def note_lost(self, ranges):
        self.lost += [(it["first"], it["last"] or float("inf")) for it in ranges]

    def carry_out(self, remedy, rounds=3):
        """Follows a remedy and all that come after it, starts the cluster, and returns what it lacks."""
        self.notes.append(remedy["name"])
        if remedy["name"] == "repair":
            command = remedy["steps"][-1]["command"]
            done = subprocess.run(f"{command} --json", shell=True, cwd=self.scene.stage, capture_output=True, check=False)
            report = json.loads(done.stdout)
            remedy = report.get("remedy", {"name": "repaired"})
            remedy = {**remedy, "steps": report.get("next") or remedy.get("steps", [])}
            self.notes.append(remedy["name"])
        self.note_lost(remedy.get("lost", []))
        if remedy["name"] in ("rejoin", "add-member-again", "restore-file", "restore-log") or (
            remedy["name"] == "new-member" and not self.is_alone
        ):
            return self.restore() if self.is_alone else self.rejoin()
        if remedy["name"] == "start" and self.is_alone and remedy["lost"][0]["first"] <= self.scene.backup_end:
            return self.restore()
        if remedy["name"] == "write-node-id" and not self.is_alone:
            self.write_node_id(remedy["steps"][0]["say"])
        if remedy["name"] == "write-yaml":
            self.write_yaml()
        for step in remedy["steps"]:
            if step["command"]:
                self.scene.shell(step["command"])
        start = self.ask("verify", "n1")["result"]["stores"][0].get("start") or {}
        if start.get("remedy") and remedy["name"] != "start" and rounds:
            return self.carry_out(start["remedy"], rounds - 1)
        self.scene.start(self.cluster.nodes)
        return self.scene.missing()

    def write_node_id(self, sentence):
        """Takes the one of the listed ids that no other node has."""
        others = [next(self.cluster.data(node).rglob("node-id")) for node in self.cluster.nodes[1:]]
        [own] = set(sentence.rsplit(": ", 1)[1].split(", ")) - {it.read_text() for it in others}
        (self.cluster.data(1) / others[0].relative_to(self.cluster.data(2))).write_text(own)

    def write_yaml(self):
        """The operator knows the address of the node."""
        members = self.ask("inspect", "n1")["result"]["groups"][0]["membership"]["servers"]
        lines = {it["address"]: [f"ID: {it['id']}", f"Address: {it['address']}", "Role: 0"] for it in members}
        (self.cluster.data(1) / "info.yaml").write_text("\n".join(lines[self.cluster.address(1, 1)]))
        (self.cluster.data(1) / "cluster.yaml").write_text("".join("- " + "\n  ".join(it) + "\n" for it in lines.values()))

    def restore(self):
        """The last resort of an only voter. The remedy has said that it loses the later writes."""
        self.cluster.data(1).rename(self.scene.stage / "n1.away")
        self.ask("restore", "../backup.tar.gz", "n1")
        self.lost.append((self.scene.backup_end + 1, float("inf")))
        self.scene.start([1])
        return self.scene.missing()

    def rejoin(self):
        if not (self.scene.start(self.cluster.nodes[1:]) and self.cluster.takes_writes(2)):
            raise Broken("the other nodes have no leader")
        self.cluster.rejoin(1)
        self.cluster.has_started(1)
        wait(lambda: self.cluster.has(1, self.scene.acknowledged[-1]), 40)
        return self.scene.missing()

    def recover(self):
        # The operator knows the id that the configuration gives to a node.
        member = ["--member", "n1"] * (self.scene.server == "vault")
        report = self.ask("recover", "n1", *member)
        if not report["result"]:
            raise Broken(f"recover refuses: {report['error']['message']}")
        result = report["result"]
        self.note_lost(result["lost"])
        if result["missing_voters"]:
            self.lost.append((result["last_index"] + 1, float("inf")))
        if self.scene.server == "dqlite":
            self.scene.shell(next(step.split(": ", 1)[1] for step in result["steps"] if ".reconfigure " in step))
        if result["peers"]:
            self.ask("recover", "n1", *member, "--write")
        self.scene.start([1], *self.cluster.recovery_flags())
        return self.scene.missing()


def play(scene, options, counts):
    try:
        scene.build()
        troubles = scene.troubles(options.seed)
        if scene.server == "sofajraft":
            # raftlog knows no recovery of its clusters.
            troubles = [it for it in troubles if it[0] != "no-quorum"]
        troubles = [it for it in troubles if re.search(options.only, " ".join(it))]
        for kind, file in troubles[options.skip :][: options.each]:
            drill, verdict = Drill(scene, kind, file, options.seed), "ok"
            try:
                drill.run()
            except Broken as broken:
                verdict = f"BROKEN: {broken}"
                if options.keep:
                    scene.set_stage(*drill.trouble)
                    copy(scene.cluster.data(1), options.keep / f"{scene.name} {kind} {Path(file).name}".replace(" ", "-"))
            counts[scene.server].update(["drills", drill.answer] + ["broken"] * (verdict != "ok"))
            print(f"{scene.name}: {kind} {file}: {'; '.join(drill.notes)}: {verdict}", flush=True)
    finally:
        scene.cluster.kill()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--servers", nargs="+", choices=SERVERS, default=list(SERVERS))
    parser.add_argument("--scenes", default="", help="only scenes that match, such as '1 young'")
    parser.add_argument("--only", default="", help="only troubles that match, such as 'cut .*raft.db'")
    parser.add_argument("--each", type=int, default=1000, help="the most drills of each scene")
    parser.add_argument("--skip", type=int, default=0, help="leave out the first drills of each scene")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--jobs", type=int, default=4)
    parser.add_argument("--port", type=int, default=21000, help="the first of 400 ports")
    parser.add_argument("--keep", type=Path, help="a directory for the nodes of drills that break a rule")
    options = parser.parse_args()
    names = [name for name in options.servers if SERVERS[name].is_installed()]
    for name in set(options.servers) - set(names):
        print(f"skipped: {name} is not installed; `. .ci/servers` installs it")
    counts = {name: Counter() for name in names}
    with tempfile.TemporaryDirectory() as temporary, ThreadPoolExecutor(options.jobs) as pool:
        shapes = enumerate(itertools.product([3, 1], [True, False], names))
        scenes = [
            Scene(name, Path(temporary, str(at)), options.port + 20 * at, size, is_trimmed)
            for at, (size, is_trimmed, name) in shapes
        ]
        chosen = [scene for scene in scenes if re.search(options.scenes, scene.name)]
        list(pool.map(lambda scene: play(scene, options, counts), chosen))
    columns = ["drills", "yes", "no", "unknown", "broken"]
    print("| server | " + " | ".join(columns) + " |")
    for name, count in counts.items():
        print(f"| {name} | " + " | ".join(str(count[column]) for column in columns) + " |")
    return any(count["broken"] for count in counts.values())


if __name__ == "__main__":
    sys.exit(main())
