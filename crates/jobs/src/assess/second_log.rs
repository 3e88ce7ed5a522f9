//! The options for a node whose server has ignored a converted log, and has begun a new one at the old path.

use std::path::{Path, PathBuf};

use raftlog_model::change::Action;
use raftlog_model::remedy::Precaution;
use raftlog_model::{Code, Finding, Place, Severity};
use raftlog_store::journal::{Recorded, Status, resolved};
use raftlog_store::open::app_files::{has_own_writes, is_ahead, is_source_of};
use raftlog_store::servers::Voters;
use raftlog_store::{Format, Input, Level, OpenOptions, StoreError};

use crate::assess::candidates::Assessor;
use crate::assess::{Cost, Fix, Means, procedures};
use crate::change::{Change, Lineage, Log, Node, replace_with_placeholder};
use crate::node::logs::{NodeLogs, ReadLog};
use crate::verify::{Report, Start};

/// A conversion that the server has not followed.
struct Ignored {
    change: Recorded,
    converted: PathBuf,
    /// The log that the server has begun.
    second: PathBuf,
    /// The log before the conversion, among the old files.
    original: PathBuf,
}

impl Assessor<'_> {
    /// `None` unless the node is in this state. If it is, that becomes the verdict of `report`.
    pub fn for_second_log(
        &mut self,
        report: &mut Report,
    ) -> Result<Option<(Voters, Vec<Fix>)>, StoreError> {
        let logs = match (report.open_error(), report.description()) {
            (Some(error), _) => error.candidates().to_vec(),
            // An operator who names one of the logs asks about that log.
            (None, Some(found)) if found.path != found.store => {
                [vec![found.store.clone()], found.other_logs.clone()].concat()
            }
            (None, _) => Vec::new(),
        };
        let Some(ignored) = self.ignored_conversion(&logs) else { return Ok(None) };
        let Some(converted) = self.read(&ignored.converted, &self.request.check.open)? else {
            return Ok(None);
        };
        let (server, voters) = (converted.node.server, converted.node.voters());
        let alone = OpenOptions { alone: true, ..self.request.check.open.clone() };
        let ends = |it: &ReadLog| Vec::from_iter(it.node.logs.iter().map(|log| log.last));
        let original = self.read(&ignored.original, &alone)?;
        let is_on_fastlog = converted.format() == Format::FastLog;
        let is_other_format =
            original.as_ref().is_none_or(|original| original.format() != converted.format());
        if !is_other_format
            || is_on_fastlog && self.was_rolled_back(&ignored, &converted, original.as_ref())?
        {
            return Ok(None);
        }
        let is_unused = original.is_some_and(|original| ends(&original) == ends(&converted));

        let mut options = Vec::new();
        // Once the server has written to the converted log, a revert would lose those writes too.
        if is_unused && self.node().is_some_and(|it| it.is_last_in_effect(&ignored.change)) {
            let are_kept_changed = false;
            let judged = self.judge(|gate, node, it| {
                gate.judge_reversal(node, &ignored.change, are_kept_changed, it)
            })?;
            options.extend(
                judged
                    .into_iter()
                    .flatten()
                    .map(|it| ("revert", Means::Revert(ignored.change.number), it)),
            );
        }
        let mut change = Change::of([if is_on_fastlog {
            replace_with_placeholder(self.fs.as_ref(), &ignored.second, &ignored.converted)
        } else {
            Action::SetAside(ignored.second.clone())
        }]);
        change.lineage = Lineage::Earlier;
        change.new_log = Some(Log::new(&ignored.converted, converted.format()));
        change
            .conditions
            .extend(server.and_then(|it| procedures::configuration_for(it, converted.format())));
        if let Some(Ok(judged)) = self.judge(|gate, node, it| gate.judge(node, &change, it))? {
            options.push(("move-away", Means::Files(Box::new(change)), judged));
        }
        let options = options.into_iter().map(|(name, means, judged)| {
            let Change { losses, conditions, .. } = judged.change;
            let warning = format!(
                "Whatever the server has written to {} is lost, but that log is kept with the old files",
                ignored.second.display()
            );
            Fix {
                warnings: Vec::from_iter(losses.entries.then_some(warning)),
                conditions,
                ..Fix::new(name, means, Cost::of_change(losses, voters, Vec::new()))
            }
        });
        let options = options.collect();

        let finding = finding_for(&ignored);
        *report = Report {
            found: report.found.take(),
            start: Some(Start::prevented_by(&finding, server)),
            findings: [finding.clone()].into_iter().collect(),
            problem: Some(raftlog_store::OpenError::from(finding).into()),
            ..Report::default()
        };
        Ok(Some((voters, options)))
    }

    /// A rollback that is not in place also puts a log at the old path, and leaves the `fastlog`. A later
    /// conversion side by side may then have replaced that FastLog.
    fn was_rolled_back(
        &mut self,
        ignored: &Ignored,
        fastlog: &ReadLog,
        original: Option<&ReadLog>,
    ) -> Result<bool, StoreError> {
        let log = fastlog.opened.store.as_ref();
        let files = Input::from(&fastlog.opened).app_files(self.fs.as_ref());
        let is_from_change = match files.and_then(|files| files.record) {
            Some(record) => record.has_placeholder,
            None => original.is_none_or(|original| {
                !is_ahead(log, original.opened.store.as_ref()).unwrap_or(true)
                    || is_source_of(original.opened.store.as_ref(), log)
            }),
        };
        let alone = OpenOptions { alone: true, ..self.request.check.open.clone() };
        let second = self.read(&ignored.second, &alone)?;
        Ok(!is_from_change
            || second.is_some_and(|second| !has_own_writes(log, second.opened.store.as_ref())))
    }

    fn ignored_conversion(&self, logs: &[PathBuf]) -> Option<Ignored> {
        let [one, other] = logs else { return None };
        let node = self.node()?;
        let applied = node.changes().iter().rev().filter(|it| it.status == Status::Applied);
        let real = |path: &Path| resolved(self.fs.as_ref(), path);
        // Only a conversion changes the paths of both logs.
        let change = applied.into_iter().find(|change| {
            let parts = Node::parts_changed_by(change);
            logs.iter().all(|log| parts.contains(&real(log)))
        })?;
        let [kept] = node.kept_logs(change, &self.request.check.open).try_into().ok()?;
        let (second, converted) =
            if real(one) == kept.log.path { (one, other) } else { (other, one) };
        // A conversion also installs the file of a state machine, which may be too damaged to tell from a log.
        if real(second) != kept.log.path {
            return None;
        }
        Some(Ignored {
            change: change.clone(),
            converted: converted.clone(),
            second: second.clone(),
            original: kept.kept,
        })
    }

    fn read(&mut self, log: &Path, options: &OpenOptions) -> Result<Option<ReadLog>, StoreError> {
        Ok(NodeLogs::read(self.fs, self.clock, log, options, Level::Quick, self.observer)?
            .read
            .pop())
    }
}

fn finding_for(Ignored { converted, second, .. }: &Ignored) -> Finding {
    let found = format!(
        "the server has begun this log, instead of opening the converted log {}: its release or \
         configuration does not support that log",
        converted.display()
    );
    Finding::note(Code::HARMFUL_START, found)
        .as_severity(Severity::Error)
        .at(Place { file: second.as_path().into(), offset_bytes: 0, len_bytes: 0 })
        .with_precaution(Precaution::Refrain("delete either log"))
}
