//! Judges a change: refuses a result that the server cannot use, and collects the losses and the
//! conditions. Whether the operator allows those losses is checked later, in `Gate::pass`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use raftlog_model::change::Losses;
use raftlog_model::event::Observer;
use raftlog_store::open::kept_log;
use raftlog_store::redb::described::ConfirmedLayout;
use raftlog_store::redb::described::own_records::state_with_own_records;
use raftlog_store::{Level, OpenStore, Owner, StoreError};
use raftlog_vfs::{Fs, parent_of};

use super::application::{self, Version};
use super::{
    Error, Forgone, Gate, Judged, Replaced, other_files, position, procedures, removals, start,
};
use crate::change::{Change, Lineage, Node, Preview};
use crate::migrate::layout_file::confirmed_in;
use crate::node::logs::NodeLogs;
use crate::verify::{Answer, Report};

impl Gate<'_> {
    /// Compares `node` with what `change` would make of it. If a dry run has not written the new files,
    /// only the plan is judged.
    ///
    /// # Errors
    /// `Unreadable` or `NoStart`, or if a file cannot be read.
    pub fn judge(
        &self,
        node: &Node,
        change: &Change,
        observer: &mut dyn Observer,
    ) -> Result<Judged, Error> {
        self.judge_with(node, None, change, observer)
    }

    /// Like [`Gate::judge`]. `checked` is the node's log, if the job still has it open.
    pub(super) fn judge_with(
        &self,
        node: &Node,
        checked: Option<OpenStore>,
        change: &Change,
        observer: &mut dyn Observer,
    ) -> Result<Judged, Error> {
        let server = node.description().and_then(|log| log.server());
        start::refuse_new_format(server, change)?;
        let mut judged = Judged::of_plan(change);
        let Some(preview) = Preview::of(&node.seen_in(self.fs), change, self.dry_run, observer)?
        else {
            self.refuse_hopeless_conversion(node, change, observer)?;
            return Ok(judged.conclude(server));
        };

        let before = self.read_before(node, checked, change, &preview, observer)?;
        judged.logs_at_risk.clone_from(&before.paths);
        let layouts_of_node =
            before.read.iter().filter_map(|log| confirmed_in(log.opened.store.as_ref(), self.open));
        judged.change.redb_layout =
            ConfirmedLayout::choose(change.redb_layout.clone().into_iter().chain(layouts_of_node));

        // Verify the node as it would be.
        let with_chosen_layout =
            ConfirmedLayout::added_to(judged.change.redb_layout.as_ref(), self.open);
        let in_preview = Gate { fs: &preview.fs, open: &with_chosen_layout, ..*self };
        let preview_fs = preview.fs.as_ref();
        let new_log = change.new_log_path();
        let path = node.subject(preview_fs, self.path, new_log);
        let report = in_preview.verify(&path, new_log, observer)?;

        // Some servers are recognised only by their entries, so the format is checked again.
        let server = report.node.as_ref().and_then(|after| after.server).or(server);
        start::refuse_new_format(server, change)?;
        let is_as_backed_up = start::is_as_backed_up(change, &report);
        if !is_as_backed_up {
            let at_current_log =
                Gate { path: change.current_log.as_deref().unwrap_or(self.path), ..*self };
            at_current_log.refuse_unless_it_starts(node, change.goal, &report, observer)?;
        }

        judged.foreseen = start::foreseen(preview_fs, &report);
        if !judged.foreseen.is_empty()
            && let Some(layout) = judged.change.redb_layout.clone()
            && layout.is_binding
        {
            // After the change, the node is read with the journal's layout, on which the layout search may
            // improve. Only the findings that remain then are foreseen.
            let open = &ConfirmedLayout::added_to(Some(&layout.not_binding()), self.open);
            let later = Gate { open, ..in_preview }.verify(&path, new_log, observer)?;
            judged.foreseen = start::foreseen(preview_fs, &later);
        }
        judged.record_result(preview_fs, &report);

        // Find the losses.
        if change.lineage == Lineage::Derived {
            other_files::refuse_those_among_logs(self.fs.as_ref(), preview_fs, &before)?;
            judged.forgone = Forgone::by_extent(&before, &report);
            return Ok(judged.conclude(server));
        }
        let after = in_preview.read(&path, Level::Full, observer)?;
        judged.has_own_records = after
            .furthest()
            .is_some_and(|log| state_with_own_records(log.opened.store.as_ref()).is_some());
        judged.forgone = self.by_contents(node, change, &before, &after, observer)?;
        judged.forgone.replaced = Replaced::of_files(self.fs.as_ref(), change, &before);
        if let Some(log) = before.furthest()
            && let Some(new_log) = after.furthest()
        {
            let old = Version { fs: self.fs, log };
            let new = Version { fs: &preview.fs, log: new_log };
            application::add_losses(old, new, change.is_backup(), &mut judged.forgone, observer)?;
        }
        let is_node_intact = !judged.forgone.is_node_damaged;
        // The backup has errors that the node lacks. They may be real, and the node's files may be better.
        judged.forgone.is_uncertain |= is_as_backed_up && is_node_intact && !before.read.is_empty();
        let conditions = procedures::for_older_files(node, &before, after.furthest(), &judged);
        judged.change.conditions.extend(conditions);
        if change.is_backup() && is_node_intact {
            let ends_before = before.furthest().map(|log| position::ends(&log.node));
            judged.change.keeps_ends = ends_before.as_ref() == Some(&judged.change.ends);
            judged.converts_back = judged.format_to_convert_back(self.fs.as_ref(), &before);
        }
        Ok(judged.conclude(server))
    }

    /// Reads the logs that the node has before the change.
    fn read_before(
        &self,
        node: &Node,
        checked: Option<OpenStore>,
        change: &Change,
        preview: &Preview,
        observer: &mut dyn Observer,
    ) -> Result<NodeLogs, StoreError> {
        if let Some(log) = &change.current_log {
            return self.read_alone(log, observer);
        }
        let with_given_layout = ConfirmedLayout::added_to(change.redb_layout.as_ref(), self.open);
        let before_change = Gate { open: &with_given_layout, ..*self };
        before_change.logs_at_risk(node, checked, change, preview, observer)
    }

    /// The logs that are compared with the result: the log of `node`, and each further log that the
    /// change replaces or removes.
    fn logs_at_risk(
        &self,
        node: &Node,
        checked: Option<OpenStore>,
        change: &Change,
        preview: &Preview,
        observer: &mut dyn Observer,
    ) -> Result<NodeLogs, StoreError> {
        // A job that has derived a new log has already checked the old log.
        let is_derived = change.lineage == Lineage::Derived;
        let level = if is_derived && change.new_log.is_some() { Level::Quick } else { Level::Full };
        let path = self.subject(node);
        let mut logs = match checked.filter(|log| log.description.path == path) {
            Some(log) => {
                NodeLogs::of(Ok(log), self.fs, self.clock, &path, self.open, level, observer)?
            }
            None => self.read(&path, level, observer)?,
        };
        // If the server might start on any of several logs, only those that the change touches count.
        if logs.paths.len() > 1 {
            logs.paths.retain(|log| preview.touches(&self.real(log)));
            logs.read.retain(|log| preview.touches(&self.real(log.store())));
        }
        let Some(first) = logs.read.first().map(|log| log.opened.description.clone()) else {
            return Ok(logs);
        };

        // Files that were not derived from the node may replace any other log in the same folder. A log
        // that is a directory may be replaced file by file.
        let folder = self.real(parent_of(&first.store));
        let mut beside = BTreeSet::new();
        if !is_derived {
            for file in &preview.replaced {
                let in_folder = file.ancestors().find(|path| path.parent() == Some(&folder));
                beside.extend(in_folder.map(Path::to_owned));
            }
        }
        // The log in use is known to continue these logs, so they are not at risk.
        let continued: Vec<PathBuf> =
            first.findings.iter().filter_map(kept_log).map(|log| self.real(log)).collect();
        for other in first.other_logs.iter().chain(&beside) {
            let other = self.real(other);
            let is_known =
                continued.contains(&other) || logs.paths.iter().any(|log| self.real(log) == other);
            if !is_known
                && preview.touches(&other)
                && let Some(found) = self.read_alone(&other, observer)?.read.pop()
                && found.store() == other
            {
                logs.read.push(found);
                logs.paths.push(other);
            }
        }
        Ok(logs)
    }
}

impl Judged {
    /// What is known before the new files are checked.
    fn of_plan(change: &Change) -> Judged {
        Judged {
            change: change.clone(),
            forgone: Forgone::default(),
            converts_back: None,
            has_own_records: false,
            is_cure: false,
            has_errors: false,
            foreseen: Vec::new(),
            is_only_plan: true,
            logs_at_risk: Vec::new(),
        }
    }

    /// Records what the `report` on the `preview` shows.
    fn record_result(&mut self, preview: &dyn Fs, report: &Report) {
        self.is_only_plan = false;
        self.has_errors = start::has_errors(report);
        self.is_cure = report.start.as_ref().is_some_and(|start| start.answer == Answer::Yes);
        let change = &mut self.change;
        if change.lineage == Lineage::Earlier && report.findings.errors() > 0 {
            change.conditions.push(procedures::STILL_DAMAGED.to_owned());
        }
        // The journal keeps these for a later revert or deletion of the old files. It keeps `ends` only
        // if `Change::may_go_back`.
        change.position = report.node.as_ref().map(|after| position::digest([after]));
        change.fastlog_id = report.description().and_then(|log| removals::fastlog_id(preview, log));
        change.ends = report.node.as_ref().map(position::ends).unwrap_or_default();
    }

    /// Adds the losses that the gate has found to those that the change declares, and ends the
    /// conditions with what the `server` needs after such losses.
    fn conclude(mut self, server: Option<Owner>) -> Judged {
        let change = &mut self.change;
        self.forgone.other_files.clone_from(&change.other_files);
        change.losses = change.losses.and(self.forgone.losses());
        // An empty disk loses nothing to a backup, but the clients may have seen later writes.
        // `Losses::ALL` only selects the advice here, and needs no consent.
        let losses = if change.is_backup() { Losses::ALL } else { change.losses };
        procedures::end_with_step_of(server, losses, &mut change.conditions);
        self
    }
}
