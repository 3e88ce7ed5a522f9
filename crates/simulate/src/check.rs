//! The simulator's checks: what must hold after a crash. `docs/codes.md` explains each code. An
//! operation is *promised* if it was synced, or acknowledged in a mode that guarantees to keep it.

use std::fmt;

/// Defines [`Check`]. Each input line has the code, a short name, and what must hold.
macro_rules! checks {
    ($($name:ident $word:literal $title:literal)*) => {
        /// Something that must hold after a crash.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[allow(missing_docs)]
        pub enum Check { $(#[doc = $title] $name,)* }

        impl Check {
            /// Every check, in the order of the codes.
            pub const ALL: &'static [Check] = &[$(Check::$name,)*];

            /// The code, such as `S01`.
            pub fn as_str(self) -> &'static str {
                match self { $(Check::$name => stringify!($name),)* }
            }

            /// A short name.
            pub fn word(self) -> &'static str {
                match self { $(Check::$name => $word,)* }
            }

            /// What must hold, in one line.
            pub fn title(self) -> &'static str {
                match self { $(Check::$name => $title,)* }
            }
        }
    };
}

checks! {
    S01 "opens" "the log opens after every crash"
    S02 "promised" "every promised operation survives"
    S03 "no hole" "a group has no hole in its indexes"
    S04 "bounded loss" "no more is lost than the mode allows"
    S05 "exact" "every entry is exactly as it was written"
    S06 "no ghost by conflict" "no entry reappears after a truncation or conflict removed it"
    S07 "no ghost by compaction" "no entry reappears after a compaction removed it"
    S08 "state" "term, vote and commit index are never below what was promised"
    S09 "atomic" "a batch over several groups survives completely or not at all"
    S10 "marker" "no entry remains that the snapshot marker covers"
    S11 "torn tail" "an incomplete write is removed as a whole and reported"
    S12 "corruption" "damage to synced data is reported, never removed silently"
    S13 "twice" "a second recovery changes nothing, and a crash during recovery \
        loses nothing promised"
    S14 "alive" "after recovery each group accepts the next entry and keeps it"
    S15 "watermark" "what was reported as durable survives a power cut"
    S16 "visible" "at level 1, disk-first, no reader sees an entry that is lost later"
    S17 "quiet" "what a crash leaves behind is not reported as damage"
    S18 "whole target" "a target is either complete or absent"
}

impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
