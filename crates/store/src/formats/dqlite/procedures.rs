//! The remedies that only dqlite's directory needs.

use std::path::Path;

use crate::formats::dqlite::yaml::INFO;
use crate::io::shell::quoted_path;
use raftlog_model::Term;
use raftlog_model::remedy::{Loss, Procedure, Remedy, Word};

/// Moves the segments and snapshots away. The leader then fills the node again. `metadata` is term and
/// vote, if it needs a new metadata file: without one, the first node founds a new cluster.
pub(crate) fn refill(dir: &Path, metadata: Option<(Term, u64)>) -> Remedy {
    let released = Remedy::Refill { dir: dir.to_owned(), metadata };
    let dir = quoted_path(dir);
    let old = if metadata.is_some() { " -o -name 'metadata[12]'" } else { "" };
    let names = format!(
        r"\( -name '[0-9]*-[0-9]*' -o -name 'open-*' -o -name 'snapshot-*' -o -name 'corrupt-*'{old} \)"
    );
    let mut command = vec![
        Word::shell("mkdir -p "),
        Word::Aside,
        Word::Shell(format!(" && find {dir}/ -maxdepth 1 {names} -exec mv -t ")),
        Word::Aside,
        Word::shell(" {} +"),
    ];
    if let Some((term, vote)) = metadata {
        // The file begins with its version and a counter.
        let bytes = [1, 1, term.0, vote].into_iter().flat_map(u64::to_le_bytes);
        let bytes: String = bytes.map(|byte| format!(r"\{byte:o}")).collect();
        command.push(Word::Shell(format!(
            " && printf '{bytes}' > {dir}/metadata1 && chown --reference={dir} {dir}/metadata1"
        )));
    }
    let away = "The next command takes all entries from this node, which keeps term, vote and the YAML files. \
                If the other nodes have a leader, move the segments and snapshots away";
    let then = "After moving the segments and snapshots away, start the node: it gets everything again from \
                the leader. If the others have no leader, leave the files: `raftlog repair` saves what can be proven";
    let ending = ". If the other nodes have a leader, move the segments and snapshots away";
    let procedure = Procedure::new("refill", Loss::OwnCopy).ending(format!("{ending}. {then}"));
    procedure.step(away, command).step(then, []).local().released_as(released)
}

/// Writes `info.yaml` or `cluster.yaml` anew.
pub(crate) fn write_yaml(file: &Path) -> Remedy {
    let what = match file.ends_with(INFO) {
        true => "`ID: NUMBER`, `Address: HOST:PORT` and `Role: 0` of this node",
        false => "`- ID: NUMBER`, `  Address: HOST:PORT` and `  Role: 0` of each member",
    };
    let text = format!(
        "Write {} anew, with the lines {what}. `raftlog inspect` shows the members",
        file.display()
    );
    let procedure = Procedure::sentence("write-yaml", Loss::Nothing, &text);
    procedure.local().released_as(Remedy::WriteYaml(file.to_owned()))
}
