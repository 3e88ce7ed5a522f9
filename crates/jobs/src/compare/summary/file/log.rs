//! What a summary says about one log.

use std::collections::BTreeMap;

use data_encoding::BASE64;
use raftlog_model::{
    Candidate, EntryKind, GroupId, HardState, IndexRange, LogId, LogIndex, LogState, SnapshotNote,
    Term, Vote,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::compare::outline::{Outline, Sums};
use crate::compare::summary::file::members::{
    MembersNote, MembersReader, MembersWriter, ServerNote,
};
use crate::compare::summary::file::{IdNote, NoSummary, id_note, id_of, invalid, number_of};
use crate::node::{Keys, Log};

/// A first and a last index.
type RangeNote = [u64; 2];
/// The first index, the last index and the term of a run of entries.
type RunNote = [u64; 3];

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub(super) struct LogNote {
    group: Option<String>,
    first: Option<IdNote>,
    last: Option<IdNote>,
    entries: u64,
    payload_bytes: u64,
    kinds: BTreeMap<String, u64>,
    term: Option<u64>,
    vote: Option<VoteNote>,
    commit: Option<u64>,
    applied: Option<u64>,
    compacted: Option<IdNote>,
    snapshot: Option<IdNote>,
    snapshot_name: Option<String>,
    snapshot_bytes: Option<u64>,
    snapshots_in_view: bool,
    has_keys: bool,
    #[serde(rename = "is_etcds")]
    has_hex_votes: bool,
    is_damaged: bool,
    holes: Vec<RangeNote>,
    holes_total: u64,
    /// Id, address and suffrage of every server in the memberships below.
    #[schemars(with = "Vec<[String; 3]>")]
    servers: Vec<ServerNote>,
    founders: Option<MembersNote>,
    members: Option<MembersNote>,
    earlier_members: Vec<MembersNote>,
    /// First index, last index and term of each run of entries.
    terms: Vec<RunNote>,
    has_extensions: bool,
    /// Digests of 32 bits at indexes that follow from `terms`, in base64.
    digests: String,
}

impl LogNote {
    pub(super) fn of(log: &Log, keys: &Keys, outline: &Outline) -> LogNote {
        let LogState { hard, snapshot, .. } = &log.state;
        let mut writer = MembersWriter::default();
        let founders = log.founders.as_ref().map(|members| writer.note(members));
        let members = log.membership.as_ref().map(|members| writer.note(members));
        let earlier_members = log.earlier.iter().map(|members| writer.note(members)).collect();
        let digest = |mark| outline.digests.get(&mark).map_or(0, |sums| sums.exact).to_le_bytes();
        let digests: Vec<u8> =
            Outline::summary_marks(&outline.runs).into_iter().flat_map(digest).collect();
        let kinds = EntryKind::ALL.into_iter().zip(log.by_kind).filter(|(_, count)| *count > 0);
        LogNote {
            group: log.group.name().map(str::to_owned),
            first: log.first.map(id_note),
            last: log.last.map(id_note),
            entries: log.entries,
            payload_bytes: log.payload_bytes,
            kinds: kinds.map(|(kind, count)| (kind.as_str().to_owned(), count)).collect(),
            term: hard.term.map(|term| term.0),
            vote: hard.vote.as_ref().map(VoteNote::of),
            commit: hard.commit.map(|index| index.0),
            applied: log.applied.map(|index| index.0),
            compacted: log.state.compacted.map(id_note),
            snapshot: log.state.snapshot_id().map(id_note),
            snapshot_name: snapshot.as_ref().and_then(|snapshot| snapshot.id.clone()),
            snapshot_bytes: log.snapshot_bytes,
            snapshots_in_view: log.snapshots_in_view,
            has_keys: keys.groups.contains(&log.group),
            has_hex_votes: keys.has_hex_votes,
            is_damaged: log.is_damaged,
            holes: log.holes.iter().map(|hole| [hole.first().0, hole.last().0]).collect(),
            holes_total: log.holes_total,
            servers: writer.servers,
            founders,
            members,
            earlier_members,
            terms: outline
                .runs
                .iter()
                .map(|(run, term)| [run.first().0, run.last().0, term.0])
                .collect(),
            has_extensions: outline.has_extensions,
            digests: BASE64.encode(&digests),
        }
    }

    pub(super) fn read(self) -> Result<(Log, Outline), NoSummary> {
        let group = self.group();
        let outline = self.outline()?;
        let mut reader = MembersReader::new(self.servers)?;
        let mut members = |note| reader.read(note);
        let snapshot = |LogId { index, term }| SnapshotNote {
            index,
            term,
            id: self.snapshot_name,
            note: Default::default(),
        };
        let state = LogState {
            hard: HardState {
                term: self.term.map(Term),
                vote: self.vote.map(VoteNote::read).transpose()?,
                commit: self.commit.map(LogIndex),
            },
            compacted: self.compacted.map(id_of),
            snapshot: self.snapshot.map(id_of).map(snapshot),
            ..LogState::default()
        };
        let log = Log {
            group,
            state,
            applied: self.applied.map(LogIndex),
            snapshot_bytes: self.snapshot_bytes,
            first: self.first.map(id_of),
            last: self.last.map(id_of),
            entries: self.entries,
            payload_bytes: self.payload_bytes,
            by_kind: EntryKind::ALL
                .map(|kind| self.kinds.get(kind.as_str()).copied().unwrap_or_default()),
            holes: self
                .holes
                .into_iter()
                .map(|[first, last]| range_of(first, last))
                .collect::<Result<_, _>>()?,
            holes_total: self.holes_total,
            is_damaged: self.is_damaged,
            founders: self.founders.map(&mut members).transpose()?,
            membership: self.members.map(&mut members).transpose()?,
            earlier: self
                .earlier_members
                .into_iter()
                .map(&mut members)
                .collect::<Result<_, _>>()?,
            last_configuration: None,
            given_id: None,
            snapshots_in_view: self.snapshots_in_view,
        };
        Ok((log, outline))
    }

    pub(super) fn keys(logs: &[LogNote]) -> Keys {
        Keys {
            resumable: None,
            withdrawable: Default::default(),
            groups: logs.iter().filter(|log| log.has_keys).map(LogNote::group).collect(),
            has_hex_votes: logs.iter().any(|log| log.has_hex_votes),
        }
    }

    fn group(&self) -> GroupId {
        self.group.as_deref().map_or(GroupId::Unnamed, GroupId::named)
    }

    fn outline(&self) -> Result<Outline, NoSummary> {
        let run = |&[first, last, term]: &RunNote| Ok((range_of(first, last)?, Term(term)));
        let runs: Vec<_> = self.terms.iter().map(run).collect::<Result<_, NoSummary>>()?;
        let marks = Outline::summary_marks(&runs);
        let bytes = from_base64(&self.digests)?;
        let are_in_order = runs.is_sorted_by(|(a, _), (b, _)| a.last() < b.first());
        if !are_in_order || bytes.len() != size_of::<u32>() * marks.len() {
            return Err(invalid("terms"));
        }
        let digests = bytes.as_chunks().0.iter().copied().map(u32::from_le_bytes);
        let digests = digests.map(|exact| Sums { exact, ..Sums::default() });
        let digests = marks.into_iter().zip(digests).collect();
        Ok(Outline { runs, digests, ignores_order: false, has_extensions: self.has_extensions })
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
struct VoteNote {
    term: Option<u64>,
    /// A numeric id, in hexadecimal.
    id: Option<String>,
    /// Any other id, in base64.
    name_b64: Option<String>,
}

impl VoteNote {
    fn of(vote: &Vote) -> VoteNote {
        let (id, name_b64) = match &vote.candidate {
            Some(Candidate::Id(id)) => (Some(format!("{id:x}")), None),
            Some(Candidate::Bytes(name)) => (None, Some(BASE64.encode(name))),
            None => (None, None),
        };
        VoteNote { term: vote.term.map(|term| term.0), id, name_b64 }
    }

    fn read(self) -> Result<Vote, NoSummary> {
        let candidate = match (self.id, self.name_b64) {
            (Some(id), _) => Some(Candidate::Id(number_of(&id)?)),
            (_, Some(name)) => Some(Candidate::Bytes(from_base64(&name)?.into())),
            _ => None,
        };
        Ok(Vote { term: self.term.map(Term), candidate })
    }
}

fn range_of(first: u64, last: u64) -> Result<IndexRange, NoSummary> {
    IndexRange::new(LogIndex(first), LogIndex(last)).ok_or_else(|| invalid("range"))
}

pub(super) fn from_base64(text: &str) -> Result<Vec<u8>, NoSummary> {
    BASE64.decode(text.as_bytes()).map_err(|_| invalid("base64"))
}
