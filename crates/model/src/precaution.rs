//! Warnings that hold whatever the remedy is. They name no command and must reach every caller, so
//! they bring their own words.

use std::path::PathBuf;

/// A precaution that applies before any remedy, or regardless of the remedy.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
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
    /// A missing FastLog may only have another path now.
    IfMoved,
}

impl Precaution {
    /// Its sentences, for a list of steps.
    pub fn sentences(&self) -> Vec<String> {
        match self {
            // The words for these make sense only inside a message.
            Precaution::NotYet => {
                vec!["Do not start the server yet: it would create an empty log".to_owned()]
            }
            Precaution::KeepRunning => {
                vec!["The process has the only copy, so do not stop it yet".to_owned()]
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
                        "If the whole cluster was deliberately rolled back to the older log, start \
                         the server and move {} out of the directory",
                        other.display()
                    ),
                    "Otherwise the server created a new log, or was given an older copy: do not \
                     start it",
                ],
            ),
            Precaution::GoBackFirst => (
                ". ",
                &[
                    "Do not restore a backup yet: the newer log has later entries that are missing \
                     from the log that the server opens",
                    "Switching back to the newer log loses what has since been written to the log \
                     that the server opens",
                    "If the newer log belongs to this node, stop the server, move its current log \
                     aside, and give the newer log its original name",
                    "Configure the server for that log's format again before you start it",
                    "Use the other fixes only if you cannot switch back",
                ],
            ),
            Precaution::IfMoved => (
                ". ",
                &[
                    "If it was moved, or its disk has another path now, verify the FastLog by its new \
                   path, and start the application with that path, which updates the placeholder",
                ],
            ),
            Precaution::LookAt(setting) => (". ", &[&format!("Also check {setting}")]),
            Precaution::Refrain(deed) => (". ", &[&format!("Do not {deed}")]),
            Precaution::NotYet => {
                (". ", &["Do not start the server yet: it would create an empty log", "But"])
            }
            Precaution::OldCopy => (": ", &["do not start a node of a cluster with it"]),
            Precaution::BackUpFirst => (
                ". ",
                &["Back up the directory first, and delete it only if other members have the \
                     complete log"],
            ),
            Precaution::WriteId => (". ", &["Write this node's id into it, as plain text"]),
            Precaution::VerifyFirst => {
                (": ", &["do not start a server on them before you have verified them"])
            }
            Precaution::CopyFirst => (": ", &["copy the directory before its server starts"]),
            Precaution::KeepRunning => (", ", &["so do not stop it yet"]),
        };
        (joint, sentences.iter().copied().map(str::to_owned).collect())
    }
}
