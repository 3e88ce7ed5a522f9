//! Reports the counters of a log through the crate `metrics`.
//!
//! No handle of a metric is kept. So a recorder also gets the metrics of a log that was opened before it was
//! installed, and one that forgets idle metrics gets them again.

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use metrics::{Label, Unit};

use super::Counters;

/// A busy log reports no more often than this.
const REPORT_INTERVAL: Duration = Duration::from_millis(100);
const SYNC_DURATION: &str = "fastlog_sync_duration_seconds";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Condition {
    pub(crate) is_open: bool,
    /// This lasts beyond the close, which usually follows before anybody has looked.
    pub(crate) is_poisoned: bool,
}

/// All that is reported about a log at one time.
pub(crate) struct Report {
    pub(crate) counters: Counters,
    pub(crate) kept_bytes: u64,
    /// Since 1970.
    pub(crate) time: Duration,
}

struct Total {
    name: &'static str,
    help: &'static str,
    unit: Unit,
    value: fn(&Counters) -> u64,
}

const TOTALS: [Total; 7] = [
    Total {
        name: "fastlog_syncs_total",
        help: "Syncs of the segments and the anchor, including failed ones.",
        unit: Unit::Count,
        value: |counters| counters.syncs,
    },
    Total {
        name: "fastlog_synced_entries_total",
        help: "Entries that the syncs have made durable.",
        unit: Unit::Count,
        value: |counters| counters.synced_entries,
    },
    Total {
        name: "fastlog_flushes_total",
        help: "Flushes that have written at least one batch.",
        unit: Unit::Count,
        value: |counters| counters.flushes,
    },
    Total {
        name: "fastlog_written_entries_total",
        help: "Entries that the flushes have written.",
        unit: Unit::Count,
        value: |counters| counters.written_entries,
    },
    Total {
        name: "fastlog_written_bytes_total",
        help: "Bytes of the written batches.",
        unit: Unit::Bytes,
        value: |counters| counters.written_bytes,
    },
    Total {
        name: "fastlog_copied_bytes_total",
        help: "Bytes that purges have written to copy entries forward.",
        unit: Unit::Bytes,
        value: |counters| counters.copied_bytes,
    },
    Total {
        name: "fastlog_failed_purges_total",
        help: "Purges that have failed or have freed too little.",
        unit: Unit::Count,
        value: |counters| counters.failed_purges,
    },
];

pub(crate) struct Reporter {
    labels: Arc<[Label]>,
    previous: Mutex<Previous>,
}

/// The previous report.
#[derive(Default)]
struct Previous {
    counters: Counters,
    time: Duration,
    condition: Option<Condition>,
}

impl Reporter {
    pub(super) fn new(dir: &Path) -> Reporter {
        let labels = Arc::new([Label::new("path", dir.to_string_lossy().into_owned())]);
        Reporter { labels, previous: Mutex::default() }
    }

    pub(super) fn record_sync(&self, took: Duration) {
        metrics::histogram!(SYNC_DURATION, Arc::clone(&self.labels)).record(took);
    }

    /// Reports what `look` returns, if that is due or the log's `condition` is new. A closed log reports
    /// only once, because another log may have its path by then.
    pub(crate) fn report(
        &self,
        now: Duration,
        condition: Condition,
        look: impl FnOnce() -> Report,
    ) {
        let mut previous = self.previous.lock().unwrap_or_else(PoisonError::into_inner);
        let is_due = now >= previous.time.saturating_add(REPORT_INTERVAL);
        let is_new = previous.condition != Some(condition);
        let was_closed = previous.condition.is_some_and(|condition| !condition.is_open);
        if was_closed || !(is_due || is_new) {
            return;
        }
        let report = look();
        metrics::describe_histogram!(SYNC_DURATION, Unit::Seconds, "Duration of each sync.");
        for Total { name, help, unit, value } in TOTALS {
            // With increments, a total also goes on rising after the process has opened the log again.
            let increase = value(&report.counters).saturating_sub(value(&previous.counters));
            metrics::describe_counter!(name, unit, help);
            metrics::counter!(name, Arc::clone(&self.labels)).increment(increase);
        }
        self.set_gauges(&report, condition);
        *previous = Previous { counters: report.counters, time: now, condition: Some(condition) };
    }

    fn set_gauges(&self, report: &Report, condition: Condition) {
        let set = |name: &'static str, unit: Unit, value: f64, help: &'static str| {
            metrics::describe_gauge!(name, unit, help);
            metrics::gauge!(name, Arc::clone(&self.labels)).set(value);
        };
        let bytes = |name, value: u64, help| set(name, Unit::Bytes, value as f64, help);
        let count = |name, value: u64, help| set(name, Unit::Count, value as f64, help);
        let flag = |name, value: bool, help| count(name, value.into(), help);
        let seconds =
            |name, value: Duration, help| set(name, Unit::Seconds, value.as_secs_f64(), help);

        let Report { counters, kept_bytes, time } = *report;
        seconds("fastlog_report_timestamp_seconds", time, "When the log has last reported.");
        seconds("fastlog_longest_sync_seconds", counters.sync_time_max, "Longest sync so far.");
        flag("fastlog_open", condition.is_open, "1 until the log is closed.");
        flag("fastlog_poisoned", condition.is_poisoned, "1 if the log has stopped.");
        flag("fastlog_full", counters.is_full, "1 while appends are refused for lack of space.");
        count("fastlog_queued_entries", counters.queued_entries, "Entries that are not written.");
        count("fastlog_segments", counters.segments, "Segment files in use.");
        bytes("fastlog_queued_bytes", counters.queued_bytes, "Batches that are not written.");
        bytes("fastlog_memory_bytes", kept_bytes, "Written entries that are kept in memory.");
        bytes("fastlog_log_bytes", counters.log_bytes, "All batches in the segments.");
        bytes("fastlog_live_bytes", counters.live_bytes, "Entries that are still in the log.");
        bytes("fastlog_state_bytes", counters.state_bytes, "Names, keys and snapshot notes.");
        bytes("fastlog_reserve_bytes", counters.reserve_bytes, "Space kept for votes and purges.");
        if let Some(free_bytes) = counters.free_bytes {
            bytes("fastlog_free_bytes", free_bytes, "Free space on the disk or below the limit.");
        }
    }
}
