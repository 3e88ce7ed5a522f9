//! Compares the entries of a group in the target with their digests, on two threads. Each reads its own
//! half, so no entry passes from one thread to the other.

use std::panic::resume_unwind;
use std::sync::mpsc::channel;
use std::sync::{Mutex, PoisonError};
use std::thread::{Builder, scope};

use raftlog_model::event::{EntryCount, Stopped};
use raftlog_model::{EntryFields, IndexRange, LogIndex};
use raftlog_store::ahead::Ahead;
use raftlog_store::{Batches, Store, StoreError};

use crate::copy::{Rejection, compare_entries};
use crate::migrate::digest::{BatchDigest, Hasher};
use crate::migrate::group::Group;

/// Takes a number of equal entries, and the bytes of their payloads.
type Report<'r> = dyn FnMut(EntryCount, u64) -> Result<(), Stopped> + 'r;

/// Compares every field of the entries of `group`. Of two differences, the earlier one is returned.
pub(super) fn compare_in_halves(
    source: &dyn Store,
    target: &dyn Store,
    group: &Group,
    digests: &[BatchDigest],
    report: &mut Report<'_>,
) -> Result<(), Rejection> {
    match compare_digests(target, group, digests, report) {
        Ok(()) => Ok(()),
        Err(Stop::Rejected(rejection)) => Err(rejection),
        Err(Stop::Mismatch(range)) => {
            // A digest does not say which entry or field differs, so both stores are read again.
            let fields = group.fit.entry_fields();
            let expected = Ahead::without_thread(group.batches(source, range)?);
            let written = target.entries(&group.written_as, range).map_err(Rejection::of_target)?;
            compare_entries(expected, written, &fields, |_| Ok(()))?;
            // A disk or memory that gives two answers cannot be trusted with the log.
            Err(Rejection::Different(format!(
                "the entries from {} on differed when they were first read, but not when they were read again",
                range.first()
            )))
        }
    }
}

/// Why a comparison of digests has ended early.
enum Stop {
    /// The target differs somewhere in this range, which has at most one batch of the source.
    Mismatch(IndexRange),
    Rejected(Rejection),
}

impl From<Stopped> for Stop {
    fn from(stopped: Stopped) -> Stop {
        Stop::Rejected(stopped.into())
    }
}

impl Stop {
    fn unreadable(error: StoreError) -> Stop {
        Stop::Rejected(Rejection::of_target(error))
    }
}

fn compare_digests(
    target: &dyn Store,
    group: &Group,
    digests: &[BatchDigest],
    report: &mut Report<'_>,
) -> Result<(), Stop> {
    let (front_digests, back_digests) = digests.split_at(digests.len() / 2);
    let Some([front, back]) = front_digests.last().and_then(|last| split_after(last.range.last()))
    else {
        return Part::of(target, group, IndexRange::ALL, digests)?.compare(report);
    };
    let front = Part::of(target, group, front, front_digests)?;
    let back = Mutex::new(Some(Part::of(target, group, back, back_digests)?));
    // If the system refuses to start a thread, this thread compares the back half afterwards. The
    // mutex lets either thread take that half.
    let compare_back = |report: &mut Report<'_>| {
        let back = back.lock().unwrap_or_else(PoisonError::into_inner).take();
        back.map_or(Ok(()), |back| back.compare(report))
    };
    scope(|scope| {
        // Only this thread may call `report`, so the other thread sends its progress as `steps`. It
        // stops when `steps` is dropped.
        let (sender, steps) = channel();
        let other = Builder::new().name("comparer".to_owned()).spawn_scoped(scope, move || {
            compare_back(&mut |count, bytes| sender.send((count, bytes)).map_err(|_| Stopped))
        });
        front.compare(&mut |count, bytes| {
            report(count, bytes)?;
            steps.try_iter().try_for_each(|(count, bytes)| report(count, bytes))
        })?;
        steps.iter().try_for_each(|(count, bytes)| report(count, bytes))?;
        match other {
            Ok(other) => other.join().unwrap_or_else(|panic| resume_unwind(panic)),
            Err(_) => compare_back(report),
        }
    })
}

/// Two ranges that cover all indexes, so that an entry which the target should not have is found.
fn split_after(middle: LogIndex) -> Option<[IndexRange; 2]> {
    let all = IndexRange::ALL;
    Some([IndexRange::new(all.first(), middle)?, IndexRange::new(middle.next()?, all.last())?])
}

/// The entries of a range in the target, and the digests that they should have.
struct Part<'s> {
    range: IndexRange,
    written: Batches<'s>,
    digests: &'s [BatchDigest],
    fields: EntryFields,
}

impl<'s> Part<'s> {
    fn of(
        target: &'s dyn Store,
        group: &Group,
        range: IndexRange,
        digests: &'s [BatchDigest],
    ) -> Result<Part<'s>, Stop> {
        let written = target.batches(&group.written_as, range).map_err(Stop::unreadable)?;
        Ok(Part { range, written, digests, fields: group.fit.entry_fields() })
    }

    fn compare(self, report: &mut Report<'_>) -> Result<(), Stop> {
        let Part { range, written, digests, fields } = self;
        let mismatch = |first, last| Stop::Mismatch(IndexRange::new(first, last).unwrap_or(range));
        let mut written = Ahead::without_thread(written);
        let mut hasher = Hasher::default();
        let mut first_unchecked = range.first();
        for digest in digests {
            let last = digest.range.last();
            hash_next(&mut written, digest.entries, &fields, &mut hasher)
                .map_err(Stop::unreadable)?;
            if hasher.finish() != digest.hash {
                return Err(mismatch(first_unchecked, last));
            }
            first_unchecked = last.next().unwrap_or(last);
            report(EntryCount(digest.entries), digest.payload_bytes)?;
        }
        let surplus = written.ready().map_err(Stop::unreadable)?;
        if surplus.is_empty() { Ok(()) } else { Err(mismatch(first_unchecked, range.last())) }
    }
}

/// Hashes the next `count` entries, or all that are left. The batches of the target need not end where
/// those of the source did.
fn hash_next(
    written: &mut Ahead<'_>,
    count: u64,
    fields: &EntryFields,
    hasher: &mut Hasher,
) -> Result<(), StoreError> {
    let mut left = usize::try_from(count).unwrap_or(usize::MAX);
    while left > 0 {
        let ready = written.ready()?;
        if ready.is_empty() {
            break;
        }
        let positions = written.advance_to(ready.start + left.min(ready.len()));
        left -= positions.len();
        for position in positions {
            if let Some(entry) = written.batch().get(position) {
                hasher.add(&entry, fields);
            }
        }
    }
    Ok(())
}
