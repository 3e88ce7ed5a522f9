//! `runbook`: prints a cluster procedure as a script or a playbook. The printed scripts call this
//! command again with `--part`, for the work on a node's files.

mod changes;
mod checks;
mod commands;
mod parts;

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use crate::runbook::strays;
use crate::runbook::{self, Render, RollingError, first_duplicate_name as first_duplicate};
use crate::store::redb::placeholder;
use crate::store::servers::{names, services};
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::flags::{MessageArgs, StoreArgs, *};
use crate::ui::report::Exit;
use crate::ui::report::output::{is_stdout_discarded, tell};
use crate::ui::session::Session;
use crate::ui::{errors, layout_file};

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
    pub settings: parts::Settings,
    #[command(flatten)]
    pub messages: MessageArgs,
}

pub fn run(session: &Session, arguments: &Runbook) -> Result<Exit> {
    let Runbook { settings, plan_for, .. } = arguments;
    if let Some(part) = settings.part {
        let session = for_script(session, arguments)?;
        let session = session.with_fs(crate::store::with_strict_reads(&session.fs));
        return parts::run(&session, (arguments.name, part), settings, arguments.keep.as_deref());
    }
    if let Some(backups) = settings.backups.as_ref().filter(|_| !plan_for.is_empty()) {
        arguments.name.notes().iter().for_each(|note| tell(&format!("note: {note}\n")));
        return Ok(checks::check_room(session, backups, plan_for));
    }
    if let Some(log) = &arguments.moved_to {
        let moved = runbook::fastlog_of(&session.fs, log);
        return session
            .print_text(&moved.map(|it| format!("{}\n", it.display())).unwrap_or_default());
    }
    if let Some(log) = &arguments.in_use {
        // Only the scripts of 0.3.0 discard this output. Without an answer, they fail in their step `plan`,
        // and not after they have stopped every server.
        if is_stdout_discarded() {
            return Ok(Exit::Usage);
        }
        return Ok(match strays::process_using_log(session.fs.as_ref(), log) {
            Ok(None) => Exit::Ok,
            Ok(Some(_)) => Exit::Locked,
            Err(_) => Exit::Io,
        });
    }
    if let [log, new_log] = arguments.placeholder.as_slice() {
        let replace_partial = true;
        return match placeholder::create(session.target(log, replace_partial)?, new_log) {
            Ok(()) => Ok(Exit::Ok),
            Err(error) => Err(errors::for_store(error, &session.context(log))),
        };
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
    let command = session.context("".as_ref()).without(&["render"]).command_line();
    let Runbook { name, nodes, .. } = arguments;
    let text = match arguments.rolling {
        true => runbook::render_rolling(*name, nodes, render, &command),
        false => runbook::try_render(*name, nodes, render, &command).map_err(RollingError::from),
    };
    session.print_text(&text.map_err(|error| {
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

/// The session for the calls of a script.
fn for_script(session: &Session, arguments: &Runbook) -> Result<Session> {
    let Runbook { settings, patience, .. } = arguments;
    // The other parts expect a stopped server, or only look at the files.
    let waits = settings.part == Some(parts::Part::Tidy);
    let mut flags = StoreArgs {
        lock_timeout: patience.filter(|_| waits).unwrap_or_default(),
        messages: MessageArgs { quiet: true, ..MessageArgs::default() },
        ..StoreArgs::default()
    };
    if let Some(file) = &settings.layout {
        let wrong = |why| Failure::new(Kind::Usage, format!("LAYOUT is {file}: {why}"));
        flags.redb.redb_layout = Some(layout_file::read(file).map_err(wrong)?);
    }
    Ok(session.with_flags(&flags))
}

/// The refusal to choose between the logs with these `names`.
fn undecided(what: String, sides: Vec<String>, names: &[String]) -> Box<Failure> {
    let mut failure = Failure::new(Kind::Refused, what);
    failure.seen = sides;
    let keep: Vec<String> = names.iter().map(|name| format!("KEEP={name}")).collect();
    failure.hint(format!(
        "specify which log to keep: {}. Data that is only in the other log will be lost",
        keep.join(" or ")
    ))
}
