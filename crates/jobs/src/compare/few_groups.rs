//! Reads a node with one group, or with none, as the other given nodes are read.
//!
//! A lone table `log_3` looks like the log of a program with one group, and a file without groups looks like no
//! log at all. Only the other nodes show that both belong to a sharded cluster.

use std::collections::BTreeSet;
use std::path::Path;

use raftlog_model::GroupId;
use raftlog_store::embedded::RedbPlace;
use raftlog_store::open::app_files::has_no_rows;
use raftlog_store::redb::SignOfNoGroup;
use raftlog_store::{Format, Store};
use raftlog_vfs::Fs;

use crate::compare::summary::Summary;

/// Whether the `node`, in which no log was found, has an intact redb file without entries where the other nodes
/// have their `logs`. A node that has lost that file has not, even if its state machine is in redb too.
pub fn has_no_group(fs: &dyn Fs, node: &Path, logs: &[&Path]) -> bool {
    let is_without_entries =
        |file: &Path| SignOfNoGroup::of(fs, file).is_some() || has_no_rows(fs, file);
    let Ok(files) = fs.list(node) else { return is_without_entries(node) };
    // `raft.redb` becomes `raft.redb.fastlog` or `raft.fastlog`.
    let has_name_of_log =
        |file: &Path| logs.iter().any(|log| log.file_prefix() == file.file_prefix());
    files.iter().any(|file| has_name_of_log(file) && is_without_entries(file))
}

/// How a node keeps its groups.
#[derive(Clone, Debug, Default)]
pub struct Grouping {
    has_names: bool,
    /// The table of its entries in redb, with `{}` for the name of a group.
    pub(super) table: Option<String>,
}

impl Grouping {
    pub fn of_store(store: &dyn Store) -> Grouping {
        let groups = store.groups().unwrap_or_default();
        let Some(first) = groups.first() else { return Grouping::default() };
        let has_names = first.name().is_some();
        // The unnamed group of a FastLog has no name on that node, whatever its table once was.
        if !has_names && store.format() != Format::Redb {
            return Grouping::default();
        }
        let table = store.state(first).ok().and_then(|state| RedbPlace::log_table(&state));
        Grouping { has_names, table }
    }

    pub fn of_summary(summary: &Summary) -> Grouping {
        let Ok(read) = &summary.read else { return Grouping::default() };
        let has_names = read.node.logs.iter().any(|log| log.group.name().is_some());
        Grouping { has_names, table: read.log_table.clone() }
    }

    /// The names of the tables in a cluster of these `nodes`, if each group has its own.
    pub fn pattern_of(nodes: &[Grouping]) -> Option<String> {
        let with_names = Vec::from_iter(nodes.iter().filter(|node| node.has_names));
        let mut tables = with_names.iter().filter_map(|node| node.table.as_ref());
        if let Some(pattern) = tables.find(|table| table.contains("{}")) {
            return Some(pattern.clone());
        }
        // A FastLog need not record its old tables, and every node may have a single group.
        let lone_tables = BTreeSet::from_iter(nodes.iter().filter_map(Grouping::lone_table));
        if with_names.is_empty() && lone_tables.len() < 2 {
            return None;
        }
        let mut patterns = BTreeSet::from_iter(lone_tables.into_iter().map(RedbPlace::pattern_of));
        if patterns.len() == 1 { patterns.pop_first()? } else { None }
    }

    fn lone_table(&self) -> Option<&str> {
        self.table.as_deref().filter(|table| !self.has_names && !table.contains("{}"))
    }

    /// The group that the node's only log is, if it was read without a name, and its table fits `pattern`.
    pub fn lone_group(&self, pattern: &str) -> Option<GroupId> {
        let (before, after) = pattern.split_once("{}")?;
        let name = self.lone_table()?.strip_prefix(before)?.strip_suffix(after)?;
        (!name.is_empty()).then(|| GroupId::named(name))
    }
}

#[doc(hidden)]
impl Summary {
    /// Gives the only log of the node the name `group`.
    pub fn name_lone_group(&mut self, group: &GroupId) {
        let Ok(read) = &mut self.read else { return };
        let [log] = read.node.logs.as_mut_slice() else { return };
        log.group = group.clone();
        if let Some(outline) = read.outlines.remove(&GroupId::Unnamed) {
            read.outlines.insert(group.clone(), outline);
        }
        let keys = &mut read.node.keys;
        for groups in
            [&mut keys.groups, &mut keys.withdrawable].into_iter().chain(&mut keys.resumable)
        {
            if groups.remove(&GroupId::Unnamed) {
                groups.insert(group.clone());
            }
        }
        for end in &mut read.shortened_to {
            end.group = group.name().map(str::to_owned);
        }
        for findings in [&mut read.node.damage, &mut read.node.broken, &mut read.entry_findings] {
            findings.update(|finding| {
                if finding.group.is_some() {
                    finding.group = Some(group.clone());
                }
            });
        }
    }
}
