//! Tests of the engine in situations that `simulate` does not cover. They reuse the simulator's
//! workload generator and its oracle, which computes what the log must contain.

mod crashes;
mod model;

/// How much a test tries: `full` if `RAFTLOG_TESTS` is `deep`, otherwise `sample`.
pub fn amount<T>(sample: T, full: T) -> T {
    match std::env::var("RAFTLOG_TESTS").as_deref() {
        Err(_) | Ok("quick" | "ci") => sample,
        Ok("deep") => full,
        Ok(other) => panic!("RAFTLOG_TESTS={other}: write quick, ci or deep"),
    }
}

/// Reads every entry, and the indexes just outside the log, as a leader does: without the writers'
/// lock if it can. The answers must be those of a walk through the log.
fn assert_reads_agree(log: &raftlog_fastlog::FastLog) {
    for (_, group) in log.groups() {
        let walked = log.entries(group, raftlog_model::IndexRange::ALL);
        let walked: Vec<_> = walked.map(|found| found.expect("reads").entry).collect();
        let compacted = log.state(group).and_then(|state| state.compacted).map(|id| id.index);
        let first_entry = walked.first().map(|entry| entry.index);
        let last_entry = walked.last().map(|entry| entry.index);
        assert_eq!(log.first_index(group), first_entry.or_else(|| compacted?.next()));
        assert_eq!(log.last_index(group), last_entry.or(compacted));
        let last = walked.last().map_or(0, |entry| entry.index.0);
        let first = walked.first().map_or(0, |entry| entry.index.0);
        for index in
            (first.saturating_sub(20)..=last.saturating_add(20)).map(raftlog_model::LogIndex)
        {
            let expected = walked.iter().find(|entry| entry.index == index);
            assert_eq!(log.read(group, index).expect("reads").as_ref(), expected);
        }
    }
}
