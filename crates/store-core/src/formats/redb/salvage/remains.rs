//! Opens a file for a repair, and chooses how its log is searched.

use std::path::Path;
use std::sync::Arc;

use crate::api::{RedbFormat, RedbSchema, StoreError, Unread, io_error};
use crate::formats::embedded::Marks;
use crate::formats::redb::commit::{ensure_supported_version, first_damage, header_faults};
use crate::formats::redb::described::{DescribedSalvage, LogLayout};
use crate::formats::redb::directory::UnrelatedFiles;
use crate::formats::redb::format::{Geometry, HEADER_BYTES, Header, Slot};
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::release::format_of;
use crate::formats::redb::salvage::{RedbSalvage, commits, correct};
use crate::formats::redb::search::{Log, search};
use crate::formats::redb::tables::{Table, read_tables};
use crate::salvage::Salvage;
use raftlog_model::{Finding, IndexRange, Place, Severity};
use raftlog_vfs::{Fs, Held, OpenMode};

/// A file in which single wrong bytes have been corrected.
pub struct Remains {
    pub pages: Pages,
    /// The tables of the newest sound commit. Empty if their list is damaged.
    pub tables: Vec<Table>,
    pub format: RedbFormat,
    /// Whether the newest sound commit is the last one that was written.
    pub has_last_commit: bool,
    pub mended: Vec<Place>,
    /// Faults in the header or the file size.
    pub renewed: Vec<Finding>,
    pub lock: Option<Box<dyn Held>>,
}

impl Remains {
    /// Also returns the sound commits, the newest first.
    pub(super) fn read(
        fs: &dyn Fs,
        path: &Path,
        lock: Option<Box<dyn Held>>,
    ) -> Result<(Remains, Vec<Slot>), StoreError> {
        let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
        let size_bytes = file.size().map_err(io_error("access", path))?;
        let mut bytes = [0; HEADER_BYTES];
        let read = file.read_at(0, &mut bytes).map_err(io_error("read", path))?;
        let (header, slots) = correct::read_header(bytes.get(..read).unwrap_or_default());
        let commits = header.as_ref().map(commits::commits).unwrap_or_default();
        // If both slots are damaged, the fields next to them cannot be trusted either.
        let geometry = match header.filter(|_| !commits.is_empty()) {
            Some(header) => header.geometry,
            None => Geometry::OF_REDB_3,
        };
        let mut pages = Pages::of_file(file, Arc::from(path), size_bytes, geometry);
        if let Some(header) = &header {
            ensure_supported_version(header, &pages)?;
        }
        let mut mended: Vec<Place> = slots.into_iter().map(|at| pages.place(at, 1)).collect();
        let (mut tables, mut format) = (Vec::new(), RedbFormat::default());
        if let Some(newest) = commits.first() {
            pages.geometry = proven_geometry(&mut pages, newest)?;
            mended.extend(correct::correct_pages(&mut pages, newest)?);
            let (listed, faults) = read_tables(&pages, newest.user)?;
            tables = if faults.is_empty() { listed } else { Vec::new() };
            format = format_of(&pages, newest, &tables)?;
        }
        let has_last_commit = header.as_ref().is_some_and(|header| !may_lack_newest(header));
        let renewed = header.map(|header| header_faults(&header, &pages)).unwrap_or_default();
        Ok((Remains { pages, tables, format, has_last_commit, mended, renewed, lock }, commits))
    }

    /// Whether every checksum of the `newest` commit was right.
    fn is_intact(&self, newest: &Slot) -> Result<bool, StoreError> {
        let has_sound_header = self.renewed.iter().all(|fault| fault.severity == Severity::Info);
        Ok(has_sound_header
            && self.mended.is_empty()
            && first_damage(&self.pages, newest)?.is_none())
    }
}

/// No checksum covers the geometry in the header. But the checksums of the `newest` commit match only
/// with the right one, so an unusual geometry has to prove itself against the usual ones.
fn proven_geometry(pages: &mut Pages, newest: &Slot) -> Result<Geometry, StoreError> {
    let (recorded, usual) = (pages.geometry, [Geometry::OF_REDB_3, Geometry::OF_REDB_2]);
    if usual.contains(&Geometry { full_regions: 0, trailing_pages: 0, ..recorded }) {
        return Ok(recorded);
    }
    for geometry in [recorded].into_iter().chain(usual) {
        pages.geometry = geometry;
        if read_tables(pages, newest.user)?.1.is_empty() {
            return Ok(geometry);
        }
    }
    Ok(recorded)
}

/// Whether the newest commit may be lost because its slot is damaged. If redb closed the file
/// cleanly, both slots lead to the same tables, so one damaged slot loses nothing.
fn may_lack_newest(header: &Header) -> bool {
    let (primary, _) = header.primary_and_other();
    // The primary slot has always been written, but the other slot may still be unused.
    let was_written = |slot: &Slot| slot.stored_checksum != 0 || slot.transaction != 0;
    let lost = |slot: &Slot| was_written(slot) && !slot.has_valid_checksum();
    header.recovery_required() && (!primary.has_valid_checksum() || header.slots.iter().any(lost))
}

/// Searches the file at `path` for what is left of its log and of its other tables. `beside` are the
/// files next to it that belong to no group.
///
/// # Errors
/// As [`RedbSalvage::open`]. A file with right checksums is refused unless a codec reads all of its log,
/// or its commit index must be raised.
pub fn open_salvage(
    fs: &dyn Fs,
    path: &Path,
    (given, lock): (&RedbSchema, Option<Box<dyn Held>>),
    beside: Option<UnrelatedFiles>,
) -> Result<Box<dyn Salvage>, StoreError> {
    let (remains, commits) = Remains::read(fs, path, lock)?;
    let log = match search(&remains.pages, &remains.tables, given) {
        Err(error @ StoreError::Io(_)) => return Err(error),
        Err(error @ StoreError::Refused { .. }) if !remains.tables.is_empty() => return Err(error),
        found => found.ok(),
    };
    if let Some((log, newest)) = log.zip(commits.first()) {
        let is_understood = log.unread() == Unread::default();
        let has_bad_row = || {
            let rows = |group| log.entries(&remains.pages, &group, IndexRange::ALL);
            let is_certain = !log.has_doubts() && log.unread().places_of_vote.is_empty();
            is_certain && log.groups().into_iter().filter_map(rows).flatten().any(|it| it.is_err())
        };
        let is_as_written = !is_understood && remains.is_intact(newest)? && !has_bad_row();
        if is_as_written && !has_low_commit(&log, remains.format) {
            return Err(nothing_to_repair(path, log.has_doubts()));
        }
        // A guess may come from the damage. The user's layout holds for what is left.
        let is_proven = is_as_written || !log.has_doubts() || LogLayout::is_in(given);
        if let (Log::Described(log), true) = (log, is_proven) {
            return Ok(Box::new(DescribedSalvage::new(remains, *log)?));
        }
    }
    let mut salvage = RedbSalvage::in_remains(remains, &commits, given)?;
    salvage.check_other_tables()?;
    beside.into_iter().for_each(|beside| salvage.set_beside(beside));
    Ok(Box::new(salvage))
}

fn has_low_commit(log: &Log, format: RedbFormat) -> bool {
    let Log::Described(log) = log else { return false };
    let note = log.note(format);
    let mut states = log.found().groups.values().map(|group| log.state(group, &note));
    states.any(|state| Marks::of(&state).is_some_and(|marks| marks.needed_commit().is_some()))
}

fn nothing_to_repair(path: &Path, has_doubts: bool) -> StoreError {
    let what = "there is nothing to repair: every checksum is valid, so the application wrote the \
        file this way";
    let (path, what) = (path.to_owned(), what.to_owned());
    let next_step =
        "continue to use the file; with a layout file, raftlog can read more of it".to_owned();
    match has_doubts {
        true => StoreError::Unsupported { path, what, next_step },
        false => StoreError::Refused { path, what, next_step },
    }
}
