//! The operator's options for redb files: where the log is, and which file format to write.

use std::any::Any;
use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::codec::ValueCodec;
use raftlog_model::GroupId;

/// Which tables of a redb file are a Raft log, and how its entries are encoded. If a field is
/// `None`, raftlog detects it from the file contents.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RedbSchema {
    /// Name of a schema.
    pub schema: Option<String>,
    /// Name of the table with the entries.
    pub logs_table: Option<String>,
    /// Name of the table with votes and terms; `{}` stands for the group.
    pub conf_table: Option<String>,
    /// Encoding of the entries.
    #[doc(hidden)]
    pub codec: Option<ValueCodec>,
    /// Name pattern of the per-group log tables; `{}` stands for the group.
    pub group_pattern: Option<String>,
    /// File name pattern in a directory with one file per group; `{}` stands for the group.
    pub file_pattern: Option<String>,
    /// Takes the place of `schema` for a log that has a layout file, or whose FastLog records its tables.
    #[doc(hidden)]
    pub layout: Option<SharedLayout>,
}

#[doc(hidden)]
impl RedbSchema {
    /// Options that have only this `layout`.
    pub(crate) fn of_layout(layout: impl Any + Eq + Send + Sync) -> RedbSchema {
        RedbSchema { layout: Some(SharedLayout(Arc::new(layout))), ..RedbSchema::default() }
    }

    /// The layout, if it has the type `L`.
    pub(crate) fn layout_as<L: Any>(&self) -> Option<&L> {
        let layout: &dyn Any = self.layout.as_ref()?.0.as_ref();
        layout.downcast_ref()
    }

    /// Whether a schema or a layout is given, so that neither has to be detected.
    pub fn has_schema(&self) -> bool {
        self.schema.is_some() || self.layout.is_some()
    }

    /// Whether the user has chosen how the rows are decoded.
    pub fn names_encoding(&self) -> bool {
        self.has_schema() || self.codec.is_some()
    }

    /// The same options without a schema and a layout.
    pub fn without_schema(&self) -> RedbSchema {
        RedbSchema { schema: None, layout: None, ..self.clone() }
    }
}

/// A layout, whose type only the reader of redb knows.
#[doc(hidden)]
#[derive(Clone)]
pub struct SharedLayout(Arc<dyn AnyLayout>);

trait AnyLayout: Any + Send + Sync {
    fn equals(&self, other: &dyn Any) -> bool;
}

impl<L: Any + Eq + Send + Sync> AnyLayout for L {
    fn equals(&self, other: &dyn Any) -> bool {
        other.downcast_ref() == Some(self)
    }
}

impl fmt::Debug for SharedLayout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SharedLayout").finish_non_exhaustive()
    }
}

impl PartialEq for SharedLayout {
    fn eq(&self, other: &SharedLayout) -> bool {
        let own: &dyn AnyLayout = self.0.as_ref();
        let other: &dyn AnyLayout = other.0.as_ref();
        own.equals(other)
    }
}

impl Eq for SharedLayout {}

/// What raftlog has not understood in a redb file whose checksums are right.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Unread {
    /// What raftlog would read if the user confirmed it, one line each.
    pub guesses: Vec<String>,
    /// Where the layout does not fit the file, one line each.
    pub misfits: Vec<String>,
    /// The misfits that concern only the term and the vote of the node.
    #[doc(hidden)]
    pub misfits_of_vote: Vec<String>,
    /// The guess that the application keeps its term and vote outside the file.
    #[doc(hidden)]
    pub absent_vote: Option<String>,
    /// The rows that may hold a term or a vote which was not read.
    pub places_of_vote: Vec<String>,
    /// Whether a row that was not read may say where the log was purged.
    pub may_hold_purge_mark: bool,
}

impl Unread {
    /// The guesses and the misfits.
    pub fn doubts(&self) -> impl Iterator<Item = &String> {
        self.misfits.iter().chain(&self.guesses)
    }

    /// Whether a confirmed layout would let raftlog read more.
    #[doc(hidden)]
    pub fn needs_layout(&self) -> bool {
        self.doubts().next().is_some() || !self.places_of_vote.is_empty()
    }

    /// The first places of a vote, for a message.
    pub fn places_words(&self) -> String {
        const SHOWN_MAX: usize = 10;
        let mut places: Vec<String> = self.places_of_vote.iter().take(SHOWN_MAX).cloned().collect();
        let more = self.places_of_vote.len() - places.len();
        places.extend((more > 0).then(|| format!("{more} more")));
        places.join(", ")
    }
}

/// What is unread in any of several stores.
impl FromIterator<Unread> for Unread {
    fn from_iter<I: IntoIterator<Item = Unread>>(all: I) -> Unread {
        /// The files of one store repeat each other.
        const LINES_MAX: usize = 64;
        let add = |lines: &mut Vec<String>, more: Vec<String>| {
            for line in more {
                if lines.len() < LINES_MAX && !lines.contains(&line) {
                    lines.push(line);
                }
            }
        };
        all.into_iter().fold(Unread::default(), |mut sum, one| {
            add(&mut sum.guesses, one.guesses);
            add(&mut sum.misfits, one.misfits);
            add(&mut sum.misfits_of_vote, one.misfits_of_vote);
            add(&mut sum.places_of_vote, one.places_of_vote);
            sum.absent_vote = sum.absent_vote.or(one.absent_vote);
            sum.may_hold_purge_mark |= one.may_hold_purge_mark;
            sum
        })
    }
}

/// A layout file.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PrintedLayout {
    /// The contents of the file.
    pub text: String,
    /// What the user has to check, one line each. The text has these lines too.
    pub doubts: Vec<String>,
}

/// File format of a redb target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum RedbFormat {
    /// For programs on redb 2.
    V2,
    /// For programs on redb 3 and newer.
    #[default]
    V3,
    /// Format 3 as redb 2.6 writes it. Newer releases open it too, but redb 2 does not open their files.
    #[doc(hidden)]
    V3OfRedb2,
}

impl RedbFormat {
    /// redb's version number for this format.
    pub fn number(self) -> u8 {
        match self {
            RedbFormat::V2 => 2,
            RedbFormat::V3 | RedbFormat::V3OfRedb2 => 3,
        }
    }

    /// Whether redb 2 writes this format, and encodes its tuples.
    pub(crate) fn is_of_redb_2(self) -> bool {
        self != RedbFormat::V3
    }

    /// The format with this number.
    pub(crate) fn of_number(number: u8) -> Option<RedbFormat> {
        [RedbFormat::V2, RedbFormat::V3].into_iter().find(|format| format.number() == number)
    }
}

/// Names of the tables of one kind: one table, or one for each group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Names {
    /// The table of the unnamed group.
    pub bare: Option<Cow<'static, str>>,
    /// The text before and after the name of a group.
    pub around: Option<(Cow<'static, str>, Cow<'static, str>)>,
}

impl Names {
    /// A single table: for the unnamed group, or for several groups whose numbers are in its keys.
    pub(crate) const fn one(name: &'static str) -> Names {
        Names { bare: Some(Cow::Borrowed(name)), around: None }
    }

    /// One table for each group, named `before` followed by the name of the group.
    pub(crate) const fn each(before: &'static str) -> Names {
        Names { bare: None, around: Some((Cow::Borrowed(before), Cow::Borrowed(""))) }
    }

    /// One table for the unnamed group, and one for each named group: `before` followed by its
    /// name.
    pub(crate) const fn with_groups(bare: &'static str, before: &'static str) -> Names {
        let around = Some((Cow::Borrowed(before), Cow::Borrowed("")));
        Names { bare: Some(Cow::Borrowed(bare)), around }
    }

    /// Reads a pattern in which `{}` stands for the group.
    pub fn of_pattern(pattern: &str) -> Names {
        match pattern.split_once("{}") {
            None => Names { bare: Some(Cow::Owned(pattern.to_owned())), around: None },
            Some((before, after)) => Names {
                bare: None,
                around: Some((Cow::Owned(before.to_owned()), Cow::Owned(after.to_owned()))),
            },
        }
    }

    /// The pattern of these names.
    pub fn pattern(&self) -> String {
        match (&self.around, &self.bare) {
            (Some((before, after)), _) => format!("{before}{{}}{after}"),
            (None, bare) => bare.as_deref().unwrap_or_default().to_owned(),
        }
    }

    /// The group whose table has this name.
    pub(crate) fn group(&self, table: &str) -> Option<GroupId> {
        if self.bare.as_deref() == Some(table) {
            return Some(GroupId::Unnamed);
        }
        let (before, after) = self.around.as_ref()?;
        let name = table.strip_prefix(&**before)?.strip_suffix(&**after)?;
        Some(GroupId::named(name))
    }

    /// The table of a group.
    pub fn table(&self, group: &GroupId) -> Option<String> {
        match group.name() {
            None => self.bare.as_deref().map(str::to_owned),
            Some(name) => {
                let (before, after) = self.around.as_ref()?;
                Some(format!("{before}{name}{after}"))
            }
        }
    }
}

/// The redb files that the logs originally came from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RedbOrigin {
    /// Name of their schema.
    pub schema: String,
    /// Their file format, if they all share one.
    pub format: Option<RedbFormat>,
    /// Names of the files, if each group had its own file in one directory.
    pub files: Option<Names>,
    /// Options that usually let raftlog reopen the log without searching for its tables. For a
    /// schema with fixed table names, they hold only the schema name. For any other schema, they
    /// hold the table names.
    pub tables: RedbSchema,
}
