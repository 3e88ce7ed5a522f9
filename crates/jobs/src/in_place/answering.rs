//! Records answers for the rollback in a node that is already converted, so that nobody has to remember them.

use raftlog_model::LogState;
use raftlog_model::change::Action;
use raftlog_model::event::Observer;
use raftlog_store::embedded::Answers;
use raftlog_store::open::app_files::states_of;
use raftlog_store::redb::described::LogLayout;
use raftlog_store::{Format, Input, OpenStore, Store, StoreError};

use super::{Conversion, amended_copy, edit_of, refused};
use crate::change::{Changed, Lease, Origin};
use crate::gate::{self, Gate};
use crate::migrate::{self, Request, layout_file};

#[doc(hidden)]
impl Conversion {
    /// The answers in the request, unless the converted `log` already has them all.
    pub fn new_answers(&self, log: &OpenStore) -> Option<Answers> {
        self.answers_new_to(log.store.as_ref())
    }

    pub(super) fn answers_new_to(&self, log: &dyn Store) -> Option<Answers> {
        let answers = Answers {
            keys: self.request.redb_keys.clone(),
            layout: LogLayout::given_in(&self.request.redb),
            rolls_back_by_export: self.request.rolls_back_by_export,
        };
        let is_new = |state: &LogState| {
            let supplied =
                layout_file::text_in(state).and_then(|text| layout_file::parse(&text).ok());
            answers.are_new_to(state, supplied.as_ref())
        };
        states_of(log).iter().any(|(_, state)| is_new(state)).then_some(answers)
    }

    /// Refuses answers that contradict the FastLog `log`, or that it cannot record.
    pub(super) fn refuse_unusable_answers(
        &self,
        gate: &Gate<'_>,
        log: Input<'_>,
    ) -> Result<(), StoreError> {
        let rollback = Request { to: Format::Redb, ..self.request.clone() };
        migrate::refuse_wrong_answers(gate.fs.as_ref(), &rollback, log)?;
        if states_of(log.store).iter().all(|(_, state)| Answers::fit_into(state)) {
            return Ok(());
        }
        let what = "raftlog cannot save rollback flags in this FastLog, because their place holds the \
             metadata of another format";
        Err(refused(&log.description.store, what, "pass these flags again when you roll back"))
    }

    /// Replaces the files of `log` with a copy that has these `answers`.
    ///
    /// # Errors
    /// If an answer contradicts the log, or the files cannot be replaced.
    pub fn record_answers(
        &self,
        gate: &Gate<'_>,
        lease: &mut Lease<'_>,
        origin: &Origin,
        log: &OpenStore,
        answers: &Answers,
        observer: &mut dyn Observer,
    ) -> Result<Changed, gate::Error> {
        self.refuse_unusable_answers(gate, log.into())?;
        let fastlog = &log.description.store;
        let copy = lease.scratch(gate.dry_run)?;
        let actions = if gate.dry_run {
            vec![Action::Install { new: copy, at: fastlog.clone() }]
        } else {
            let amend = |_: &_, state: &mut LogState| answers.record_in(state);
            amended_copy::write(gate.fs, fastlog, &copy, &amend, observer)?
        };
        Ok(gate.execute(lease, origin, &edit_of(fastlog, Format::FastLog, actions), observer)?.0)
    }
}
