//! Tests of batches: which changes to entries, groups and HardState a log accepts, and when it
//! acknowledges them.

use super::*;
use crate::format::TooLarge;
use raftlog_model::{AppendInstant, AppendTime, TimeForm, Zone};

/// An entry with the given nanoseconds in its append time. Valid values are below 1,000,000,000.
fn entry_appended_at(index: u64, nanoseconds: u32) -> Entry {
    let instant =
        AppendInstant { unix_seconds: 7, nanoseconds, form: TimeForm::Old, zone: Zone::Utc };
    let extra = EntryExtra { appended_at: AppendTime::At(instant), ..EntryExtra::default() };
    Entry { extra, ..entry(index, 1, 10) }
}

#[test]
fn an_invalid_append_time_is_refused_and_leaves_the_batch_unchanged() {
    let (fs, log, group) = fresh(&options());
    let mut batch = append_batch(group, &[entry_appended_at(1, 999_999_999)]);
    let refusal = batch.append(group, &[entry(2, 1, 10), entry_appended_at(3, 1_000_000_000)]);
    let Err(Refusal::TooLarge { size }) = refusal else { panic!("{refusal:?}") };
    assert_eq!((size.what, size.len), (TooLarge::NANOSECONDS, 1_000_000_000));
    assert!(size.to_string().contains("1000000000 nanoseconds"), "{size}");
    log.write(batch).expect("the batch keeps what was added before");
    log.write(append_batch(group, &[entry(2, 1, 10)])).expect("the log is still usable");
    drop(log);
    let log = sim_log(&fs, &options()).expect("opens");
    assert_eq!(
        log.state(group).expect("a group").bounds,
        IndexRange::new(LogIndex(1), LogIndex(2))
    );
}

/// Raft nodes write their HardState again with each batch of entries. At durability level 0
/// (`Mid`), a new term or vote must be synced before it is acknowledged, but a new commit index may
/// be lost in a power cut.
#[test]
fn a_new_commit_index_with_entries_needs_no_sync_at_level_0() {
    let (_, log, group) = fresh(&Options { level: Some(Durability::Mid), ..options() });
    let entry_and_state = |index: u64, term: u64| {
        let mut batch = append_batch(group, &[entry(index, term, 10)]);
        let commit = Some(LogIndex(index - 1));
        let hard = HardState { term: Some(Term(term)), vote: None, commit };
        batch.hard_state(group, &hard).expect("fits");
        batch
    };
    let ack = |batch| {
        let ticket = log.submit(batch).expect("accepted");
        ticket.wait().expect("acknowledged");
        ticket.ack()
    };
    assert_eq!(ack(entry_and_state(1, 1)), Ack::Durable, "a new term");
    assert_eq!(ack(entry_and_state(2, 1)), Ack::Written, "the same term");
    let tickets = [3, 4].map(|index| log.submit(entry_and_state(index, 1)).expect("accepted"));
    assert_eq!(tickets.map(|ticket| ticket.ack()), [Ack::Written; 2], "two waiting batches");
    assert_eq!(ack(entry_and_state(5, 2)), Ack::Durable, "a new term");
}

#[test]
fn a_compaction_with_a_wrong_term_is_refused_before_and_after_its_entry_is_written() {
    for level in Durability::ALL {
        let (_, log, group) = fresh(&Options { level: Some(level), ..options() });
        let entries: Vec<Entry> = (1..=9).map(|index| entry(index, 1, 10)).collect();
        let ticket = log.submit(append_batch(group, &entries)).expect("accepted");
        let refusal = refused(log.submit(compacted(group, 5, 9)).map(drop));
        let expected = LogId { index: LogIndex(5), term: Term(9) };
        assert_eq!(refusal, Refusal::OtherTerm { expected, found: Term(1) }, "{level:?}");
        ticket.wait().expect("written");
        let mut batch = Batch::new();
        batch.hard_state(group, &HardState::default()).expect("fits");
        let applied = AppliedAndSynced::through(LogIndex(5));
        batch.compact(group, expected, applied);
        assert_eq!(refused(log.write(batch)), Refusal::OtherTerm { expected, found: Term(1) });
        log.write(compacted(group, 5, 1)).expect("the right term");
    }
}

#[test]
fn the_number_of_a_removed_group_is_not_reused() {
    let (fs, log, first) = fresh(&options());
    let second = log.create_group(&GroupId::named("b")).expect("created");
    let mut batch = Batch::new();
    batch.remove_group(second);
    log.write(batch).expect("removed");
    for index in 1..=100 {
        log.write(append_batch(first, &[entry(index, 1, 1000)])).expect("written");
    }
    log.write(compacted(first, 90, 1)).expect("compacted");
    assert!(log.purge().expect("purged").segments > 1);
    log.close().expect("closed");
    let log = sim_log(&fs, &options()).expect("opens");
    let third = log.create_group(&GroupId::named("c")).expect("created");
    assert!(third > second, "{third:?}");
}

#[test]
fn a_removed_group_takes_no_memory() {
    let (_fs, log, _group) = fresh(&options());
    for _ in 0..20 {
        let group = log.create_group(&GroupId::named("short-lived")).expect("created");
        let mut batch = Batch::new();
        batch.remove_group(group);
        log.write(batch).expect("removed");
    }
    assert_eq!(log.core.state().pending.groups.len(), 1);
}

#[test]
fn a_batch_cannot_give_two_groups_the_same_name_but_can_reuse_a_removed_name() {
    let (_, log, first) = fresh(&options());
    let (old, new) = (GroupId::Unnamed, GroupId::named("new"));
    let named = |numbers: &[u32], id: &GroupId| {
        let mut batch = Batch::new();
        for number in numbers {
            batch.name_group(GroupNo(*number), id, None, &[]).expect("fits");
        }
        batch
    };
    let group = GroupNo(7);
    assert_eq!(refused(log.write(named(&[7, 8], &new))), Refusal::GroupExists { group });
    let mut batch = Batch::new();
    batch.remove_group(first);
    batch.name_group(group, &old, None, &[]).expect("fits");
    log.write(batch).expect("the name is free");
    assert_eq!(log.group(&old), Some(group));
}

/// A log records how far it was synced (its sync point). Damage to a synced entry is a fault, and
/// must not be cut off like a torn write.
#[test]
fn damage_to_the_last_entry_is_a_fault_if_that_entry_was_synced() {
    for level in Durability::ALL {
        let (mut fs, log, group) = fresh(&Options { level: Some(level), ..options() });
        log.write(append_batch(group, &[entry(1, 1, 100)])).expect("written");
        if level == Durability::Low {
            let ticket = log.submit(append_batch(group, &[entry(2, 1, 100)])).expect("accepted");
            ticket.wait_for(Ack::Durable).expect("durable");
            // Continue with a copy of the disk, in the state that killing the process would leave
            // it in.
            fs = SimFs::on(fs.disk());
        }
        drop(log);
        let path = Path::new("/log/00000001.seg");
        let file = fs.open(path, OpenMode::ReadWrite).expect("opens");
        let mut bytes = vec![0; usize::try_from(file.size().expect("known")).expect("small")];
        read_exact_at(file.as_ref(), 0, &mut bytes).expect("reads");
        let last = bytes.iter().rposition(|byte| *byte != 0).expect("an entry");
        file.write_at(last as u64, &[bytes[last] ^ 1]).expect("damaged");
        drop(file);
        let opened = sim_log(&fs, &options()).map(drop);
        // R115: damage that a crash cannot explain.
        assert!(
            matches!(&opened, Err(Error::Fault(fault)) if fault.code == Code::DAMAGE),
            "{level}"
        );
    }
}

#[test]
fn a_log_at_its_group_limit_can_still_update_and_replace_groups() {
    let (_, log, first) = fresh(&Options { groups_max: 2, ..options() });
    let second = log.create_group(&GroupId::named("second")).expect("the last");
    let limit = log.create_group(&GroupId::named("third")).expect_err("full");
    assert!(matches!(limit, Error::Refused(Refusal::TooManyGroups { limit: 2 })), "{limit:?}");
    let mut batch = Batch::new();
    batch.name_group(first, &GroupId::Unnamed, Some("a schema"), b"a note").expect("fits");
    log.write(batch).expect("the number of groups stays the same");
    assert_eq!(log.state(first).expect("there").schema.as_deref(), Some("a schema"));
    let mut batch = Batch::new();
    batch.remove_group(second);
    batch.name_group(GroupNo(9), &GroupId::named("ninth"), None, b"").expect("fits");
    log.write(batch).expect("a new group replaces a removed one");
}

#[test]
fn a_purge_reports_which_group_needs_the_remaining_segments() {
    let (_, log, idle) = fresh(&options());
    let busy = log.create_group(&GroupId::named("busy")).expect("made");
    // This entry is too large to be worth a copy.
    log.write(append_batch(idle, &[entry(1, 1, 7000)])).expect("written");
    for index in 1..=40 {
        log.write(append_batch(busy, &[entry(index, 1, 1000)])).expect("written");
    }
    log.write(compacted(busy, 39, 1)).expect("compacted");
    let purged = log.purge().expect("purged");
    assert_eq!((purged.segments, purged.needed_by), (5, Some(idle)));
    log.write(compacted(idle, 1, 1)).expect("compacted");
    let purged = log.purge().expect("purged");
    assert!(purged.segments == 1 && purged.needed_by.is_none(), "{purged:?}");
}
