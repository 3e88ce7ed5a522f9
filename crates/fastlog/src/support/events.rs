//! The events that a log reports to the crate `tracing`. Without the feature `tracing`, these
//! functions are empty.

#![cfg_attr(not(feature = "tracing"), allow(unused_variables))]

use std::path::Path;
use std::time::Duration;

use crate::error::Error;
use crate::format::{SegmentNo, Settings};
use crate::reports::RecoveryReport;
use raftlog_model::IoError;

macro_rules! event {
    ($level:ident, $($fields:tt)*) => {
        #[cfg(feature = "tracing")]
        tracing::event!(target: "raftlog_fastlog", tracing::Level::$level, $($fields)*);
    };
}

pub(crate) fn opened(dir: &Path, settings: &Settings, report: &RecoveryReport) {
    if let Some(torn) = &report.torn {
        event!(
            WARN,
            file = %torn.place.file.display(),
            offset = torn.place.offset_bytes,
            bytes = torn.place.len_bytes,
            ambiguous = torn.ambiguous,
            "truncated a torn write"
        );
    }
    event!(
        INFO,
        dir = %dir.display(),
        ?settings,
        recovered = !report.clean,
        frames = report.frames,
        bytes = report.frame_bytes,
        took = ?(report.look + report.replay + report.judge + report.repair + report.load),
        "opened the log"
    );
}

#[inline]
pub(crate) fn synced(file: &Path, took: Duration) {
    event!(TRACE, file = %file.display(), ?took, "synced");
}

pub(crate) fn began_segment(dir: &Path, number: SegmentNo) {
    event!(DEBUG, dir = %dir.display(), segment = number.0, "began a segment");
}

pub(crate) fn purged(dir: &Path, segments: u64, oldest: SegmentNo) {
    event!(INFO, dir = %dir.display(), segments, oldest = oldest.0, "purged segments");
}

pub(crate) fn purge_failed(dir: &Path, error: &Error) {
    event!(WARN, dir = %dir.display(), %error, "a purge failed");
}

pub(crate) fn poisoned(dir: &Path, cause: &IoError) {
    event!(ERROR, dir = %dir.display(), %cause, "the log is poisoned");
}
