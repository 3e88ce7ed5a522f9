//! `discard`: frees the space of the old files that changes have kept, or of unfinished snapshots.

use std::path::{Path, PathBuf};

use clap::Args;
use raftlog_jobs::change::Discarded;
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::Result;
use raftlog_jobs::node::describe_groups;
use raftlog_jobs::operations::discard as job;
use raftlog_jobs::session::Session;
use raftlog_jobs::words;

use crate::line::consent::LossArgs;
use crate::line::flags::StoreArgs;
use crate::line::shared_flags::{self, Shared};
use crate::terminal::Terminal;
use crate::terminal::changed::imported_words;
use crate::terminal::report::Report;
use crate::terminal::style::Paint;
use crate::terminal::table::detail;

#[derive(Debug, Args)]
pub struct Discard {
    /// The data directory or the log; its server may be running
    pub node: PathBuf,
    /// Discard the snapshots that the server never finished, instead of the old files
    ///
    /// A full disk or a crash leaves such snapshots behind, and no server reads them. If the server
    /// is running, a snapshot that was written in the last minute is kept.
    #[arg(long)]
    pub unfinished_snapshots: bool,
    /// Move the old files into this directory instead; they are copied, synced and compared first
    #[arg(long = "move-to", aliases = ["to", "out"], value_name = "DIR")]
    pub to: Option<PathBuf>,
    #[command(flatten)]
    pub loss: LossArgs,
    #[arg(long, shared = shared_flags::DRY_RUN)]
    pub dry_run: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, terminal: &Terminal, arguments: &Discard) -> Result<Exit> {
    let request = job::Discard {
        node: arguments.node.clone(),
        unfinished_snapshots: arguments.unfinished_snapshots,
        to: arguments.to.clone(),
        allowed: arguments.loss.allowed(),
        dry_run: arguments.dry_run,
    };
    terminal.report(session, || {
        let answer = job::run(session, &request);
        let text = match &answer.result {
            None => String::new(),
            Some(freed) if arguments.unfinished_snapshots => {
                snapshots_text(arguments, &freed.discarded, terminal.out)
            }
            Some(freed) => old_files_text(arguments, freed, terminal),
        };
        Report::new(answer.and_then(|freed| Some(freed.discarded)), text)
    })
}

fn old_files_text(arguments: &Discard, freed: &job::Freed, terminal: &Terminal) -> String {
    let job::Freed { discarded, removed_groups } = freed;
    let mut text = verdict(arguments, discarded, terminal.out);
    if !removed_groups.is_empty() {
        text += &detail(
            "removed",
            &format!("the node no longer has {}", describe_groups(removed_groups)),
        );
    }
    text += &terminal.warning_of_links(&discarded.behind_links);
    let imported = &discarded.imported_stores;
    text.extend(imported.iter().map(|store| detail("imported", &imported_words(store))));
    if arguments.to.is_some() && imported.iter().any(|store| store.exists) {
        text +=
            &detail("note", "--move-to moves the imported store: put it back before a rollback");
    }
    text
}

fn snapshots_text(arguments: &Discard, done: &Discarded, paint: Paint) -> String {
    let count =
        words::count(done.snapshots.len() as u64, "unfinished snapshot", "unfinished snapshots");
    let files = format!("{count}, {}", words::size(done.bytes));
    let what = match (arguments.dry_run, &arguments.to) {
        _ if done.snapshots.is_empty() => "no unfinished snapshot to discard".to_owned(),
        (true, _) => format!("would discard {files}"),
        (false, Some(_)) => format!("moved {files}"),
        (false, None) => format!("deleted {files}"),
    };
    let mut text = headed(&arguments.node, &what, arguments.dry_run, done, paint);
    for path in &done.snapshots {
        text += &detail("snapshot", &words::path(path.as_ref()));
    }
    for path in &done.in_use {
        text += &detail(
            "kept",
            &format!("{}, which the server may be writing", words::path(path.as_ref())),
        );
    }
    text
}

fn verdict(arguments: &Discard, discarded: &Discarded, paint: Paint) -> String {
    let changes = words::count(discarded.changes.len() as u64, "change", "changes");
    let of = if discarded.changes.is_empty() {
        String::new()
    } else {
        format!(" replaced by {changes}")
    };
    let files = format!("the old files{of}, {}", words::size(discarded.bytes));
    let what = match (arguments.dry_run, &arguments.to) {
        _ if !discarded.kept.is_empty() => {
            "the old files are kept, because another node may need them".to_owned()
        }
        _ if discarded.changes.is_empty() && discarded.bytes == 0 => {
            "nothing to discard".to_owned()
        }
        (true, _) => format!("would discard {files}"),
        (false, Some(_)) => format!("moved {files}"),
        (false, None) => format!("deleted {files}"),
    };
    headed(&arguments.node, &what, arguments.dry_run, discarded, paint)
}

fn headed(node: &Path, what: &str, dry_run: bool, discarded: &Discarded, paint: Paint) -> String {
    let verdict = if dry_run { paint.strong("plan") } else { paint.good("done") };
    let places = discarded.moved_to.iter().map(|dir| detail("now in", &words::path(dir.as_ref())));
    let kept = discarded.kept.iter().map(|dir| detail("kept", &words::path(dir.as_ref())));
    format!("{verdict}  {}: {what}\n{}", words::path(node), places.chain(kept).collect::<String>())
}
