//! Decides whether a log agrees with a reading of its purge mark. The search for a layout, the named
//! encodings, the check of a layout file and the rollback all ask [`agreement`].

use crate::formats::redb::note::RedbNote;
use raftlog_model::{IndexRange, LogIndex, LogState, Term};

/// What a log says about a reading of its purge mark, from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Agreement {
    /// No purge of this log can have left such a mark, so the record is opaque.
    Contradicted,
    /// Entries are missing after the mark. That is damage only if other evidence shows that the
    /// reading is right.
    LeavesGap,
    /// The marked entry is still in the log, as after a purge that did not finish.
    Overlaps,
    /// The log cannot test the reading, so it is a guess.
    Untested,
    /// The log continues directly after the mark.
    Confirmed,
}

/// What a group shows without its purge mark. `None` means unknown, except for `bounds`.
#[derive(Clone, Copy, Debug, Default)]
pub struct LogFacts {
    /// `None` if the log is empty.
    pub bounds: Option<IndexRange>,
    /// The terms of the first and the last entry.
    pub terms: Option<(Term, Term)>,
    pub current_term: Option<Term>,
    pub commit: Option<LogIndex>,
}

impl LogFacts {
    pub fn of(state: &LogState) -> LogFacts {
        LogFacts {
            bounds: state.bounds,
            terms: None,
            current_term: state.hard.term,
            commit: state.hard.commit,
        }
    }
}

/// Compares a purge mark with the log. `term` is `None` for a mark that is only an index.
pub fn agreement(index: LogIndex, term: Option<Term>, log: LogFacts) -> Agreement {
    // Stores write zeros until their first purge.
    if index.0 == 0 {
        return Agreement::Untested;
    }
    let by_index = agreement_of_index(index, log);
    let Some(term) = term else { return by_index };
    let term_max = match log.terms {
        Some((_, last)) if by_index == Agreement::Overlaps => Some(last),
        Some((first, _)) => Some(first),
        None => log.current_term,
    };
    if term_max.is_some_and(|term_max| term > term_max) {
        return Agreement::Contradicted;
    }
    if term.0 > 0 || term_max == Some(Term(0)) {
        return by_index;
    }
    // A field that protobuf leaves out also reads as 0, so this term is no evidence.
    if by_index == Agreement::Confirmed { Agreement::Untested } else { Agreement::Contradicted }
}

fn agreement_of_index(index: LogIndex, log: LogFacts) -> Agreement {
    let Some(bounds) = log.bounds else {
        // Only committed entries are purged, but the stored commit index may lag.
        return match log.commit {
            Some(commit) if commit == index => Agreement::Confirmed,
            Some(commit) if commit > index => Agreement::LeavesGap,
            _ => Agreement::Untested,
        };
    };
    if index > bounds.last() {
        Agreement::Contradicted
    } else if index >= bounds.first() {
        Agreement::Overlaps
    } else if index.next() == Some(bounds.first()) {
        Agreement::Confirmed
    } else {
        Agreement::LeavesGap
    }
}

/// [`agreement`] for a mark that the application wrote in redb, while `state` is that of its FastLog.
pub fn agreement_at_conversion(index: LogIndex, term: Option<Term>, state: &LogState) -> Agreement {
    let note = RedbNote::read(&state.note);
    let Some((first, last)) = note.left_with.filter(|(first, _)| index.0 < *first) else {
        // The application may have updated the record since, and the log may have moved on again.
        let found = agreement(index, term, LogFacts::of(state));
        if found == Agreement::Contradicted {
            return found;
        }
        return Agreement::Untested;
    };
    let log = LogFacts {
        bounds: IndexRange::new(LogIndex(first), LogIndex(last)),
        terms: None,
        current_term: note.left_terms.map(|(_, current)| Term(current)).or(state.hard.term),
        commit: Some(LogIndex(last)),
    };
    agreement(index, term, log)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_is_compared_with_the_first_entry_or_with_the_commit_index() {
        let empty = LogFacts {
            current_term: Some(Term(7)),
            commit: Some(LogIndex(20)),
            ..LogFacts::default()
        };
        let bounds = IndexRange::new(LogIndex(21), LogIndex(30));
        let filled = LogFacts { bounds, terms: Some((Term(5), Term(6))), ..empty };
        let cases = [
            (filled, 20, 5, Agreement::Confirmed),
            (filled, 20, 6, Agreement::Contradicted),
            (filled, 20, 0, Agreement::Untested),
            (filled, 5, 0, Agreement::Contradicted),
            (filled, 15, 5, Agreement::LeavesGap),
            (filled, 25, 6, Agreement::Overlaps),
            (filled, 31, 6, Agreement::Contradicted),
            (filled, 0, 0, Agreement::Untested),
            (empty, 20, 7, Agreement::Confirmed),
            (empty, 7, 20, Agreement::Contradicted),
            (empty, 15, 7, Agreement::LeavesGap),
            (empty, 25, 7, Agreement::Untested),
        ];
        for (log, index, term, expected) in cases {
            assert_eq!(
                agreement(LogIndex(index), Some(Term(term)), log),
                expected,
                "{index} {term}"
            );
        }
    }
}
