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
pub struct Rule(u16);

/// The kinds of damage that a rule can report. The methods of the same names describe them.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Property {
    CorruptsLog,
    BreaksHistory,
    DropsData,
    HidesEntries,
    LosesState,
}

/// A rule that the released `Code` lacks names the nearest one that it has, after `like`.
macro_rules! rules {
    ($($name:ident $number:literal $(like $near:ident)?, $severity:ident, $title:literal
        $(, [$($property:ident),+])?;)*) => {
        impl Rule {
            $(#[doc = concat!("R", $number, ": ", $title, ".")] pub const $name: Rule = Rule($number);)*

            /// Every rule of this release, ascending.
            pub const ALL: &'static [Rule] = &[$(Rule::$name,)*];

            /// The rule in one line.
            pub fn title(self) -> &'static str {
                match self {
                    $(Rule::$name => $title,)*
                    _ => "a rule of a later release of raftlog",
                }
            }

            /// The default severity. A finding can override it.
            pub fn severity(self) -> Severity {
                match self {
                    $(Rule::$name => Severity::$severity,)*
                    _ => Severity::Error,
                }
            }

            fn properties(self) -> &'static [Property] {
                match self {
                    $(Rule::$name => &[$($(Property::$property),+)?],)*
                    _ => &[],
                }
            }

            pub(crate) fn nearest_released(self) -> Rule {
                match self {
                    $($(Rule::$name => Rule::$near,)?)*
                    _ => self,
                }
            }
        }
    };
}

rules! {
    HOLE 101, Error, "hole in the index sequence",
        [BreaksHistory];
    FALLING_TERM 102, Error, "the term decreases as the index increases";
    CONFLICTING_ENTRIES 103, Error, "two entries with the same index and different contents",
        [CorruptsLog];
    GHOST 104, Error, "resurrected entry: a deleted entry that reappears when the server loads the log";
    COMMIT_BEYOND_LOG 105, Error, "commit index above the last index",
        [BreaksHistory];
    LOW_TERM 106, Error, "current term below the last entry's term, or vote term above the current term";
    GAP_AFTER_SNAPSHOT 107, Error, "a gap between the snapshot and the first entry",
        [LosesState];
    TERM_MISMATCH 108, Error, "term of a snapshot, purge or commit differs from the entry at the same index";
    BROKEN_SNAPSHOT 109, Error, "snapshot checksum wrong or missing",
        [LosesState];
    DOUBTFUL_MEMBERS 110, Warning, "the members of the cluster are unknown or in doubt";
    OVERSIZED_ENTRY 111, Warning, "entry above the server's size limit";
    UNKNOWN_ENTRY 112, Warning, "unknown entry type, or a large value without its last chunk";
    MISSING_TERM 113, Error, "the current term is missing";
    TORN_WRITE 114, Warning, "incomplete write or zeros at the end of the log",
        [BreaksHistory, DropsData, HidesEntries];
    DAMAGE 115, Error, "damage that a crash cannot explain",
        [CorruptsLog, BreaksHistory, DropsData, HidesEntries];
    MISSING_FILES 116, Error, "files of the log are missing, or do not belong together",
        [CorruptsLog, BreaksHistory, DropsData, HidesEntries];
    STRAY_FILES 117, Warning, "files that no server opens";
    STATE_MISMATCH 118, Error, "the state machine applied more than the log holds, or less than its snapshot",
        [LosesState];
    DAMAGED_DATABASE 119, Error, "damaged database file",
        [CorruptsLog, BreaksHistory, DropsData, HidesEntries];
    WRONG_INDEX 120, Error, "entry stored under a wrong index",
        [CorruptsLog, BreaksHistory, DropsData];
    REFUSED_DATA 121, Warning, "data that the server rejects or misreads, or that is missing";
    UNDECODABLE 122, Error, "entry that cannot be decoded",
        [CorruptsLog, DropsData, HidesEntries];
    OLDER_COMMIT 123, Warning, "the newest commit is damaged, so an older one was used",
        [BreaksHistory, DropsData, HidesEntries];
    TRAILING_BYTES 124, Warning, "bytes after the end of an encoded entry";
    IMPOSSIBLE_STATE 125, Error, "impossible term, vote or other state value",
        [CorruptsLog];
    UNSEEN_SNAPSHOT 126, Info, "the log begins after index 1, and raftlog has read no snapshot of \
        the earlier entries";
    UNFIT_INDEX 127, Error, "index that the format cannot hold";
    UNCHECKED 128, Info, "data that cannot be checked, because the format has no checksum or no lock";
    WASTED_SPACE 129, Info, "files that use disk space, and the reason";
    HARMFUL_START 130, Warning, "the next start of the server would cause damage";
    ALARM 131 like REFUSED_DATA, Warning, "an alarm that makes the server refuse requests";
    NO_ACCESS 132 like REFUSED_DATA, Warning, "a file that the server's user cannot open";
    STATES_DIFFER 133 like STATE_MISMATCH, Error, "nodes that have applied the same entries hold different data";
    REMOVED_NODE 134 like REFUSED_DATA, Error, "a node that was removed from its cluster";
    CHANGED_VALUE 135 like STATE_MISMATCH, Error, "a stored value differs from the value that the \
        log wrote";
    LOST_COMMIT 136 like COMMIT_BEYOND_LOG, Error, "committed entries that a majority of the \
        voters do not have";
    UNFINISHED_CHANGE 137 like MISSING_FILES, Error, "raftlog was interrupted while it changed the node";
    MEMBER_LISTS_DIFFER 138 like DOUBTFUL_MEMBERS, Warning, "the state machine lists other members than Raft";
    SEPARATE_QUORUMS 139 like HARMFUL_START, Error, "nodes that can elect a leader of their own";
    RESUMING_LEADER 140 like HARMFUL_START, Error, "an old leader may resume without its latest entries";
}

impl Rule {
    /// Reads a code as it is printed. A file of a later release may have one that this release lacks.
    pub fn parse(code: &str) -> Option<Rule> {
        let rule = Rule(code.strip_prefix('R')?.parse().ok()?);
        (rule.to_string() == code).then_some(rule)
    }
}

#[doc(hidden)]
impl Rule {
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

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "R{}", self.0)
    }
}

impl fmt::Debug for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
