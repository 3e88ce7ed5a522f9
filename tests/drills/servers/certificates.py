"""A throw-away authority, and one certificate for all nodes and clients of a cluster."""

import ssl
import subprocess
from pathlib import Path

# Consul and Nomad know their servers by these names.
NAMES = "IP:127.0.0.1,DNS:localhost,DNS:server.dc1.consul,DNS:server.global.nomad"


class Certificates:
    def __init__(self, directory: Path) -> None:
        directory.mkdir()
        self.authority, self.certificate, self.key = (str(directory / it) for it in ("ca.pem", "node.pem", "node.key"))

        def openssl(arguments: str) -> None:
            subprocess.run(["openssl", *arguments.split()], cwd=directory, capture_output=True, check=True)

        for name in ("ca", "node"):
            openssl(f"ecparam -genkey -name prime256v1 -noout -out {name}.key")
        openssl("req -x509 -key ca.key -subj /O=authority -out ca.pem")
        # The gateway of etcd refuses a client whose certificate has a common name.
        extensions = f"-addext subjectAltName={NAMES} -addext basicConstraints=CA:FALSE"
        openssl(f"req -x509 -key node.key -subj /O=drills -CA ca.pem -CAkey ca.key {extensions} -out node.pem")
        # With a wrong owner, the servers run as another user.
        Path(self.key).chmod(0o644)
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.context.load_verify_locations(self.authority)
        self.context.load_cert_chain(self.certificate, self.key)
