//! Describes what a job has read.

use schemars::JsonSchema;
use serde::Serialize;

use crate::backup::Provenance;
use crate::words;

/// What a command read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Source {
    /// The path as it was given.
    pub path: String,
    /// Its format; null if it was not recognised.
    pub format: Option<String>,
    /// How the format was recognised.
    pub evidence: Vec<String>,
    /// The data directory that the source is or belongs to, if one was recognised.
    pub layout: Option<SourceLayout>,
    /// The source's files.
    pub files: Vec<SourceFile>,
}

impl Source {
    /// A source with a path and no other details.
    pub fn unknown(path: String) -> Source {
        Source { path, format: None, evidence: Vec::new(), layout: None, files: Vec::new() }
    }

    /// The size of all its files.
    pub fn size_bytes(&self) -> u64 {
        self.files.iter().fold(0, |sum, file| sum.saturating_add(file.size_bytes))
    }
}

/// A recognised data directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct SourceLayout {
    /// The program that owns the directory.
    pub product: String,
    /// The display name of that program.
    #[serde(skip)]
    pub name: &'static str,
    /// The node that owns the directory; null if unknown.
    pub node: Option<String>,
    /// Whether `node` was only guessed from a directory name.
    pub node_by_name_only: bool,
    /// The program that uses this store, and with which settings; null if no known program does.
    pub opened: Option<String>,
}

/// A file of a source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct SourceFile {
    /// Its path.
    pub path: String,
    /// Its size.
    pub size_bytes: u64,
}

/// The sources that a command read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Sources {
    /// No source.
    #[default]
    None,
    /// One source.
    One(Source),
    /// Several sources.
    Many(Vec<Source>),
}

/// The member that a backup is from, not yet escaped.
pub(crate) fn member_words(member: Option<&str>, is_by_name_only: bool) -> String {
    match member {
        Some(member) if is_by_name_only => format!("member {member} (by directory name)"),
        Some(member) => format!("member {member}"),
        None => "member unknown".to_owned(),
    }
}

/// Which node a backup is from: `member n1, host db1, path /var/lib/dkron`.
pub fn origin_words(provenance: &Provenance) -> String {
    let member = member_words(provenance.member.as_deref(), provenance.member_by_name_only);
    let host = provenance.host.as_deref().unwrap_or("not recorded");
    let path = provenance.path.as_ref().map_or(String::new(), |path| format!(", path {path}"));
    let log = provenance.wal_dir.as_ref().map_or(String::new(), |dir| format!(", log in {dir}"));
    words::escaped_except_backslashes(&format!("{member}, host {host}{path}{log}"))
}
