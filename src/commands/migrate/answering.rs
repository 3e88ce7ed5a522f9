//! `migrate --in-place` with a layout or keys, for a node that is already converted.

use crate::commands::migrate::original::Original;
use crate::in_place::Conversion;
use crate::model::change::Losses;
use crate::store::embedded::Answers;
use crate::ui::changing::InPlace;
use crate::ui::failure::Result;
use crate::ui::report::migration::Migrated;
use crate::ui::report::rollback::Rollback;
use crate::ui::report::table::detail;
use crate::ui::report::words;
use crate::ui::session::Answer;

/// Records the `answers` in the FastLog of the locked `node`, and says what its `rollback` still needs.
pub(super) fn record(
    conversion: &Conversion,
    answers: &Answers,
    rollback: Option<Rollback>,
    original: &Original<'_>,
    mut node: InPlace<'_>,
    answer: &mut Answer<Migrated>,
) -> Result<()> {
    let Original { session, opened, .. } = original;
    let origin = node.origin.clone();
    let changed = node.at_gate(Losses::NONE, |gate, lease, observer| {
        conversion.record_answers(&gate, lease, &origin, opened, answers, observer)
    })?;
    let fastlog = &opened.description.store;
    let (verdict, verb) = if conversion.request.dry_run {
        (session.out.strong("plan"), "will record")
    } else {
        (session.out.good("done"), "records")
    };
    answer.text =
        format!("{verdict}  {} {verb} these flags for a later rollback\n", words::path(fastlog));
    for note in rollback.iter().flat_map(|rollback| rollback.notes(!session.out.is_brief)) {
        answer.text += &detail("note", &words::escaped_except_backslashes(&note));
    }
    node.report(changed, Some(fastlog), answer);
    Ok(())
}
