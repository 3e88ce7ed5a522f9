//! The answer to a target that cannot hold the log, whatever losses are accepted.

use crate::migrate::GroupPlan;
use crate::model::LogIndex;
use crate::store::Format;
use crate::ui::failure::{Context, Failure};
use crate::ui::report::migration::Migrated;
use crate::ui::session::Answer;
use crate::ui::step::Step;

/// The flags that describe a target in another format.
const TARGET_FLAGS: [&str; 6] =
    ["to", "to-redb-schema", "redb-format", "redb-key", "time-form", "other-tables-from"];

/// Drops the list of losses, since accepting them changes nothing. If the log begins at index 0, which
/// only some formats have, the first hint becomes the command for one of them.
pub(super) fn suggest_fix(failure: &mut Failure, context: &Context, answer: &mut Answer<Migrated>) {
    if !answer.is_plan {
        answer.text.clear();
    }
    let begins_at_zero = |result: &Migrated| {
        let is_zero = |group: &GroupPlan| group.first_index == Some(LogIndex(0));
        matches!(&result.migration.plan.groups[..], [group] if is_zero(group))
            && result.migration.plan.to != Format::FastLog.as_str()
    };
    // `compact` has no `--to`.
    if !answer.result.as_ref().is_some_and(begins_at_zero) || !context.has("to") {
        return failure.hints.push(Step::run(context.on_path("verify")));
    }
    failure.hints.insert(0, Step::run(with_target_format(context, Format::FastLog)));
}

/// The command line for a target in another `format`.
pub(super) fn with_target_format(context: &Context, format: Format) -> String {
    context.without(&TARGET_FLAGS).rerun_with(&format!("--to {format}"))
}
