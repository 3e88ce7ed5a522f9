//! The lengths at which redb opens a file, and the way back to one of them.
//!
//! | length | format 2 (redb 2) | format 3 (redb 5) |
//! |---|---|---|
//! | not whole pages | refused | refused |
//! | shorter than the header records | refused | opened only if it was not closed |
//! | longer | opened only if it was not closed | opened |

use crate::formats::redb::commit::{first_damage, header_faults};
use crate::formats::redb::format::{Header, PAGE_BYTES, REGION_PAGES_MAX};
use crate::formats::redb::page_reader::Pages;
use raftlog_model::bytes::first_nonzero;
use raftlog_model::change::Action;
use raftlog_model::remedy::{Loss, Procedure, Remedy};
use raftlog_model::{Code, FaultKind, Finding, Severity};

/// redb grows a file by at most one region. If more is missing, the header is probably wrong.
const MISSING_BYTES_MAX: u64 = REGION_PAGES_MAX as u64 * PAGE_BYTES;
const READ_BYTES: usize = 1 << 20;

fn is_format_2(header: &Header) -> bool {
    let (primary, other) = header.primary_and_other();
    let slot = if primary.has_valid_checksum() { primary } else { other };
    slot.version == 2
}

/// The fault for a wrong file size. It is an error if redb refuses the file.
pub fn size_fault(header: &Header, pages: &Pages) -> Option<Finding> {
    let (found, recorded) = (pages.size_bytes(), header.geometry.recorded_bytes());
    let is_whole = found.is_multiple_of(PAGE_BYTES);
    let is_closed = !header.recovery_required();
    let fault =
        |kind, offset, len| Finding::new(Code::DAMAGED_DATABASE, kind).at(pages.place(offset, len));
    let field = |expected| {
        let found = format!("{found} bytes");
        FaultKind::Field { what: "file size", expected, found }
    };
    if found < recorded && (is_closed || is_format_2(header)) {
        let kind = FaultKind::Short { what: "file", needed_bytes: recorded, found_bytes: found };
        return Some(fault(kind, found, recorded - found));
    }
    if !is_closed {
        // There must be page 0, a region header and a data page.
        let least = PAGE_BYTES * (u64::from(header.geometry.region_header_pages) + 2);
        let expected = format!("whole pages, at least {least} bytes");
        return (!is_whole || found < least).then(|| fault(field(expected), 0, found));
    }
    if found == recorded {
        return None;
    }
    let is_opened = is_whole && !is_format_2(header);
    let severity = if is_opened { Severity::Warning } else { Severity::Error };
    let kind = field(format!("{recorded} bytes, as its header records"));
    Some(fault(kind, recorded, found - recorded).as_severity(severity))
}

/// The remedy that gives a file of format 2 its length, if `fault` is about that, and nothing else
/// is wrong with the header or the newest commit.
pub fn remedy(header: &Header, pages: &Pages, fault: &Finding) -> Option<Remedy> {
    let is_about_size = size_fault(header, pages).is_some_and(|own| own.place == fault.place);
    if !is_about_size || !is_format_2(header) || header_faults(header, pages).len() > 1 {
        return None;
    }
    let (length, say) = lossless_length(header, pages)?;
    let newest = header.slots.iter().max_by_key(|slot| slot.transaction)?;
    if first_damage(pages, newest).ok()?.is_some() {
        return None;
    }
    let resize = Action::Truncate { file: pages.path().to_path_buf(), len: length };
    let procedure = Procedure::new("set-length", Loss::Nothing)
        .ending(", so redb 2 panics when it opens the file")
        .say("redb 2 panics when it opens the file")
        .change(say, [resize]);
    Some(procedure.local().into())
}

/// A length that redb 2 accepts and that drops no data, and what the change does.
fn lossless_length(header: &Header, pages: &Pages) -> Option<(u64, &'static str)> {
    let (found, recorded) = (pages.size_bytes(), header.geometry.recorded_bytes());
    if header.recovery_required() {
        let length = recorded.max(found.checked_next_multiple_of(PAGE_BYTES)?);
        let say =
            "with the application stopped, extend the file by the unused space that is missing";
        return (1..=MISSING_BYTES_MAX).contains(&(length - found)).then_some((length, say));
    }
    // The lost end of a closed file may have held the allocator's page, which no commit names. And
    // no checksum covers the recorded size, so only zeros may be cut off.
    let are_zeros = |offset: u64| {
        let bytes = pages.read(offset, (found - offset).min(READ_BYTES as u64));
        bytes.is_ok_and(|bytes| first_nonzero(&bytes).is_none())
    };
    let is_padded = found > recorded && (recorded..found).step_by(READ_BYTES).all(are_zeros);
    is_padded.then_some((
        recorded,
        "with the application stopped, truncate the file to remove the trailing zeros",
    ))
}
