//! The sizes of a cluster, and the dimensions in which they are varied.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Shape {
    /// Of each group.
    pub entries: u64,
    pub entry_bytes: u64,
    pub terms: u64,
    pub groups: u64,
    /// The application's own keys beside the vote of each group.
    pub keys: u64,
    /// The application's own tables in the file of the log.
    pub tables: u64,
    /// The application's own files beside the log.
    pub files: u64,
    pub nodes: u64,
}

pub struct Dimension {
    pub name: &'static str,
    /// The shape in which this dimension has the given multiple of its smaller size.
    pub shape: fn(u64) -> Shape,
}

/// Small in every dimension, so that the varied one accounts for most of the work.
const SMALL: Shape = Shape {
    entries: 100,
    entry_bytes: 100,
    terms: 3,
    groups: 1,
    keys: 0,
    tables: 0,
    files: 0,
    nodes: 3,
};

pub const DIMENSIONS: [Dimension; 8] = [
    Dimension { name: "entries", shape: |factor| Shape { entries: 20_000 * factor, ..SMALL } },
    Dimension {
        name: "entry bytes",
        shape: |factor| Shape { entry_bytes: 70_000 * factor, ..SMALL },
    },
    Dimension {
        name: "terms",
        shape: |factor| Shape { entries: 5_000 * factor, terms: 5_000 * factor, ..SMALL },
    },
    Dimension {
        name: "groups",
        shape: |factor| Shape { groups: 300 * factor, entries: 4, ..SMALL },
    },
    Dimension { name: "keys", shape: |factor| Shape { keys: 1_000 * factor, ..SMALL } },
    Dimension { name: "tables", shape: |factor| Shape { tables: 1_000 * factor, ..SMALL } },
    Dimension { name: "files", shape: |factor| Shape { files: 300 * factor, ..SMALL } },
    Dimension {
        name: "nodes",
        shape: |factor| Shape { nodes: 3 * factor, entries: 10_000, ..SMALL },
    },
];

impl Shape {
    /// The term of the entry `index`, which counts from 1.
    pub fn term(&self, index: u64) -> u64 {
        2 + (index - 1) * self.terms / self.entries
    }

    pub fn last_term(&self) -> u64 {
        self.term(self.entries)
    }

    pub fn payload(&self, index: u64) -> String {
        let mut random = fastrand::Rng::with_seed(index);
        (0..self.entry_bytes).map(|_| random.alphanumeric()).collect()
    }
}
