//! The members of a cluster, and the ways in which logs encode them.

#[cfg(feature = "json")]
use schemars::JsonSchema;
#[cfg(feature = "json")]
use serde::Serialize;

use crate::EntryKind;

/// A member of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "json", derive(Serialize, JsonSchema))]
pub struct Server {
    /// Its id, or its address if the log records no ids, as in old peer lists of hashicorp/raft.
    pub id: String,
    /// Its network address.
    pub address: String,
    /// Whether it votes.
    pub suffrage: Suffrage,
}

/// Whether a server votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "json", derive(Serialize, JsonSchema))]
#[cfg_attr(feature = "json", serde(rename_all = "lowercase"))]
pub enum Suffrage {
    /// It votes.
    Voter,
    /// It only receives entries.
    Nonvoter,
    /// It receives entries, and will vote later. hashicorp/raft has deprecated this value.
    Staging,
}

impl Suffrage {
    /// The name of this suffrage, as used in all output.
    pub fn as_str(self) -> &'static str {
        match self {
            Suffrage::Voter => "voter",
            Suffrage::Nonvoter => "nonvoter",
            Suffrage::Staging => "staging",
        }
    }

    /// Decodes the numeric code that hashicorp/raft stores; `None` for an unknown code.
    pub fn of_code(code: u64) -> Option<Suffrage> {
        match code {
            0 => Some(Suffrage::Voter),
            1 => Some(Suffrage::Nonvoter),
            2 => Some(Suffrage::Staging),
            _ => None,
        }
    }
}

/// How a log encodes memberships. A membership is the list of a cluster's members.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Dialect {
    /// The encoding is not known. A decoder must find out which one fits.
    #[default]
    Any,
    /// As hashicorp/raft does.
    Hashicorp,
    /// As openraft does, in JSON.
    OpenraftJson,
    /// As openraft does, in msgpack.
    OpenraftMsgpack,
    /// As openraft does, in postcard.
    OpenraftPostcard(NodeIds),
    /// As openraft does, in bincode 1.
    OpenraftBincode(NodeIds),
    /// As sorock does.
    Sorock,
    /// As SOFAJRaft does: in separate fields of the entry, not in its payload.
    Sofa,
    /// As raft-rs does. It numbers the kinds of membership changes differently from etcd.
    RaftRs,
    /// As d-engine does.
    DEngine,
    /// As openraft does, in bincode 2.
    OpenraftBincode2(NodeIds),
    /// As dqlite does. Its forced recovery appends a configuration of term 1, whatever came before.
    Dqlite,
}

#[doc(hidden)]
impl Dialect {
    /// Whether a forced recovery appends a configuration of term 1, whatever came before.
    pub(crate) fn forces_configurations(self) -> bool {
        self == Dialect::Dqlite
    }

    /// Whether the library encodes the commands too, and not the program.
    pub fn encodes_commands(self) -> bool {
        matches!(self, Dialect::DEngine | Dialect::Dqlite)
    }
}

/// The type of node ids. postcard and bincode do not store types, so a reader must be told which
/// type the ids have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeIds {
    /// Numbers.
    Numbers,
    /// Text.
    Names,
}

/// Which entries of a log contain memberships, and how they are encoded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Memberships {
    /// The entry kinds whose payload must be a membership or a membership change.
    pub must: &'static [EntryKind],
    /// How the memberships are encoded.
    pub dialect: Dialect,
}
