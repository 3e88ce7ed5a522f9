//! Procedures that switch Consul, Nomad and Vault between BoltDB (the file `raft.db`) and raft-wal
//! (the directory `wal`). A setting selects the format. The programs differ in what they do if both
//! logs exist.

use raftlog_model::TimeForm;
use raftlog_store::servers::services::{CONSUL, NOMAD, VAULT};

use super::{Procedure, ServerLog};

const LOSSES: &str = "\
nothing, unless a restored snapshot has left a hole in the log. raft-wal cannot store holes, so the
entries before the hole are dropped (the loss `hole`). The snapshot covers these entries. If no
snapshot covers a hole, the script stops. An entry of more than 64 MiB, which raft-wal does
not read, stops the script with exit code 10 or 12";
const UNSEAL: &str = "\
A node is ready when it is unsealed: unseal it while the script waits, and set PATIENCE to the \
number of seconds that this takes.";
const NO_ROLLBACK_LOSSES: &str = "nothing else is lost either";

// The last argument of `ServerLog::boltdb` is the encoding of append times that the program can
// read. It is `None` if the program reads both; the times are then left unchanged.
const CONSUL_BOLTDB_LOG: ServerLog = ServerLog::boltdb(
    "raft/raft.db",
    r#"no raft_logstore { backend = "wal" }"#,
    Some(TimeForm::Old),
);
const CONSUL_WAL_LOG: ServerLog =
    ServerLog::raft_wal("raft/wal", r#"raft_logstore { backend = "wal" }"#);
const NOMAD_BOLTDB_LOG: ServerLog = ServerLog::boltdb(
    "server/raft/raft.db",
    r#"no raft_logstore { backend = "wal" } in the server block"#,
    None,
);
const NOMAD_WAL_LOG: ServerLog =
    ServerLog::raft_wal("server/raft/wal", r#"server { raft_logstore { backend = "wal" } }"#);
const VAULT_BOLTDB_LOG: ServerLog = ServerLog::boltdb(
    "raft/raft.db",
    r#"no raft_wal = "true" in storage "raft""#,
    Some(TimeForm::New),
);
const VAULT_WAL_LOG: ServerLog =
    ServerLog::raft_wal("raft/wal", r#"storage "raft" { raft_wal = "true" }"#);

pub(super) static CONSUL_WAL: Procedure = Procedure {
    program: &CONSUL,
    from: CONSUL_BOLTDB_LOG,
    to: CONSUL_WAL_LOG,
    title: "Consul from BoltDB to the write-ahead log",
    purpose: "\
Consul opens `raft.db` as long as it exists, regardless of `raft_logstore`. Without a conversion,
each server would have to rejoin the cluster and get its log from the others. This procedure converts the
log: entries, terms, votes, membership and snapshots stay, and the cluster sees an ordinary
restart.",
    preparations: "",
    losses: LOSSES,
    rollback_losses: NO_ROLLBACK_LOSSES,
    configure: "\
From now on the server needs `raft_logstore { backend = \"wal\" }`. Otherwise it creates an empty
`raft.db`.",
    how_to_restart_on_old_log: "\
`START_OLD` starts them. They open `raft.db`, regardless of `raft_logstore`.",
};

pub(super) static CONSUL_BOLTDB: Procedure = Procedure {
    program: &CONSUL,
    from: CONSUL_WAL_LOG,
    to: CONSUL_BOLTDB_LOG,
    title: "Consul from the write-ahead log back to BoltDB",
    purpose: "\
Undoes the switch, keeping what the servers have written since they moved to the write-ahead log.",
    preparations: "",
    losses: "nothing",
    rollback_losses: NO_ROLLBACK_LOSSES,
    configure: "\
From now on the server opens `raft.db`, regardless of `raft_logstore`.",
    how_to_restart_on_old_log: "`START_OLD` starts them with `raft_logstore { backend = \"wal\" }`.",
};

pub(super) static NOMAD_WAL: Procedure = Procedure {
    program: &NOMAD,
    from: NOMAD_BOLTDB_LOG,
    to: NOMAD_WAL_LOG,
    title: "Nomad servers from BoltDB to the write-ahead log",
    purpose: "\
Nomad refuses to start with the backend `wal` while `raft.db` exists. Nomad's own migration stops
if the node has never voted, or if a restored snapshot has left a hole in the log. This procedure
converts the log: entries, terms, votes, membership and snapshots stay, and the cluster sees an
ordinary restart.",
    preparations: "",
    losses: LOSSES,
    rollback_losses: NO_ROLLBACK_LOSSES,
    configure: "\
From now on the server needs the backend `wal`. Otherwise it creates an empty `raft.db`.",
    how_to_restart_on_old_log: "`START_OLD` starts them without the backend `wal`.",
};

pub(super) static NOMAD_BOLTDB: Procedure = Procedure {
    program: &NOMAD,
    from: NOMAD_WAL_LOG,
    to: NOMAD_BOLTDB_LOG,
    title: "Nomad servers from the write-ahead log back to BoltDB",
    purpose: "\
Undoes the switch, keeping what the servers have written since they moved to the write-ahead log.",
    preparations: "",
    losses: "nothing",
    rollback_losses: NO_ROLLBACK_LOSSES,
    configure: "From now on the server must not be configured to use the backend `wal`.",
    how_to_restart_on_old_log: "`START_OLD` starts them with the backend `wal`.",
};

pub(super) static VAULT_WAL: Procedure = Procedure {
    program: &VAULT,
    from: VAULT_BOLTDB_LOG,
    to: VAULT_WAL_LOG,
    title: "Vault from BoltDB to the write-ahead log",
    purpose: "\
Vault opens `raft.db` as long as it exists, regardless of `raft_wal`. This procedure converts
the log: entries, terms, votes and membership stay, `vault.db` is not touched, and the cluster sees
an ordinary restart.",
    preparations: UNSEAL,
    losses: LOSSES,
    rollback_losses: NO_ROLLBACK_LOSSES,
    configure: "\
From now on the server needs `raft_wal = \"true\"`. Otherwise it creates an empty `raft.db`.",
    how_to_restart_on_old_log: "`START_OLD` starts them. They open `raft.db`, regardless of `raft_wal`.",
};

pub(super) static VAULT_BOLTDB: Procedure = Procedure {
    program: &VAULT,
    from: VAULT_WAL_LOG,
    to: VAULT_BOLTDB_LOG,
    title: "Vault from the write-ahead log back to BoltDB",
    purpose: "\
Undoes the switch, keeping what the servers have written since they moved to the write-ahead log.
Append times are written in the form that Vault reads.",
    preparations: UNSEAL,
    losses: "nothing",
    rollback_losses: NO_ROLLBACK_LOSSES,
    configure: "From now on the server opens `raft.db`, regardless of `raft_wal`.",
    how_to_restart_on_old_log: "`START_OLD` starts them with `raft_wal = \"true\"`.",
};
