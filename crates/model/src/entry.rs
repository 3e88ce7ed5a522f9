//! An entry of a Raft log, with every field that any format can store. A field that a format does
//! not have is empty.

use crate::{IndexRange, LogId, LogIndex, Place, SharedBytes, Term};

/// The purpose of an entry, independent of any Raft library.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum EntryKind {
    /// Application data: hashicorp's LogCommand, etcd's EntryNormal, openraft's Normal.
    Command,
    /// The first entry of a new leader, with nothing to apply: openraft's Blank.
    Noop,
    /// Hashicorp's barrier. It changes nothing, but the leader waits until it is applied.
    Barrier,
    /// All members of the cluster.
    Configuration,
    /// All members after one was added, as old versions of hashicorp/raft store them.
    AddPeer,
    /// All members after one was removed, as old versions of hashicorp/raft store them.
    RemovePeer,
    /// A membership change for one member: etcd's raftpb.ConfChange.
    ConfChange,
    /// A membership change for several members: etcd's raftpb.ConfChangeV2.
    ConfChangeV2,
    /// The entry's kind is stored as a number that the Raft libraries of its format do not define.
    Unknown,
}

impl EntryKind {
    /// Every kind, in the order of the enum.
    pub const ALL: [EntryKind; 9] = [
        EntryKind::Command,
        EntryKind::Noop,
        EntryKind::Barrier,
        EntryKind::Configuration,
        EntryKind::AddPeer,
        EntryKind::RemovePeer,
        EntryKind::ConfChange,
        EntryKind::ConfChangeV2,
        EntryKind::Unknown,
    ];

    /// The name of this kind, as used in all output and on the command line.
    pub fn as_str(self) -> &'static str {
        match self {
            EntryKind::Command => "command",
            EntryKind::Noop => "noop",
            EntryKind::Barrier => "barrier",
            EntryKind::Configuration => "configuration",
            EntryKind::AddPeer => "add-peer",
            EntryKind::RemovePeer => "remove-peer",
            EntryKind::ConfChange => "conf-change",
            EntryKind::ConfChangeV2 => "conf-change-v2",
            EntryKind::Unknown => "unknown",
        }
    }
}

/// The encoding of an append time in hashicorp/raft. Some programs can read only one of the two.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum TimeForm {
    /// The old go-msgpack encoding: Go's binary time format, which includes the zone.
    Old,
    /// The msgpack timestamp payload, in UTC.
    New,
}

/// The zone of an append time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Zone {
    /// Marked as UTC. Go distinguishes this from a zone with the offset 0.
    Utc,
    /// Seconds east of UTC.
    East {
        /// Offset in seconds, negative west of UTC.
        seconds: i32,
    },
}

/// A timestamp, with the encoding and the time zone that it has in the source.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct AppendInstant {
    /// Seconds since 1970-01-01T00:00:00Z, negative before. Go's zero time is -62135596800.
    pub unix_seconds: i64,
    /// Nanoseconds of the second, 0 to 999,999,999.
    pub nanoseconds: u32,
    /// The encoding in the source.
    pub form: TimeForm,
    /// The zone in the source.
    pub zone: Zone,
}

impl AppendInstant {
    /// Unix seconds of Go's zero time, year 1.
    pub const ZERO_UNIX_SECONDS: i64 = -62_135_596_800;

    /// Whether this is Go's zero time, which means "not set".
    pub fn is_zero(&self) -> bool {
        self.unix_seconds == Self::ZERO_UNIX_SECONDS && self.nanoseconds == 0
    }
}

/// When a leader added an entry to its log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum AppendTime {
    /// The source has no such field.
    #[default]
    Absent,
    /// The field exists and is nil.
    Nil,
    /// A time. It may be Go's zero time.
    At(AppendInstant),
}

impl AppendTime {
    /// The time; `None` if it is absent, nil or Go's zero time.
    pub fn instant(&self) -> Option<&AppendInstant> {
        match self {
            AppendTime::At(instant) if !instant.is_zero() => Some(instant),
            _ => None,
        }
    }
}

/// What an entry contains in addition to index, term, kind and payload.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct EntryExtra {
    /// Extensions of hashicorp/raft. `None` is nil, which programs distinguish from empty.
    pub extensions: Option<SharedBytes>,
    /// When the leader added the entry.
    pub appended_at: AppendTime,
    /// Data that the source format stores with the entry, but for which [`Entry`] has no field,
    /// such as unknown fields or the leader's node id. Only the code for that format can decode
    /// these bytes. Usually empty.
    pub note: SharedBytes,
}

/// One entry of a Raft log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Entry {
    /// Position in the log.
    pub index: LogIndex,
    /// Term in which it was proposed.
    pub term: Term,
    /// What it is for.
    pub kind: EntryKind,
    /// The numeric code of the kind in the source, if it has one.
    pub kind_code: Option<u32>,
    /// Application data. `None` is nil, which some formats distinguish from empty.
    pub payload: Option<SharedBytes>,
    /// Everything else.
    pub extra: EntryExtra,
}

impl Entry {
    /// An entry that holds application data.
    pub fn command(index: LogIndex, term: Term, payload: &[u8]) -> Entry {
        Entry {
            index,
            term,
            kind: EntryKind::Command,
            kind_code: None,
            payload: Some(SharedBytes::from(payload)),
            extra: EntryExtra::default(),
        }
    }

    /// The entry's index and term.
    pub fn id(&self) -> LogId {
        LogId { index: self.index, term: self.term }
    }

    /// The entry without its data. `place` is where the entry is stored.
    pub fn head(&self, place: Option<Place>) -> EntryHead {
        EntryHead {
            index: self.index,
            term: self.term,
            kind: self.kind,
            kind_code: self.kind_code,
            payload_len_bytes: self.payload_bytes().len() as u64,
            extensions_len_bytes: self.extensions_bytes().len() as u64,
            place,
        }
    }

    /// The payload; empty if it is nil.
    #[inline]
    pub fn payload_bytes(&self) -> &[u8] {
        self.payload.as_deref().unwrap_or_default()
    }

    /// The extensions; empty if they are nil.
    #[inline]
    pub fn extensions_bytes(&self) -> &[u8] {
        self.extra.extensions.as_deref().unwrap_or_default()
    }
}

/// A run: consecutive entries with the same term and kind, without their data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeadRun {
    /// Their indexes, without holes.
    pub range: IndexRange,
    /// Term in which they were proposed.
    pub term: Term,
    /// What they are for.
    pub kind: EntryKind,
    /// The numeric code of the kind in the source, if it has one.
    pub kind_code: Option<u32>,
    /// Total length of the payloads.
    pub payload_bytes: u64,
    /// Length of the longest payload.
    pub payload_bytes_max: u64,
    /// Total length of the encoded entries.
    pub encoded_bytes: u64,
}

impl HeadRun {
    /// The run that consists of one entry. An [`EntryHead`] lacks the length of the encoded entry,
    /// so `encoded_bytes` only includes payload and extensions.
    #[inline]
    pub fn single(head: &EntryHead) -> HeadRun {
        HeadRun {
            range: IndexRange::single(head.index),
            term: head.term,
            kind: head.kind,
            kind_code: head.kind_code,
            payload_bytes: head.payload_len_bytes,
            payload_bytes_max: head.payload_len_bytes,
            encoded_bytes: head.payload_len_bytes.saturating_add(head.extensions_len_bytes),
        }
    }

    /// Adds the run `next`, if it follows directly and has the same term and kind. Returns whether
    /// `next` was added.
    #[inline]
    pub fn join(&mut self, next: &HeadRun) -> bool {
        let is_next = self.range.last().next() == Some(next.range.first());
        let is_alike =
            (self.term, self.kind, self.kind_code) == (next.term, next.kind, next.kind_code);
        let range = IndexRange::new(self.range.first(), next.range.last());
        let Some(range) = range.filter(|_| is_next && is_alike) else { return false };
        self.range = range;
        self.payload_bytes = self.payload_bytes.saturating_add(next.payload_bytes);
        self.payload_bytes_max = self.payload_bytes_max.max(next.payload_bytes_max);
        self.encoded_bytes = self.encoded_bytes.saturating_add(next.encoded_bytes);
        true
    }

    /// The run without its first entry, whose payload has `payload_bytes` bytes; `None` if no entry
    /// is left. `payload_bytes_max` and `encoded_bytes` keep their values, because the new ones are
    /// not known.
    pub fn without_first(&self, payload_bytes: u64) -> Option<HeadRun> {
        let range = IndexRange::new(self.range.first().next()?, self.range.last())?;
        let payload_bytes = self.payload_bytes.saturating_sub(payload_bytes);
        Some(HeadRun { range, payload_bytes, ..*self })
    }
}

/// An entry without its data. This is enough to list entries, and to check that a log follows the
/// rules of Raft.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EntryHead {
    /// Position in the log.
    pub index: LogIndex,
    /// Term in which it was proposed.
    pub term: Term,
    /// What it is for.
    pub kind: EntryKind,
    /// The numeric code of the kind in the source, if it has one.
    pub kind_code: Option<u32>,
    /// Length of the payload.
    pub payload_len_bytes: u64,
    /// Length of the extensions.
    pub extensions_len_bytes: u64,
    /// Where the entry is in the file, if the format's reader reports it.
    pub place: Option<Place>,
}
