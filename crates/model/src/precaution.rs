//! Warnings that hold whatever the remedy is. They name no command and must reach every caller, so
//! they bring their own words.

use std::path::PathBuf;

/// What to mind before any remedy, or whatever the remedy is.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[doc(hidden)]
pub enum Precaution {
    /// Mount a disk. The text is the condition, with the punctuation before it.
    Mount(&'static str),
    /// Leave the server stopped.
    StayStopped {
        /// What the sentence calls it.
        server: &'static str,
        /// What a start would do; may be empty.
        harm: &'static str,
    },
    /// Leave it stopped until the backups are looked at, although it could start.
    NotYet,
    /// Start no node of a cluster with this old copy.
    OldCopy,
    /// Leave it stopped, unless the whole cluster went back from this newer log.
    UnlessRolledBack(PathBuf),
    /// Back the directory up before it is deleted.
    BackUpFirst,
    /// Copy the directory before its server starts.
    CopyFirst,
    /// Verify these files before a server starts on them.
    VerifyFirst,
    /// Give the file the node's id.
    WriteId,
    /// The log may be where this setting says.
    LookAt(&'static str),
    /// Let the process live that still has the log open.
    KeepRunning,
    /// Go back to a newer log of another format, rather than restore a backup.
    GoBackFirst,
    /// Refrain from this.
    Refrain(&'static str),
}

impl Precaution {
    /// Its sentences, for a list of steps.
    pub fn sentences(&self) -> Vec<String> {
        match self {
            // The words for these make sense only inside a message.
            Precaution::NotYet => {
                vec!["Do not start the server yet: it would begin an empty log".to_owned()]
            }
            Precaution::KeepRunning => {
                vec!["The process has the only copy, so do not end it yet".to_owned()]
            }
            _ => self.parts().1,
        }
    }

    /// Its words, with the punctuation before them.
    pub(crate) fn words(&self) -> String {
        let (joint, sentences) = self.parts();
        let joint = if joint == ". " { crate::FaultKind::DETAIL } else { joint };
        format!("{joint}{}", sentences.join(". "))
    }

    /// The punctuation before its first sentence, and its sentences.
    fn parts(&self) -> (&'static str, Vec<String>) {
        let (joint, sentences): (_, &[&str]) = match self {
            Precaution::Mount(condition) => {
                let words = condition.trim_start_matches(['.', ',', ':', ';', ' ']);
                (
                    condition.strip_suffix(words).unwrap_or_default(),
                    &[&format!("{words}, mount it")],
                )
            }
            Precaution::StayStopped { server, harm: "" } => {
                (". ", &[&format!("Do not start {server}")])
            }
            Precaution::StayStopped { server, harm } => {
                (". ", &[&format!("Do not start {server}: {harm}")])
            }
            Precaution::UnlessRolledBack(other) => (
                ". ",
                &[
                    &format!(
                        "If the whole cluster went back to the older log on purpose, start the server and move {} \
                         out of the directory",
                        other.display()
                    ),
                    "Otherwise the server began a new log, or got an older copy: do not start it",
                ],
            ),
            Precaution::GoBackFirst => (
                ". ",
                &[
                    "Do not restore a backup yet: the newer log has the later entries that the opened log lacks",
                    "Going back to it gives up what was written to the opened log since",
                    "If it is this node's log, stop the server, move the opened log aside, and give the newer log its \
                     old name",
                    "Set the server to that log's format again before you start it",
                    "The other ways are for when you cannot go back",
                ],
            ),
            Precaution::LookAt(setting) => (". ", &[&format!("Also look at {setting}")]),
            Precaution::Refrain(deed) => (". ", &[&format!("Do not {deed}")]),
            Precaution::NotYet => {
                (". ", &["Do not start the server yet: it would begin an empty log", "But"])
            }
            Precaution::OldCopy => (": ", &["do not start a node of a cluster with it"]),
            Precaution::BackUpFirst => (
                ". ",
                &[
                    "Back the directory up first, and delete it only if other members have the whole log",
                ],
            ),
            Precaution::WriteId => (". ", &["Write this node's id into it, as plain text"]),
            Precaution::VerifyFirst => {
                (": ", &["do not start a server on them before you have verified them"])
            }
            Precaution::CopyFirst => (": ", &["copy the directory before its server starts"]),
            Precaution::KeepRunning => (", ", &["so do not end it yet"]),
        };
        (joint, sentences.iter().copied().map(str::to_owned).collect())
    }
}
