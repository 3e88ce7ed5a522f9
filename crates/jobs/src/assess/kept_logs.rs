//! Finds out whether a log that a conversion has kept has entries that the node has lost.

use std::path::PathBuf;

use raftlog_store::StoreError;
use raftlog_store::journal::Status;

use crate::assess::candidates::Assessor;
use crate::assess::{Fix, Kind, Request};

impl Assessor<'_> {
    /// The kept logs that would supply entries, if the `best` option without a base loses some.
    pub fn helpful_kept_logs(&mut self, best: Option<&Fix>) -> Result<Vec<PathBuf>, StoreError> {
        let loses_entries =
            |fix: &Fix| fix.loss.consent.entries || matches!(fix.kind, Kind::Rejoin | Kind::Manual);
        if !self.request.bases.is_empty()
            || self.trial.is_none()
            || !best.is_some_and(loses_entries)
        {
            return Ok(Vec::new());
        }
        let mut bases = self.logs_before_conversions();
        bases.extend(self.request.logs_beside.iter().cloned());
        if bases.is_empty() {
            return Ok(bases);
        }
        let request = Request { bases: bases.clone(), ..self.request.clone() };
        let mut assessor = Assessor::new(&request, self.fs, self.clock, self.path, self.observer);
        let Some(trial) = assessor.try_salvage(request.is_sole_voter)? else {
            return Ok(Vec::new());
        };
        let helpful = bases.into_iter().zip(trial.bases()).filter(|(_, used)| used.entries > 0);
        Ok(helpful.map(|(base, _)| base).collect())
    }

    /// A log from before a restore or a rewind may be of another history, which is not always recognised.
    fn logs_before_conversions(&self) -> Vec<PathBuf> {
        let Some(node) = self.node() else { return Vec::new() };
        let applied = node.changes().iter().rev().filter(|it| it.status == Status::Applied);
        let in_this_history = applied.take_while(|it| !it.journal.loses_entries);
        let conversions = in_this_history.filter(|it| it.journal.command == "migrate");
        let logs = conversions.flat_map(|it| node.kept_logs(it, &self.request.check.open));
        logs.map(|it| it.kept).collect()
    }
}
