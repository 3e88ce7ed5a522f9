//! The check of a store, and of the data directory around it.

use std::collections::BTreeMap;

use raftlog_model::event::Event;
use raftlog_model::remedy::{Loss, Procedure};
use raftlog_model::{AppendInstant, Code, Finding, IndexRange, LogIndex, Remedy, Severity};
use raftlog_store::embedded::{Boundaries, obstacle_to_adapter};
use raftlog_store::open::app_files::{has_run, states_of};
use raftlog_store::open::{Opener, check_missing_fastlog, check_old_log, snapshot_folders};
use raftlog_store::redb::described::own_records::has_own_records;
use raftlog_store::servers::Advisor;
use raftlog_store::{Format, Found, Input, Level, OpenError, OpenStore, place_of};
use raftlog_vfs::Fs;

use super::Check;
use crate::backup::uncovered::is_uncovered;
use crate::migrate::{RealTargets, is_rollback_ready, notes_about_unknown_rows};
use crate::node::{Log, NodeState, lock_note, watching};
use crate::source::Running;
use crate::state_store::{self, LiveCopy};
use crate::verify::{
    Answer, Error, Location, Outcome, Problem, Report, Sizes, Start, access, read,
};
use crate::{backup, compact, imported_store};

impl Check<'_> {
    /// Checks the log and the other files of its node, and predicts whether the server will start.
    pub(super) fn check_store(&mut self, found: Found, report: &mut Report) -> Result<(), Problem> {
        let request = self.request;
        let fs = self.fs.as_ref();
        report.found = Some(found.clone());
        let opened = self.open_store(found)?;
        report.found = Some(Found::Store(Box::new(opened.description.clone())));
        let source = Input::from(&opened);
        self.warn_of_lock(source);

        let (mut outcome, mut node) =
            read(source, request.level, request.group.as_ref(), self.observer)
                .map_err(|error| self.problem(error, report.found.clone()))?;
        // An unpacked backup is compared with its manifest.
        let manifest_findings = backup::check_unpacked(fs, self.path, self.observer)?;
        let location = self.location(report);
        if location.is_real_disk() {
            check_access(fs, source, &mut outcome, &mut node);
        }
        if let Some(finding) = self.check_state_machine(source, report)? {
            outcome.add([finding].into_iter().collect());
        }
        if !request.open.alone && !request.is_preview {
            let imported = imported_store::check(fs, source, request.level, self.observer)
                .map_err(|error| self.problem(Error::Store(error), report.found.clone()))?;
            outcome.add(imported.into_iter().collect());
            report.is_uncovered = node.damage.errors() == 0 && is_uncovered(fs, source);
        }

        let mut divergence = opened.description.divergence.clone();
        if location.is_real_disk() && !request.open.alone {
            if let Some(found) = check_old_log(self.fs, self.clock, &opened, request.before_start) {
                if found.prevents_start {
                    divergence = Some(found.finding.clone());
                }
                outcome.add([found.finding].into_iter().collect());
            }
            outcome.add(check_missing_fastlog(self.fs, self.clock, &opened).into_iter().collect());
            outcome.add(notes_about_unknown_rows(fs, source));
            if let Some(refusal) = refusal_of_adapter(source) {
                divergence.get_or_insert_with(|| refusal.clone());
                outcome.add([refusal].into_iter().collect());
            }
        }

        report.start = self.predict_start(source, &node, location);
        // A known server opens one of the two logs in any case.
        let has_server = report.start.as_ref().is_some_and(|start| start.server.is_some());
        // The copy among the findings also has the advice for this node.
        let divergence = divergence.and_then(|found| {
            let mut findings = outcome.findings.iter();
            findings.find(|finding| finding.code == found.code && finding.place == found.place)
        });
        if let Some(finding) = divergence.filter(|_| location.is_real_disk() && !has_server) {
            report.start = Some(Start::prevented_by(finding, None));
        }
        // The files that differ from the manifest may be those that the server needs.
        if !manifest_findings.is_sound() {
            report.start.take_if(|start| start.answer == Answer::Yes);
        }
        report.verdict = Some(outcome.verdict);
        report.findings = outcome.findings;
        report.add(manifest_findings);
        if request.with_rollback && location.is_real_disk() {
            let targets = RealTargets { fs: self.fs, clock: self.clock };
            let is_damaged = report.findings.errors() > 0;
            report.is_rollback_ready =
                is_rollback_ready(&targets, source).map(|is_ready| is_ready && !is_damaged);
        }
        self.add_facts(source, node, report);
        Ok(())
    }

    fn open_store(&mut self, found: Found) -> Result<OpenStore, Problem> {
        let Check { request, fs, clock, path, .. } = *self;
        let opener = Opener { fs, clock, options: &request.open, with_archive: true };
        let opened =
            watching(self.observer, |watch| opener.open_for(request.level, path, found, watch))?;
        // A server must not start on a log that was found in a folder for copies. If raftlog knows
        // where the server looks for its log, a finding reports that in more detail.
        if request.before_start && opened.description.server_place.is_none() {
            opened.description.refuse_copy_folder(fs.as_ref(), path).map_err(OpenError::from)?;
        }
        Ok(opened)
    }

    /// Tells the operator not to start the server while a long check holds the lock of its log.
    fn warn_of_lock(&mut self, source: Input<'_>) {
        let before_stream = false;
        if let Some(message) = lock_note(self.fs.as_ref(), source.description, before_stream) {
            // An observer that wants to stop says so again at the next event.
            let _stops_later = self.observer.on(&Event::Noted { message });
        }
    }

    fn location(&self, report: &Report) -> Location {
        let is_in_archive = report.archive.is_some();
        if is_in_archive || self.request.is_preview {
            return Location::Virtual;
        }
        Location::RealDisk { now_unix_s: self.clock.wall().as_secs() }
    }

    /// Checks the store of an application's state machine, and records in `report` whether that state
    /// remains unchecked. The finding does not affect the prediction of the start.
    fn check_state_machine(
        &mut self,
        source: Input<'_>,
        report: &mut Report,
    ) -> Result<Option<Finding>, Problem> {
        let Check { request, fs, clock, .. } = *self;
        report.is_state_unchecked = source.description.is_of_application();
        if request.open.alone || request.is_preview {
            return Ok(None);
        }
        let running = request.live.as_ref().map(|options| Running { clock, options });
        let running = running.as_ref().map(|running| running as &dyn LiveCopy);
        let finding = state_store::check(fs, source, request.level, running, self.observer)
            .map_err(|error| self.problem(Error::Store(error), report.found.clone()))?;
        if state_store::was_checked(fs.as_ref(), source, finding.as_ref()) {
            report.is_state_unchecked = false;
        }
        Ok(finding)
    }

    fn predict_start(
        &self,
        source: Input<'_>,
        node: &NodeState,
        location: Location,
    ) -> Option<Start> {
        let fs = self.fs.as_ref();
        let is_partial = self.request.level == Level::Quick || self.request.group.is_some();
        let mut start = Start::of_node(fs, source.description, node, is_partial, location)?
            .with_folder_condition(fs, source.description, self.request.before_start);
        start.end_of_sole_voter = end_of_sole_voter(source, &node.logs);
        Some(start)
    }

    /// Adds what the report tells about the store besides the verdict.
    fn add_facts(&self, source: Input<'_>, node: NodeState, report: &mut Report) {
        let fs = self.fs.as_ref();
        report.groups = source.store.groups().unwrap_or_default();
        report.has_unconfirmed_layout = source.store.unread().needs_layout();
        if source.description.is_of_application() {
            report.unexplained_starts = node.logs.iter().filter_map(unexplained_start).collect();
        }
        report.durability = source.store.durability();
        report.saving = compact::saving_of(fs, source);
        if self.request.with_sizes {
            report.sizes = Some(sizes(fs, source, &node.logs));
        }
        report.node = Some(node);
    }
}

/// Reports the files that the server's user cannot open. The finding is also added to `node`, because
/// the start is predicted from the node's findings.
fn check_access(fs: &dyn Fs, source: Input<'_>, outcome: &mut Outcome, node: &mut NodeState) {
    let Some(mut finding) = access::finding(fs, source.description, Some(source)) else { return };
    Advisor::of(source.description).advise(&mut finding);
    outcome.add([finding.clone()].into_iter().collect());
    node.broken.push(finding);
}

/// The warning for a converted log on which the adapter of its library will not start. If anything else has
/// run on that log, the application uses no adapter.
fn refusal_of_adapter(source: Input<'_>) -> Option<Finding> {
    if source.store.format() != Format::FastLog || has_run(source.store) {
        return None;
    }
    let states = states_of(source.store);
    let mut converted = states.iter().filter(|(_, state)| !has_own_records(state));
    let obstacle = converted.find_map(|(_, state)| obstacle_to_adapter(state))?;
    let step = format!("Revert the conversion, and {}", obstacle.remedy);
    let found = format!("the adapter will refuse this log: {}", obstacle.cause);
    let warning = Finding::note(Code::HARMFUL_START, found).as_severity(Severity::Warning);
    let remedy = Remedy::from(Procedure::sentence("import-instead", Loss::Nothing, &step));
    Some(warning.at(place_of(&source.description.store)).with_remedy(remedy))
}

fn unexplained_start(log: &Log) -> Option<LogIndex> {
    if log.is_damaged {
        return None;
    }
    Boundaries::of(&log.state, None)?.unexplained_start()
}

fn sizes(fs: &dyn Fs, source: Input<'_>, logs: &[Log]) -> Sizes {
    let space = source.store.space().ok();
    let disk_free_bytes = fs.free_bytes(&source.description.store).ok().flatten();
    let mut snapshot_unix_s = BTreeMap::new();
    for log in logs {
        if let Some(unix_s) = snapshot_time(fs, source, log) {
            snapshot_unix_s.insert(log.group.clone(), unix_s);
        }
    }
    Sizes { log: space, disk_free_bytes, snapshot_unix_s }
}

/// When the snapshot of `log` was written, in seconds since 1970.
fn snapshot_time(fs: &dyn Fs, source: Input<'_>, log: &Log) -> Option<u64> {
    let id = log.state.snapshot.as_ref()?.id.as_ref()?;
    let beside_log = source.snapshots.map(|snapshots| snapshots.dir().to_owned());
    let of_group =
        snapshot_folders(source.description.format, &source.description.store, &log.group);
    let mut dirs = beside_log.into_iter().chain(of_group);
    let metadata = dirs.find_map(|dir| fs.metadata(&dir.join(id)).ok())?;
    let unix_s = u64::try_from(metadata.modified_unix_ns / 1_000_000_000).ok();
    unix_s.filter(|unix_s| *unix_s > 0)
}

/// The last entry of a node that is the sole voter of its only log, and when it was appended.
fn end_of_sole_voter(source: Input<'_>, logs: &[Log]) -> Option<(LogIndex, Option<AppendInstant>)> {
    let [log] = logs else { return None };
    if log.is_only_voter() != Some(true) {
        return None;
    }
    let (_, last) = log.recency()?;
    let entries = source.store.entries(&log.group, IndexRange::single(last));
    let located = entries.ok().and_then(|mut entries| entries.next()?.ok());
    let appended_at =
        located.and_then(|located| located.entry.extra.appended_at.instant().cloned());
    Some((last, appended_at))
}
