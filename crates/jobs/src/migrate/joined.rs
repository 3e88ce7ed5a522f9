//! Copies many stores into one target. The log of each store becomes a group.

use std::fmt::Display;
use std::path::Path;

use raftlog_model::event::Observer;
use raftlog_model::{Code, Finding, GroupId, IndexRange, LogIndex};
use raftlog_store::servers::Advisor;
use raftlog_store::target::Target;
use raftlog_store::{
    Format, GroupedStore, MemberAndCluster, OpenStore, Recognised, SinkOptions, Store, StoreError,
};

use crate::migrate::{
    Error, Outcome, RealTargets, Request, Source, outcome_of, run, unmigrated_snapshots_note,
};

/// Several stores, read as the groups of one.
pub struct Joined {
    store: GroupedStore,
    members: Vec<Member>,
    notes: Notes,
}

struct Member {
    name: GroupId,
    description: Recognised,
}

impl Joined {
    /// Each store gets the name beside it.
    ///
    /// # Errors
    /// If the groups of a store cannot be listed, or two groups would have the same name.
    pub fn of(named: Vec<(GroupId, OpenStore)>) -> Result<Joined, StoreError> {
        let mut stores = Vec::new();
        let mut members = Vec::new();
        let mut notes = Notes::default();
        for (name, OpenStore { store, description, snapshots, .. }) in named {
            if let Some(note) = snapshots.as_ref().and_then(unmigrated_snapshots_note) {
                notes.lines.push(format!("{}: {note}", escaped(&name)));
            }
            stores.push((name.clone(), store));
            members.push(Member { name, description });
        }
        note_same_members(&stores, &mut notes);
        Ok(Joined { store: GroupedStore::new(stores)?, members, notes })
    }

    /// The file or directory of each store. The target gets the owner of the first.
    pub fn paths(&self) -> impl Iterator<Item = &Path> {
        self.members.iter().map(|member| member.description.store.as_path())
    }

    /// How the store at `position` was recognised.
    pub fn description(&self, position: usize) -> Option<&Recognised> {
        self.members.get(position).map(|member| &member.description)
    }

    /// The position of the store from which a group of the target comes.
    pub fn position_of(&self, group: &GroupId) -> Option<usize> {
        // The groups of a store that has several are called `NAME/group`.
        self.members.iter().position(|member| {
            let rest = member.name.name().and_then(|name| group.name()?.strip_prefix(name));
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        })
    }

    /// Migrates all stores into `target`.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn run(
        &self,
        request: &Request,
        target: Target,
        targets: &RealTargets<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Outcome, Error> {
        self.paths().try_for_each(|path| target.refuse_overlap(path))?;
        let formats = self.store.formats();
        let options = request.as_given(SinkOptions {
            redb_format: request.redb_format,
            redb_schema: request.target_schema(formats.contains(&Format::Redb)),
            durability: request.durability,
            ..SinkOptions::default()
        });
        let path = self.paths().next().unwrap_or(Path::new(""));
        let source = Source { store: &self.store, path, snapshots: None };
        let mut migrated = run(source, target, &options, targets, targets.clock, observer);
        if let Some(Outcome { migration, findings }) = outcome_of(&mut migrated) {
            let formats: Vec<&str> = formats.iter().map(|format| format.as_str()).collect();
            migration.plan.from = formats.join(", ");
            migration.plan.notes.extend(self.notes.lines.iter().cloned());
            findings.update(|finding| {
                let position = finding.group.as_ref().and_then(|group| self.position_of(group));
                match position.and_then(|at| self.members.get(at)) {
                    Some(member) => Advisor::of(&member.description).advise(finding),
                    None => finding.advice = None,
                }
            });
            findings.extend(self.notes.copies.iter().cloned());
        }
        migrated
    }
}

fn escaped(group: &GroupId) -> impl Display {
    group.name().unwrap_or_default().escape_debug()
}

#[derive(Default)]
struct Notes {
    lines: Vec<String>,
    /// One finding for each store that is a copy of another one.
    copies: Vec<Finding>,
}

/// Adds a note for each log with the same member id and cluster id as an earlier one. Clusters that
/// were bootstrapped the same way share these ids, so only matching entries prove that one log is a
/// copy of the other.
fn note_same_members(stores: &[(GroupId, Box<dyn Store>)], notes: &mut Notes) {
    let owner = |store: &dyn Store| {
        let group = store.groups().ok()?.into_iter().next()?;
        MemberAndCluster::of(&store.state(&group).ok()?)
    };
    let mut known: Vec<(MemberAndCluster, &GroupId, &dyn Store)> = Vec::new();
    for (name, store) in stores {
        let Some(owner) = owner(store.as_ref()) else { continue };
        let mut same_ids = known.iter().filter(|(known, ..)| *known == owner);
        // Read errors are reported when the store is copied.
        let same_log = same_ids
            .clone()
            .find(|(.., other)| is_copy(*other, store.as_ref()).unwrap_or_default());
        if let Some((_, earlier, _)) = same_log.or_else(|| same_ids.next()) {
            let earlier = escaped(earlier);
            let name = escaped(name);
            let member = owner.member;
            let same_member = format!("{earlier} and {name} are logs of member {member:x}");
            if same_log.is_some() {
                let found =
                    format!("{same_member} and have the same entries: one is a copy of the other");
                notes.copies.push(Finding::note(Code::STRAY_FILES, found));
            } else {
                notes.lines.push(format!(
                    "{same_member}, but perhaps of two clusters that were started in the same way"
                ));
            }
        }
        known.push((owner, name, store.as_ref()));
    }
}

/// Whether two logs have the same entries at the end of their common index range. Entries without
/// payload prove nothing, because they are identical in clusters that were bootstrapped the same
/// way.
fn is_copy(one: &dyn Store, other: &dyn Store) -> Result<bool, StoreError> {
    /// Number of entries that are compared.
    const COMPARED_ENTRIES: u64 = 9;
    let group = GroupId::Unnamed;
    let bounds = (one.state(&group)?.bounds, other.state(&group)?.bounds);
    let (Some(ours), Some(theirs)) = bounds else { return Ok(false) };
    let last = ours.last().min(theirs.last());
    let first =
        ours.first().max(theirs.first()).max(LogIndex(last.0.saturating_sub(COMPARED_ENTRIES - 1)));
    let Some(range) = IndexRange::new(first, last) else { return Ok(false) };
    let mut has_payload = false;
    for (ours, theirs) in one.entries(&group, range)?.zip(other.entries(&group, range)?) {
        let ours = ours?.entry;
        let theirs = theirs?.entry;
        let is_same = (ours.index, ours.term) == (theirs.index, theirs.term)
            && ours.payload_bytes() == theirs.payload_bytes();
        if !is_same {
            return Ok(false);
        }
        has_payload |= !ours.payload_bytes().is_empty();
    }
    Ok(has_payload)
}
