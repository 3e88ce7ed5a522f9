//! The durability levels, which determine when a log engine syncs its writes.

use std::fmt;

/// The durability level of a log engine, with the names and numbers that Dkron uses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Durability {
    /// `-1`, `low`: entries are synced when the program asks for it, or closes the log.
    Low,
    /// `0`, `mid`: entries are synced about once a second. A power cut may remove the newest ones.
    Mid,
    /// `1`, `high`: entries are synced on every write.
    #[default]
    High,
}

impl Durability {
    /// Every level, from weakest to strongest.
    pub const ALL: [Durability; 3] = [Durability::Low, Durability::Mid, Durability::High];

    /// The level as a number: -1, 0 or 1.
    pub fn as_i8(self) -> i8 {
        match self {
            Durability::Low => -1,
            Durability::Mid => 0,
            Durability::High => 1,
        }
    }

    /// The level with this number, if there is one.
    pub fn from_i8(level: i8) -> Option<Durability> {
        Durability::ALL.into_iter().find(|durability| durability.as_i8() == level)
    }

    /// The level as a word.
    pub fn as_str(self) -> &'static str {
        match self {
            Durability::Low => "low",
            Durability::Mid => "mid",
            Durability::High => "high",
        }
    }
}

impl fmt::Display for Durability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.as_i8().fmt(f)
    }
}
