//! Finds the purge mark of a group whose first entries may be lost. That group cannot confirm its own
//! mark, so the reading must come from a layout or from the other groups of the file.

use std::collections::BTreeMap;

use crate::api::Store;
use crate::formats::embedded::own_records::Boundary;
use crate::formats::embedded::purge_record::readings_of;
use crate::formats::embedded::{Marks, RustLibrary};
use crate::formats::redb::agreement::{Agreement, LogFacts, agreement};
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::words::Topic;
use raftlog_model::{LogIndex, LogState};

/// An application may begin a group after a made-up mark: 5 in TiKV, and 10 in CockroachDB. Such a mark
/// does not show that a compaction updates the record.
const INITIAL_MARK_MAX: LogIndex = LogIndex(10);

/// One way to read the purge marks of a file.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Form {
    /// The field `purged` of the layout.
    Layout,
    /// The record with this key, in the encoding with this number.
    Record(Vec<u8>, usize),
}

struct Reading {
    form: Form,
    index: LogIndex,
    agreement: Agreement,
}

/// How many groups agree with a form, and how many do not.
#[derive(Debug, Default)]
struct Tally {
    confirmed: usize,
    with_gap: usize,
    contradicted: usize,
}

/// What the groups of a redb file say about each way to read their purge marks.
#[derive(Debug)]
pub struct ConfirmedMarks {
    tallies: BTreeMap<Form, Tally>,
    is_one_group: bool,
}

impl ConfirmedMarks {
    /// A group that cannot be read has no say.
    pub fn of(store: &dyn Store) -> ConfirmedMarks {
        let groups = store.groups().unwrap_or_default();
        let mut tallies = BTreeMap::<Form, Tally>::new();
        for state in groups.iter().filter_map(|group| store.state(group).ok()) {
            for reading in readings(&state) {
                let tally = tallies.entry(reading.form).or_default();
                match reading.agreement {
                    Agreement::Confirmed if reading.index <= INITIAL_MARK_MAX => {}
                    Agreement::Confirmed => tally.confirmed += 1,
                    Agreement::LeavesGap => tally.with_gap += 1,
                    Agreement::Contradicted => tally.contradicted += 1,
                    Agreement::Overlaps | Agreement::Untested => {}
                }
            }
        }
        ConfirmedMarks { tallies, is_one_group: groups.len() == 1 }
    }

    /// The purge mark of the group with this `state`, if entries are missing after it.
    pub(super) fn mark_before_gap(&self, state: &LogState) -> Option<LogIndex> {
        let mut own = readings(state);
        own.retain(|reading| self.is_trusted(&reading.form));
        let highest = own.into_iter().max_by_key(|reading| reading.index)?;
        (highest.agreement == Agreement::LeavesGap).then_some(highest.index)
    }

    fn is_trusted(&self, form: &Form) -> bool {
        // The search never infers a mark that leaves a gap in the only group, so this one was declared.
        if self.is_one_group {
            return *form == Form::Layout;
        }
        // A gap in half of the groups may show an application that does not update the record at each compaction.
        self.tallies
            .get(form)
            .is_some_and(|tally| tally.contradicted == 0 && tally.confirmed > tally.with_gap.max(1))
    }
}

fn readings(state: &LogState) -> Vec<Reading> {
    let log = LogFacts::of(state);
    if let Some(layout) = RecordedLayout::of(state) {
        let Some(index) = layout.purged_index(&state.stable) else { return Vec::new() };
        return vec![Reading { form: Form::Layout, index, agreement: agreement(index, None, log) }];
    }
    let mut readings = Vec::new();
    if Marks::of(state).and_then(|marks| marks.library()) != Some(RustLibrary::RaftRs) {
        return readings;
    }
    let records = Boundary::all_in(&state.stable);
    for record in records.iter().filter(|record| record.topic == Topic::Purge) {
        for (encoding, id) in readings_of(record.value) {
            readings.push(Reading {
                form: Form::Record(record.key.to_vec(), encoding),
                index: id.index,
                agreement: agreement(id.index, Some(id.term), log),
            });
        }
    }
    readings
}
