//! The line of `inspect` that says which rollback will work.

use raftlog_jobs::operations::migrate::Rollback;
use raftlog_jobs::words;

use crate::terminal::style::Paint;
use crate::terminal::table::LABEL_COLUMNS;
use crate::terminal::table::labelled;

/// The lines for `inspect`.
pub fn text(rollback: &Rollback, is_verbose: bool, paint: Paint) -> String {
    let (summary, details) = rollback.lines(is_verbose);
    let mut text = labelled(paint, "rollback", LABEL_COLUMNS, &summary);
    for line in &details {
        text += &labelled(paint, "", LABEL_COLUMNS, &words::escaped_except_backslashes(line));
    }
    text
}
