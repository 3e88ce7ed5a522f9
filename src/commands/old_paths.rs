//! Lets the path of a redb log name its node after a conversion has left a placeholder there.

use std::path::PathBuf;

use raftlog_jobs::session::Session;
use raftlog_jobs::source::{fastlog_behind, has_split_state, node_behind};
use raftlog_jobs::words;
use raftlog_store::open::app_files::is_same_place;

use crate::commands::Command;
use crate::line::flags::StoreArgs;
use crate::terminal::Terminal;
use crate::terminal::output::tell;

/// Replaces each placeholder among the nodes of `command` with the log that it stands for.
pub(super) fn follow(session: &Session, terminal: &Terminal, command: &mut Command) {
    // A backup may have the log in either format, and only the directory has a place for both.
    if let Command::Restore(given) = command
        && given.in_place
        && let Some(node) = node_behind(&session.fs, &given.dest)
    {
        given.dest = node;
    }
    // The old file had the state machine too, which a backup of the FastLog would lack.
    if let Command::Backup(given) = command
        && let Some(path) = given.data_dir.as_mut().or(given.path.as_mut())
        && has_split_state(&session.fs, path)
    {
        if let Some(node) = node_behind(&session.fs, path) {
            *path = node;
        }
        return;
    }
    let Some((paths, flags)) = nodes_of(command) else { return };
    let is_silent = flags.messages.quiet || flags.output.is_json();
    let typed: Vec<PathBuf> = paths.iter().map(|path| path.to_path_buf()).collect();
    for path in paths {
        let Some(fastlog) = fastlog_behind(&session.fs, path) else { continue };
        // A comparison of the old log with the new one must not succeed by reading the new one twice.
        if typed.iter().any(|other| is_same_place(session.fs.as_ref(), other, &fastlog)) {
            continue;
        }
        if !is_silent {
            let note = format!(
                "note: {} is a placeholder; using the FastLog {}\n",
                words::path(path),
                words::path(&fastlog)
            );
            tell(&terminal.err.folded(&note));
        }
        *path = fastlog;
    }
}

/// The arguments that name a node, and the shared flags.
fn nodes_of(command: &mut Command) -> Option<(Vec<&mut PathBuf>, &StoreArgs)> {
    Some(match command {
        Command::Inspect(given) => (vec![&mut given.path], &given.store),
        Command::Dump(given) => (vec![&mut given.path], &given.store),
        Command::Ls(given) => (vec![&mut given.source], &given.store),
        Command::Get(given) => (vec![&mut given.source], &given.store),
        Command::Verify(given) => (Vec::from_iter(&mut given.paths), &given.store),
        Command::Migrate(given) => (Vec::from_iter(&mut given.source), &given.store),
        Command::Rollback(given) => (vec![&mut given.node], &given.store),
        Command::Compact(given) => (vec![&mut given.source], &given.store),
        Command::Backup(given) => {
            (Vec::from_iter(given.data_dir.as_mut().or(given.path.as_mut())), &given.store)
        }
        Command::Diff(given) => (vec![&mut given.a, &mut given.b], &given.store),
        Command::Simulate(given) => (Vec::from_iter(&mut given.path), &given.store),
        Command::Summary(given) => (vec![&mut given.path], &given.store),
        Command::Compare(given) => (Vec::from_iter(&mut given.compare.nodes), &given.compare.store),
        Command::Recover(given) => (Vec::from_iter(&mut given.compare.nodes), &given.compare.store),
        Command::Repair(given) => (vec![&mut given.source], &given.store),
        Command::Rewind(given) => (vec![&mut given.node], &given.store),
        Command::Apply(given) => (vec![&mut given.node], &given.store),
        Command::Export(given) => (vec![&mut given.node], &given.store),
        Command::Discard(given) if given.to.is_none() => (vec![&mut given.node], &given.store),
        // `revert` and `discard --move-to` find the old files by the path that was changed.
        _ => return None,
    })
}
