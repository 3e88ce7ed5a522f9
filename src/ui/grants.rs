//! The command with which root lets the users of a node open its new files.

use std::path::PathBuf;

use crate::change::Grant;
use crate::ui::quote::quoted_path;

/// One line for the shell; `None` if there is nothing to grant.
pub fn command<'g>(grants: impl IntoIterator<Item = &'g Grant>) -> Option<String> {
    let commands: Vec<String> = grants.into_iter().map(command_for).collect();
    (!commands.is_empty()).then(|| commands.join(" && "))
}

fn command_for(grant: &Grant) -> String {
    match grant {
        Grant::Owner(owner, paths) => format!("chown -R {owner} {}", quoted(paths)),
        Grant::Mode(mode, paths) => format!("chmod {mode:o} {}", quoted(paths)),
        Grant::Group(gid, paths) => {
            let paths = quoted(paths);
            format!("chown -R :{gid} {paths} && chmod -R g+rwX {paths}")
        }
        Grant::UnknownUser(paths) => format!("chown -R SERVER_USER {}", quoted(paths)),
    }
}

fn quoted(paths: &[PathBuf]) -> String {
    let words: Vec<String> = paths.iter().map(|path| quoted_path(path)).collect();
    words.join(" ")
}
