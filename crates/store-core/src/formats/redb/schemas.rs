//! The schemas of known projects that keep their Raft log in redb. Other projects are covered by
//! generic schemas, one per encoding.
//!
//! A schema describes the tables of a log, their types and encoding, and what they can hold. A log
//! that is converted to another format keeps its schema name, so that it can be written back to the
//! same tables.

use std::borrow::Cow;
use std::sync::LazyLock;

use crate::api::{
    Format, HASHICORP_MEMBERSHIPS, Holds, Names, Profile, RedbFormat, SinkOptions, VoteForm,
};
use crate::codec::{Encoding, Flavor, HASHICORP_KINDS, INDEX_USUAL_MIN, LeaderIdForm, ValueCodec};
use crate::formats::redb::described::SCHEMA_NAME;
use crate::formats::redb::layout::{KeyForm, Layout, LogTables, RecordTables, ValueForm};
use raftlog_model::EntryKind;

/// How a project keeps its Raft log in redb.
pub struct Schema {
    /// What the tables can hold. The schema name is [`Profile::schema`].
    pub profile: Profile,
    /// What a directory with one file per group can hold.
    profile_of_files: Profile,
    /// Name, version and encoding of the project, in one line.
    pub project: &'static str,
    /// The names and types of the tables.
    pub layout: Layout,
    /// How entries are encoded.
    pub codec: ValueCodec,
    /// Whether this is a known project with fixed tables. In a generic schema, tables are
    /// identified by their contents.
    pub known: bool,
    /// Whether a node may have one file per group. If not, files whose names differ only in a
    /// number are treated as copies, and not as different groups.
    pub file_a_group: bool,
    /// The file format that the project's release of redb writes.
    pub redb_format: RedbFormat,
    /// Whether logs of this project can have a lower term after a higher one.
    pub terms_may_fall: bool,
    /// Whether logs from other stores can be written in this schema.
    pub takes_any: bool,
}

impl Schema {
    /// The name for `--redb-schema`.
    pub fn name(&self) -> &'static str {
        self.profile.schema
    }

    /// The layout for a log that did not come from a redb file. A schema that is not `known` has no
    /// record table, so the vote and other records go into the table `conf`.
    pub(crate) fn layout_for_new_log(&self) -> Layout {
        let confs =
            if self.known { self.layout.confs.clone() } else { Cow::Borrowed(&ANY_CONF[..]) };
        Layout { confs, ..self.layout.clone() }
    }
}

/// The schemas of known projects, the default first. To support another project, add its schema
/// here.
pub(crate) static KNOWN: [&Schema; 12] = [
    &schema(
        ("raft-boltdb", "the entries of hashicorp/raft-boltdb, with two tables for each group"),
        (ValueCodec::RaftLog, RedbFormat::V3),
        logs(Names::with_groups("logs", "logs/"), KeyForm::U64, ValueForm::Bytes),
        &CONF,
    ),
    &schema(
        ("mocra", "mocra-cluster 0.5: openraft 0.9 in msgpack"),
        (ValueCodec::Openraft(Encoding::Msgpack, LeaderIdForm::TermAndNode), RedbFormat::V2),
        log_by_index("raft_logs"),
        &RAFT_META,
    ),
    &schema(
        ("zlayer", "zlayer-consensus 0.14: openraft 0.9 in postcard"),
        (ValueCodec::Openraft(Encoding::Postcard, LeaderIdForm::TermAndNode), RedbFormat::V2),
        log_by_index("log_entries"),
        &META,
    ),
    &schema(
        ("rivven", "rivven-cluster 0.0.22: openraft 0.9 in postcard"),
        (ValueCodec::Openraft(Encoding::Postcard, LeaderIdForm::TermAndNode), RedbFormat::V2),
        log_by_index("raft_logs"),
        &RAFT_STATE,
    ),
    &schema(
        ("tatara", "tatara-engine 0.2: openraft 0.9 in JSON"),
        (ValueCodec::Openraft(Encoding::Json, LeaderIdForm::TermAndNode), RedbFormat::V3),
        log_by_index("raft_log"),
        &RAFT_META,
    ),
    &schema(
        ("nodedb", "nodedb-cluster 0.4: one file for each group, msgpack"),
        (ValueCodec::Nodedb, RedbFormat::V2),
        logs(Names::one("raft.entries"), KeyForm::Bytes, ValueForm::Bytes),
        &DOTTED_META,
    ),
    &schema(
        ("sorock", "sorock 0.12: two tables for each shard, bincode"),
        (ValueCodec::Sorock, RedbFormat::V3),
        logs(Names::each("log-"), KeyForm::U64, ValueForm::Vec),
        &BALLOTS,
    ),
    &schema(
        ("sorock-0.13", "sorock 0.13: one table for each shard and one for all ballots, bincode"),
        (ValueCodec::Sorock, RedbFormat::V3),
        logs(Names::each("log."), KeyForm::U64, ValueForm::Vec),
        &BALLOT_TABLE,
    ),
    &schema(
        ("hirnd", "hirnd 0.1: openraft in bincode 1"),
        (ValueCodec::Openraft(Encoding::Bincode, LeaderIdForm::TermAndNode), RedbFormat::V2),
        log_by_index("log"),
        &VOTE_AND_META,
    ),
    &schema(
        ("aspen", "aspen: openraft 0.10 in bincode 1"),
        (ValueCodec::Openraft(Encoding::Bincode, LeaderIdForm::TermAndNode), RedbFormat::V2),
        log_by_index("raft_log"),
        &RAFT_META,
    ),
    &schema(
        ("blixard", "blixard: raft-rs with custom entries"),
        (ValueCodec::Blixard, RedbFormat::V2),
        log_by_index("raft_log"),
        &RAFT_RS,
    ),
    &schema(
        ("arrow", "an Arrow store over raft-rs: eraftpb in protobuf"),
        (ValueCodec::Protobuf(Flavor::Eraftpb), RedbFormat::V3),
        log_by_index("raft_entries"),
        &RAFT_RS,
    ),
];

static CONF: [RecordTables; 1] =
    [record_tables(Names::with_groups("conf", "conf/"), KeyForm::Text, ValueForm::Bytes, "")];
static ANY_CONF: [RecordTables; 1] = [records("conf")];
static META: [RecordTables; 1] = [records("meta")];
static RAFT_META: [RecordTables; 1] = [records("raft_meta")];
static DOTTED_META: [RecordTables; 1] = [records("raft.meta")];
static RAFT_STATE: [RecordTables; 1] = [records("raft_state")];
static VOTE_AND_META: [RecordTables; 2] = [
    record_tables(Names::one("vote"), KeyForm::Bytes, ValueForm::Bytes, "vote"),
    record_tables(Names::one("meta"), KeyForm::Bytes, ValueForm::Bytes, ""),
];
static RAFT_RS: [RecordTables; 3] = [
    record_tables(
        Names::one("raft_hard_state"),
        KeyForm::Text,
        ValueForm::Bytes,
        "raft_hard_state",
    ),
    record_tables(
        Names::one("raft_conf_state"),
        KeyForm::Text,
        ValueForm::Bytes,
        "raft_conf_state",
    ),
    records("raft_snapshot"),
];
static BALLOTS: [RecordTables; 1] =
    [record_tables(Names::each("ballot-"), KeyForm::Unit, ValueForm::Vec, "ballot")];
static BALLOT_TABLE: [RecordTables; 1] =
    [record_tables(Names::one("ballot"), KeyForm::Group, ValueForm::Vec, "ballot")];

/// Tables with the vote and other records. When a row is read, `label` is prepended to its key.
const fn record_tables(
    names: Names,
    key: KeyForm,
    value: ValueForm,
    label: &'static str,
) -> RecordTables {
    RecordTables { names, key, value, label: Cow::Borrowed(label) }
}

/// A single table with the vote and other records, keyed by record name.
const fn records(table: &'static str) -> RecordTables {
    record_tables(Names::one(table), KeyForm::Text, ValueForm::Bytes, "")
}

const fn logs(names: Names, key: KeyForm, value: ValueForm) -> LogTables {
    LogTables { names, key, value }
}

/// One log whose keys are indexes and whose values are bytes.
const fn log_by_index(table: &'static str) -> LogTables {
    logs(Names::one(table), KeyForm::U64, ValueForm::Bytes)
}

const fn schema(
    (name, project): (&'static str, &'static str),
    (codec, redb_format): (ValueCodec, RedbFormat),
    logs: LogTables,
    record_tables: &'static [RecordTables],
) -> Schema {
    let has_table_for_each_group = logs.names.around.is_some();
    Schema {
        profile: profile(name, codec, has_table_for_each_group),
        profile_of_files: profile(name, codec, MANY_GROUPS),
        project,
        layout: Layout { logs, confs: Cow::Borrowed(record_tables) },
        codec,
        known: true,
        file_a_group: matches!(codec, ValueCodec::Nodedb),
        redb_format,
        // When sorock reads an entry, it uses the term of the previous entry as the entry's own, so
        // a log may contain entries whose terms are too low.
        terms_may_fall: matches!(codec, ValueCodec::Sorock),
        takes_any: matches!(codec, ValueCodec::RaftLog),
    }
}

/// Argument of [`profile`]: the schema can hold many groups.
const MANY_GROUPS: bool = true;

const fn profile(schema: &'static str, codec: ValueCodec, many_groups: bool) -> Profile {
    let is_hashicorp = matches!(codec, ValueCodec::RaftLog);
    Profile {
        format: Format::Redb,
        schema,
        // Every schema except raft-boltdb accepts only logs that were read in that same schema, so
        // it can hold everything they contain.
        holds: Holds {
            many_groups,
            holes: true,
            terms: !matches!(codec, ValueCodec::Raw),
            appended_at: is_hashicorp,
            time_form_matters: false,
            extensions: is_hashicorp,
            notes: false,
            nil_payload: true,
            commit: !is_hashicorp,
            vote: if is_hashicorp { VoteForm::Bytes } else { VoteForm::Both },
            stable_keys: true,
            snapshot_marker: !is_hashicorp,
        },
        kinds: if is_hashicorp { &HASHICORP_KINDS } else { &EntryKind::ALL },
        index_min: 0,
        // openraft's logs begin at 0.
        index_usual_min: if is_hashicorp { INDEX_USUAL_MIN } else { 0 },
        // The largest value that redb accepts.
        entry_bytes_max: 3 << 30,
        memberships: if is_hashicorp { &HASHICORP_MEMBERSHIPS } else { &[] },
    }
}

/// One generic schema per encoding, for logs with arbitrary table names.
static GENERIC: LazyLock<Vec<Schema>> = LazyLock::new(|| {
    let any = |codec: ValueCodec| {
        // These encodings share their name with a known project's schema, so add a suffix.
        let name = match codec {
            ValueCodec::Sorock => "sorock-any",
            ValueCodec::Nodedb => "nodedb-any",
            ValueCodec::Blixard => "blixard-any",
            _ => codec.as_str(),
        };
        let project = "entries in this encoding, in the tables that the log came from";
        let tables = log_by_index("logs");
        let schema = schema((name, project), (codec, RedbFormat::V3), tables, &[]);
        let profile = profile(name, codec, MANY_GROUPS);
        Schema { profile, known: false, file_a_group: true, ..schema }
    };
    ValueCodec::IN_REDB.iter().copied().map(any).collect()
});

/// The schema of a log that is read by a layout. Nobody can name it, because it says nothing without
/// that layout.
#[doc(hidden)]
pub(crate) fn described(has_terms: bool) -> &'static Schema {
    const fn with_terms(terms: bool) -> Schema {
        let project = "the tables, types and bytes of the application";
        let mut schema = schema(
            (SCHEMA_NAME, project),
            (ValueCodec::Raw, RedbFormat::V3),
            log_by_index("logs"),
            &[],
        );
        (schema.known, schema.file_a_group) = (false, true);
        (schema.profile.holds.terms, schema.profile.holds.many_groups) = (terms, MANY_GROUPS);
        schema.profile_of_files.holds.terms = terms;
        schema
    }
    static WITH_TERMS: Schema = with_terms(true);
    static WITHOUT_TERMS: Schema = with_terms(false);
    if has_terms { &WITH_TERMS } else { &WITHOUT_TERMS }
}

/// Like [`named`], for the name that a log records.
pub(crate) fn recorded(name: &str) -> Option<&'static Schema> {
    if name == SCHEMA_NAME { Some(described(true)) } else { named(name) }
}

/// All schemas: the known projects first, then the generic schemas.
pub fn all() -> impl Iterator<Item = &'static Schema> {
    KNOWN.into_iter().chain(GENERIC.iter())
}

/// The schema with this name.
pub fn named(name: &str) -> Option<&'static Schema> {
    all().find(|schema| schema.name() == name)
}

/// The generic schema for this encoding.
pub(crate) fn of_codec(codec: ValueCodec) -> &'static Schema {
    GENERIC.iter().find(|schema| schema.codec == codec).unwrap_or(default())
}

/// The schema of the known project that this encoding identifies. `None` if other programs may use
/// the same encoding.
pub(crate) fn identified_by_codec(codec: ValueCodec) -> Option<&'static Schema> {
    let is_common = codec.may_match_by_chance() || matches!(codec, ValueCodec::Openraft(..));
    KNOWN.into_iter().find(|schema| !is_common && schema.codec == codec)
}

/// The default schema. The unnamed group has the tables `logs` and `conf`, and the group NAME has
/// `logs/NAME` and `conf/NAME`. Values are encoded exactly as in raft-boltdb.
pub fn default() -> &'static Schema {
    let [default, ..] = KNOWN;
    default
}

/// The schema requested in `options`, or the default.
pub fn of_target(options: &SinkOptions) -> &'static Schema {
    let given = options.redb_schema.as_deref().and_then(recorded);
    given.unwrap_or_else(default)
}

/// What a directory can hold if it has one file per group, each in `schema`.
pub(crate) fn profile_of_files(schema: &'static Schema) -> &'static Profile {
    &schema.profile_of_files
}
