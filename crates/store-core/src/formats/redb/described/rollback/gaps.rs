//! Tries the rollback of a log at its conversion, as if the node had voted and purged.

use crate::formats::embedded::RustLibrary;
use crate::formats::redb::described::layout::Role;
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::described::rollback::update::{UNKNOWN_BYTE_ORDER, Update};
use crate::formats::redb::described::rollback::{Lookup, Returning};
use crate::formats::redb::note::RedbNote;
use raftlog_model::{IndexRange, LogState, Term};

/// What a layout lacks for a rollback.
pub(in crate::formats) struct LayoutGap {
    pub cause: String,
    role: Role,
    /// The field that the layout file must assign to the role.
    field: String,
    /// Whether the file has no record with this role, so that the application may store none.
    is_absent: bool,
    /// Whether the entries lack the field, and not a record.
    is_of_rows: bool,
    /// Whether only a node that has not voted in its current term needs the field.
    pub follows_term_without_vote: bool,
}

impl LayoutGap {
    fn new(role: Role, cause: String) -> LayoutGap {
        LayoutGap {
            cause,
            role,
            field: "STEPS".to_owned(),
            is_absent: false,
            is_of_rows: false,
            follows_term_without_vote: false,
        }
    }

    fn absent(role: Role) -> LayoutGap {
        let cause = match role {
            Role::Purged => {
                "the file does not show where the application records the last purged entry"
                    .to_owned()
            }
            _ => format!("the file does not show where `{}` is stored", role.as_str()),
        };
        LayoutGap { is_absent: true, ..LayoutGap::new(role, cause) }
    }

    pub fn follows_purge(&self) -> bool {
        matches!(self.role, Role::Purged | Role::PurgedTerm | Role::PurgedLeader)
    }

    pub fn advice(&self) -> String {
        if self.is_of_rows {
            return "pass the layout of a node that has entries to --redb-layout, with `leader` in \
                its section [log]"
                .to_owned();
        }
        let advice = format!(
            "in a layout file, add `{} = \"{}\"` to its [[record]], and pass \
             that file to --redb-layout",
            self.role.as_str(),
            self.field
        );
        if self.is_absent && self.role == Role::Purged {
            return format!(
                "if the application stores no such mark, add --allow-loss snapshot-marker to the \
                 rollback. Otherwise, {advice}"
            );
        }
        advice
    }
}

impl RecordedLayout {
    /// The place of the snapshot record, if the layout has no purge mark.
    pub(in crate::formats) fn snapshot_in_place_of_mark(&self) -> Option<String> {
        if self.layout.has(Role::Purged) {
            return None;
        }
        self.layout.fields(Role::Snapshot).next().map(|(record, _)| record.words())
    }

    /// What a rollback of the group with this `state` will lack.
    pub(in crate::formats) fn gaps(&self, state: &LogState, lookup: Lookup<'_>) -> Vec<LayoutGap> {
        let (layout, mut gaps) = (&self.layout, Vec::new());
        let needed = [
            (Role::CurrentTerm, true),
            (Role::Vote, true),
            (
                Role::Purged,
                !layout.has(Role::Snapshot) && self.snapshot_index(&state.stable).is_none(),
            ),
            (Role::Commit, !self.no_commit && !RedbNote::read(&state.note).has_shown_commit()),
        ];
        for (role, is_needed) in needed {
            if is_needed && !layout.has(role) {
                gaps.push(LayoutGap::absent(role));
            }
        }
        for record in &layout.records {
            let unknown = record.fields.iter().filter(|(_, field)| field.has_unknown_form());
            for (role, _) in unknown.filter(|(role, _)| !role.is_of_state_machine()) {
                let cause = format!(
                    "the encoding of `{}` in the {} is unknown",
                    role.as_str(),
                    record.words()
                );
                gaps.push(LayoutGap::new(*role, cause));
            }
            if record.has_unordered_mark() {
                let cause =
                    format!("the order of index and term in the {} is unknown", record.words());
                gaps.push(LayoutGap::new(Role::Purged, cause));
            }
        }
        // An adapter for openraft knows the leaders. Any other program has them only in its rows.
        let lacks_leaders =
            layout.log.leader.is_none() && self.library() != Some(RustLibrary::Openraft);
        let returning = Returning::new(state.clone(), None, lookup);
        if lacks_leaders
            && let Some(returning) = &returning
            && let Some(role) = Update::new(returning, lookup).unknown_leader_in_later_term()
        {
            let cause = if state.bounds.is_none() {
                "the log is empty, and does not show where an entry has its leader"
            } else {
                "a record has the leader of an entry, and raftlog does not find it in the entries"
            };
            gaps.push(LayoutGap { is_of_rows: true, ..LayoutGap::new(role, cause.to_owned()) });
        }
        let lacks_byte_order = self.library().is_none()
            && returning
                .as_ref()
                .is_some_and(|returning| Update::new(returning, lookup).lacks_byte_order());
        // Below 128 both kinds of numbers are the same, and only an index in the rows grows beyond that.
        let other = returning.and_then(|returning| returning.in_bincode);
        if other.is_some_and(|other| other.records != layout.records) && layout.log.index.is_none()
        {
            let cause = "raftlog cannot determine whether the numbers of its records are `varint` \
                or `bincode`";
            gaps.push(LayoutGap::new(Role::CurrentTerm, cause.to_owned()));
        }
        let failure = |state| Returning::new(state, None, lookup)?.state(lookup).err();
        if gaps.is_empty() {
            let trials =
                [(with_new_term(state), Role::Vote), (purged(state, lookup), Role::Purged)];
            for (later_state, role) in trials {
                if let Some(cause) = later_state.and_then(failure) {
                    gaps.push(LayoutGap::new(role, cause));
                }
            }
        }
        if lacks_byte_order && let Some((_, vote)) = layout.fields(Role::Vote).next() {
            let field = vote.to_string().replace("bytes 16", "u128le").replace("rest", "u128le");
            let cause = UNKNOWN_BYTE_ORDER.to_owned();
            gaps.push(LayoutGap { field, ..LayoutGap::new(Role::Vote, cause) });
        }
        // A follower learns a new term without voting in it, except on openraft.
        let unvoted =
            with_new_term(state).filter(|_| !layout.has(Role::Granted)).and_then(|mut it| {
                let can_vote = failure(it.clone()).is_none();
                it.hard.vote = None;
                failure(it).filter(|_| can_vote)
            });
        if let Some((cause, (_, vote))) = unvoted.zip(layout.fields(Role::Vote).next())
            && vote.none.is_none()
        {
            let field = format!("{vote}, none VALUE");
            gaps.push(LayoutGap {
                field,
                follows_term_without_vote: true,
                ..LayoutGap::new(Role::Vote, cause)
            });
        }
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
