//! `runbook`: prints a cluster procedure as a script or a playbook. The printed scripts call this
//! command again with `--part`, for the work on a node's files.

mod settings;

use std::cell::Cell;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::{Failure, Kind, Result};
use raftlog_jobs::runbook::steps::{Event, Part};
use raftlog_jobs::runbook::{
    self, Render, RollingError, first_duplicate_name as first_duplicate, steps as job,
};
use raftlog_jobs::session::Session;
use raftlog_store::servers::{names, services};

use crate::line::flags::{MessageArgs, OutputArgs, duration, one_of};
use crate::line::layout_file;
use crate::line::printing::printed;
use crate::terminal::Terminal;
use crate::terminal::output::{is_stdout_discarded, tell};
use crate::terminal::report::write_out;

#[derive(Debug, Args)]
pub struct Runbook {
    /// The procedure
    #[arg(value_name = "NAME")]
    #[arg(value_parser = one_of(&runbook::Name::ALL, runbook::Name::as_str))]
    pub name: runbook::Name,
    /// The nodes of the cluster, as NAME or NAME=DATA_DIR [default: one node]
    ///
    /// In an inventory, a node without a path uses the server's default data directory.
    #[arg(long, value_name = "NODE", value_delimiter = ',')]
    pub nodes: Vec<runbook::Node>,
    /// What to print: sh for the script, md for the script with explanations, ansible for a
    /// playbook that runs it on each host, inventory for the hosts of that playbook [default: sh]
    #[arg(long, value_name = "SHAPE")]
    #[arg(value_parser = one_of(&runbook::Render::ALL, runbook::Render::as_str))]
    pub render: Option<runbook::Render>,
    /// Switch one node at a time, followers first, without downtime (Consul, Nomad and Vault)
    ///
    /// The cluster needs at least three servers, and --nodes must list every voter. Set the API
    /// address of each node: ADDRESS_1 and so on, or `address` for each host in the inventory.
    /// Unseal Vault after each start. A rollback also proceeds one node at a time.
    ///
    /// Set VAULT_TOKEN, CONSUL_HTTP_TOKEN or NOMAD_TOKEN, so that the leader transfers leadership
    /// before it stops. Without a token, writes wait for one election, and Vault does not report
    /// whether every node is a voter.
    #[arg(long)]
    pub rolling: bool,
    /// For --part: the name of the log to keep
    #[arg(long, hide = true, value_name = "NAME")]
    pub keep: Option<String>,
    /// For --part: how long to wait for a log that is in use
    #[arg(long, hide = true, value_name = "TIME", value_parser = duration)]
    pub patience: Option<Duration>,
    /// Used by the generated scripts: exit with 11 if a server has this log open
    #[arg(long, hide = true, value_name = "LOG")]
    pub in_use: Option<PathBuf>,
    /// Only write a placeholder at LOG, so that the old application does not start
    #[arg(long, num_args = 2, value_names = ["LOG", "NEW_LOG"])]
    pub placeholder: Vec<PathBuf>,
    /// Used by the generated scripts: print the notes, and check that BACKUPS has enough space for
    /// these nodes
    #[arg(long, hide = true, num_args = 1.., value_name = "DATA", requires = "backups")]
    pub plan_for: Vec<PathBuf>,
    /// Used by the packaged scripts: if a FastLog has replaced LOG, print its path
    #[arg(long, hide = true, value_name = "LOG")]
    pub moved_to: Option<PathBuf>,
    #[command(flatten)]
    pub settings: settings::Settings,
    #[command(flatten)]
    pub messages: MessageArgs,
}

pub fn run(session: &Session, terminal: &Terminal, arguments: &Runbook) -> Result<Exit> {
    let Runbook { settings, plan_for, .. } = arguments;
    if let Some(part) = settings.part {
        return run_part(session, terminal, arguments, part);
    }
    if let Some(backups) = settings.backups.as_ref().filter(|_| !plan_for.is_empty()) {
        arguments.name.notes().iter().for_each(|note| tell(&format!("note: {note}\n")));
        let Some(warning) = job::warning_about_room(session, backups, plan_for) else {
            return Ok(Exit::Ok);
        };
        tell(&format!("WARNING: {warning}\n"));
        return Ok(Exit::Warnings);
    }
    if let Some(log) = &arguments.moved_to {
        let moved = runbook::fastlog_of(&session.fs, log);
        return terminal
            .print_text(&moved.map(|it| format!("{}\n", it.display())).unwrap_or_default());
    }
    if let Some(log) = &arguments.in_use {
        // Only the scripts of 0.3.0 discard this output. Without an answer, they fail in their step `plan`,
        // and not after they have stopped every server.
        if is_stdout_discarded() {
            return Ok(Exit::Usage);
        }
        return Ok(job::exit_for_log_in_use(session, log));
    }
    if let [log, new_log] = arguments.placeholder.as_slice() {
        return job::write_placeholder(session, log, new_log).map(|()| Exit::Ok);
    }
    let render = arguments.render.unwrap_or(Render::Sh);
    if let Some(name) = first_duplicate(&arguments.nodes) {
        let failure = Failure::new(Kind::Usage, format!("{name} is listed twice"));
        return Err(failure.hint("give each node only once"));
    }
    if render == Render::Inventory && arguments.nodes.is_empty() {
        let failure = Failure::new(Kind::Usage, "an inventory needs host names");
        return Err(failure.hint("--nodes n1,n2,n3"));
    }
    let command = printed(&session.asked.clone().without(&["render"]).into());
    let Runbook { name, nodes, .. } = arguments;
    let text = match arguments.rolling {
        true => runbook::render_rolling(*name, nodes, render, &command),
        false => runbook::try_render(*name, nodes, render, &command).map_err(RollingError::from),
    };
    terminal.print_text(&text.map_err(|error| {
        let rolling =
            format!("leave out --rolling, which is for {}", names(&services::rolling(), "and"));
        let (kind, hint) = match error {
            RollingError::Procedure(_) => (Kind::Usage, rolling.as_str()),
            RollingError::TooFewNodes(_) => {
                (Kind::Usage, "list every server with --nodes n1,n2,n3, or leave out --rolling")
            }
            _ => (Kind::Internal, "report this error"),
        };
        Failure::new(kind, error.to_string()).hint(hint)
    })?)
}

/// Runs one `part` for a script, as quietly as it can.
fn run_part(
    session: &Session,
    terminal: &Terminal,
    arguments: &Runbook,
    part: Part,
) -> Result<Exit> {
    let Runbook { settings, patience, .. } = arguments;
    let terminal = &terminal
        .with_flags(OutputArgs::default(), MessageArgs { quiet: true, ..MessageArgs::default() });
    let mut session = terminal.session(session.asked.clone());
    // The other parts expect a stopped server, or only look at the files.
    session.lock_timeout = patience.filter(|_| part == Part::Tidy).unwrap_or_default();
    if let Some(file) = &settings.layout {
        let wrong = |why| Failure::new(Kind::Usage, format!("LAYOUT is {file}: {why}"));
        session.redb.layout = layout_file::read(file).map_err(wrong)?.layout;
    }
    let settings = settings.of_node(arguments.keep.as_deref())?;
    session.locations = settings.locations();
    let terminal = &terminal.for_session(&session);
    // A script must not go on with half of an answer.
    let exit_of_output = Cell::new(Exit::Ok);
    let exit = job::run(&session, arguments.name, part, &settings, &|event| {
        exit_of_output.update(|worst| worst.more_serious(print_event(event, terminal)));
    })?;
    Ok(exit.more_serious(exit_of_output.get()))
}

/// Returns the exit code of an answer that could not be written.
fn print_event(event: Event<'_>, terminal: &Terminal) -> Exit {
    match event {
        Event::Output(line) => {
            return terminal.exit_after(write_out(&format!("{line}\n")), Exit::Ok);
        }
        Event::Line(line) => tell(&format!("{line}\n")),
        Event::Command(command) => tell(&format!("{}\n", printed(command))),
        Event::Refused(failure) => _ = terminal.print_failure(failure),
        Event::Migrated(session, job, answer) => {
            let terminal = &terminal.for_session(session);
            terminal
                .print(session, crate::commands::migrate::report(*answer, job, session, terminal));
        }
        Event::BackedUp(session, request, answer) => {
            let terminal = &terminal.for_session(session);
            terminal.print(
                session,
                crate::commands::backup::report(*answer, request, session, terminal),
            );
        }
        Event::Verified(session, request, answer) => {
            let terminal = &terminal.for_session(session);
            terminal.print(
                session,
                crate::commands::verify::listing::report(*answer, request, session, terminal),
            );
        }
        Event::PlannedRestore(session, request, answer) => {
            terminal.print(session, crate::commands::restore::report(*answer, request, terminal));
        }
    }
    Exit::Ok
}
