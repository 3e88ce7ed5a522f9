//! The crash models of the simulated file systems, and how pages can tear.

use std::fmt;

/// Which unsynced changes may survive a power cut.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Profile {
    /// Only what POSIX promises: names, sizes and pages reach the disk in any order.
    #[default]
    StrictPosix,
    /// ext4 with `data=ordered`: names and sizes are journalled, and a journal prefix survives.
    /// Data is written before the size that makes it visible.
    Ext4Ordered,
    /// XFS: names and sizes are journalled, and a journal prefix survives. A new size may expose
    /// zeros, because the data is written later.
    Xfs,
    /// Everything reaches the disk in the order of the calls.
    NoReorder,
    /// Only the process is killed, and the power stays on: every write survives.
    Kill,
    /// Nothing reaches the disk without a sync.
    Drop,
}

impl Profile {
    /// Every profile, the default first.
    pub const ALL: [Profile; 6] = [
        Profile::StrictPosix,
        Profile::Ext4Ordered,
        Profile::Xfs,
        Profile::NoReorder,
        Profile::Kill,
        Profile::Drop,
    ];

    /// The name used in output and on the command line.
    pub fn as_str(self) -> &'static str {
        match self {
            Profile::StrictPosix => "strict-posix",
            Profile::Ext4Ordered => "ext4-ordered",
            Profile::Xfs => "xfs",
            Profile::NoReorder => "no-reorder",
            Profile::Kill => "kill",
            Profile::Drop => "drop",
        }
    }
}

impl fmt::Display for Profile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// How finely a power cut may mix old and new bytes within a 4096-byte page. Such a page is called
/// torn. [`ImageSampling`](super::ImageSampling) controls when torn pages are tried.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Torn {
    /// Pages are never torn.
    No,
    /// Pages tear at 512-byte sector boundaries.
    #[default]
    Sectors,
    /// Pages may tear at any byte, even inside a sector.
    Bytes,
}

impl Torn {
    /// The name used in output and on the command line.
    pub fn as_str(self) -> &'static str {
        match self {
            Torn::No => "no",
            Torn::Sectors => "sectors",
            Torn::Bytes => "bytes",
        }
    }
}
