//! `migrate` without `--to`: checks that the default format applies, or says what to add.

use std::path::Path;

use crate::commands::arguments::guess;
use crate::commands::migrate::{Migrate, open_options};
use crate::migrate::Request;
use crate::store::open::recognise;
use crate::store::{Found, Recognised};
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::session::Session;

/// Checks what is known before the source is opened, so that a missing flag is reported even if the
/// server holds a lock on its log.
pub(super) fn check_arguments(session: &Session, arguments: &Migrate) -> Result<()> {
    if arguments.to.is_some() {
        return Ok(());
    }
    if !arguments.group_of.is_empty() {
        return Err(required(session, " with --group-of"));
    }
    let Some(source) = &arguments.source else { return Ok(()) };
    if let Ok(Found::Store(found)) =
        recognise(&session.fs, source, &open_options(session, arguments))
    {
        let may_be_repeated = arguments.in_place && found.format == arguments.format();
        if !may_be_repeated {
            check_source(session, arguments, &found)?;
        }
    }
    // `migrate raft.redb boltdb` and `migrate raft.redb new.redb` do not ask for a FastLog.
    if let Some(named) = arguments.target.as_deref().and_then(guess::format_in_name)
        && named != arguments.format()
    {
        return Err(required(session, &format!(", because the name of DST suggests {named}")));
    }
    Ok(())
}

pub(super) fn check_source(
    session: &Session,
    arguments: &Migrate,
    source: &Recognised,
) -> Result<()> {
    if arguments.to.is_some() || Request::default_format(source) == Some(arguments.format()) {
        return Ok(());
    }
    let reason = match source.server().filter(|server| server.is_known) {
        Some(server) => format!(" for a log of {}", server.name),
        None => format!(" for a source in the format {}", source.format),
    };
    Err(required(session, &reason))
}

fn required(session: &Session, reason: &str) -> Box<Failure> {
    let typed = session.context(Path::new("")).arguments;
    Failure::new(Kind::Usage, format!("--to <FORMAT> is required{reason}"))
        .hints(guess::hints_for_missing_format(&typed))
}
