//! Migrates random logs into random formats, and checks that the three steps of a migration
//! (planning, copying and comparing) agree on what the target can hold.

use proptest::prelude::*;
use raftlog_model::{AppendInstant, AppendTime, ByteOrder, TimeForm, Zone};

use super::*;

fn bytes() -> impl Strategy<Value = SharedBytes> {
    proptest::collection::vec(any::<u8>(), 0..4).prop_map(SharedBytes::from)
}

fn time() -> impl Strategy<Value = AppendTime> {
    prop_oneof![
        Just(AppendTime::Absent),
        Just(AppendTime::Nil),
        (any::<i32>(), 0..1_000_000_000u32).prop_map(|(seconds, nanoseconds)| {
            AppendTime::At(AppendInstant {
                unix_seconds: seconds.into(),
                nanoseconds,
                form: TimeForm::New,
                zone: Zone::Utc,
            })
        }),
    ]
}

fn entries() -> impl Strategy<Value = Vec<Entry>> {
    let parts = (
        1..4u64,
        0..2u64,
        0..EntryKind::ALL.len(),
        proptest::option::of(bytes()),
        proptest::option::of(bytes()),
        time(),
        bytes(),
    );
    proptest::collection::vec(parts, 0..12).prop_map(|all| {
        let (mut index, mut term) = (0, 1);
        let next = |(step, term_step, kind, payload, extensions, appended_at, note)| {
            // The compiler cannot infer these types.
            let (step, term_step, kind): (u64, u64, usize) = (step, term_step, kind);
            // One entry in three follows a hole.
            index += if step == 3 { 2 } else { 1 };
            term += term_step;
            let mut new = entry(index, term);
            (new.kind, new.payload) = (EntryKind::ALL[kind], payload);
            new.extra = raftlog_model::EntryExtra { extensions, appended_at, note };
            new
        };
        all.into_iter().map(next).collect()
    })
}

fn state() -> impl Strategy<Value = LogState> {
    let candidate =
        prop_oneof![any::<u64>().prop_map(Candidate::Id), bytes().prop_map(Candidate::Bytes),];
    let snapshot = proptest::option::of((0..20u64, bytes()));
    let parts = (
        proptest::option::of(candidate),
        any::<bool>(),
        snapshot,
        proptest::collection::btree_map("[a-c]{1,2}", bytes(), 0..3),
        bytes(),
    );
    parts.prop_map(|(candidate, commit, snapshot, stable, note)| {
        let mut state = LogState { note, ..LogState::default() };
        state.hard.term = Some(Term(20));
        state.hard.vote = candidate.map(|one| Vote { term: Some(Term(20)), candidate: Some(one) });
        state.hard.commit = commit.then_some(LogIndex(0));
        state.snapshot = snapshot.map(|(index, note)| SnapshotNote {
            index: LogIndex(index),
            term: Term(1),
            id: None,
            note,
        });
        for (key, bytes) in stable {
            let value = StableValue { bytes, integer: Some(ByteOrder::Little) };
            state.stable.insert(key.into_bytes(), value);
        }
        state
    })
}

fn profile() -> impl Strategy<Value = &'static Profile> {
    let vote = prop_oneof![Just(VoteForm::Both), Just(VoteForm::Number), Just(VoteForm::Bytes)];
    (proptest::array::uniform9(any::<bool>()), vote, any::<bool>()).prop_map(
        |(holds, vote, all_kinds)| {
            let [groups, holes, time, extensions, notes, nil, commit, keys, marker] = holds;
            let kinds: &'static [EntryKind] = match all_kinds {
                true => &EntryKind::ALL,
                false => &[EntryKind::Command, EntryKind::Unknown],
            };
            let profile = Profile {
                schema: "another",
                holds: Holds {
                    many_groups: groups,
                    holes,
                    terms: true,
                    appended_at: time,
                    time_form_matters: false,
                    extensions,
                    notes,
                    nil_payload: nil,
                    commit,
                    vote,
                    stable_keys: keys,
                    snapshot_marker: marker,
                },
                kinds,
                ..EVERYTHING
            };
            &*Box::leak(Box::new(profile))
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 200, failure_persistence: None, ..Default::default()
    })]

    /// If nothing is lost, source and target must have the same state and the same entries. If
    /// something is lost, nothing may be written until the loss is accepted.
    #[test]
    fn plan_copy_and_comparison_agree(
        log in entries(),
        log_state in state(),
        target in profile(),
    ) {
        let mut test = test_migration(target);
        test.options.accept = ACCEPTABLE.to_vec();
        let mut source = MemoryStore::of(&[]);
        let pieces = log.into_iter().map(|entry| Ok(located(entry))).collect();
        source.groups.insert(GroupId::Unnamed, (log_state, pieces));
        let refused_losses = match test.run(&source) {
            Ok(outcome) => {
                prop_assert_eq!(outcome.migration.plan.losses, vec![]);
                let (state, log) = &source.groups[&GroupId::Unnamed];
                let written = test.written();
                let (written_state, written_log) = &written.groups[&GroupId::Unnamed];
                let mut fields = raftlog_model::EntryFields::EXACT;
                fields.nil_payload = target.holds.nil_payload;
                fields.appended_at = target.holds.appended_at;
                // The source's encoding of a time survives only in a target that holds notes.
                fields.time_form = target.holds.notes;
                for (original, copy) in log.iter().zip(written_log) {
                    let (Ok(original), Ok(copy)) = (original, copy) else { panic!("damage") };
                    let mut expected = original.entry.clone();
                    if !target.holds.extensions {
                        // Empty extensions are no loss.
                        expected.extra.extensions.take_if(|bytes| bytes.is_empty());
                    }
                    prop_assert_eq!(expected.index, copy.entry.index);
                    prop_assert_eq!(expected.difference(&copy.entry, &fields), None);
                }
                prop_assert_eq!(log.len(), written_log.len());
                prop_assert_eq!(&state.stable, &written_state.stable);
                prop_assert_eq!(&state.hard, &written_state.hard);
                prop_assert_eq!(&state.snapshot, &written_state.snapshot);
                return Ok(());
            }
            Err(Error::Refused { outcome, .. } | Error::Unfit { outcome, .. }) => {
                prop_assert!(test.files_except_source().is_empty());
                losses(&outcome)
            }
            Err(other) => panic!("neither written nor refused: {other:?}"),
        };
        test.options.allow_loss = refused_losses.iter().map(|(name, _, _)| *name).collect();
        match test.run(&source) {
            Ok(outcome) => {
                prop_assert!(!refused_losses.is_empty());
                prop_assert!(outcome.migration.compared.is_some());
            }
            Err(Error::Unfit { what, .. }) => {
                prop_assert!(what.contains("cannot hold holes"), "{}", what);
            }
            Err(other) => panic!("neither written nor refused: {other:?}"),
        }
    }
}
