//! Reads the two metas of a BoltDB file and chooses the commit to read.
//!
//! A meta describes a commit and points to its root page. Transaction T writes its data first and
//! then its meta, to page T mod 2, so the two metas describe the two newest commits. If the newer
//! meta is damaged, the older commit is still intact.

use std::path::Path;
use std::sync::Arc;

use crate::api::{StoreError, io_error};
use crate::containers::bolt::format::{
    BRANCH, FIRST_PAGE, FREELIST, HEADER_BYTES, LEAF, MAGIC, META, META_AT, META_BYTES, Meta,
    PAGE_BYTES_MAX, PAGE_BYTES_MIN, PageHeader, PageId,
};
use crate::containers::bolt::write::PAGE_BYTES_USUAL;
use crate::salvage::CorrectedView;
use raftlog_model::{Code, FaultKind, Finding, Place, Severity};
use raftlog_vfs::{OpenMode, VfsFile};

/// What is stored in a [`Slot`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SlotState {
    /// A sound meta.
    Sound(Meta),
    /// A damaged meta: its fault, and its transaction number if that is readable.
    Broken(FaultKind, Option<u64>),
}

/// The meta of page 0 or page 1, sound or not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Slot {
    /// Location of the meta in the file.
    pub place: Place,
    /// Whether the meta is sound, and its contents.
    pub state: SlotState,
    /// The page size in the meta, even if the meta is damaged.
    page_bytes: Option<u64>,
    header: Option<PageHeader>,
}

impl Slot {
    /// The meta, if it is sound.
    pub fn meta(&self) -> Option<&Meta> {
        match &self.state {
            SlotState::Sound(meta) => Some(meta),
            SlotState::Broken(..) => None,
        }
    }

    fn fault(&self, code: Code, kind: FaultKind) -> Finding {
        Finding::new(code, kind).at(self.place.clone())
    }

    /// Checks the header of a meta page, which no checksum covers.
    fn header_fault(&self, id: PageId) -> Option<FaultKind> {
        let found = self.header?;
        let expected = PageHeader { id, flags: META, count: 0, overflow: 0 };
        let words = |header: &PageHeader| {
            let PageHeader { id, flags, count, overflow } = header;
            format!("id {id}, flags {flags:#x}, count {count}, overflow {overflow}")
        };
        (found != expected).then(|| FaultKind::Field {
            what: "header of a meta page",
            expected: words(&expected),
            found: words(&found),
        })
    }
}

/// The metas of a file, at least one of which is sound.
#[derive(Clone, Debug)]
pub struct Metas {
    /// The meta of the commit that is read.
    pub used: Meta,
    /// Index of the slot that holds `used`.
    pub used_slot: usize,
    /// Both slots.
    pub slots: [Slot; 2],
    /// The faults of both slots.
    pub faults: Vec<Finding>,
}

impl Metas {
    /// The transaction of a sound meta that is newer than the one used, but has no checksum.
    pub fn ignored_transaction(&self) -> Option<u64> {
        let sound = self.slots.iter().filter_map(Slot::meta);
        sound.map(|meta| meta.transaction).find(|newest| *newest > self.used.transaction)
    }

    /// The meta of the commit after the one that is read, if `file` has it with one wrong byte. An
    /// interrupted write cannot leave that, so the commit was complete.
    pub(crate) fn corrected_newest(&self, file: &dyn VfsFile) -> Option<Meta> {
        let damaged = self.slots.iter().find(|slot| slot.meta().is_none())?;
        let mut bytes = [0; META_BYTES];
        file.read_at(damaged.place.offset_bytes, &mut bytes).ok()?;
        let (_, _, meta) = wrong_byte(&bytes)?;
        (Some(meta.transaction) == self.used.transaction.checked_add(1)).then_some(meta)
    }

    /// Whether the newest commit is lost, because its meta is damaged. `None` if it is unknown
    /// whether the damaged meta was the newer one.
    pub fn is_newest_lost(&self) -> Option<bool> {
        let damaged = self.slots.iter().find_map(|slot| match slot.state {
            SlotState::Broken(_, transaction) => Some(transaction),
            SlotState::Sound(_) => None,
        });
        damaged.map_or(Some(false), |transaction| Some(transaction? > self.used.transaction))
    }
}

/// Whether the file that starts with `head` was written on a little-endian machine. `None` if it
/// does not look like a BoltDB file.
pub fn is_little_endian(head: &[u8]) -> Option<bool> {
    let mut swapped = MAGIC;
    swapped.reverse();
    match head.get(HEADER_BYTES..)?.first_chunk::<4>()? {
        found if *found == MAGIC => Some(true),
        found if *found == swapped => Some(false),
        _ => None,
    }
}

/// Every page size that a file can have.
fn page_sizes() -> impl Iterator<Item = u64> {
    let sizes = std::iter::successors(Some(PAGE_BYTES_MIN), |size| size.checked_mul(2));
    sizes.take_while(|size| *size <= PAGE_BYTES_MAX)
}

/// Reads both metas of `file`, which is `size_bytes` long. If the first is damaged, tries every
/// page size to find the second. Returns a `Fault` (R119) if both are damaged.
pub fn read_metas(
    file: &dyn VfsFile,
    path: &Arc<Path>,
    size_bytes: u64,
) -> Result<Metas, StoreError> {
    let reader = Reader { file, path, size_bytes };
    let first = reader.read_slot(0)?;
    let second = match first.meta() {
        Some(meta) => Some(reader.read_slot(meta.page_bytes)?),
        None => reader.find_second(&first)?,
    };
    match second {
        Some(second) => Ok(choose([first, second])),
        None => Err(no_meta(first)),
    }
}

/// Corrects each meta that has one wrong byte. The 64-bit checksum proves the correction.
pub fn mend_metas(mended: &mut CorrectedView, path: &Path) -> Result<(), StoreError> {
    let file = mended.fs().open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let meta_at = |page_at: u64| {
        let mut bytes = [0; META_BYTES];
        let read = file.read_at(page_at.saturating_add(META_AT), &mut bytes);
        read.map_err(io_error("read", path)).map(|read| (read == META_BYTES).then_some(bytes))
    };
    // Pairs of an offset, relative to the first meta, and the correct byte.
    let mut corrections = Vec::new();
    let mut page_bytes = None;
    if let Some(first) = meta_at(0)? {
        let wrong = wrong_byte(&first);
        let meta = wrong.as_ref().map(|(_, _, meta)| *meta).or_else(|| Meta::read(&first).ok());
        page_bytes = meta.map(|meta| meta.page_bytes);
        corrections.extend(wrong.map(|(at, right, _)| (at, right)));
    }
    // The second meta is in the second page. If the page size is not known, try all of them.
    for page_at in page_bytes.map_or_else(|| page_sizes().collect(), |known| vec![known]) {
        let Some(second) = meta_at(page_at)? else { continue };
        let wrong = wrong_byte(&second).filter(|(_, _, meta)| meta.page_bytes == page_at);
        corrections.extend(wrong.map(|(at, right, _)| (page_at.saturating_add(at), right)));
    }
    drop(file);
    corrections
        .into_iter()
        .try_for_each(|(at, right)| mended.put(path, at.saturating_add(META_AT), &[right]))
}

/// Finds the single wrong byte in a damaged meta. Returns the byte's offset, its correct value, and
/// the corrected meta. Returns `None` if the meta is sound or all zeros, or if changing one byte
/// cannot correct it.
fn wrong_byte(bytes: &[u8; META_BYTES]) -> Option<(u64, u8, Meta)> {
    if Meta::read(bytes).is_ok() || bytes.iter().all(|byte| *byte == 0) {
        return None;
    }
    let mut tried = *bytes;
    for (at, stored) in bytes.iter().enumerate() {
        for right in (0..=u8::MAX).filter(|right| right != stored) {
            *tried.get_mut(at)? = right;
            if let Ok(meta) = Meta::read(&tried)
                && meta.has_checksum
            {
                return Some((at as u64, right, meta));
            }
        }
        *tried.get_mut(at)? = *stored;
    }
    None
}

/// Divides a file into pages of `page_bytes`, and counts those that contain their own number, as
/// BoltDB pages do. Reads the first pages of the file. Because those may be lost, it also reads
/// about as many pages that are spread over the rest of the file.
fn count_numbered_pages(
    file: &dyn VfsFile,
    path: &Path,
    (size_bytes, page_bytes): (u64, u64),
) -> Result<u64, StoreError> {
    const PAGES_AT_START: u64 = 256;
    let (end, mut count) = (size_bytes / page_bytes, 0);
    let step = usize::try_from(end / PAGES_AT_START).unwrap_or(usize::MAX).max(1);
    let first = FIRST_PAGE.0..PAGES_AT_START.min(end);
    for page in first.chain((PAGES_AT_START..end).step_by(step)) {
        let mut bytes = [0; HEADER_BYTES];
        let read = file.read_at(page.saturating_mul(page_bytes), &mut bytes);
        let read = read.map_err(io_error("read", path))?;
        let header = PageHeader::read(bytes.get(..read).unwrap_or_default());
        count += u64::from(header.is_some_and(|header| {
            header.id.0 == page && [BRANCH, LEAF, FREELIST].contains(&header.flags)
        }));
    }
    Ok(count)
}

/// Whether a file contains BoltDB pages. This recognises a file even if both metas are lost.
pub fn has_pages(file: &dyn VfsFile, path: &Path, size_bytes: u64) -> Result<bool, StoreError> {
    const PAGES_MAX: u64 = 16;
    // A data directory may hold many files that are not logs. So a file is read beyond its first
    // pages only if it is named like a log.
    let is_named_like_log = path.ends_with("raft.db");
    // Up to 64 KiB, the largest page size on common hardware.
    for page_bytes in page_sizes().take(7) {
        let searched_bytes = match is_named_like_log {
            true => size_bytes,
            false => size_bytes.min(PAGES_MAX.saturating_mul(page_bytes)),
        };
        // A single page may look like a BoltDB page by chance.
        if count_numbered_pages(file, path, (searched_bytes, page_bytes))? >= 2 {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Guesses the page size of a file without a sound meta. Picks the size at which the most pages
/// contain their own number.
pub fn likely_page_bytes(
    file: &dyn VfsFile,
    path: &Arc<Path>,
    size_bytes: u64,
) -> Result<u64, StoreError> {
    let (mut count_max, mut likely) = (0, PAGE_BYTES_USUAL);
    for page_bytes in page_sizes() {
        let count = count_numbered_pages(file, path, (size_bytes, page_bytes))?;
        if count > count_max {
            (count_max, likely) = (count, page_bytes);
        }
    }
    Ok(likely)
}

struct Reader<'a> {
    file: &'a dyn VfsFile,
    path: &'a Arc<Path>,
    size_bytes: u64,
}

impl Reader<'_> {
    /// Reads the meta in the page at `page_at`.
    fn read_slot(&self, page_at: u64) -> Result<Slot, StoreError> {
        let mut bytes = [0; HEADER_BYTES + META_BYTES];
        let read = self.file.read_at(page_at, &mut bytes).map_err(io_error("read", self.path));
        let bytes = bytes.get(..read?).unwrap_or_default();
        let meta = bytes.get(HEADER_BYTES..).unwrap_or_default();
        let (transaction, page_bytes) = Meta::read_unverified(meta).unzip();
        let state = match Meta::read(meta) {
            Ok(meta) => SlotState::Sound(meta),
            Err(kind) => SlotState::Broken(kind, transaction),
        };
        let offset_bytes = page_at.saturating_add(META_AT);
        let len_bytes = (META_BYTES as u64).min(self.size_bytes.saturating_sub(offset_bytes));
        let place = Place { file: Arc::clone(self.path), offset_bytes, len_bytes };
        Ok(Slot { place, state, page_bytes, header: PageHeader::read(bytes) })
    }

    /// Finds the second meta when the first is damaged, by trying every page size. A candidate must
    /// record the page size at which it was found.
    fn find_second(&self, first: &Slot) -> Result<Option<Slot>, StoreError> {
        let stored = first.page_bytes.filter(|size| *size <= PAGE_BYTES_MAX);
        for page_bytes in page_sizes().chain(stored) {
            if page_bytes.saturating_add(PAGE_BYTES_MIN) > self.size_bytes {
                continue;
            }
            let slot = self.read_slot(page_bytes)?;
            let is_meta = slot.header.is_some_and(|found| found.id.0 == 1 && found.flags == META);
            if is_meta && slot.meta().is_some_and(|meta| meta.page_bytes == page_bytes) {
                return Ok(Some(slot));
            }
        }
        Ok(None)
    }
}

fn no_meta(first: Slot) -> StoreError {
    let first_page = match &first.state {
        SlotState::Broken(kind, _) => format!("the first meta page is damaged ({kind})"),
        SlotState::Sound(_) => "there is only one meta page".to_owned(),
    };
    let found = format!("{first_page}, and no intact meta page follows at any page size");
    first.fault(Code::DAMAGED_DATABASE, FaultKind::Note { found }).into()
}

/// Chooses the newest sound commit, and collects the faults of both metas. The caller ensures that
/// at least one meta is sound.
fn choose(mut slots: [Slot; 2]) -> Metas {
    // From 1.3.7 on, bbolt (the maintained fork of BoltDB) refuses a meta without a checksum and
    // uses the other one.
    let rank = |slot: &Slot| slot.meta().map(|meta| (meta.has_checksum, meta.transaction));
    let (is_checked, used_transaction) = slots.iter().filter_map(rank).max().unwrap_or_default();
    let checked_end =
        slots.iter().filter_map(Slot::meta).find(|it| it.has_checksum).map(|it| it.end);
    for slot in &mut slots {
        // A meta ends with its transaction and its checksum, so zeros at its end leave it well-formed.
        if let Some((false, transaction)) = rank(slot)
            && is_checked
            && transaction < used_transaction.saturating_sub(1)
        {
            let found =
                format!("it has no checksum, and records the outdated transaction {transaction}");
            slot.state = SlotState::Broken(FaultKind::Note { found }, None);
        }
        // No commit reduces the number of pages.
        if let Some(&Meta { has_checksum: false, transaction, end, .. }) = slot.meta()
            && transaction < used_transaction
            && checked_end.is_some_and(|later_end| end > later_end)
        {
            let found =
                "it has no checksum, and records more pages than the later commit".to_owned();
            slot.state = SlotState::Broken(FaultKind::Note { found }, None);
        }
        if let SlotState::Broken(_, transaction) = &mut slot.state {
            // The two metas belong to consecutive transactions. If the damaged meta's transaction
            // number is not next to that of the sound meta, the number is itself corrupt.
            *transaction = transaction.filter(|number| number.abs_diff(used_transaction) == 1);
        }
    }
    let [first, second] = &slots;
    let used_slot = usize::from(rank(second) > rank(first));
    let (used, unused) = if used_slot == 0 { (first, second) } else { (second, first) };
    let meta = used.meta().copied().unwrap_or_default();
    let mut faults: Vec<Finding> = unused_meta_fault(&meta, unused).into_iter().collect();
    faults.extend(used_meta_faults(&meta, used_slot, used, unused.meta()));
    for (id, slot) in [(0, first), (1, second)] {
        // bbolt skips this header when it opens a file, and writes it anew with the meta.
        let severity = Severity::Warning;
        // A damaged meta has its own finding.
        let kind = slot.header_fault(PageId(id)).filter(|_| slot.meta().is_some());
        faults.extend(
            kind.map(|kind| slot.fault(Code::DAMAGED_DATABASE, kind).as_severity(severity)),
        );
    }
    Metas { used: meta, used_slot, slots, faults }
}

/// The fault of the unused meta, if any: R123 if the newest commit may be lost, and R119 for any
/// other damage.
fn unused_meta_fault(used: &Meta, slot: &Slot) -> Option<Finding> {
    let transaction = used.transaction;
    let rule = |expected: &str, found| {
        slot.fault(Code::OLDER_COMMIT, FaultKind::Rule { expected: expected.to_owned(), found })
    };
    let other = match &slot.state {
        SlotState::Sound(newest) if newest.transaction > transaction => {
            let newest = newest.transaction;
            let found = format!(
                "the newest meta page (transaction {newest}) has no checksum.\nbbolt 1.3.7 and \
                 later ignores it and uses transaction {transaction}, which raftlog shows; older \
                 libraries use transaction {newest}"
            );
            return Some(rule("that both meta pages have a checksum", found));
        }
        SlotState::Sound(other) => other,
        SlotState::Broken(kind, Some(older)) if *older < transaction => {
            let found = format!(
                "the older meta page is damaged ({kind}); the newest, of transaction \
                 {transaction}, is intact"
            );
            let fault = slot.fault(Code::DAMAGED_DATABASE, FaultKind::Note { found });
            return Some(fault.as_severity(Severity::Warning));
        }
        SlotState::Broken(kind, newer) => {
            let page = match newer {
                Some(newer) => format!("the newest meta page (transaction {newer})"),
                None => "one meta page, perhaps the newest,".to_owned(),
            };
            let found = format!("{page} is damaged ({kind}), so transaction {transaction} is used");
            return Some(rule("that both meta pages are intact", found));
        }
    };
    let (what, expected, found) = if used.page_bytes != other.page_bytes {
        ("page size in the other meta page", used.page_bytes, other.page_bytes)
    } else if transaction == other.transaction {
        ("transaction in the other meta page", transaction.saturating_sub(1), other.transaction)
    } else {
        return None;
    };
    let (expected, found) = (expected.to_string(), found.to_string());
    Some(slot.fault(Code::DAMAGED_DATABASE, FaultKind::Field { what, expected, found }))
}

/// Warnings about the meta that is used.
fn used_meta_faults(
    meta: &Meta,
    slot_number: usize,
    slot: &Slot,
    other: Option<&Meta>,
) -> Vec<Finding> {
    let mut faults = Vec::new();
    let mut add = |code, kind| {
        faults.push(slot.fault(code, kind).as_severity(Severity::Warning));
    };
    if !meta.has_checksum {
        let found = "a meta page has no checksum, because a very old library wrote it; bbolt \
            1.3.7 and later rejects it";
        add(Code::REFUSED_DATA, FaultKind::Note { found: found.to_owned() });
    }
    let mut field = |what, expected, found| {
        add(Code::DAMAGED_DATABASE, FaultKind::Field { what, expected, found })
    };
    // The library's own copy of a file has the meta in page 0, and in page 1 the same with a lower number.
    let lower = Meta { transaction: meta.transaction.wrapping_sub(1), ..*meta };
    let is_copy = slot_number == 0 && other == Some(&lower);
    if meta.transaction % 2 != slot_number as u64 && !is_copy {
        let expected = format!("page {}", meta.transaction % 2);
        field("number of the newest meta page", expected, format!("page {slot_number}"));
    }
    if !meta.page_bytes.is_power_of_two() {
        field("page size", "a power of two".to_owned(), meta.page_bytes.to_string());
    }
    faults
}
