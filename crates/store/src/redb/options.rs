//! The operator's options for redb files: where the log is, and which file format to write.

use crate::codec::ValueCodec;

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
    pub codec: Option<ValueCodec>,
    /// Name pattern of the per-group log tables; `{}` stands for the group.
    pub group_pattern: Option<String>,
    /// File name pattern in a directory with one file per group; `{}` stands for the group.
    pub file_pattern: Option<String>,
}

/// File format of a redb target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum RedbFormat {
    /// For programs on redb 2.
    V2,
    /// For programs on redb 3 and newer.
    #[default]
    V3,
}

impl RedbFormat {
    /// redb's version number for this format.
    pub fn number(self) -> u8 {
        match self {
            RedbFormat::V2 => 2,
            RedbFormat::V3 => 3,
        }
    }

    /// The format with this number.
    pub fn of_number(number: u8) -> Option<RedbFormat> {
        [RedbFormat::V2, RedbFormat::V3].into_iter().find(|format| format.number() == number)
    }
}
