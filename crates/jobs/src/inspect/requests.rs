//! Counts entries by request type and append time, to show what fills a log. The request is the
//! command in an entry, such as "write a key". The time from the first entry to the last is divided
//! into equal intervals, called steps.

use std::borrow::Cow;
use std::collections::HashMap;

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{Entry, EntryKind, GroupId, IndexRange, LogIndex};
use raftlog_store::releases::Release;
use raftlog_store::servers::decoders::Decoder;
use raftlog_store::servers::owner_of_keys;
use raftlog_store::{Owner, Store};

use crate::inspect::{Error, RequestStats, TimesView, UtcTime, fault_or_error};

/// Maximum number of steps in a log's time span.
const STEPS_MAX: usize = 32;
/// Maximum number of request types that are counted separately. The entries of all further types
/// are counted as "other". No known program has that many types.
const TYPES_MAX: usize = 1_000;

/// Counts the entries of `groups` by type. The type with the most bytes comes first. `visit` sees
/// each entry.
pub(super) fn count(
    store: &dyn Store,
    groups: &[GroupId],
    product: Option<Owner>,
    visit: &mut dyn FnMut(&GroupId, &Entry),
    observer: &mut dyn Observer,
) -> Result<(Vec<RequestStats>, Option<TimesView>), Error> {
    let mut types: HashMap<Cow<'static, str>, TypeCounts> = HashMap::new();
    let mut times = Timeline::new();
    let mut meter = Meter::start(Phase::Reading, None, None, observer)?;
    for group in groups {
        let product_in_log = || store.state(group).ok().and_then(|state| owner_of_keys(&state));
        let product = product.or_else(product_in_log);
        let program = product.and_then(|server| server.entries.decoder);
        for located in store.entries(group, IndexRange::ALL)? {
            let entry = match located {
                Ok(located) => located.entry,
                Err(error) => {
                    // The overview already reports this damage.
                    drop(fault_or_error(error)?);
                    continue;
                }
            };
            // The store may return an entry without its payload if that is encrypted or damaged.
            // Such a payload still takes space in the log, so its real length is counted.
            let withheld = store.withheld_bytes(entry.index);
            let bytes = withheld.unwrap_or(entry.payload_bytes().len() as u64);
            meter.entry(bytes, observer)?;
            visit(group, &entry);
            let (name, number) = type_of(&entry, program);
            let known_from = number.and_then(|number| product?.first_release_knowing(number));
            let has_row = types.len() < TYPES_MAX || types.contains_key(&name);
            let name = if has_row { name } else { "other".into() };
            let step = entry.extra.appended_at.instant().map(|time| times.step(time.unix_seconds));
            let counts = types.entry(name).or_default();
            counts.add(&entry, bytes, step);
            counts.known_from = counts.known_from.max(known_from);
        }
    }
    meter.finish(observer)?;
    let mut stats: Vec<RequestStats> =
        types.into_iter().map(|(name, counts)| counts.stats(name, &times)).collect();
    stats.sort_by(|a, b| b.bytes.cmp(&a.bytes).then_with(|| a.request.cmp(&b.request)));
    Ok((stats, times.view()))
}

/// The name and number of an entry's request type. If the entry holds no request that raftlog
/// recognises, returns the name of the entry's kind and no number.
fn type_of(entry: &Entry, program: Option<&'static Decoder>) -> (Cow<'static, str>, Option<u64>) {
    let command = (entry.kind == EntryKind::Command).then_some(program).flatten();
    if command.is_some_and(|program| program.chunk(entry).is_some()) {
        return ("chunk".into(), None);
    }
    match command.and_then(|program| (program.request_type)(entry.payload_bytes())) {
        Some(request) => (request.name, request.number),
        None => (entry.kind.as_str().into(), None),
    }
}

/// The entries of one type.
#[derive(Default)]
struct TypeCounts {
    entries: u64,
    bytes: u64,
    /// Payload size and index of the largest entry.
    largest: (u64, LogIndex),
    /// The first release of the program that supports all these requests; `None` if every release
    /// does.
    known_from: Option<Release>,
    /// Number of entries in each step.
    steps: Vec<u64>,
    /// Length of a step in seconds.
    step_seconds: i64,
}

impl TypeCounts {
    /// Adds an entry with a payload of `bytes`. `step` is the result of [`Timeline::step`] for the
    /// entry's append time.
    fn add(&mut self, entry: &Entry, bytes: u64, step: Option<(usize, i64)>) {
        if self.entries == 0 || bytes > self.largest.0 {
            self.largest = (bytes, entry.index);
        }
        self.entries += 1;
        self.bytes = self.bytes.saturating_add(bytes);
        let Some((step, width_s)) = step else { return };
        self.widen(width_s);
        if self.steps.len() <= step {
            self.steps.resize(step + 1, 0);
        }
        if let Some(count) = self.steps.get_mut(step) {
            *count += 1;
        }
    }

    /// Merges adjacent pairs of steps until a step is `width_s` seconds long.
    fn widen(&mut self, width_s: i64) {
        if self.steps.is_empty() {
            self.step_seconds = width_s;
        }
        while self.step_seconds < width_s {
            self.steps = self.steps.chunks(2).map(|pair| pair.iter().sum()).collect();
            self.step_seconds = self.step_seconds.saturating_mul(2);
        }
    }

    fn stats(mut self, name: Cow<'static, str>, times: &Timeline) -> RequestStats {
        self.widen(times.step_seconds);
        if let Some(last) = times.last_step() {
            self.steps.resize(last + 1, 0);
        }
        RequestStats {
            request: name.into_owned(),
            entries: self.entries,
            bytes: self.bytes,
            largest_bytes: self.largest.0,
            largest_index: self.largest.1,
            known_from: self.known_from.map(|release| release.to_string()),
            over_time: self.steps,
        }
    }
}

/// Divides a log's time span into steps. The step length doubles whenever there would be more than
/// [`STEPS_MAX`] steps.
struct Timeline {
    /// Time of the first entry, in Unix seconds.
    first_s: Option<i64>,
    /// The latest time so far, in Unix seconds.
    last_s: i64,
    /// Length of a step in seconds.
    step_seconds: i64,
}

impl Timeline {
    fn new() -> Timeline {
        Timeline { first_s: None, last_s: i64::MIN, step_seconds: 1 }
    }

    /// The step that contains `time_s`, and the current step length. A time earlier than the first
    /// entry's, which occurs if the clock was set back, belongs to the first step.
    fn step(&mut self, time_s: i64) -> (usize, i64) {
        let first_s = *self.first_s.get_or_insert(time_s);
        self.last_s = self.last_s.max(time_s);
        let since_s = time_s.saturating_sub(first_s).max(0);
        loop {
            let step = usize::try_from(since_s / self.step_seconds).unwrap_or(usize::MAX);
            if step < STEPS_MAX {
                return (step, self.step_seconds);
            }
            self.step_seconds = self.step_seconds.saturating_mul(2);
        }
    }

    fn last_step(&self) -> Option<usize> {
        usize::try_from(self.last_s.saturating_sub(self.first_s?) / self.step_seconds).ok()
    }

    fn view(&self) -> Option<TimesView> {
        let time = |seconds| jiff::Timestamp::from_second(seconds).ok().map(UtcTime::from);
        Some(TimesView {
            first: time(self.first_s?)?,
            last: time(self.last_s)?,
            step_seconds: self.step_seconds.unsigned_abs(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlog_model::Term;

    #[test]
    fn steps_get_longer_with_the_log_and_keep_every_count() {
        let mut times = Timeline::new();
        let mut counts = TypeCounts::default();
        let entry = Entry::command(LogIndex(1), Term(1), b"x");
        for second in 0..1_000 {
            let step = times.step(1_700_000_000 + second);
            counts.add(&entry, 1, Some(step));
        }
        assert_eq!(times.step_seconds, 32);
        let stats = counts.stats("a".into(), &times);
        assert_eq!(stats.over_time.iter().sum::<u64>(), 1_000);
        // 31 steps of 32 seconds are full, and 8 seconds remain for the last step.
        assert_eq!((stats.over_time.len(), stats.over_time[0], stats.over_time[31]), (32, 32, 8));
        let without_entries = TypeCounts::default().stats("b".into(), &times);
        assert_eq!(without_entries.over_time, [0; 32]);
    }
}
