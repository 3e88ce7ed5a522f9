//! The members of a cluster in a summary, and which of them the node is.

use std::collections::BTreeMap;

use raftlog_model::{Server, Suffrage};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::compare::summary::file::{BYTES_MAX, IdNote, NoSummary, id_note, id_of, invalid, named};
use crate::node::{Evidence, Identity, Membership, Recovery};

const EVIDENCE: [(Evidence, &str); 4] = [
    (Evidence::Files, "files"),
    (Evidence::Vote, "vote"),
    (Evidence::Directory, "directory"),
    (Evidence::OnlyMember, "only-member"),
];

/// The node's id, the kind of evidence for it, and that in words.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(from = "[String; 3]", into = "[String; 3]")]
pub(super) struct IdentityNote {
    id: String,
    evidence: String,
    why: String,
}

impl From<[String; 3]> for IdentityNote {
    fn from([id, evidence, why]: [String; 3]) -> Self {
        IdentityNote { id, evidence, why }
    }
}

impl From<IdentityNote> for [String; 3] {
    fn from(IdentityNote { id, evidence, why }: IdentityNote) -> Self {
        [id, evidence, why]
    }
}

impl IdentityNote {
    pub fn of(identity: &Identity) -> IdentityNote {
        let evidence = EVIDENCE.iter().find(|(one, _)| *one == identity.evidence);
        let evidence = evidence.map_or("", |(_, name)| name).to_owned();
        IdentityNote { id: identity.id.clone(), evidence, why: identity.why.clone() }
    }

    pub fn read(self) -> Result<Identity, NoSummary> {
        let (evidence, _) = named(&EVIDENCE, |(_, name)| name, &self.evidence)?;
        Ok(Identity { id: self.id, why: self.why, evidence })
    }
}

/// A member.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "[String; 3]", into = "[String; 3]")]
pub(super) struct ServerNote {
    id: String,
    address: String,
    suffrage: String,
}

impl From<[String; 3]> for ServerNote {
    fn from([id, address, suffrage]: [String; 3]) -> Self {
        ServerNote { id, address, suffrage }
    }
}

impl From<ServerNote> for [String; 3] {
    fn from(ServerNote { id, address, suffrage }: ServerNote) -> Self {
        [id, address, suffrage]
    }
}

impl ServerNote {
    fn of(server: &Server) -> ServerNote {
        let suffrage = server.suffrage.as_str().to_owned();
        ServerNote { id: server.id.clone(), address: server.address.clone(), suffrage }
    }

    fn read(self) -> Result<Server, NoSummary> {
        let all = [Suffrage::Voter, Suffrage::Nonvoter, Suffrage::Staging];
        let suffrage = named(&all, Suffrage::as_str, &self.suffrage)?;
        Ok(Server { id: self.id, address: self.address, suffrage })
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub(super) struct PeersNote {
    #[serde(rename = "told")]
    description: String,
    #[schemars(with = "Vec<[String; 3]>")]
    members: Vec<ServerNote>,
    is_obstacle: bool,
}

impl PeersNote {
    pub fn of(file: &Recovery) -> PeersNote {
        let members = file.members.iter().map(ServerNote::of).collect();
        PeersNote { description: file.told.clone(), members, is_obstacle: file.is_obstacle }
    }

    pub fn read(self) -> Result<Recovery, NoSummary> {
        let members = self.members.into_iter().map(ServerNote::read).collect::<Result<_, _>>()?;
        Ok(Recovery { told: self.description, members, is_obstacle: self.is_obstacle })
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub(super) struct MembersNote {
    since: IdNote,
    /// Positions in the log's `servers`.
    servers: Vec<usize>,
    joint: Vec<Vec<String>>,
}

/// Writes the memberships of a log. They share one list, which has each server once.
#[derive(Default)]
pub(super) struct MembersWriter {
    pub servers: Vec<ServerNote>,
    positions: BTreeMap<ServerNote, usize>,
}

impl MembersWriter {
    pub fn note(&mut self, membership: &Membership) -> MembersNote {
        let servers = membership.servers.iter().map(|server| self.position(server)).collect();
        MembersNote { since: id_note(membership.since), servers, joint: membership.joint.clone() }
    }

    fn position(&mut self, server: &Server) -> usize {
        *self.positions.entry(ServerNote::of(server)).or_insert_with_key(|note| {
            self.servers.push(note.clone());
            self.servers.len() - 1
        })
    }
}

/// Reads what a [`MembersWriter`] wrote.
pub(super) struct MembersReader {
    servers: Vec<Server>,
    /// A short file could otherwise repeat a long name many times.
    bytes_left: usize,
}

impl MembersReader {
    pub fn new(servers: Vec<ServerNote>) -> Result<MembersReader, NoSummary> {
        let servers = servers.into_iter().map(ServerNote::read).collect::<Result<_, _>>()?;
        Ok(MembersReader { servers, bytes_left: BYTES_MAX })
    }

    pub fn read(&mut self, note: MembersNote) -> Result<Membership, NoSummary> {
        let servers = note.servers.iter().map(|at| self.server(*at)).collect::<Option<_>>();
        let servers = servers.ok_or_else(|| invalid("member"))?;
        Ok(Membership { since: id_of(note.since), servers, joint: note.joint })
    }

    fn server(&mut self, position: usize) -> Option<Server> {
        let server = self.servers.get(position)?;
        let bytes = size_of::<Server>() + server.id.len() + server.address.len();
        self.bytes_left = self.bytes_left.checked_sub(bytes)?;
        Some(server.clone())
    }
}
