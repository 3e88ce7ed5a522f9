//! `apply`: installs a result that another command has written with `--out`.

use std::path::PathBuf;

use clap::Args;

use crate::change::{Change, Changed, Effect, Fingerprint, Installation, Origin};
use crate::store::journal::Status;
use crate::ui::failure::Result;
use crate::ui::flags::{LossArgs, StoreArgs};
use crate::ui::opening::source_at;
use crate::ui::report::{Exit, Sources};
use crate::ui::session::{Answer, Session};
use crate::ui::shared_flags::{self, Shared};

#[derive(Debug, Args)]
pub struct Apply {
    /// The new log or data directory; it is only read
    pub result: PathBuf,
    /// The data directory or the log of a stopped server
    pub node: PathBuf,
    /// The fingerprint that was printed with RESULT
    ///
    /// The fingerprint covers the node, the result and the flags that determine where it is
    /// installed. If any of them differs, nothing is changed.
    #[arg(long, value_name = "FINGERPRINT")]
    pub expect: Fingerprint,
    /// Path of the new log, if it is not the usual one for its format
    #[arg(long, value_name = "PATH", hide_short_help = true)]
    pub at: Option<PathBuf>,
    /// Also install FILE, as PATH; may be repeated
    #[arg(long, num_args = 2, value_names = ["FILE", "PATH"], hide_short_help = true)]
    pub also: Vec<PathBuf>,
    /// Also move PATH aside, keeping it with the old files; may be repeated
    #[arg(long, value_name = "PATH", hide_short_help = true)]
    pub set_aside: Vec<PathBuf>,
    /// Copy the old log into DIR first, if the node's disk has no space for both logs
    ///
    /// Only for a log that is a single file. DIR must be on a disk that survives a reboot, because
    /// it temporarily contains the only copy of the log.
    #[arg(long, value_name = "DIR", hide_short_help = true)]
    pub keep_in: Option<PathBuf>,
    #[command(flatten)]
    pub loss: LossArgs,
    #[arg(long, shared = shared_flags::DRY_RUN)]
    pub dry_run: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, arguments: &Apply) -> Result<Exit> {
    session.run("apply", |answer| {
        answer.sources = Sources::One(source_at(&arguments.node));
        apply(session, arguments, answer)?;
        answer.result.clone_from(&answer.change);
        Ok(())
    })
}

fn apply(session: &Session, arguments: &Apply, answer: &mut Answer<Changed>) -> Result<()> {
    let Apply { result, node, expect, dry_run, .. } = arguments;
    let origin = Origin::new("apply", expect.to_string());
    let Some(mut in_place) =
        session.lock_node(origin.clone(), node, *dry_run)?.unless_interrupted(answer)?
    else {
        return Ok(());
    };
    // The server may have run since, and the result may be gone.
    let last = in_place.lease.node().changes().last();
    if let Some(earlier) = last.filter(|it| it.status == Status::Applied && origin.has_made(it)) {
        in_place.report(Changed::recorded(earlier, Effect::AlreadyDone), None, answer);
        return Ok(());
    }
    let mut installation = Installation::of(result);
    installation.at.clone_from(&arguments.at);
    installation.also =
        arguments.also.as_chunks().0.iter().map(|[new, at]| (new.clone(), at.clone())).collect();
    installation.set_aside.clone_from(&arguments.set_aside);
    installation.losses = expect.losses();
    let change =
        installation.change(in_place.lease.node(), &session.open_options()).and_then(|change| {
            in_place.lease.expect(*expect, result, &change, &mut session.watch()).map(|()| change)
        });
    let change = change.map_err(|error| in_place.failure(error))?;
    let mut change = Change::of_earlier_result(change, *expect, in_place.lease.node());
    change.keep_in.clone_from(&arguments.keep_in);
    in_place.carry_out(&change, arguments.loss.allowed(), answer)
}
