//! Presents several stores as one store with many groups. The caller names each store, and the
//! group names are derived from that name.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use crate::api::{
    Checked, Entries, Format, GroupSnapshot, HeadRuns, Heads, Level, LogSource, Profile, Record,
    RecordScan, Space, Store, StoreError, StoreFile, describe_group,
};
use raftlog_model::{Finding, GroupId, IndexRange, LogIndex, LogState, Server};

/// Maximum number of groups that an error lists.
const LISTED_MAX: usize = 20;

/// One of the combined stores.
struct Part {
    name: GroupId,
    /// Whether the store has a single group, which is then simply called `name`. Otherwise, group
    /// names are prefixed with `name` and a slash, as in `a/7`.
    is_single: bool,
    store: Box<dyn Store>,
}

/// Stores that are read together.
pub struct GroupedStore {
    parts: Vec<Part>,
    /// For each group: the position of its store in `parts`, and the group's name in that store.
    groups: BTreeMap<GroupId, (usize, GroupId)>,
    files: Vec<StoreFile>,
    findings: Vec<Finding>,
}

impl GroupedStore {
    /// Combines the given `(name, store)` pairs.
    ///
    /// # Errors
    /// `Refused` when two groups would get the same name, or when a store has no group.
    pub fn new(stores: Vec<(GroupId, Box<dyn Store>)>) -> Result<GroupedStore, StoreError> {
        let (mut parts, mut groups) = (Vec::new(), BTreeMap::new());
        for (name, store) in stores {
            let own_groups = store.groups()?;
            let part = Part { name, is_single: own_groups.len() == 1, store };
            if own_groups.is_empty() {
                return Err(refused(part.store.as_ref(), "it holds no group".to_owned()));
            }
            for inner in own_groups {
                let group = part.combined_name(&inner);
                if groups.insert(group.clone(), (parts.len(), inner)).is_some() {
                    let name = group.name().unwrap_or_default().escape_debug().to_string();
                    let what = format!("two groups are named {name}");
                    return Err(refused(part.store.as_ref(), what));
                }
            }
            parts.push(part);
        }
        let files = parts.iter().flat_map(|part| part.store.files().iter().cloned());
        let files = files.collect();
        let findings_of = |part: &Part| {
            let mut findings = part.store.opening_findings();
            findings.iter_mut().for_each(|finding| part.rename_group(&mut finding.group));
            findings
        };
        let findings: Vec<Finding> = parts.iter().flat_map(findings_of).collect();
        Ok(GroupedStore { parts, groups, files, findings })
    }

    /// The formats of all stores, without duplicates.
    pub fn formats(&self) -> Vec<Format> {
        let mut formats: Vec<Format> = self.parts.iter().map(|part| part.store.format()).collect();
        formats.sort();
        formats.dedup();
        formats
    }

    /// The store that holds a group, and the group's name in that store.
    fn part(&self, group: &GroupId) -> Result<(&Part, &GroupId), StoreError> {
        let found = self.groups.get(group);
        let found = found.and_then(|(at, inner)| Some((self.parts.get(*at)?, inner)));
        let listed = || self.groups.keys().take(LISTED_MAX);
        found.ok_or_else(|| StoreError::NotFound {
            path: self.files.first().map_or_else(Default::default, |file| file.path.clone()),
            reason: "no such group".to_owned(),
            seen: listed().map(describe_group).collect(),
        })
    }
}

fn refused(store: &dyn Store, what: String) -> StoreError {
    StoreError::Refused {
        path: store.files().first().map_or_else(Default::default, |file| file.path.clone()),
        what,
        next_step: "give each store a unique name, and omit stores without a group".to_owned(),
    }
}

impl Part {
    /// The name that this store's group `inner` has in the combined store.
    fn combined_name(&self, inner: &GroupId) -> GroupId {
        match (self.name.name(), inner.name()) {
            (Some(name), Some(inner)) if !self.is_single => {
                GroupId::named(&format!("{name}/{inner}"))
            }
            _ => self.name.clone(),
        }
    }

    /// Replaces a group's name with the combined name.
    fn rename_group(&self, group: &mut Option<GroupId>) {
        *group = group.as_ref().map(|inner| self.combined_name(inner));
    }
}

/// Returns a function that replaces the group name in a fault with the combined name `group`.
fn error_converter(group: &GroupId) -> impl Fn(StoreError) -> StoreError + Send + use<> {
    let group = group.clone();
    move |error| match error {
        StoreError::Fault(fault) => StoreError::from(fault.in_group(&group)),
        other => other,
    }
}

impl LogSource for GroupedStore {
    /// The profile with the lowest `index_usual_min`, so that no store's entries are reported as
    /// having too low an index.
    fn profile(&self) -> &'static Profile {
        let profiles = self.parts.iter().map(|part| part.store.profile());
        let lowest = profiles.min_by_key(|profile| profile.index_usual_min);
        lowest.unwrap_or(&crate::formats::fastlog::PROFILE)
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        Ok(self.groups.keys().cloned().collect())
    }

    fn state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        let (part, inner) = self.part(group)?;
        part.store.state(inner).map_err(error_converter(group))
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        let (part, inner) = self.part(group)?;
        let to_error = error_converter(group);
        let entries = part.store.entries(inner, range).map_err(&to_error)?;
        Ok(Box::new(entries.map(move |entry| entry.map_err(&to_error))))
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        let (part, inner) = self.part(group)?;
        let to_error = error_converter(group);
        let heads = part.store.heads(inner, range).map_err(&to_error)?;
        Ok(Box::new(heads.map(move |head| head.map_err(&to_error))))
    }

    fn head_runs(&self, group: &GroupId, range: IndexRange) -> Result<HeadRuns<'_>, StoreError> {
        let (part, inner) = self.part(group)?;
        let to_error = error_converter(group);
        let runs = part.store.head_runs(inner, range).map_err(&to_error)?;
        Ok(Box::new(runs.map(move |run| run.map_err(&to_error))))
    }
}

impl RecordScan for GroupedStore {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        for part in &self.parts {
            let mut flow = ControlFlow::Continue(());
            part.store.scan(&mut |mut record| {
                record.group = record.group.map(|inner| part.combined_name(&inner));
                flow = visit(record);
                flow
            })?;
            if flow.is_break() {
                break;
            }
        }
        Ok(())
    }
}

impl Store for GroupedStore {
    /// The format of the first store. [`GroupedStore::formats`] lists them all.
    fn format(&self) -> Format {
        let format = self.parts.first().map(|part| part.store.format());
        format.unwrap_or(Format::FastLog)
    }

    fn files(&self) -> &[StoreFile] {
        &self.files
    }

    fn opening_findings(&self) -> Vec<Finding> {
        self.findings.clone()
    }

    fn check(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        let mut total = Checked::default();
        for part in &self.parts {
            let checked_before = total.checked_bytes;
            let mut stopped = false;
            let examined = part.store.check(level, &mut |bytes| {
                let flow = progress(checked_before.saturating_add(bytes));
                stopped |= flow.is_break();
                flow
            });
            let mut examined = match examined {
                Ok(examined) => examined,
                Err(StoreError::Fault(fault)) => {
                    Checked { findings: vec![*fault], ..Checked::default() }
                }
                Err(error) => return Err(error),
            };
            examined.findings.iter_mut().for_each(|finding| part.rename_group(&mut finding.group));
            total.add(examined);
            if stopped {
                break;
            }
        }
        Ok(total)
    }

    fn space(&self) -> Result<Space, StoreError> {
        let mut total = Space::default();
        for part in &self.parts {
            total.add(part.store.space()?);
        }
        Ok(total)
    }

    fn unfinished_from(&self, group: &GroupId) -> Option<LogIndex> {
        let (part, inner) = self.part(group).ok()?;
        part.store.unfinished_from(inner)
    }

    fn applied_in(&self, group: &GroupId) -> Option<LogIndex> {
        let (part, inner) = self.part(group).ok()?;
        part.store.applied_in(inner)
    }

    fn members_in(&self, group: &GroupId) -> Vec<Server> {
        self.part(group).map(|(part, inner)| part.store.members_in(inner)).unwrap_or_default()
    }

    fn joint_voters_in(&self, group: &GroupId) -> Option<[Vec<String>; 2]> {
        let (part, inner) = self.part(group).ok()?;
        part.store.joint_voters_in(inner)
    }

    fn history(&self, group: &GroupId) -> Option<IndexRange> {
        let (part, inner) = self.part(group).ok()?;
        part.store.history(inner)
    }

    fn snapshot_of(&self, group: &GroupId) -> Option<&GroupSnapshot> {
        let (part, inner) = self.part(group).ok()?;
        part.store.snapshot_of(inner)
    }

    fn space_findings(&self) -> Vec<Finding> {
        self.parts.iter().flat_map(|part| part.store.space_findings()).collect()
    }

    fn unread(&self) -> crate::api::Unread {
        self.parts.iter().map(|part| part.store.unread()).collect()
    }

    fn other_contents(&self) -> Vec<(String, u64)> {
        self.parts.iter().flat_map(|part| part.store.other_contents()).collect()
    }
}
