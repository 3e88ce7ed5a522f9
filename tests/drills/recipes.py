"""Runs the recipes of docs/guides/automation.md. Only their absolute paths are changed, to lie in a temporary root."""

import fcntl
import functools
import http.server
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import urllib.parse
import urllib.request
from pathlib import Path

from servers.cluster import wait

PROJECT = Path(__file__).parents[2]


class Machine:
    """A root with the files of the recipes, and the log of a Dkron server."""

    def __init__(self, root: Path) -> None:
        self.root = root
        page = (PROJECT / "docs/guides/automation.md").read_text()
        page = re.sub(r'(?<=[ "=])/(?=(var|etc|usr|data|backup)\b)', f"{root}/", page)
        blocks = re.findall(r"(?s)```(?:sh|bash|ini|yaml)\n(.*?)```", page)
        self.recipes = {re.search(r"(?m)^# (.*)", block)[1].removeprefix(str(root)): block for block in blocks}
        for name in [it for it in self.recipes if it.startswith("/")]:
            path = root / name[1:]
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(self.recipes[name])
            path.chmod(0o755 if "/bin/" in name else 0o644)
        self.run("mkdir -p usr/bin backup data var/lib/dkron var/lib/node_exporter var/backups/raft")
        self.run(f"tar xzf {PROJECT}/fixtures/boltdb/dkron-single.tar.gz --strip-components 1 -C var/lib/dkron")
        self.run(f"ln -s {shutil.which('raftlog')} usr/bin/raftlog")
        self.log = root / "var/lib/dkron/raft/raft.db"

    def run(self, script: str, code: int = 0) -> str:
        settings = {"RESTIC_REPOSITORY": f"{self.root}/restic", "RESTIC_PASSWORD": "x", "RESTIC_CACHE_DIR": f"{self.root}/cache"}
        done = subprocess.run(["bash", "-c", script], cwd=self.root, env=os.environ | settings, capture_output=True, text=True, check=False)
        assert done.returncode == code, f"{script}: exit {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout + done.stderr

    def command(self, unit: str, key: str) -> str:
        return re.search(rf"(?m)^{key}=(.*)", self.recipes[f"/etc/systemd/system/{unit}"])[1]

    def container(self, recipe: str) -> str:
        return "raftlog " + " ".join(json.loads(re.search(r"args: (.*)", self.recipes[recipe])[1]))


def nightly(machine: Machine) -> None:
    assert machine.run(machine.command("raft-backup.service", "ExecStart")) == ""
    machine.run("raftlog verify --strict var/backups/raft/*.tar.zst")


def units(machine: Machine) -> None:
    machine.run("printf '[Service]\\nExecStart=/bin/true\\n' > etc/systemd/system/dkron.service")
    machine.run("cd etc/systemd/system && systemd-analyze verify ./raft-backup.timer ./raft-backup.service ./dkron.service")


def with_age(machine: Machine) -> None:
    machine.run("age-keygen -o raft-backup.key && age-keygen -y raft-backup.key > etc/raft-backup.pub")
    assert "complete backup" in machine.run(machine.recipes["with age"])


def with_restic(machine: Machine) -> None:
    machine.run("restic init")
    assert "complete backup" in machine.run(machine.recipes["with restic"])


def alert(machine: Machine) -> None:
    """The real Prometheus scrapes the file, and judges the rules."""

    class Files(http.server.SimpleHTTPRequestHandler):
        def log_message(self, *_: object) -> None:
            pass

    def ask(query: str) -> list[dict]:
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/api/v1/query?query={urllib.parse.quote(query)}") as answer:
                return json.load(answer)["data"]["result"]
        except OSError:
            return []

    def alerts() -> list[str]:
        # That alert is pending until the first scrape.
        active = ask('ALERTS unless ALERTS{alertname="RaftLogMetricsMissing",alertstate="pending"}')
        return [alert["metric"]["alertname"] for alert in active]

    machine.run("usr/local/bin/raft-metrics")
    files = http.server.HTTPServer(("127.0.0.1", 0), functools.partial(Files, directory=machine.root / "var/lib/node_exporter"))
    threading.Thread(target=files.serve_forever, daemon=True).start()
    job = {"job_name": "node", "metrics_path": "/raftlog.prom", "static_configs": [{"targets": [f"127.0.0.1:{files.server_port}"]}]}
    times = {"scrape_interval": "1s", "evaluation_interval": "1s"}
    settings = {"global": times, "rule_files": ["etc/prometheus/raftlog.rules.yml"], "scrape_configs": [job]}
    (machine.root / "prometheus.yml").write_text(json.dumps(settings))
    port = int(os.environ.get("PORT", "21690"))
    # Its files would otherwise go to `data`, which the recipes use.
    command = ["prometheus", f"--web.listen-address=127.0.0.1:{port}", "--storage.tsdb.path=prometheus"]
    server = subprocess.Popen(command, cwd=machine.root, stderr=subprocess.DEVNULL)
    try:
        assert wait(lambda: len(ask("raftlog_last_index==613")) == 2, 60) and not alerts()
        machine.run("rm var/backups/raft/*.zst && SOURCE_DATE_EPOCH=1 usr/local/bin/raft-backup && usr/local/bin/raft-metrics")
        assert wait(lambda: alerts() == ["RaftBackupTooOld"], 30), alerts()
        machine.run("rm var/backups/raft/*.zst && usr/local/bin/raft-metrics")
        assert wait(lambda: alerts() == ["RaftLogNotSound"], 30), alerts()
    finally:
        server.kill()
        server.wait()


def stopped(machine: Machine) -> None:
    before_start = machine.command("dkron.service.d/raftlog.conf", "ExecStartPre")
    init = machine.container("in the pod of the server")
    machine.run(f"{init} && {before_start} && cp -r var/lib/dkron/. data && {init}")
    machine.run(machine.container("a pod of its own"))
    machine.run("rm -r data/* && mkdir data/lost+found && raftlog restore backup/n0.tar.zst data && raftlog diff data var/lib/dkron")
    machine.run(machine.recipes["while the server is stopped"])
    machine.run("test ! -e var/lib/dkron/raft/raft.db.old && raftlog diff data var/lib/dkron")
    machine.run(f"truncate -s 20000 {machine.log} data/raft/raft.db")
    machine.run(before_start, 1)
    machine.run(init, 1)


def main() -> None:
    with tempfile.TemporaryDirectory() as temporary:
        machine = Machine(Path(temporary))
        recipes = [(nightly, "sh"), (units, "systemd-analyze"), (with_age, "age"), (with_restic, "restic"), (alert, "prometheus")]
        # The lock of a running server.
        with open(machine.log, "r+b") as log:
            fcntl.flock(log, fcntl.LOCK_EX)
            for recipe, program in recipes:
                if shutil.which(program):
                    recipe(machine)
                    print(f"recipe {recipe.__name__}: works", flush=True)
                else:
                    print(f"skipped: recipe {recipe.__name__}, as {program} is not installed")
        stopped(machine)
        print("recipes for a stopped server: work")


if __name__ == "__main__":
    sys.exit(main())
