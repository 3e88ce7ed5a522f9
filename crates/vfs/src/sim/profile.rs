//! The crash models of the simulated file systems, and how pages can tear.

use std::fmt;

/// Which unsynced changes may survive a power cut on a file system.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Profile {
    /// Only what POSIX promises: names, sizes and pages reach the disk in any order.
    #[default]
    StrictPosix,
    /// ext4 with `data=ordered`: names and sizes are in a journal, which survives up to some point.
    /// Data is written before the size that makes it visible.
    Ext4Ordered,
    /// XFS: names and sizes are in a journal, which survives up to some point. A new size may make
    /// zeros visible, because the data is written later.
    Xfs,
    /// Everything reaches the disk in the order of the calls.
    NoReorder,
    /// Only the process is killed, and the power stays on: everything that was written is there.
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

    /// The name in every output and on the command line.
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

    /// The profile of a name, or `None`.
    pub fn from_name(name: &str) -> Option<Profile> {
        Profile::ALL.into_iter().find(|profile| profile.as_str() == name)
    }
}

impl fmt::Display for Profile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// How finely a power cut may mix the old and the new bytes of a page of 4096 bytes. Such a page is
/// called torn. [`Tries`](super::Tries) says when torn pages are tried.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Torn {
    /// Not at all.
    No,
    /// By sectors of 512 bytes.
    #[default]
    Sectors,
    /// By bytes: the boundary may be inside a sector.
    Bytes,
}

impl Torn {
    /// The name in every output and on the command line.
    pub fn as_str(self) -> &'static str {
        match self {
            Torn::No => "no",
            Torn::Sectors => "sectors",
            Torn::Bytes => "bytes",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_profile_is_found_by_its_name() {
        for profile in Profile::ALL {
            assert_eq!(Profile::from_name(&profile.to_string()), Some(profile));
        }
        assert_eq!(Profile::from_name("ext3"), None);
    }
}
