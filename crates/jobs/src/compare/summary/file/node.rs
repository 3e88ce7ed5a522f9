//! What a summary says about a node.

use std::collections::BTreeSet;
use std::path::PathBuf;

use raftlog_model::Code;
use raftlog_store::{Format, Owner, Recognised, StateMark};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::compare::outline::Outline;
use crate::compare::summary::file::finding::FindingNote;
use crate::compare::summary::file::log::LogNote;
use crate::compare::summary::file::members::{IdentityNote, PeersNote};
use crate::compare::summary::file::{NoSummary, lossy, named, number_of};
use crate::compare::summary::{Likeness, Summarized, Traits};
use crate::node::{Log, NodeState};

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub(super) struct NodeNote {
    format: String,
    server: Option<String>,
    store: PathBuf,
    data_dir: Option<PathBuf>,
    other_logs: Vec<PathBuf>,
    /// The node's id, the kind of evidence for it, and that in words.
    #[schemars(with = "Option<[String; 3]>")]
    member: Option<IdentityNote>,
    /// In hexadecimal.
    cluster: Option<String>,
    peers_json: Option<PeersNote>,
    holds_terms: bool,
    holds_extensions: bool,
    written_by_server: bool,
    log_digest: Option<String>,
    directory_digest: Option<String>,
    logs: Vec<LogNote>,
    /// Findings about the files.
    damage: Vec<FindingNote>,
    /// Findings about the rules of Raft and of the server.
    broken: Vec<FindingNote>,
    /// Findings from opening the log and reading its entries.
    #[serde(rename = "met")]
    entry_findings: Vec<FindingNote>,
    has_unreadable_entries: bool,
}

impl NodeNote {
    pub(super) fn of(read: &Summarized) -> NodeNote {
        let Summarized { node, description, traits, likeness, .. } = read;
        let log = |log: &Log| {
            LogNote::of(
                log,
                &node.keys,
                read.outlines.get(&log.group).unwrap_or(&Outline::default()),
            )
        };
        NodeNote {
            format: traits.format.as_str().to_owned(),
            server: node.server.map(|server| server.id.to_owned()),
            store: lossy(&description.store),
            data_dir: description.data_dir.as_deref().map(lossy),
            other_logs: node.other_logs.iter().map(|path| lossy(path)).collect(),
            member: node.identity.as_ref().map(IdentityNote::of),
            cluster: node.cluster.map(|id| format!("{id:x}")),
            peers_json: node.recovery.as_ref().map(PeersNote::of),
            holds_terms: traits.holds_terms,
            holds_extensions: traits.holds_extensions,
            written_by_server: traits.is_in_use,
            log_digest: likeness.log.clone(),
            directory_digest: likeness.directory.clone(),
            logs: node.logs.iter().map(log).collect(),
            damage: FindingNote::all(&node.damage),
            broken: FindingNote::all(&node.broken),
            entry_findings: FindingNote::all(&read.entry_findings),
            has_unreadable_entries: read.has_unreadable,
        }
    }

    pub(super) fn read(
        self,
        host: &str,
        state: Option<StateMark>,
        against_start: BTreeSet<Code>,
        starts_despite: BTreeSet<Code>,
    ) -> Result<Summarized, NoSummary> {
        let format = named(&Format::ALL, Format::as_str, &self.format)?;
        let keys = LogNote::keys(&self.logs);
        let mut logs: Vec<(Log, Outline)> =
            self.logs.into_iter().map(LogNote::read).collect::<Result<_, _>>()?;
        logs.sort_by(|(one, _), (other, _)| one.group.cmp(&other.group));
        let outlines =
            logs.iter().map(|(log, outline)| (log.group.clone(), outline.clone())).collect();
        let server = |name: String| {
            Owner::with_id(&name).ok_or_else(|| NoSummary::Newer(format!("{name:?}")))
        };
        let node = NodeState {
            server: self.server.map(server).transpose()?,
            keys,
            application: None,
            encodes_own_entries: false,
            state,
            against_start,
            starts_despite,
            identity: self.member.map(IdentityNote::read).transpose()?,
            cluster: self.cluster.as_deref().map(number_of).transpose()?,
            logs: logs.into_iter().map(|(log, _)| log).collect(),
            other_logs: self.other_logs,
            recovery: self.peers_json.map(PeersNote::read).transpose()?,
            container: Default::default(),
            damage: FindingNote::read_all(self.damage, host),
            broken: FindingNote::read_all(self.broken, host),
        };
        let mut description = Recognised::of(&self.store, format);
        description.data_dir = self.data_dir;
        Ok(Summarized {
            node,
            description,
            traits: Traits {
                format,
                holds_terms: self.holds_terms,
                holds_extensions: self.holds_extensions,
                is_in_use: self.written_by_server,
            },
            origin: Default::default(),
            likeness: Likeness { log: self.log_digest, directory: self.directory_digest },
            outlines,
            entry_findings: FindingNote::read_all(self.entry_findings, host),
            has_unreadable: self.has_unreadable_entries,
            shortened_to: Vec::new(),
            log_table: None,
        })
    }
}
