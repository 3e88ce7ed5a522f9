//! Sums by key and by prefix, in bounded memory.
//!
//! A full table drops its lightest names. A name that enters later is ranked as if it had had as
//! much as any that was dropped, so one that becomes hot late still stays ("Space-Saving").

use std::cmp::Reverse;
use std::collections::HashMap;

use raftlog_store::servers::decoders::readable;

/// With [`NAME_BYTES_MAX`], this keeps a table under 22 MiB, and under 9 MiB with usual keys.
const NAMES_MAX: usize = 28_000;
/// Keys that agree in so many bytes count as one.
const NAME_BYTES_MAX: usize = 512;
/// A key counts for at most so many prefixes. The paths of leases need six.
const DEPTH_MAX: usize = 6;
/// So many names are listed for their bytes, and so many for their writes.
const LISTED: usize = 100;

/// The indexes of a log are divided into so many equal ranges.
pub(crate) const RANGES: usize = 12;

/// Writes, and those of them that still stand.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Sums {
    pub writes: u64,
    pub bytes: u64,
    pub live: u64,
    pub live_bytes: u64,
    /// The writes in each range of indexes.
    pub by_range: [u32; RANGES],
}

/// One write of a key.
#[derive(Clone, Copy)]
pub(crate) struct Counted {
    pub bytes: u64,
    pub is_live: bool,
    /// The range of indexes in which it lies, if that is known.
    pub range: Option<usize>,
}

impl Sums {
    fn add(&mut self, Counted { bytes, is_live, range }: Counted) {
        if let Some(writes) = range.and_then(|range| self.by_range.get_mut(range)) {
            *writes = writes.saturating_add(1);
        }
        self.writes += 1;
        self.bytes = self.bytes.saturating_add(bytes);
        if is_live {
            self.live += 1;
            self.live_bytes = self.live_bytes.saturating_add(bytes);
        }
    }
}

/// A key or a prefix with its sums.
pub(crate) struct Row {
    pub name: String,
    pub sums: Sums,
    /// False if earlier writes may have been dropped.
    pub is_exact: bool,
}

#[derive(Default)]
pub(crate) struct Tally {
    pub total: Sums,
    pub keys: Table,
    pub prefixes: Table,
}

impl Tally {
    pub fn add(&mut self, key: &[u8], write: Counted) {
        let key = key.get(..NAME_BYTES_MAX).unwrap_or(key);
        self.total.add(write);
        self.keys.add(key, write);
        self.add_to_prefixes(key, write);
    }

    pub fn add_to_prefixes(&mut self, key: &[u8], write: Counted) {
        let key = key.get(..NAME_BYTES_MAX).unwrap_or(key);
        prefixes(key).for_each(|prefix| self.prefixes.add(prefix, write));
    }
}

/// A prefix ends at a slash, or in a key that is no path at another usual separator.
fn prefixes(key: &[u8]) -> impl Iterator<Item = &[u8]> {
    let is_path = key.iter().skip(1).any(|byte| *byte == b'/');
    let separators: &[u8] = if is_path { b"/" } else { b":.-_" };
    let ends = key.iter().enumerate().skip(1).filter(move |(_, byte)| separators.contains(byte));
    ends.take(DEPTH_MAX).filter_map(move |(end, _)| key.get(..=end))
}

#[derive(Clone, Copy, Default)]
struct Weight {
    writes: u64,
    bytes: u64,
}

struct Counter {
    sums: Sums,
    /// The most that the name can have had before it entered the table.
    missed: Weight,
}

impl Counter {
    fn at_most(&self) -> Weight {
        Weight {
            writes: self.sums.writes + self.missed.writes,
            bytes: self.sums.bytes.saturating_add(self.missed.bytes),
        }
    }
}

#[derive(Default)]
pub(crate) struct Table {
    counters: HashMap<Box<[u8]>, Counter>,
    /// No dropped name had more.
    dropped: Weight,
}

impl Table {
    fn add(&mut self, name: &[u8], write: Counted) {
        if let Some(counter) = self.counters.get_mut(name) {
            return counter.sums.add(write);
        }
        if self.counters.len() >= NAMES_MAX {
            self.drop_light_names();
        }
        let mut sums = Sums::default();
        sums.add(write);
        self.counters.insert(name.into(), Counter { sums, missed: self.dropped });
    }

    /// Keeps at most a quarter of the names for their bytes, and a quarter for their writes.
    fn drop_light_names(&mut self) {
        let threshold = |of: fn(Weight) -> u64| {
            let mut all: Vec<u64> = self.counters.values().map(|it| of(it.at_most())).collect();
            *all.select_nth_unstable_by_key(NAMES_MAX / 4, |it| Reverse(*it)).1
        };
        let writes = threshold(|it| it.writes).max(self.dropped.writes);
        let bytes = threshold(|it| it.bytes).max(self.dropped.bytes);
        self.dropped = Weight { writes, bytes };
        self.counters.retain(|_, it| it.at_most().writes > writes || it.at_most().bytes > bytes);
    }

    /// The names with the most bytes and those with the most writes, by descending bytes.
    pub fn heaviest(self) -> impl Iterator<Item = Row> {
        let mut all: Vec<_> = self.counters.into_iter().collect();
        all.sort_unstable_by(|a, b| (b.1.sums.bytes, &a.0).cmp(&(a.1.sums.bytes, &b.0)));
        let mut writes: Vec<u64> = all.iter().map(|(_, it)| it.sums.writes).collect();
        writes.sort_unstable_by_key(|it| Reverse(*it));
        let usual_writes = writes.get(LISTED).copied().unwrap_or_default();
        let ranked = all.into_iter().enumerate();
        let listed =
            ranked.filter(move |(at, (_, it))| *at < LISTED || it.sums.writes > usual_writes);
        listed.map(|(_, (name, it))| Row {
            name: readable::text(&name),
            sums: it.sums,
            is_exact: it.missed.writes == 0,
        })
    }
}
