//! How programs store their Raft logs in RocksDB. To support another program, add its layout to
//! [`ALL`]. A RocksDB database consists of column families, which are named sets of key-value rows.

use std::path::Path;

use crate::api::{Format, Holds, Profile, VoteForm};
use crate::codec::{Encoding, Flavor, LeaderIdForm, ValueCodec};
use crate::containers::rocksdb::Sample;
use crate::formats::rocksdb::jraft::vote_file;
use raftlog_model::{EntryKind, LogIndex};
use raftlog_vfs::Fs;

/// How one library or program stores its log.
pub struct Layout {
    /// What the log can hold. [`Profile::schema`] is the name of the layout.
    pub profile: Profile,
    /// The name of the library or program, for messages.
    pub project: &'static str,
    /// Column families that every database with this layout has.
    pub families: &'static [&'static str],
    /// Whether there may be other column families, such as those of a state machine.
    pub may_have_more: bool,
    /// The column family that contains the entries.
    pub logs: &'static str,
    /// The format of entry keys.
    pub keys: Keys,
    /// The possible entry encodings. Sampled rows determine which one a database uses.
    pub codecs: &'static [ValueCodec],
    /// Where the term, the vote and other state are stored.
    pub state: &'static [StatePlace],
}

/// The format of entry keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keys {
    /// The index in big-endian order.
    Index,
    /// TiKV's keys: `01 02 <region> 01 <index>` for an entry, and `01 02 <region> 02` for the
    /// region's state. A region is a Raft group.
    Regions,
}

/// Where a log stores state besides its entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatePlace {
    /// Every row of a column family.
    Family(&'static str),
    /// A column family, and a key whose value is the first index of the log. Rows with lower
    /// indexes may still exist, but count as deleted.
    FirstIndex(&'static str, &'static str),
    /// SOFAJRaft's file with the term and the vote, beside the database.
    VoteFile,
}

const ONE_GROUP: bool = false;
const MANY_GROUPS: bool = true;

/// What a layout can hold. `index_min` is the lowest index of an entry.
const fn profile(schema: &'static str, many_groups: bool, index_min: u64) -> Profile {
    Profile {
        format: Format::RocksDb,
        schema,
        holds: Holds {
            many_groups,
            holes: true,
            terms: true,
            appended_at: false,
            time_form_matters: false,
            extensions: false,
            notes: true,
            nil_payload: true,
            // Only TiKV's layout has many groups, and only its profile holds a commit index.
            commit: many_groups,
            vote: VoteForm::Both,
            stable_keys: true,
            snapshot_marker: false,
        },
        kinds: &EntryKind::ALL,
        index_min,
        index_usual_min: index_min,
        // RocksDB's limit on the size of a value.
        entry_bytes_max: u32::MAX as u64,
        memberships: &[],
    }
}

/// The known layouts. [`detect_layout`] uses the first one that matches the column families of a
/// database and one of its rows.
pub static ALL: [Layout; 4] = [
    Layout {
        profile: profile("sofa-jraft", ONE_GROUP, 1),
        project: "SOFAJRaft, which Nacos uses",
        families: &["default", "Configuration"],
        may_have_more: false,
        logs: "default",
        keys: Keys::Index,
        codecs: &[ValueCodec::Sofa],
        state: &[
            StatePlace::FirstIndex("Configuration", "meta/firstLogIndex"),
            StatePlace::VoteFile,
        ],
    },
    Layout {
        profile: profile("openraft", ONE_GROUP, 0),
        project: "openraft's RocksDB stores",
        families: &["default", "logs", "meta"],
        may_have_more: true,
        logs: "logs",
        keys: Keys::Index,
        codecs: &[
            ValueCodec::Openraft(Encoding::Json, LeaderIdForm::TermAndNode),
            ValueCodec::Openraft(Encoding::Json, LeaderIdForm::Term),
            ValueCodec::Openraft(Encoding::Msgpack, LeaderIdForm::TermAndNode),
            ValueCodec::Openraft(Encoding::Msgpack, LeaderIdForm::Term),
            ValueCodec::Openraft(Encoding::Bincode, LeaderIdForm::TermAndNode),
            ValueCodec::Openraft(Encoding::Bincode, LeaderIdForm::Term),
        ],
        state: &[StatePlace::Family("meta")],
    },
    Layout {
        profile: profile("d-engine", ONE_GROUP, 1),
        project: "d-engine",
        families: &["default", "logs", "meta"],
        may_have_more: true,
        logs: "logs",
        keys: Keys::Index,
        codecs: &[ValueCodec::DEngine],
        state: &[StatePlace::Family("meta")],
    },
    Layout {
        profile: profile("tikv-raftdb", MANY_GROUPS, 1),
        project: "TiKV's raftdb",
        families: &["default"],
        may_have_more: false,
        logs: "default",
        keys: Keys::Regions,
        codecs: &[ValueCodec::Protobuf(Flavor::Eraftpb)],
        state: &[],
    },
];

/// What a TiKV key refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RegionKey {
    Entry(LogIndex),
    State,
}

/// The prefix of every region key.
const REGION_PREFIX: [u8; 2] = [1, 2];
/// The byte after the region id in an entry key.
const ENTRY: u8 = 1;
/// The byte after the region id in a state key.
const STATE: u8 = 2;

impl Keys {
    /// The key of an entry. `region` is ignored if the database has only one log.
    pub fn entry(self, region: u64, index: LogIndex) -> Vec<u8> {
        let index = index.0.to_be_bytes();
        match self {
            Keys::Index => index.to_vec(),
            Keys::Regions => [&REGION_PREFIX[..], &region.to_be_bytes(), &[ENTRY], &index].concat(),
        }
    }

    /// A key that sorts after all entries of `region`; `None` if the database has only one log.
    pub fn end_of_region(self, region: u64) -> Option<Vec<u8>> {
        (self == Keys::Regions).then(|| region_state(region))
    }

    /// The index in an entry key.
    pub fn index(self, key: &[u8]) -> Option<LogIndex> {
        match self {
            Keys::Index => key.try_into().ok().map(u64::from_be_bytes).map(LogIndex),
            Keys::Regions => match region_key(key)? {
                (_, RegionKey::Entry(index)) => Some(index),
                (_, RegionKey::State) => None,
            },
        }
    }
}

/// The key of a region's state.
pub fn region_state(region: u64) -> Vec<u8> {
    [&REGION_PREFIX[..], &region.to_be_bytes(), &[STATE]].concat()
}

/// Splits a TiKV key into the region id and what the key refers to.
pub fn region_key(key: &[u8]) -> Option<(u64, RegionKey)> {
    let (region, rest) = key.strip_prefix(&REGION_PREFIX)?.split_first_chunk::<8>()?;
    let region_key = match rest {
        [STATE] => RegionKey::State,
        [ENTRY, index @ ..] => {
            RegionKey::Entry(LogIndex(u64::from_be_bytes(index.try_into().ok()?)))
        }
        _ => return None,
    };
    Some((u64::from_be_bytes(*region), region_key))
}

/// Determines a database's layout and entry encoding. Chooses the first layout that has the
/// database's column families and in which a sampled row is valid. Returns `None` if there is no
/// such layout. If the sample has no rows, the column families alone decide.
pub fn detect_layout(sample: &Sample) -> Option<(&'static Layout, ValueCodec)> {
    let matching = || ALL.iter().filter(|layout| layout.has_families_of(sample));
    let found_by_row = matching().find_map(|layout| {
        let codec_of_row =
            |row| layout.codecs.iter().find(|codec| layout.recognises_row(**codec, row));
        Some((layout, *sample.rows.iter().find_map(codec_of_row)?))
    });
    // Without rows, the column families decide. Every database has the `default` family, so at
    // least one more is needed to identify a layout.
    if sample.rows.is_empty() && sample.families.len() > 1 {
        let layout = matching().next()?;
        return Some((layout, *layout.codecs.first()?));
    }
    found_by_row
}

/// Whether a database whose rows raftlog cannot read is probably a Raft log, judging by its column
/// families. TiKV's log has only the family `default`, like many other databases. So a database
/// only counts as TiKV's log if it also has region keys, or is named like TiKV's log directory
/// (`has_tikv_name`).
pub fn is_unsupported_log(sample: &Sample, has_tikv_name: bool) -> bool {
    let is_tikv = has_tikv_name || sample.table_bounds.iter().any(|key| region_key(key).is_some());
    let fits = |layout: &Layout| {
        layout.has_families_of(sample) && (layout.keys != Keys::Regions || is_tikv)
    };
    sample.unsupported.is_some() && ALL.iter().any(fits)
}

/// Recognises the layout of a missing or damaged database in `dir` by its surroundings. SOFAJRaft
/// keeps a state file next to its database, and a server may expect one at this path.
pub fn detect_layout_from_surroundings(
    fs: &dyn Fs,
    dir: &Path,
    is_expected: bool,
) -> Option<(&'static Layout, ValueCodec)> {
    let layout = ALL.iter().find(|layout| layout.state.contains(&StatePlace::VoteFile));
    let layout = layout.filter(|_| is_expected || vote_file(fs, dir).is_some())?;
    Some((layout, *layout.codecs.first()?))
}

impl Layout {
    /// Whether a database with this layout can have the column families of `sample`.
    fn has_families_of(&self, sample: &Sample) -> bool {
        let has = |name: &&str| sample.families.iter().any(|family| family == name);
        let has_same_count = self.families.len() == sample.families.len();
        self.families.iter().all(has) && (has_same_count || self.may_have_more)
    }

    /// Whether a row is a valid entry or state record in this layout and the encoding `codec`. The
    /// same row may be valid in other layouts or encodings too.
    fn recognises_row(
        &self,
        codec: ValueCodec,
        (family, key, value): &(String, Vec<u8>, Vec<u8>),
    ) -> bool {
        if family == self.logs {
            return match (self.keys.index(key), region_key(key)) {
                (Some(index), _) => codec.term_if_index_matches(value, index).is_some(),
                (None, Some((_, RegionKey::State))) => self.keys == Keys::Regions,
                _ => false,
            };
        }
        self.state.iter().any(|place| match place {
            StatePlace::Family(name) => {
                name == family
                    && (codec.hard_state(value).is_some() || codec.log_id(value).is_some())
            }
            StatePlace::FirstIndex(name, first) => name == family && first.as_bytes() == key,
            StatePlace::VoteFile => false,
        })
    }
}

/// The encoding of logs with this schema, even if they have been converted to another format.
/// `None` for openraft, which has several encodings: the schema of an openraft log is the name of
/// its encoding, not the name of the layout.
pub fn codec_of(schema: &str) -> Option<ValueCodec> {
    let layout = ALL.iter().find(|layout| layout.profile.schema == schema)?;
    layout.codecs.first().copied().filter(|_| layout.codecs.len() == 1)
}
