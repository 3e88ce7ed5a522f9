//! What a driver can find in a file.

use std::path::PathBuf;

use crate::api::Format;

/// How many files are probed to recognise a directory's format. One is not enough, because the
/// first files may be damaged.
pub const SEGMENTS_PROBED: usize = 8;

/// What a file contains.
pub enum Content {
    /// A complete store, and how it was recognised.
    Store(Format, String),
    /// One file of a directory-based store, and how it was recognised.
    Part(Format, String),
    /// A store that cannot be read, and the reason.
    Unreadable(Format, String),
    /// The database in which a server holds the applied entries: its description, and where that
    /// server keeps its log.
    State(&'static str, PathBuf),
    /// The placeholder of a redb log that has moved to this FastLog.
    Placeholder(PathBuf),
    /// An archive or compressed data, and its description.
    Archive(String),
    /// Something else, and its description.
    Other(String),
    /// Zeros, or bytes that mean nothing to raftlog.
    Unknown(String),
}

impl Content {
    /// Describes the content, for a list of files.
    pub fn describe(&self) -> String {
        match self {
            Content::Store(format, evidence) => format!("{format} ({evidence})"),
            Content::Part(format, evidence) => {
                format!("a file of a {format} directory ({evidence})")
            }
            Content::Unreadable(_, text)
            | Content::Archive(text)
            | Content::Other(text)
            | Content::Unknown(text) => text.clone(),
            Content::Placeholder(fastlog) => {
                format!("the placeholder of a log that has moved to {}", fastlog.display())
            }
            Content::State(text, _) => (*text).to_owned(),
        }
    }
}
