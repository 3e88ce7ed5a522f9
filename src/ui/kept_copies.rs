//! The old logs that `compact --in-place` and the printed swaps leave beside the log.

use std::path::Path;

use crate::model::remedy::Remedy;
use crate::model::{Finding, Findings, Rule, Severity};
use crate::store::servers::original_of;
use crate::ui::quote::{new_path, quoted_path};
use crate::ui::remedy;
use crate::ui::step::Step;

/// The file of `finding`, if that says no more than that an old log is there.
fn kept_copy(finding: &Finding) -> Option<&Path> {
    let is_plain = (finding.code, finding.severity) == (Rule::STRAY_FILES, Severity::Warning)
        && matches!(finding.remedy(), None | Some(Remedy::MoveAway(..)));
    let has_original = |file: &&Path| original_of(file).is_some_and(|log| log.exists());
    finding.file().filter(|_| is_plain).filter(has_original)
}

/// The old logs of a node; `None` if anything else is wrong with it, so that it may need them.
pub fn unneeded(findings: &Findings) -> Option<Vec<&Path>> {
    findings.iter().filter(|it| it.severity > Severity::Info).map(kept_copy).collect()
}

/// Moves `copies` out of `node`. Nothing is deleted, since only a start proves the new log.
pub fn steps_to_move(node: &Path, copies: &[&Path]) -> Vec<Step> {
    if copies.is_empty() {
        return Vec::new();
    }
    let say = "an old log is your way back, so keep it until the server is healthy, but outside \
               the data directory";
    let aside = new_path(&remedy::subject_name(node), ".aside");
    let files: Vec<String> = copies.iter().map(|it| quoted_path(it)).collect();
    // Without -p: another node of the same name may have put its old log there since.
    vec![Step::both(say, format!("mkdir {aside} && mv {} {aside}/", files.join(" ")))]
}
