//! A summary as a file: one JSON object with a checksum.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use data_encoding::BASE64;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::compare::outline::Outline;
use crate::compare::summary::{Likeness, Summarized, Summary, Traits};
use crate::model::{
    Candidate, EntryKind, FaultKind, Finding, Findings, GroupId, HardState, IndexRange, LogId,
    LogIndex, LogState, Place, Rule, Server, SnapshotNote, StoredFinding, Suffrage, Term, Vote,
};
use crate::node::{Evidence, Identity, Keys, Log, Membership, NodeState, Recovery};
use crate::store::{Format, Owner, Recognised, StateMark};

const VERSION: u64 = 1;
/// The first field.
const MARK: &str = "\"raftlog_summary\"";
/// A larger file is no summary.
pub const BYTES_MAX: usize = 64 << 20;
/// How far into a file the summary may begin. A login may print a banner.
const BANNER_BYTES_MAX: usize = 16 << 10;
/// So many findings of each code are kept.
const FINDINGS_PER_CODE: usize = 5;
const EVIDENCE: [(Evidence, &str); 4] = [
    (Evidence::Files, "files"),
    (Evidence::Vote, "vote"),
    (Evidence::Directory, "directory"),
    (Evidence::OnlyMember, "only-member"),
];

/// Why bytes that begin like a summary are none.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum NoSummary {
    /// It was cut or edited.
    #[error("the summary is damaged or incomplete: {0}")]
    Damaged(String),
    /// A later raftlog wrote it.
    #[error("the summary has {0}, which this raftlog does not know")]
    Newer(String),
}

/// An index and its term.
type Id = [u64; 2];

/// What `summary` prints.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SummaryFile {
    /// The version of this format: 1.
    raftlog_summary: u64,
    /// CRC-32 of the compact JSON of this object, with the checksum 0.
    checksum: u32,
    /// The version of raftlog.
    made_by: String,
    made_unix_s: u64,
    host: String,
    path: PathBuf,
    /// Whether the server may have been running.
    live: bool,
    /// Why the log could not be opened.
    unreadable: Option<String>,
    node: Option<NodeNote>,
    /// What the node's state database holds. The first releases lack this field, so `checksum` does
    /// not cover it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    state: Option<StateNote>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
struct StateNote {
    applied: u64,
    revision: u64,
    /// Null, like the digest, while old values are being dropped.
    compacted: Option<u64>,
    /// In two halves, because many readers of JSON round larger numbers.
    digest: Option<[u32; 2]>,
    /// CRC-32 of the compact JSON of this object, with the checksum 0.
    checksum: u32,
}

impl StateNote {
    fn of(StateMark { applied, revision, contents }: StateMark) -> StateNote {
        let half = |number: u64| u32::try_from(number & 0xffff_ffff).unwrap_or_default();
        let digest = contents.map(|(_, digest)| [half(digest >> 32), half(digest)]);
        let note = StateNote {
            applied,
            revision,
            compacted: contents.map(|it| it.0),
            digest,
            checksum: 0,
        };
        StateNote {
            checksum: crc32fast::hash(&serde_json::to_vec(&note).unwrap_or_default()),
            ..note
        }
    }

    fn read(self) -> Result<StateMark, NoSummary> {
        let digest = self.digest.map(|[high, low]| u64::from(high) << 32 | u64::from(low));
        let mark = StateMark {
            applied: self.applied,
            revision: self.revision,
            contents: self.compacted.zip(digest),
        };
        (StateNote::of(mark).checksum == self.checksum)
            .then_some(mark)
            .ok_or_else(|| invalid("state"))
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
struct NodeNote {
    format: String,
    server: Option<String>,
    store: PathBuf,
    data_dir: Option<PathBuf>,
    other_logs: Vec<PathBuf>,
    /// The node's id, the kind of evidence for it, and that in words.
    member: Option<[String; 3]>,
    /// In hexadecimal.
    cluster: Option<String>,
    peers_json: Option<PeersNote>,
    holds_terms: bool,
    holds_extensions: bool,
    written_by_server: bool,
    log_digest: Option<String>,
    directory_digest: Option<String>,
    logs: Vec<LogNote>,
    /// Findings about the files.
    damage: Vec<FindingNote>,
    /// Findings about the rules of Raft and of the server.
    broken: Vec<FindingNote>,
    /// Findings from opening the log and reading its entries.
    met: Vec<FindingNote>,
    has_unreadable_entries: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
struct PeersNote {
    told: String,
    members: Vec<[String; 3]>,
    is_obstacle: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
struct LogNote {
    group: Option<String>,
    first: Option<Id>,
    last: Option<Id>,
    entries: u64,
    payload_bytes: u64,
    kinds: BTreeMap<String, u64>,
    term: Option<u64>,
    vote: Option<VoteNote>,
    commit: Option<u64>,
    applied: Option<u64>,
    compacted: Option<Id>,
    snapshot: Option<Id>,
    snapshot_name: Option<String>,
    snapshot_bytes: Option<u64>,
    snapshots_in_view: bool,
    has_keys: bool,
    is_etcds: bool,
    is_damaged: bool,
    holes: Vec<[u64; 2]>,
    holes_total: u64,
    /// Id, address and suffrage of every server in the memberships below.
    servers: Vec<[String; 3]>,
    founders: Option<MembersNote>,
    members: Option<MembersNote>,
    earlier_members: Vec<MembersNote>,
    /// First index, last index and term of each run of entries.
    terms: Vec<[u64; 3]>,
    has_extensions: bool,
    /// Digests of 32 bits at indexes that follow from `terms`, in base64.
    digests: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
struct VoteNote {
    term: Option<u64>,
    /// A numeric id, in hexadecimal.
    id: Option<String>,
    /// Any other id, in base64.
    name_b64: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
struct MembersNote {
    since: Id,
    /// Positions in the log's `servers`.
    servers: Vec<usize>,
    joint: Vec<Vec<String>>,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
struct FindingNote {
    code: String,
    severity: String,
    message: String,
    /// Empty for the unnamed group.
    group: Option<Vec<String>>,
    index: Option<u64>,
    /// File, offset and length.
    place: Option<(PathBuf, u64, u64)>,
}

impl Summary {
    /// Whether `head`, the beginning of a file, is that of a summary.
    pub fn begins(head: &[u8]) -> bool {
        start_in(&text_of(head.get(..2 * BANNER_BYTES_MAX).unwrap_or(head))).is_some()
    }

    /// The file.
    pub fn to_json(&self) -> String {
        let mut file = SummaryFile {
            raftlog_summary: VERSION,
            checksum: 0,
            made_by: env!("CARGO_PKG_VERSION").to_owned(),
            made_unix_s: self.made_unix_s,
            host: self.host.clone(),
            path: lossy(&self.path),
            live: self.is_live,
            unreadable: self.read.as_ref().err().cloned(),
            node: self.read.as_deref().ok().map(NodeNote::of),
            state: None,
        };
        file.checksum = crc32fast::hash(file.compact().as_bytes());
        file.state = self.read.as_ref().ok().and_then(|read| read.node.state).map(StateNote::of);
        file.compact() + "\n"
    }

    /// Reads a file, also one that a terminal, an editor or `jq` has reformatted.
    ///
    /// # Errors
    /// See [`NoSummary`].
    pub fn from_json(bytes: &[u8]) -> Result<Summary, NoSummary> {
        #[derive(Deserialize)]
        struct Version {
            raftlog_summary: u64,
        }
        let text = text_of(bytes);
        let text = start_in(&text).and_then(|at| text.get(at..)).unwrap_or_default();
        let damaged = |error: serde_json::Error| NoSummary::Damaged(error.to_string());
        let json = || serde_json::Deserializer::from_str(text);
        let version = Version::deserialize(&mut json()).map_err(damaged)?.raftlog_summary;
        if version != VERSION {
            return Err(NoSummary::Newer(format!("version {version}")));
        }
        if text
            .match_indices(MARK)
            .filter(|(at, _)| !text.as_bytes().split_at(*at).0.ends_with(b"\\"))
            .count()
            > 1
        {
            return Err(NoSummary::Damaged(
                "the file has several summaries; give each its own file".to_owned(),
            ));
        }
        let mut file = SummaryFile::deserialize(&mut json()).map_err(damaged)?;
        let expected = std::mem::take(&mut file.checksum);
        let state = file.state.take().map(StateNote::read).transpose()?;
        let found = crc32fast::hash(file.compact().as_bytes());
        if expected != found {
            return Err(NoSummary::Damaged(format!("its checksum is {found}, not {expected}")));
        }
        let SummaryFile { host, path, made_unix_s, live: is_live, unreadable, node, .. } = file;
        let read = node.map(|node| node.read(&host, state).map(Box::new)).transpose()?;
        Ok(Summary {
            host,
            path,
            made_unix_s,
            is_live,
            read: read.ok_or(unreadable.unwrap_or_default()),
        })
    }
}

impl SummaryFile {
    fn compact(&self) -> String {
        // Paths are text by now, and nothing else can fail.
        serde_json::to_string(self).unwrap_or_default()
    }
}

/// PowerShell redirects into UTF-16.
fn text_of(bytes: &[u8]) -> String {
    let units = |unit: fn([u8; 2]) -> u16| {
        String::from_utf16_lossy(&bytes.as_chunks().0.iter().copied().map(unit).collect::<Vec<_>>())
    };
    match bytes {
        [0xff, 0xfe, ..] => units(u16::from_le_bytes),
        [0xfe, 0xff, ..] => units(u16::from_be_bytes),
        _ => String::from_utf8_lossy(bytes).into_owned(),
    }
}

fn start_in(text: &str) -> Option<usize> {
    let before = text.get(..text.find(MARK)?)?;
    // A log may have a summary among its payloads.
    before.find('{').filter(|_| !before.contains('\0')).and(before.rfind('{'))
}

fn lossy(path: &Path) -> PathBuf {
    path.to_string_lossy().into_owned().into()
}

fn id_note(id: LogId) -> Id {
    [id.index.0, id.term.0]
}

fn id_of([index, term]: Id) -> LogId {
    LogId { index: LogIndex(index), term: Term(term) }
}

fn named<T: Copy>(all: &[T], name: fn(T) -> &'static str, wanted: &str) -> Result<T, NoSummary> {
    all.iter()
        .copied()
        .find(|one| name(*one) == wanted)
        .ok_or_else(|| NoSummary::Newer(format!("{wanted:?}")))
}

fn invalid(what: &str) -> NoSummary {
    NoSummary::Damaged(format!("invalid {what}"))
}

fn range_of(first: u64, last: u64) -> Result<IndexRange, NoSummary> {
    IndexRange::new(LogIndex(first), LogIndex(last)).ok_or_else(|| invalid("range"))
}

fn number_of(digits: &str) -> Result<u64, NoSummary> {
    u64::from_str_radix(digits, 16).map_err(|_| invalid("id"))
}

fn server_note(server: &Server) -> [String; 3] {
    [server.id.clone(), server.address.clone(), server.suffrage.as_str().to_owned()]
}

fn server_of([id, address, suffrage]: [String; 3]) -> Result<Server, NoSummary> {
    let all = [Suffrage::Voter, Suffrage::Nonvoter, Suffrage::Staging];
    Ok(Server { id, address, suffrage: named(&all, Suffrage::as_str, &suffrage)? })
}

impl NodeNote {
    fn of(read: &Summarized) -> NodeNote {
        let Summarized { node, description, traits, likeness, .. } = read;
        let member = |identity: &Identity| {
            let evidence = EVIDENCE.iter().find(|(one, _)| *one == identity.evidence);
            [
                identity.id.clone(),
                evidence.map_or("", |(_, name)| name).to_owned(),
                identity.why.clone(),
            ]
        };
        let log = |log: &Log| {
            LogNote::of(
                log,
                &node.keys,
                read.outlines.get(&log.group).unwrap_or(&Outline::default()),
            )
        };
        NodeNote {
            format: traits.format.as_str().to_owned(),
            server: node.server.map(|server| server.id.to_owned()),
            store: lossy(&description.store),
            data_dir: description.data_dir.as_deref().map(lossy),
            other_logs: node.other_logs.iter().map(|path| lossy(path)).collect(),
            member: node.identity.as_ref().map(member),
            cluster: node.cluster.map(|id| format!("{id:x}")),
            peers_json: node.recovery.as_ref().map(|file| PeersNote {
                told: file.told.clone(),
                members: file.members.iter().map(server_note).collect(),
                is_obstacle: file.is_obstacle,
            }),
            holds_terms: traits.holds_terms,
            holds_extensions: traits.holds_extensions,
            written_by_server: traits.is_in_use,
            log_digest: likeness.log.clone(),
            directory_digest: likeness.directory.clone(),
            logs: node.logs.iter().map(log).collect(),
            damage: FindingNote::all(&node.damage),
            broken: FindingNote::all(&node.broken),
            met: FindingNote::all(&read.met),
            has_unreadable_entries: read.has_unreadable,
        }
    }

    fn read(self, host: &str, state: Option<StateMark>) -> Result<Summarized, NoSummary> {
        let format = named(&Format::ALL, Format::as_str, &self.format)?;
        let identity = |[id, evidence, why]: [String; 3]| {
            Ok(Identity { id, why, evidence: named(&EVIDENCE, |(_, name)| name, &evidence)?.0 })
        };
        let recovery = |PeersNote { told, members, is_obstacle }| {
            Ok(Recovery {
                told,
                members: members.into_iter().map(server_of).collect::<Result<_, _>>()?,
                is_obstacle,
            })
        };
        let with_keys = self.logs.iter().filter(|log| log.has_keys);
        let keys = Keys {
            groups: with_keys
                .map(|log| log.group.as_deref().map_or(GroupId::Unnamed, GroupId::named))
                .collect(),
            has_hex_votes: self.logs.iter().any(|log| log.is_etcds),
        };
        let logs: Vec<(Log, Outline)> =
            self.logs.into_iter().map(LogNote::read).collect::<Result<_, _>>()?;
        let outlines =
            logs.iter().map(|(log, outline)| (log.group.clone(), outline.clone())).collect();
        let server = |name: String| {
            Owner::with_id(&name).ok_or_else(|| NoSummary::Newer(format!("{name:?}")))
        };
        let node = NodeState {
            server: self.server.map(server).transpose()?,
            keys,
            state,
            identity: self.member.map(identity).transpose()?,
            cluster: self.cluster.as_deref().map(number_of).transpose()?,
            logs: logs.into_iter().map(|(log, _)| log).collect(),
            other_logs: self.other_logs,
            recovery: self.peers_json.map(recovery).transpose()?,
            container: Default::default(),
            damage: FindingNote::read_all(self.damage, host),
            broken: FindingNote::read_all(self.broken, host),
        };
        let (holds_terms, holds_extensions) = (self.holds_terms, self.holds_extensions);
        let mut description = Recognised::of(&self.store, format);
        description.data_dir = self.data_dir;
        Ok(Summarized {
            view: Default::default(),
            node,
            description,
            traits: Traits {
                format,
                holds_terms,
                holds_extensions,
                is_in_use: self.written_by_server,
            },
            likeness: Likeness { log: self.log_digest, directory: self.directory_digest },
            outlines,
            met: FindingNote::read_all(self.met, host),
            has_unreadable: self.has_unreadable_entries,
        })
    }
}

impl LogNote {
    fn of(log: &Log, keys: &Keys, outline: &Outline) -> LogNote {
        let LogState { hard, snapshot, .. } = &log.state;
        let mut positions = BTreeMap::new();
        let mut servers = Vec::new();
        let mut members = |membership: &Membership| {
            let mut position = |server| {
                *positions.entry(server_note(server)).or_insert_with_key(|note| {
                    servers.push(note.clone());
                    servers.len() - 1
                })
            };
            let servers = membership.servers.iter().map(&mut position).collect();
            MembersNote {
                since: id_note(membership.since),
                servers,
                joint: membership.joint.clone(),
            }
        };
        let (founders, newest) =
            (log.founders.as_ref().map(&mut members), log.membership.as_ref().map(&mut members));
        let earlier_members = log.earlier.iter().map(&mut members).collect();
        let vote = |vote: &Vote| {
            let (id, name_b64) = match &vote.candidate {
                Some(Candidate::Id(id)) => (Some(format!("{id:x}")), None),
                Some(Candidate::Bytes(name)) => (None, Some(BASE64.encode(name))),
                None => (None, None),
            };
            VoteNote { term: vote.term.map(|term| term.0), id, name_b64 }
        };
        let digest = |mark| outline.digests.get(&mark).copied().unwrap_or_default().to_le_bytes();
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
            vote: hard.vote.as_ref().map(vote),
            commit: hard.commit.map(|index| index.0),
            applied: log.applied.map(|index| index.0),
            compacted: log.state.compacted.map(id_note),
            snapshot: log.state.snapshot_id().map(id_note),
            snapshot_name: snapshot.as_ref().and_then(|snapshot| snapshot.id.clone()),
            snapshot_bytes: log.snapshot_bytes,
            snapshots_in_view: log.snapshots_in_view,
            has_keys: keys.groups.contains(&log.group),
            is_etcds: keys.has_hex_votes,
            is_damaged: log.is_damaged,
            holes: log.holes.iter().map(|hole| [hole.first().0, hole.last().0]).collect(),
            holes_total: log.holes_total,
            servers,
            founders,
            members: newest,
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

    fn read(self) -> Result<(Log, Outline), NoSummary> {
        let servers: Vec<Server> =
            self.servers.into_iter().map(server_of).collect::<Result<_, _>>()?;
        // A short file could otherwise repeat a long name many times.
        let mut bytes_left = BYTES_MAX;
        let mut members = |note: MembersNote| {
            let server = |at: &usize| {
                let server = servers.get(*at)?;
                bytes_left = bytes_left
                    .checked_sub(size_of::<Server>() + server.id.len() + server.address.len())?;
                Some(server.clone())
            };
            let servers = note
                .servers
                .iter()
                .map(server)
                .collect::<Option<_>>()
                .ok_or_else(|| invalid("member"))?;
            Ok(Membership { since: id_of(note.since), servers, joint: note.joint })
        };
        let bytes = |text: &str| BASE64.decode(text.as_bytes()).map_err(|_| invalid("base64"));
        let vote = |note: VoteNote| {
            let candidate = match (note.id, note.name_b64) {
                (Some(id), _) => Some(Candidate::Id(number_of(&id)?)),
                (_, Some(name)) => Some(Candidate::Bytes(bytes(&name)?.into())),
                _ => None,
            };
            Ok(Vote { term: note.term.map(Term), candidate })
        };
        let run = |[first, last, term]: [u64; 3]| Ok((range_of(first, last)?, Term(term)));
        let runs: Vec<_> = self.terms.into_iter().map(run).collect::<Result<_, _>>()?;
        let (marks, digests) = (Outline::summary_marks(&runs), bytes(&self.digests)?);
        if !runs.is_sorted_by(|(a, _), (b, _)| a.last() < b.first())
            || digests.len() != 4 * marks.len()
        {
            return Err(invalid("terms"));
        }
        let digests = marks
            .into_iter()
            .zip(digests.as_chunks().0.iter().copied().map(u32::from_le_bytes))
            .collect();
        let snapshot = |LogId { index, term }| SnapshotNote {
            index,
            term,
            id: self.snapshot_name,
            note: Default::default(),
        };
        let state = LogState {
            hard: HardState {
                term: self.term.map(Term),
                vote: self.vote.map(vote).transpose()?,
                commit: self.commit.map(LogIndex),
            },
            compacted: self.compacted.map(id_of),
            snapshot: self.snapshot.map(id_of).map(snapshot),
            ..LogState::default()
        };
        let log = Log {
            group: self.group.as_deref().map_or(GroupId::Unnamed, GroupId::named),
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
            snapshots_in_view: self.snapshots_in_view,
        };
        Ok((log, Outline { runs, digests, has_extensions: self.has_extensions }))
    }
}

impl FindingNote {
    fn all(findings: &Findings) -> Vec<FindingNote> {
        let mut counts = BTreeMap::new();
        let is_among_first = |finding: &&Finding| {
            let count =
                counts.entry((finding.code, finding.severity, finding.group.clone())).or_insert(0);
            *count += 1;
            *count <= FINDINGS_PER_CODE
        };
        findings.iter().filter(is_among_first).map(FindingNote::of).collect()
    }

    fn of(finding: &Finding) -> FindingNote {
        let StoredFinding { code, severity, message, group, index, place } = finding.stored();
        FindingNote {
            code,
            severity,
            message: match (finding.code, &finding.facts) {
                // A decoder may quote what it could not read, and a damaged key may hold any bytes.
                (Rule::UNDECODABLE, _) => "a record does not decode".to_owned(),
                (_, FaultKind::Field { what, found, .. }) if found.len() > 24 => {
                    format!("{what} is invalid")
                }
                _ => message,
            },
            group: group.map(|group| group.name().map(str::to_owned).into_iter().collect()),
            index: index.map(|index| index.0),
            place: place.map(|place| (lossy(&place.file), place.offset_bytes, place.len_bytes)),
        }
    }

    fn read_all(notes: Vec<FindingNote>, host: &str) -> Findings {
        let stored = |FindingNote { code, severity, message, group, index, place }| StoredFinding {
            code,
            severity,
            message,
            group: group
                .map(|name| name.first().map_or(GroupId::Unnamed, |name| GroupId::named(name))),
            index: index.map(LogIndex),
            place: place.map(|(file, offset_bytes, len_bytes)| {
                let file = Path::new(&format!("{host}:{}", file.display())).into();
                Place { file, offset_bytes, len_bytes }
            }),
        };
        notes.into_iter().map(stored).map(StoredFinding::read).collect()
    }
}
