//! `migrate` without `--to`: checks that the default format applies, or says what to add.

use raftlog_store::servers::may_be_application;
use raftlog_store::{Format, Recognised};

use crate::failure::{Failure, Kind, Result};
use crate::migrate::Request;

/// Whether `source` is what the conversion of an application's log results in. The command that has
/// converted the node then still applies to it.
pub(super) fn is_converted(source: &Recognised) -> bool {
    source.format == Format::FastLog && may_be_application(source.format, source.server())
}

/// Checks that `format` is the default for this `source`.
pub fn check_source(format: Format, source: &Recognised) -> Result<()> {
    if Request::default_format(source) == Some(format) {
        return Ok(());
    }
    let reason = match source.server().filter(|server| server.is_known) {
        Some(server) => format!(" for a log of {}", server.name),
        None => format!(" for a source in the format {}", source.format),
    };
    Err(required(&reason))
}

/// The failure for a missing `--to`. The `reason` continues its message.
pub fn required(reason: &str) -> Box<Failure> {
    Failure::new(Kind::Usage, format!("--to <FORMAT> is required{reason}"))
}
