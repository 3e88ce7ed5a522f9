//! The procedures that `raftlog runbook` prints. Each switches the nodes of a cluster to another
//! log format, and is a set of values for the placeholders of the template `switch.md`.

mod wal;

use std::path::Path;

use raftlog_model::TimeForm;
use raftlog_store::Format;
use raftlog_store::open::app_files::usual_fastlog;
use raftlog_store::raft_fastlog::{PRECAUTIONS, RISKS};
use raftlog_store::releases::{Release, Releases, Trouble};
use raftlog_store::servers::services::{ANY_REDB_PROGRAM, DKRON, Program};

use crate::migrate::LossName;

/// The name of a procedure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Name {
    /// Dkron from BoltDB to raft-fastlog.
    DkronFastlog,
    /// Dkron from raft-fastlog back to BoltDB.
    DkronBoltdb,
    /// A log in redb to raftlog's FastLog.
    RedbToFastlog,
    /// Consul from BoltDB to raft-wal.
    ConsulWal,
    /// Consul from raft-wal back to BoltDB.
    ConsulBoltdb,
    /// Nomad from BoltDB to raft-wal.
    NomadWal,
    /// Nomad from raft-wal back to BoltDB.
    NomadBoltdb,
    /// Vault from BoltDB to raft-wal.
    VaultWal,
    /// Vault from raft-wal back to BoltDB.
    VaultBoltdb,
}

impl Name {
    /// Every procedure.
    pub const ALL: [Name; 9] = [
        Name::DkronFastlog,
        Name::DkronBoltdb,
        Name::RedbToFastlog,
        Name::ConsulWal,
        Name::ConsulBoltdb,
        Name::NomadWal,
        Name::NomadBoltdb,
        Name::VaultWal,
        Name::VaultBoltdb,
    ];

    /// The name as it is written on the command line.
    pub fn as_str(self) -> &'static str {
        match self {
            Name::DkronFastlog => "dkron-fastlog",
            Name::DkronBoltdb => "dkron-boltdb",
            Name::RedbToFastlog => "redb-to-fastlog",
            Name::ConsulWal => "consul-wal",
            Name::ConsulBoltdb => "consul-boltdb",
            Name::NomadWal => "nomad-wal",
            Name::NomadBoltdb => "nomad-boltdb",
            Name::VaultWal => "vault-wal",
            Name::VaultBoltdb => "vault-boltdb",
        }
    }

    /// The old log and the new log.
    #[doc(hidden)]
    pub fn logs(self) -> [&'static ServerLog; 2] {
        [&self.procedure().from, &self.procedure().to]
    }

    /// What an operator must know before the maintenance window, one line each.
    #[doc(hidden)]
    pub fn notes(self) -> Vec<String> {
        self.procedure().notes()
    }

    pub(super) fn procedure(self) -> &'static Procedure {
        match self {
            Name::DkronFastlog => &DKRON_FASTLOG,
            Name::DkronBoltdb => &DKRON_BOLTDB,
            Name::RedbToFastlog => &REDB_TO_FASTLOG,
            Name::ConsulWal => &wal::CONSUL_WAL,
            Name::ConsulBoltdb => &wal::CONSUL_BOLTDB,
            Name::NomadWal => &wal::NOMAD_WAL,
            Name::NomadBoltdb => &wal::NOMAD_BOLTDB,
            Name::VaultWal => &wal::VAULT_WAL,
            Name::VaultBoltdb => &wal::VAULT_BOLTDB,
        }
    }
}

/// One log format of a program, with its path and the configuration that selects it.
#[non_exhaustive]
pub struct ServerLog {
    /// The format.
    pub format: Format,
    /// Suffix that is added to the file name while the servers use another log.
    pub ending: &'static str,
    /// Where a server looks for this log in its data directory.
    pub path: &'static str,
    /// The setting that makes a server open this log. The script puts this text in single quotes,
    /// so it must not contain any.
    pub required_setting: &'static str,
    /// The name of what a conversion of another log to this one loses.
    pub allowed_loss: Option<LossName>,
    /// The encoding of append times that the server needs in this log. `None` keeps their encoding.
    pub time_form: Option<TimeForm>,
}

impl ServerLog {
    const fn boltdb(path: &'static str, needs: &'static str, times: Option<TimeForm>) -> ServerLog {
        ServerLog {
            format: Format::BoltDb,
            ending: "boltdb",
            path,
            required_setting: needs,
            allowed_loss: None,
            time_form: times,
        }
    }

    const fn raft_wal(path: &'static str, needs: &'static str) -> ServerLog {
        ServerLog {
            format: Format::RaftWal,
            ending: "raft-wal",
            path,
            required_setting: needs,
            allowed_loss: Some(LossName::Hole),
            time_form: KEEP_FORM,
        }
    }
}

/// The values that one procedure fills into the template.
pub(super) struct Procedure {
    /// The program whose servers are switched.
    pub(super) program: &'static Program,
    /// The old log.
    from: ServerLog,
    /// The new log.
    pub(super) to: ServerLog,
    title: &'static str,
    purpose: &'static str,
    /// What to prepare besides the configuration, one line each.
    preparations: &'static str,
    /// What the conversion loses. The template puts it at the end of a sentence.
    losses: &'static str,
    /// What a rollback loses. The template puts it in parentheses after "no entry, term or vote is
    /// lost".
    rollback_losses: &'static str,
    /// A sentence on how to configure a server for the new log.
    configure: &'static str,
    /// A sentence on how the script's `START_OLD` command restarts the servers on the old log.
    how_to_restart_on_old_log: &'static str,
}

impl Procedure {
    /// The placeholders of the template and their values.
    pub(super) fn placeholders(&self) -> Vec<(&'static str, String)> {
        let Procedure { from, to, .. } = self;
        let new_log = if to.format == Format::FastLog {
            format!("\"{}\"", usual_fastlog(Path::new("${LOG%/}")).display())
        } else if from.path == to.path {
            "\"$LOG\"".to_owned()
        } else {
            format!("'{}'", to.path)
        };
        let old_name = from.path.rsplit('/').next().unwrap_or(from.path);
        let mut placeholders = self.program.placeholders();
        placeholders.extend([
            ("oldest", self.oldest_release()),
            ("title", self.title.to_owned()),
            ("purpose", self.purpose.to_owned()),
            ("risks", self.risks().iter().flat_map(|risk| ["\n# ", risk]).collect()),
            ("before", self.notes().join("\n")),
            ("needs", to.required_setting.to_owned()),
            ("needs_old", from.required_setting.to_owned()),
            ("from", from.format.to_string()),
            ("to", to.format.to_string()),
            ("log", from.path.to_owned()),
            ("losses", self.losses.to_owned()),
            ("back_losses", self.rollback_losses.to_owned()),
            ("configure", self.configure.to_owned()),
            ("unconfigure", self.how_to_restart_on_old_log.to_owned()),
            ("new_log", new_log),
            ("old_name", format!("{}.{}", old_name, from.ending)),
        ]);
        placeholders
    }

    /// What speaks against the new log, and what to do about it.
    fn risks(&self) -> Vec<String> {
        let server = self.program.server();
        let truncated = server.and_then(|server| server.refusal(Trouble::TruncatedWal));
        match (self.to.format, server.zip(truncated)) {
            (Format::RaftFastlog, _) => {
                RISKS.iter().chain(PRECAUTIONS).map(ToString::to_string).collect()
            }
            (Format::RaftWal, Some((server, refusal))) => vec![format!(
                "{} {} after a new leader replaced the last entries of a {}. raftlog runbook \
                 {}-boltdb converts such a log back to BoltDB.",
                server.in_words(refusal.releases),
                refusal.effect,
                self.to.format,
                self.program.service
            )],
            _ => Vec::new(),
        }
    }

    /// The first release that opens the new log; empty if all do.
    pub(super) fn oldest_release(&self) -> String {
        let store = self.program.server().and_then(|server| server.store(self.to.format));
        match store.map(|store| store.releases) {
            Some(Releases::From(Release(major, minor, patch))) => {
                format!("{major}.{minor}.{patch}")
            }
            _ => String::new(),
        }
    }

    /// What an operator must know before the maintenance window, one line each: which releases open
    /// the new log, and what to prepare.
    fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        let server = self.program.server();
        if let Some((server, store)) =
            server.and_then(|server| Some((server, server.store(self.to.format)?)))
        {
            let releases = server.in_words(store.releases);
            notes.push(format!(
                "{releases} opens {}. Its configuration needs {}.",
                self.to.format,
                store.needed_configuration().unwrap_or("no change")
            ));
        }
        notes.extend(self.risks());
        notes.extend(self.preparations.lines().map(str::to_owned));
        // The script prints the notes as plain text, without Markdown backticks.
        notes.into_iter().map(|note| note.replace('`', "")).collect()
    }
}

/// The value of [`ServerLog::time_form`] that leaves the encoding of append times unchanged.
const KEEP_FORM: Option<TimeForm> = None;
const DKRON_BOLTDB_LOG: ServerLog =
    ServerLog::boltdb("raft/raft.db", "no --fast option", KEEP_FORM);
const DKRON_FASTLOG_LOG: ServerLog = ServerLog {
    format: Format::RaftFastlog,
    ending: "fastlog",
    path: "raft/raft.db",
    required_setting: "the --fast option",
    allowed_loss: Some(LossName::AppendedAt),
    time_form: KEEP_FORM,
};

static DKRON_FASTLOG: Procedure = Procedure {
    program: &DKRON,
    from: DKRON_BOLTDB_LOG,
    to: DKRON_FASTLOG_LOG,
    title: "Dkron from BoltDB to raft-fastlog",
    purpose: "\
Dkron's own procedure for this deletes the Raft log, and with it every job not yet in a snapshot.
This procedure converts the log: entries, terms, votes, membership and snapshots stay, and the
cluster sees an ordinary restart.",
    preparations: "Set LOG and NEW_LOG to the path at which Dkron Pro keeps its file.",
    losses: "\
append times (`appended-at`), which servers do not need. An entry with extensions would stop the
script with exit code 12, but Dkron writes no such entry",
    rollback_losses: "except append times, which raft-fastlog does not hold",
    configure: "From now on the server needs the option `--fast`.",
    how_to_restart_on_old_log: "`START_OLD` starts them without `--fast`.",
};

static DKRON_BOLTDB: Procedure = Procedure {
    program: &DKRON,
    from: DKRON_FASTLOG_LOG,
    to: DKRON_BOLTDB_LOG,
    title: "Dkron from raft-fastlog back to BoltDB",
    purpose: "\
Undoes the switch, keeping what the servers have written since they moved to raft-fastlog. If no
server has started on the new log yet, `sh dkron-fastlog.sh rollback` is quicker and restores the
old file.",
    preparations: "Set LOG and NEW_LOG if a Dkron Pro server keeps its file elsewhere.",
    losses: "nothing; append times were lost in the switch to raft-fastlog",
    rollback_losses: "except the append times of entries written since the switch",
    configure: "From now on the server must not be given the option `--fast`.",
    how_to_restart_on_old_log: "`START_OLD` starts them with `--fast`.",
};

static REDB_TO_FASTLOG: Procedure = Procedure {
    program: &ANY_REDB_PROGRAM,
    from: ServerLog {
        format: Format::Redb,
        ending: "redb",
        path: "raft/raft.db",
        required_setting: "the option for redb",
        allowed_loss: None,
        time_form: KEEP_FORM,
    },
    to: ServerLog {
        format: Format::FastLog,
        ending: "fastlog",
        path: "raft/raft.db",
        required_setting: "the option for FastLog",
        allowed_loss: None,
        time_form: KEEP_FORM,
    },
    title: "From redb to raftlog's FastLog",
    purpose: "\
For applications that keep their Raft log in redb and can open a FastLog instead. Entries, terms,
votes, membership and snapshots stay, and the cluster sees an ordinary restart.",
    preparations: "\
Prepare the options with which the servers open a FastLog, so that START can apply them.
If the log has another name, set LOG. Set HEALTH to a command that reads data from the server.
If the state machine is in the same file as the log, set STATE to the name of a new file for it.",
    losses: "nothing",
    rollback_losses: "nothing else is lost either",
    configure: "From now on the server must open a FastLog: `START` must ensure that it does.",
    how_to_restart_on_old_log: "`START_OLD` starts them so that they open redb.",
};
