//! Tests of `verify` with stores in memory. Each test expects findings by their codes;
//! `raftlog explain` describes all codes.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::LazyLock;

use raftlog_model::event::{Event, Unobserved};
use raftlog_model::{
    Code, EntryKind, FaultKind, Finding, LogIndex, LogState, Severity, SharedBytes,
};
use raftlog_store::memory::{EVERYTHING, MemoryStore, entry, located, place};
use raftlog_store::{Format, Input, Level, Profile, Recognised};

use super::*;

fn description() -> Recognised {
    Recognised::of(Path::new("dir/store"), Format::FastLog)
}

fn fault(code: Code, offset_bytes: u64) -> Finding {
    Finding::new(code, FaultKind::Note { found: "x".to_owned() }).at(place(offset_bytes))
}

/// Turns the first entry into a membership, so that `verify` does not report unknown members.
fn with_membership(mut store: MemoryStore) -> MemoryStore {
    let entry = store.unnamed_entry(0);
    entry.kind = EntryKind::Configuration;
    entry.kind_code = Some(5);
    // A hashicorp/raft configuration in msgpack, with no servers.
    entry.payload = Some(SharedBytes::from(b"\x81\xa7Servers\x90".as_slice()));
    store
}

fn verify(
    store: &MemoryStore,
    description: &Recognised,
    group: Option<&GroupId>,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    let input = Input { store, description, snapshots: None };
    Ok(read(input, Level::Full, group, observer)?.0)
}

fn verify_all(store: &MemoryStore) -> Outcome {
    verify(store, &description(), None, &mut Unobserved).expect("readable")
}

fn codes(outcome: &Outcome) -> Vec<(Code, Severity)> {
    outcome.findings.iter().map(|fault| (fault.code, fault.severity)).collect()
}

#[test]
fn a_sound_store_has_no_findings_and_correct_counts() {
    let mut store = with_membership(MemoryStore::of(&[(1, 1), (2, 1), (3, 2)]));
    store.checked.checked_bytes = 4_096;
    store.checked.counts = vec![("pages", 3)];
    let outcome = verify_all(&store);
    assert_eq!(codes(&outcome), []);
    let verdict = outcome.verdict;
    assert!(verdict.sound);
    assert_eq!((verdict.path.as_str(), verdict.level.as_str()), ("dir/store", "full"));
    assert_eq!((verdict.groups, verdict.entries, verdict.checked_bytes), (1, 3, 4_096));
    // The membership and two other entries.
    assert_eq!(verdict.payload_bytes, 10 + 9 + 9);
    assert_eq!(verdict.containers, BTreeMap::from([("pages".to_owned(), 3)]));
}

#[test]
fn a_store_is_sound_with_an_info_but_not_with_a_warning() {
    let compacted = with_membership(MemoryStore::of(&[(7, 1), (8, 1)]));
    let outcome = verify_all(&compacted);
    assert_eq!(codes(&outcome), [(Code::UNSEEN_SNAPSHOT, Severity::Info)]);
    assert!(outcome.verdict.sound);
    let mut torn = with_membership(MemoryStore::of(&[(1, 1)]));
    torn.checked.findings.push(fault(Code::TORN_WRITE, 9));
    torn.checked.torn_bytes = 17;
    let outcome = verify_all(&torn);
    assert_eq!(codes(&outcome), [(Code::TORN_WRITE, Severity::Warning)]);
    assert!(!outcome.verdict.sound);
    assert_eq!(outcome.verdict.torn_bytes, 17);
}

#[test]
fn damage_that_both_files_and_entries_show_is_reported_once() {
    let mut store = with_membership(MemoryStore::of(&[(1, 1), (2, 1)]));
    store.checked.findings.push(fault(Code::DAMAGED_DATABASE, 50));
    let log = &mut store.group(&GroupId::Unnamed).1;
    log.insert(1, Err(Box::new(fault(Code::DAMAGED_DATABASE, 50))));
    log.insert(1, Err(Box::new(fault(Code::UNDECODABLE, 70))));
    let outcome = verify_all(&store);
    assert_eq!(
        codes(&outcome),
        [(Code::DAMAGED_DATABASE, Severity::Error), (Code::UNDECODABLE, Severity::Error)]
    );
}

#[test]
fn file_damage_is_reported_with_the_index_of_the_affected_entry() {
    let mut store = with_membership(MemoryStore::of(&[(1, 1), (2, 1)]));
    store.checked.findings.push(fault(Code::DAMAGED_DATABASE, 50));
    let lost = fault(Code::DAMAGED_DATABASE, 50).at_index(LogIndex(3)).in_group(&GroupId::Unnamed);
    store.group(&GroupId::Unnamed).1.push(Err(Box::new(lost.clone())));
    let outcome = verify_all(&store);
    let found: Vec<_> = outcome.findings.iter().cloned().map(Finding::without_remedy).collect();
    assert_eq!(found, [lost]);
}

#[test]
fn an_entry_that_does_not_decode_is_not_a_hole() {
    let mut store = with_membership(MemoryStore::of(&[(1, 1), (2, 1), (4, 1)]));
    let lost = fault(Code::UNDECODABLE, 70).at_index(LogIndex(3));
    store.group(&GroupId::Unnamed).1.insert(2, Err(Box::new(lost)));
    assert_eq!(codes(&verify_all(&store)), [(Code::UNDECODABLE, Severity::Error)]);
}

#[test]
fn faults_of_a_readable_entry_are_reported_once() {
    let mut store = with_membership(MemoryStore::of(&[(1, 1), (2, 1)]));
    let last = store.group(&GroupId::Unnamed).1[1].as_mut().expect("readable");
    last.faults = vec![fault(Code::TRAILING_BYTES, 70)];
    assert_eq!(codes(&verify_all(&store)), [(Code::TRAILING_BYTES, Severity::Warning)]);
    // An index of 0 is detected twice, by the store and by the checker for the rules of Raft, but
    // must be reported only once.
    let mut zero = with_membership(MemoryStore::of(&[(0, 1), (1, 1)]));
    let first = zero.group(&GroupId::Unnamed).1[0].as_mut().expect("readable");
    first.faults = vec![fault(Code::UNFIT_INDEX, 70)];
    assert_eq!(codes(&verify_all(&zero)), [(Code::UNFIT_INDEX, Severity::Error)]);
}

#[test]
fn a_membership_that_does_not_decode_is_a_warning() {
    let mut store = with_membership(MemoryStore::of(&[(1, 1), (2, 1)]));
    let bad = store.unnamed_entry(1);
    bad.kind = EntryKind::AddPeer;
    bad.kind_code = Some(2);
    assert_eq!(codes(&verify_all(&store)), [(Code::DOUBTFUL_MEMBERS, Severity::Warning)]);
    // hashicorp/raft gives its configurations the kind code 5. This one has no code.
    let foreign = store.unnamed_entry(1);
    (foreign.kind, foreign.kind_code) = (EntryKind::Configuration, None);
    assert_eq!(codes(&verify_all(&store)), [], "another library's configuration is not judged");
}

/// Like `EVERYTHING`, but for a format whose membership encoding is unknown.
static UNKNOWN_MEMBERSHIPS: LazyLock<Profile> =
    LazyLock::new(|| Profile { memberships: &[], ..EVERYTHING });

#[test]
fn members_are_known_if_one_membership_of_another_library_decodes() {
    let json = br#"{"configs":[[1]],"nodes":{"1":{"addr":"h1:1"}}}"#;
    for profile in [&EVERYTHING, &*UNKNOWN_MEMBERSHIPS] {
        let mut store = MemoryStore::of(&[(1, 1), (2, 1), (3, 1)]);
        store.profile = profile;
        store.unnamed_entry(0).kind = EntryKind::Configuration;
        let outcome = verify_all(&store);
        assert_eq!(codes(&outcome), [(Code::DOUBTFUL_MEMBERS, Severity::Info)], "none decodes");
        assert!(outcome.verdict.sound);
        let second = store.unnamed_entry(1);
        second.kind = EntryKind::Configuration;
        second.payload = Some(SharedBytes::from(json.as_slice()));
        assert_eq!(codes(&verify_all(&store)), []);
    }
}

#[test]
fn unreadable_memberships_are_warnings_only_if_hashicorp_raft_wrote_them() {
    let mut store = MemoryStore::of(&[(1, 1), (2, 1)]);
    for (at, kind, code) in [(0, EntryKind::Configuration, 5), (1, EntryKind::AddPeer, 2)] {
        let entry = store.unnamed_entry(at);
        (entry.kind, entry.kind_code) = (kind, Some(code));
    }
    let warning = (Code::DOUBTFUL_MEMBERS, Severity::Warning);
    // The info reports that none of the memberships could be decoded.
    let info = (Code::DOUBTFUL_MEMBERS, Severity::Info);
    assert_eq!(codes(&verify_all(&store)), [warning, warning, info]);
    store.profile = &*UNKNOWN_MEMBERSHIPS;
    assert_eq!(codes(&verify_all(&store)), [info]);
}

#[test]
fn only_the_chosen_group_is_verified_and_a_missing_one_is_refused() {
    let mut store = with_membership(MemoryStore::of(&[(1, 1)]));
    let log_with_hole = vec![Ok(located(entry(1, 1))), Ok(located(entry(3, 1)))];
    store.groups.insert(GroupId::named("b"), (LogState::default(), log_with_hole));
    let only = |group: GroupId| verify(&store, &description(), Some(&group), &mut Unobserved);
    assert_eq!(codes(&only(GroupId::Unnamed).expect("there")), []);
    let found = only(GroupId::named("b")).expect("there");
    assert_eq!(found.findings.with_code(Code::HOLE), 1, "the hole");
    assert_eq!(found.findings.with_code(Code::MISSING_TERM), 1, "no current term");
    assert_eq!(found.verdict.entries, 2);
    let absent = only(GroupId::named("c")).expect_err("absent");
    let Error::NoSuchGroup { present, .. } = &absent else { panic!("{absent}") };
    assert_eq!(present, &[GroupId::Unnamed, GroupId::named("b")]);
    assert_eq!(absent.to_string(), "there is no group \"c\"");
}

#[test]
fn leftovers_next_to_the_store_are_findings() {
    let store = with_membership(MemoryStore::of(&[(1, 1)]));
    let mut described = description();
    described.findings.push(fault(Code::STRAY_FILES, 0));
    let outcome = verify(&store, &described, None, &mut Unobserved).expect("readable");
    assert_eq!(codes(&outcome), [(Code::STRAY_FILES, Severity::Warning)]);
    assert!(!outcome.verdict.sound);
}

#[test]
fn every_phase_can_be_stopped() {
    /// Stops the job after the given number of events.
    struct StopsAfter(usize);
    impl Observer for StopsAfter {
        fn on(&mut self, _: &Event) -> ControlFlow<()> {
            match self.0.checked_sub(1) {
                Some(remaining) => {
                    self.0 = remaining;
                    ControlFlow::Continue(())
                }
                None => ControlFlow::Break(()),
            }
        }
    }
    let store = with_membership(MemoryStore::of(&[(1, 1), (2, 1)]));
    let run = |events| verify(&store, &description(), None, &mut StopsAfter(events));
    // Each of the two phases (files, entries) has a start, a progress and a finish event.
    let all_events = 3 + 3;
    for events in 0..all_events {
        assert!(matches!(run(events), Err(Error::Cancelled)), "after {events} events");
    }
    assert!(run(all_events).is_ok());
}
