//! A watched position is always what the log has.

use proptest::prelude::{ProptestConfig, prop, proptest};

use super::*;
use crate::PositionWatch;
use raftlog_model::SnapshotNote;

#[derive(Clone, Copy, Debug)]
enum Call {
    Append,
    Replace,
    Truncate,
    Compact,
    Snapshot,
    Clear,
    Commit,
    Vote,
}

const CALLS: [Call; 9] = [
    Call::Append,
    Call::Append,
    Call::Replace,
    Call::Truncate,
    Call::Compact,
    Call::Snapshot,
    Call::Clear,
    Call::Commit,
    Call::Vote,
];

/// The log may refuse the batch.
fn add(batch: &mut Batch, log: &FastLog, group: GroupNo, call: Call, number: u64) {
    let last = log.last_index(group).unwrap_or_default().0;
    let earlier = LogIndex(last.saturating_sub(number).max(1));
    let term = 1 + number % 2;
    let entries = |first: u64| [entry(first, term, 900), entry(first + 1, 2, 900)];
    match call {
        Call::Append => batch.append(group, &entries(last + 1)).expect("fits"),
        Call::Replace => batch.append(group, &entries(earlier.0)).expect("fits"),
        Call::Truncate => batch.truncate(group, earlier),
        Call::Compact => {
            let id = LogId { index: earlier, term: log.term(group, earlier).unwrap_or_default() };
            batch.compact(group, id, AppliedAndSynced::through(earlier));
        }
        Call::Snapshot => {
            let index = LogIndex(earlier.0 + 2);
            let snapshot =
                SnapshotNote { index, term: Term(term), id: None, note: SharedBytes::default() };
            batch
                .install_snapshot(group, &snapshot, AppliedAndSynced::through(index))
                .expect("fits");
        }
        Call::Clear => batch.clear(group),
        Call::Commit => batch.commit_index(group, earlier),
        Call::Vote => batch.term_and_vote(group, Term(number), None).expect("fits"),
    }
}

fn assert_is_current(watch: &PositionWatch, log: &FastLog, group: GroupNo) {
    let state = log.state(group).expect("known");
    let position = watch.position().expect("known");
    assert_eq!(
        (position.bounds, position.compacted, position.snapshot),
        (state.bounds, state.compacted, state.snapshot_id())
    );
    let first = watch.first_uncovered().map(|first| LogIndex(first.get()));
    assert!(first.is_none() || first == state.bounds.map(IndexRange::first));
    let last = watch.last_entry().map(|last| LogIndex(last.get()));
    assert_eq!(last, state.bounds.map(IndexRange::last));
    assert_eq!(watch.with_hard_state(Clone::clone), Some(state.hard));
    for index in (0..=log.last_index(group).unwrap_or_default().0 + 3).map(LogIndex) {
        if let Some(term) = watch.recent_term(index) {
            assert_eq!(Some(term), log.read(group, index).expect("read").map(|entry| entry.term));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn after_any_batch_failure_or_purge(
        strategy in prop::sample::select(&Strategy::ALL[..]),
        batches in prop::collection::vec(
            (prop::collection::vec((0..2_usize, prop::sample::select(&CALLS[..]), 0..5_u64), 1..4), 0..12),
            1..60,
        ),
    ) {
        let (fs, log, first) = fresh(&Options { strategy: Some(strategy), ..options() });
        let groups = [first, log.create_group(&GroupId::named("second")).expect("created")];
        let mut watches = Vec::from_iter(groups.map(|group| (log.watch_position(group), group)));
        for (calls, event) in batches {
            let mut batch = Batch::new();
            for (group, call, number) in calls {
                add(&mut batch, &log, groups[group], call, number);
            }
            match event {
                0 if !log.promise().is_memory_first() => {
                    fs.set_faults(FaultPlan::new().at(fs.calls(), Fault::Fails(DiskRefusal::Eio)));
                }
                1 => drop(log.purge()),
                2 => watches.push((log.watch_position(first), first)),
                _ => {}
            }
            let written = log.write(batch);
            fs.set_faults(FaultPlan::new());
            for (watch, group) in &watches {
                assert_is_current(watch, &log, *group);
            }
            if matches!(written, Err(Error::Poisoned { .. })) {
                break;
            }
        }
    }
}

#[test]
fn a_group_is_watched_from_its_creation_to_its_removal() {
    let (_fs, log, _) = fresh(&options());
    let id = GroupId::named("new");
    let group = log.reserve_group(&id).expect("free");
    let watch = log.watch_position(group);
    assert_eq!(watch.position(), None);

    let mut batch = Batch::new();
    batch.name_group(group, &id, None, &[]).expect("fits");
    batch.append(group, &[entry(1, 1, 1), entry(2, 2, 1)]).expect("fits");
    log.write(batch).expect("written");
    log.write(append_batch(group, &[entry(3, 2, 1)])).expect("written");
    let terms = [1, 2, 3, 4].map(|index| watch.recent_term(LogIndex(index)));
    assert_eq!(terms, [None, Some(Term(2)), Some(Term(2)), None]);
    for (index, is_truncated) in [(4, false), (4, true)] {
        let epoch = watch.epoch();
        let truncations = watch.truncations();
        log.write(append_batch(group, &[entry(index, 2, 1)])).expect("written");
        assert_eq!(watch.epoch() != epoch, is_truncated);
        assert_eq!(watch.truncations() != truncations, is_truncated);
    }

    let mut batch = Batch::new();
    batch.remove_group(group);
    log.write(batch).expect("written");
    assert_eq!((watch.position(), watch.with_hard_state(Clone::clone)), (None, None));
}
