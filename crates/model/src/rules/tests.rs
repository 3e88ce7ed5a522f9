//! Tests of the rules. A log is written as pairs of index and term: `log(&[(1, 1), (2, 4)])` has
//! entry 1 in term 1 and entry 2 in term 4. `state(4)` is the state of a node in term 4.

use super::*;
use crate::{HardState, IndexRange, SharedBytes, SnapshotNote, StableValue, Vote};

const SURROUNDINGS: Surroundings = Surroundings {
    is_gapless: false,
    index_usual_min: LogIndex(1),
    payload_bytes_max: 1_000,
    snapshots_in_view: false,
    membership_in_snapshot: false,
    applied: None,
    unfinished_from: None,
    terms_may_fall: false,
    purge_mark: PurgeMark::Nothing,
};

fn head(index: u64, term: u64) -> EntryHead {
    EntryHead {
        index: LogIndex(index),
        term: Term(term),
        kind: EntryKind::Command,
        kind_code: Some(0),
        payload_len_bytes: 10,
        extensions_len_bytes: 0,
        place: None,
    }
}

fn state(term: u64) -> LogState {
    let hard = HardState { term: Some(Term(term)), ..HardState::default() };
    LogState { hard, ..LogState::default() }
}

fn snapshot(index: u64, term: u64) -> Option<SnapshotNote> {
    Some(SnapshotNote {
        index: LogIndex(index),
        term: Term(term),
        id: None,
        note: SharedBytes::default(),
    })
}

/// Checks a log whose first entry has a membership. Returns code and severity of each finding.
fn judge(state: &LogState, log: &[EntryHead], surroundings: Surroundings) -> Vec<(Code, Severity)> {
    let mut findings = Findings::default();
    let mut checker = Checker::new(&GroupId::Unnamed, state, surroundings);
    for (number, head) in log.iter().enumerate() {
        checker.check_entry(head, &mut findings);
        if number == 0 {
            let decoded = true;
            checker.record_membership(head, decoded, &mut findings);
        }
    }
    checker.finish(&mut findings);
    findings.iter().map(|fault| (fault.code, fault.severity)).collect()
}

fn log(pairs: &[(u64, u64)]) -> Vec<EntryHead> {
    pairs.iter().map(|(index, term)| head(*index, *term)).collect()
}

#[test]
fn sound_logs_give_no_finding() {
    let whole = log(&[(1, 1), (2, 1), (3, 4), (4, 4)]);
    let mut node_state = state(4);
    node_state.hard.commit = Some(LogIndex(4));
    node_state.hard.vote = Some(Vote { term: Some(Term(4)), candidate: None });
    assert_eq!(judge(&node_state, &whole, SURROUNDINGS), []);
    let surroundings = Surroundings { applied: Some(LogIndex(4)), ..SURROUNDINGS };
    assert_eq!(judge(&node_state, &whole, surroundings), []);

    // A log may still have entries that its snapshot covers.
    let mut purged = state(9);
    purged.snapshot = snapshot(6, 2);
    purged.compacted = Some(LogId { index: LogIndex(4), term: Term(2) });
    let rest = log(&[(5, 2), (6, 2), (7, 3)]);
    assert_eq!(judge(&purged, &rest, SURROUNDINGS), []);

    // The log may be empty if the snapshot covers everything.
    let mut emptied = state(9);
    emptied.hard.commit = Some(LogIndex(6));
    emptied.snapshot = snapshot(6, 2);
    assert_eq!(judge(&emptied, &[], SURROUNDINGS), []);
    assert_eq!(judge(&LogState::default(), &[], SURROUNDINGS), []);

    let openraft = Surroundings { index_usual_min: LogIndex(0), ..SURROUNDINGS };
    assert_eq!(judge(&state(1), &log(&[(0, 0), (1, 1)]), openraft), []);
}

#[test]
fn a_run_of_entries_is_checked_in_one_step_only_if_none_of_them_can_break_a_rule() {
    let plain = HeadRun {
        range: IndexRange::new(LogIndex(2), LogIndex(9)).unwrap(),
        term: Term(3),
        kind: EntryKind::Command,
        kind_code: None,
        payload_bytes: 80,
        payload_bytes_max: 10,
        encoded_bytes: 100,
    };
    // The last entry that was checked; `None` if the run must be checked entry by entry.
    let end_of_run = |state: &LogState, before: &[EntryHead], run: &HeadRun| {
        let mut findings = Findings::default();
        let mut checker = Checker::new(&GroupId::Unnamed, state, SURROUNDINGS);
        before.iter().for_each(|head| checker.check_entry(head, &mut findings));
        if checker.check_run(run) { checker.previous } else { None }
    };
    let end = LogId { index: LogIndex(9), term: Term(3) };
    let (state, before) = (state(3), [head(1, 3)]);
    assert_eq!(end_of_run(&state, &before, &plain), Some(end));
    let snapshot_at = |index| LogState { snapshot: snapshot(index, 3), ..state.clone() };
    assert_eq!(end_of_run(&snapshot_at(1), &[], &plain), Some(end));
    assert_eq!(end_of_run(&snapshot_at(0), &[], &plain), None, "entry 1 is missing");
    assert_eq!(end_of_run(&state, &[head(1, 4)], &plain), None, "the term goes down");
    let late = HeadRun { range: IndexRange::new(LogIndex(3), LogIndex(9)).unwrap(), ..plain };
    assert_eq!(end_of_run(&state, &before, &late), None, "entry 2 is missing");
    let unknown = HeadRun { kind: EntryKind::Unknown, ..plain };
    assert_eq!(end_of_run(&state, &before, &unknown), None);
    let large = HeadRun { payload_bytes_max: 1_001, ..plain };
    assert_eq!(end_of_run(&state, &before, &large), None);
    let with_snapshot = LogState { snapshot: snapshot(9, 3), ..state };
    assert_eq!(end_of_run(&with_snapshot, &before, &plain), None);
}

#[test]
fn r101_reports_missing_entries_as_info_if_a_snapshot_covers_them() {
    let incomplete = log(&[(1, 1), (2, 1), (6, 1)]);
    assert_eq!(judge(&state(1), &incomplete, SURROUNDINGS), [(Code::HOLE, Severity::Error)]);
    let mut covered = state(1);
    covered.snapshot = snapshot(5, 1);
    assert_eq!(judge(&covered, &incomplete, SURROUNDINGS), [(Code::HOLE, Severity::Info)]);
    covered.snapshot = snapshot(4, 1);
    assert_eq!(judge(&covered, &incomplete, SURROUNDINGS), [(Code::HOLE, Severity::Error)]);

    let mut compacted = state(1);
    compacted.compacted = Some(LogId { index: LogIndex(3), term: Term(1) });
    compacted.snapshot = snapshot(9, 1);
    let late = log(&[(6, 1), (7, 1)]);
    assert_eq!(judge(&compacted, &late, SURROUNDINGS), [(Code::HOLE, Severity::Info)]);
}

#[test]
fn unreadable_entries_are_not_reported_as_missing() {
    let node_state = state(1);
    let mut findings = Findings::default();
    let mut checker = Checker::new(&GroupId::Unnamed, &node_state, SURROUNDINGS);
    // Entries 1, 4 and 5 cannot be read.
    checker.skip_unreadable();
    log(&[(2, 1), (3, 1)]).iter().for_each(|head| checker.check_entry(head, &mut findings));
    checker.skip_unreadable();
    log(&[(6, 1), (7, 1), (9, 1)]).iter().for_each(|head| checker.check_entry(head, &mut findings));
    checker.finish(&mut findings);
    assert_eq!(findings.with_code(Code::HOLE), 1, "only entry 8 is missing");
    assert_eq!(findings.with_code(Code::UNSEEN_SNAPSHOT), 0);
}

#[test]
fn r102_reports_terms_that_go_down_in_the_log_or_after_the_purged_entries() {
    let down = log(&[(1, 3), (2, 1), (3, 2), (4, 1)]);
    let found = judge(&state(3), &down, SURROUNDINGS);
    assert_eq!(
        found,
        [(Code::FALLING_TERM, Severity::Error), (Code::FALLING_TERM, Severity::Error)]
    );
    let mut compacted = state(9);
    compacted.compacted = Some(LogId { index: LogIndex(4), term: Term(5) });
    compacted.snapshot = snapshot(4, 5);
    let after = log(&[(5, 4)]);
    assert_eq!(judge(&compacted, &after, SURROUNDINGS), [(Code::FALLING_TERM, Severity::Error)]);
}

#[test]
fn r103_reports_an_index_that_occurs_twice() {
    let twice = log(&[(1, 1), (2, 1), (2, 1), (3, 1)]);
    assert_eq!(
        judge(&state(1), &twice, SURROUNDINGS),
        [(Code::CONFLICTING_ENTRIES, Severity::Error)]
    );
    let restarted = log(&[(1, 1), (2, 1), (1, 1), (2, 1), (3, 1)]);
    assert_eq!(
        judge(&state(1), &restarted, SURROUNDINGS),
        [(Code::CONFLICTING_ENTRIES, Severity::Error)]
    );
}

#[test]
fn r105_reports_a_commit_index_above_the_last_index() {
    let mut node_state = state(1);
    node_state.hard.commit = Some(LogIndex(3));
    let short = log(&[(1, 1), (2, 1)]);
    assert_eq!(
        judge(&node_state, &short, SURROUNDINGS),
        [(Code::COMMIT_BEYOND_LOG, Severity::Error)]
    );
    assert_eq!(judge(&node_state, &[], SURROUNDINGS), [(Code::COMMIT_BEYOND_LOG, Severity::Error)]);
    node_state.snapshot = snapshot(3, 1);
    assert_eq!(judge(&node_state, &short, SURROUNDINGS), []);
}

#[test]
fn r106_reports_a_current_term_below_the_log_or_the_vote() {
    let whole = log(&[(1, 1), (2, 5)]);
    assert_eq!(judge(&state(4), &whole, SURROUNDINGS), [(Code::LOW_TERM, Severity::Error)]);
    let mut voted = state(5);
    voted.hard.vote = Some(Vote { term: Some(Term(9)), candidate: None });
    assert_eq!(judge(&voted, &whole, SURROUNDINGS), [(Code::LOW_TERM, Severity::Error)]);
    // The entries of an unfinished write may have a higher term than the current term.
    let unfinished = |from| Surroundings { unfinished_from: Some(LogIndex(from)), ..SURROUNDINGS };
    assert_eq!(judge(&state(4), &whole, unfinished(2)), []);
    assert_eq!(judge(&state(4), &whole, unfinished(3)), [(Code::LOW_TERM, Severity::Error)]);
    assert_eq!(judge(&voted, &whole, unfinished(2)), [(Code::LOW_TERM, Severity::Error)]);
}

#[test]
fn r107_reports_entries_that_are_neither_in_the_snapshot_nor_in_the_log() {
    let mut node_state = state(1);
    node_state.snapshot = snapshot(3, 1);
    let late = log(&[(5, 1), (6, 1)]);
    assert_eq!(
        judge(&node_state, &late, SURROUNDINGS),
        [(Code::GAP_AFTER_SNAPSHOT, Severity::Error)]
    );
    node_state.snapshot = snapshot(4, 1);
    assert_eq!(judge(&node_state, &late, SURROUNDINGS), []);
}

#[test]
fn r107_reports_a_log_that_begins_late_if_no_snapshot_exists() {
    let surroundings = Surroundings { snapshots_in_view: true, ..SURROUNDINGS };
    let late = log(&[(5, 1), (6, 1)]);
    assert_eq!(
        judge(&state(1), &late, surroundings),
        [(Code::GAP_AFTER_SNAPSHOT, Severity::Error)]
    );
    assert_eq!(judge(&state(1), &log(&[(1, 1), (2, 1)]), surroundings), []);
}

#[test]
fn later_entries_and_the_current_term_must_not_be_below_the_snapshot_term() {
    let mut node_state = state(5);
    node_state.snapshot = snapshot(4, 3);
    let lower_term = [(Code::FALLING_TERM, Severity::Error)];
    let low = log(&[(5, 2), (6, 2)]);
    assert_eq!(judge(&node_state, &low, SURROUNDINGS), lower_term, "reported once");
    let incomplete = log(&[(1, 1), (2, 1), (5, 2)]);
    let both = [(Code::HOLE, Severity::Info), (Code::FALLING_TERM, Severity::Error)];
    assert_eq!(judge(&node_state, &incomplete, SURROUNDINGS), both);
    assert_eq!(judge(&node_state, &log(&[(5, 3)]), SURROUNDINGS), []);
    node_state.hard.term = Some(Term(2));
    let low_current_term = [(Code::LOW_TERM, Severity::Error)];
    assert_eq!(judge(&node_state, &log(&[(1, 1), (2, 1)]), SURROUNDINGS), low_current_term);
}

#[test]
fn r108_reports_a_snapshot_whose_term_differs_from_its_last_entry() {
    let mut node_state = state(2);
    node_state.snapshot = snapshot(2, 2);
    let whole = log(&[(1, 1), (2, 1), (3, 1)]);
    assert_eq!(judge(&node_state, &whole, SURROUNDINGS), [(Code::TERM_MISMATCH, Severity::Error)]);
}

#[test]
fn r110_reports_a_membership_that_is_missing_or_does_not_decode() {
    let node_state = state(1);
    let entry = head(1, 1);
    // `decoded` is `None` if the entry has no membership.
    let severities = |decoded: Option<bool>, snapshots_in_view| {
        let mut findings = Findings::default();
        let surroundings = Surroundings { snapshots_in_view, ..SURROUNDINGS };
        let mut checker = Checker::new(&GroupId::Unnamed, &node_state, surroundings);
        checker.check_entry(&entry, &mut findings);
        if let Some(decoded) = decoded {
            checker.record_membership(&entry, decoded, &mut findings);
        }
        checker.finish(&mut findings);
        let found: Vec<Severity> = findings.iter().map(|fault| fault.severity).collect();
        assert_eq!(findings.with_code(Code::DOUBTFUL_MEMBERS), findings.total());
        found
    };
    assert_eq!(severities(Some(true), true), []);
    assert_eq!(severities(None, false), [Severity::Info]);
    assert_eq!(severities(None, true), [Severity::Warning]);
    assert_eq!(severities(Some(false), false), [Severity::Warning, Severity::Info]);

    let in_snapshot =
        Surroundings { snapshots_in_view: true, membership_in_snapshot: true, ..SURROUNDINGS };
    let mut findings = Findings::default();
    let mut checker = Checker::new(&GroupId::Unnamed, &node_state, in_snapshot);
    checker.check_entry(&entry, &mut findings);
    checker.finish(&mut findings);
    assert_eq!(findings.total(), 0);
}

#[test]
fn r111_reports_only_entries_above_the_size_limit() {
    let mut large = log(&[(1, 1), (2, 1)]);
    large[0].payload_len_bytes = 1_000;
    large[1].payload_len_bytes = 1_001;
    assert_eq!(
        judge(&state(1), &large, SURROUNDINGS),
        [(Code::OVERSIZED_ENTRY, Severity::Warning)]
    );
}

#[test]
fn r112_reports_an_unknown_type() {
    let mut unknown = log(&[(1, 1)]);
    unknown[0].kind = EntryKind::Unknown;
    unknown[0].kind_code = Some(77);
    assert_eq!(
        judge(&state(1), &unknown, SURROUNDINGS),
        [(Code::UNKNOWN_ENTRY, Severity::Warning)]
    );
}

#[test]
fn r113_reports_a_missing_current_term_as_info_if_the_node_never_voted() {
    let no_state = LogState::default();
    assert_eq!(
        judge(&no_state, &log(&[(1, 1)]), SURROUNDINGS),
        [(Code::MISSING_TERM, Severity::Info)]
    );
    let mut voted = LogState::default();
    voted.hard.vote = Some(Vote { term: Some(Term(1)), candidate: None });
    assert_eq!(
        judge(&voted, &log(&[(1, 1)]), SURROUNDINGS),
        [(Code::MISSING_TERM, Severity::Error)]
    );
    // Before the first election, in term 0, a node has no term to record.
    assert_eq!(
        judge(&voted, &log(&[(1, 0)]), SURROUNDINGS),
        [(Code::MISSING_TERM, Severity::Info)]
    );
}

#[test]
fn r113_says_nothing_about_a_log_that_is_read_without_terms() {
    assert_eq!(judge(&LogState::default(), &log(&[(1, 0), (2, 0)]), SURROUNDINGS), []);
}

#[test]
fn r118_reports_entries_that_were_applied_but_not_committed() {
    let mut node_state = state(1);
    node_state.hard.commit = Some(LogIndex(1));
    let surroundings = Surroundings { applied: Some(LogIndex(2)), ..SURROUNDINGS };
    let whole = log(&[(1, 1), (2, 1)]);
    assert_eq!(judge(&node_state, &whole, surroundings), [(Code::STATE_MISMATCH, Severity::Error)]);
}

#[test]
fn r126_reports_a_log_that_begins_late_without_a_snapshot() {
    let late = log(&[(1025, 2), (1026, 2)]);
    assert_eq!(judge(&state(2), &late, SURROUNDINGS), [(Code::UNSEEN_SNAPSHOT, Severity::Info)]);
    let from_zero = Surroundings { index_usual_min: LogIndex(0), ..SURROUNDINGS };
    assert_eq!(judge(&state(2), &log(&[(1, 2)]), from_zero), [], "most logs begin at 1");
    let mut with_snapshot = state(2);
    with_snapshot.snapshot = snapshot(1024, 2);
    assert_eq!(judge(&with_snapshot, &late, SURROUNDINGS), []);
}

#[test]
fn r127_reports_an_index_that_the_library_never_writes() {
    let zero = log(&[(0, 1), (1, 1)]);
    assert_eq!(judge(&state(1), &zero, SURROUNDINGS), [(Code::UNFIT_INDEX, Severity::Error)]);
}

#[test]
fn a_finding_names_group_index_term_and_place() {
    let group = GroupId::named("7");
    let node_state = state(9);
    let mut findings = Findings::default();
    let mut checker = Checker::new(&group, &node_state, SURROUNDINGS);
    checker.check_entry(&head(1, 9), &mut findings);
    let place = crate::Place {
        file: std::sync::Arc::from(std::path::Path::new("x")),
        offset_bytes: 8,
        len_bytes: 3,
    };
    checker.check_entry(&EntryHead { place: Some(place.clone()), ..head(2, 8) }, &mut findings);
    let fault = findings.by_place().remove(0).clone();
    assert_eq!((fault.code, fault.group), (Code::FALLING_TERM, Some(group)));
    assert_eq!((fault.index, fault.term), (Some(LogIndex(2)), Some(Term(8))));
    assert_eq!(fault.place, Some(place));
    assert_eq!(fault.facts.to_string(), "the term decreases from 9 at index 1 to 8 at index 2");
}

#[test]
fn the_expected_and_found_fields_hold_values_and_do_not_repeat_the_message() {
    let mut broken = state(1);
    broken.hard.commit = Some(LogIndex(99));
    broken.hard.vote = Some(Vote { term: Some(Term(9)), candidate: None });
    // Index 0 is too low, 1 to 40 and 42 are missing, 43 exists twice, and the term goes down.
    let mut log = log(&[(0, 3), (41, 2), (43, 2), (43, 2)]);
    log[3].kind = EntryKind::Unknown;
    log[3].place = Some(crate::Place {
        file: std::sync::Arc::from(std::path::Path::new("x")),
        offset_bytes: 8,
        len_bytes: 3,
    });
    let mut findings = Findings::default();
    let mut checker = Checker::new(&GroupId::Unnamed, &broken, SURROUNDINGS);
    log.iter().for_each(|head| checker.check_entry(head, &mut findings));
    checker.finish(&mut findings);
    let mut seen = Vec::new();
    for fault in findings.iter() {
        let (message, found) = (fault.facts.to_string(), fault.facts.found());
        assert_ne!(found.as_ref(), Some(&message), "{}", fault.code);
        seen.push((fault.code, fault.facts.expected().expect("a rule"), found));
        if fault.code == Code::LOW_TERM && message.contains("index 43") {
            assert_eq!((fault.index, fault.term), (Some(LogIndex(43)), Some(Term(2))));
            assert_eq!(fault.place, log[3].place);
        }
    }
    let pair = |expected: &str, found: &str| (expected.to_owned(), Some(found.to_owned()));
    let values_of = |code| {
        let faults = seen.iter().filter(|(other, ..)| *other == code);
        faults.map(|(_, expected, found)| (expected.clone(), found.clone())).collect::<Vec<_>>()
    };
    let missing = [pair("index 1", "index 41"), pair("index 42", "index 43")];
    assert_eq!(values_of(Code::HOLE), missing);
    assert_eq!(values_of(Code::FALLING_TERM), [pair("term 3 or above", "term 2")]);
    assert_eq!(values_of(Code::CONFLICTING_ENTRIES), [pair("an index above 43", "43")]);
    assert_eq!(values_of(Code::COMMIT_BEYOND_LOG), [pair("at most 43", "99")]);
    assert_eq!(values_of(Code::LOW_TERM), [pair("at least 2", "1"), pair("at most 1", "9")]);
    assert_eq!(values_of(Code::UNFIT_INDEX), [pair("at least 1", "0")]);
}

#[test]
fn a_falling_term_is_a_warning_if_the_program_writes_such_terms() {
    let state = LogState::default();
    let surroundings = Surroundings { terms_may_fall: true, ..SURROUNDINGS };
    for (surroundings, severity) in
        [(SURROUNDINGS, Severity::Error), (surroundings, Severity::Warning)]
    {
        let mut findings = Findings::default();
        let mut checker = Checker::new(&GroupId::Unnamed, &state, surroundings);
        checker.check_entry(&head(1, 2), &mut findings);
        checker.check_entry(&head(2, 1), &mut findings);
        let found: Vec<Severity> = findings
            .iter()
            .filter(|fault| fault.code == Code::FALLING_TERM)
            .map(|fault| fault.severity)
            .collect();
        assert_eq!(found, [severity]);
    }
}

#[test]
fn a_damaged_term_or_vote_key_is_reported_and_other_keys_are_not() {
    let judge_keys = |keys: &[&str]| {
        let mut state = state(1);
        for key in keys {
            state.stable.insert(key.as_bytes().to_vec(), StableValue::bytes(b"n1"));
        }
        judge(&state, &log(&[(1, 1)]), SURROUNDINGS)
    };
    let damaged = vec![(Code::IMPOSSIBLE_STATE, Severity::Error)];
    assert_eq!(judge_keys(&["CurrentTerm", "LastVoteTerm", "LastVoteCand"]), []);
    assert_eq!(judge_keys(&["CurrentTerm", "LastVoteTerm", "LastVoteCanl"]), damaged);
    assert_eq!(judge_keys(&["CurrentTerm", "MastVoteTerm", "LastVoteCand"]), damaged);
    // The right key exists, so a similar key does not matter.
    assert_eq!(judge_keys(&["CurrentTerm", "CurrentTerl"]), []);
    assert_eq!(judge_keys(&["CurrentTime", "LastVote", "VoteFor"]), []);
}

#[test]
fn an_empty_log_ends_at_the_later_of_its_snapshot_and_its_compaction_mark() {
    let enough = Surroundings { purge_mark: PurgeMark::Enough, ..SURROUNDINGS };
    let drained = |snapshot_index, compacted, commit| {
        let mut state = state(2);
        state.snapshot = snapshot(snapshot_index, 2);
        state.compacted = Some(LogId { index: LogIndex(compacted), term: Term(2) });
        state.hard.commit = Some(LogIndex(commit));
        state
    };
    for (snapshot, compacted) in [(2, 5), (5, 2), (5, 5)] {
        assert_eq!(judge(&drained(snapshot, compacted, 5), &[], enough), []);
        let lost = judge(&drained(snapshot, compacted, 6), &[], enough);
        assert_eq!(lost, [(Code::COMMIT_BEYOND_LOG, Severity::Error)]);
    }
    // A program that needs a snapshot of all purged entries still misses entries 3 to 5.
    assert_eq!(
        judge(&drained(2, 5, 5), &[], SURROUNDINGS),
        [(Code::GAP_AFTER_SNAPSHOT, Severity::Error)]
    );
}
