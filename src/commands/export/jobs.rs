//! Prints the jobs of a node as the JSON array that its server restores.

use crate::commands::export::{Export, entries};
use crate::export::{Error, export};
use crate::model::LogIndex;
use crate::store::OpenOptions;
use crate::ui::errors;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::layout_file::decoding;
use crate::ui::location;
use crate::ui::quote::new_path;
use crate::ui::remedy::beside;
use crate::ui::report::output::tell;
use crate::ui::report::{Exit, document, words};
use crate::ui::session::{Session, write_out};
use crate::ui::step::Step;

pub(super) fn run(session: &Session, arguments: &Export) -> Result<Exit> {
    let (path, before) = (&arguments.node, arguments.moment.before.map(LogIndex));
    let reached = session.reach(path, &session.open_options())?;
    let is_locked = |error: &Error| matches!(error, Error::Open(error) if error.is_locked());
    let exported = session.retry_while_locked(is_locked, |lock_timeout| {
        let options = decoding(OpenOptions { lock_timeout, ..session.open_options() });
        export(
            &reached.session.fs,
            &session.clock,
            &reached.path,
            &options,
            before,
            &mut session.watch(),
        )
    });
    let exported = exported.map_err(|error| {
        let new = new_path(&beside(path), ".earlier");
        let rewind =
            |more| location::command("rewind", path, &format!(" --before {more} --out {new}"));
        let message = format!("{}: {error}", words::path(path));
        match error {
            Error::Open(error) => errors::for_store(error, &session.context(path)),
            Error::TooLate { .. } => {
                Failure::new(Kind::Refused, message).hint("leave out --before")
            }
            Error::TooEarly { before, .. } => Failure::new(Kind::Refused, message)
                .command(rewind(format!("{before} --base BACKUP"))),
            error => {
                let can_rewind =
                    matches!(error, Error::OtherServer(Some(it)) if it.operation.undo.is_some());
                let copy = before.filter(|_| can_rewind).map(|before| {
                    let say =
                        "to see the earlier state, start the server on a rewound copy of the node";
                    Step::both(say, rewind(before.to_string()))
                });
                Failure::new(Kind::Unsupported, message).hints(copy).hints([entries(
                    session,
                    arguments,
                    "--payload auto --output json",
                )])
            }
        }
    })?;
    if arguments.is_for_keys() {
        let message = format!(
            "{}: jobs are always exported all together as JSON, and only --before can select an \
             earlier state",
            words::path(path)
        );
        return Err(Failure::new(Kind::Unsupported, message)
            .command(session.context(path).on_path("export")));
    }
    let written = write_out(&document(&exported.jobs));
    let count = words::count(exported.jobs.len() as u64, "job", "jobs");
    let mut text = format!("{count} after entry {}\n", exported.last_index);
    if exported.doubts.is_empty() {
        tell(if session.flags.messages.quiet { "" } else { &text });
        return Ok(session.exit_after(written, Exit::Ok));
    }
    text.push_str("PARTIAL: jobs may be missing, outdated, or deleted since\n");
    text.extend(
        exported.doubts.iter().map(|it| format!("  {}\n", words::escaped_except_backslashes(it))),
    );
    tell(&session.err.folded(&text));
    Ok(session.exit_after(written, Exit::Partial))
}
