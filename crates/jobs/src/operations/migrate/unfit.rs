//! The answer to a target that cannot hold the log, whatever losses are accepted.

use raftlog_model::{LogIndex, Verb};
use raftlog_store::Format;

use crate::advice::{Context, Invocation, Step};
use crate::failure::Failure;
use crate::migrate::GroupPlan;
use crate::operations::migrate::outcome::migrated_in;
use crate::operations::migrate::{Converted, Migrated};
use crate::session::Answer;

/// The flags that describe a target in another format.
const TARGET_FLAGS: [&str; 6] =
    ["to", "to-redb-schema", "redb-format", "redb-key", "time-form", "other-tables-from"];

/// Marks the report. If the log begins at index 0, which
/// only some formats have, the first hint becomes the command for one of them.
pub(super) fn suggest_fix(
    failure: &mut Failure,
    context: &Context,
    answer: &mut Answer<Converted>,
) {
    if let Some(report) = answer.result.as_mut().and_then(Converted::copy_report) {
        report.is_unfit = true;
    }
    let begins_at_zero = |result: &Migrated| {
        let is_zero = |group: &GroupPlan| group.first_index == Some(LogIndex(0));
        matches!(&result.migration.plan.groups[..], [group] if is_zero(group))
            && result.migration.plan.to != Format::FastLog.as_str()
    };
    // `compact` has no `--to`.
    if !migrated_in(answer).is_some_and(begins_at_zero) || !context.has("to") {
        return failure.hints.push(Step::run(context.on_path(Verb::Verify)));
    }
    failure.hints.insert(0, Step::run(with_target_format(context, Format::FastLog)));
}

/// The command line for a target in another `format`.
pub(super) fn with_target_format(context: &Context, format: Format) -> Invocation {
    context.without(&TARGET_FLAGS).flag("to", format.as_str())
}
