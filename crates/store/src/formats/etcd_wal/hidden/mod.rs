//! Judges the log in `member/wal` of a member that runs with `--wal-dir`, and so does not open it.

mod procedures;

use std::path::Path;
use std::sync::Arc;

use crate::api::{StoreError, leftover};
use crate::formats::etcd_wal::hidden::procedures::writes;
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::{lone_store, segment_paths};
use crate::target::CHANGES_FOLDER;
use raftlog_model::{Finding, Severity};
use raftlog_vfs::Fs;

/// A member with two directories for its log.
#[derive(Clone, Copy)]
pub(crate) struct LogDirectories<'d> {
    /// It shows both directories with their own contents.
    pub fs: &'d Arc<dyn Fs>,
    pub node: &'d Path,
    /// `member/wal`.
    pub usual: &'d Path,
    /// The `--wal-dir`.
    pub given: &'d Path,
}

impl LogDirectories<'_> {
    /// An error if the usual directory has writes that etcd would not see, and otherwise a note.
    pub fn judge(self) -> Finding {
        if !has_segments(self.fs.as_ref(), self.given) {
            return self.only_log();
        }
        self.compare().unwrap_or_else(|error| {
            self.note(&format!("a log that raftlog could not compare with that log ({error})"))
        })
    }

    /// The note for a log in the usual directory. `what` says what is known about it.
    pub fn note(self, what: &str) -> Finding {
        let text = format!(
            "etcd uses the log in {}, and this is {what}.\nraftlog does not check or change it, \
             and a backup leaves it out. etcd would open it if it started without --wal-dir",
            self.given.display()
        );
        leftover(self.usual, 0, &text).as_severity(Severity::Info)
    }

    fn compare(self) -> Result<Finding, StoreError> {
        let hidden = Log::in_directory(self.fs, self.usual)?;
        let used = Log::in_directory(self.fs, self.given)?;
        let of_hidden = hidden.surplus_over(&used)?;
        let is_split = used.is_continued_by(&hidden)
            || (hidden.is_continued_by(&used) && of_hidden.writes > 0);
        if is_split {
            return Ok(self.split_log());
        }
        if of_hidden.writes == 0 {
            return Ok(self.note(if hidden.may_lack_entries() {
                "a damaged log, whose readable part has no write that the other lacks"
            } else if of_hidden.shares_write {
                "an outdated copy, which you can move out of the data directory"
            } else if of_hidden.unchecked_writes > 0 {
                "an older log, whose writes are too old to be compared"
            } else {
                "a log without writes"
            }));
        }
        if self.was_replaced(&hidden) {
            return Ok(self.note(
                "a copy of the log that raftlog has replaced, which counts as a second log once \
                 the old files are discarded",
            ));
        }
        let of_used = used.surplus_over(&hidden)?;
        let mut own_writes = of_used.writes;
        if !of_used.shares_write {
            own_writes += of_used.unchecked_writes;
        }
        if own_writes == 0 && !used.may_lack_entries() {
            return Ok(self.newer_log(of_hidden.writes, used.term() > hidden.term()));
        }
        let of_given = match used.may_lack_entries() {
            true => "is damaged, so it may have writes that this log lacks".to_owned(),
            false => format!("has {} that this log lacks", writes(own_writes)),
        };
        Ok(self.parted_logs(of_hidden.writes, &of_given))
    }

    /// Whether a restore or a repair has retired a log with all the writes of `hidden`. The operator
    /// has then agreed to lose them.
    fn was_replaced(self, hidden: &Log) -> bool {
        let changes = self.fs.list(&self.given.join(CHANGES_FOLDER)).unwrap_or_default();
        changes.iter().any(|change| {
            let old = Log::in_directory(self.fs, &change.join("old"));
            old.and_then(|old| hidden.surplus_over(&old)).is_ok_and(|surplus| surplus.writes == 0)
        })
    }

    /// The applied index of the key-value store, if the log in the usual directory ends before it.
    fn applied_after_log(self) -> Option<u64> {
        let applied = lone_store(self.fs.as_ref(), self.node).ok()??.applied.0;
        let last = Log::in_directory(self.fs, self.usual).ok()?.last_index();
        (applied > last).then_some(applied)
    }
}

/// Whether `dir` has a file that etcd would take for a segment.
pub fn has_segments(fs: &dyn Fs, dir: &Path) -> bool {
    segment_paths(fs, dir).is_ok_and(|segments| !segments.is_empty())
}
