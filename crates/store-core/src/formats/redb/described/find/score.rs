//! Decides whether a candidate is a Raft log, and which of several candidates is the best.
//!
//! This score only orders the candidates of the layout search. `search::rank` compares the winner with
//! a named codec, by other criteria.

use crate::formats::redb::described::layout::Record;
use crate::formats::redb::described::reading::{Reading, Subject};
use raftlog_model::{IndexRange, LogIndex};

/// The evidence that a candidate is the log.
#[derive(Clone, Copy)]
pub struct Signs {
    /// The names of the table and its keys say "log".
    pub says_log: bool,
    /// These names say "Raft".
    pub says_raft: bool,
    pub has_entries: bool,
    /// A group has more than one entry, so that its keys are seen to count up.
    pub has_sequence: bool,
    /// A number in each row behaves as a term.
    pub has_terms: bool,
    /// A number in each row equals its key.
    pub has_index: bool,
    /// There is no doubt about which field is the term.
    pub has_proven_terms: bool,
    /// The field is named as a term, or it clearly rises and the file holds nothing else.
    pub has_evident_terms: bool,
    /// A row has the name of a term or a vote.
    pub has_named_vote: bool,
    /// A record holds a current term that fits the entries.
    pub has_current_term: bool,
    /// The candidate reads the table as many groups, and a vote or a second group confirms that.
    pub has_groups: bool,
    /// No table outside the log has rows.
    pub is_alone: bool,
    /// The table has entries, or no rows at all.
    pub is_only_for_entries: bool,
    /// The entries, or else the type of the keys, show the form of an index.
    pub has_known_keys: bool,
    /// The table has entries, or else a name that refers to nothing but entries, unlike `raft_log_meta`.
    pub has_plain_name: bool,
}

impl Signs {
    /// Whether the candidate is accepted as a log without a hint that names it.
    pub fn prove_log(self) -> bool {
        let has_raft_rows = self.has_terms && (self.has_index || self.has_proven_terms);
        let by_name = self.says_log
            && (self.says_raft || self.has_named_vote || self.has_current_term && has_raft_rows);
        let by_contents = self.has_named_vote
            && self.has_current_term
            && self.has_sequence
            && (has_raft_rows || self.says_raft && self.has_terms);
        let by_entries = self.says_log && self.has_index && self.has_evident_terms;
        // The name of an empty table is not enough: it also needs a named vote, or an otherwise empty file.
        (by_name || by_contents || by_entries)
            && (self.has_entries || self.has_named_vote || self.is_alone)
    }

    /// The score by which candidates are ordered. Contents weigh more than names, because programs also
    /// call other tables a log.
    pub fn score(self) -> (u32, [bool; 3]) {
        let weights = [
            // Only a Raft log has a vote that fits it. This equals both names together.
            (self.has_current_term, 8),
            // Versions and dates never fall either, so this outweighs one name, but not both.
            (self.has_terms, 6),
            // Any table may repeat its key in its rows, and any may have one of these names.
            (self.has_index, 4),
            (self.says_log, 4),
            (self.says_raft, 4),
            // A snapshot may have emptied the log, so rows as such weigh less than a name.
            (self.has_entries, 2),
            // This only prefers all groups of a table to one of them.
            (self.has_groups, 1),
        ];
        let weight =
            weights.into_iter().filter(|(holds, _)| *holds).map(|(_, weight)| weight).sum();
        // These only break a tie between tables without entries.
        (weight, [self.is_only_for_entries, self.has_known_keys, self.has_plain_name])
    }
}

/// The layout of a candidate, and the evidence for it.
pub struct Scored {
    pub reading: Reading,
    pub signs: Signs,
    /// The bounds of the first sampled group.
    pub bounds: Option<IndexRange>,
    /// The few entries that seem to be damaged, and may have hidden the index or the term.
    pub outliers: Vec<LogIndex>,
    /// The possible readings of the records that may be a purge mark.
    pub mark_readings: Vec<Record>,
}

impl Scored {
    pub fn table(&self) -> &String {
        &self.reading.layout.log.table
    }

    pub fn has_certain_terms(&self) -> bool {
        self.reading.doubts.iter().all(|doubt| doubt.subject != Subject::Terms)
    }

    /// Whether the user has to choose between this candidate and `other`, whose score is no higher. That
    /// is the case if `other` is in another table, and has the same score or a better name. A name is
    /// better if only that name says "log", and it also says "Raft" or the two have the same bounds.
    pub fn is_rivalled_by(&self, other: &Scored) -> bool {
        let has_better_name = other.signs.says_log
            && !self.signs.says_log
            && (other.signs.says_raft || other.bounds == self.bounds);
        self.table() != other.table()
            && (self.signs.score() == other.signs.score() || has_better_name)
    }
}
