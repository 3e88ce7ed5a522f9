//! Finds a log and a snapshot of hashicorp/raft that come from two clusters. The library records no
//! cluster id, and applies any log to any snapshot. Only the members can show the mix-up.

use std::path::Path;

use crate::api::place_of;
use crate::servers::beside::read;
use crate::servers::node_id::{differ_in_one_byte, is_uuid};
use crate::servers::snapshots::correction::position_in;
use crate::servers::snapshots::procedures::{ends_mix_up, keep_one, own_log, without_snapshots};
use crate::servers::snapshots::{
    DIR, META, Snapshot, Snapshots, UNFINISHED_SUFFIX, VerifyMethod, is_hashicorp_format, members,
    meta, vault,
};
use crate::servers::{Log, Membership, Recognised};
use raftlog_model::{Code, EntryKind, Finding, Findings, LogIndex, Server, Severity};
use raftlog_vfs::parent_of;

/// Members are compared in pairs, and a cluster has a handful.
const MEMBERS_MAX: usize = 256;
/// What else a mix-up causes. Their usual remedies would build on the wrong file.
const FOLLOW: [Code; 6] = [
    Code::HOLE,
    Code::LOW_TERM,
    Code::GAP_AFTER_SNAPSHOT,
    Code::TERM_MISMATCH,
    Code::DOUBTFUL_MEMBERS,
    Code::CHANGED_VALUE,
];

/// Whether `finding` says that log and snapshot come from two clusters.
pub(in crate::servers) fn is_mix_up(finding: &Finding) -> bool {
    finding.code == Code::TERM_MISMATCH
        && finding.index.is_none()
        && finding.remedy().is_some_and(ends_mix_up)
}

/// Whether `finding` says so, and that the snapshot is the foreign one.
pub(in crate::servers) fn is_foreign_snapshot(finding: &Finding) -> bool {
    is_mix_up(finding)
        && finding
            .file()
            .is_some_and(|it| it.ends_with(vault::STATE) || parent_of(it).ends_with(DIR))
}

/// The file or directory that may be another cluster's, if `findings` show a mix-up.
pub fn mixed_up_path(findings: &Findings) -> Option<&Path> {
    let file = findings.iter().filter(|it| is_mix_up(it)).find_map(Finding::file)?;
    // Beside a foreign snapshot, the others may be foreign too.
    Some(Some(parent_of(file)).filter(|dir| dir.ends_with(DIR)).unwrap_or(file))
}

impl Snapshots {
    /// Adds an error to `findings` if `log` and the snapshot in use come from two clusters.
    #[doc(hidden)]
    pub fn check_origin(&self, node: &Recognised, log: &Log, findings: &mut Findings) {
        let Some(finding) = self.mix_up(node, log) else { return };
        findings.update(|it| {
            if it.severity > Severity::Info && FOLLOW.contains(&it.code) {
                *it = it.clone().with_remedy(finding.remedy().cloned());
            }
        });
        findings.push(finding);
    }

    fn mix_up(&self, node: &Recognised, log: &Log) -> Option<Finding> {
        // A start with a `peers.json` may have stopped between its snapshot and the log's deletion.
        if !is_hashicorp_format(node.format) || self.recovery_servers().is_some() {
            return None;
        }
        // Beside a second backend, the server may never open this log. R117 says that.
        if !node.other_logs.is_empty() {
            return None;
        }
        let snapshot = self.list.iter().find(|it| members::is_used(it, log))?;
        let logged = strangers(snapshot, log)?;
        // Without `Peers`, the file is not from hashicorp/raft, and its members may be meant to differ.
        let described = read(self.fs(), &self.path_of(snapshot).join(META));
        if described.is_some_and(|bytes| meta::peers(&bytes).is_none_or(|all| all.is_empty())) {
            return None;
        }
        let own_id = node.ownership.as_ref().and_then(|it| it.node.as_deref());
        let has_node = |servers: &[Server]| servers.iter().any(|it| Some(it.id.as_str()) == own_id);
        let (file, which, remedy) = if has_node(&snapshot.servers) {
            (node.store.clone(), "the log belongs to another cluster", own_log(snapshot.index))
        } else if has_node(&logged.servers) {
            let steps = "Replace the other cluster's snapshot or state with this node's own";
            // Vault and rqlite keep their state in a database, which the log does not replace.
            let is_plain = matches!(snapshot.verify_method, Some(VerifyMethod::State(_)));
            let has_all = |last: &LogIndex| self.are_foreign_beyond(*last, &logged.servers);
            let last = end_if_whole(log).filter(|last| is_plain && has_all(last));
            let remedy =
                last.map_or_else(|| keep_one(&[steps]), |last| without_snapshots(&self.dir, last));
            (self.path_of(snapshot), "the snapshot belongs to another cluster", remedy)
        } else {
            let steps = "Use the member lists to find out whether the log or the snapshot belongs \
                to this node, and replace the other one with this node's own";
            (
                node.store.clone(),
                "the log and the snapshot belong to different clusters",
                keep_one(&[steps]),
            )
        };
        let found = format!(
            "{which}: entry {} lists {}, but {} lists {} since entry {}, and no member is in both",
            logged.since.index,
            ids(&logged.servers),
            snapshot.id,
            ids(&snapshot.servers),
            snapshot.membership_index
        );
        Some(Finding::note(Code::TERM_MISMATCH, found).at(place_of(&file)).with_remedy(remedy))
    }

    /// Whether every snapshot beyond the entry `last` is known to have none of the `own` members. One that
    /// is unreadable or unfinished shows its index in its name, and may be all that is left of later entries.
    fn are_foreign_beyond(&self, last: LogIndex, own: &[Server]) -> bool {
        let is_foreign = |it: &Snapshot| !it.servers.is_empty() && are_apart(&it.servers, own);
        let is_unread_beyond = |name: &str| {
            let position = position_in(name.trim_end_matches(UNFINISHED_SUFFIX));
            position.is_some_and(|(_, index)| index > last.0)
                && self.list.iter().all(|it| it.id != name)
        };
        let Ok(folders) = self.fs().list(&self.dir) else { return false };
        self.list.iter().all(|it| it.index <= last || is_foreign(it))
            && !folders.iter().filter_map(|it| it.file_name()?.to_str()).any(is_unread_beyond)
    }
}

/// The newest members in `log`, if it should know one of those in `snapshot`, and knows none.
///
/// Lists that merely differ prove nothing: each founder writes its own entry 1, a recovery claims that
/// index for its members, and a follower keeps uncommitted entries beside a snapshot that it receives.
fn strangers<'l>(snapshot: &Snapshot, log: &'l Log) -> Option<&'l Membership> {
    let stored = Membership::of_snapshot(snapshot).filter(is_comparable)?;
    let logged: Vec<&Membership> =
        log.membership.iter().chain(&log.earlier).filter(|it| **it != stored).collect();
    // An entry that was not read may have the common member.
    let mut counts = EntryKind::ALL.into_iter().zip(log.by_kind);
    let are_all_read = counts.any(|it| it == (EntryKind::Configuration, logged.len() as u64));
    let is_strange =
        |it: &&Membership| is_comparable(it) && are_apart(&it.servers, &stored.servers);
    let newest = logged.first().copied()?;
    let since = stored.since.index;
    // One entry changes one member, so entries that continue a list have a member of it.
    let is_continued = newest.since.index > since && !log.is_damaged && log.gaps().is_empty();
    // A follower that has slept through a recovery gets its snapshot from a leader that it never knew.
    let may_have_slept = since.0 == 1 && newest.servers.len() > 1 && !holds(log, snapshot.index);
    let is_proof = (holds(log, since) || is_continued) && since.0 > 0 && !may_have_slept;
    (is_proof && are_all_read && logged.iter().all(is_strange)).then_some(newest)
}

/// Before version 3 of the protocol, the id of a member is its address, which may change.
fn is_comparable(members: &Membership) -> bool {
    members.servers.len() <= MEMBERS_MAX && members.has_ids()
}

fn are_apart(some: &[Server], others: &[Server]) -> bool {
    some.iter().all(|one| !others.iter().any(|other| may_be(one, other)))
}

/// Whether both may be one member, of whose id one copy is damaged, or is its address.
fn may_be(one: &Server, other: &Server) -> bool {
    one.id == other.id
        || differ_in_one_byte(&one.id, &other.id)
        || one.address == other.address && !(is_uuid(&one.id) && is_uuid(&other.id))
}

/// The last entry of `log`, if it has all from entry 1 on.
fn end_if_whole(log: &Log) -> Option<LogIndex> {
    let is_whole = log.first?.index == LogIndex(1) && log.holes_total == 0 && !log.is_damaged;
    log.last.filter(|_| is_whole).map(|last| last.index)
}

fn holds(log: &Log, index: LogIndex) -> bool {
    log.first.zip(log.last).is_some_and(|(first, last)| (first.index..=last.index).contains(&index))
        && log.holes.len() as u64 == log.holes_total
        && !log.holes.iter().any(|hole| hole.contains(index))
}

fn ids(servers: &[Server]) -> String {
    Vec::from_iter(servers.iter().map(|it| it.id.as_str())).join(", ")
}
