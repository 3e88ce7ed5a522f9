//! Gives a command its session and its terminal, and runs it.

use std::path::PathBuf;

use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::Result;
use raftlog_jobs::session::Session;

use crate::commands::{
    Command, apply, backup, bench, compact, compare, completions, diff, discard, dump, explain,
    export, formats, get, inspect, ls, man, migrate, recover, repair, restore, revert, rewind,
    rollback, runbook, schema, simulate, summary, verify,
};
use crate::line::flags::{LiveArgs, MessageArgs, OutputArgs, StoreArgs};
use crate::terminal::Terminal;

/// The flags and arguments that commands have in common. A command that lacks one has its default.
#[derive(Default)]
pub(super) struct Shared {
    pub store: StoreArgs,
    /// The nodes that it reads, in the order of their `--wal-dir`.
    pub nodes: Vec<PathBuf>,
    live: LiveArgs,
}

impl Shared {
    pub fn of(command: &Command, session: &Session) -> Result<Shared> {
        let stopped = LiveArgs::default();
        let (store, nodes, live) = match command {
            Command::Inspect(given) => (&given.store, vec![&given.path], given.live),
            Command::Dump(given) => (&given.store, vec![&given.path], given.live),
            Command::Ls(given) => (&given.store, vec![&given.source], given.live),
            Command::Get(given) => (&given.store, vec![&given.source], given.live),
            Command::Verify(given) => (&given.store, Vec::from_iter(&given.paths), given.live),
            Command::Migrate(given) => (&given.store, Vec::from_iter(&given.source), given.live),
            Command::Rollback(given) => (&given.store, vec![&given.node], given.live),
            Command::Compact(given) => (&given.store, vec![&given.source], given.live),
            Command::Backup(given) => (&given.store, vec![given.paths(session)?.0], given.live),
            Command::Restore(given) => (&given.store, vec![&given.dest], stopped),
            Command::Diff(given) => (&given.store, vec![&given.a, &given.b], given.live),
            Command::Simulate(given) => (&given.store, Vec::from_iter(&given.path), given.live),
            Command::Summary(given) => (&given.store, vec![&given.path], given.live),
            Command::Compare(given) => {
                (&given.compare.store, Vec::from_iter(&given.compare.nodes), given.live)
            }
            Command::Recover(given) => {
                (&given.compare.store, Vec::from_iter(&given.compare.nodes), stopped)
            }
            Command::Repair(given) => (&given.store, vec![&given.source], given.live),
            Command::Rewind(given) => (&given.store, vec![&given.node], given.live),
            Command::Apply(given) => (&given.store, vec![&given.node], stopped),
            Command::Revert(given) => (&given.store, vec![&given.node], stopped),
            Command::Discard(given) => (&given.store, vec![&given.node], stopped),
            Command::Export(given) => (&given.store, vec![&given.node], given.live),
            Command::Bench(given) => return Ok(Shared::of_output(given.output, given.messages)),
            Command::Formats { output, messages } => {
                return Ok(Shared::of_output(*output, *messages));
            }
            Command::Man { messages, .. } => {
                return Ok(Shared::of_output(OutputArgs::default(), *messages));
            }
            Command::Runbook(_)
            | Command::Explain { .. }
            | Command::Schema { .. }
            | Command::Completions { .. } => {
                return Ok(Shared::default());
            }
        };
        Ok(Shared { store: store.clone(), nodes: nodes.into_iter().cloned().collect(), live })
    }

    fn of_output(output: OutputArgs, messages: MessageArgs) -> Shared {
        Shared {
            store: StoreArgs { output, messages, ..StoreArgs::default() },
            ..Shared::default()
        }
    }

    /// The session of the command that `begun` was made for.
    fn session(&self, command: &Command, begun: &Session, terminal: &Terminal) -> Result<Session> {
        let mut session = terminal.session(begun.asked.clone());
        session.named_nodes.clone_from(&begun.named_nodes);
        session.redb = self.store.redb.schema();
        session.lock_timeout = self.store.lock_timeout;
        session.is_live = self.live.live;
        session.pause = self.live.pause;
        // Its node may not have a folder for the log yet, so the job sees to `--wal-dir` itself.
        if matches!(command, Command::Restore(_)) {
            return Ok(session);
        }
        session.for_nodes(&self.nodes, &self.store.wal_dir)
    }
}

pub(super) fn run(
    command: &Command,
    shared: &Shared,
    begun: &Session,
    terminal: &Terminal,
) -> Result<Exit> {
    let terminal = &terminal.with_flags(shared.store.output, shared.store.messages);
    let session = &shared.session(command, begun, terminal)?;
    match command {
        Command::Inspect(given) => inspect::run(session, terminal, given),
        Command::Dump(given) => dump::run(session, terminal, given),
        Command::Ls(given) => ls::run(session, terminal, given),
        Command::Get(given) => get::run(session, terminal, given),
        Command::Verify(given) => verify::run(session, terminal, given),
        Command::Migrate(given) => migrate::run(session, terminal, given),
        Command::Rollback(given) => rollback::run(session, terminal, given),
        Command::Compact(given) => compact::run(session, terminal, given),
        Command::Backup(given) => backup::run(session, terminal, given),
        Command::Restore(given) => restore::run(session, terminal, given),
        Command::Diff(given) => diff::run(session, terminal, given),
        Command::Simulate(given) => simulate::run(session, terminal, given),
        Command::Summary(given) => summary::run(session, terminal, given),
        Command::Compare(given) => compare::run(session, terminal, given),
        Command::Recover(given) => recover::run(session, terminal, given),
        Command::Repair(given) => repair::run(session, terminal, given),
        Command::Rewind(given) => rewind::run(session, terminal, given),
        Command::Apply(given) => apply::run(session, terminal, given),
        Command::Revert(given) => revert::run(session, terminal, given),
        Command::Discard(given) => discard::run(session, terminal, given),
        Command::Export(given) => export::run(session, terminal, given),
        Command::Runbook(given) => runbook::run(session, terminal, given),
        Command::Bench(given) => bench::run(session, terminal, given),
        Command::Formats { .. } => formats::run(session, terminal),
        Command::Explain { topic, .. } => explain::run(terminal, topic),
        Command::Schema { name, .. } => schema::run(terminal, name),
        Command::Completions { shell, .. } => completions::run(terminal, *shell),
        Command::Man { dir, .. } => man::run(session, terminal, dir),
    }
}
