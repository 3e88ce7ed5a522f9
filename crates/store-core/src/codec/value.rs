//! The supported entry encodings, and the code that reads entries and records in each of them. A
//! record is any stored value other than an entry, such as a vote or a log id.

use std::ops::Range;

use crate::codec::framed::{ParsedEntry, Suffix, parts_of_value, write_value};
use crate::codec::openraft::{self, Encoding, LeaderIdForm};
use crate::codec::raft_protobuf::{self, Flavor};
use crate::codec::{
    DecodedHead, DecodedLog, decode_in, json, projects, raft_log, raft_log_write, sofa,
};
use raftlog_model::{
    AsEntryRef, Dialect, Entry, EntryKind, EntryRanges, EntryRef, FaultKind, HardState, LogId,
    LogIndex, NodeIds, SharedBytes, Term, Vote,
};

/// How the entries of a table are encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ValueCodec {
    /// hashicorp/raft's Log in msgpack, as raft-boltdb stores it.
    RaftLog,
    /// openraft's Entry.
    Openraft(Encoding, LeaderIdForm),
    /// The protobuf Entry of etcd or raft-rs.
    Protobuf(Flavor),
    /// A JSON object with index and term.
    JsonObject,
    /// nodedb's entry.
    Nodedb,
    /// sorock's entry.
    Sorock,
    /// blixard's entry.
    Blixard,
    /// SOFAJRaft's entry, in RocksDB.
    Sofa,
    /// d-engine's entry, in RocksDB.
    DEngine,
    /// Unknown: the whole value is the payload, and the entry has no term.
    Raw,
}

impl ValueCodec {
    /// The encodings tried on redb files, starting with the easiest to recognise.
    pub const IN_REDB: &'static [ValueCodec] = &[
        ValueCodec::RaftLog,
        ValueCodec::Openraft(Encoding::Json, LeaderIdForm::TermAndNode),
        ValueCodec::Openraft(Encoding::Json, LeaderIdForm::Term),
        ValueCodec::JsonObject,
        ValueCodec::Openraft(Encoding::Msgpack, LeaderIdForm::TermAndNode),
        ValueCodec::Openraft(Encoding::Msgpack, LeaderIdForm::Term),
        ValueCodec::Nodedb,
        ValueCodec::Protobuf(Flavor::Raftpb),
        ValueCodec::Protobuf(Flavor::Eraftpb),
        ValueCodec::Sorock,
        ValueCodec::Blixard,
        ValueCodec::Openraft(Encoding::Bincode, LeaderIdForm::TermAndNode),
        ValueCodec::Openraft(Encoding::Bincode, LeaderIdForm::TermAndName),
        ValueCodec::Openraft(Encoding::Bincode, LeaderIdForm::Term),
        ValueCodec::Openraft(Encoding::Postcard, LeaderIdForm::TermAndNode),
        ValueCodec::Openraft(Encoding::Postcard, LeaderIdForm::TermAndName),
        ValueCodec::Openraft(Encoding::Postcard, LeaderIdForm::Term),
        ValueCodec::Openraft(Encoding::Bincode2, LeaderIdForm::TermAndNode),
        ValueCodec::Openraft(Encoding::Bincode2, LeaderIdForm::TermAndName),
        ValueCodec::Openraft(Encoding::Bincode2, LeaderIdForm::Term),
        ValueCodec::Raw,
    ];

    /// The name of this codec, as `--redb-codec` accepts it.
    pub const fn as_str(self) -> &'static str {
        use Encoding::{Bincode, Bincode2, Json, Msgpack, Postcard};
        match self {
            ValueCodec::RaftLog => "raft-log",
            ValueCodec::Openraft(
                Msgpack,
                LeaderIdForm::TermAndNode | LeaderIdForm::TermAndName,
            ) => "openraft-msgpack",
            ValueCodec::Openraft(Msgpack, LeaderIdForm::Term) => "openraft-msgpack-term",
            ValueCodec::Openraft(Postcard, LeaderIdForm::TermAndNode) => "openraft-postcard",
            ValueCodec::Openraft(Postcard, LeaderIdForm::TermAndName) => "openraft-postcard-name",
            ValueCodec::Openraft(Postcard, LeaderIdForm::Term) => "openraft-postcard-term",
            ValueCodec::Openraft(Bincode, LeaderIdForm::TermAndNode) => "openraft-bincode",
            ValueCodec::Openraft(Bincode, LeaderIdForm::TermAndName) => "openraft-bincode-name",
            ValueCodec::Openraft(Bincode, LeaderIdForm::Term) => "openraft-bincode-term",
            ValueCodec::Openraft(Bincode2, LeaderIdForm::TermAndNode) => "openraft-bincode2",
            ValueCodec::Openraft(Bincode2, LeaderIdForm::TermAndName) => "openraft-bincode2-name",
            ValueCodec::Openraft(Bincode2, LeaderIdForm::Term) => "openraft-bincode2-term",
            ValueCodec::Openraft(Json, LeaderIdForm::TermAndNode | LeaderIdForm::TermAndName) => {
                "openraft-json"
            }
            ValueCodec::Openraft(Json, LeaderIdForm::Term) => "openraft-json-term",
            ValueCodec::Protobuf(Flavor::Raftpb) => "raftpb",
            ValueCodec::Protobuf(Flavor::Eraftpb) => "eraftpb",
            ValueCodec::JsonObject => "json-object",
            ValueCodec::Nodedb => "nodedb",
            ValueCodec::Sorock => "sorock",
            ValueCodec::Blixard => "blixard",
            ValueCodec::Sofa => "sofa-jraft",
            ValueCodec::DEngine => "d-engine",
            ValueCodec::Raw => "raw",
        }
    }

    /// Whether unrelated data could match this encoding by chance, because its values are just a
    /// few numbers or fields with common names.
    pub(crate) fn may_match_by_chance(self) -> bool {
        match self {
            ValueCodec::RaftLog | ValueCodec::Nodedb => false,
            ValueCodec::Openraft(encoding, _) => {
                !matches!(encoding, Encoding::Json | Encoding::Msgpack)
            }
            _ => true,
        }
    }

    /// The other encoding in which a young log has the same bytes: postcard and bincode 2 agree on
    /// all numbers below 128.
    #[doc(hidden)]
    pub fn look_alike(self) -> Option<ValueCodec> {
        let ValueCodec::Openraft(encoding, leader) = self else { return None };
        match encoding {
            Encoding::Postcard => Some(ValueCodec::Openraft(Encoding::Bincode2, leader)),
            Encoding::Bincode2 => Some(ValueCodec::Openraft(Encoding::Postcard, leader)),
            Encoding::Msgpack | Encoding::Bincode | Encoding::Json => None,
        }
    }

    /// Whether `value` is an entry of openraft in postcard or bincode whose membership decodes.
    pub(crate) fn is_whole_membership(self, value: &[u8]) -> bool {
        let ValueCodec::Openraft(encoding, leader) = self else { return false };
        openraft::is_whole_membership(encoding, leader, value)
    }

    /// Whether openraft can use this encoding.
    pub fn is_of_openraft(self) -> bool {
        matches!(self, ValueCodec::Openraft(..))
    }

    /// Whether raft-rs can use this encoding.
    pub fn is_of_raft_rs(self) -> bool {
        matches!(self, ValueCodec::Protobuf(Flavor::Eraftpb) | ValueCodec::Blixard)
    }

    /// The dialect in which these entries encode memberships.
    pub fn membership_dialect(self) -> Dialect {
        let ids = |leader| match leader {
            LeaderIdForm::TermAndName => NodeIds::Names,
            LeaderIdForm::TermAndNode | LeaderIdForm::Term => NodeIds::Numbers,
        };
        match self {
            ValueCodec::RaftLog => Dialect::Hashicorp,
            ValueCodec::Openraft(Encoding::Json, _) => Dialect::OpenraftJson,
            ValueCodec::Openraft(Encoding::Msgpack, _) => Dialect::OpenraftMsgpack,
            ValueCodec::Openraft(Encoding::Postcard, leader) => {
                Dialect::OpenraftPostcard(ids(leader))
            }
            ValueCodec::Openraft(Encoding::Bincode, leader) => {
                Dialect::OpenraftBincode(ids(leader))
            }
            ValueCodec::Openraft(Encoding::Bincode2, leader) => {
                Dialect::OpenraftBincode2(ids(leader))
            }
            ValueCodec::Sorock => Dialect::Sorock,
            ValueCodec::Sofa => Dialect::Sofa,
            ValueCodec::DEngine => Dialect::DEngine,
            codec if codec.is_of_raft_rs() => Dialect::RaftRs,
            _ => Dialect::Any,
        }
    }

    /// Whether this encoding has a known layout for votes and other records.
    pub(crate) fn has_records(self) -> bool {
        matches!(
            self,
            ValueCodec::Openraft(..)
                | ValueCodec::Protobuf(_)
                | ValueCodec::Nodedb
                | ValueCodec::Sorock
                | ValueCodec::Blixard
                | ValueCodec::Sofa
                | ValueCodec::DEngine
        )
    }

    /// What follows the payload in a value.
    fn suffix(self) -> Suffix {
        match self {
            ValueCodec::Openraft(encoding, _) => openraft::suffix(encoding),
            ValueCodec::JsonObject => Suffix::Usual(b"}"),
            ValueCodec::Protobuf(_) | ValueCodec::Nodedb | ValueCodec::DEngine => {
                Suffix::Usual(b"")
            }
            ValueCodec::Blixard | ValueCodec::Sofa => Suffix::Varying,
            ValueCodec::RaftLog | ValueCodec::Sorock | ValueCodec::Raw => Suffix::None,
        }
    }

    /// Reads the fields of an entry. Do not call this for [`ValueCodec::RaftLog`], which has its
    /// own decoder.
    #[inline]
    fn parse(self, value: &[u8], key: LogIndex) -> Result<ParsedEntry, FaultKind> {
        match self {
            ValueCodec::Openraft(encoding, leader) => openraft::entry(encoding, leader, value),
            ValueCodec::Protobuf(flavor) => raft_protobuf::entry(flavor, value),
            ValueCodec::JsonObject => json::plain_entry(value),
            ValueCodec::Nodedb => projects::nodedb(value),
            ValueCodec::Sorock => projects::sorock(value),
            ValueCodec::Blixard => projects::blixard(value),
            ValueCodec::Sofa => sofa::parse_entry(value),
            ValueCodec::DEngine => projects::d_engine(value),
            ValueCodec::RaftLog | ValueCodec::Raw => Ok(ParsedEntry {
                index: key.0,
                term: 0,
                kind: EntryKind::Command,
                kind_code: None,
                payload: Some(0..value.len()),
                end: value.len(),
            }),
        }
    }

    /// Decodes the entry stored under `key`. `value` is its range within a page or read buffer. The
    /// entry's payload and note (the original bytes around the payload) share that buffer.
    pub fn decode_in(
        self,
        buffer: &SharedBytes,
        value: Range<usize>,
        key: LogIndex,
    ) -> Result<DecodedLog, FaultKind> {
        if self == ValueCodec::RaftLog {
            return decode_in(buffer, value, key);
        }
        let bytes = buffer.get(value.clone()).unwrap_or_default();
        Ok(self.parse(bytes, key)?.decoded(buffer, value, key, self.suffix()))
    }

    /// Like [`ValueCodec::decode_in`], but returns ranges in `page`. `None` if the entry has a fault or
    /// an unusual form, for which the caller needs `decode_in`. An index below `usual_min` is a fault.
    #[doc(hidden)]
    #[inline(always)]
    pub fn usual_ranges(
        self,
        page: &[u8],
        value: Range<usize>,
        key: LogIndex,
        usual_min: LogIndex,
    ) -> Option<EntryRanges> {
        if key < usual_min {
            return None;
        }
        let start = value.start;
        let bytes = page.get(value)?;
        let entry = match self {
            ValueCodec::RaftLog => raft_log::usual_ranges(bytes, key)?,
            _ => self.parse(bytes, key).ok()?.usual_ranges(bytes, key, self.suffix())?,
        };
        Some(entry.map(|range| start + range.start..start + range.end))
    }

    /// Like [`ValueCodec::decode_in`], but without the payload.
    pub fn head_in(
        self,
        buffer: &SharedBytes,
        value: Range<usize>,
        key: LogIndex,
    ) -> Result<DecodedHead, FaultKind> {
        if self == ValueCodec::RaftLog {
            return decode_in(buffer, value, key).map(|decoded| decoded.head());
        }
        let bytes = buffer.get(value).unwrap_or_default();
        Ok(self.parse(bytes, key)?.head(bytes.len(), key))
    }

    /// The term of the entry, if the bytes are an entry with the index `key`.
    pub fn term_if_index_matches(self, value: &[u8], key: LogIndex) -> Option<Term> {
        self.term_and_kind_if_index_matches(value, key).map(|(term, _)| term)
    }

    /// Like [`ValueCodec::term_if_index_matches`], but also returns the entry kind. A new leader
    /// begins with a no-op entry, but some encodings have no kind for it and store an empty command
    /// instead. Every codec except `RaftLog` therefore reports an empty command as a no-op.
    pub fn term_and_kind_if_index_matches(
        self,
        value: &[u8],
        key: LogIndex,
    ) -> Option<(Term, EntryKind)> {
        if self == ValueCodec::RaftLog {
            let value = SharedBytes::from(value);
            let found = decode_in(&value, 0..value.len(), key).ok()?;
            let Entry { term, kind, .. } = found.entry;
            return (found.index_inside == key).then_some((term, kind));
        }
        let found = self.parse(value, key).ok()?;
        let is_empty = found.payload.as_ref().is_none_or(|range| range.is_empty());
        let kind = match found.kind {
            EntryKind::Command if is_empty => EntryKind::Noop,
            kind => kind,
        };
        (found.index == key.0 && found.end == value.len()).then_some((Term(found.term), kind))
    }

    /// Appends the encoded `entry`: the exact bytes from which it was decoded.
    ///
    /// # Errors
    /// When the entry cannot be written in this encoding; `out` is then unchanged.
    pub fn encode(self, entry: &Entry, out: &mut Vec<u8>) -> Result<(), FaultKind> {
        self.encode_borrowed(&entry.as_entry_ref(), out)
    }

    /// As [`ValueCodec::encode`].
    #[doc(hidden)]
    pub fn encode_borrowed(self, entry: &EntryRef<'_>, out: &mut Vec<u8>) -> Result<(), FaultKind> {
        let start = out.len();
        let written = match self {
            ValueCodec::RaftLog => return raft_log_write::encode_borrowed(entry, out),
            ValueCodec::Raw => {
                out.extend_from_slice(entry.payload_bytes());
                return Ok(());
            }
            // The default entry of raft-rs has no bytes, so its note is empty too.
            ValueCodec::Protobuf(Flavor::Eraftpb)
                if entry.index.0 == 0 && entry.note.is_empty() && entry.payload.is_none() =>
            {
                Ok(())
            }
            _ => write_value(entry, self.suffix(), out),
        };
        let written = written.and_then(|()| self.check_written(entry, out, start));
        if written.is_err() {
            out.truncate(start);
        }
        written
    }

    /// The bytes from which `entry` was decoded, without a look at what they say. `None` if its note
    /// is missing or truncated.
    pub(crate) fn join(self, entry: &Entry) -> Option<Vec<u8>> {
        Some(parts_of_value(&entry.as_entry_ref(), self.suffix()).ok()?.concat())
    }

    /// Whether [`ValueCodec::join`] gives `row` again.
    pub(crate) fn joins_to(self, entry: &Entry, row: &[u8]) -> bool {
        let Ok([before, payload, after]) = parts_of_value(&entry.as_entry_ref(), self.suffix())
        else {
            return false;
        };
        let between = row.strip_prefix(before).and_then(|rest| rest.strip_suffix(after));
        // A payload may be large, and usually is these very bytes.
        between.is_some_and(|between| std::ptr::eq(between, payload) || between == payload)
    }

    /// Builds the note and payload of an entry in which node 1 proposes the command `text`. Tests
    /// and benchmarks use this to generate logs. Returns `None` unless the codec is `Openraft` with
    /// `LeaderIdForm::TermAndNode`.
    pub fn encoded_command(self, id: LogId, text: &str) -> Option<(SharedBytes, SharedBytes)> {
        let ValueCodec::Openraft(encoding, LeaderIdForm::TermAndNode) = self else { return None };
        let (before, value) = openraft::command(encoding, id, text)?;
        Some((SharedBytes::from(before), SharedBytes::from(value)))
    }

    /// Checks that `out[start..]` decodes to an entry with the term and kind of `entry`.
    fn check_written(
        self,
        entry: &EntryRef<'_>,
        out: &[u8],
        start: usize,
    ) -> Result<(), FaultKind> {
        let found = self.parse(out.get(start..).unwrap_or_default(), entry.index)?;
        let description =
            |kind: EntryKind, term: u64| format!("a {} of term {term}", kind.as_str());
        // The index is not compared, because index and key may already differ in the source.
        match found.term == entry.term.0 && found.kind == entry.kind {
            true => Ok(()),
            false => Err(FaultKind::field(
                "encoded entry",
                description(entry.kind, entry.term.0),
                description(found.kind, found.term),
            )),
        }
    }

    /// Reads a LogId record. Returns `None` if `value` is not such a record. Returns `Some(None)`
    /// if the program stored an `Option` without a value.
    pub fn log_id(self, value: &[u8]) -> Option<Option<LogId>> {
        match self {
            ValueCodec::Openraft(encoding, leader) => openraft::log_id(encoding, leader, value),
            ValueCodec::DEngine => projects::d_engine_log_id(value).map(Some),
            _ => None,
        }
    }

    /// Reads a record with the term, the vote and possibly the commit index. Returns `None` if
    /// `value` is not such a record. Returns `Some(None)` if the program stored an `Option` without
    /// a value.
    pub fn hard_state(self, value: &[u8]) -> Option<Option<HardState>> {
        match self {
            ValueCodec::Openraft(encoding, leader) => {
                let vote = openraft::vote(encoding, leader, value)?;
                Some(vote.map(|vote| {
                    let term = Some(Term(vote.term));
                    let vote =
                        vote.candidate.map(|candidate| Vote { term, candidate: Some(candidate) });
                    HardState { term, vote, commit: None }
                }))
            }
            ValueCodec::Protobuf(_) => raft_protobuf::hard_state(value).map(Some),
            ValueCodec::Nodedb => projects::nodedb_hard_state(value).map(Some),
            ValueCodec::Sorock => projects::sorock_ballot(value).map(Some),
            ValueCodec::JsonObject => {
                let term = json::number_named(value, &["term", "current_term"])?;
                let vote = json::number_named(value, &["vote", "voted_for"]);
                let commit = json::number_named(value, &["commit", "commit_index"]);
                Some(Some(raft_protobuf::hard_state_of(term, vote.unwrap_or(0), commit)))
            }
            ValueCodec::Blixard => projects::blixard_hard_state(value).map(Some),
            ValueCodec::DEngine => projects::d_engine_hard_state(value).map(Some),
            ValueCodec::Sofa => sofa::raft_meta(value).ok().map(Some),
            ValueCodec::RaftLog | ValueCodec::Raw => None,
        }
    }

    /// Reads a record that holds a snapshot or snapshot metadata. Returns the id of the snapshot's
    /// last entry, and the snapshot's membership, which is encoded the same way as the entries.
    /// Returns `None` if `value` is not such a record, or if the codec is not `Protobuf`.
    pub fn snapshot(self, value: &[u8]) -> Option<(LogId, Vec<u8>)> {
        match self {
            ValueCodec::Protobuf(_) | ValueCodec::Blixard => raft_protobuf::snapshot(value),
            _ => None,
        }
    }

    /// Reads a record that is a plain number.
    pub fn number(self, value: &[u8]) -> Option<u64> {
        match self {
            ValueCodec::Nodedb | ValueCodec::Openraft(Encoding::Msgpack, _) => {
                projects::msgpack_number(value)
            }
            ValueCodec::JsonObject | ValueCodec::Openraft(Encoding::Json, _) => {
                serde_json::from_slice(value).ok()
            }
            _ => None,
        }
    }
}
