//! Programs on dqlite or its fork cowsql. The directory of the log holds all of their database.

use std::path::{Path, PathBuf};

use crate::api::Format;
use crate::formats::dqlite::PROFILE;
use crate::formats::dqlite::yaml::{INFO, Yaml};
use crate::io::shell::quoted;
use crate::servers::releases::{LogStore, Releases, Server as Facts};
use crate::servers::start::{Effect, Symptom};
use crate::servers::{Recognition, Recovery, Server, Site};
use raftlog_model::remedy::{Rejoin, Remedy};
use raftlog_model::{Code, Fault, LogIndex, LogState};

const fn facts(name: &'static str, stores: &'static [LogStore], source: &'static str) -> Facts {
    Facts {
        name,
        stores,
        otherwise: "",
        both: "",
        peers: None,
        refuses: &[],
        lock_wait_s: Some(0),
        source,
    }
}

const fn store(opened: &'static str) -> [LogStore; 1] {
    [LogStore { format: Format::Dqlite, releases: Releases::All, opened, configure: "" }]
}

static ANY: Facts =
    facts("dqlite", &store("by programs on dqlite or cowsql"), "dqlite 1.11.1 and 1.18.6 were run");
static LXD: Facts =
    facts("LXD", &store("by LXD"), "its guide on recovering a cluster; no LXD was run");
static INCUS: Facts =
    facts("Incus", &store("by Incus"), "its guide on recovering a cluster; no Incus was run");
static MICROK8S: Facts =
    facts("MicroK8s", &store("by MicroK8s"), "its guide on lost quorum; no MicroK8s was run");

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Dqlite {
    Lxd,
    Incus,
    MicroK8s,
    /// Any other program.
    Any,
}

fn own_id(site: Site<'_>) -> Option<String> {
    Some(Yaml::read(site.fs, &site.store.join(INFO)).ok()?.ids().first()?.to_string())
}

impl Server for Dqlite {
    fn facts(&self) -> &'static Facts {
        match self {
            Dqlite::Lxd => &LXD,
            Dqlite::Incus => &INCUS,
            Dqlite::MicroK8s => &MICROK8S,
            Dqlite::Any => &ANY,
        }
    }

    fn opens(&self, format: Format, store: &Path) -> bool {
        format == Format::Dqlite && !self.keeps_copy(format, store)
    }

    /// LXD and Incus make this copy when they are upgraded.
    fn keeps_copy(&self, format: Format, copy: &Path) -> bool {
        format == Format::Dqlite && copy.ends_with("global.bak")
    }

    fn data_dir(&self, format: Format, store: &Path) -> Option<PathBuf> {
        (format == Format::Dqlite).then(|| store.to_owned())
    }

    fn recognise(&self, site: Site<'_>) -> Option<Recognition> {
        if site.format != Format::Dqlite {
            return None;
        }
        let path = std::path::absolute(site.store).ok()?;
        let (is_own, evidence) = match self {
            Dqlite::Lxd => {
                (path.ends_with("lxd/database/global"), "the log is in lxd/database/global")
            }
            Dqlite::Incus => {
                (path.ends_with("incus/database/global"), "the log is in incus/database/global")
            }
            Dqlite::MicroK8s => {
                (path.ends_with("kubernetes/backend"), "the log is in kubernetes/backend")
            }
            Dqlite::Any => (true, "the log is in dqlite's format"),
        };
        is_own.then(|| Recognition { evidence, node: own_id(site) })
    }

    fn id_source(&self) -> &'static str {
        INFO
    }

    fn wrote_state(&self, state: &LogState) -> bool {
        *self == Dqlite::Any && state.schema.as_deref() == Some(PROFILE.schema)
    }

    /// The reader plays the start through, and has one finding for the outcome.
    fn effect(&self, symptom: Symptom<'_>) -> Option<Effect> {
        use Code::{R101, R107, R109, R113, R114, R115, R116, R117, R121, R125, R126, R130};
        Some(match symptom.fault.code {
            R121 => Effect::Refuses,
            // Without its first configuration, the server may also crash.
            R130 if symptom.fault.index == Some(LogIndex(1)) => Effect::Fails,
            R130 => Effect::Loses,
            R114 => Effect::Torn,
            R113 if !symptom.is_error() => Effect::Harmless,
            R101 | R107 | R109 | R115 | R116 | R117 | R125 | R126 => Effect::Harmless,
            _ => Effect::Unknown,
        })
    }

    fn unprovable(&self, fault: &Fault) -> Option<&'static str> {
        let name = fault.place.as_ref()?.file.file_name().unwrap_or_default();
        match fault.code {
            Code::R117 if name.as_encoded_bytes().starts_with(b"corrupt-") => {
                Some("it has put entries aside at an earlier start")
            }
            Code::R128 if name.as_encoded_bytes().starts_with(b"open-") => {
                Some("it was killed, and a deleted segment at the end of its log would not show")
            }
            Code::R128 => Some("it has no log, and gets one only from a leader"),
            _ => None,
        }
    }

    fn unread(&self) -> &'static [&'static str] {
        match self {
            Dqlite::Any => &[],
            _ => &["what this program needs besides dqlite's directory"],
        }
    }

    fn harmless(&self) -> &'static [&'static str] {
        &["the SQLite databases that the entries build"]
    }

    fn own_remedy(&self, remedy: Remedy, store: &Path) -> Remedy {
        match remedy {
            Remedy::Rejoin(Rejoin { is_only_voter: Some(false), .. }) => {
                Remedy::Refill { dir: store.to_owned(), metadata: None }
            }
            other => other,
        }
    }

    fn recovery(&self) -> Option<Recovery> {
        Some(Recovery::Reconfigure)
    }

    fn reconfiguration(
        &self,
        dir: &Path,
        own: Option<&raftlog_model::Server>,
    ) -> Option<[String; 2]> {
        let wrapped = |command: &str, remove: &str| {
            let rejoin = format!(
                "remove each other member with `{remove} --force NAME`. It can then join as a new one"
            );
            Some([format!("run `{command} recover-from-quorum-loss`"), rejoin])
        };
        match self {
            Dqlite::Lxd => return wrapped("lxd cluster", "lxc cluster remove"),
            Dqlite::Incus => return wrapped("incus admin cluster", "incus cluster remove"),
            Dqlite::MicroK8s | Dqlite::Any => {}
        }
        let raftlog_model::Server { id, address, .. } = own?;
        let (address, file) = (quoted(address.as_ref()), dir.join("cluster.yaml"));
        let order = quoted(format!(".reconfigure {} {}", dir.display(), file.display()).as_ref());
        let run = format!(
            "make it the only member: printf -- '- ID: %s\\n  Address: %s\\n  Role: 0\\n' {id} {address} > {} && \
             dqlite -s {address} db {order}",
            quoted(file.as_os_str())
        );
        let others = "never start another node on its old files: it could win the election with an older log. \
            Let it join with an empty directory. To keep it as a member instead, add it to cluster.yaml before \
            .reconfigure, remove its segments, snapshots and metadata files afterwards, and give it the \
            segments, snapshots and cluster.yaml of the kept node";
        Some([run, others.to_owned()])
    }
}
