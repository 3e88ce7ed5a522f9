"""Runs raftlog's runbooks on real servers: Vault's through and back, and `plan` on releases that are too old."""

import os
import signal
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

from drills import Scene
from servers import ENVIRONMENT, SERVERS, wait


class Manager:
    """Stands in for a service manager. The script asks it by creating a file."""

    def __init__(self, scene):
        self.scene, self.cluster = scene, scene.cluster
        self.inbox = scene.root / "inbox"
        self.inbox.mkdir()
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while wait(lambda: any(self.inbox.glob("*")), float("inf")):
            for order in sorted(self.inbox.glob("*")):
                action, node = order.name.split("-n")
                self.obey(action, int(node))
                order.unlink()

    def obey(self, action, node):
        if action == "stop" and self.cluster.is_alive(node):
            self.cluster.processes[node].send_signal(signal.SIGTERM)
        elif action != "stop" and not self.cluster.is_alive(node):
            self.cluster.settings = {"raft_wal": "true"} if action == "wal" else {}
            self.cluster.start(node)
            threading.Thread(target=self.cluster.has_started, args=[node], daemon=True).start()

    def run(self, name, *steps):
        """Returns the exit code and the output of a runbook."""
        cluster, script = self.cluster, self.scene.root / f"{name}.sh"
        nodes = ",".join(f"n{node}={cluster.data(node)}" for node in cluster.nodes)
        script.write_bytes(subprocess.check_output(["raftlog", "runbook", name, "--nodes", nodes]))
        new, old = ("wal", "bolt") if name.endswith("wal") else ("bolt", "wal")
        orders = {"STOP": "stop", "START": new, "START_OLD": old}
        settings = {key: f"touch {self.inbox}/{action}-$NODE" for key, action in orders.items()}
        settings |= {f"ADDRESS_{node}": f"http://{cluster.address(node)}" for node in cluster.nodes}
        settings["BACKUPS"] = str(self.scene.root / "backups")
        done = subprocess.run(["sh", script, *steps], env=ENVIRONMENT | settings, capture_output=True, text=True, check=False)
        return done.returncode, done.stdout + done.stderr


def through_and_back(manager):
    for name, *steps in [["vault-wal"], ["vault-wal", "rollback"], ["vault-wal"], ["vault-boltdb"], ["vault-boltdb", "rollback"]]:
        manager.scene.write_surely(20)
        code, output = manager.run(name, *steps)
        assert code == 0, output
        assert not manager.scene.missing(), output
        print(f"{name} {' '.join(steps)}: all {len(manager.scene.acknowledged)} writes are there", flush=True)


def too_old(manager):
    name = f"{manager.scene.server}-wal"
    code, output = manager.run(name, "plan")
    assert code == 15 and "upgrade it" in output, output
    print(f"{name} plan: refuses this release")


def main():
    for at, (name, size, check) in enumerate([("vault", 3, through_and_back), ("consul", 1, too_old), ("nomad", 1, too_old)]):
        if not SERVERS[name].is_installed():
            print(f"skipped: {name} is not installed; `. .ci/servers` installs it")
            continue
        with tempfile.TemporaryDirectory() as temporary:
            scene = Scene(name, Path(temporary), int(os.environ.get("PORT", "21500")) + 20 * at, size, False)
            scene.stage.mkdir()
            try:
                scene.cluster.found()
                check(Manager(scene))
            finally:
                scene.cluster.kill()


if __name__ == "__main__":
    sys.exit(main())
