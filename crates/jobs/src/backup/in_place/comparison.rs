//! Compares a node with its backup: whether both are of one member, and what only the node has.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::backup::Manifest;
use crate::backup::in_place::{Error, Forgone};
use crate::change::Node;
use crate::event::{Meter, Observer, Phase};
use crate::model::{Entry, EntryKind, Finding, IndexRange, LogIndex, Rule, Severity};
use crate::node::{Evidence, Log, NodeState, watching};
use crate::store::{Format, Level, OpenError, OpenOptions, OpenStore, Owner, StoreError};
use crate::vfs::{Clock, Fs, parent_of};

/// Findings that say that a part of a log cannot be read, or that its end may be gone.
const HIDES_ENTRIES: [Rule; 6] = [
    Rule::TORN_WRITE,
    Rule::DAMAGE,
    Rule::MISSING_FILES,
    Rule::DAMAGED_DATABASE,
    Rule::OLDER_COMMIT,
    Rule::UNDECODABLE,
];

/// A node or a backup whose log opens.
pub(super) struct Reading {
    pub opened: OpenStore,
    node: NodeState,
    /// All its logs. Of several, the one that reaches furthest was read.
    pub logs: Vec<PathBuf>,
    /// Whether one of the other logs does not open.
    has_unread_log: bool,
}

/// How the log of a node relates to that of its backup.
#[derive(Default)]
struct Overlap {
    /// The first entry that has another term in the backup.
    replaced: Option<LogIndex>,
    /// Whether the backup has the node's last entry, and so all its history.
    has_last: bool,
}

impl Reading {
    /// `None` if no log is there, or if it is too damaged to open.
    pub fn of(
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        options: &OpenOptions,
        observer: &mut dyn Observer,
    ) -> Result<Option<Reading>, Error> {
        let error = match watching(observer, |watch| {
            OpenStore::open(fs, clock, path, options, watch)
        }) {
            Ok(opened) => {
                let node = NodeState::read_alone((&opened).into(), Level::Full, None, observer)?;
                let logs = vec![opened.description.store.clone()];
                return Ok(Some(Reading { opened, node, logs, has_unread_log: false }));
            }
            Err(error) => error,
        };
        let logs = candidates(error, path)?;
        let mut all = Vec::new();
        for log in &logs {
            all.extend(Reading::of(fs, clock, log, options, observer)?);
        }
        let has_unread_log = all.len() < logs.len();
        let furthest = all.into_iter().max_by_key(|it| it.node.logs.iter().map(end_of).max());
        Ok(furthest.map(|it| Reading { logs, has_unread_log, ..it }))
    }

    pub fn format(&self) -> Format {
        self.opened.description.format
    }

    pub fn server(&self) -> Option<Owner> {
        self.node.server
    }

    pub fn error_in_log(&self) -> Option<&Finding> {
        let log = &self.opened.description.store;
        let is_in_log = |it: &&Finding| it.file().is_some_and(|file| file.starts_with(log));
        self.node.damage.iter().filter(is_in_log).find(|it| it.is_error() && hides_entries(it))
    }

    /// The highest number of voters among its groups.
    pub fn voters(&self) -> Option<usize> {
        let memberships = self.node.logs.iter().filter_map(Log::last_known_membership);
        let count =
            |sets: Vec<BTreeSet<&str>>| sets.into_iter().flatten().collect::<BTreeSet<_>>().len();
        memberships.map(|it| count(it.voter_sets())).filter(|count| *count > 0).max()
    }

    /// Every id that it shows to have been a member.
    fn members(&self) -> BTreeSet<&str> {
        let logs = self.node.logs.iter();
        let lists =
            logs.flat_map(|log| log.membership.iter().chain(&log.earlier).chain(&log.founders));
        lists.flat_map(|it| &it.servers).map(|server| server.id.as_str()).collect()
    }

    /// What this node has, and `backup` lacks.
    pub fn forgone(&self, backup: &Reading, observer: &mut dyn Observer) -> Result<Forgone, Error> {
        let findings = self.node.findings();
        let mut forgone = Forgone {
            is_uncertain: self.has_unread_log || findings.iter().any(|it| self.may_hide_end(it)),
            is_node_damaged: findings.errors() > 0,
            ..Forgone::default()
        };
        for log in &self.node.logs {
            let old = backup.node.log(&log.group);
            let after_backup = old.map(end_of).unwrap_or_default().next();
            let Overlap { replaced, has_last } = match old {
                Some(_) => self.overlap(backup, log, observer)?,
                None => Overlap::default(),
            };
            let lost =
                replaced.or(after_backup).and_then(|first| IndexRange::new(first, end_of(log)));
            // A restored cluster counts anew, so a backup with a higher index may be of an earlier history.
            forgone.is_uncertain |= lost.is_none() && log.last.is_some() && !has_last;
            forgone.entries.extend(lost.map(|range| (log.group.name().map(str::to_owned), range)));
            let (hard, old_hard) = (&log.state.hard, old.map(|it| &it.state.hard));
            let old_term = old_hard.and_then(|it| it.term);
            let has_other_vote =
                hard.vote.is_some() && old_hard.is_none_or(|it| it.vote != hard.vote);
            if hard.term > old_term || (hard.term == old_term && has_other_vote) {
                forgone.term = forgone.term.max(hard.term);
            }
        }
        Ok(forgone)
    }

    /// Whether the node may have had later entries or a later vote than those that can be read.
    fn may_hide_end(&self, finding: &Finding) -> bool {
        let is_state_lost = [Rule::MISSING_TERM, Rule::LOW_TERM, Rule::IMPOSSIBLE_STATE];
        // In a tree, the entries after a damaged page are found independently of it.
        let last = self.node.logs.first().and_then(|log| log.last).map(|id| id.index);
        let is_before_end =
            self.format() == Format::BoltDb && finding.index.is_some() && finding.index < last;
        let is_in_log =
            finding.file().is_none_or(|file| file.starts_with(&self.opened.description.store));
        finding.severity > Severity::Info
            && (is_state_lost.contains(&finding.code)
                || (hides_entries(finding) && is_in_log && !is_before_end))
    }

    /// Compares the entries that both `log` and `backup` have. Refuses the log of another cluster, in
    /// which the same indexes and terms name other commands.
    fn overlap(
        &self,
        backup: &Reading,
        log: &Log,
        observer: &mut dyn Observer,
    ) -> Result<Overlap, Error> {
        let (mut own, mut old) = (self.entries(log)?, backup.entries(log)?.peekable());
        let mut meter = Meter::start(Phase::Comparing, None, None, observer).map_err(stopped)?;
        let (mut replaced, mut same, mut different) = (None, 0_u64, 0_u64);
        let mut has_last = false;
        while old.peek().is_some()
            && let Some(entry) = own.next().transpose()?
        {
            meter.entry(entry.payload_bytes().len() as u64, observer).map_err(stopped)?;
            while let Some(earlier) =
                old.next_if(|it| !it.as_ref().is_ok_and(|it| it.index >= entry.index))
            {
                earlier?;
            }
            let Some(Ok(other)) =
                old.next_if(|it| it.as_ref().is_ok_and(|it| it.index == entry.index))
            else {
                continue;
            };
            has_last |= log.last == Some(other.id()) && is_same(&entry, &other);
            if entry.term != other.term {
                replaced.get_or_insert(entry.index);
            }
            // A leader may replace the last entries of a log, but not all since the cluster began.
            let counts = entry.term == other.term
                || (same == 0 && log.first.is_some_and(|it| it.index.0 <= 1));
            if counts && [entry.kind, other.kind] == [EntryKind::Command; 2] {
                *(if is_same(&entry, &other) { &mut same } else { &mut different }) += 1;
            }
        }
        meter.finish(observer).map_err(stopped)?;
        // Damage changes only a few entries.
        if different > same.max(1) {
            let why = format!("it is from another cluster: {different} of its entries differ");
            return Err(Error::Foreign(why));
        }
        Ok(Overlap { replaced, has_last })
    }

    /// The entries of the group of `log` that can be read.
    fn entries(
        &self,
        log: &Log,
    ) -> Result<impl Iterator<Item = Result<Entry, StoreError>>, StoreError> {
        let entries = match self.opened.store.entries(&log.group, IndexRange::ALL) {
            Err(StoreError::Fault(_)) => None,
            other => Some(other?),
        };
        let readable =
            entries.into_iter().flatten().filter(|it| !matches!(it, Err(StoreError::Fault(_))));
        Ok(readable.map(|it| Ok(it?.entry)))
    }
}

/// The logs of a directory that has several. Empty if the log is missing or damaged.
fn candidates(error: OpenError, path: &Path) -> Result<Vec<PathBuf>, Error> {
    let logs: Vec<PathBuf> = error.candidates().iter().filter(|it| *it != path).cloned().collect();
    if logs.iter().any(|log| logs.first().is_some_and(|first| parent_of(first) != parent_of(log))) {
        return Err(Error::Misfit("it holds the logs of several nodes".to_owned()));
    }
    match error.other() {
        Some(StoreError::Stopped | StoreError::Locked { .. }) => Err(Error::Store(error.into())),
        _ => Ok(logs),
    }
}

fn stopped<E>(_: E) -> StoreError {
    StoreError::Stopped
}

fn hides_entries(finding: &Finding) -> bool {
    HIDES_ENTRIES.contains(&finding.code)
}

/// The last entry that any file of the node shows.
fn end_of(log: &Log) -> LogIndex {
    let known = [log.recency().map(|(_, index)| index), log.committed_index()];
    let listed = log.state.bounds.map(IndexRange::last);
    known.into_iter().chain([listed]).max().flatten().unwrap_or_default()
}

fn is_same(one: &Entry, other: &Entry) -> bool {
    let time = |entry: &Entry| {
        entry.extra.appended_at.instant().map(|it| (it.unix_seconds, it.nanoseconds))
    };
    one.payload_bytes() == other.payload_bytes()
        && time(one).zip(time(other)).is_none_or(|(a, b)| a == b)
}

/// Refuses a backup that its own files, or those of the node, show to be of somebody else.
pub(super) fn refuse_stranger(
    (node, own): (&Node, Option<&Reading>),
    (manifest, server, backup): (&Manifest, Option<Owner>, &Reading),
) -> Result<(), Error> {
    let ownership = node.description().and_then(|it| it.ownership.as_ref());
    let own_server = own.and_then(Reading::server).filter(|it| it.is_known);
    let family = |server: Owner| server.fork_of.unwrap_or(server);
    if let Some((own, old)) = own_server.zip(server).filter(|(a, b)| family(*a) != family(*b)) {
        return Err(Error::Foreign(format!(
            "it is a backup of {}, but the node belongs to {}",
            old.name, own.name
        )));
    }
    let clusters = own.and_then(|it| it.node.cluster).zip(backup.node.cluster);
    if let Some((own, old)) = clusters.filter(|(own, old)| own != old) {
        return Err(Error::Foreign(format!(
            "it is from cluster {old:x}, but the node belongs to cluster {own:x}"
        )));
    }
    let (own_members, old_members) =
        (own.map(Reading::members).unwrap_or_default(), backup.members());
    let identity = |reading: &Reading| {
        let identity =
            reading.node.identity.as_ref().filter(|it| it.evidence != Evidence::OnlyMember);
        identity.map(|it| it.id.clone())
    };
    // Where no file records the id, the directories may be named after their members.
    let if_member = |name: &str| old_members.contains(name).then(|| name.to_owned());
    let recorded = manifest.layout.as_ref().and_then(|it| it.node.clone());
    let old_id = recorded.or(identity(backup)).or(if_member(&manifest.source));
    let by_name = node.home().file_name().and_then(|name| if_member(name.to_str()?));
    let own_id = own.and_then(identity).or(ownership.and_then(|it| it.node.clone())).or(by_name);
    if let Some((own, old)) = own_id.zip(old_id).filter(|(own, old)| own != old) {
        // A file with the id can be damaged or rewritten, while the log still names the right member.
        let is_id_wrong = !own_members.contains(&*own)
            && !old_members.contains(&*own)
            && own_members.contains(&*old);
        if !is_id_wrong {
            return Err(Error::Foreign(format!(
                "it is from member {old}, but the node is member {own}"
            )));
        }
    }
    match own_members.is_empty() || old_members.is_empty() || !own_members.is_disjoint(&old_members)
    {
        true => Ok(()),
        false => Err(Error::Foreign("it is from a cluster with different members".to_owned())),
    }
}
