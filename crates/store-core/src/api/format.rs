//! The table of formats: their names and constants. Their drivers are in `formats`.

use std::fmt;

use raftlog_model::Code;

/// What keeps a program from opening a log that is a directory, while raftlog changes several files of
/// its node. A log that is one file is itself replaced with a marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Barrier {
    /// A marker in place of this file, whose contents the program checks.
    Marker(&'static str),
    /// A directory at this path, which the program must open as a file.
    Directory(&'static str),
}

/// What is true of every store of a format.
pub struct Facts {
    /// How a store is recognised, in one line.
    pub recognised_by: &'static str,
    /// Whether a store is a directory rather than a file.
    pub is_directory: bool,
    /// Whether its driver writes this format.
    pub can_write: bool,
    /// The faults after which a salvage may find more than a plain read. Empty if the format has no
    /// salvage.
    pub repaired: &'static [Code],
    // The methods of `Format` explain the others.
    is_gapless: bool,
    why_not_smaller: Option<&'static str>,
    can_follow: bool,
    can_be_caught: bool,
    cured_by_copy: &'static [Code],
}

/// The codes of damage to a log.
const DAMAGE: &[Code] = &[
    Code::DAMAGE,
    Code::MISSING_FILES,
    Code::DAMAGED_DATABASE,
    Code::WRONG_INDEX,
    Code::UNDECODABLE,
];
/// As [`DAMAGE`], for a database. If its reader has fallen back to the previous commit, a repair
/// often still finds the pages of the newest one.
const DATABASE_DAMAGE: &[Code] = &[
    Code::DAMAGE,
    Code::MISSING_FILES,
    Code::DAMAGED_DATABASE,
    Code::WRONG_INDEX,
    Code::UNDECODABLE,
    Code::OLDER_COMMIT,
];

/// The facts of a directory that is only read.
const fn read_only(recognised_by: &'static str) -> Facts {
    Facts {
        recognised_by,
        is_directory: true,
        can_write: false,
        repaired: &[],
        is_gapless: false,
        why_not_smaller: Some("this format frees its unused space automatically"),
        can_follow: false,
        can_be_caught: false,
        cured_by_copy: &[],
    }
}

/// The facts of a single file that is also written and repaired.
const fn one_file(recognised_by: &'static str, repaired: &'static [Code]) -> Facts {
    Facts {
        is_directory: false,
        can_write: true,
        repaired,
        why_not_smaller: None,
        can_be_caught: true,
        ..read_only(recognised_by)
    }
}

macro_rules! formats {
    ($($(#[$doc:meta])* $name:ident = $id:literal => $facts:expr,)+) => {
        /// A format in which programs store their logs.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Format {
            $($(#[$doc])* $name,)+
        }

        impl Format {
            /// All formats.
            pub const ALL: [Format; [$(Format::$name),+].len()] = [$(Format::$name),+];

            /// The name of the format on the command line and in all output.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Format::$name => $id,)+
                }
            }

            #[doc(hidden)]
            pub fn facts(self) -> Facts {
                match self {
                    $(Format::$name => $facts,)+
                }
            }
        }
    };
}

// The order matters: the first format that recognises a file or directory decides.
formats! {
    /// A redb database.
    Redb = "redb" =>
        one_file("redb's magic number; a table whose values decode as entries", DATABASE_DAMAGE),
    /// A log directory of FastLog, this project's own engine.
    FastLog = "fastlog" => Facts {
        can_write: true,
        repaired: DAMAGE,
        can_follow: true,
        can_be_caught: true,
        ..read_only("the magic numbers of its anchors and segments")
    },
    /// A BoltDB file written by hashicorp/raft-boltdb.
    BoltDb = "boltdb" => one_file("the magic number of its meta pages", DATABASE_DAMAGE),
    /// The single-file log of tidwall/raft-fastlog.
    RaftFastlog = "raft-fastlog" => Facts {
        // A copy has no deleted entries that reappear, and no interrupted write.
        cured_by_copy: &[Code::GHOST, Code::TORN_WRITE],
        ..one_file("raft-fastlog records starting at the first byte", DAMAGE)
    },
    /// A hashicorp/raft-wal directory.
    RaftWal = "raft-wal" => Facts {
        can_write: true,
        repaired: DAMAGE,
        is_gapless: true,
        can_follow: true,
        can_be_caught: true,
        // raft-wal 0.4.0 cannot open its own log after some truncations, but it opens a copy.
        cured_by_copy: &[Code::REFUSED_DATA],
        ..read_only("wal-meta.db next to .wal segments with their magic number")
    },
    /// etcd's write-ahead log.
    EtcdWal = "etcd-wal" => Facts {
        // Only the key-value store has pages, and raftlog does not repair it.
        repaired: &[Code::DAMAGE, Code::MISSING_FILES, Code::WRONG_INDEX, Code::UNDECODABLE],
        why_not_smaller: Some("a copy would be no smaller: segments stay until a snapshot covers them"),
        can_follow: true,
        can_be_caught: true,
        ..read_only("member/wal with segments that begin with a checksum record")
    },
    /// A raft-engine directory, as used by TiKV.
    RaftEngine = "raft-engine" => Facts {
        can_write: true,
        repaired: DAMAGE,
        ..read_only("the magic number of its .raftlog and .rewrite files")
    },
    /// A RocksDB database.
    RocksDb = "rocksdb" =>
        read_only("CURRENT and the column families and entries of a known layout"),
    /// Dgraph's Raft log.
    Dgraph = "dgraph" =>
        read_only("wal.meta next to numbered .wal files whose contents begin at 1 MiB"),
    /// d-engine's file store.
    DEngine = "d-engine" =>
        read_only("logs/log.data, with length-prefixed entries, next to meta/hard_state.bin"),
    /// Pebble, as CockroachDB uses it; recognised but not read.
    Pebble = "pebble" => read_only("Pebble's name in OPTIONS, or its magic number in a table"),
    /// Badger, as Dgraph before 20.11 used it; recognised but not read.
    Badger = "badger" => read_only("the magic number of its MANIFEST"),
    /// LMDB, as Consul before 0.5.1 used it; recognised but not read.
    Lmdb = "lmdb" => read_only("the magic number in data.mdb"),
    /// The Raft directory of dqlite and cowsql.
    Dqlite = "dqlite" => Facts {
        repaired: &[Code::DAMAGE, Code::MISSING_FILES],
        ..read_only("segments named FIRST-LAST or open-N with dqlite's checksum, and metadata1")
    },
}

impl Format {
    /// `None` if a log in this format is one file.
    #[doc(hidden)]
    pub fn barrier(self) -> Option<Barrier> {
        Some(match self {
            Format::Redb | Format::BoltDb | Format::RaftFastlog => return None,
            Format::FastLog => Barrier::Marker("anchor.fastlog"),
            Format::RaftWal => Barrier::Marker("wal-meta.db"),
            Format::Dqlite => Barrier::Marker("metadata1"),
            // etcd would take a file for a torn last segment, and truncate it.
            Format::EtcdWal => Barrier::Directory("ffffffffffffffff-ffffffffffffffff.wal"),
            Format::RaftEngine | Format::RocksDb | Format::Pebble | Format::Badger => {
                Barrier::Directory("LOCK")
            }
            Format::Dgraph => Barrier::Directory("wal.meta"),
            Format::DEngine => Barrier::Directory("logs/log.data"),
            Format::Lmdb => Barrier::Directory("data.mdb"),
        })
    }

    /// Whether its program takes the files in the subdirectories of a log for parts of that log.
    #[doc(hidden)]
    pub fn reads_subdirectories(self) -> bool {
        self == Format::Dgraph
    }

    /// Whether a log can be read while its server appends to it.
    pub fn can_be_followed(self) -> bool {
        self.facts().can_follow
    }

    /// Whether a store can be copied as it is at one instant while its server writes.
    pub fn can_be_caught(self) -> bool {
        self.facts().can_be_caught
    }

    /// Whether what a repair recovers comes from files that the server has put aside, and not from pages.
    #[doc(hidden)]
    pub fn puts_files_aside(self) -> bool {
        self == Format::Dqlite
    }

    /// Whether the format's library requires consecutive entry indexes.
    pub fn is_gapless(self) -> bool {
        self.facts().is_gapless
    }

    /// Why a rewritten log would not be smaller; `None` if it would be.
    pub fn why_not_smaller(self) -> Option<&'static str> {
        self.facts().why_not_smaller
    }

    /// Whether, for a store that has a fault with this code, a repair may recover more data than a
    /// plain read would return.
    pub fn repair_may_help_with(self, code: Code) -> bool {
        self.facts().repaired.contains(&code)
    }

    /// Whether copying the log into a new store of the same format removes a fault of this code.
    pub fn is_cured_by_copy(self, code: Code) -> bool {
        self.facts().cured_by_copy.contains(&code)
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
