//! Tests of `diff`, on stores in memory.

use std::sync::LazyLock;

use raftlog_model::event::Unobserved;
use raftlog_model::{
    AppendInstant, AppendTime, ByteOrder, Code, FaultKind, Finding, LogState, SharedBytes,
    SnapshotNote, StableValue, Term, TimeForm, Zone,
};
use raftlog_store::memory::{EVERYTHING, MemoryStore, entry, located};
use raftlog_store::{Holds, Profile};

use super::*;

/// A format that cannot store append times, extensions, snapshots and the commit index.
static LIMITED: LazyLock<Profile> = LazyLock::new(|| Profile {
    holds: Holds {
        appended_at: false,
        time_form_matters: false,
        extensions: false,
        snapshot_marker: false,
        commit: false,
        ..EVERYTHING.holds
    },
    ..EVERYTHING
});

fn difference_of(a: &MemoryStore, b: &MemoryStore) -> Difference {
    difference_with(a, b, &Options::default())
}

fn difference_with(a: &MemoryStore, b: &MemoryStore, options: &Options) -> Difference {
    diff(a, b, options, &mut Unobserved).expect("readable").difference
}

fn three_entries() -> MemoryStore {
    MemoryStore::of(&[(1, 1), (2, 1), (3, 2)])
}

/// Index and field of the first difference. The index is `None` if the state of a group differs.
fn first(difference: &Difference) -> (Option<u64>, &str) {
    let first = difference.first_difference.as_ref().expect("differs");
    (first.index.map(|index| index.0), &first.field)
}

#[test]
fn equal_stores_are_identical_and_counted() {
    let difference = difference_of(&three_entries(), &three_entries());
    assert!(difference.identical);
    assert_eq!(difference.first_difference, None);
    assert_eq!(difference.not_comparable, [""; 0]);
    let expected = GroupDifference {
        group: GroupId::Unnamed,
        common: 3,
        only_a: 0,
        only_b: 0,
        differing: 0,
        state_equal: true,
    };
    assert_eq!(difference.groups, [expected]);
}

#[test]
fn every_entry_field_is_compared_unless_it_is_ignored() {
    let time =
        AppendInstant { unix_seconds: 7, nanoseconds: 8, form: TimeForm::Old, zone: Zone::Utc };
    type Change = Box<dyn Fn(&mut raftlog_model::Entry)>;
    let changes: Vec<(&str, Change)> = vec![
        ("term", Box::new(|entry| entry.term = Term(9))),
        ("kind", Box::new(|entry| entry.kind = raftlog_model::EntryKind::Noop)),
        ("payload", Box::new(|entry| entry.payload = Some(vec![1].into()))),
        ("extensions", Box::new(|entry| entry.extra.extensions = Some(vec![1].into()))),
        ("appended-at", Box::new(move |entry| entry.extra.appended_at = AppendTime::At(time))),
    ];
    for (field, change) in changes {
        let mut other = three_entries();
        change(other.unnamed_entry(1));
        let difference = difference_of(&three_entries(), &other);
        assert_eq!(first(&difference), (Some(2), field));
        assert_eq!((difference.identical, difference.groups[0].differing), (false, 1));
        let options = Options { ignore: vec![field.to_owned()], ..Options::default() };
        assert!(
            difference_with(&three_entries(), &other, &options).identical,
            "{field} is ignored"
        );
    }
}

#[test]
fn payloads_are_shown_as_size_and_digest_only() {
    let mut other = three_entries();
    other.unnamed_entry(0).payload = Some(SharedBytes::from(b"secret".as_slice()));
    let found = difference_of(&three_entries(), &other).first_difference.expect("differs");
    let b = found.b.expect("there");
    assert!(b.starts_with("6 bytes, sha256 2bb80d537b1da3e3"), "{b}");
    assert!(!b.contains("secret"));
}

#[test]
fn values_that_are_encoded_differently_but_mean_the_same_are_equal() {
    let (mut a, mut b) = (three_entries(), three_entries());
    let time =
        |form, zone| AppendTime::At(AppendInstant { unix_seconds: 5, nanoseconds: 6, form, zone });
    a.unnamed_entry(0).extra.appended_at = time(TimeForm::Old, Zone::East { seconds: 3_600 });
    b.unnamed_entry(0).extra.appended_at = time(TimeForm::New, Zone::Utc);
    a.unnamed_entry(1).payload = None;
    b.unnamed_entry(1).payload = Some(SharedBytes::default());
    a.unnamed_entry(2).extra.appended_at = AppendTime::Nil;
    let key = b"CurrentTerm".to_vec();
    let value = |bytes: [u8; 8], order| StableValue {
        bytes: SharedBytes::from(bytes.as_slice()),
        integer: Some(order),
    };
    a.unnamed_state().stable.insert(key.clone(), value(7u64.to_be_bytes(), ByteOrder::Big));
    b.unnamed_state().stable.insert(key, value(7u64.to_le_bytes(), ByteOrder::Little));
    assert!(difference_of(&a, &b).identical);
}

#[test]
fn entries_that_only_one_side_has_are_counted_separately() {
    let a = MemoryStore::of(&[(1, 1), (2, 1), (5, 2)]);
    let b = MemoryStore::of(&[(2, 1), (3, 1), (5, 2), (6, 2)]);
    let difference = difference_of(&a, &b);
    let group = &difference.groups[0];
    assert_eq!((group.common, group.only_a, group.only_b, group.differing), (2, 1, 2, 0));
    assert_eq!(first(&difference), (Some(1), "presence"));
    assert_eq!(difference.first_difference.as_ref().expect("differs").b, None);
    let options = Options { ignore: vec!["presence".to_owned()], ..Options::default() };
    assert!(difference_with(&a, &b, &options).identical);
}

#[test]
fn a_group_that_only_one_side_has_is_a_difference_even_without_entries() {
    let mut b = three_entries();
    b.groups.insert(GroupId::named("7"), (LogState::default(), Vec::new()));
    let difference = difference_of(&three_entries(), &b);
    assert_eq!(first(&difference), (None, "presence"));
    assert!(!difference.identical && !difference.groups[1].state_equal);
    let options = Options { group: Some(GroupId::Unnamed), ..Options::default() };
    assert!(difference_with(&three_entries(), &b, &options).identical);
}

#[test]
fn state_is_compared_by_key_and_can_be_ignored() {
    let mut b = three_entries();
    b.unnamed_state().stable.insert(b"LastVoteCand".to_vec(), StableValue::bytes(b"n1"));
    let difference = difference_of(&three_entries(), &b);
    assert_eq!(first(&difference), (None, "state:LastVoteCand"));
    assert!(!difference.identical && !difference.groups[0].state_equal);
    for ignored in ["state:LastVoteCand", "state"] {
        let options = Options { ignore: vec![ignored.to_owned()], ..Options::default() };
        assert!(difference_with(&three_entries(), &b, &options).identical, "{ignored}");
    }
    let options = Options { ignore: vec!["state:other".to_owned()], ..Options::default() };
    assert!(!difference_with(&three_entries(), &b, &options).identical);
}

#[test]
fn fields_that_one_format_cannot_store_are_skipped_and_listed() {
    let mut b = three_entries();
    b.profile = &LIMITED;
    let mut a = three_entries();
    a.unnamed_entry(0).extra.extensions = Some(vec![1].into());
    let state = a.unnamed_state();
    state.hard.commit = Some(LogIndex(2));
    state.snapshot = Some(SnapshotNote {
        index: LogIndex(1),
        term: Term(1),
        id: None,
        note: SharedBytes::default(),
    });
    let difference = difference_of(&a, &b);
    assert!(difference.identical);
    let listed = ["extensions", "appended-at", "state:commit", "snapshot"];
    assert_eq!(difference.not_comparable, listed);
}

#[test]
fn a_damaged_entry_is_a_finding_and_its_store_is_not_identical() {
    let mut b = three_entries();
    // Any error-level code would do.
    let fault = Finding::new(Code::UNDECODABLE, FaultKind::Note { found: "x".to_owned() });
    b.group(&GroupId::Unnamed).1[1] = Err(Box::new(fault));
    let outcome =
        diff(&three_entries(), &b, &Options::default(), &mut Unobserved).expect("readable");
    assert_eq!((outcome.findings_a.total(), outcome.findings_b.total()), (0, 1));
    assert_eq!((outcome.difference.identical, outcome.difference.groups[0].only_a), (false, 1));
    let options = Options { ignore: vec!["presence".to_owned()], ..Options::default() };
    assert!(!difference_with(&three_entries(), &b, &options).identical);
}

#[test]
fn only_the_indexes_asked_for_are_compared() {
    let a = MemoryStore::of(&[(1, 1), (2, 1), (3, 1)]);
    let mut b = MemoryStore::of(&[(1, 1), (2, 1), (3, 1)]);
    b.unnamed_entry(0).term = Term(0);
    let options = Options { index: Selection::Last(2), ..Options::default() };
    let difference = difference_with(&a, &b, &options);
    assert!(difference.identical);
    assert_eq!(difference.groups[0].common, 2);
}

#[test]
fn groups_and_fields_that_do_not_exist_are_refused() {
    let (a, b) = (three_entries(), three_entries());
    let run = |options: &Options| diff(&a, &b, options, &mut Unobserved).expect_err("refused");
    let options = Options { ignore: vec!["state:".to_owned()], ..Options::default() };
    assert!(matches!(run(&options), Error::NoSuchField { .. }));
    let options = Options { group: Some(GroupId::named("x")), ..Options::default() };
    assert_eq!(run(&options).to_string(), "none of the stores has a group \"x\"");
}

#[test]
fn all_entries_of_a_long_log_are_compared() {
    let mut a = MemoryStore::of(&[]);
    a.group(&GroupId::Unnamed).1 = (1..=5_000).map(|index| Ok(located(entry(index, 1)))).collect();
    let difference = difference_of(&a, &a.clone());
    assert_eq!((difference.identical, difference.groups[0].common), (true, 5_000));
}
