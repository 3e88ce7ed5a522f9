//! A note is metadata that stays with a redb log when the log is copied to another format. It lets
//! raftlog write the log back to the same tables, file format and file names. The note holds only
//! what the log's schema (a named set of tables and an encoding) does not already imply.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use crate::api::{Names, RedbFormat};
use crate::formats::embedded::{
    MarkExample, NamedKey, NodeRecord, PurgedMembership, Record, RedbPlace,
};
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::described::own_records::OldFile;
use crate::formats::redb::layout::{KeyForm, Layout, RecordTables};
use crate::formats::redb::map_style::MapStyle;
use crate::formats::redb::other_tables::leftovers::Leftovers;
use crate::formats::redb::other_tables::{Whereabouts, other_keys};
use crate::formats::redb::schema::GroupTables;
use crate::formats::redb::schemas::Schema;
use raftlog_model::{LogState, SharedBytes, StableMap};

/// A plan has a few versions of one group's note in use at a time.
const RECENT_NOTES_MAX: usize = 4;

thread_local! {
    /// The notes that were parsed last, with their bytes. Most rules begin by reading the note of their group,
    /// and a copy takes a fraction of the time of parsing.
    static RECENT_NOTES: RefCell<VecDeque<(Vec<u8>, RedbNote)>> = const { RefCell::new(VecDeque::new()) };
}

/// The facts that the schema name does not imply, stored as JSON. Empty if there are none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RedbNote {
    /// The layout, if it differs from that of the schema.
    #[serde(flatten)]
    pub layout: Option<Layout>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    redb_format: Option<u8>,
    /// Whether redb 2.6 has written the file in format 3.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_of_redb_2: bool,
    /// Names of the files, if each group has its own file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub files: Option<Names>,
    /// Name patterns of the layout's tables that this group lacks. As an exception, the list is
    /// left empty if the group has no tables at all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    absent: Vec<String>,
    /// What became of the rest of the file when the log left it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_tables: Option<Whereabouts>,
    /// The names of some tables that were split off, by which their file is recognised.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub split_tables: Vec<String>,
    /// Whether the file that was split off got no row.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub split_was_empty: bool,
    /// The checksums of the snapshot records that a split has moved. They show which ones have not changed since.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub split_snapshots: Vec<u32>,
    /// Whether a program created the log on FastLog, and did not name its redb tables.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub tables_unknown: bool,
    /// The program's keys, by what they hold: `vote`, `purged`, `first-index` and so on.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub keys: BTreeMap<String, KeyNote>,
    /// Whether the program has stored anything that the codec of the schema does not read. `None`
    /// until an adapter has looked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub opaque: Option<bool>,
    /// The name of the program's codec, if the schema has only the codec that a conversion guessed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program_codec: Option<String>,
    /// If the group was imported through the program's own store: the number of groups in that store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub imported_groups: Option<usize>,
    /// The id with which openraft was last started on this group, if the application has given it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_id: Option<String>,
    /// The first and the last index when the log left a file with other keys or tables.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left_with: Option<(u64, u64)>,
    /// The term of the last entry and the current term when the log left redb.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left_terms: Option<(u64, u64)>,
    /// The index of the snapshot when the log left redb.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left_snapshot: Option<u64>,
    /// The roles of the records of raft-rs that the application has encoded itself.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub opaque_records: BTreeSet<String>,
    /// Whether the application has stored only the metadata of its snapshot.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub snapshot_is_metadata: bool,
    /// What the user has declared about the keys, at the conversion or later.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub answers: Vec<NamedKey>,
    /// Whether the user has declared that the application rolls back with `export_to`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rolls_back_by_export: bool,
    /// The text of the layout file that the user has given after the conversion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answered_layout: Option<String>,
    /// Which records may be left over from redb. `None` if the conversion has not recorded that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leftovers: Option<Leftovers>,
    /// The tables and records that the log had when it left redb.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub seen: Vec<RedbPlace>,
    /// Whether `seen` is certain to have the keys of the file. An import by release 0.9.0 has put the
    /// application's declarations there.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_seen_certain: bool,
    /// The form of the purge marks of raft-rs, which outlasts the groups that have shown it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub purge_mark: Option<MarkExample>,
    /// Whether [`RedbNote::has_shown_commit`] holds for another group of the same store.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sibling_has_shown_commit: bool,
    /// Whether [`RedbNote::was_purged_without_mark`] holds for any group of the same store.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sibling_has_no_mark: bool,
    /// Keys that the operator has declared to say nothing about the log.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unrelated: Vec<String>,
    /// The positions of index, term and vote, in a log whose encoding has no name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub described: Option<RecordedLayout>,
    /// Present if the application writes its own records. `described` is then derived, and never stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own_records: Option<OldFile>,
    /// How the program writes hashicorp/raft's entries, if not as Go does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub map_style: Option<MapStyle>,
    /// The file that had the other tables when the log left them. Releases up to 0.5.0 know only this
    /// path, and their adapters drop the next two fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_tables_file: Option<String>,
    /// The files of the node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<NodeRecord>,
    /// The last index that the group had in the old log. If that log ends elsewhere, it was used since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_end: Option<u64>,
    /// Only the adapter for openraft writes this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub purged_membership: Option<PurgedMembership>,
}

/// How a program stores one of its records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct KeyNote {
    /// The stable key; `None` if it is not text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Whether the value is wrapped in an `Option`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub option: bool,
    /// Whether this is only the documented name, because nothing has shown the program's own. For the purge
    /// mark of raft-rs: whether a split has found the key, and nobody has declared it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub assumed: bool,
    /// Whether a redb file has shown this key, so that no declaration replaces it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shown: bool,
    /// Another key that the application has declared since, if nothing tells whether a file has shown this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disputed_by: Option<NamedKey>,
}

/// The first and the last index of a log. After a purge of all entries, the first follows the last.
pub fn ends_of(state: &LogState, purged: Option<u64>) -> Option<(u64, u64)> {
    let of_entries = state.bounds.map(|bounds| (bounds.first().0, bounds.last().0));
    of_entries.or(purged.map(|last| (last.saturating_add(1), last)))
}

/// Whether a log that ends at `last` is so long that its program must have stored a commit index by
/// now, if the program stores one at all.
pub fn shows_commit(last: Option<u64>) -> bool {
    /// A follower learns the commit index with the next append.
    const INDEX_MIN: u64 = 8;
    last >= Some(INDEX_MIN)
}

impl KeyNote {
    /// A key that the program is known to use.
    pub fn new(key: &[u8], option: bool) -> KeyNote {
        KeyNote { name: String::from_utf8(key.to_vec()).ok(), option, ..KeyNote::default() }
    }
}

impl RedbNote {
    /// The note for a log in `schema`.
    pub fn new(schema: &Schema, layout: &Layout, format: RedbFormat) -> RedbNote {
        let is_usual = schema.known && *layout == schema.layout;
        let layout = if is_usual { None } else { Some(layout.clone()) };
        RedbNote { layout, ..RedbNote::default() }.with_format(schema, format)
    }

    /// Updates the note for a log that was written with these `stable` keys. If one of the keys is
    /// not valid UTF-8, the table that holds it gets byte keys, even if the schema specifies text
    /// keys.
    pub fn after_writing(mut self, schema: &Schema, stable: &StableMap) -> RedbNote {
        // A redb file has no place for these facts.
        self.other_tables = None;
        self.other_tables_file = None;
        self.tables_unknown = false;
        self.split_tables.clear();
        self.split_was_empty = false;
        self.node_id = None;
        self.seen.clear();
        self.is_seen_certain = false;
        self.imported_groups = None;
        self.node = None;
        self.source_end = None;
        self.split_snapshots.clear();
        self.purged_membership = None;
        self = self.with_facts_of(RedbNote::default());
        if let Some(description) = self.described.take() {
            return RedbNote { described: Some(description.into_redb()), ..self };
        }
        let mut layout = self.layout.clone().unwrap_or_else(|| schema.layout_for_new_log());
        // The layout that a reader can already derive from this note or from the schema's name. It
        // is `None` if the note has no layout and the schema has no fixed tables.
        let is_derivable = schema.known || self.layout.is_some();
        let known = if is_derivable { Some(layout.clone()) } else { None };
        for records in layout.confs.to_mut() {
            let is_text = |key: &[u8]| std::str::from_utf8(key).is_ok();
            let mut rows = stable.keys().filter_map(|key| records.row_key(key));
            if records.key.is_text() && !rows.all(is_text) {
                records.key = KeyForm::Bytes;
            }
        }
        if known.as_ref() != Some(&layout) {
            self.layout = Some(layout);
        }
        self
    }

    /// Returns the note with the facts of `other` about keys and values. These facts do not depend on
    /// the tables in which the log is stored.
    pub fn with_facts_of(self, other: RedbNote) -> RedbNote {
        RedbNote {
            keys: other.keys,
            opaque: other.opaque,
            program_codec: other.program_codec,
            left_with: other.left_with,
            left_terms: other.left_terms,
            left_snapshot: other.left_snapshot,
            opaque_records: other.opaque_records,
            snapshot_is_metadata: other.snapshot_is_metadata,
            answers: other.answers,
            rolls_back_by_export: other.rolls_back_by_export,
            answered_layout: other.answered_layout,
            leftovers: other.leftovers,
            purge_mark: other.purge_mark,
            sibling_has_shown_commit: other.sibling_has_shown_commit,
            sibling_has_no_mark: other.sibling_has_no_mark,
            unrelated: other.unrelated,
            ..self
        }
    }

    /// Whether the log left redb with entries missing between its snapshot record and its first entry.
    pub fn had_outrun_snapshot(&self) -> bool {
        let both = self.left_snapshot.zip(self.left_with);
        both.is_some_and(|(snapshot, (first, _))| snapshot < first.saturating_sub(1))
    }

    /// [`shows_commit`] for the store as the log left it.
    pub fn has_shown_commit(&self) -> bool {
        self.sibling_has_shown_commit || shows_commit(self.left_with.map(|(_, last)| last))
    }

    /// Whether the old file or the user has shown that the application stores no commit index.
    pub fn stores_no_commit(&self) -> bool {
        self.has_shown_commit() || self.answers.iter().any(|key| key.denies(Record::Committed))
    }

    /// Whether the log with this note and `state` left redb purged, although no record said so.
    pub fn was_purged_without_mark(&self, state: &LogState) -> bool {
        let marks = [Record::Purged, Record::Snapshot].map(Record::role);
        let has_mark = self.left_snapshot.is_some()
            || !self.split_snapshots.is_empty()
            || self.seen.iter().any(|place| marks.contains(&place.role.as_str()));
        let was_purged = self.left_with.is_some_and(|(first, _)| first > 1);
        if has_mark || !was_purged {
            return false;
        }
        // Release 0.9.0 has not asked about unknown rows, one of which may be the mark.
        self.is_seen_certain || !self.may_have_had_other_rows() && other_keys(state).is_empty()
    }

    /// Whether the old file or the user has shown that the application stores no purge mark.
    pub fn stores_no_purge_mark(&self) -> bool {
        self.sibling_has_no_mark || self.answers.iter().any(|key| key.denies(Record::Purged))
    }

    /// Whether the old file may have had rows that are not in the FastLog.
    pub fn may_have_had_other_rows(&self) -> bool {
        match self.other_tables {
            None | Some(Whereabouts::NoneExisted) => false,
            Some(Whereabouts::LeftBehind) => true,
            Some(Whereabouts::SplitOff) => !self.split_was_empty,
        }
    }

    /// Whether the note describes a redb file that raftlog has read. A new group may have it from another.
    pub fn has_examples(&self) -> bool {
        self.left_with.is_some() || !self.seen.is_empty()
    }

    /// Whether the purge mark is noted to have this stable key.
    pub fn has_mark_at(&self, key: &[u8]) -> bool {
        let noted = self.keys.get("purged").and_then(|mark| mark.name.as_deref());
        noted.is_some_and(|name| name.as_bytes() == key)
    }

    /// Whether nothing shows that the log was ever in another store.
    pub fn is_of_new_log(&self) -> bool {
        self.left_with.is_none() && self.source_end.is_none()
    }

    /// Returns the note with `format` as its file format. The format is recorded only if it differs
    /// from that of the schema.
    pub fn with_format(self, schema: &Schema, format: RedbFormat) -> RedbNote {
        let redb_format = Some(format.number()).filter(|it| *it != schema.redb_format.number());
        RedbNote { redb_format, is_of_redb_2: format == RedbFormat::V3OfRedb2, ..self }
    }

    /// The note of the same log in a file of `format`. `None` if its rows would have other bytes there.
    pub fn in_format(&self, schema: &Schema, format: RedbFormat) -> Option<RedbNote> {
        let mut note = self.clone().with_format(schema, format);
        if format.is_of_redb_2() != self.format(schema).is_of_redb_2()
            && let Some(description) = note.described.take()
        {
            note.described = Some(description.in_release(format.is_of_redb_2())?);
        }
        Some(note)
    }

    /// Returns the note with `files` as its file names. `files` is `None` for a log in a single
    /// file.
    pub fn with_files(self, files: Option<Names>) -> RedbNote {
        RedbNote { files, ..self }
    }

    /// Returns the note with a list of the tables in `layout` that a group lacks. `tables` are the
    /// tables that the group has.
    pub fn with_absent_tables(self, tables: &GroupTables, layout: &Layout) -> RedbNote {
        if tables.log.is_none() && tables.record_tables.is_empty() {
            return self.without_absent_tables();
        }
        let mut absent = Vec::new();
        if tables.log.is_none() {
            absent.push(layout.logs.names.pattern());
        }
        let exists = |records: &RecordTables| {
            // Two kinds of tables need no note: those that all groups share, and single-row tables,
            // which are only created when their row is written.
            records.key == KeyForm::Unit
                || records.key.contains_group()
                || tables.record_tables.iter().any(|(own, _)| own.names == records.names)
        };
        for records in layout.confs.iter() {
            if !exists(records) {
                absent.push(records.names.pattern());
            }
        }
        RedbNote { absent, ..self }
    }

    /// Returns the note of a group that lacks no table.
    pub fn without_absent_tables(self) -> RedbNote {
        RedbNote { absent: Vec::new(), ..self }
    }

    /// Records that the group has the table that `names` describes.
    pub fn add_table(&mut self, names: &Names) {
        self.absent.retain(|pattern| *pattern != names.pattern());
    }

    /// Whether the group lacks the table that `names` describes.
    pub fn has_no_table(&self, names: &Names) -> bool {
        self.absent.contains(&names.pattern())
    }

    /// Reads a note. Returns an empty note if the bytes are not a redb note, for example because
    /// another format wrote them.
    pub fn read(note: &[u8]) -> RedbNote {
        RECENT_NOTES.with_borrow_mut(|recent| {
            if let Some((_, parsed)) = recent.iter().find(|(bytes, _)| bytes == note) {
                return parsed.clone();
            }
            let parsed: RedbNote = serde_json::from_slice(note).unwrap_or_default();
            recent.truncate(RECENT_NOTES_MAX - 1);
            recent.push_front((note.to_vec(), parsed.clone()));
            parsed
        })
    }

    /// The bytes of the note; empty if all fields have their defaults.
    pub fn write(&self) -> SharedBytes {
        let bytes = if *self == RedbNote::default() {
            Vec::new()
        } else {
            serde_json::to_vec(self).unwrap_or_default()
        };
        SharedBytes::from(bytes)
    }

    /// The log's original file format.
    pub fn format(&self, schema: &Schema) -> RedbFormat {
        if self.is_of_redb_2 {
            return RedbFormat::V3OfRedb2;
        }
        self.redb_format.and_then(RedbFormat::of_number).unwrap_or(schema.redb_format)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::formats::redb::schemas;

    #[test]
    fn a_note_contains_only_what_does_not_follow_from_the_schema() {
        let mocra = schemas::named("mocra").unwrap();
        let usual = RedbNote::new(mocra, &mocra.layout, mocra.redb_format);
        assert!(usual.write().is_empty());
        let newer = RedbNote::new(mocra, &mocra.layout, RedbFormat::V3);
        assert_eq!(&*newer.write(), br#"{"redb_format":3}"#);
        let read = RedbNote::read(&newer.write());
        assert_eq!((read.format(mocra), read.layout), (RedbFormat::V3, None));
        let json = schemas::named("openraft-json").unwrap();
        let note = RedbNote::new(json, &json.layout, RedbFormat::V2);
        let note = note.with_files(Some(Names::of_pattern("group-{}.redb")));
        let read = RedbNote::read(&note.write());
        assert_eq!(read, note);
        assert_eq!((read.format(json), read.layout), (RedbFormat::V2, Some(json.layout.clone())));
    }

    #[test]
    fn notes_of_other_formats_are_ignored_and_those_of_older_versions_are_read() {
        let json = schemas::named("openraft-json").unwrap();
        for other in [&b""[..], b"rLg1", b"[1]", b"{\"logs\":3}"] {
            assert_eq!(RedbNote::read(other), RedbNote::default());
        }
        let old = serde_json::to_vec(&json.layout).unwrap();
        let read = RedbNote::read(&old);
        assert_eq!((&read.layout, read.format(json)), (&Some(json.layout.clone()), RedbFormat::V3));
        assert_eq!(&*read.write(), old);
    }
}
