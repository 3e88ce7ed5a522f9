//! Decides which fields `diff` compares: those that both formats can hold, minus those that the
//! operator ignores.

use raftlog_model::{EntryFields, Field, LogState, StateDifference, StateFields};
use raftlog_store::{Profile, VoteForm};

use crate::compare::Error;

/// The fields that are compared.
#[derive(Debug)]
pub(super) struct ComparedFields {
    pub(super) entry: EntryFields,
    pub(super) state: StateFields,
    /// Whether the terms of the entries are known in both stores.
    pub(super) has_terms: bool,
    /// See [`Options::shows_values`](crate::compare::Options::shows_values).
    pub(super) shows_values: bool,
    /// Ignored names that have no flag in `entry` or `state`: `presence`, `state` and
    /// `state:<key>`.
    ignored: Vec<String>,
    /// Whether both formats can hold arbitrary state keys (the stable keys of hashicorp/raft).
    /// Other formats hold only a fixed set of keys.
    both_hold_any_key: bool,
    /// Fields that one of the formats cannot hold.
    not_comparable: Vec<&'static str>,
}

impl ComparedFields {
    /// The fields that both formats can hold, without the `ignored` ones.
    pub(super) fn new(
        a: &Profile,
        b: &Profile,
        ignored: &[String],
    ) -> Result<ComparedFields, Error> {
        // `MEANING` selects all fields except those that only describe the encoding.
        let mut fields = ComparedFields {
            entry: EntryFields::MEANING,
            state: StateFields::MEANING,
            has_terms: true,
            shows_values: false,
            ignored: Vec::new(),
            both_hold_any_key: a.holds.stable_keys && b.holds.stable_keys,
            not_comparable: Vec::new(),
        };
        for name in ignored {
            fields.ignore(name)?;
        }
        let a = &a.holds;
        let b = &b.holds;
        let mut drop_unless = |is_in_both: bool, name: &'static str, field: &mut bool| {
            if !is_in_both {
                *field = false;
                fields.not_comparable.push(name);
            }
        };
        let entry = &mut fields.entry;
        let state = &mut fields.state;
        drop_unless(a.terms && b.terms, "term", &mut entry.term);
        drop_unless(a.extensions && b.extensions, "extensions", &mut entry.extensions);
        drop_unless(a.appended_at && b.appended_at, "appended-at", &mut entry.appended_at);
        drop_unless(a.commit && b.commit, "state:commit", &mut state.commit);
        drop_unless(are_votes_comparable(a.vote, b.vote), "state:vote", &mut state.candidate);
        drop_unless(a.snapshot_marker && b.snapshot_marker, "snapshot", &mut state.snapshot);
        Ok(fields)
    }

    /// For a store whose entries have unknown terms.
    pub(super) fn leave_out_terms(&mut self) {
        self.has_terms = false;
        self.entry.term = false;
        self.add_not_comparable("term");
    }

    /// For two states of which one is not fully read: removes each value that either lacks. Their
    /// records are still compared as bytes.
    pub(super) fn leave_out_unknown(&mut self, a: &mut LogState, b: &mut LogState) {
        self.keep_if_in_both("state:term", &mut a.hard.term, &mut b.hard.term);
        self.keep_if_in_both("state:vote", &mut a.hard.vote, &mut b.hard.vote);
        self.keep_if_in_both("state:commit", &mut a.hard.commit, &mut b.hard.commit);
        if a.compacted != b.compacted {
            self.keep_if_in_both("state:compacted", &mut a.compacted, &mut b.compacted);
        }
    }

    fn keep_if_in_both<T>(&mut self, name: &'static str, a: &mut Option<T>, b: &mut Option<T>) {
        if a.is_none() || b.is_none() {
            *a = None;
            *b = None;
            self.add_not_comparable(name);
        }
    }

    fn add_not_comparable(&mut self, name: &'static str) {
        if !self.not_comparable.contains(&name) {
            self.not_comparable.push(name);
        }
    }

    fn ignore(&mut self, name: &str) -> Result<(), Error> {
        match name {
            "term" => self.entry.term = false,
            "kind" => self.entry.kind = false,
            "payload" => self.entry.payload = false,
            "extensions" => self.entry.extensions = false,
            "appended-at" => self.entry.appended_at = false,
            "snapshot" => self.state.snapshot = false,
            "presence" | "state" => self.ignored.push(name.to_owned()),
            _ if name.strip_prefix("state:").is_some_and(|key| !key.is_empty()) => {
                self.ignored.push(name.to_owned());
            }
            _ => return Err(Error::NoSuchField { name: name.to_owned() }),
        }
        Ok(())
    }

    /// Whether entries that only one store has are ignored.
    pub(super) fn ignores_presence(&self) -> bool {
        self.ignored.iter().any(|name| name == "presence")
    }

    /// Whether a difference between the states counts. A value found in only one store counts only
    /// if both formats can hold arbitrary keys.
    pub(super) fn is_compared(&self, difference: &StateDifference) -> bool {
        let Field::State(_) = &difference.field else { return true };
        let name = difference.field.to_string();
        let is_comparable =
            self.both_hold_any_key || (difference.a.is_some() && difference.b.is_some());
        is_comparable && !self.ignored.iter().any(|ignored| *ignored == name || ignored == "state")
    }

    /// Fields that one of the formats cannot hold.
    pub(super) fn not_comparable(&self) -> Vec<String> {
        self.not_comparable.iter().map(|name| (*name).to_owned()).collect()
    }
}

/// Whether two formats record the voted-for candidate in comparable forms.
fn are_votes_comparable(a: VoteForm, b: VoteForm) -> bool {
    a == b || a == VoteForm::Both || b == VoteForm::Both
}
