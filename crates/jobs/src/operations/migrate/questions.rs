//! `--strict` changes no node while a question about its rollback is open.

use std::path::Path;

use crate::advice::Step;
use crate::failure::{Failure, Kind, Result};
use crate::operations::migrate::{Job, Rollback};
use crate::session::Session;
use crate::words;

/// Refuses a strict `job` on the node at `path`, unless its `rollback` needs no further answer.
pub(super) fn refuse_open(
    session: &Session,
    job: &Job,
    path: &Path,
    rollback: Option<&Rollback>,
) -> Result<()> {
    let Some(rollback) = rollback.filter(|_| job.is_strict) else { return Ok(()) };
    let count = rollback.open_count();
    if count == 0 {
        return Ok(());
    }
    let message = format!(
        "{}: the rollback has {}; nothing was changed",
        words::path(path),
        words::count(count as u64, "open question", "open questions")
    );
    let lines = rollback.question_lines().into_iter();
    let mut hints =
        Vec::from_iter(lines.map(|line| Step::say(words::escaped_except_backslashes(&line))));
    let by_export = session.context(path).again().switch("rollback-by-export");
    hints.push(Step::both("if the application rolls back with `export_to`", by_export));
    let mut failure = Failure::new(Kind::Refused, message).hints(hints);
    failure.docs = Some("questions".to_owned());
    Err(failure)
}
