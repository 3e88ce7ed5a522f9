//! `apply`: installs a result that another command has written with `--out`.

use std::path::PathBuf;

use raftlog_model::Verb;
use raftlog_model::change::Losses;
use raftlog_store::journal;

use crate::change::{Change, Changed, Effect, Fingerprint, Installation, Origin};
use crate::failure::Result;
use crate::session::opening::source_at;
use crate::session::{Answer, Session, Sources};

/// What `apply` is asked to do.
#[derive(Clone, Debug)]
pub struct Apply {
    /// The result, and where it goes.
    pub installation: Installation,
    /// The data directory or the log of a stopped server.
    pub node: PathBuf,
    /// The fingerprint that came with the result.
    pub expect: Fingerprint,
    /// A directory on another disk for the old log.
    pub keep_in: Option<PathBuf>,
    /// The losses to which the operator consents.
    pub allowed: Losses,
    /// Whether nothing is written.
    pub dry_run: bool,
}

/// Installs the result. The answer has no result besides its change.
pub fn run(session: &Session, arguments: &Apply) -> Answer<()> {
    session.answer(|answer| apply(session, arguments, answer))
}

fn apply(session: &Session, arguments: &Apply, answer: &mut Answer<()>) -> Result<()> {
    let Apply { node, expect, dry_run, .. } = arguments;
    answer.sources = Sources::One(source_at(node));
    let origin = Origin::new("apply", expect.to_string());
    let locked = session.lock_node(Verb::Apply, origin.clone(), node, *dry_run)?;
    let Some(mut in_place) = locked.unless_interrupted(answer)? else { return Ok(()) };
    // The server may have run since, and the result may be gone.
    let last = in_place.lease.node().changes().last();
    if let Some(earlier) =
        last.filter(|it| it.status == journal::Status::Applied && origin.has_made(it))
    {
        in_place.report(Changed::recorded(earlier, Effect::AlreadyDone), None, answer);
        return Ok(());
    }
    let mut installation = arguments.installation.clone();
    installation.losses = expect.losses();
    let change = installation.change(in_place.lease.node(), &session.open_options());
    let change = change.map_err(|error| in_place.failure(error))?;
    let expected =
        in_place.lease.expect(*expect, &installation.result, &change, &mut session.watch());
    expected.map_err(|error| in_place.failure(error))?;
    let mut change = Change::of_earlier_result(change, *expect, in_place.lease.node());
    change.keep_in.clone_from(&arguments.keep_in);
    in_place.carry_out(&change, arguments.allowed, answer)
}
