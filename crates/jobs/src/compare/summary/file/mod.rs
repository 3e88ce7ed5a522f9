//! A summary as a file: one JSON object with a checksum.
//!
//! Each part has a *note*, its stored form: `of` makes it, and `read` checks it and turns it back. The
//! checksum covers the notes as raftlog writes them, so the stored names and the order of their
//! fields never change.

mod finding;
mod log;
mod members;
mod node;
mod order;
mod state;
mod text;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use raftlog_model::{Code, GroupId, LogId, LogIndex, Term};
use raftlog_store::LogOrigin;
use raftlog_store::journal::GroupEnd;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::compare::summary::Summary;
use crate::compare::summary::file::node::NodeNote;
use crate::compare::summary::file::order::OrderNote;
use crate::compare::summary::file::state::StateNote;
use crate::node::application::Application;

const VERSION: u64 = 1;
/// A larger file is no summary.
pub const BYTES_MAX: usize = 64 << 20;

/// Why bytes that begin like a summary cannot be read as a summary.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum NoSummary {
    /// It ends too early, after this many bytes.
    #[error("the summary is truncated after {0} {unit}", unit = if *.0 == 1 { "byte" } else { "bytes" })]
    Truncated(usize),
    /// It was edited or damaged.
    #[error("the summary is damaged or incomplete: {0}")]
    Damaged(String),
    /// A later raftlog wrote it.
    #[error("the summary has {0}, which this version of raftlog does not support")]
    Newer(String),
}

/// An index and its term.
type IdNote = [u64; 2];

/// What `summary` prints.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SummaryFile {
    /// The version of this format: 1.
    raftlog_summary: u64,
    /// CRC-32 of the compact JSON of this object, with the checksum 0.
    checksum: u32,
    /// The version of raftlog.
    made_by: String,
    made_unix_s: u64,
    host: String,
    path: PathBuf,
    /// Whether the server may have been running.
    live: bool,
    /// Why the log could not be opened.
    unreadable: Option<String>,
    node: Option<NodeNote>,
    /// What the node's state database holds. The first releases lack this field, so `checksum` does
    /// not cover it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    state: Option<StateNote>,
    /// The codes of the findings for which the server does not start with all its data. `checksum`
    /// does not cover this field either.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    against_start: Vec<String>,
    /// The codes of the errors in spite of which it starts. They are outside `checksum` too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    starts_despite: Vec<String>,
    /// For a log in redb or FastLog: the groups whose vote lets a leader of openraft resume. Releases up
    /// to 0.6.0 lack this field, so it is outside `checksum`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    resumable: Option<Vec<Option<String>>>,
    /// Those of these groups whose grant `repair` can withdraw. Releases up to 0.9.0 lack this field and the
    /// next two, so they are outside `checksum`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    withdrawable: Vec<Option<String>>,
    /// For an application: each group, and the id of its last entry after the node's last recorded restore.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    restored_to: Vec<(Option<String>, IdNote)>,
    /// For an application: the table of its entries in redb, with `{}` for the name of a group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    log_table: Option<String>,
    /// For an application on openraft or raft-rs. Releases up to 0.7.0 lack this field, so it is outside
    /// `checksum`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    application: Option<Application>,
    /// What the oldest entries show about the start of the cluster. Releases up to 0.7.0 lack this field, so
    /// it is outside `checksum`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    origin: Option<OriginNote>,
    /// For a log in redb or FastLog: the digests that ignore the order within an entry. Releases up to 0.10.0
    /// lack this field, so it has a checksum of its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    unordered: Option<OrderNote>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
struct OriginNote {
    /// Whether a restore has created the cluster; null if the log does not reach back to its start.
    restored: Option<bool>,
    /// The index and the XXH32 of the oldest request.
    first_request: Option<(u64, u32)>,
}

fn names_of(groups: &BTreeSet<GroupId>) -> Vec<Option<String>> {
    groups.iter().map(|group| group.name().map(str::to_owned)).collect()
}

fn groups_named(names: &[Option<String>]) -> BTreeSet<GroupId> {
    names.iter().map(|name| name.as_deref().map_or(GroupId::Unnamed, GroupId::named)).collect()
}

impl Summary {
    /// Whether `head`, the beginning of a file, is that of a summary.
    pub fn begins(head: &[u8]) -> bool {
        text::begins(head)
    }

    /// The file.
    pub fn to_json(&self) -> String {
        let mut file = SummaryFile {
            raftlog_summary: VERSION,
            checksum: 0,
            made_by: env!("CARGO_PKG_VERSION").to_owned(),
            made_unix_s: self.made_unix_s,
            host: self.host.clone(),
            path: lossy(&self.path),
            live: self.is_live,
            unreadable: self.read.as_ref().err().cloned(),
            node: self.read.as_deref().ok().map(NodeNote::of),
            state: None,
            against_start: Vec::new(),
            starts_despite: Vec::new(),
            resumable: None,
            withdrawable: Vec::new(),
            restored_to: Vec::new(),
            log_table: None,
            application: None,
            origin: None,
            unordered: None,
        };
        file.checksum = crc32fast::hash(file.compact().as_bytes());
        file.state = self.read.as_ref().ok().and_then(|read| read.node.state).map(StateNote::of);
        let codes = self.read.iter().flat_map(|read| &read.node.against_start);
        let unfinished = self.is_partly_changed.then_some(Code::UNFINISHED_CHANGE);
        file.against_start = codes.chain(&unfinished).map(Code::to_string).collect();
        let harmless = self.read.iter().flat_map(|read| &read.node.starts_despite);
        file.starts_despite = harmless.map(Code::to_string).collect();
        if let Ok(read) = &self.read
            && read.traits.is_redb_or_fastlog()
            && let Some(groups) = &read.node.keys.resumable
        {
            file.resumable = Some(names_of(groups));
            file.withdrawable = names_of(&read.node.keys.withdrawable);
            file.log_table.clone_from(&read.log_table);
            for end in &read.shortened_to {
                file.restored_to.push((end.group.clone(), [end.index, end.term]));
            }
        }
        file.application = self.read.as_ref().ok().and_then(|read| read.node.application.clone());
        let origin = self.read.as_ref().ok().map(|read| read.origin);
        file.origin = origin.filter(|origin| *origin != LogOrigin::default()).map(|origin| {
            OriginNote { restored: origin.is_restored, first_request: origin.first_request }
        });
        let embedded = self.read.as_deref().ok().filter(|read| read.traits.is_redb_or_fastlog());
        file.unordered = embedded.map(OrderNote::of);
        file.compact() + "\n"
    }

    /// Reads a file, also one that a terminal, an editor or `jq` has reformatted.
    ///
    /// # Errors
    /// See [`NoSummary`].
    pub fn from_json(bytes: &[u8]) -> Result<Summary, NoSummary> {
        let decoded = text::text_of(bytes);
        let (version, json) = text::locate(&decoded, bytes.len())?;
        if version != VERSION {
            return Err(NoSummary::Newer(format!("version {version}")));
        }
        if text::has_several(json) {
            return Err(NoSummary::Damaged(
                "the file has several summaries; give each its own file".to_owned(),
            ));
        }
        let mut file = SummaryFile::deserialize(&mut serde_json::Deserializer::from_str(json))
            .map_err(|error| NoSummary::Damaged(error.to_string()))?;
        let expected = std::mem::take(&mut file.checksum);
        let state = file.state.take().map(StateNote::read).transpose()?;
        let codes = std::mem::take(&mut file.against_start);
        let codes = codes.iter().filter_map(|code| Code::parse(code));
        let is_partly_changed = codes.clone().any(|code| code == Code::UNFINISHED_CHANGE);
        let codes = codes.collect();
        let harmless =
            file.starts_despite.drain(..).filter_map(|code| Code::parse(&code)).collect();
        let resumable = file.resumable.take();
        let withdrawable = std::mem::take(&mut file.withdrawable);
        let restored_to = std::mem::take(&mut file.restored_to);
        let log_table = file.log_table.take();
        let application = file.application.take();
        let origin = file.origin.take();
        let unordered = file.unordered.take();
        let found = crc32fast::hash(file.compact().as_bytes());
        if expected != found {
            return Err(NoSummary::Damaged(format!("its checksum is {found}, not {expected}")));
        }
        let SummaryFile { host, path, made_unix_s, live: is_live, unreadable, node, .. } = file;
        let mut read =
            node.map(|node| node.read(&host, state, codes, harmless).map(Box::new)).transpose()?;
        if let Some(read) = &mut read {
            read.node.application = application;
            OrderNote::add(unordered, read)?;
            read.log_table = log_table;
            if let Some(OriginNote { restored, first_request }) = origin {
                read.origin = LogOrigin { is_restored: restored, first_request };
            }
            read.node.keys.resumable = resumable.as_deref().map(groups_named);
            read.node.keys.withdrawable = groups_named(&withdrawable);
            for (group, [index, term]) in restored_to {
                read.shortened_to.push(GroupEnd { group, index, term });
            }
        }
        Ok(Summary {
            host,
            path,
            made_unix_s,
            is_live,
            is_partly_changed,
            read: read.ok_or(unreadable.unwrap_or_default()),
        })
    }
}

impl SummaryFile {
    fn compact(&self) -> String {
        // Paths are text by now, and nothing else can fail.
        serde_json::to_string(self).unwrap_or_default()
    }
}

fn lossy(path: &Path) -> PathBuf {
    path.to_string_lossy().into_owned().into()
}

fn id_note(id: LogId) -> IdNote {
    [id.index.0, id.term.0]
}

fn id_of([index, term]: IdNote) -> LogId {
    LogId { index: LogIndex(index), term: Term(term) }
}

/// The one of `all` that has the name `wanted`. Any other name is of a later release.
fn named<T: Copy>(all: &[T], name: fn(T) -> &'static str, wanted: &str) -> Result<T, NoSummary> {
    all.iter()
        .copied()
        .find(|one| name(*one) == wanted)
        .ok_or_else(|| NoSummary::Newer(format!("{wanted:?}")))
}

fn invalid(what: &str) -> NoSummary {
    NoSummary::Damaged(format!("invalid {what}"))
}

fn number_of(digits: &str) -> Result<u64, NoSummary> {
    u64::from_str_radix(digits, 16).map_err(|_| invalid("id"))
}
