"""Real servers on loopback. Each class knows how to start its server, write to it and read from it."""

from .cluster import Cluster
from .dkron import Dkron
from .dqlite import Dqlite
from .etcd import Etcd34, Etcd35, Etcd36, Etcd37
from .example import ExampleOnFastLog, ExampleOnRedb
from .hashicorp import Consul, Nomad, Vault
from .kvnode import OpenraftOnFastLog, OpenraftOnRedb, RaftRsOnFastLog, RaftRsOnRedb
from .lxd import Lxd
from .sofajraft import SofaJraft
from .swarm import Swarm

SERVERS: dict[str, type[Cluster]] = {
    "etcd-3.4": Etcd34,
    "etcd-3.5": Etcd35,
    "etcd-3.6": Etcd36,
    "etcd-3.7": Etcd37,
    "consul": Consul,
    "nomad": Nomad,
    "vault": Vault,
    "dkron": Dkron,
    "sofajraft": SofaJraft,
    "dqlite": Dqlite,
    "lxd": Lxd,
    "swarm": Swarm,
}
# raftlog knows the logs of these applications, but cannot predict whether they start.
EXAMPLES: dict[str, type[Cluster]] = {
    "kv-redb": ExampleOnRedb,
    "kv-fastlog": ExampleOnFastLog,
    "openraft-redb": OpenraftOnRedb,
    "openraft-fastlog": OpenraftOnFastLog,
    "raft-rs-redb": RaftRsOnRedb,
    "raft-rs-fastlog": RaftRsOnFastLog,
}
