//! Finds the layout that the user has given, or that a program has stored in its FastLog.

use raftlog_model::{GroupId, LogState};
use raftlog_store::embedded::{Answers, GroupLayout};
use raftlog_store::redb::described::{ConfirmedLayout, LogLayout, settle_vote};
use raftlog_store::redb::other_tables::LAYOUT_KEY;
use raftlog_store::{Format, OpenOptions, Store};

pub use raftlog_store::redb::described::layout_text::{BYTES_MAX, in_line, parse};

/// The layout file that the operator has given to a converted group, or else that of its program.
pub fn text_in(state: &LogState) -> Option<Vec<u8>> {
    let of_program = || state.stable.get(LAYOUT_KEY).map(|value| value.bytes.to_vec());
    Answers::layout_in(state).map(String::into_bytes).or_else(of_program)
}

/// Reads the term and vote of a group by the layout file that the program has given to it, as a rollback
/// does. A node that was never on redb has no other layout.
pub(crate) fn settle_by_stored_layout(state: &mut LogState, store: &dyn Store, group: &GroupId) {
    // An adapter writes the HardState itself.
    if GroupLayout::of(state).is_some() {
        return;
    }
    let Some(layout) = text_in(state).and_then(|text| parse(&text).ok()) else { return };
    let Some(own) = store.own_hard_state(group) else { return };
    state.hard = own;
    settle_vote(state, store, group, Some(&layout));
}

/// The layout of the node's redb log, as far as `store`, which was opened with `options`, confirms one.
pub(crate) fn confirmed_in(store: &dyn Store, options: &OpenOptions) -> Option<ConfirmedLayout> {
    if store.format() != Format::FastLog {
        let mut layout = ConfirmedLayout::of(store, None)?;
        layout.is_given =
            LogLayout::given_in(&options.redb).is_some_and(|it| !it.has_guessed_fields());
        return Some(layout);
    }
    let of_program = || {
        let state = store.state(store.groups().ok()?.first()?).ok()?;
        parse(&text_in(&state)?).ok()
    };
    ConfirmedLayout::of(store, LogLayout::given_in(&options.redb).or_else(of_program))
}

/// For each of the `stores` that are to be compared, the options with which it must be opened again, if
/// it is a redb log that needs the layout of another store.
pub fn options_for_comparison(
    stores: &[&dyn Store],
    options: &OpenOptions,
) -> Vec<Option<OpenOptions>> {
    let layout =
        ConfirmedLayout::choose(stores.iter().filter_map(|store| confirmed_in(*store, options)));
    let shared = ConfirmedLayout::added_to(layout.as_ref(), options);
    let is_binding = layout.is_some_and(|layout| layout.is_binding);
    let for_store = |store: &&dyn Store| {
        let unread = store.unread();
        let is_unconfirmed = unread.doubts().next().is_some()
            || !unread.places_of_vote.is_empty()
            || !store.profile().holds.terms;
        let needs_layout = store.format() == Format::Redb && (is_binding || is_unconfirmed);
        (needs_layout && shared != *options).then(|| shared.clone())
    };
    stores.iter().map(for_store).collect()
}

/// `options` for a command that needs decoded entries. See [`LogLayout::preferring_named`].
pub fn decoding(options: OpenOptions) -> OpenOptions {
    OpenOptions { redb: LogLayout::preferring_named(options.redb), ..options }
}
