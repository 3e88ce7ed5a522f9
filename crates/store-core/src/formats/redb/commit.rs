//! Chooses the commit that redb would use if it opened the file now. A commit is a finished
//! database transaction.
//!
//! A redb file has two slots, each of which describes a commit. The header names one of them as the
//! primary slot. redb uses the primary slot if the file was closed, or if the slot was written by a
//! two-phase commit. In all other cases redb uses the newer commit, and silently falls back to the
//! older one if any page is damaged. raftlog reports that fallback as a finding.

use std::ops::ControlFlow;

use crate::api::{Level, StoreError};
use crate::formats::redb::format::{
    GOD_BYTE_AT, HEADER_BYTES, Header, MAGIC, PAGE_BYTES, PAGE_SIZE_AT, REGION_PAGES_MAX,
    SLOT_BYTES, SLOTS_AT, Slot,
};
use crate::formats::redb::length::size_fault;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::schema::TableRoles;
use crate::formats::redb::survey::{ReadPage, survey};
use crate::formats::redb::tables::read_tables;
use raftlog_model::{Code, FaultKind, Finding, Severity};

pub struct ChosenCommit {
    pub commit: Slot,
    pub faults: Vec<Finding>,
    /// A newer commit that is not used because it is damaged, and the first damage in it.
    pub newer: Option<(Slot, Box<Finding>)>,
    /// How the file was closed, as one line.
    pub close_status: String,
}

/// Returns `Unsupported`, with advice on upgrading, for a file format version that raftlog does not
/// read.
pub fn ensure_supported_version(header: &Header, pages: &Pages) -> Result<(), StoreError> {
    let (primary, other) = header.primary_and_other();
    let version = match (primary.has_valid_checksum(), other.has_valid_checksum()) {
        (true, _) => primary.version,
        (false, true) => other.version,
        // Neither slot is sound. Trust the version only if both slots agree on it; otherwise the
        // file is simply damaged.
        (false, false) if primary.version == other.version && primary.version != 0 => {
            primary.version
        }
        (false, false) => return Ok(()),
    };
    let next_step = match version {
        2 | 3 => return Ok(()),
        1 => {
            "read it with redb 1 (or the application that wrote it), and write a new file with \
             redb 2 or later; redb cannot upgrade it in place"
        }
        121 => {
            "this file is older than redb 1.0: read it with the release that wrote it, and \
             write a new file with redb 2 or later"
        }
        _ => "use a newer raftlog, or copy the database with redb 4",
    };
    Err(StoreError::Unsupported {
        path: pages.path().to_path_buf(),
        what: format!("raftlog reads redb file formats 2 and 3, but not {version}"),
        next_step: next_step.to_owned(),
    })
}

/// The fault for a slot with a wrong checksum.
fn slot_fault(pages: &Pages, is_second: bool, slot: &Slot) -> Finding {
    let [first_at, second_at] = SLOTS_AT;
    let (what, at) = match is_second {
        false => ("commit slot 0", first_at),
        true => ("commit slot 1", second_at),
    };
    let (expected, found) =
        (format!("{:032x}", slot.stored_checksum), format!("{:032x}", slot.computed_checksum));
    let place = pages.place(at as u64, SLOT_BYTES as u64);
    Finding::new(Code::DAMAGED_DATABASE, FaultKind::Checksum { what, expected, found }).at(place)
}

/// Finds everything that is wrong with the header, the commit slots and the file size. The header
/// fields are checked one by one, because no checksum covers them. A repair clears these faults,
/// because it writes a new file with its own header.
pub fn header_faults(header: &Header, pages: &Pages) -> Vec<Finding> {
    let mut faults = Vec::new();
    let mut field = |what, expected: String, found: String, at: usize, len: usize| {
        let kind = FaultKind::Field { what, expected, found };
        faults.push(
            Finding::new(Code::DAMAGED_DATABASE, kind).at(pages.place(at as u64, len as u64)),
        );
    };
    if header.magic != MAGIC {
        let escaped = |magic: &[u8]| magic.escape_ascii().to_string();
        field("magic number", escaped(&MAGIC), escaped(&header.magic), 0, MAGIC.len());
    }
    if u64::from(header.page_size) != PAGE_BYTES {
        let found = header.page_size.to_string();
        field("page size", PAGE_BYTES.to_string(), found, PAGE_SIZE_AT, 4);
    }
    let geometry = &header.geometry;
    // These two fields follow the page size. Each of the three has 4 bytes.
    for (what, pages, at, least) in [
        ("header pages per region", geometry.region_header_pages, PAGE_SIZE_AT + 4, 0),
        ("data pages per region", geometry.region_max_pages, PAGE_SIZE_AT + 8, 1),
    ] {
        if !(least..=REGION_PAGES_MAX).contains(&pages) {
            field(what, format!("{least} to {REGION_PAGES_MAX}"), pages.to_string(), at, 4);
        }
    }
    let size = size_fault(header, pages);
    let is_closed = !header.recovery_required() && size.is_none();
    faults.extend(size);
    let ((primary, other), is_second) = (header.primary_and_other(), header.primary_is_second());
    if !primary.has_valid_checksum() {
        faults.push(slot_fault(pages, is_second, &primary));
    }
    if !other.has_valid_checksum() {
        // A crash or a copy may have torn this slot. redb does not read it.
        faults.push(slot_fault(pages, !is_second, &other).as_severity(Severity::Warning));
    } else if is_closed && primary.has_valid_checksum() && other.transaction > primary.transaction {
        let kind = FaultKind::Field {
            what: "primary commit slot of a closed file",
            expected: format!("the slot of transaction {}, the newest", other.transaction),
            found: format!("the slot of transaction {}", primary.transaction),
        };
        // "God byte" is redb's name for the header byte that says which slot is the primary one.
        faults.push(
            Finding::new(Code::DAMAGED_DATABASE, kind).at(pages.place(GOD_BYTE_AT as u64, 1)),
        );
    }
    faults
}

/// Chooses the commit that redb would use. Returns a `Fault` if neither slot is sound.
pub fn choose_commit(header: &Header, pages: &Pages) -> Result<ChosenCommit, StoreError> {
    let (primary, other) = header.primary_and_other();
    let is_closed = !header.recovery_required() && size_fault(header, pages).is_none();
    let mut faults = header_faults(header, pages);
    let (mut newer, mut commit) = (None, primary);
    match (primary.is_readable(), other.is_readable()) {
        (false, false) => {
            return Err(slot_fault(pages, header.primary_is_second(), &primary).into());
        }
        (true, false) => {}
        (false, true) => commit = other,
        (true, true) if is_closed || header.is_two_phase() => {}
        (true, true) => {
            let is_other_newer = other.transaction > primary.transaction;
            let (newest, oldest) = if is_other_newer { (other, primary) } else { (primary, other) };
            commit = newest;
            if let Some(damage) = first_damage(pages, &newest)? {
                if first_damage(pages, &oldest)?.is_none() {
                    (commit, newer) = (oldest, Some((newest, damage)));
                } else {
                    faults.push(no_sound_commit_fault(pages, &newest, &oldest));
                }
            }
        }
    }
    let close_status = match header.recovery_required() {
        true => format!(
            "not closed properly: it is open elsewhere, was copied while open, or its process \
             crashed; read as of transaction {}. {}",
            commit.transaction,
            next_start(pages, header, &commit)
        ),
        false => format!("closed at transaction {}", commit.transaction),
    };
    Ok(ChosenCommit { commit, faults, newer, close_status })
}

/// What redb does when it opens a file that was not closed. A commit with quick repair has two phases, and
/// saves the state of the allocator.
fn next_start(pages: &Pages, header: &Header, commit: &Slot) -> &'static str {
    let (tables, _faults) = read_tables(pages, commit.system).unwrap_or_default();
    if header.is_two_phase() && tables.iter().any(|table| table.name == "allocator_state") {
        "After a crash, redb's quick repair need not read the whole file"
    } else {
        "After a crash, redb reads the whole file at its next start"
    }
}

fn no_sound_commit_fault(pages: &Pages, newer: &Slot, older: &Slot) -> Finding {
    let kind = FaultKind::Rule {
        expected: "at least one intact commit".to_owned(),
        found: format!(
            "neither transaction {} nor {} is intact, so redb refuses the file",
            newer.transaction, older.transaction
        ),
    };
    Finding::new(Code::DAMAGED_DATABASE, kind).at(pages.place(0, HEADER_BYTES as u64))
}

/// The fault of the first damaged page that a commit uses; `None` if the commit is sound.
pub fn first_damage(pages: &Pages, commit: &Slot) -> Result<Option<Box<Finding>>, StoreError> {
    let keep_going = &mut |_: ReadPage<'_>| ControlFlow::Continue(());
    let found = survey(pages, commit, &TableRoles::default(), Level::Full, keep_going)?;
    let faults = found.filter(|found| found.damaged).map(|found| found.faults);
    let is_error = |fault: &Finding| fault.severity == Severity::Error;
    Ok(faults.into_iter().flatten().find(is_error).map(Box::new))
}
