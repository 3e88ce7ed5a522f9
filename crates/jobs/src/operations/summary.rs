//! `summary`: collects what `compare` and `recover` need to know of a node.

use std::path::Path;

use raftlog_fastlog::paths::absolute;
use raftlog_model::{Findings, Verb};
use raftlog_vfs::Clock;
use raftlog_vfs::os::host_name;

use crate::advice::{Step, remedy};
use crate::compare::summary;
use crate::failure::{Kind, Result, for_compare};
use crate::session::Session;
use crate::session::opening::source_at;

/// The result of `summary`.
pub struct Summarised {
    /// The summary, which is complete even if the node is damaged.
    pub summary: summary::Summary,
    /// What is wrong with the node, and the step that shows more.
    pub trouble: Option<(Trouble, Step)>,
}

/// What is wrong with a node that has a summary.
pub enum Trouble {
    /// It has these findings.
    Findings(Findings),
    /// It cannot be opened, for this reason.
    Unopened(String),
}

/// Summarises the node at `path`. `given_host` replaces the name of this machine.
///
/// # Errors
/// If the node cannot be read for another reason than damage.
pub fn run(session: &Session, path: &Path, given_host: Option<String>) -> Result<Summarised> {
    let options = session.open_options();
    let reached = session.reach(path, &options)?;
    let (host, home) = match reached.backup.clone().flatten() {
        Some(origin) => (origin.host, origin.path.into()),
        None => (host_name(), absolute(session.fs.as_ref(), path)),
    };
    let (host, now) =
        (given_host.unwrap_or(host), reached.made_unix_s.unwrap_or(session.clock.wall().as_secs()));
    let (mut summary, trouble) = match reached.open(path, &mut source_at(path), &options) {
        Ok(opened) => {
            session.refuse_outdated(&opened.description)?;
            let made = summary::Summary::of_store(
                reached.session.fs.as_ref(),
                (&opened).into(),
                host,
                home,
                now,
                remedy::wording,
                &mut session.watch(),
            );
            let made = made.map_err(|error| {
                for_compare(error, &session.context(path).of(&opened.description))
            })?;
            let findings = made.node_state().map(|(node, _)| node.findings()).unwrap_or_default();
            (made, (!findings.is_sound()).then_some(Trouble::Findings(findings)))
        }
        // The comparison must know of a node that is too damaged to open.
        Err(failure) if failure.kind == Kind::Damaged => {
            let mut summary = summary::Summary::of_unopened(host, home, now, failure.as_one_text());
            summary.is_partly_changed = failure.is_unfinished_change();
            (summary, Some(Trouble::Unopened(failure.message)))
        }
        Err(failure) => return Err(failure),
    };
    summary.is_live = session.is_live;
    let verify = Step::run(session.context(path).on_path(Verb::Verify));
    Ok(Summarised { summary, trouble: trouble.map(|trouble| (trouble, verify)) })
}
