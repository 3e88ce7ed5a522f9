//! Streams the entries of a store, filtered and decoded.

use std::ops::ControlFlow;

use raftlog_model::event::{EntryCount, Meter, Observer, Phase};
use raftlog_model::{
    Dialect, Entry, EntryKind, Finding, GroupId, IndexRange, LogIndex, Selection, Term,
};
use raftlog_store::ahead::Ahead;
use raftlog_store::open::memberships;
use raftlog_store::redb::{has_known_terms, was_read_without_kinds};
use raftlog_store::servers::decoders::{Decoder, Trail};
use raftlog_store::servers::{owner_of_keys, owner_of_requests};
use raftlog_store::{HeadPiece, Located, Store};

use crate::decode::{Joiner, RawSearch, hides_passwords};
use crate::inspect::filter::has_text;
use crate::inspect::tail::tail_of;
use crate::inspect::{
    Data, EntryItem, EntryLine, EntryQuery, Error, Hex, PayloadMode, PayloadView, Streamed,
    UtcTime, chosen_groups, fault_or_error, without_unusual_index_faults,
};

/// A request is joined from its chunks up to this size. The servers' own limits are a megabyte or less.
pub(super) const JOINED_BYTES_MAX: usize = 64 << 20;

/// The entry at `index`, if it can be read.
pub(super) fn entry_at(store: &dyn Store, group: &GroupId, index: LogIndex) -> Option<Entry> {
    Some(store.entries(group, IndexRange::single(index)).ok()?.next()?.ok()?.entry)
}

/// Streams entries, group by group, in index order. `visit` may end the stream.
///
/// # Errors
/// Fails if the store cannot be read. A damaged entry does not make it fail: `visit` gets a finding
/// in place of that entry.
pub fn show_entries(
    store: &dyn Store,
    options: &EntryQuery,
    visit: &mut dyn FnMut(EntryItem<'_>) -> ControlFlow<()>,
    observer: &mut dyn Observer,
) -> Result<Streamed, Error> {
    let mut stream = Stream::new(options, visit);
    stream.store = Some(store);
    let mut ranges = Vec::new();
    for group in chosen_groups(store, options.group.as_ref())? {
        if !options.kinds.is_empty() {
            let state = store.state(&group).unwrap_or_default();
            stream.streamed.has_unknown_kinds |= was_read_without_kinds(&state);
        }
        if let Some(range) = shown_range(store, &group, options, &mut stream, observer)? {
            ranges.push((group, range));
        }
    }
    // The sum must saturate, because a damaged group can claim any number of entries.
    let total = ranges.iter().map(|(_, range)| range.entries).fold(0, u64::saturating_add);
    let mut meter = Meter::start(Phase::Reading, None, Some(EntryCount(total)), observer)?;
    let opening = store.opening_findings();
    let mut flow = opening.iter().cloned().try_for_each(|fault| stream.finding(fault));
    for (group, range) in ranges {
        if flow.is_break() {
            break;
        }
        stream.to_skip = range.skipped;
        stream.decoding = decoding_of(store, &group, options);
        let batches = store.batches(&group, range.indexes)?;
        flow = std::thread::scope(|scope| {
            let entries = Ahead::start(scope, batches);
            stream.log(store, (&group, entries), range.terms, &mut meter, observer)
        })?;
    }
    // With these options only part of the log may have been read. If no entry was found there,
    // damage elsewhere in the log may be the reason.
    let may_be_partial = options.index != Selection::ALL || options.term.needs_highest();
    if may_be_partial && stream.streamed.items == 0 && stream.streamed.findings.total() == 0 {
        for group in chosen_groups(store, options.group.as_ref())? {
            report_damage(store, &group, &mut stream, (&mut meter, observer))?;
        }
    }
    meter.finish(observer)?;
    Ok(stream.streamed)
}

/// Reads a whole group and reports all damage in it.
fn report_damage(
    store: &dyn Store,
    group: &GroupId,
    stream: &mut Stream<'_>,
    (meter, observer): (&mut Meter, &mut dyn Observer),
) -> Result<(), Error> {
    for piece in store.head_runs(group, IndexRange::ALL)? {
        let faults = match piece {
            Ok(HeadPiece::Run(_)) => Vec::new(),
            Ok(HeadPiece::One(located)) => without_unusual_index_faults(located.faults).collect(),
            Err(error) => vec![fault_or_error(error)?],
        };
        meter.entry(0, observer)?;
        for fault in faults {
            if stream.finding(fault).is_break() {
                return Ok(());
            }
        }
    }
    Ok(())
}

/// Which entries of a group are shown.
struct ShownRange {
    indexes: IndexRange,
    /// The first and the last term to show.
    terms: (Term, Term),
    /// Upper bound on the number of entries in `indexes`, for the progress display.
    entries: u64,
    /// So many matches come before the first that is shown.
    skipped: u64,
}

/// Determines which entries of a group are shown. `None` if there are none.
fn shown_range(
    store: &dyn Store,
    group: &GroupId,
    options: &EntryQuery,
    stream: &mut Stream<'_>,
    observer: &mut dyn Observer,
) -> Result<Option<ShownRange>, Error> {
    let bounds = match store.state(group) {
        Ok(state) => state.bounds,
        Err(error) => {
            // The entries may be readable even if the state is not, so all indexes are tried.
            let _wants_to_stop = stream.finding(fault_or_error(error)?);
            Some(IndexRange::ALL)
        }
    };
    let Some((indexes, terms)) = selected_range(store, group, options, bounds)? else {
        return Ok(None);
    };
    let present = |indexes| bounds.and_then(|bounds| bounds.intersection(indexes));
    let (indexes, skipped) = match tail_of(store, group, options, present(indexes), observer)? {
        Some(tail) => (IndexRange::new(tail.from, indexes.last()).unwrap_or(indexes), tail.skipped),
        None => (indexes, 0),
    };
    let entries = present(indexes).map_or(0, IndexRange::count);
    Ok(Some(ShownRange { indexes, terms, entries, skipped }))
}

/// The indexes to show, and the first and last term to show.
pub(super) type SelectedRange = (IndexRange, (Term, Term));

/// The indexes and terms to show in a log whose first and last index are `bounds`. `None` if no
/// entry is to be shown.
pub(super) fn selected_range(
    store: &dyn Store,
    group: &GroupId,
    options: &EntryQuery,
    bounds: Option<IndexRange>,
) -> Result<Option<SelectedRange>, Error> {
    if options.term != Selection::ALL && !has_known_terms(store) {
        return Ok(None);
    }
    let last_index = bounds.map(|bounds| bounds.last());
    let indexes = options.index.resolve(last_index.map(|LogIndex(index)| index));
    let indexes =
        indexes.and_then(|(first, last)| IndexRange::new(LogIndex(first), LogIndex(last)));
    let last_term = match options.term.needs_highest() {
        true => last_term(store, group, last_index)?,
        false => None,
    };
    let terms = options.term.resolve(last_term.map(|Term(term)| term));
    Ok(indexes.zip(terms.map(|(first, last)| (Term(first), Term(last)))))
}

/// Term of the last entry that can be read. `None` if there is none near the end of the log.
fn last_term(
    store: &dyn Store,
    group: &GroupId,
    last_index: Option<LogIndex>,
) -> Result<Option<Term>, Error> {
    /// How far back from the last index to search for a readable entry.
    const SEARCHED_INDEXES: u64 = 1_000;
    let Some(last_index) = last_index else { return Ok(None) };
    let from = LogIndex(last_index.0.saturating_sub(SEARCHED_INDEXES));
    let Some(range) = IndexRange::new(from, last_index) else { return Ok(None) };
    let mut last = None;
    for head in store.heads(group, range)? {
        match head {
            Ok(located) => last = Some(located.head.term),
            Err(error) => drop(fault_or_error(error)?),
        }
    }
    Ok(last)
}

/// Passes the entries that the options select to a visitor, and counts them.
pub(super) struct Stream<'v> {
    pub(super) options: &'v EntryQuery,
    pub(super) visit: &'v mut dyn FnMut(EntryItem<'_>) -> ControlFlow<()>,
    pub(super) streamed: Streamed,
    /// How the entries of the current group are decoded.
    pub(super) decoding: Decoding,
    /// So many more matches are left out, because only the last ones are wanted.
    pub(super) to_skip: u64,
    /// Payload length of the current entry, if the store withholds the payload because it is
    /// encrypted or damaged.
    withheld_bytes: Option<u64>,
    /// For the text of the filter.
    search: Option<RawSearch>,
    /// For the key of the filter.
    trail: Trail,
    /// Where the other chunks of a request are read; `None` for a log that is being followed.
    store: Option<&'v dyn Store>,
    joiner: Joiner,
}

/// The program that wrote the commands, and how memberships are encoded.
pub(super) type Decoding = (Option<&'static Decoder>, Dialect);

/// Chooses how to decode a group's entries. The program comes from the options or, failing that,
/// from the state of a converted log. If neither names the program, and the entries are to be
/// searched or shown in readable form, the program is guessed from the requests in the log. The
/// guess is needed because secrets can only be hidden if the program is known. If `auto` is to hide
/// secrets, it uses the guess only for a program that has any.
pub(super) fn decoding_of(store: &dyn Store, group: &GroupId, options: &EntryQuery) -> Decoding {
    let program = options.server.and_then(|server| server.entries.decoder);
    let decoding_modes = [PayloadMode::Auto, PayloadMode::Utf8, PayloadMode::Readable];
    if !decoding_modes.contains(&options.payload) && !options.selects_by_contents() {
        return (program, Dialect::Any);
    }
    let state = store.state(group).unwrap_or_default();
    let of_state = || owner_of_keys(&state).and_then(|server| server.entries.decoder);
    let is_for_people = options.payload == PayloadMode::Readable || options.selects_by_contents();
    let hides_secrets = options.payload == PayloadMode::Auto && options.auto_hides_secrets;
    let guessed = || {
        if !is_for_people && !hides_secrets {
            return None;
        }
        let decoder = owner_of_requests(store, group)?.entries.decoder;
        decoder.filter(|decoder| is_for_people || decoder.has_secrets)
    };
    (program.or_else(of_state).or_else(guessed), memberships(&state, store.profile()).dialect)
}

impl<'v> Stream<'v> {
    /// A stream that has shown nothing yet.
    pub(super) fn new(
        options: &'v EntryQuery,
        visit: &'v mut dyn FnMut(EntryItem<'_>) -> ControlFlow<()>,
    ) -> Stream<'v> {
        Stream {
            options,
            visit,
            streamed: Streamed::default(),
            decoding: (None, Dialect::Any),
            to_skip: 0,
            withheld_bytes: None,
            search: options.filter.text.as_deref().map(RawSearch::new),
            trail: Trail::default(),
            store: None,
            joiner: Joiner::new(JOINED_BYTES_MAX),
        }
    }

    /// Passes the selected entries of a group to the visitor, and the damage between them.
    fn log(
        &mut self,
        store: &dyn Store,
        (group, mut entries): (&GroupId, Ahead<'_>),
        terms: (Term, Term),
        meter: &mut Meter,
        observer: &mut dyn Observer,
    ) -> Result<ControlFlow<()>, Error> {
        loop {
            let positions = match entries.ready() {
                Ok(ready) if ready.is_empty() => return Ok(ControlFlow::Continue(())),
                Ok(ready) => entries.advance_to(ready.end),
                Err(error) => {
                    let fault = fault_or_error(error)?;
                    let is_reported =
                        store.opening_findings().iter().any(|known| fault.repeats(known));
                    if !is_reported && self.finding(fault).is_break() {
                        return Ok(ControlFlow::Break(()));
                    }
                    continue;
                }
            };
            let batch = entries.batch();
            for position in positions {
                let Some(entry) = batch.get(position) else { break };
                meter.entry(entry.payload_bytes().len() as u64, observer)?;
                if self.is_at_limit() {
                    return Ok(ControlFlow::Break(()));
                }
                if self.may_match(entry.kind, entry.payload_bytes())
                    && let Some(located) = batch.located(position)
                {
                    self.withheld_bytes = store.withheld_bytes(entry.index);
                    if self.entry(group, located, terms).is_break() {
                        return Ok(ControlFlow::Break(()));
                    }
                }
            }
        }
    }

    fn is_at_limit(&self) -> bool {
        self.options.limit.is_some_and(|limit| self.streamed.items >= limit)
    }

    /// False only if the entry certainly lacks the text of the filter.
    fn may_match(&self, kind: EntryKind, payload: &[u8]) -> bool {
        self.search.as_ref().is_none_or(|search| search.may_match(self.decoding, kind, payload))
    }

    /// Passes a finding to the visitor.
    pub(super) fn finding(&mut self, fault: Finding) -> ControlFlow<()> {
        let flow = (self.visit)(EntryItem::Finding(&fault));
        self.streamed.findings.push(fault);
        flow
    }

    /// Returns the decoded payload if the entry's contents match the filter, and `None` otherwise.
    /// If the filter asks for a key, but it is unknown which key the entry writes, the result is
    /// `None` and the entry is counted as `keyless`.
    fn matching_payload(&mut self, entry: &Entry) -> Option<PayloadView> {
        if !self.may_match(entry.kind, entry.payload_bytes()) {
            return None;
        }
        let (decoding, wanted) = (self.decoding, self.options.wanted());
        let decode = || PayloadView::decoded(entry, PayloadMode::Readable, decoding);
        let is_command = entry.kind == EntryKind::Command && !entry.payload_bytes().is_empty();
        let (is_selected, payload) = match (wanted, decoding.0) {
            (None, _) => (Some(true), None),
            _ if !is_command => (Some(false), None),
            (Some(wanted), Some(program)) => {
                let writes = program.writes_to(entry.payload_bytes(), wanted);
                let written = writes.as_deref().unwrap_or_default();
                let ends_holder = self.trail.ends_holder(program, entry.payload_bytes(), written);
                (writes.map(|writes| ends_holder || !writes.is_empty()), None)
            }
            (Some(wanted), None) => match decode() {
                payload @ PayloadView { data: Some(Data::Decoded(_)), .. } => {
                    let has_name =
                        matches!(&payload.data, Some(Data::Decoded(it)) if wanted.is_in(it));
                    (Some(has_name), Some(payload))
                }
                payload => (None, Some(payload)),
            },
        };
        if is_selected == Some(false) {
            return None;
        }
        let payload = payload.unwrap_or_else(decode);
        let text = self.options.filter.text.as_ref();
        let is_in_raw_bytes =
            |search: &RawSearch| search.is_in_raw_bytes(decoding.0, entry.payload_bytes());
        let has_text = text.is_none_or(|text| has_text(&payload.data, text))
            || self.search.as_ref().is_some_and(is_in_raw_bytes);
        self.streamed.keyless += u64::from(has_text && is_selected.is_none());
        (has_text && is_selected.is_some()).then_some(payload)
    }

    /// If `entry` is a chunk: an entry with the whole request.
    fn whole_request(&mut self, group: &GroupId, entry: &Entry) -> Option<Entry> {
        let store = self.store?;
        let (_, joined) =
            self.joiner.join(entry, self.decoding.0?, &|index| entry_at(store, group, index))?;
        Some(Entry::command(entry.index, entry.term, joined.payload.as_ref()?))
    }

    /// Whether the bytes that `auto` passes on undecoded could give away a secret that is to be hidden.
    fn auto_may_reveal_secret(&self, entry: &Entry) -> bool {
        let (program, _) = self.decoding;
        self.options.auto_hides_secrets
            && program.is_some_and(|decoder| decoder.has_secrets)
            && !hides_passwords(program)
            && !entry.payload_bytes().is_empty()
    }

    /// Passes an entry to the visitor, if the options select it.
    pub(super) fn entry(
        &mut self,
        group: &GroupId,
        located: Located,
        (first_term, last_term): (Term, Term),
    ) -> ControlFlow<()> {
        if self.is_at_limit() {
            return ControlFlow::Break(());
        }
        let Located { entry, place, faults } = located;
        let kinds = &self.options.kinds;
        let has_term_and_kind = (first_term..=last_term).contains(&entry.term)
            && (kinds.is_empty() || kinds.contains(&entry.kind));
        let is_in_time = self.options.filter.is_in_time_range(&entry);
        if !has_term_and_kind || is_in_time == Some(false) {
            return ControlFlow::Continue(());
        }
        let is_decoded =
            self.options.selects_by_contents() || self.options.payload == PayloadMode::Readable;
        let whole = is_decoded.then(|| self.whole_request(group, &entry)).flatten();
        let decoded = match self.options.selects_by_contents() {
            true => match self.matching_payload(whole.as_ref().unwrap_or(&entry)) {
                Some(payload) => Some(payload),
                None => return ControlFlow::Continue(()),
            },
            false => None,
        };
        // The entry matches, but has no append time to compare with the filter.
        if is_in_time.is_none() {
            self.streamed.timeless += 1;
            return ControlFlow::Continue(());
        }
        if self.to_skip > 0 {
            self.to_skip -= 1;
            return ControlFlow::Continue(());
        }
        // Only the overview reports R127, an unusual index.
        for fault in without_unusual_index_faults(faults) {
            self.finding(fault)?;
        }
        let payload = match (self.options.payload, decoded) {
            (PayloadMode::Readable, Some(payload)) => payload,
            (mode @ PayloadMode::Readable, None) => {
                PayloadView::decoded(whole.as_ref().unwrap_or(&entry), mode, self.decoding)
            }
            (PayloadMode::Auto, _) if self.auto_may_reveal_secret(&entry) => {
                PayloadView::decoded(&entry, PayloadMode::Readable, self.decoding)
            }
            (mode, _) => PayloadView::decoded(&entry, mode, self.decoding),
        };
        let mut line = EntryLine { place, payload, ..entry_line(group, &entry) };
        if self.options.with_bytes {
            line.payload.data_hex = Some(entry.payload.map(Hex));
            line.payload.extensions_hex = Some(entry.extra.extensions.map(Hex));
        }
        if let Some(size_bytes) = self.withheld_bytes {
            (line.size_bytes, line.payload) = (size_bytes, PayloadView::default());
        }
        (self.visit)(EntryItem::Entry(&line))?;
        self.streamed.items += 1;
        if self.is_at_limit() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }
}

/// The line of an entry, without its location and payload.
fn entry_line(group: &GroupId, entry: &Entry) -> EntryLine {
    EntryLine {
        group: group.clone(),
        index: entry.index,
        term: entry.term,
        kind: entry.kind,
        kind_code: entry.kind_code,
        size_bytes: entry.payload_bytes().len() as u64,
        appended_at: entry.extra.appended_at.instant().and_then(UtcTime::of),
        extensions_bytes: entry.extensions_bytes().len() as u64,
        place: None,
        payload: PayloadView::default(),
    }
}
