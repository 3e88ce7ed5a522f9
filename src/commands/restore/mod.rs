//! `restore`: verifies an archive, and writes its files into a new directory or into its node.

use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};
use raftlog_jobs::advice::findings::distinct_causes;
use raftlog_jobs::advice::names::beside;
use raftlog_jobs::backup::RestoreResult;
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::Result;
use raftlog_jobs::failure::change::{later_files_words, lost_words};
use raftlog_jobs::operations::restore as job;
use raftlog_jobs::session::{Answer, Session};
use raftlog_jobs::words;

use crate::commands::backup::text as backup_text;
use crate::line::consent::LossArgs;
use crate::line::flags::{StoreArgs, TargetArgs};
use crate::line::shared_flags::{self, Shared};
use crate::terminal::report::Report;
use crate::terminal::table::detail;
use crate::terminal::{Terminal, causes, durability, findings};

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("of_node").args(["allow_loss", "wal_dir"]).multiple(true).requires("in_place"))]
pub struct Restore {
    /// Archive to read; - for standard input
    pub archive: PathBuf,
    /// Directory to create; with --in-place, the data directory of the stopped node
    pub dest: PathBuf,
    #[arg(long, shared = shared_flags::IN_PLACE)]
    pub in_place: bool,
    /// Restore every byte, also the grant with which an old leader of openraft can resume
    #[arg(long)]
    pub exact: bool,
    #[command(flatten)]
    pub loss: LossArgs,
    #[command(flatten)]
    pub target_args: TargetArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, terminal: &Terminal, arguments: &Restore) -> Result<Exit> {
    let request = job::Restore {
        archive: arguments.archive.clone(),
        dest: arguments.dest.clone(),
        in_place: arguments.in_place,
        wal_dirs: arguments.store.wal_dir.clone(),
        exact: arguments.exact,
        allowed: arguments.loss.allowed(),
        dry_run: arguments.target_args.dry_run,
        replaces_partial: arguments.target_args.yes,
    };
    terminal.report(session, || report(job::run(session, &request), &request, terminal))
}

pub fn report(
    answer: Answer<job::Outcome>,
    request: &job::Restore,
    terminal: &Terminal,
) -> Report<RestoreResult> {
    let text = match &answer.result {
        Some(outcome) => files_text(outcome, &answer, request, terminal) + &grants_text(outcome),
        None => terminal.after_change(String::new(), &answer),
    };
    Report::new(answer.and_then(|outcome| Some(outcome.done.result)), text)
}

fn files_text(
    outcome: &job::Outcome,
    answer: &Answer<job::Outcome>,
    request: &job::Restore,
    terminal: &Terminal,
) -> String {
    let job::Outcome { done, durability, .. } = outcome;
    let (paint, locations) = (terminal.out, &terminal.locations);
    let (name, dest) = (request.archive.to_string_lossy(), words::path(&request.dest));
    let text = match &outcome.course {
        job::Course::NewDirectory(misplacement) => {
            let mut text = backup_text::restore_text(&name, done, locations, paint)
                + &durability::note_line(*durability);
            if done.provenance.wal_dir.is_some() {
                text += &format!(
                    "note: the original node runs with --wal-dir, but {dest} has the log inside: start etcd on \
                     it without that flag\n"
                );
            }
            text.extend(misplacement.iter().map(|it| misplacement_note(it, &request.dest)));
            return text;
        }
        job::Course::Unneeded { has_skipped_files } => {
            let verdict = if *has_skipped_files {
                format!("{dest}: nothing was changed\n")
            } else {
                format!(
                    "{}  {dest} already has the files of the backup, so nothing was changed\n",
                    paint.good("done")
                )
            };
            verdict + &backup_text::origin_detail(&done.provenance, &done.manifest)
        }
        job::Course::Replaced { forgone, later_files } => {
            let mut text = backup_text::in_place_text(&name, done, paint);
            text.extend(lost_words(forgone).iter().map(|lost| detail("discards", lost)));
            if !later_files.is_empty() {
                text += &detail("discards", &later_files_words(later_files));
            }
            terminal.after_change(text + &durability::detail_line(*durability), answer)
        }
    };
    text + &findings::of_job(&done.findings, locations, paint)
}

fn misplacement_note(misplacement: &job::Misplacement, dest: &Path) -> String {
    match misplacement {
        job::Misplacement::Nested(name) => {
            let (inner, dest, name) =
                (words::path(&dest.join(name)), words::path(dest), words::path(name));
            format!(
                "note: the archive itself contains `{name}`, which becomes {inner}. That is one level too \
                 deep for a server that looks for it at {dest}\n"
            )
        }
        job::Misplacement::Part(part) => {
            let (name, server, folder) =
                (words::path(&beside(dest)), part.server.name, part.folder.display());
            format!(
                "note: {name} is not a data directory, but only the subdirectory `{folder}` of a data \
                 directory. If {server} is pointed at {name} itself, it starts without any data\n"
            )
        }
    }
}

fn grants_text(outcome: &job::Outcome) -> String {
    let mut text = String::new();
    if outcome.done.result.grants_withdrawn.is_some() {
        text += "note: in the restored log, the vote is no longer granted, so that no old \
            leader resumes. An election follows\n";
    }
    for note in distinct_causes(&outcome.old_leader_notes) {
        text += &format!("note: {}\n", causes::sentence(note, Path::new("")));
    }
    text
}
