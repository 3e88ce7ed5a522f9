"""Deletes namespaces under a real API server, and takes them back with the script that raftlog exports."""

import argparse
import base64
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from servers import SERVERS, Cluster
from servers.cluster import ENVIRONMENT, wait
from servers.etcd import encoded
from tools import Broken
from undo_clients import client_of
from undo_history import bring_up
from undo_sources import run


class ControlPlane:
    """An API server and a controller manager on the cluster `etcd`."""

    def __init__(self, etcd: Cluster, root: Path) -> None:
        self.etcd, self.root, self.processes = etcd, root, {}
        self.environment = ENVIRONMENT | {"KUBECONFIG": str(root / "config"), "HOME": str(root), "no_proxy": "127.0.0.1"}
        subprocess.run(["openssl", "genrsa", "-out", root / "key", "2048"], check=True, capture_output=True)
        (root / "tokens").write_text("drill,admin,1,system:masters\n")
        self.kubectl(f"config set-cluster c --server=https://{etcd.address(2)} --insecure-skip-tls-verify")
        self.kubectl("config set-credentials u --token=drill")
        self.kubectl("config set-context x --cluster=c --user=u")
        self.kubectl("config use-context x")

    def kubectl(self, words: str, check: bool = True) -> str:
        done = subprocess.run(["kubectl", *words.split()], env=self.environment, cwd=self.root, capture_output=True, text=True, check=False)
        if done.returncode and check:
            raise Broken(f"kubectl {words}: {done.stderr[-300:]}")
        return done.stdout

    def start(self, program: str, flags: str) -> None:
        with open(self.root / f"{program}.out", "wb") as output:
            self.processes[program] = subprocess.Popen([program, *flags.split()], env=self.environment, cwd=self.root, stdout=output, stderr=output)

    def start_api(self) -> None:
        self.start(
            "kube-apiserver",
            f"--etcd-servers=http://{self.etcd.address(1)} --bind-address=127.0.0.1 --advertise-address=127.0.0.1 "
            f"--secure-port={self.etcd.port(2)} --endpoint-reconciler-type=none --cert-dir=certs --token-auth-file=tokens "
            "--service-account-key-file=key --service-account-signing-key-file=key --service-account-issuer=drill "
            "--service-cluster-ip-range=10.0.0.0/24",
        )
        assert wait(lambda: self.kubectl("get --raw /readyz", check=False) == "ok", 120), "the API server does not start"

    def start_controllers(self) -> None:
        self.start("kube-controller-manager", "--kubeconfig=config --secure-port=0 --leader-elect=false --controllers=namespace,garbagecollector")

    def kill(self, *programs: str) -> None:
        for process in [self.processes.pop(it) for it in programs or list(self.processes)]:
            process.kill()
            process.wait()


def objects(etcd: Cluster, name: str) -> dict[bytes, str]:
    """The stored bytes of everything that has the name of this namespace in its key."""
    rows = client_of(etcd, 1).call("POST", "/v3/kv/range", {"key": encoded("/registry/"), "range_end": encoded("/registry0")})["kvs"]
    return {key: it["value"] for it in rows if name.encode() in (key := base64.b64decode(it["key"])).split(b"/")}


def take_back(plane: ControlPlane, name: str) -> None:
    """Begins at the obvious entry, which deletes the namespace's key, and lets raftlog find the right one."""
    etcd, root = plane.etcd, plane.root
    left_out = run(root, "rewind", etcd.data(1), "--live", "--before", 3, "--dry-run")["result"]["left_out"]
    last = max(it["index"] for it in left_out if (it["request"], it["keys"]) == ("txn delete", [f"/registry/namespaces/{name}"]))
    export = ["raftlog", "export", etcd.data(1), "--live", "--namespace", name, "--output", "script", "--before", str(last)]
    late = subprocess.run(export, capture_output=True, text=True, check=False)
    if late.returncode != 3:
        raise Broken(f"an export from inside the deletion exits with {late.returncode}")
    client_of(etcd, 1).shell(f"{late.stderr.splitlines()[-1]} > restore.sh && sh restore.sh", root)


def drill(plane: ControlPlane, names: list[str]) -> None:
    etcd = plane.etcd
    plane.start_api()
    plane.start_controllers()
    (plane.root / "bytes").write_bytes(bytes(range(256)) + b"\n")
    for name in names:
        plane.kubectl(f"create namespace {name}")
        for kind in ["configmap c --from-file=bytes", "secret generic s --from-file=bytes", "service clusterip v --tcp=80", "deployment d --image=x"]:
            plane.kubectl(f"-n {name} create {kind}")
    before = {name: objects(etcd, name) for name in names}
    plane.kubectl(f"delete namespace {' '.join(names)} --timeout=120s")
    plane.kubectl("create configmap later --from-literal=a=b")
    later = objects(etcd, "later")
    plane.kill("kube-controller-manager")
    for name in names:
        take_back(plane, name)
    for when in ["at once", "after a restart"]:
        for name in names:
            found, listed = objects(etcd, name), plane.kubectl(f"-n {name} get cm,secret,svc,deploy -o name").split()
            # The API server adds an event when it gives a service its address again.
            wrong = [key for key, value in before[name].items() if found.get(key) != value]
            if wrong or len(listed) != 4:
                raise Broken(f"{when}, {name} lists {listed}, and these keys differ: {wrong}")
        if objects(etcd, "later") != later:
            raise Broken(f"{when}, a later write is gone")
        if when == "at once":
            plane.kill()
            etcd.kill()
            bring_up(etcd, [1], "etcd")
            plane.start_api()
            plane.start_controllers()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--etcd", default="etcd-3.6", choices=[it for it in SERVERS if it.startswith("etcd")])
    parser.add_argument("--each", type=int, default=5, help="the namespaces that are deleted")
    parser.add_argument("--port", type=int, default=15000)
    options = parser.parse_args()
    if not (SERVERS[options.etcd].is_installed() and all(map(shutil.which, ["kube-apiserver", "kubectl", "etcdctl", "openssl"]))):
        print(f"skipped: Kubernetes or {options.etcd} is not installed; tests/drills/README.md says how to get them")
        return
    with tempfile.TemporaryDirectory() as temporary:
        etcd = SERVERS[options.etcd](Path(temporary), options.port, 1, False)
        plane = ControlPlane(etcd, Path(temporary))
        try:
            etcd.found()
            drill(plane, [f"shop{number}" for number in range(options.each)])
        finally:
            plane.kill()
            etcd.kill()
    print(f"{options.each} namespaces have come back, byte for byte")


if __name__ == "__main__":
    sys.exit(main())
