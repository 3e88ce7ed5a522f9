//! What `simulate` learns about the operator's own server and disk.

use std::path::Path;
use std::sync::Arc;

use super::Simulate;
use crate::fastlog;
use crate::model::GroupId;
use crate::simulate::{DiskModel, Engine, Mode, Options, SpeedTest};
use crate::store::servers::{Owner, owner_of_requests};
use crate::store::{Format, OpenStore};
use crate::ui::errors;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::quote::quoted_path;
use crate::ui::report::simulation::{Measured, Setting};
use crate::ui::report::words;
use crate::ui::session::Session;
use crate::vfs::os::OsClock;

/// The server that wrote the log. Commands alone count only in a format that this server opens.
fn server_of(opened: &OpenStore) -> Option<Owner> {
    let by_commands = || {
        let server = owner_of_requests(opened.store.as_ref(), &GroupId::Unnamed);
        server.filter(|server| server.store(opened.description.format).is_some())
    };
    opened.description.server().filter(|server| server.is_known).or_else(by_commands)
}

/// If the log's server cannot use `engine`: its name, and a note on the engines that it can use.
pub fn other_server(opened: &OpenStore, engine: Engine) -> Option<(&'static str, String)> {
    let simulated = match engine {
        Engine::Fastlog => Format::FastLog,
        Engine::RaftFastlog => Format::RaftFastlog,
    };
    let own = opened.description.format;
    let server =
        server_of(opened).filter(|it| own != simulated && it.store(simulated).is_none())?;
    let mut lines = vec![format!(
        "{} cannot use {simulated}, so the table does not apply to this {own} log",
        server.name
    )];
    lines.extend(server.log.stores.iter().map(|it| format!("{} is used {}", it.format, it.opened)));
    Some((server.name, lines.join("\n")))
}

/// The note for a log that would have to move to raft-fastlog, if that is the `engine`.
pub fn note_on_move(opened: &OpenStore, engine: Engine) -> Option<String> {
    let (own, new) = (opened.description.format, Format::RaftFastlog);
    if engine != Engine::RaftFastlog || own == new {
        return None;
    }
    let needs = server_of(opened)
        .and_then(|server| Some(format!(", which is used only {}", server.store(new)?.opened)));
    let needs = needs.unwrap_or_default();
    Some(format!("this log is {own}, so the table applies only after a conversion to {new}{needs}"))
}

pub fn can_use_raft_fastlog(opened: &OpenStore) -> bool {
    opened.description.format == Format::RaftFastlog
        || server_of(opened).is_some_and(|server| server.store(Format::RaftFastlog).is_some())
}

/// Which server uses raft-fastlog, and with which settings, if the log's server can.
pub fn raft_fastlog_users(opened: &OpenStore) -> Option<&'static str> {
    Some(server_of(opened)?.store(Format::RaftFastlog)?.opened)
}

/// The command that simulates raft-fastlog with the same log, levels and disk, unless this one does.
pub fn raft_fastlog_command(arguments: &Simulate, options: &Options) -> Option<String> {
    let mut words = vec!["raftlog simulate".to_owned()];
    words.extend(arguments.path.as_ref().and(options.source.clone()));
    words.extend(arguments.live.live.then(|| "--live".to_owned()));
    words.push("--engine raft-fastlog".to_owned());
    words.extend(arguments.levels().iter().map(|level| format!("--durability {}", level.as_i8())));
    words.extend(arguments.cluster.map(|nodes| format!("--cluster {nodes}")));
    words.extend(arguments.rate.map(|rate| format!("--rate {rate}")));
    match arguments.disk {
        Some(disk) if disk == DiskModel::default() => {}
        Some(disk) => words.push(format!("--disk {disk}")),
        None => words.push(format!("--disk measured --dir {}", quoted_path(disk_dir(arguments)))),
    }
    (options.engine != Engine::RaftFastlog).then(|| words.join(" "))
}

/// Where `--disk measured` writes. The store's own directory is no default: it is only read.
pub fn disk_dir(arguments: &Simulate) -> &Path {
    arguments.dir.as_deref().unwrap_or(Path::new("."))
}

/// Runs `modes` on the disk of [`disk_dir`].
pub fn measure(
    session: &Session,
    arguments: &Simulate,
    options: &Options,
    modes: &[Mode],
    setting: &Setting,
) -> Result<Measured> {
    let dir = disk_dir(arguments);
    let fs = Arc::clone(&session.fs);
    let test = SpeedTest::new(fs, Arc::new(OsClock), setting.payload_bytes());
    let mut entries_per_s = Vec::new();
    for mode in modes {
        if let Some(exit) = session.interruption.exit() {
            return Err(Failure::cancelled(Some(exit)));
        }
        let speed = test.entries_per_s(options.engine, mode, dir).map_err(|error| match error {
            fastlog::Error::Io(cause) | fastlog::Error::Poisoned { cause, .. } => {
                errors::for_io(&cause, &session.context(dir))
            }
            other => Failure::new(Kind::Io, format!("cannot measure in {}", words::path(dir)))
                .cause(other)
                .hint("choose another directory with --dir"),
        })?;
        entries_per_s.push((*mode, speed));
    }
    let dir = session.fs.canonicalize(dir).unwrap_or_else(|_| dir.to_owned());
    let device = |path: &Path| session.fs.metadata(path).ok().map(|found| found.identity.0);
    let is_log_elsewhere = arguments.path.as_ref().is_some_and(|log| device(log) != device(&dir));
    Ok(Measured { dir: words::path(&dir), is_log_elsewhere, entries_per_s })
}
