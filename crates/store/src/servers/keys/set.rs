//! The keys of a server at one moment, with what is uncertain about them.

use std::ops::ControlFlow;

use crate::api::StoreError;
use crate::servers::keys::gaps::Gaps;
use crate::servers::keys::record::put_sized;
use crate::servers::keys::table::Table;
use crate::servers::keys::{Changes, Doubt, Record, Scratch, Truth, Undecided};
use raftlog_model::bytes::put_varint;

/// The memory for the keys. A replay may need two such sets at once.
const KEYS_BYTES_MAX: usize = 24 << 20;
/// The memory for a smaller table, such as the list of the keys of each holder.
const SIDE_BYTES_MAX: usize = 6 << 20;
/// A table cannot change while it is scanned, so a range is changed in parts of about this size.
const PART_BYTES: usize = 256 << 10;
/// So many reasons to doubt all keys are kept.
const DOUBTS_MAX: usize = 20;

/// Keys that are next to each other in byte order.
#[derive(Clone, Copy, Debug)]
pub enum Span<'k> {
    One(&'k [u8]),
    Prefix(&'k [u8]),
    /// From the first up to, but without, the second.
    Between(&'k [u8], &'k [u8]),
    From(&'k [u8]),
}

impl<'k> Span<'k> {
    pub fn first(self) -> &'k [u8] {
        let (Span::One(first) | Span::Prefix(first) | Span::Between(first, _) | Span::From(first)) =
            self;
        first
    }

    pub(crate) fn contains(self, key: &[u8]) -> bool {
        match self {
            Span::One(only) => key == only,
            Span::Prefix(prefix) => prefix.is_empty() || key.starts_with(prefix),
            Span::Between(first, end) => first <= key && key < end,
            Span::From(first) => first <= key,
        }
    }

    pub(crate) fn overlaps(self, other: Span<'_>) -> bool {
        self.contains(other.first()) || other.contains(self.first())
    }
}

/// The keys that somebody asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Selection {
    Key(Vec<u8>),
    Prefix(Vec<u8>),
}

impl Selection {
    pub fn span(&self) -> Span<'_> {
        match self {
            Selection::Key(key) => Span::One(key),
            Selection::Prefix(prefix) => Span::Prefix(prefix),
        }
    }
}

type Visit<'v> = dyn FnMut(&[u8], Record) -> Result<ControlFlow<()>, StoreError> + 'v;
type Change<'c> = dyn FnMut(&mut Keys, &[u8], Record) -> Result<(), StoreError> + 'c;

/// Every method that returns a `Result` fails only if a temporary file does, or with the error of its callback.
pub struct Keys {
    scratch: Scratch,
    pub selection: Selection,
    /// Whether commands will be applied. They may read any key.
    is_replayed: bool,
    table: Table,
    /// A row for each holder and each key that it may hold. It is made when it is first needed.
    held: Option<Table>,
    encoded: Vec<u8>,
    has_selected_doubt: bool,
    gaps: Gaps,
    changes: Option<Box<Changes>>,
    doubts: Vec<String>,
    notes: Vec<String>,
}

impl Keys {
    pub fn new(scratch: &Scratch, selection: Selection, is_replayed: bool) -> Keys {
        let (held, encoded, has_selected_doubt, doubts, notes) = Default::default();
        let (table, scratch) = (Table::new(scratch, KEYS_BYTES_MAX, is_replayed), scratch.clone());
        Keys {
            scratch,
            selection,
            is_replayed,
            table,
            held,
            encoded,
            has_selected_doubt,
            gaps: Gaps::default(),
            changes: None,
            doubts,
            notes,
        }
    }

    /// An empty set for other things that a machine must remember in any number, such as leases.
    pub fn side_set(&self) -> Keys {
        let table = Table::new(&self.scratch, SIDE_BYTES_MAX, true);
        Keys { table, ..Keys::new(&self.scratch, Selection::Prefix(Vec::new()), true) }
    }

    pub(crate) fn is_replayed(&self) -> bool {
        self.is_replayed
    }

    /// Whether [`Keys::load`] keeps this key.
    #[inline]
    pub(crate) fn needs(&self, key: &[u8]) -> bool {
        self.is_replayed || self.selection.span().contains(key)
    }

    /// Takes a key of a state, in any order. A later call for the same key wins, and `None` deletes it.
    pub fn load(&mut self, key: &[u8], record: Option<&Record>) -> Result<(), StoreError> {
        if !self.needs(key) {
            return Ok(());
        }
        self.encode(record, 0);
        self.table.load(key, &self.encoded)
    }

    /// Makes the loaded keys visible. The job calls this when the reader has returned.
    pub fn end_loading(&mut self) -> Result<(), StoreError> {
        self.table.end_loading()
    }

    fn encode(&mut self, record: Option<&Record>, stamp: u64) {
        self.encoded.clear();
        if let Some(record) = record {
            put_varint(&mut self.encoded, stamp);
            record.encode(&mut self.encoded);
        }
    }

    /// A number that rises with each gap; 0 before the first.
    pub fn last_gap(&self) -> u64 {
        self.gaps.last_gap
    }

    /// Whether every key that may exist in `span` has a record.
    pub fn is_complete(&self, span: Span<'_>) -> Result<bool, StoreError> {
        Ok(!self.gaps.may_hide(span)
            || matches!(span, Span::One(key) if self.stored(key)?.is_some()))
    }

    /// Whether a gap still affects the selected keys.
    pub fn has_open_gap(&self) -> Result<bool, StoreError> {
        let mut is_open = !self.is_complete(self.selection.span())?;
        if !is_open && self.last_gap() > 0 {
            self.each(self.selection.span(), &mut |_, record| {
                is_open |= record.doubt.is_some();
                Ok(ControlFlow::Continue(()))
            })?;
        }
        Ok(is_open)
    }

    /// The keys that were certainly deleted since the last gap. A later write has a record.
    pub fn deleted_since_gap(&self) -> impl Iterator<Item = Span<'_>> {
        self.gaps.deleted()
    }

    /// Whether [`Keys::deleted_since_gap`] has had room for all deletions.
    pub fn has_all_deletions(&self) -> bool {
        self.gaps.has_room()
    }

    /// From now on, each write and deletion is also recorded apart, and [`Keys::doubts`] begins anew.
    pub fn record_changes(&mut self) {
        self.doubts.clear();
        self.changes = Some(Box::new(Changes::beside(self)));
    }

    /// What has happened since [`Keys::record_changes`].
    pub fn take_changes(&mut self) -> Changes {
        self.changes.take().map_or_else(|| Changes::beside(self), |changes| *changes)
    }

    /// Takes note of a request for a key whose value is unknown, and which therefore gets no record.
    pub(crate) fn note_unknown(
        &mut self,
        key: &[u8],
        request: Undecided,
    ) -> Result<(), StoreError> {
        let Some(changes) = &mut self.changes else { return Ok(()) };
        changes.note_record(
            key,
            &Record { doubt: Some(Doubt::GAP), undecided: Some(request), ..Record::default() },
        )
    }

    /// As [`Keys::doubt_all`], for a gap that the caller reports.
    pub fn add_gap(&mut self) {
        self.gaps.add();
    }

    /// Takes note that a holder may have ended which took its keys during a gap.
    pub(crate) fn end_unknown_holder(&mut self) {
        self.gaps.now += 1;
        self.gaps.last_unknown_holder = self.gaps.now;
    }

    /// Records a gap, and its reason: each key is uncertain until its next unconditional write.
    pub fn doubt_all(&mut self, why: impl ToString) {
        self.add_gap();
        let why = why.to_string();
        if self.doubts.len() < DOUBTS_MAX && !self.doubts.contains(&why) {
            self.doubts.push(why);
        }
    }

    /// The reasons of [`Keys::doubt_all`].
    pub fn doubts(&self) -> &[String] {
        &self.doubts
    }

    /// Whether any selected key is, or has been, uncertain.
    pub fn has_doubts(&self) -> bool {
        self.has_selected_doubt || !self.doubts.is_empty()
    }

    /// Names something that is left out, once.
    pub fn note(&mut self, sentence: &str) {
        if !self.notes.iter().any(|it| it == sentence) {
            self.notes.push(sentence.to_owned());
        }
    }

    pub fn notes(&self) -> &[String] {
        &self.notes
    }

    /// As [`Keys::stored`], but a key that a gap may have created has an empty, uncertain record.
    pub fn get(&self, key: &[u8]) -> Result<Option<Record>, StoreError> {
        let unknown = || Record { doubt: Some(Doubt::GAP), ..Record::default() };
        Ok(self.stored(key)?.or_else(|| self.gaps.may_hide(Span::One(key)).then(unknown)))
    }

    pub fn stored(&self, key: &[u8]) -> Result<Option<Record>, StoreError> {
        self.table.get(key, |row| self.gaps.record_in(row))
    }

    /// Visits the keys in `span`, in byte order.
    pub fn each(&self, span: Span<'_>, visit: &mut Visit<'_>) -> Result<(), StoreError> {
        self.each_from(span.first(), span, visit)
    }

    fn each_from(
        &self,
        first: &[u8],
        span: Span<'_>,
        visit: &mut Visit<'_>,
    ) -> Result<(), StoreError> {
        if let Span::One(key) = span {
            return self.stored(key)?.map_or(Ok(()), |record| visit(key, record).map(|_| ()));
        }
        self.table.each(first, |key| span.contains(key), &mut |key, bytes| {
            self.gaps.record_in(bytes).map_or(Ok(ControlFlow::Continue(())), |it| visit(key, it))
        })
    }

    pub(super) fn set(&mut self, key: &[u8], record: Option<&Record>) -> Result<(), StoreError> {
        if let Some(record) = record {
            if let Some(changes) = &mut self.changes {
                changes.note_record(key, record)?;
            }
            self.has_selected_doubt |=
                record.doubt.is_some() && self.selection.span().contains(key);
            if let Some(held) = self.held.as_mut().filter(|_| !record.holder.is_empty()) {
                held.set(&held_row(&record.holder, key), &[1])?;
            }
        }
        self.encode(record, self.gaps.now);
        self.table.set(key, &self.encoded)
    }

    /// Writes a key if that `happens`. If it may happen, the key gets the new value and the doubt.
    pub fn write(&mut self, key: &[u8], mut new: Record, happens: Truth) -> Result<(), StoreError> {
        match happens {
            Truth::No => return Ok(()),
            Truth::Yes => {}
            Truth::Maybe(doubt) => {
                new.doubt = new.doubt.or(Some(doubt));
                if let Some(old) = self.stored(key)?.filter(|old| !old.holder.is_empty()) {
                    // The key must stay on the list of its old holder.
                    self.index_holders()?;
                    if new.holder.is_empty() {
                        new.holder = old.holder;
                    }
                }
            }
        }
        self.set(key, Some(&new))
    }

    /// Deletes the keys in `span` if that `happens`. Returns whether a key was deleted.
    pub(crate) fn delete(&mut self, span: Span<'_>, happens: Truth) -> Result<Truth, StoreError> {
        let (mut deleted, mut first) = (Truth::No, Some(span.first().to_vec()));
        while let Some(from) = first.take().filter(|_| happens != Truth::No) {
            let (mut part, mut part_bytes) = (Vec::new(), 0);
            self.each_from(&from, span, &mut |key, record| {
                if part_bytes >= PART_BYTES {
                    first = Some(key.to_vec());
                    return Ok(ControlFlow::Break(()));
                }
                part_bytes += key.len() + size_of::<Record>();
                part.push((key.to_vec(), record));
                Ok(ControlFlow::Continue(()))
            })?;
            for (key, record) in part {
                deleted = deleted.or(happens.and(Record::exists(Some(&record))));
                let remaining = happens.doubt().map(|doubt| record.perhaps_deleted(doubt));
                self.set(&key, remaining.as_ref())?;
            }
        }
        if happens == Truth::Yes {
            self.gaps.note_deleted(span);
            if let Some(changes) = &mut self.changes {
                changes.note_deleted(span)?;
            }
        } else if happens != Truth::No
            && let Span::One(key) = span
            && !self.is_complete(span)?
        {
            self.note_unknown(key, Undecided::Delete)?;
        }
        Ok(deleted)
    }

    fn index_holders(&mut self) -> Result<(), StoreError> {
        if self.held.is_none() {
            let mut held = Table::new(&self.scratch, SIDE_BYTES_MAX, true);
            self.each(Span::Prefix(&[]), &mut |key, record| {
                if !record.holder.is_empty() {
                    held.load(&held_row(&record.holder, key), &[1])?;
                }
                Ok(ControlFlow::Continue(()))
            })?;
            held.end_loading()?;
            self.held = Some(held);
        }
        Ok(())
    }

    /// Visits each key that `holder` holds or has held, and which `visit` may change.
    pub(crate) fn each_held(
        &mut self,
        holder: &str,
        visit: &mut Change<'_>,
    ) -> Result<(), StoreError> {
        self.index_holders()?;
        let prefix = held_row(holder, &[]);
        let mut first = Some(prefix.clone());
        while let Some((from, held)) = first.take().zip(self.held.as_ref()) {
            let (mut part, mut part_bytes) = (Vec::new(), 0);
            held.each(&from, |row| row.starts_with(&prefix), &mut |row, _| {
                if part_bytes >= PART_BYTES {
                    first = Some(row.to_vec());
                    return Ok(ControlFlow::Break(()));
                }
                part_bytes += row.len();
                part.extend(row.strip_prefix(prefix.as_slice()).map(<[u8]>::to_vec));
                Ok(ControlFlow::Continue(()))
            })?;
            for key in part {
                let may_be_held = |it: &Record| {
                    it.any_doubt().is_some() || it.holder.eq_ignore_ascii_case(holder)
                };
                match (self.stored(&key)?.filter(may_be_held), &mut self.held) {
                    (Some(record), _) => visit(self, &key, record)?,
                    (None, Some(held)) => held.set(&held_row(holder, &key), &[])?,
                    (None, None) => {}
                }
            }
        }
        Ok(())
    }
}

/// Holders are hexadecimal, and servers ignore their case.
fn held_row(holder: &str, key: &[u8]) -> Vec<u8> {
    let mut row = Vec::new();
    put_sized(&mut row, holder.to_ascii_lowercase().as_bytes());
    row.extend_from_slice(key);
    row
}
