//! The example that `migrate` suggests when `--to` is missing and has no default.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftlog_store::open::{Opener, recognise};
use raftlog_store::raft_fastlog::{PRECAUTIONS, RISKS};
use raftlog_store::{Format, Found, OpenOptions, Recognised, unwatched};
use raftlog_vfs::Fs;
use raftlog_vfs::os::{OsClock, OsFs};

fn store_at(source: &Path) -> Option<Recognised> {
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let options = &OpenOptions { lock_timeout: Duration::ZERO, ..OpenOptions::default() };
    let Ok(Found::Store(mut found)) = recognise(&fs, source, options) else {
        return None;
    };
    // Some servers are known only by the commands in their log.
    let is_nameless = found.server().is_some_and(|it| !it.is_known);
    let opener = Opener { fs: &fs, clock: &OsClock, options, with_archive: false };
    if is_nameless && let Ok(opened) = opener.open(source, &mut unwatched) {
        *found = opened.description;
    }
    Some(*found)
}

/// One of the `writable` formats for `source`, if possible another one that its server opens, and
/// what the operator must know before copying the example.
pub fn example_for(source: &Path, writable: &[String]) -> (Format, Vec<String>) {
    let any_format = format!("--to accepts {}; for example:", writable.join(", "));
    let Some(found) = store_at(source) else { return (Format::FastLog, vec![any_format]) };
    let server = found.server().filter(|it| it.is_known && it.store(found.format).is_some());
    let stores = server.map(|it| it.log.stores).unwrap_or_default();
    let is_writable = |format: &Format| writable.iter().any(|name| name == format.as_str());
    let opened = stores.iter().map(|store| store.format).filter(is_writable);
    let usual = if found.format == Format::FastLog { Format::Redb } else { Format::FastLog };
    let format = opened.min_by_key(|format| *format == found.format).unwrap_or(usual);
    let users = stores.iter().map(|it| format!("{} is used {}", it.format, it.opened));
    let risks = RISKS.iter().chain(PRECAUTIONS).filter(|_| format == Format::RaftFastlog);
    let mut notes: Vec<String> = users.chain(risks.map(|&risk| risk.to_owned())).collect();
    notes.push(if (found.format, format) == (Format::FastLog, Format::Redb) {
        "the log is already a FastLog, and needs no conversion. Only for the rollback to redb:"
            .to_owned()
    } else {
        any_format
    });
    (format, notes)
}
