//! `runbook`: prints a cluster procedure as a script or a playbook. The printed scripts call this
//! command again, with `--in-use` and `--strays` to check a node's logs, and with `--placeholder`.

use std::path::Path;

use crate::cli::advice;
use crate::cli::arguments::Runbook;
use crate::cli::failure::{Failure, Kind, Result};
use crate::cli::flags::{MessageArgs, StoreArgs};
use crate::cli::session::Session;
use crate::report::Exit;
use crate::runbook::strays::{self, Places, Verdict};
use crate::runbook::{self, Render, first_duplicate_name as first_duplicate};
use crate::store::OpenOptions;
use crate::store::redb::placeholder;

pub fn run(session: &Session, arguments: &Runbook) -> Result<Exit> {
    if let Some(log) = &arguments.in_use {
        return Ok(match strays::process_using_log(session.fs.as_ref(), log) {
            Ok(None) => Exit::Ok,
            Ok(Some(_)) => Exit::Locked,
            Err(_) => Exit::Io,
        });
    }
    if let [log, new_log, kept] = arguments.strays.as_slice() {
        return list_strays(session, arguments, Places { log, new_log, kept });
    }
    if let [log, new_log] = arguments.placeholder.as_slice() {
        let replace_partial = true;
        return match placeholder::create(session.target(log, replace_partial)?, new_log) {
            Ok(()) => Ok(Exit::Ok),
            Err(error) => Err(advice::for_store(error, &session.context(log))),
        };
    }
    let render = arguments.render.unwrap_or(Render::Sh);
    if let Some(name) = first_duplicate(&arguments.nodes) {
        let failure = Failure::new(Kind::Usage, format!("{name} is named twice"));
        return Err(failure.hint("give each node only once"));
    }
    if render == Render::Inventory && arguments.nodes.is_empty() {
        let failure = Failure::new(Kind::Usage, "an inventory needs host names");
        return Err(failure.hint("--nodes n1,n2,n3"));
    }
    let command = session.context("".as_ref()).without("--render");
    session.print_text(&runbook::render(arguments.name, &arguments.nodes, render, &command))
}

/// Prints the strays: logs and snapshots that are in a node's directory but do not belong to the
/// node. The calling script expects one path per line.
fn list_strays(session: &Session, arguments: &Runbook, places: Places<'_>) -> Result<Exit> {
    let session = session.with_flags(&StoreArgs {
        lock_timeout: arguments.patience.unwrap_or_default(),
        messages: MessageArgs { quiet: true, ..MessageArgs::default() },
        ..StoreArgs::default()
    });
    let mut open = |path: &Path| session.open(path, &OpenOptions::default());
    let keep = arguments.keep.as_deref();
    let found = strays::strays(session.fs.as_ref(), arguments.name, places, keep, &mut open);
    match found {
        Ok(Verdict::Strays(paths)) => {
            let lines: String = paths.iter().map(|path| format!("{}\n", path.display())).collect();
            session.print_text(&lines)
        }
        Ok(Verdict::Undecided { what, sides, names }) => {
            let mut failure = Failure::new(Kind::Refused, what);
            failure.seen = sides;
            let keep: Vec<String> = names.iter().map(|name| format!("KEEP={name}")).collect();
            Err(failure.hint(format!(
                "say which log to keep: {}. Data that is only in the other log will be lost",
                keep.join(" or ")
            )))
        }
        Err(error) => Err(advice::for_store(error, &session.context(places.log))),
    }
}
