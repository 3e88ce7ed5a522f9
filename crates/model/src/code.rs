//! The codes of the rules that `raftlog verify` checks, and their severities.

use std::fmt;

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Severity {
    /// Information only. It does not change the exit code.
    Info,
    /// Harmless, or the server repairs it when it starts: exit code 3.
    Warning,
    /// The store is not sound: exit code 1.
    Error,
}

impl Severity {
    /// The name of this severity, as used in all output.
    pub fn as_str(self) -> &'static str {
        match self {
            Severity::Info => "info",
            Severity::Warning => "warning",
            Severity::Error => "error",
        }
    }
}

macro_rules! codes {
    ($($name:ident $severity:ident $title:literal)*) => {
        /// A rule of `raftlog verify`. A code never changes its meaning.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[allow(missing_docs)]
        pub enum Code { $(#[doc = $title] $name,)* }

        impl Code {
            /// Every code, ascending.
            pub const ALL: &'static [Code] = &[$(Code::$name,)*];

            /// The code as printed.
            pub fn as_str(self) -> &'static str {
                match self { $(Code::$name => stringify!($name),)* }
            }

            /// The rule in one line.
            pub fn title(self) -> &'static str {
                match self { $(Code::$name => $title,)* }
            }

            /// The default severity. A finding can override it.
            pub fn severity(self) -> Severity {
                match self { $(Code::$name => Severity::$severity,)* }
            }
        }
    };
}

codes! {
    R101 Error "hole in the index sequence"
    R102 Error "term goes down as index goes up"
    R103 Error "two entries with the same index and different contents"
    R104 Error "ghost: a deleted entry that comes back when the server loads the log"
    R105 Error "commit index above the last index"
    R106 Error "current term below the last entry's term, or vote term above the current term"
    R107 Error "a gap between the snapshot and the first entry"
    R108 Error "term of a snapshot, purge or commit differs from the entry at the same index"
    R109 Error "snapshot checksum wrong or missing"
    R110 Warning "the members of the cluster are unknown or in doubt"
    R111 Warning "entry above the server's size limit"
    R112 Warning "unknown entry type, or a large value without its last chunk"
    R113 Error "the current term is missing"
    R114 Warning "incomplete write or zeros at the end of the log"
    R115 Error "damage that a crash cannot explain"
    R116 Error "files of the log are missing, or do not belong together"
    R117 Warning "files that no server opens"
    R118 Error "the state machine applied more than the log holds, or less than its snapshot"
    R119 Error "damaged database file"
    R120 Error "entry stored under a wrong index"
    R121 Warning "sound data that the server refuses or misreads"
    R122 Error "entry that cannot be decoded"
    R123 Warning "the newest commit is damaged, so an older one was used"
    R124 Warning "bytes after the end of an encoded entry"
    R125 Error "impossible term, vote or other state value"
    R126 Info "the log begins above 1, and raftlog has read no snapshot of the earlier entries"
    R127 Error "index that the format cannot hold"
    R128 Info "data that cannot be checked, because the format has no checksum or no lock"
    R129 Info "files that take space, and why"
    R130 Warning "the next start does harm"
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
