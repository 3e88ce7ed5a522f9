//! Keeps a migration from building on what raftlog has not understood in a redb file.

use std::ops::ControlFlow;

use raftlog_model::{Code, Severity};
use raftlog_store::{Format, Level, Store, StoreError};

use crate::migrate::decoded::refuse_rows;
use crate::migrate::loss::ExplainedLoss;
use crate::migrate::other_tables::Sharing;
use crate::migrate::{Error, LossName, Options, Source};

fn refusal(source: Source<'_>, what: String) -> Error {
    let next_step =
        "print the layout, check it against the application's source, and open the log with it"
            .to_owned();
    StoreError::Refused { path: source.path.to_owned(), what, next_step }.into()
}

/// Refuses a source whose layout is a guess, or does not fit it, or leaves rows that the target cannot use.
pub(super) fn refuse_doubts(source: Source<'_>, options: &Options) -> Result<(), Error> {
    let mut unread = source.store.unread();
    if options.allow_loss.contains(&LossName::Term) {
        unread.misfits.retain(|misfit| !unread.misfits_of_vote.contains(misfit));
        unread.guesses.retain(|guess| unread.absent_vote.as_ref() != Some(guess));
    }
    let doubts: Vec<&str> = unread.doubts().map(String::as_str).collect();
    let lead = if unread.misfits.is_empty() {
        "the detected layout cannot be confirmed from the file's contents"
    } else {
        "the layout does not match the file"
    };
    if doubts.is_empty() {
        return refuse_rows(source, options);
    }
    // The doubts may only come from rows that damage has taken. The plan refuses the damage itself.
    if has_damaged_pages(source.store, options)? {
        return Ok(());
    }
    Err(refusal(source, format!("{lead}: {}", doubts.join("; "))))
}

/// Whether the groups that are copied have damage that no layout could explain.
fn has_damaged_pages(store: &dyn Store, options: &Options) -> Result<bool, StoreError> {
    let checked = store.check(Level::Full, &mut |_| ControlFlow::Continue(()))?;
    Ok(checked.findings.iter().any(|fault| {
        let is_copied = options.group.is_none() || fault.group == options.group;
        is_copied && fault.code == Code::DAMAGED_DATABASE && fault.severity == Severity::Error
    }))
}

/// The loss if the target would lack a term or a vote that the source may have.
pub(super) fn lost_vote(
    source: &dyn Store,
    sharing: Option<&Sharing>,
    options: &Options,
) -> Option<ExplainedLoss> {
    let mut unread = source.unread();
    unread.places_of_vote.append(&mut unread.misfits_of_vote);
    let is_same_program = options.to == Format::Redb
        && options.sink.redb_schema.as_deref() == Some(source.profile().schema);
    let keeps_all_rows = is_same_program
        && source.other_contents().is_empty()
        && !matches!(sharing, Some(Sharing::Join { .. }));
    if keeps_all_rows {
        return None;
    }
    if unread.places_of_vote.is_empty() {
        return unread.absent_vote.map(|reason| ExplainedLoss::once(LossName::Term, reason));
    }
    let reason = format!(
        "raftlog has not read the term or the vote, and a node without them can vote twice; they \
         may be in: {}",
        unread.places_words()
    );
    Some(ExplainedLoss { kind: LossName::Term, count: unread.places_of_vote.len() as u64, reason })
}
