//! Checks the pages of an open redb file.

use std::ops::ControlFlow;
use std::sync::Arc;

use crate::api::Store;
use crate::api::{BatchListener, Checked, Level, LogSource, StoreError};
use crate::codec::ValueCodec;
use crate::containers::btree::Help;
use crate::formats::redb::described;
use crate::formats::redb::format::HEADER_BYTES;
use crate::formats::redb::heads::Collector;
use crate::formats::redb::length;
use crate::formats::redb::other_tables::fault_if_behind;
use crate::formats::redb::page::Leaf;
use crate::formats::redb::page_reader::Visit;
use crate::formats::redb::read::{RedbStore, SAVEPOINTS};
use crate::formats::redb::search::Log;
use crate::formats::redb::survey::survey_with_help;
use crate::io::feed::feed_to;
use crate::io::handover::hand_over;
use raftlog_model::{Code, Finding, GroupId, KnownFindings, Severity};

/// A leaf on its way to the thread that decodes its entries.
struct TableLeaf {
    table: Arc<str>,
    leaf: Leaf,
}

impl RedbStore {
    /// The warnings about what was not understood.
    fn warnings(&self) -> Vec<Finding> {
        let whole_file = self.pages.place(0, 0);
        let warnings = match &self.log {
            Log::Described(log) => log.warnings(),
            // An operator who asks for raw bytes does not expect raftlog to read the vote.
            Log::Named(assigned, _) if assigned.schema.codec == ValueCodec::Raw => Vec::new(),
            Log::Named(_, unread) => Vec::from_iter(described::unread_vote(unread)),
        };
        warnings.into_iter().map(|warning| warning.at(whole_file.clone())).collect()
    }

    /// Adds the remedy that only this reader knows.
    pub(super) fn with_remedy(&self, finding: Finding) -> Finding {
        let remedy = length::remedy(&self.header, &self.pages, &finding);
        finding.with_remedy(remedy)
    }

    /// Implements `Store::check` and, with a `listener`, `Store::check_with_entries`.
    ///
    /// The survey visits the pages, and hands each leaf over to `collect`, which may run on a second
    /// thread. In a full check, `collect` decodes the entries and keeps their heads. For a `listener`
    /// it also puts the entries into `feed`, and `outlet` delivers them on the calling thread.
    pub(in crate::formats::redb) fn check_with(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
        listener: Option<&mut BatchListener<'_>>,
    ) -> Result<Checked, StoreError> {
        let mut checked = Checked { findings: self.opening_findings(), ..Checked::default() };
        checked.findings.extend(self.warnings());
        let mut heads =
            if level == Level::Full { Some(Collector::new(&self.pages, &self.log)) } else { None };
        let help = if listener.is_some() { Help::All } else { Help::EveryOther };
        let (mut feed, mut outlet) = listener.map(feed_to).unzip();
        let collect = |TableLeaf { table, leaf }| {
            if let Some(heads) = &mut heads {
                heads.add_leaf(&table, &leaf, feed.as_mut());
            }
        };
        let found = hand_over(collect, |pass| {
            // Consecutive leaves of a table share one copy of its name.
            let mut name = Arc::from("");
            survey_with_help(&self.pages, &self.commit, &self.roles, level, help, &mut |page| {
                if let (Some(table), Visit::Leaf(leaf)) = (page.owner.table, page.visit) {
                    if *name != *table.name {
                        name = Arc::from(table.name.as_str());
                    }
                    pass(
                        TableLeaf { table: Arc::clone(&name), leaf: leaf.clone() },
                        leaf.buffer().len(),
                    );
                }
                if let Some(outlet) = &mut outlet {
                    outlet.deliver();
                }
                progress(page.checked_bytes)
            })
        })?;
        let Some(found) = found else { return Ok(checked) };
        if let Some((outlet, feed)) = outlet.zip(feed)
            && !found.damaged
        {
            outlet.finish(feed);
        }
        // Cache the heads of sound logs. Skip this if some damage went unreported, because we then
        // cannot tell which logs are sound.
        if found.unreported_damage == 0
            && let Some(heads) = heads
        {
            self.heads.get_or_init(|| heads.into_known(&found.faults));
        }
        let known = KnownFindings::of(&self.faults);
        let new = found.faults.into_iter().filter(|fault| !known.has(fault));
        checked.findings.extend(new.map(|fault| self.with_remedy(fault)));
        if found.unreported_damage > 0 {
            let found = format!("{} more pages are damaged", found.unreported_damage);
            let whole_file = self.pages.place(0, self.pages.size_bytes());
            checked.findings.push(Finding::note(Code::DAMAGED_DATABASE, found).at(whole_file));
        }
        let is_sound = checked.findings.iter().all(|fault| fault.severity < Severity::Error);
        if is_sound {
            checked.findings.extend(self.fault_if_purged_unapplied()?);
        }
        checked.checked_bytes = found.used_bytes + HEADER_BYTES as u64;
        checked.counts = vec![
            ("pages", found.pages),
            ("tables", found.tables),
            ("multimap tables", found.multimaps),
            ("system tables", found.system_tables),
        ];
        if found.savepoints > 0 {
            checked.counts.push((SAVEPOINTS, found.savepoints));
        }
        if level == Level::Full {
            checked.counts.push(("rows", found.rows));
        }
        Ok(checked)
    }

    /// The warning for purged entries that the state machine in the file has not applied.
    /// Only a file with a single, unnamed group is checked.
    fn fault_if_purged_unapplied(&self) -> Result<Option<Finding>, StoreError> {
        if self.log.groups() != [GroupId::Unnamed] {
            return Ok(None);
        }
        let Ok(state) = self.state(&GroupId::Unnamed) else { return Ok(None) };
        let others = self.tables.iter().filter(|table| self.roles.of(&table.name).is_none());
        let others: Vec<_> = others.cloned().collect();
        fault_if_behind(&self.pages, &others, &state, self.schema().codec)
    }
}
