//! `migrate` without `--to`: checks that the default format applies, or says what to add.

use std::path::Path;

use crate::commands::arguments::guess;
use crate::migrate::Request;
use crate::store::servers::may_be_application;
use crate::store::{Format, Recognised};
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::session::Session;

/// Whether `source` is what the conversion of an application's log results in. The command that has
/// converted the node then still applies to it.
pub(super) fn is_converted(source: &Recognised) -> bool {
    source.format == Format::FastLog && may_be_application(source.format, source.server())
}

/// Checks that `format` is the default for this `source`.
pub(super) fn check_source(session: &Session, format: Format, source: &Recognised) -> Result<()> {
    if Request::default_format(source) == Some(format) {
        return Ok(());
    }
    let reason = match source.server().filter(|server| server.is_known) {
        Some(server) => format!(" for a log of {}", server.name),
        None => format!(" for a source in the format {}", source.format),
    };
    Err(required(session, &reason))
}

pub(super) fn required(session: &Session, reason: &str) -> Box<Failure> {
    let typed = session.context(Path::new("")).line.words_as_typed();
    Failure::new(Kind::Usage, format!("--to <FORMAT> is required{reason}"))
        .hints(guess::hints_for_missing_format(&typed))
}
