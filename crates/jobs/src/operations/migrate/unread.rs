//! The hints for a redb source of which raftlog has not understood enough.

use raftlog_store::codec::ValueCodec;
use raftlog_store::redb::described::own_records::state_with_own_records;
use raftlog_store::redb::described::{LogLayout, RecordedLayout};
use raftlog_store::{Format, OpenStore};

use crate::advice::{Context, Step, layout_file};
use crate::failure::{Failure, Kind};
use crate::migrate::layout_file::text_in;
use crate::migrate::{LossName, Request};
use crate::operations::migrate::unfit::with_target_format;

/// If a layout file would resolve the failure, leads the operator to one. The usual hints are then
/// replaced, because following them would lose the vote.
pub(super) fn add_hints(
    failure: &mut Failure,
    context: &Context,
    opened: &OpenStore,
    request: &Request,
) {
    let unread = opened.store.unread();
    let steps = |to_do| layout_file::steps(context, &request.redb, to_do);
    let lacks_vote = !unread.places_of_vote.is_empty()
        && !request.allow_loss.contains(&LossName::Term)
        && request.redb.codec != Some(ValueCodec::Raw);
    // The refusal of such a file already says what to do.
    if LogLayout::refuse_guesses_in(&request.redb).is_err() {
        return;
    }
    // No field of a record matters to a conversion that only copies.
    let only_copies =
        request.own_records || state_with_own_records(opened.store.as_ref()).is_some();
    if only_copies {
        return;
    }
    match failure.kind {
        Kind::Refused if !unread.misfits.is_empty() => {
            failure.hints = steps("correct the fields that do not match the data")
        }
        // The layout then has no guess to check.
        Kind::Refused if unread.absent_vote.is_some() && unread.guesses.len() == 1 => {
            failure.hints = steps(
                "add a section [[record]] for each row with the term or the vote, as `raftlog explain \
                 layout-syntax` describes",
            );
            let say = "if the application keeps its term and vote in another file, keep that \
                       file, and add --allow-loss term to convert only the entries";
            failure.hints.push(Step::say(say));
        }
        Kind::Refused if !unread.guesses.is_empty() => {
            failure.hints = steps(
                "compare each line under [guessed] with the application's source code. If the guess is \
                 wrong, correct its field. Then delete the line to mark it as checked",
            );
        }
        Kind::Refused if request.has_undecodable_entries(opened.into()) => {
            failure.hints = hints_for_undecodable(context, opened, request);
        }
        Kind::Loss if lacks_vote => {
            failure.docs = Some(LossName::Term.as_str().to_owned());
            failure.hints =
                steps("assign `current_term` and `vote` to the records that contain them");
            let last =
                "only if none of these rows contains a term or a vote, add --allow-loss term";
            failure.hints.push(Step::say(last));
        }
        Kind::Refused if request.to == Format::Redb && has_layout(opened, request) => {
            failure.hints.extend(steps("add or correct the field, if the error is in the layout"));
        }
        Kind::Damaged if LogLayout::file_in(&request.redb).is_some() => {
            let check = steps("check the fields, because a wrong layout causes such errors too");
            failure.hints.splice(..0, check);
        }
        _ => {}
    }
}

/// The conversion that keeps the entries in the application's own encoding.
fn hints_for_undecodable(context: &Context, opened: &OpenStore, request: &Request) -> Vec<Step> {
    if opened.store.format() == Format::FastLog {
        let rollback = with_target_format(context, Format::Redb);
        return vec![Step::both("to return the log to the application's redb tables", rollback)];
    }
    let conversion = with_target_format(context, Format::FastLog);
    let mut hints = vec![Step::both("FastLog stores the entries unchanged", conversion)];
    if LogLayout::file_in(&request.redb).is_some() {
        let say = "without the layout file, raftlog may recognise the encoding";
        hints.push(Step::both(say, context.without(&["redb-layout"])));
    }
    hints
}

fn has_layout(OpenStore { store, .. }: &OpenStore, request: &Request) -> bool {
    let state = store.groups().ok().and_then(|groups| store.state(groups.first()?).ok());
    let is_recorded = state
        .as_ref()
        .is_some_and(|state| RecordedLayout::printed(state).is_some() || text_in(state).is_some());
    store.format() == Format::FastLog && (is_recorded || LogLayout::is_in(&request.redb))
}
