"""Runs raftlog's runbooks on real servers: Vault's through and back, also under load with --rolling,
and `plan` on releases that are too old. Arguments name the checks to run; without any, all run."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from scene import Scene, Shape
from servers import SERVERS
from servers.cluster import ENVIRONMENT, PORTS


class Manager:
    """Stands in for a service manager. The script asks it by adding a line to a file, which keeps the order."""

    def __init__(self, scene: Scene) -> None:
        self.scene, self.cluster = scene, scene.cluster
        self.inbox = scene.root / "inbox"
        self.inbox.touch()
        # For each server that was stopped: which, and how many others were running.
        self.stops = []
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self) -> None:
        with self.inbox.open() as orders:
            while self.inbox.exists():
                if order := orders.readline():
                    action, node = order.split("-n")
                    self.obey(action, int(node))
                else:
                    time.sleep(0.05)

    def obey(self, action: str, node: int) -> None:
        if action == "stop" and self.cluster.is_alive(node):
            others = sum(self.cluster.is_alive(it) for it in self.cluster.nodes if it != node)
            self.stops.append((node, others))
            self.cluster.processes[node].send_signal(signal.SIGTERM)
            # The script may ask for a start as soon as the log is closed, which is before the process ends.
            self.cluster.processes[node].wait()
        elif action != "stop" and not self.cluster.is_alive(node):
            self.cluster.settings = {"raft_wal": "true"} if action == "wal" else {}
            self.cluster.start(node)
            threading.Thread(target=self.cluster.has_started, args=[node], daemon=True).start()

    def render(self, name: str, form: str, flags: Sequence[str]) -> Path:
        nodes = ",".join(f"n{node}={self.cluster.data(node)}" for node in self.cluster.nodes)
        path = self.scene.root / f"{name}-{form}.{'sh' if form == 'sh' else 'yml'}"
        path.write_bytes(subprocess.check_output(["raftlog", "runbook", name, "--nodes", nodes, "--render", form, *flags]))
        return path

    def settings(self, name: str, node: str) -> dict[str, str]:
        new, old = ("wal", "bolt") if name.endswith("wal") else ("bolt", "wal")
        orders = {"STOP": "stop", "START": new, "START_OLD": old}
        settings = {key: f"echo {action}-{node} >> {self.inbox}" for key, action in orders.items()}
        token = self.cluster.headers().get("X-Vault-Token", "")
        return settings | {"BACKUPS": str(self.scene.root / "backups"), "VAULT_TOKEN": token}

    def run(self, name: str, *steps: str, flags: Sequence[str] = (), **changes: str) -> tuple[int, str]:
        """Returns the exit code and the output of a runbook's script."""
        settings = {f"ADDRESS_{node}": f"http://{self.cluster.address(node)}" for node in self.cluster.nodes}
        return run(["sh", self.render(name, "sh", flags), *steps], settings | self.settings(name, "$NODE") | changes)

    def play(self, name: str, *steps: str, flags: Sequence[str] = ()) -> tuple[int, str]:
        """The same for its playbook, with the settings that an operator would edit in the inventory."""
        inventory = self.render(name, "inventory", flags)
        text = inventory.read_text().replace("ansible_become: true", f"ansible_connection: local\n    ansible_python_interpreter: {sys.executable}")
        settings = self.settings(name, "{{ inventory_hostname }}")
        settings["BACKUPS"] += "/{{ inventory_hostname }}"
        settings["ADDRESS_1"] = f"http://127.0.0.1:{{{{ {self.cluster.first_port} + 5 * inventory_hostname[1:] | int }}}}"
        for key, value in settings.items():
            text = re.sub(rf"(?m)^( +{key}:) .*", rf"\1 {json.dumps(value)}", text)
        inventory.write_text(text)
        return run(["ansible-playbook", "-i", inventory, self.render(name, "ansible", flags), *(f"--tags={it}" for it in steps)], {})


def run(command: list[str | Path], settings: dict[str, str]) -> tuple[int, str]:
    done = subprocess.run(command, env=ENVIRONMENT | settings, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


class Load:
    """A client that writes without a break, to whichever node takes the write."""

    def __init__(self, scene: Scene) -> None:
        self.scene, self.is_over, self.longest_wait = scene, False, 0
        self.thread = threading.Thread(target=self.write, daemon=True)
        self.thread.start()

    def write(self) -> None:
        cluster, since = self.scene.cluster, time.monotonic()
        while not self.is_over:
            key = f"key{len(self.scene.acknowledged):04}x"
            is_written = any(cluster.put(node, key) for node in cluster.nodes)
            self.longest_wait = max(self.longest_wait, time.monotonic() - since)
            if is_written:
                self.scene.acknowledged.append(key)
                since = time.monotonic()
            time.sleep(0.05)

    def end(self) -> None:
        self.is_over = True
        self.thread.join()


def rolling(manager: Manager) -> None:
    scene, cluster = manager.scene, manager.cluster
    # START forgets the configuration: the placeholder stops that server, and the rollback brings it back.
    assert manager.run("vault-wal", "ready", flags=["--rolling"])[0] == 0
    code, output = manager.run("vault-wal", flags=["--rolling"], START=f"echo bolt-$NODE >> {manager.inbox}", PATIENCE="15")
    assert code == 1 and len({node for node, _ in manager.stops}) == 1, output
    assert not (cluster.data(manager.stops[0][0]) / "raft/raft.db").is_file(), output
    scene.write_surely(5)
    # It does so even if the quorum is gone meanwhile.
    victim = next(cluster.processes[it] for it in cluster.nodes if cluster.is_alive(it))
    victim.kill()
    victim.wait()
    code, output = manager.run("vault-wal", "rollback", flags=["--rolling"])
    assert code == 0, output
    roll_there_and_back(manager, manager.run)


def rolling_playbook(manager: Manager) -> None:
    if shutil.which("ansible-playbook"):
        roll_there_and_back(manager, manager.play)
    else:
        print("skipped: the rolling playbook, as Ansible is not installed")


def roll_there_and_back(manager: Manager, how: Callable[..., tuple[int, str]]) -> None:
    scene, cluster = manager.scene, manager.cluster
    for steps in [[], ["rollback"]]:
        [leader] = [it for it in cluster.nodes if '"is_self":true' in cluster.ask(it, "GET", "/v1/sys/leader")[1]]
        manager.stops.clear()
        load = Load(scene)
        code, output = how("vault-wal", *steps, flags=["--rolling"])
        load.end()
        assert code == 0, output
        assert [others for _, others in manager.stops] == [2, 2, 2] and manager.stops[-1][0] == leader, manager.stops
        assert all((cluster.data(node) / "raft/wal").exists() != bool(steps) for node in cluster.nodes)
        assert not scene.missing(), output
        print(
            f"vault-wal --rolling, {how.__name__} {' '.join(steps)}: all {len(scene.acknowledged)} writes are there;",
            f"the longest time between two was {load.longest_wait:.1f} s",
            flush=True,
        )


def through_and_back(manager: Manager) -> None:
    for name, *steps in [["vault-wal"], ["vault-wal", "rollback"], ["vault-wal"], ["vault-boltdb"], ["vault-boltdb", "rollback"]]:
        manager.scene.write_surely(20)
        code, output = manager.run(name, *steps)
        assert code == 0, output
        assert not manager.scene.missing(), output
        print(f"{name} {' '.join(steps)}: all {len(manager.scene.acknowledged)} writes are there", flush=True)


def finds_leader(manager: Manager) -> None:
    """The releases that can be installed cannot open raft-wal, but they answer the rolling script's questions."""
    name = f"{manager.scene.shape.server}-wal"
    assert manager.run(name, "ready", flags=["--rolling"])[0] == 0
    assert all(manager.run(name, "ready", flags=["--rolling"], VOTERS=it, PATIENCE="1")[0] == 1 for it in "24")
    assert manager.run(name, "roll", flags=["--rolling"], STOP="")[0] == 2
    assert manager.run(name, "rank", flags=["--rolling"])[1].split()[:3].count("3") == 1
    too_old(manager)


def too_old(manager: Manager) -> None:
    name = f"{manager.scene.shape.server}-wal"
    code, output = manager.run(name, "plan")
    assert code == 15 and "upgrade it" in output, output
    print(f"{name} plan: refuses this release")


def play(name: str, check: Callable[[Manager], None], port: int) -> None:
    if not SERVERS[name].is_installed():
        print(f"skipped: {name} is not installed; `. .ci/servers all` installs it")
        return
    with tempfile.TemporaryDirectory() as temporary:
        scene = Scene(Shape(name, 3), Path(temporary), port)
        try:
            scene.cluster.found()
            check(Manager(scene))
        finally:
            scene.cluster.kill()


def main() -> None:
    checks = [("vault", through_and_back), ("vault", rolling), ("vault", rolling_playbook), ("consul", finds_leader), ("nomad", finds_leader)]
    chosen = [(name, check) for name, check in checks if not sys.argv[1:] or check.__name__ in sys.argv[1:]]
    port = int(os.environ.get("PORT", "21500"))
    # They mostly wait for elections, so they run side by side.
    with ThreadPoolExecutor() as pool:
        for played in [pool.submit(play, name, check, port + PORTS * at) for at, (name, check) in enumerate(chosen)]:
            played.result()


if __name__ == "__main__":
    sys.exit(main())
