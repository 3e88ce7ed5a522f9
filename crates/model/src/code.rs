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

/// The code of a finding: the rule of `raftlog verify` that is broken. A code never changes its
/// meaning, and later releases add more.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Code(u16);

/// The kinds of damage that a rule can report. The methods of the same names describe them.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Property {
    CorruptsLog,
    BreaksHistory,
    DropsData,
    HidesEntries,
    LosesState,
}

/// Each line has the name of a rule, its code, its default severity, its title and its properties.
macro_rules! rules {
    ($($name:ident $code:ident, $severity:ident, $title:literal
        $(, [$($property:ident),+])?;)*) => {
        impl Code {
            $(#[doc = concat!(stringify!($code), ": ", $title, ".")]
            pub const $name: Code = Code::$code;)*

            $(#[doc = concat!("[`Code::", stringify!($name), "`], as `--accept` spells it.")]
            pub const $code: Code = Code::numbered(stringify!($code));)*

            /// Every rule of this release, ascending.
            pub const ALL: &'static [Code] = &[$(Code::$name,)*];

            /// The code as printed, or `unknown` for a code that a later release has stored.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Code::$name => stringify!($code),)*
                    _ => "unknown",
                }
            }

            /// The rule in one line.
            pub fn title(self) -> &'static str {
                match self {
                    $(Code::$name => $title,)*
                    _ => "a rule of a later release of raftlog",
                }
            }

            /// The default severity. A finding can override it.
            pub fn severity(self) -> Severity {
                match self {
                    $(Code::$name => Severity::$severity,)*
                    _ => Severity::Error,
                }
            }

            fn properties(self) -> &'static [Property] {
                match self {
                    $(Code::$name => &[$($(Property::$property),+)?],)*
                    _ => &[],
                }
            }
        }
    };
}

rules! {
    HOLE R101, Error, "hole in the index sequence",
        [BreaksHistory];
    FALLING_TERM R102, Error, "the term decreases as the index increases";
    CONFLICTING_ENTRIES R103, Error, "two entries with the same index and different contents",
        [CorruptsLog];
    GHOST R104, Error, "resurrected entry: a deleted entry that reappears when the server loads the log";
    COMMIT_BEYOND_LOG R105, Error, "commit index above the last index",
        [BreaksHistory];
    LOW_TERM R106, Error, "current term below the last entry's term, or vote term above the current term";
    GAP_AFTER_SNAPSHOT R107, Error, "a gap between the snapshot and the first entry",
        [LosesState];
    TERM_MISMATCH R108, Error, "term of a snapshot, purge or commit differs from the entry at the same index";
    BROKEN_SNAPSHOT R109, Error, "snapshot checksum wrong or missing",
        [LosesState];
    DOUBTFUL_MEMBERS R110, Warning, "the members of the cluster are unknown or in doubt";
    OVERSIZED_ENTRY R111, Warning, "entry above the server's size limit";
    UNKNOWN_ENTRY R112, Warning, "unknown entry type, or a large value without its last chunk";
    MISSING_TERM R113, Error, "the current term is missing";
    TORN_WRITE R114, Warning, "incomplete write or zeros at the end of the log",
        [BreaksHistory, DropsData, HidesEntries];
    DAMAGE R115, Error, "damage that a crash cannot explain",
        [CorruptsLog, BreaksHistory, DropsData, HidesEntries];
    MISSING_FILES R116, Error, "files of the log are missing, or do not belong together",
        [CorruptsLog, BreaksHistory, DropsData, HidesEntries];
    STRAY_FILES R117, Warning, "files that no server opens";
    STATE_MISMATCH R118, Error, "the state machine applied more than the log holds, or less than its snapshot",
        [LosesState];
    DAMAGED_DATABASE R119, Error, "damaged database file",
        [CorruptsLog, BreaksHistory, DropsData, HidesEntries];
    WRONG_INDEX R120, Error, "entry stored under a wrong index",
        [CorruptsLog, BreaksHistory, DropsData];
    REFUSED_DATA R121, Warning, "data that the server rejects or misreads, or that is missing";
    UNDECODABLE R122, Error, "entry that cannot be decoded",
        [CorruptsLog, DropsData, HidesEntries];
    OLDER_COMMIT R123, Warning, "the newest commit is damaged, so an older one was used",
        [BreaksHistory, DropsData, HidesEntries];
    TRAILING_BYTES R124, Warning, "bytes after the end of an encoded entry";
    IMPOSSIBLE_STATE R125, Error, "impossible term, vote or other state value",
        [CorruptsLog];
    UNSEEN_SNAPSHOT R126, Info, "the log begins after index 1, and raftlog has read no snapshot of \
        the earlier entries";
    UNFIT_INDEX R127, Error, "index that the format cannot hold";
    UNCHECKED R128, Info, "data that cannot be checked, because the format has no checksum or no lock";
    WASTED_SPACE R129, Info, "files that use disk space, and the reason";
    HARMFUL_START R130, Warning, "the next start of the server would cause damage";
    ALARM R131, Warning, "an alarm that makes the server refuse requests";
    NO_ACCESS R132, Warning, "a file that the server's user cannot open";
    STATES_DIFFER R133, Error, "nodes that have applied the same entries hold different data";
    REMOVED_NODE R134, Error, "a node that was removed from its cluster";
    CHANGED_VALUE R135, Error, "a stored value differs from the value that the \
        log wrote";
    LOST_COMMIT R136, Error, "committed entries that a majority of the \
        voters do not have";
    UNFINISHED_CHANGE R137, Error, "raftlog was interrupted while it changed the node";
    MEMBER_LISTS_DIFFER R138, Warning, "the state machine lists other members than Raft";
    SEPARATE_QUORUMS R139, Error, "nodes that can elect a leader of their own";
    RESUMING_LEADER R140, Error, "an old leader may resume without its latest entries";
}

impl Code {
    /// The code that is spelled `code`, in the table above.
    const fn numbered(code: &str) -> Code {
        match u16::from_str_radix(code.split_at(1).1, 10) {
            Ok(number) => Code(number),
            Err(_) => panic!("a code is R and a number"),
        }
    }

    /// Reads a code as it is printed. A file of a later release may have one that this release lacks.
    pub fn parse(code: &str) -> Option<Code> {
        let rule = Code(code.strip_prefix('R')?.parse().ok()?);
        (rule.to_string() == code).then_some(rule)
    }
}

#[doc(hidden)]
impl Code {
    /// Whether the log is corrupt, so that it must be repaired or restored before it is copied. What a
    /// crash leaves behind is not corruption.
    pub fn corrupts_log(self) -> bool {
        self.properties().contains(&Property::CorruptsLog)
    }

    /// Whether entries are missing from the sequence that the log once had. An undecodable entry may
    /// still be in its place.
    pub fn breaks_history(self) -> bool {
        self.properties().contains(&Property::BreaksHistory)
    }

    /// Whether a repair leaves out the bytes that the finding is about.
    pub fn drops_data(self) -> bool {
        self.properties().contains(&Property::DropsData)
    }

    /// Whether a part of the log cannot be read, or its end may be gone.
    pub fn hides_entries(self) -> bool {
        self.properties().contains(&Property::HidesEntries)
    }

    /// Whether the state to which the log is applied is missing or unusable.
    pub fn loses_state(self) -> bool {
        self.properties().contains(&Property::LosesState)
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "R{}", self.0)
    }
}

impl fmt::Debug for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
