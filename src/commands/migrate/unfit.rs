//! The answer to a target that cannot hold the log, whatever losses are accepted.

use crate::migrate::Migration;
use crate::ui::failure::{Context, Failure};
use crate::ui::session::Answer;
use crate::ui::step::Step;

const MEND: &str = "--to fastlog";
/// The flags that describe a target in another format.
const TARGET_FLAGS: [&str; 6] = [
    "--to",
    "--to-redb-schema",
    "--redb-format",
    "--redb-key",
    "--time-form",
    "--other-tables-from",
];

/// Drops the list of losses, since accepting them changes nothing. If the refusal names another
/// format, the first hint becomes the command for it.
pub(super) fn lead_to_mend(
    failure: &mut Failure,
    context: &Context,
    answer: &mut Answer<Migration>,
) {
    if !answer.is_plan {
        answer.text.clear();
    }
    // `compact` has no `--to`.
    if !failure.message.contains(MEND) || !context.has_flag("--to") {
        return;
    }
    let verify = Step::run(context.on_path("verify"));
    failure.hints.retain(|hint| *hint != verify);
    let mut context = context.clone();
    for flag in TARGET_FLAGS {
        context.arguments = context.arguments_without(Some(flag));
    }
    failure.hints.insert(0, Step::run(context.rerun_with(MEND)));
}
