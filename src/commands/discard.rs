//! `discard`: frees the space of the old files that changes have kept.

use std::path::PathBuf;

use clap::Args;

use crate::change::Discarded;
use crate::ui::changing::failure;
use crate::ui::failure::Result;
use crate::ui::flags::StoreArgs;
use crate::ui::opening::source_at;
use crate::ui::report::table::detail;
use crate::ui::report::{Exit, Paint, Sources, words};
use crate::ui::session::Session;

#[derive(Debug, Args)]
pub struct Discard {
    /// The data directory or the log; its server may be running
    pub node: PathBuf,
    /// Move the old files into this directory instead; they are copied, synced and compared first
    #[arg(long, value_name = "DIR")]
    pub to: Option<PathBuf>,
    /// Say how much is kept, but remove nothing
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, arguments: &Discard) -> Result<Exit> {
    let Discard { node: path, to, dry_run, .. } = arguments;
    session.run("discard", |answer| {
        answer.sources = Sources::One(source_at(path));
        let discarded = session.node(path)?.discard(to.as_deref(), *dry_run, &mut session.watch());
        let discarded = discarded.map_err(|error| failure(error, &session.context(path)))?;
        answer.text = text(arguments, &discarded, session.out);
        answer.is_plan = *dry_run;
        answer.next.extend(dry_run.then(|| session.context(path).without_dry_run()));
        answer.result = Some(discarded);
        Ok(())
    })
}

fn text(arguments: &Discard, discarded: &Discarded, paint: Paint) -> String {
    let changes = words::count(discarded.changes.len() as u64, "change", "changes");
    let files = format!("the old files of {changes}, {}", words::size(discarded.bytes));
    let what = match (arguments.dry_run, &arguments.to) {
        _ if discarded.changes.is_empty() => "no old files are kept".to_owned(),
        (true, _) => format!("{files}, are kept"),
        (false, Some(_)) => format!("moved {files}"),
        (false, None) => format!("deleted {files}"),
    };
    let verdict = if arguments.dry_run { paint.strong("plan") } else { paint.good("done") };
    let places = discarded.moved_to.iter().map(|dir| detail("now in", &words::path(dir.as_ref())));
    format!("{verdict}  {}: {what}\n{}", words::path(&arguments.node), places.collect::<String>())
}
