//! The code of a [`Fault`](crate::Fault). These two are the types of the parsers, which know what is
//! wrong with some bytes but no remedy. Everything above a parser works with [`Rule`] and
//! [`Finding`](crate::Finding).

use std::fmt;

use crate::{Rule, Severity};

macro_rules! codes {
    ($($code:ident $name:ident)*) => {
        /// The code of a [`Fault`](crate::Fault). This list is closed; [`Rule`] is the one that grows.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Code { $(#[doc = concat!("[`Rule::", stringify!($name), "`]")] $code,)* }

        impl Code {
            $(#[doc(hidden)] pub const $name: Code = Code::$code;)*

            /// Every code, ascending.
            pub const ALL: &'static [Code] = &[$(Code::$code,)*];

            /// The code as printed.
            pub fn as_str(self) -> &'static str {
                match self { $(Code::$code => stringify!($code),)* }
            }
        }

        impl From<Code> for Rule {
            fn from(code: Code) -> Rule {
                match code { $(Code::$code => Rule::$name,)* }
            }
        }

        impl From<Rule> for Code {
            fn from(rule: Rule) -> Code {
                match rule.nearest_released() {
                    $(Rule::$name => Code::$code,)*
                    _ => Code::UNCHECKED,
                }
            }
        }
    };
}

codes! {
    R101 HOLE R102 FALLING_TERM R103 CONFLICTING_ENTRIES
    R104 GHOST R105 COMMIT_BEYOND_LOG R106 LOW_TERM
    R107 GAP_AFTER_SNAPSHOT R108 TERM_MISMATCH R109 BROKEN_SNAPSHOT
    R110 DOUBTFUL_MEMBERS R111 OVERSIZED_ENTRY R112 UNKNOWN_ENTRY
    R113 MISSING_TERM R114 TORN_WRITE R115 DAMAGE
    R116 MISSING_FILES R117 STRAY_FILES R118 STATE_MISMATCH
    R119 DAMAGED_DATABASE R120 WRONG_INDEX R121 REFUSED_DATA
    R122 UNDECODABLE R123 OLDER_COMMIT R124 TRAILING_BYTES
    R125 IMPOSSIBLE_STATE R126 UNSEEN_SNAPSHOT R127 UNFIT_INDEX
    R128 UNCHECKED R129 WASTED_SPACE R130 HARMFUL_START
}

impl Code {
    /// The rule in one line.
    pub fn title(self) -> &'static str {
        Rule::from(self).title()
    }

    /// The default severity. A finding can override it.
    pub fn severity(self) -> Severity {
        Rule::from(self).severity()
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
