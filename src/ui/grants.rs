//! The command with which root lets the users of a node open its new files.

use std::path::PathBuf;

use crate::change::Grant;
use crate::ui::quote::quoted_path;
use crate::ui::session::Answer;

const FOR_GROUP: &str = "the volume lets its group write, but the new files do not. The command lets every \
    member of that group read and write them. Only if the server does not run as their owner,";
const FOR_UNKNOWN_USER: &str = "everybody may write to the volume, but only root to the new files. Only \
    if the server does not run as root,";

/// Adds one command line for all `grants` to `answer`.
pub fn report<R>(grants: &[Grant], answer: &mut Answer<R>) {
    match grants {
        [] => return,
        [Grant::Group(..)] => answer.chown_reason = FOR_GROUP,
        [Grant::UnknownUser(_)] => answer.chown_reason = FOR_UNKNOWN_USER,
        _ => {}
    }
    let commands: Vec<String> = grants.iter().map(command_for).collect();
    answer.chown = Some(commands.join(" && "));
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
