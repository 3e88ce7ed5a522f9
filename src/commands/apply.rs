//! `apply`: installs a result that another command has written with `--out`.

use std::path::PathBuf;

use clap::Args;

use crate::change::{Changed, Effect, Error, Fingerprint, Installation, Origin};
use crate::store::Format;
use crate::store::journal::Status;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::flags::{LossArgs, StoreArgs};
use crate::ui::opening::source_at;
use crate::ui::quote::quoted_path;
use crate::ui::report::{Exit, Sources, words};
use crate::ui::session::{Answer, Session};
use crate::ui::step::Step;
use crate::verify::{self, Answer as Verdict};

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
    /// Check everything, but change nothing
    #[arg(long)]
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
    let mut change = change.map_err(|error| in_place.failure(error))?;
    if !expect.covers_result() {
        let is_directory = |format: Format| format.barrier().is_some();
        let own = in_place.lease.node().description().map(|found| is_directory(found.format));
        if change.new_log.as_ref().is_some_and(|log| Some(is_directory(log.format)) != own) {
            let unfit =
                Error::Unfit(result.clone(), "this log belongs to a different kind of server");
            return Err(in_place.failure(unfit));
        }
        refuse_unsound(session, arguments)?;
    }
    change.keep_in.clone_from(&arguments.keep_in);
    in_place.carry_out(&change, arguments.loss.allowed(), answer)
}

/// Another program has written the result, and may have failed halfway.
fn refuse_unsound(session: &Session, arguments: &Apply) -> Result<()> {
    let mut request = verify::Request::default();
    request.open = session.open_options();
    let report = request.run(&session.fs, &session.clock, &arguments.result, &mut session.watch());
    if session.interruption.exit().is_some() {
        return Err(Failure::cancelled(session.interruption.exit()));
    }
    if report.lets_start() && report.start.is_none_or(|start| start.starts != Verdict::No) {
        return Ok(());
    }
    let message = format!("{} has errors; nothing was changed", words::path(&arguments.result));
    let verify = format!(
        "raftlog verify {}{}",
        quoted_path(&arguments.result),
        session.flags.redb.as_flags()
    );
    Err(Failure::new(Kind::Refused, message).hints([Step::both("to see why", verify)]))
}
