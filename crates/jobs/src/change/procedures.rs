//! The command that installs a result.

use std::path::Path;

use crate::change::{Fingerprint, Installation};
use crate::store::quoted_path;

impl Installation {
    /// The command that installs the result in the node at `path`, without the flags that locate the node
    /// and without `--allow-loss`. It works from any directory.
    pub fn command(&self, path: &Path, fingerprint: Fingerprint) -> String {
        let word = |path: &Path| quoted_path(&std::path::absolute(path).unwrap_or(path.to_owned()));
        let mut line =
            format!("raftlog apply {} {} --expect {fingerprint}", word(&self.result), word(path));
        line.extend(self.at.iter().map(|at| format!(" --at {}", word(at))));
        line.extend(
            self.also.iter().map(|(new, at)| format!(" --also {} {}", word(new), word(at))),
        );
        line.extend(self.set_aside.iter().map(|path| format!(" --set-aside {}", word(path))));
        line
    }
}

/// For an operator who opens a barrier to learn why the server does not start.
pub(super) const TEXT_OF_BARRIER: &str = "raftlog is changing this node, or was interrupted.\n\
    Do not delete this file: run `raftlog verify` on the data directory.\n";
