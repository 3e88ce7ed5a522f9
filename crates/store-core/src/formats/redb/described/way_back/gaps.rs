//! Tries the rollback of a log at its conversion, as if the node had voted and purged.

use crate::formats::redb::described::layout::Role;
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::described::way_back::{Lookup, Returning};
use crate::formats::redb::note::RedbNote;
use raftlog_model::{IndexRange, LogState, Term};

impl RecordedLayout {
    /// What a rollback of the group with this `state` will lack: the cause, and the line to add.
    pub(in crate::formats) fn gaps(
        &self,
        state: &LogState,
        lookup: Lookup<'_>,
    ) -> Vec<(String, String)> {
        let (layout, mut gaps) = (&self.layout, Vec::new());
        let line = |role: Role| format!("{} = \"STEPS\"", role.as_str());
        let needed = [
            (Role::CurrentTerm, true),
            (Role::Vote, true),
            (Role::Purged, !layout.has(Role::Snapshot)),
            (Role::Commit, !self.no_commit && !RedbNote::read(&state.note).has_shown_commit()),
        ];
        for (role, _) in
            needed.into_iter().filter(|(role, is_needed)| *is_needed && !layout.has(*role))
        {
            gaps.push((
                format!("the file does not show where `{}` is stored", role.as_str()),
                line(role),
            ));
        }
        for record in &layout.records {
            let unknown = record.fields.iter().filter(|(_, field)| field.has_unknown_form());
            for (role, _) in unknown.filter(|(role, _)| !role.is_of_state_machine()) {
                let cause = format!(
                    "the encoding of `{}` in the {} is unknown",
                    role.as_str(),
                    record.words()
                );
                gaps.push((cause, line(*role)));
            }
        }
        // Below 128 both kinds of numbers are the same, and only an index in the rows grows beyond that.
        let other = Returning::new(state.clone(), None, lookup).and_then(|it| it.in_bincode);
        if other.is_some_and(|other| other.records != layout.records) && layout.log.index.is_none()
        {
            let cause = "raftlog cannot determine whether the numbers of its records are `varint` \
                or `bincode`";
            gaps.push((cause.to_owned(), line(Role::CurrentTerm)));
        }
        let failure = |state| Returning::new(state, None, lookup)?.state(lookup).err();
        if gaps.is_empty() {
            let trials =
                [(with_new_term(state), Role::Vote), (purged(state, lookup), Role::Purged)];
            let failures =
                trials.into_iter().filter_map(|(it, role)| Some((failure(it?)?, line(role))));
            gaps.extend(failures);
        }
        // A follower learns a new term without voting in it, except on openraft.
        let unvoted =
            with_new_term(state).filter(|_| !layout.has(Role::Granted)).and_then(|mut it| {
                let can_vote = failure(it.clone()).is_none();
                it.hard.vote = None;
                failure(it).filter(|_| can_vote)
            });
        let form = layout.fields(Role::Vote).next().map(|(_, field)| field);
        gaps.extend(
            unvoted.zip(form).map(|(why, it)| (why, format!("vote = \"{it}, none VALUE\""))),
        );
        gaps
    }
}

/// `state` after a vote for the same node in the next term.
fn with_new_term(state: &LogState) -> Option<LogState> {
    let mut state = state.clone();
    state.hard.term = Some(Term(state.hard.term?.0.checked_add(1)?));
    state.hard.vote.as_mut()?.term = state.hard.term;
    Some(state)
}

/// `state` after a purge of all entries but the last. A single entry stays, to show its leader.
fn purged(state: &LogState, lookup: Lookup<'_>) -> Option<LogState> {
    let last = state.bounds?.last();
    let compacted = Some(last.previous().and_then(lookup).or_else(|| lookup(last))?.id());
    Some(LogState { bounds: Some(IndexRange::single(last)), compacted, ..state.clone() })
}
