//! The shape of a workload: groups, payload sizes and so on. A shape comes from the defaults, from
//! a real store or from `--shape`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::{Range, RangeInclusive};
use std::str::FromStr;

use data_encoding::HEXLOWER;
use schemars::JsonSchema;
use serde::Serialize;

use crate::oracle::{TERM_KEY, VOTE_KEYS};
use crate::tally::Histogram;
use raftlog_model::{GroupId, IndexRange, LogIndex};
use raftlog_store::{LogSource, StoreError};

/// Maximum number of groups to take from a store. More would only spread the operations thinner.
const GROUPS_MAX: usize = 8;
/// How many of the newest entries to read from each group of a store.
const ENTRIES_MAX: u64 = 100_000;
/// Number of payload sizes in a shape. Together they approximate a store's size distribution.
const PAYLOAD_SIZES_MAX: usize = 16;
/// Payload sizes taken from a store are capped at this value, because a run reads thousands of disk
/// images in full.
const STORE_PAYLOAD_MAX_BYTES: u64 = 16 << 10;
/// Largest payload size that `--shape` accepts. It exceeds [`STORE_PAYLOAD_MAX_BYTES`] so that
/// `--shape` still accepts the shapes that earlier versions of raftlog printed.
const PAYLOAD_MAX_BYTES: usize = 64 << 10;
/// Allowed segment sizes.
const SEGMENT_BYTES: RangeInclusive<u64> = 16 << 10..=1 << 20;
/// Maximum term of the first entries. It leaves room for the elections of a run.
const TERM_MAX: u64 = u64::MAX >> 1;
/// Maximum number of stable keys. (A Raft library stores term and vote under such keys, and a
/// program may add its own.)
const KEYS_MAX: usize = 4;

/// The shape of a workload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shape {
    /// The groups.
    pub groups: Vec<GroupId>,
    /// Payload sizes to choose from, in bytes; never empty.
    pub payload_bytes: Vec<usize>,
    /// Number of steps.
    pub steps: usize,
    /// Size at which a segment is full.
    pub segment_bytes: u64,
    /// Term of the first entries.
    pub first_term: u64,
    /// Names of the stable keys that are written; never empty.
    pub keys: Vec<Vec<u8>>,
    /// Steps that are left out. Later steps that are impossible without them are left out too.
    pub left_out: StepList,
    /// Maximum length of payloads in bytes. Longer ones are truncated.
    pub payload_max_bytes: Option<usize>,
}

impl Shape {
    /// The default shape: four groups and payloads of up to 9 KiB.
    pub fn usual(steps: usize) -> Shape {
        Shape {
            groups: vec![
                GroupId::Unnamed,
                GroupId::named("any"),
                GroupId::named("node-1"),
                GroupId::named("node-2"),
            ],
            payload_bytes: vec![0, 10, 100, 700, 3000, 9 << 10],
            steps,
            segment_bytes: 16 << 10,
            first_term: 1,
            keys: vec![b"k0".to_vec(), b"k1".to_vec(), b"k2".to_vec()],
            left_out: StepList::default(),
            payload_max_bytes: None,
        }
    }

    /// Whether the workload drives `group` as a Raft node would, rather than with arbitrary
    /// operations. True for the second half of the groups. A sole group is driven in both ways.
    pub(crate) fn is_driven_like_raft_node(&self, group: &GroupId) -> bool {
        let at = self.groups.iter().position(|id| id == group).unwrap_or_default();
        self.has_one_group() || at >= self.groups.len().div_ceil(2)
    }

    pub(crate) fn has_one_group(&self) -> bool {
        self.groups.len() == 1
    }
}

/// Positions of steps, written as `3,7-9` on the command line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StepList(BTreeSet<usize>);

impl StepList {
    /// Whether the list is empty.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a step is in the list.
    pub(crate) fn contains(&self, step: usize) -> bool {
        self.0.contains(&step)
    }

    /// A copy of the list with `steps` added.
    pub(crate) fn with(&self, steps: Range<usize>) -> StepList {
        StepList(self.0.iter().copied().chain(steps).collect())
    }
}

impl fmt::Display for StepList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut steps = self.0.iter().copied().peekable();
        let mut comma = "";
        while let Some(first) = steps.next() {
            let mut last = first;
            while let Some(next) = steps.next_if_eq(&(last + 1)) {
                last = next;
            }
            match last == first {
                true => write!(f, "{comma}{first}")?,
                false => write!(f, "{comma}{first}-{last}")?,
            }
            comma = ",";
        }
        Ok(())
    }
}

impl FromStr for StepList {
    type Err = String;

    fn from_str(text: &str) -> Result<StepList, String> {
        let range = |part: &str| {
            let (first, last) = part.split_once('-').unwrap_or((part, part));
            let (first, last) = (first.parse::<u16>().ok()?, last.parse::<u16>().ok()?);
            (first <= last).then_some(usize::from(first)..usize::from(last) + 1)
        };
        let ranges: Option<Vec<Range<usize>>> = text.split(',').map(range).collect();
        let ranges = ranges.ok_or_else(|| "write step numbers, as in 3,7-9".to_owned())?;
        Ok(StepList(ranges.into_iter().flatten().collect()))
    }
}

/// The part of a shape that comes from a store, written as the value of `--shape`. With this flag,
/// a simulated crash can be replayed on a machine without the store, or after the store has
/// changed.
///
/// The syntax is `GROUPS:PAYLOAD_SIZES:SEGMENT_SIZE:FIRST_TERM:STABLE_KEYS`, as in
/// `-.6f7264:0.10.700:16384:7:6b30`. Groups and keys are in hexadecimal, and `-` is the unnamed
/// group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShapeText(Shape);

/// The unnamed group in a [`ShapeText`].
const UNNAMED: &str = "-";

impl ShapeText {
    /// The part of `shape` that comes from a store.
    pub(crate) fn of(shape: &Shape) -> ShapeText {
        let (left_out, payload_max_bytes) = (StepList::default(), None);
        ShapeText(Shape { steps: 0, left_out, payload_max_bytes, ..shape.clone() })
    }

    /// Returns `shape` with its groups, payload sizes, segment size, first term and stable keys
    /// replaced by those in `self`.
    pub fn applied_to(self, shape: Shape) -> Shape {
        let Shape { steps, left_out, payload_max_bytes, .. } = shape;
        Shape { steps, left_out, payload_max_bytes, ..self.0 }
    }
}

impl fmt::Display for ShapeText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Shape { groups, payload_bytes, segment_bytes, first_term, keys, .. } = &self.0;
        let group = |id: &GroupId| {
            id.name().map_or(UNNAMED.to_owned(), |name| HEXLOWER.encode(name.as_bytes()))
        };
        let groups: Vec<String> = groups.iter().map(group).collect();
        let sizes: Vec<String> = payload_bytes.iter().map(usize::to_string).collect();
        let keys: Vec<String> = keys.iter().map(|key| HEXLOWER.encode(key)).collect();
        let [groups, sizes, keys] = [groups, sizes, keys].map(|list| list.join("."));
        write!(f, "{groups}:{sizes}:{segment_bytes}:{first_term}:{keys}")
    }
}

impl FromStr for ShapeText {
    type Err = String;

    fn from_str(text: &str) -> Result<ShapeText, String> {
        parse_shape(text).map(ShapeText).ok_or_else(|| {
            "copy the shape from a command that `simulate --details` printed".to_owned()
        })
    }
}

fn parse_shape(text: &str) -> Option<Shape> {
    let fields: Vec<&str> = text.split(':').collect();
    let [groups, sizes, segment, term, keys] = fields.as_slice() else { return None };
    let bytes = |part: &str| HEXLOWER.decode(part.as_bytes()).ok();
    let group = |part: &str| match part {
        UNNAMED => Some(GroupId::Unnamed),
        _ => Some(GroupId::named(&String::from_utf8(bytes(part)?).ok()?)),
    };
    let size = |part: &str| part.parse().ok().filter(|size| *size <= PAYLOAD_MAX_BYTES);
    // The workload creates each group, and a log refuses to create a group twice.
    let are_distinct =
        |groups: &Vec<GroupId>| groups.iter().collect::<BTreeSet<_>>().len() == groups.len();
    Some(Shape {
        groups: parse_list(groups, GROUPS_MAX, group).filter(are_distinct)?,
        payload_bytes: parse_list(sizes, PAYLOAD_SIZES_MAX, size)?,
        segment_bytes: segment.parse().ok().filter(|size| SEGMENT_BYTES.contains(size))?,
        first_term: term.parse().ok().filter(|term| *term <= TERM_MAX)?,
        keys: parse_list(keys, KEYS_MAX, bytes)?,
        ..Shape::usual(0)
    })
}

/// Parses a dot-separated list; `None` if an item is invalid, or if there are more than
/// `items_max`.
fn parse_list<T>(
    text: &str,
    items_max: usize,
    parse_item: impl Fn(&str) -> Option<T>,
) -> Option<Vec<T>> {
    let parts: Vec<&str> = text.split('.').collect();
    if parts.len() > items_max { None } else { parts.into_iter().map(parse_item).collect() }
}

/// A workload like the one that filled `store`: its groups, payload sizes, last term and the names
/// of its stable keys. No payload is read.
///
/// # Errors
/// When the store cannot be read.
pub fn shape_of(store: &dyn LogSource, steps: usize) -> Result<Shape, StoreError> {
    let mut sizes = Histogram::default();
    let mut keys: Vec<Vec<u8>> = Vec::new();
    let mut last_term = 1;
    let groups: Vec<GroupId> = store.groups()?.into_iter().take(GROUPS_MAX).collect();
    for id in &groups {
        let state = store.state(id)?;
        last_term = last_term.max(state.hard.term.unwrap_or_default().0);
        // The workload always writes the term and vote keys anyway.
        let is_other = |key: &&Vec<u8>| key != &TERM_KEY && !VOTE_KEYS.contains(&key.as_slice());
        keys.extend(state.stable.keys().filter(is_other).take(KEYS_MAX).cloned());
        let Some(bounds) = state.bounds else { continue };
        for piece in store.heads(id, newest_indexes(bounds))? {
            let head = piece?.head;
            last_term = last_term.max(head.term.0);
            sizes.add(head.payload_len_bytes.min(STORE_PAYLOAD_MAX_BYTES));
        }
    }
    keys.sort();
    keys.dedup();
    keys.truncate(KEYS_MAX);
    let payload_bytes = representative_sizes(&sizes);
    let largest = payload_bytes.iter().copied().max().unwrap_or_default() as u64;
    let segment_bytes = (largest * 4).next_power_of_two();
    let usual = Shape::usual(steps);
    Ok(Shape {
        groups: if groups.is_empty() { usual.groups } else { groups },
        payload_bytes: if payload_bytes.is_empty() { usual.payload_bytes } else { payload_bytes },
        segment_bytes: segment_bytes.clamp(*SEGMENT_BYTES.start(), *SEGMENT_BYTES.end()),
        first_term: last_term.min(TERM_MAX),
        keys: if keys.is_empty() { usual.keys } else { keys },
        ..usual
    })
}

/// The largest number of entries that were added to `store` within one second. Only the newest
/// entries are read. `None` if the store records no timestamps.
///
/// # Errors
/// When the store cannot be read.
pub fn busiest_second(store: &dyn LogSource) -> Result<Option<u64>, StoreError> {
    let mut seconds: BTreeMap<i64, u64> = BTreeMap::new();
    if !store.profile().holds.appended_at {
        return Ok(None);
    }
    for id in store.groups()?.iter().take(GROUPS_MAX) {
        let Some(bounds) = store.state(id)?.bounds else { continue };
        for located in store.entries(id, newest_indexes(bounds))? {
            if let Some(time) = located?.entry.extra.appended_at.instant() {
                *seconds.entry(time.unix_seconds).or_default() += 1;
            }
        }
    }
    Ok(seconds.into_values().max())
}

/// The part of a store from which the workload and the busiest second are taken.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct LogSample {
    /// How many groups were read.
    pub groups: u64,
    /// How many of their newest entries were read.
    pub entries: u64,
    /// Whether these are all that the store has.
    pub is_whole: bool,
    /// The mean size of their payloads; null if there are no entries.
    pub mean_payload_bytes: Option<u64>,
}

/// What [`shape_of`] and [`busiest_second`] read of `store`.
///
/// # Errors
/// When the store cannot be read.
pub fn sample_of(store: &dyn LogSource) -> Result<LogSample, StoreError> {
    let groups = store.groups()?;
    let (mut entries, mut bytes) = (0, 0u64);
    let mut is_whole = groups.len() <= GROUPS_MAX;
    for id in groups.iter().take(GROUPS_MAX) {
        let Some(bounds) = store.state(id)?.bounds else { continue };
        is_whole &= newest_indexes(bounds) == bounds;
        for piece in store.heads(id, newest_indexes(bounds))? {
            bytes = bytes.saturating_add(piece?.head.payload_len_bytes);
            entries += 1;
        }
    }
    let groups = groups.len().min(GROUPS_MAX) as u64;
    Ok(LogSample { groups, entries, is_whole, mean_payload_bytes: bytes.checked_div(entries) })
}

fn newest_indexes(bounds: IndexRange) -> IndexRange {
    let first = bounds.last().0.saturating_sub(ENTRIES_MAX - 1).max(bounds.first().0);
    IndexRange::new(LogIndex(first), bounds.last()).unwrap_or(bounds)
}

/// Up to [`PAYLOAD_SIZES_MAX`] sizes in ascending order, with about the same distribution as
/// `counts`.
fn representative_sizes(counts: &Histogram) -> Vec<usize> {
    // The quantile in the middle of each of `PAYLOAD_SIZES_MAX` equal parts of the distribution.
    let middles = (0..PAYLOAD_SIZES_MAX as u64).map(|part| 2 * part + 1);
    let sizes =
        middles.filter_map(|middle| counts.quantile_at(middle, 2 * PAYLOAD_SIZES_MAX as u64));
    sizes.filter_map(|size| usize::try_from(size).ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_distributed_as_in_the_store() {
        let sizes = |counts: &[(u64, u64)]| {
            representative_sizes(&Histogram(counts.iter().copied().collect()))
        };
        assert_eq!(sizes(&[]), Vec::<usize>::new());
        assert_eq!(sizes(&[(7, 3)]), vec![7; PAYLOAD_SIZES_MAX]);
        let mixed = sizes(&[(10, 90), (5000, 10)]);
        let small = mixed.iter().filter(|size| **size == 10).count();
        assert!((13..=15).contains(&small) && mixed.is_sorted(), "{mixed:?}");
    }

    #[test]
    fn a_shape_round_trips_through_text() {
        let shape = Shape::usual(9);
        let text = ShapeText::of(&shape).to_string();
        assert!(text.starts_with("-.616e79.") && !text.contains(' '), "{text}");
        let read: ShapeText = text.parse().expect("a printed shape");
        let again =
            read.applied_to(Shape { groups: Vec::new(), keys: Vec::new(), ..Shape::usual(9) });
        assert_eq!(again, shape);
        let highest_term = format!("-:1:16384:{}:6b", u64::MAX);
        assert!(highest_term.parse::<ShapeText>().is_err(), "elections need higher terms");
        for wrong in ["", "-:1:16384:1", "-:1:1:1:6b", "x:1:16384:1:6b", "-:9999999999:16384:1:6b"]
        {
            assert!(wrong.parse::<ShapeText>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn step_lists_round_trip_through_text() {
        for text in ["3", "3,7-9", "0-2,4,6-7"] {
            assert_eq!(text.parse::<StepList>().expect("a list").to_string(), text);
        }
        assert_eq!("1,2,3".parse::<StepList>().expect("a list").to_string(), "1-3");
        for wrong in ["", "x", "3-", "9-7", "1,,2", "99999"] {
            assert!(wrong.parse::<StepList>().is_err(), "{wrong}");
        }
    }
}
