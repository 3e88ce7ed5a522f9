//! The remedies that only dqlite's directory needs.

use std::path::{Path, PathBuf};

use crate::formats::dqlite::directory::name_of;
use crate::formats::dqlite::format::METADATA_FILES;
use crate::formats::dqlite::yaml::INFO;
use raftlog_model::Term;
use raftlog_model::change::{Action, Losses};
use raftlog_model::remedy::{Loss, Procedure, Remedy};

/// Moves the segments and snapshots among the `files` of `dir` away. The leader then fills the node
/// again. `metadata` is term and vote, if it needs a new metadata file: without one, the first node
/// founds a new cluster.
pub(crate) fn refill<'f>(
    dir: &Path,
    files: impl IntoIterator<Item = &'f PathBuf>,
    metadata: Option<(Term, u64)>,
) -> Remedy {
    let of_log = files.into_iter().filter(|file| name_of(file).is_some());
    let mut actions: Vec<Action> = of_log.cloned().map(Action::SetAside).collect();
    if let Some((term, vote)) = metadata {
        // The file begins with its version and a counter.
        let bytes = [1, 1, term.0, vote].into_iter().flat_map(u64::to_le_bytes).collect();
        let [file, other] = METADATA_FILES.map(|name| dir.join(name));
        actions.extend([Action::Write { file, bytes }, Action::SetAside(other)]);
    }
    let away =
        "If the other nodes have a leader, move the segments and snapshots out of the directory";
    let start = "After moving the segments and snapshots, start the node: it receives all data \
        from the leader again";
    let otherwise = "If the other nodes have no leader, leave the files in place: `raftlog \
        repair` saves the entries that can be verified";
    Procedure::new("refill", Loss::OwnCopy)
        .ending(format!(". {away}. {start}. {otherwise}"))
        .say(
            "Resynchronizing from the leader removes all entries from this node; its term, vote \
            and YAML files are kept",
        )
        .change(away, actions)
        .say(start)
        .say(otherwise)
        // A rewritten metadata file has the best term and vote that were found, which may not be the newest.
        .giving_up(if metadata.is_some() { Losses::ALL } else { Losses::ENTRIES })
        .local()
        .into()
}

/// Writes `info.yaml` or `cluster.yaml` anew.
pub(crate) fn write_yaml(file: &Path) -> Remedy {
    let what = match file.ends_with(INFO) {
        true => "`ID: NUMBER`, `Address: HOST:PORT` and `Role: 0` of this node",
        false => "`- ID: NUMBER`, `  Address: HOST:PORT` and `  Role: 0` of each member",
    };
    let write = format!("Recreate {} with the lines {what}", file.display());
    let sentences = [write.as_str(), "`raftlog inspect` shows the members"];
    let procedure = Procedure::sentences("write-yaml", Loss::Nothing, sentences);
    procedure.local().into()
}
