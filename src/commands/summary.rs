//! `summary`: prints what `compare` and `recover` need to know of a node.

use std::path::PathBuf;

use clap::Args;

use crate::compare::summary;
use crate::fastlog::paths::absolute;
use crate::ui::errors;
use crate::ui::failure::{Kind, Result};
use crate::ui::flags::{LiveArgs, StoreArgs};
use crate::ui::opening::source_at;
use crate::ui::remedy;
use crate::ui::report::Exit;
use crate::ui::report::escapes::escaped_json;
use crate::ui::report::findings::counts;
use crate::ui::report::output::tell;
use crate::ui::session::{Session, write_out};
use crate::vfs::Clock;
use crate::vfs::os::host_name;

#[derive(Debug, Args)]
pub struct Summary {
    /// A data directory, a store or a backup
    pub path: PathBuf,
    /// The name of this machine in the steps of compare and recover [default: its host name]
    #[arg(long, value_name = "NAME")]
    pub host: Option<String>,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, arguments: &Summary) -> Result<Exit> {
    session.flags.output.refuse_stream("summary")?;
    let (path, options) = (&arguments.path, session.open_options());
    let reached = session.reach(path, &options)?;
    let (host, home) = match reached.backup.clone().flatten() {
        Some(origin) => (origin.host, origin.path.into()),
        None => (host_name(), absolute(session.fs.as_ref(), path)),
    };
    let (host, now) = (
        arguments.host.clone().unwrap_or(host),
        reached.made_unix_s.unwrap_or(session.clock.wall().as_secs()),
    );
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
                errors::for_compare(error, &session.context(path).of(&opened.description))
            })?;
            let findings = made.node_state().map(|(node, _)| node.findings()).unwrap_or_default();
            (made, counts(&findings).filter(|_| !findings.is_sound()))
        }
        // The comparison must know of a node that is too damaged to open.
        Err(failure) if failure.kind == Kind::Damaged => {
            let mut summary = summary::Summary::of_unopened(host, home, now, failure.as_one_text());
            summary.is_partly_changed = failure.is_unfinished_change();
            (summary, Some(failure.message))
        }
        Err(failure) => return Err(failure),
    };
    summary.is_live = session.live.live;
    let written = write_out(&escaped_json(summary.to_json()));
    let Some(trouble) = trouble else { return Ok(session.exit_after(written, Exit::Ok)) };
    let verify = session.context(path).on_path("verify");
    let trouble = crate::ui::report::words::escaped_except_backslashes(&trouble);
    tell(&session.err.folded(&format!(
        "the summary is complete, but the node has problems: {trouble}\nnext: {verify}\n"
    )));
    Ok(session.exit_after(written, Exit::Warnings))
}
