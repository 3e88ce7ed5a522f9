//! Finds append times that a node's server cannot read. An entry's append time is stored in one of
//! two encodings, the old or the new form ([`TimeForm`]). Some server releases read only one form.
//! A log in the other form is sound, but these releases do not start on it.

use std::path::PathBuf;

use raftlog_model::remedy::Remedy;
use raftlog_model::{AppendTime, Code, FaultKind, Finding, GroupId, LogIndex, Place, TimeForm};
use raftlog_store::releases::{Refusal, Trouble};
use raftlog_store::{Input, Located, Owner};

/// Counts append times that the node's server cannot read.
pub(super) struct UnreadableTimes {
    server: Owner,
    /// The releases that cannot read `form`.
    refusal: &'static Refusal,
    form: TimeForm,
    log: PathBuf,
    count: u64,
    /// Index and location of the first entry with such a time.
    first_entry: Option<(LogIndex, Option<Place>)>,
}

impl UnreadableTimes {
    /// Returns `None` if the server is unknown or reads both forms, or if the log format has only
    /// one form.
    pub(super) fn of(source: Input<'_>) -> Option<UnreadableTimes> {
        let server = source.description.ownership.as_ref()?.server;
        let refusal = |form| Some((form, server.refusal(Trouble::Times(form))?));
        let (form, refusal) = [TimeForm::Old, TimeForm::New].into_iter().find_map(refusal)?;
        let has_both_forms = source.store.profile().holds.time_form_matters;
        has_both_forms.then_some(UnreadableTimes {
            server,
            refusal,
            form,
            log: source.description.store.clone(),
            count: 0,
            first_entry: None,
        })
    }

    /// Counts the append time of the next entry if the server cannot read it.
    pub(super) fn add(&mut self, Located { entry, place, .. }: &Located) {
        if matches!(entry.extra.appended_at, AppendTime::At(time) if time.form == self.form) {
            self.count += 1;
            self.first_entry.get_or_insert_with(|| (entry.index, place.clone()));
        }
    }

    /// The finding R121; `None` if the server can read all append times.
    pub(super) fn fault(self) -> Option<Finding> {
        let UnreadableTimes { server, refusal, form, log, count, first_entry } = self;
        let (index, place) = first_entry?;
        let (found, wanted, other_form) = match form {
            TimeForm::Old => ("old", "new", TimeForm::New),
            TimeForm::New => ("new", "old", TimeForm::Old),
        };
        let releases = server.in_words(refusal.releases);
        let times = if count == 1 { "time is" } else { "times are" };
        let kind = FaultKind::Broken {
            message: format!(
                "{count} append {times} in the {found} form, which {releases} cannot read, so \
                 the server would not start"
            ),
            expected: format!("append times in the {wanted} form"),
            found: None,
        };
        let mut fault =
            Finding::new(Code::REFUSED_DATA, kind).in_group(&GroupId::Unnamed).at_index(index);
        let log = place.as_ref().map_or(log, |place| place.file.to_path_buf());
        fault.place = place;
        Some(fault.with_remedy(Remedy::RewriteTimes(log, other_form)))
    }
}
