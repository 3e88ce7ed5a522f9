//! `inspect --entries --follow`: shows the entries of a log while another process writes it.
//!
//! The store is opened and read once. Then it is polled with [`Follow::look`], which returns the
//! entries written since the previous call. If the log is deleted or replaced, the store is
//! reopened, and the output resumes with the entries not yet shown.

mod shown;

use std::collections::{BTreeMap, VecDeque};
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{
    Code, Dialect, Finding, GroupId, IndexRange, LogIndex, Place, Selection, Term,
};
use raftlog_store::follow::{Follow, PollOutcome, skipped};
use raftlog_store::open::not_followable;
use raftlog_store::{Located, Store, StoreError};
use raftlog_vfs::Clock;

use crate::inspect::entries::{Decoding, Stream, decoding_of, selected_range};
use crate::inspect::follow::shown::ShownEntries;
use crate::inspect::tail::tail_of;
use crate::inspect::{EntryItem, EntryQuery, Error, Streamed, chosen_groups, fault_or_error};

/// Pause between two polls while new entries arrive. It doubles after each poll that finds none.
const PAUSE_MIN: Duration = Duration::from_millis(10);
/// Longest pause between two polls.
const PAUSE_MAX: Duration = Duration::from_millis(200);
/// Unreadable bytes after the last entry may be a write in progress, and a missing store may come
/// back. Neither is reported until it has lasted this long.
const REPORT_AFTER: Duration = Duration::from_secs(5);
/// Reading may fail while a writer replaces files. After this many failures in a row, following
/// ends with the error.
const FAILURES_MAX: u32 = 25;
/// Number of faults that are remembered, so that they are not reported twice.
const REPORTED_MAX: usize = 1_024;

/// Opens the store without locking out its writer. Called whenever the store has to be opened
/// again.
pub type Reopen<'r> = dyn FnMut() -> Result<Box<dyn Store>, StoreError> + 'r;

/// The callbacks of [`follow_entries`].
pub struct FollowCallbacks<'a> {
    /// Gets each entry. May end the stream.
    pub visit: &'a mut dyn FnMut(EntryItem<'_>) -> ControlFlow<()>,
    /// Called before each pause. May end the stream, for example if the output was closed.
    pub pause: &'a mut dyn FnMut() -> ControlFlow<()>,
    /// Gets the location of bytes after the last entry that have been unreadable for some time.
    /// Called once for each location.
    pub unread: &'a mut dyn FnMut(&Place),
    /// Called when the store has been missing for a while, once per disappearance.
    pub gone: &'a mut dyn FnMut(),
}

/// Streams the entries of a store, and then the entries that a running process appends, until
/// `callbacks` ends it or the limit is reached.
///
/// After a conflict, replacement entries are shown with the same index and a different term. If the
/// whole log is replaced, the new log is shown starting at the first difference. If the store is
/// removed, this function waits for it to reappear.
///
/// # Errors
/// When the store cannot be opened, or could not be read for some time. `Store` with `Unsupported`
/// for a format that cannot be followed.
pub fn follow_entries(
    reopen: &mut Reopen<'_>,
    clock: &dyn Clock,
    options: &EntryQuery,
    callbacks: FollowCallbacks<'_>,
    observer: &mut dyn Observer,
) -> Result<Streamed, Error> {
    let FollowCallbacks { visit, pause, unread, gone } = callbacks;
    let stream = Stream::new(options, visit);
    let meter = Meter::start(Phase::Reading, None, None, observer)?;
    let mut following = Following {
        options,
        stream,
        meter,
        groups: BTreeMap::new(),
        unreadable: Unreadable { first_seen: None, report: unread },
        reported: VecDeque::new(),
        failures: Failures { in_a_row: 0, gone: None, report_gone: gone },
    };
    while following.open_and_follow(reopen, clock, pause, observer)?.is_continue()
        && following.wait(clock, PAUSE_MAX, pause, observer)?.is_continue()
    {}
    following.meter.finish(observer)?;
    Ok(following.stream.streamed)
}

/// How much of a group has been shown, and which of its entries the operator wants to see.
struct Position {
    /// The first index not yet shown.
    next: LogIndex,
    /// The first index that the operator wants to see.
    first: LogIndex,
    /// The last index that the operator wants to see.
    last: LogIndex,
    /// The first and the last term that the operator wants to see.
    terms: (Term, Term),
    /// Whether any entry of the group has been read. Until then, entries that precede the start of
    /// the log are not reported as missing.
    has_entries: bool,
    /// The entries that were shown. If the log no longer matches them, it was replaced.
    shown: ShownEntries,
    decoding: Decoding,
}

/// Tracks transient failures: a writer replaces files, or somebody replaces the whole store.
struct Failures<'f> {
    in_a_row: u32,
    /// When the store disappeared, and whether that was reported. `None` if the store exists.
    gone: Option<(Duration, bool)>,
    report_gone: &'f mut dyn FnMut(),
}

impl Failures<'_> {
    /// Forgets earlier failures, after reading succeeded.
    fn reset(&mut self) {
        (self.in_a_row, self.gone) = (0, None);
    }

    /// Notes that the store is gone at the time `now`. Reports it if it has been gone for some
    /// time.
    fn note_gone(&mut self, now: Duration) {
        let (since, was_reported) = self.gone.unwrap_or((now, false));
        let is_due = now.saturating_sub(since) >= REPORT_AFTER;
        if is_due && !was_reported {
            (self.report_gone)();
        }
        self.gone = Some((since, is_due));
    }

    /// Ignores a transient failure, unless there were too many in a row.
    fn tolerate(&mut self, error: Error) -> Result<(), Error> {
        self.in_a_row = self.in_a_row.saturating_add(1);
        let is_transient = matches!(error, Error::Store(StoreError::Io(_) | StoreError::Fault(_)));
        if is_transient && self.in_a_row < FAILURES_MAX { Ok(()) } else { Err(error) }
    }
}

/// Unreadable bytes after the last entry.
struct Unreadable<'f> {
    /// The location, when it was first seen, and whether it was reported.
    first_seen: Option<(Place, Duration, bool)>,
    report: &'f mut dyn FnMut(&Place),
}

impl Unreadable<'_> {
    /// Records which location, if any, is unreadable at the time `now`. Reports it once it has been
    /// unreadable for [`REPORT_AFTER`].
    fn update(&mut self, place: Option<Place>, now: Duration) {
        let known = self.first_seen.take();
        let Some(place) = place else { return };
        let is_same =
            |known: &Place| (&known.file, known.offset_bytes) == (&place.file, place.offset_bytes);
        let (since, was_reported) = match known {
            Some((known, since, was_reported)) if is_same(&known) => (since, was_reported),
            _ => (now, false),
        };
        let is_due = now.saturating_sub(since) >= REPORT_AFTER;
        if is_due && !was_reported {
            (self.report)(&place);
        }
        self.first_seen = Some((place, since, is_due));
    }
}

/// The state of [`follow_entries`].
struct Following<'f> {
    options: &'f EntryQuery,
    stream: Stream<'f>,
    meter: Meter,
    groups: BTreeMap<GroupId, Position>,
    unreadable: Unreadable<'f>,
    /// Code, file and offset of the faults that were reported.
    reported: VecDeque<(Code, Arc<Path>, u64)>,
    failures: Failures<'f>,
}

impl Following<'_> {
    /// Opens the store, shows its new entries, and follows it. Returns `Continue` if the store must
    /// be opened again, and `Break` if the stream has ended.
    fn open_and_follow(
        &mut self,
        reopen: &mut Reopen<'_>,
        clock: &dyn Clock,
        pause: &mut dyn FnMut() -> ControlFlow<()>,
        observer: &mut dyn Observer,
    ) -> Result<ControlFlow<()>, Error> {
        let opened = reopen().map_err(Error::from).and_then(|store| {
            let flow = self.show_new_entries(store.as_ref(), observer)?;
            let live = store.follow().ok_or_else(|| {
                let path = store.files().first().map_or(Path::new(""), |file| &file.path);
                not_followable(store.format(), path)
            })?;
            Ok((flow, live))
        });
        let (flow, mut live) = match opened {
            Ok(opened) => opened,
            Err(Error::Store(error)) if is_gone(&error) && !self.groups.is_empty() => {
                self.failures.note_gone(clock.monotonic());
                return Ok(ControlFlow::Continue(()));
            }
            Err(error) => return self.failures.tolerate(error).map(ControlFlow::Continue),
        };
        self.failures.reset();
        if flow.is_break() {
            return Ok(flow);
        }
        let mut wait = PAUSE_MIN;
        loop {
            if self.wait(clock, wait, pause, observer)?.is_break() {
                return Ok(ControlFlow::Break(()));
            }
            let outcome = match self.show_polled_entries(live.as_mut(), observer) {
                Ok(outcome) => {
                    self.failures.reset();
                    outcome
                }
                Err(Error::Store(error)) if is_gone(&error) => PollOutcome::Lost,
                Err(error) => {
                    self.failures.tolerate(error)?;
                    PollOutcome::Nothing
                }
            };
            self.unreadable.update(live.unread(), clock.monotonic());
            wait = match outcome {
                PollOutcome::Ended => return Ok(ControlFlow::Break(())),
                PollOutcome::Lost => return Ok(ControlFlow::Continue(())),
                PollOutcome::New => PAUSE_MIN,
                PollOutcome::Nothing => wait.saturating_mul(2).min(PAUSE_MAX),
            };
        }
    }

    /// Sleeps, unless the callback `pause` ends the stream.
    fn wait(
        &mut self,
        clock: &dyn Clock,
        duration: Duration,
        pause: &mut dyn FnMut() -> ControlFlow<()>,
        observer: &mut dyn Observer,
    ) -> Result<ControlFlow<()>, Error> {
        let flow = pause();
        if flow.is_continue() {
            clock.sleep(duration);
            self.meter.report_now(observer)?;
        }
        Ok(flow)
    }

    /// Shows the entries of an opened store that have not been shown yet.
    fn show_new_entries(
        &mut self,
        store: &dyn Store,
        observer: &mut dyn Observer,
    ) -> Result<ControlFlow<()>, Error> {
        for group in chosen_groups(store, self.options.group.as_ref())? {
            let bounds = store.state(&group)?.bounds;
            let mut position = match self.groups.remove(&group) {
                Some(position) => position,
                None => {
                    let mut position =
                        position_of_existing_group(store, &group, self.options, bounds)?;
                    let selected = IndexRange::new(position.next, position.last);
                    let present = selected.and_then(|it| bounds?.intersection(it));
                    if let Some(tail) = tail_of(store, &group, self.options, present, observer)? {
                        (position.next, self.stream.to_skip) = (tail.from, tail.skipped);
                    }
                    position
                }
            };
            position.decoding = decoding_of(store, &group, self.options);
            let position = self.groups.entry(group.clone()).or_insert(position);
            let Some(bounds) = bounds else { continue };
            if let Some(index) = position.shown.first_difference(store, &group, bounds)? {
                position.next = position.next.min(index);
            }
            let before_first = bounds.first().previous().filter(|_| position.has_entries);
            if let Some(last_removed) = before_first.filter(|index| *index >= position.next) {
                let fault = skipped(&group, position.next, last_removed);
                if self.show_fault(fault).is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }
            let Some(position) = self.groups.get_mut(&group) else { continue };
            // After a conflict the log may be shorter. Show the entries that replace the old ones.
            position.next = position.next.min(bounds.last().next().unwrap_or(bounds.last()));
            let new = IndexRange::new(position.next, position.last);
            let Some(range) = new.and_then(|new| bounds.intersection(new)) else { continue };
            for located in store.entries(&group, range)? {
                let located = match located {
                    Ok(located) => Ok(located),
                    Err(error) => Err(fault_or_error(error)?),
                };
                if self.show_entry(&group, located, observer)?.is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }
            self.stream.to_skip = 0;
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Shows the entries that were written since the previous poll.
    fn show_polled_entries(
        &mut self,
        live: &mut dyn Follow,
        observer: &mut dyn Observer,
    ) -> Result<PollOutcome, Error> {
        let mut shown = Ok(());
        let outcome = live.look(&mut |group, located| {
            if self.options.group.as_ref().is_some_and(|wanted| wanted != group) {
                return ControlFlow::Continue(());
            }
            let located = located.map_err(|fault| *fault);
            self.show_entry(group, located, observer).unwrap_or_else(|error| {
                shown = Err(error);
                ControlFlow::Break(())
            })
        });
        shown?;
        Ok(outcome?)
    }

    /// Shows an entry, or the fault if the entry is damaged.
    fn show_entry(
        &mut self,
        group: &GroupId,
        located: Result<Located, Finding>,
        observer: &mut dyn Observer,
    ) -> Result<ControlFlow<()>, Error> {
        let located = match located {
            Ok(located) => located,
            Err(fault) => return Ok(self.show_fault(fault)),
        };
        let index = located.entry.index;
        self.meter.entry(located.entry.payload_bytes().len() as u64, observer)?;
        let position =
            self.groups.entry(group.clone()).or_insert_with(|| position_of_new_group(self.options));
        position.next = index.next().unwrap_or(index);
        position.has_entries = true;
        position.shown.add_entry(&located.entry);
        self.stream.decoding = position.decoding;
        if index < position.first || index > position.last {
            return Ok(ControlFlow::Continue(()));
        }
        let terms = position.terms;
        Ok(self.stream.entry(group, located, terms))
    }

    /// Shows a fault, unless it was shown before: a reopened store reports all its faults again.
    fn show_fault(&mut self, fault: Finding) -> ControlFlow<()> {
        if let Some(place) = &fault.place {
            let key = (fault.code, Arc::clone(&place.file), place.offset_bytes);
            if self.reported.contains(&key) {
                return ControlFlow::Continue(());
            }
            if self.reported.len() >= REPORTED_MAX {
                self.reported.pop_front();
            }
            self.reported.push_back(key);
        }
        self.stream.finding(fault)
    }
}

/// The initial position for a group that is created while the store is being followed. Options that
/// count from the end of the log, such as "the last 10 entries", do not apply to such a group.
fn position_of_new_group(options: &EntryQuery) -> Position {
    let range = |selection: Selection| match selection.needs_highest() {
        true => (0, u64::MAX),
        false => selection.resolve(None).unwrap_or((0, u64::MAX)),
    };
    let (first_term, last_term) = range(options.term);
    let (first, last) = range(options.index);
    let (first, last) = (LogIndex(first), LogIndex(last));
    let terms = (Term(first_term), Term(last_term));
    let (shown, decoding) = (ShownEntries::default(), (None, Dialect::Any));
    Position { next: first, first, last, terms, has_entries: false, shown, decoding }
}

/// As [`position_of_new_group`], for a group that is in the store when the store is opened. Options
/// that count from the end of the log use its current end.
fn position_of_existing_group(
    store: &dyn Store,
    group: &GroupId,
    options: &EntryQuery,
    bounds: Option<IndexRange>,
) -> Result<Position, Error> {
    let mut position = position_of_new_group(options);
    if let Some((indexes, terms)) = selected_range(store, group, options, bounds)? {
        position.next = indexes.first();
        // An option such as "the last 2 terms" determines only the term at which the output begins.
        // It sets no upper limit, so terms that begin later are shown too.
        if options.term.needs_highest() {
            position.terms.0 = terms.0;
        }
    }
    Ok(position)
}

/// Whether the store does not exist.
fn is_gone(error: &StoreError) -> bool {
    match error {
        StoreError::NotFound { .. } => true,
        StoreError::Io(error) => error.source.kind() == std::io::ErrorKind::NotFound,
        _ => false,
    }
}
