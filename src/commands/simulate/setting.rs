//! What `simulate` learns about the operator's own server and disk.

use std::path::Path;
use std::sync::Arc;

use raftlog_fastlog as fastlog;
use raftlog_jobs::advice::{Invocation, flags_of_schema};
use raftlog_jobs::failure::{Failure, Kind, Result, for_io};
use raftlog_jobs::session::Session;
use raftlog_jobs::words;
use raftlog_model::{GroupId, Verb};
use raftlog_simulate::{DiskModel, Engine, Mode, Options, SpeedTest};
use raftlog_store::servers::{Owner, owner_of_requests};
use raftlog_store::{Format, OpenStore};
use raftlog_vfs::os::OsClock;

use super::Simulate;
use crate::commands::simulate::report::{Measured, Setting};
use crate::terminal::Terminal;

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
pub fn raft_fastlog_command(
    session: &Session,
    arguments: &Simulate,
    options: &Options,
) -> Option<Invocation> {
    if options.engine == Engine::RaftFastlog {
        return None;
    }
    let mut command = Invocation::new(Verb::Simulate);
    if let Some(path) = &arguments.path {
        command = command.argument(path).flags(flags_of_schema(&session.redb));
    }
    let command = command
        .switch_if(arguments.live.live, "live")
        .flag("engine", "raft-fastlog")
        .flag_for_each(
            "durability",
            arguments.levels().iter().map(|level| level.as_i8().to_string()),
        )
        .flag_for_each("cluster", arguments.cluster.map(|nodes| nodes.to_string()))
        .flag_for_each("rate", arguments.rate.map(|rate| rate.to_string()));
    Some(match arguments.disk {
        Some(disk) if disk == DiskModel::default() => command,
        Some(disk) => command.flag("disk", disk.to_string()),
        None => command.flag("disk", "measured").flag("dir", disk_dir(arguments)),
    })
}

/// Where `--disk measured` writes. The store's own directory is no default: it is only read.
pub fn disk_dir(arguments: &Simulate) -> &Path {
    arguments.dir.as_deref().unwrap_or(Path::new("."))
}

/// Runs `modes` on the disk of [`disk_dir`].
pub fn measure(
    session: &Session,
    terminal: &Terminal,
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
        if let Some(exit) = terminal.interruption.exit() {
            return Err(Failure::cancelled(Some(exit)));
        }
        let speed = test.entries_per_s(options.engine, mode, dir).map_err(|error| match error {
            fastlog::Error::Io(cause) | fastlog::Error::Poisoned { cause, .. } => {
                for_io(&cause, &session.context(dir))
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
