//! Faults, which describe wrong data by rule and location, and I/O errors.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::{Code, GroupId, LogIndex, Severity, Term};

/// A range of bytes in a file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// The file.
    pub file: Arc<Path>,
    /// First byte.
    pub offset_bytes: u64,
    /// Number of bytes.
    pub len_bytes: u64,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} @ {} + {}", self.file.display(), self.offset_bytes, self.len_bytes)
    }
}

/// What is wrong with data. [`fmt::Display`] prints it as one line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FaultKind {
    /// A stored checksum does not match the bytes. Both checksums are in hexadecimal.
    Checksum {
        /// What the checksum covers.
        what: &'static str,
        /// The stored checksum.
        expected: String,
        /// The checksum of the bytes.
        found: String,
    },
    /// A field has a value that is not allowed.
    Field {
        /// The field.
        what: &'static str,
        /// The allowed values.
        expected: String,
        /// Its value.
        found: String,
    },
    /// A number, offset or length is larger than its limit.
    Bounds {
        /// The field.
        what: &'static str,
        /// The value found.
        value: u64,
        /// The largest allowed.
        limit: u64,
    },
    /// A file or a part of it is truncated.
    Short {
        /// What is truncated.
        what: &'static str,
        /// The minimum length, in bytes.
        needed_bytes: u64,
        /// The actual length, in bytes.
        found_bytes: u64,
    },
    /// Pages form a cycle, or a page is used twice.
    Cycle {
        /// The kind of pages.
        what: &'static str,
        /// The page number that was found twice.
        page: u64,
    },
    /// A recorded count is wrong.
    Count {
        /// What is counted.
        what: &'static str,
        /// The recorded count.
        expected: u64,
        /// The real count.
        found: u64,
    },
    /// A file or a part of it is missing.
    Missing {
        /// What is missing.
        what: &'static str,
        /// Its name or number.
        name: String,
    },
    /// A rule is broken.
    Rule {
        /// What the rule demands.
        expected: String,
        /// How it is broken, in one line.
        found: String,
    },
    /// A rule is broken by a particular value.
    Broken {
        /// How it is broken, in one line.
        message: String,
        /// The value that the rule demands.
        expected: String,
        /// The value found, if there is one.
        found: Option<String>,
    },
    /// A fact that the operator should know, without an expected value.
    Note {
        /// The fact, in one line.
        found: String,
    },
}

impl FaultKind {
    /// In a free text, this ends the message and begins its detail. `Display` prints both on one line.
    #[doc(hidden)]
    pub const DETAIL: &str = ".\n";

    /// The free text, if the fault has one.
    pub(crate) fn text(&self) -> Option<&str> {
        match self {
            FaultKind::Note { found } | FaultKind::Rule { found, .. } => Some(found),
            FaultKind::Broken { message, .. } => Some(message),
            _ => None,
        }
    }

    /// A field `what` that has the value `found`.
    pub fn field(
        what: &'static str,
        expected: impl Into<String>,
        found: impl Into<String>,
    ) -> FaultKind {
        FaultKind::Field { what, expected: expected.into(), found: found.into() }
    }

    /// The message, if it is free text.
    pub(crate) fn text_mut(&mut self) -> Option<&mut String> {
        match self {
            FaultKind::Note { found } | FaultKind::Rule { found, .. } => Some(found),
            FaultKind::Broken { message, .. } => Some(message),
            _ => None,
        }
    }

    /// The expected value, or `None` if the fault has none.
    pub fn expected(&self) -> Option<String> {
        match self {
            FaultKind::Checksum { expected, .. }
            | FaultKind::Field { expected, .. }
            | FaultKind::Rule { expected, .. }
            | FaultKind::Broken { expected, .. } => Some(expected.clone()),
            FaultKind::Bounds { limit, .. } => Some(format!("at most {limit}")),
            FaultKind::Short { needed_bytes, .. } => Some(format!("{needed_bytes} bytes")),
            FaultKind::Count { expected, .. } => Some(expected.to_string()),
            FaultKind::Missing { name, .. } => Some(name.clone()),
            FaultKind::Cycle { .. } | FaultKind::Note { .. } => None,
        }
    }

    /// The actual value, or `None` if only the message describes it.
    pub fn found(&self) -> Option<String> {
        match self {
            FaultKind::Checksum { found, .. } | FaultKind::Field { found, .. } => {
                Some(found.clone())
            }
            FaultKind::Broken { found, .. } => found.clone(),
            FaultKind::Bounds { value, .. } => Some(value.to_string()),
            FaultKind::Short { found_bytes, .. } => Some(format!("{found_bytes} bytes")),
            FaultKind::Count { found, .. } => Some(found.to_string()),
            FaultKind::Cycle { page, .. } => Some(format!("page {page} again")),
            FaultKind::Missing { .. } => Some("nothing".to_owned()),
            FaultKind::Rule { .. } | FaultKind::Note { .. } => None,
        }
    }
}

/// The free text of a fault, with its detail on the line of its message.
pub(crate) fn on_one_line(text: &str) -> String {
    text.replace(FaultKind::DETAIL, ". ")
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FaultKind::Checksum { what, .. } => write!(f, "checksum mismatch in {what}"),
            FaultKind::Field { what, found, .. } => write!(f, "{what} is {found}"),
            FaultKind::Bounds { what, value, limit } => {
                write!(f, "{what} is {value}, above the limit of {limit}")
            }
            FaultKind::Short { what, needed_bytes, found_bytes } => {
                write!(
                    f,
                    "{what} is truncated: {found_bytes} bytes, at least {needed_bytes} expected"
                )
            }
            FaultKind::Cycle { what, page } => write!(f, "{what} refer to page {page} twice"),
            FaultKind::Count { what, expected, found } => {
                write!(f, "{what}: {expected} recorded, {found} found")
            }
            FaultKind::Missing { what, name } => write!(f, "{what} {name} is missing"),
            FaultKind::Rule { found, .. } | FaultKind::Note { found } => {
                f.write_str(&on_one_line(found))
            }
            FaultKind::Broken { message, .. } => f.write_str(&on_one_line(message)),
        }
    }
}

/// Wrong bytes in a FastLog, as the engine reports them. The tool makes a [`Finding`](crate::Finding) of
/// each, which can also say what to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The rule.
    pub code: Code,
    /// Defaults to [`Code::severity`].
    pub severity: Severity,
    /// The group, if it is known.
    pub group: Option<GroupId>,
    /// The index, if it is known.
    pub index: Option<LogIndex>,
    /// The term, if it is known.
    pub term: Option<Term>,
    /// Where the wrong data is, if that is known.
    pub place: Option<Place>,
    /// What is wrong.
    pub kind: FaultKind,
}

impl Fault {
    /// A fault with the default severity of `code`.
    pub fn new(code: Code, kind: FaultKind) -> Fault {
        Fault {
            code,
            severity: code.severity(),
            group: None,
            index: None,
            term: None,
            place: None,
            kind,
        }
    }

    /// Adds the file range.
    pub fn at(mut self, place: Place) -> Fault {
        self.place = Some(place);
        self
    }

    /// Adds the group.
    pub fn in_group(mut self, group: &GroupId) -> Fault {
        self.group = Some(group.clone());
        self
    }

    /// Adds the index.
    pub fn at_index(mut self, index: LogIndex) -> Fault {
        self.index = Some(index);
        self
    }

    /// Adds the term.
    pub fn at_term(mut self, term: Term) -> Fault {
        self.term = Some(term);
        self
    }

    /// Changes the severity.
    pub fn as_severity(mut self, severity: Severity) -> Fault {
        self.severity = severity;
        self
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code, self.kind)
    }
}

/// A failed file operation.
#[derive(Debug)]
pub struct IoError {
    /// The operation as a verb: "open", "read", "sync", "rename".
    pub action: &'static str,
    /// The file or directory.
    pub path: PathBuf,
    /// The position in the file, if the operation has one.
    pub offset_bytes: Option<u64>,
    /// The operating system's error.
    pub source: io::Error,
}

impl IoError {
    /// Adds the operation and the path to an operating system error.
    pub fn new(action: &'static str, path: impl Into<PathBuf>, source: io::Error) -> IoError {
        IoError { action, path: path.into(), offset_bytes: None, source }
    }

    /// Adds the position in the file.
    pub fn at(mut self, offset_bytes: u64) -> IoError {
        self.offset_bytes = Some(offset_bytes);
        self
    }
}

impl fmt::Display for IoError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cannot {} {}", self.action, self.path.display())?;
        match self.offset_bytes {
            Some(offset) => write!(f, " at byte {offset}"),
            None => Ok(()),
        }
    }
}

impl std::error::Error for IoError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        Some(&self.source)
    }
}
