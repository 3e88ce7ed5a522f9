//! Prints the jobs of a node as the JSON array that its server restores.

use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::Result;
use raftlog_jobs::keys::{Doubt, JobList, KeySources};
use raftlog_jobs::operations::keys::for_keys;
use raftlog_jobs::session::Session;
use raftlog_jobs::words;
use raftlog_store::servers::state_machine::StateMachine;

use crate::commands::export::{Export, no_match};
use crate::terminal::Terminal;
use crate::terminal::envelope::document;
use crate::terminal::keys::escaped;
use crate::terminal::output::tell;
use crate::terminal::report::write_out;

pub(super) fn run(
    session: &Session,
    terminal: &Terminal,
    arguments: &Export,
    opened: KeySources,
    machine: &StateMachine,
) -> Result<Exit> {
    let path = &arguments.node;
    let failed = |error| for_keys(session, path, error);
    let opened = opened.for_job_list().map_err(failed)?;
    let state = opened.read(&mut session.watch()).map_err(failed)?;
    let list = JobList::of(&state, machine, &mut session.watch()).map_err(failed)?;
    let written = write_out(&document(&list.jobs.values().collect::<Vec<_>>()));
    let count = words::count(list.jobs.len() as u64, "job", "jobs");
    let (mut text, mut exit) = (format!("{count} {}\n", state.moment()), Exit::Ok);
    let line = |label, it: &str| format!("{label} {}\n", words::escaped_except_backslashes(it));
    if !state.doubts.is_empty() {
        exit = Exit::Partial;
        text.push_str("PARTIAL: jobs may be missing, outdated, or deleted since\n");
        text.extend(state.doubts.iter().map(|it| line(" ", it)));
    } else if list.jobs.is_empty() && arguments.has_selection() {
        exit = Exit::Warnings;
        text.push_str(no_match(&state));
    }
    for (name, doubt) in list.uncertain.iter().filter(|(_, doubt)| *doubt != Doubt::GAP) {
        text.push_str(&format!("warning: {} is uncertain, because {doubt}\n", escaped(name)));
    }
    if !list.missing_parents.is_empty() {
        let parents = Vec::from_iter(list.missing_parents).join(", ");
        text += &line("note: these parent jobs are left out:", &parents);
        text += "note: /v1/restore refuses a job whose parent is not in the same file; post such a job, as \
                 `raftlog get` prints it, to /v1/jobs\n";
    }
    text.extend(state.notes.iter().map(|it| line("note:", it)));
    if !terminal.messages.quiet || exit != Exit::Ok {
        tell(&terminal.err.folded(&text));
    }
    Ok(terminal.exit_after(written, exit))
}
