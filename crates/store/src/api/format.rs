//! The names of the formats. The floor `formats` has their drivers.

use std::fmt;

macro_rules! formats {
    ($($(#[$doc:meta])* $name:ident = $id:literal,)+) => {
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
        }
    };
}

// The order matters: the first format that recognises a file or directory decides.
formats! {
    /// A redb database.
    Redb = "redb",
    /// A log directory of FastLog, this project's own engine.
    FastLog = "fastlog",
    /// A BoltDB file written by hashicorp/raft-boltdb.
    BoltDb = "boltdb",
    /// The single-file log of tidwall/raft-fastlog.
    RaftFastlog = "raft-fastlog",
    /// A hashicorp/raft-wal directory.
    RaftWal = "raft-wal",
    /// etcd's write-ahead log.
    EtcdWal = "etcd-wal",
    /// A raft-engine directory, as used by TiKV.
    RaftEngine = "raft-engine",
    /// A RocksDB database.
    RocksDb = "rocksdb",
    /// Dgraph's Raft log.
    Dgraph = "dgraph",
    /// d-engine's file store.
    DEngine = "d-engine",
    /// Pebble, as CockroachDB uses it; recognised but not read.
    Pebble = "pebble",
    /// Badger, as Dgraph before 20.11 used it; recognised but not read.
    Badger = "badger",
    /// LMDB, as Consul before 0.5.1 used it; recognised but not read.
    Lmdb = "lmdb",
    /// The Raft directory of dqlite and cowsql.
    Dqlite = "dqlite",
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
