//! `migrate --in-place` with a layout or keys, for a node that is already converted.

use raftlog_model::change::Losses;
use raftlog_store::embedded::Answers;

use crate::failure::Result;
use crate::in_place::Conversion;
use crate::operations::migrate::original::Original;
use crate::operations::migrate::{Converted, Course, Migrated};
use crate::session::{Answer, InPlace};

/// Records the `answers` in the FastLog of the locked `node`.
pub(super) fn record(
    conversion: &Conversion,
    answers: &Answers,
    migrated: Migrated,
    original: &Original<'_>,
    mut node: InPlace<'_>,
    answer: &mut Answer<Converted>,
) -> Result<()> {
    let Original { opened, .. } = original;
    let origin = node.origin.clone();
    let changed = node.at_gate(Losses::NONE, |gate, lease, observer| {
        conversion.record_answers(&gate, lease, &origin, opened, answers, observer)
    })?;
    let fastlog = &opened.description.store;
    let course = Course::AnswersRecorded { fastlog: fastlog.clone() };
    answer.result = Some(Converted { migrated: Some(migrated), course });
    node.report(changed, Some(fastlog), answer);
    Ok(())
}
