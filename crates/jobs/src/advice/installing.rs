//! The `apply` command for a result that is installed later. It works from any directory.

use std::path::Path;
use std::sync::Arc;

use raftlog_fastlog::paths::absolute;
use raftlog_model::Verb;
use raftlog_model::change::Losses;
use raftlog_model::event::Unobserved;
use raftlog_store::redb::described::LogLayout;
use raftlog_store::servers::usual_place_of_log;
use raftlog_store::{OpenOptions, Recognised, RedbSchema};
use raftlog_vfs::Fs;
use raftlog_vfs::graft::Graft;
use raftlog_vfs::os::OsFs;

use crate::advice::{Flag, Invocation, Locations, Step, Value, flags_of_schema};
use crate::change::{Fingerprint, Installation, Node};

/// The command that installs a result in `node`, without the flags that locate the node, and without
/// consent to a loss.
pub fn apply_command(
    installation: &Installation,
    node: &Path,
    fingerprint: Fingerprint,
) -> Invocation {
    let whole = |path: &Path| Value::Path(std::path::absolute(path).unwrap_or(path.to_owned()));
    let also = installation
        .also
        .iter()
        .map(|(new, at)| Flag { values: vec![whole(new), whole(at)], ..Flag::switch("also") });
    Invocation::new(Verb::Apply)
        .argument(whole(&installation.result))
        .argument(whole(node))
        .flag("expect", fingerprint.to_string())
        .flag_for_each("at", installation.at.as_deref().map(whole))
        .flags(also)
        .flag_for_each("set-aside", installation.set_aside.iter().map(|path| whole(path)))
}

/// The flags that locate a node from any directory.
pub fn flags_from_anywhere(locations: &Locations, schema: &RedbSchema) -> Vec<Flag> {
    let mut flags = Vec::from_iter(locations.wal_dirs().map(|dir| wal_dir_flag(dir)));
    match LogLayout::file_in(schema) {
        Some(file) => {
            flags.push(Flag::new("redb-layout", absolute(&OsFs, file.as_ref())));
            flags.extend(flags_of_schema(&schema.without_schema()));
        }
        None => flags.extend(flags_of_schema(schema)),
    }
    flags
}

fn wal_dir_flag(dir: &Path) -> Flag {
    Flag::new("wal-dir", absolute(&OsFs, dir))
}

/// The command that installs in `node` a `result` that another program is yet to write. `None` if the node
/// cannot be read.
pub(super) fn command_to_apply_later(
    result: &Path,
    node: &Path,
    losses: Losses,
    locations: &Locations,
) -> Option<Invocation> {
    let mut fs: Arc<dyn Fs> = Arc::new(OsFs);
    let wal_dir = locations.wal_dir_of(node).zip(usual_place_of_log(&OsFs, node));
    if let Some((dir, place)) = &wal_dir
        && let Ok(graft) = Graft::new(Arc::clone(&fs), place, dir)
    {
        fs = Arc::new(graft);
    }
    let found = Node::at(&fs, node, &OpenOptions::default()).ok()?;
    let fingerprint = Fingerprint::of(&found, None, losses, &mut Unobserved).ok()?;
    let apply = apply_command(&Installation::of(result), node, fingerprint);
    Some(apply.flags(wal_dir.map(|(dir, _)| wal_dir_flag(dir))).flags(locations.redb_flags()))
}

/// The step that moves a misplaced log to the path at which its server expects it.
pub fn step_to_move_back(own: &Recognised, locations: &Locations) -> Option<Step> {
    own.move_back.as_ref()?;
    let say = "if the log was only moved, move it back to where the server expects it";
    Some(Step::both(say, locations.command(Verb::Repair, &own.path).switch("in-place")))
}
