//! The answer for a data directory whose log could not be opened.
//!
//! The error is the only finding. The answer can still be yes, because a server with a state file may
//! not need its log.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use raftlog_model::remedy::Advice;
use raftlog_model::{Finding, Findings, Severity};
use raftlog_store::servers::questions::{Case, Checkup, Effect, Outlook};
use raftlog_store::{Level, OpenError, Owner, Recognised, Snapshots};
use raftlog_vfs::Fs;

use super::doubts::Doubt;
use super::{Answer, Start};
use crate::verify::access;

impl Start {
    /// Returns `None` if `path` is not a directory, or if the cause of `error` is not in the files of
    /// a node.
    pub(crate) fn after_error(fs: &Arc<dyn Fs>, path: &Path, error: &OpenError) -> Option<Start> {
        fs.list(path).ok()?;
        let Some(finding) = error.finding() else {
            return Start::of_missing_log(fs.as_ref(), path, error);
        };
        let description = match error.description() {
            Some(description) => description.clone(),
            None => Recognised::around_in(fs.as_ref(), path, finding.file()?),
        };
        Some(Start::of_damaged_log(fs, &description, finding))
    }

    fn of_damaged_log(fs: &Arc<dyn Fs>, description: &Recognised, finding: &Finding) -> Start {
        let Some(server) = description.server() else { return Start::of_unknown_application() };
        let outlook = ask_server(server, description, finding);
        let answer_with = |doubt| {
            Start::from_doubts(fs.as_ref(), description, server, outlook.unread, vec![doubt])
        };

        // A server that does not need its log still needs its other files, and the error has ended
        // the check before it reached them.
        let mut effect = outlook.effects.first().copied().unwrap_or(Effect::Unknown);
        if effect == Effect::Harmless && !has_sound_snapshots(fs, description) {
            effect = Effect::Unknown;
        }
        if effect == Effect::Harmless
            && let Some(doubt) = inaccessible_files(fs.as_ref(), description)
        {
            return answer_with(doubt);
        }

        if !server.is_known {
            return match effect {
                Effect::Fails => Start::prevented_by(finding, None),
                _ => Start::of_unknown_application(),
            };
        }
        let mut start = answer_with(Doubt { advice: None, ..Doubt::about(finding, effect) });
        // The rest of the node was not checked, so something else may still prevent the start.
        if effect == Effect::Loses {
            start.starts = Answer::Unknown;
        }
        // The advice applies whatever the effect is.
        start.advice = finding.advice.clone();
        start.add_limit_of_state_file(server);
        start
    }

    /// The answer for a directory without a log, if its remaining files show which server ran there.
    fn of_missing_log(fs: &dyn Fs, path: &Path, error: &OpenError) -> Option<Start> {
        let (server, claim) = error.remains.as_deref()?;
        let remains = claim.remains.as_ref()?;
        let advice = Some(Advice::usual(remains.remedy.clone(), path.into()));
        let doubt = Doubt { advice, ..Doubt::new(Effect::Fails, remains.reason) };
        let description = Recognised::of(path, server.log.stores.first()?.format);
        let mut start = Start::from_doubts(fs, &description, *server, None, vec![doubt]);
        start.evidence = Some(claim.evidence);
        Some(start)
    }
}

/// Asks the server's module for the effect of `finding`, which makes the whole log unreadable.
fn ask_server(server: Owner, description: &Recognised, finding: &Finding) -> Outlook {
    let cases = vec![Case { is_log_damaged: true, lacks_entries: true, ..Case::new(finding) }];
    server.ask().start(&Checkup { description, cases, findings: &Findings::default(), fs: None })
}

/// The doubt about files that the server's user cannot open.
fn inaccessible_files(fs: &dyn Fs, description: &Recognised) -> Option<Doubt> {
    let finding = access::finding(fs, description, None)?;
    if finding.severity == Severity::Info {
        return None;
    }
    let reason = finding.facts.to_string();
    Some(Doubt { advice: finding.advice, ..Doubt::new(Effect::Unknown, reason) })
}

fn has_sound_snapshots(fs: &Arc<dyn Fs>, description: &Recognised) -> bool {
    let Ok(Some(snapshots)) = Snapshots::of(fs, description) else { return false };
    let checked = snapshots.prove(Level::Full, &mut |_| ControlFlow::Continue(()));
    checked.is_ok_and(|checked| checked.findings.is_empty())
}
