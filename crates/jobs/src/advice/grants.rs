//! The command with which root lets the users of a node open its new files.

use crate::advice::{ShellCommand, Step, Value, shell};
use crate::change::Grant;

const FOR_OWNER: &str = "the server may not be able to open the new files;";
const FOR_GROUP: &str = "the volume lets its group write, but the new files do not. The command lets every \
    member of that group read and write them. Only if the server does not run as their owner,";
const FOR_UNKNOWN_USER: &str = "everybody may write to the volume, but only root to the new files. Only \
    if the server does not run as root,";

/// One step for all `grants`. `None` if there are none.
pub fn step_to_grant(grants: &[Grant]) -> Option<Step> {
    let reason = match grants {
        [] => return None,
        [Grant::Group(..)] => FOR_GROUP,
        [Grant::UnknownUser(_)] => FOR_UNKNOWN_USER,
        _ => FOR_OWNER,
    };
    Some(Step::both(
        format!("{reason} run as root"),
        ShellCommand::all(grants.iter().map(command_for)),
    ))
}

fn command_for(grant: &Grant) -> ShellCommand {
    let chown = shell("chown -R");
    match grant {
        Grant::Owner(owner, paths) => chown.argument(owner.to_string()).arguments(paths),
        Grant::Mode(mode, paths) => shell("chmod").argument(format!("{mode:o}")).arguments(paths),
        Grant::Group(gid, paths) => chown
            .argument(format!(":{gid}"))
            .arguments(paths)
            .and(shell("chmod -R g+rwX").arguments(paths)),
        Grant::UnknownUser(paths) => chown.argument(Value::Blank("SERVER_USER")).arguments(paths),
    }
}
