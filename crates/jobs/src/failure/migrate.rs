//! The failures of a conversion.

use raftlog_model::{Findings, Verb};
use raftlog_store::quoted_path;
use raftlog_store::target::CHANGES_FOLDER;

use crate::advice::names::new_path;
use crate::advice::remedy::{self, time_form_word};
use crate::advice::{Context, Invocation, Needed, Offer, Step, Value};
use crate::failure::checks::list_groups;
use crate::failure::io::{no_space, source_changed};
use crate::failure::{Failure, Kind, for_missing_group, for_store};
use crate::migrate::{self, ACCEPTABLE};

/// Converts a `migrate` error. If the error carries an outcome, which holds the plan, that outcome
/// is returned too.
pub fn for_migrate(
    error: migrate::Error,
    context: &Context,
) -> (Box<Failure>, Option<Box<migrate::Outcome>>) {
    let message = error.to_string();
    match error {
        migrate::Error::Store(store) => (for_store(store, context), None),
        migrate::Error::NoSuchGroup { present, .. } => {
            (for_missing_group(message, present, context), None)
        }
        migrate::Error::Findings { outcome } => {
            let failure = Failure::new(Kind::Damaged, message);
            let failure = match acceptable_codes(&outcome.findings) {
                Some(codes) => {
                    let accept = context.again().flag("accept", codes);
                    failure
                        .hints([Step::both("to go ahead and keep these errors in the log", accept)])
                }
                None if context.is_command(Verb::Compact) => {
                    failure.hint("only a log without errors can be compacted")
                }
                None => failure
                    .hint("convert an intact backup of this node, not the log of another node"),
            };
            let repair = remedy::repair_command(&outcome.findings, &context.locations);
            let verify = Step::both("to see the remedies", context.on_path(Verb::Verify));
            (failure.hints([verify]).hints(repair.map(Step::run)), Some(outcome))
        }
        migrate::Error::Unfit { outcome, .. } => {
            let mut failure = Failure::new(Kind::Refused, message);
            // A single group may fit even if all of them together do not.
            let groups = &outcome.migration.plan.groups;
            if groups.len() > 1 {
                failure.seen = list_groups(groups.iter().map(|plan| plan.group.clone()));
                failure = failure.command(context.again().flag("group", Value::Blank("NAME")));
            }
            (failure.command(Invocation::new(Verb::Formats)), Some(outcome))
        }
        migrate::Error::Refused { outcome, .. } => {
            let losses = outcome.migration.plan.losses.iter().filter(|loss| !loss.accepted);
            let losses = Vec::from_iter(losses.map(|loss| loss.name));
            let accept =
                context.again().consenting(Needed::OfConversion(losses.clone()), Offer::Alone);
            let losses = Vec::from_iter(losses.iter().map(|loss| loss.as_str()));
            let say =
                format!("to go ahead and accept the loss of that data ({})", losses.join(", "));
            let mut failure =
                Failure::new(Kind::Loss, message).hints([Step::run(accept).introduced(say)]);
            if let Some(first) = losses.first() {
                failure = failure.docs(first);
            }
            (failure, Some(outcome))
        }
        migrate::Error::TimeForm { wanted, outcome, .. } => {
            let form = time_form_word(wanted);
            let hint = if context.is_command(Verb::Compact) {
                // `compact` does not have this flag, and `migrate` writes an equally small file.
                let migrate = context.locations.command(Verb::Migrate, &context.path);
                let migrate = migrate.flag("to", "boltdb").flag("time-form", form);
                if context.has("in-place") {
                    migrate.switch("in-place")
                } else {
                    migrate.argument(new_path(&context.path, ".new"))
                }
            } else {
                context.again().flag("time-form", form)
            };
            (Failure::new(Kind::Refused, message).command(hint), Some(outcome))
        }
        migrate::Error::SourceChanged { .. } => (source_changed(message), None),
        migrate::Error::Space { path, outcome, .. } => (no_space(message, &path), Some(outcome)),
        migrate::Error::Mismatch { set_aside, .. } => {
            // A change in place removes its work directory.
            let is_in_place = set_aside.iter().any(|name| name == CHANGES_FOLDER);
            let outcome = if is_in_place {
                "the target was removed; the node is unchanged".to_owned()
            } else {
                format!(
                    "the target is kept as {}; the source is unchanged",
                    quoted_path(&set_aside)
                )
            };
            let failure = Failure::new(Kind::Mismatch, message)
                .hint(outcome)
                .hint("try again on another disk, and report this error");
            (failure, None)
        }
        migrate::Error::Cancelled => (Failure::cancelled(context.signal_exit), None),
    }
}

/// The value for `--accept` that lets `migrate` copy a log with these findings. `None` if there are
/// no errors, or if any error cannot be overridden.
fn acceptable_codes(findings: &Findings) -> Option<String> {
    let mut codes: Vec<&str> = Vec::new();
    for code in findings.iter().filter(|it| it.is_error()).map(|it| it.code) {
        if !ACCEPTABLE.contains(&code) {
            return None;
        }
        if !codes.contains(&code.as_str()) {
            codes.push(code.as_str());
        }
    }
    (!codes.is_empty()).then(|| codes.join(","))
}
