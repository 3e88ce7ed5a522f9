//! Tests which entries of a damaged log are recovered, and which are reported as missing. Each test
//! describes a log by its runs of known entries (first index, last index, term) and its damaged
//! ranges (first index, exclusive end if known).

use std::sync::atomic::{AtomicU64, Ordering};

use super::*;
use crate::containers::btree::CountingFile;
use raftlog_model::Term;

fn recovered(runs: &[(u64, u64, u64)], damaged: &[(u64, Option<u64>)]) -> Recovered {
    let mut recovered = Recovered::default();
    for (first, last, term) in runs {
        let range = IndexRange::new(LogIndex(*first), LogIndex(*last)).expect("some");
        recovered.known.add_run(range, Term(*term));
    }
    for (from, end) in damaged {
        recovered.known.add_damage(LogIndex(*from), end.map(LogIndex));
    }
    recovered
}

/// Entries, each given as index and term.
type Rows = Vec<(u64, u64)>;

/// Copies of entries that a search found outside the readable part of the log's tree. Each is given
/// as index and term.
fn found_entries(rows: &[(u64, u64)]) -> NewestEntries<LeafPlace> {
    let mut found = NewestEntries::default();
    for (index, term) in rows {
        let range = IndexRange::single(LogIndex(*index));
        found.add(LeafRun { range, term: Term(*term), leaf: (*index, 1) });
    }
    found
}

fn rows(runs: &[LeafRun]) -> Rows {
    let rows = runs.iter().flat_map(|run| {
        (run.range.first().0..=run.range.last().0).map(|index| (index, run.term.0))
    });
    rows.collect()
}

/// Adds the entries of `found` that are proven to belong to the log. Returns them, and the number
/// of unproven entries.
fn add_proven(recovered: &mut Recovered, found: &[(u64, u64)]) -> (Rows, u64) {
    let mut salvaged = Salvaged::default();
    let added = recovered.add_from_unused_pages(found_entries(found), &mut salvaged);
    (rows(&added), salvaged.unproven)
}

/// The missing ranges, whether entries may be missing before the first known entry, and
/// [`Salvaged::open_end`].
fn missing(recovered: &Recovered) -> (Vec<(u64, u64)>, bool, Option<Option<u64>>) {
    let mut salvaged = Salvaged::default();
    report_missing(recovered, &mut salvaged);
    let holes = salvaged.missing.iter().map(|hole| (hole.first().0, hole.last().0));
    let end = salvaged.open_end.map(|last| last.map(|last| last.0));
    (holes.collect(), salvaged.open_begin, end)
}

#[test]
fn only_a_later_entry_of_the_same_term_proves_an_old_copy() {
    // Entries 5 to 9 are unreadable. The known entries 10 to 12 have term 4.
    let damaged = [(5, Some(10))];
    let mut log = recovered(&[(1, 4, 2), (10, 12, 4)], &damaged);
    // The leader of term 4 wrote entries 7, 8 and 10, and a leader never removes its own entries.
    // Nothing proves that the entries of other terms belong to the log.
    let copies = [(5, 2), (6, 3), (7, 4), (8, 4), (8, 2), (9, 5)];
    assert_eq!(add_proven(&mut log, &copies), (vec![(7, 4), (8, 4)], 3));
    assert_eq!(missing(&log), (vec![(5, 6), (9, 9)], false, None));
    // Of two copies with the same index, the one with the lower term was replaced.
    let mut log = recovered(&[(1, 4, 2), (10, 12, 2)], &damaged);
    assert_eq!(add_proven(&mut log, &[(5, 1), (5, 2), (6, 1)]), (vec![(5, 2)], 1));
}

#[test]
fn entries_in_a_page_in_use_need_no_other_proof() {
    // Adds entries 3 and 4, found in leaves that are in use. `unreadable` is the number of pages
    // that are in use but damaged.
    let added = |recovered: &mut Recovered, unreadable| {
        let added = recovered.add_from_used_pages(found_entries(&[(3, 1), (4, 2)]));
        forget_damaged_branches(recovered, &added, unreadable);
        rows(&added)
    };
    // Two pages are damaged: the branch above these entries, and a page with unknown contents.
    let mut log = recovered(&[], &[(0, None)]);
    assert_eq!(added(&mut log, 2), [(3, 1), (4, 2)]);
    assert_eq!(missing(&log), (vec![], true, Some(Some(4))));
    assert_eq!(add_proven(&mut log, &[(2, 1), (5, 2)]), (vec![(2, 1)], 1));
    // Only the branch is damaged. No entry is missing, and compacted entries do not come back.
    let mut log = recovered(&[], &[(0, None)]);
    assert_eq!(added(&mut log, 1), [(3, 1), (4, 2)]);
    assert_eq!(missing(&log), (vec![], false, None));
    assert_eq!(add_proven(&mut log, &[(2, 1), (5, 2)]), (vec![], 0));
    // The branch and a leaf with entries before entry 9 are damaged.
    let mut log = recovered(&[(9, 9, 2)], &[(0, Some(5)), (6, Some(9))]);
    assert_eq!(added(&mut log, 2), [(3, 1), (4, 2)]);
    assert_eq!(missing(&log), (vec![(5, 8)], true, None));
}

#[test]
fn entries_that_were_compacted_before_the_damage_are_not_searched_for() {
    let mut compacted = recovered(&[(12, 20, 3)], &[(0, Some(12)), (15, Some(16))]);
    compacted.known.forget_damage_before(LogIndex(10));
    let misses = [9, 10, 11, 15].map(|index| compacted.known.may_be_missing(LogIndex(index)));
    assert_eq!(misses, [false, true, true, false], "9 was compacted, and 15 is known");
    compacted.known.forget_damage_before(LogIndex(12));
    assert_eq!(missing(&compacted), (vec![], false, None));
}

#[test]
fn copies_after_the_last_known_entry_stay_unproven_and_the_end_of_the_log_stays_unknown() {
    let mut cut = recovered(&[(1, 9, 3)], &[(10, None)]);
    assert_eq!(add_proven(&mut cut, &[(10, 3), (11, 4)]), (vec![], 2));
    assert_eq!(missing(&cut), (vec![], false, Some(Some(9))));
    let mut front = recovered(&[(7, 9, 3)], &[(0, Some(7))]);
    assert_eq!(add_proven(&mut front, &[(6, 3)]), (vec![(6, 3)], 0));
    assert_eq!(missing(&front), (vec![], true, None));
}

#[test]
fn without_a_tree_the_entries_with_the_highest_terms_are_used() {
    let mut lost = Recovered::unknown();
    // Entries 5 to 7 were written in term 2. Term 4 replaced entries 5 and 6, and removed entry 7.
    let copies = [(4, 2), (5, 2), (6, 2), (7, 2), (5, 4), (6, 4)];
    assert_eq!(add_proven(&mut lost, &copies), (vec![(4, 2), (5, 4), (6, 4)], 1));
    assert_eq!(missing(&lost), (vec![], true, Some(Some(6))));
}

#[test]
fn holes_that_damage_did_not_cause_are_not_reported() {
    let holed = recovered(&[(1, 4, 2), (9, 12, 2)], &[(11, Some(12))]);
    assert_eq!(missing(&holed), (vec![], false, None));
    let both = recovered(&[(1, 4, 2), (9, 10, 2), (12, 12, 2)], &[(11, Some(12))]);
    assert_eq!(missing(&both), (vec![(11, 11)], false, None));
}

#[test]
fn adjacent_damaged_ranges_are_merged() {
    let recovered = recovered(&[], &[(3, Some(4)), (4, Some(5)), (9, Some(12)), (10, None)]);
    let index = LogIndex;
    assert_eq!(recovered.known.damaged, [(index(3), Some(index(5))), (index(9), None)]);
    let misses = [4, 5, 999].map(|at| recovered.known.may_be_missing(index(at)));
    assert_eq!(misses, [true, false, true]);
}

/// The most that a search may read, as a multiple of the file size. Reads of overflow pages may add
/// up to `OVERFLOW_READS_MAX` times the file size. In addition, each page may be read a few times.
const READS_MAX: u64 = OVERFLOW_READS_MAX + 4;

/// A file in which each page is a leaf that claims the whole rest of the file for its only element.
/// Its value goes on for `excess_bytes` beyond that.
fn overlapping_pages(pages: u32, excess_bytes: u32) -> Vec<u8> {
    let mut bytes = vec![0; 2 * 4096];
    for page in 2..pages {
        let overflow = pages - page - 1;
        bytes.extend_from_slice(&u64::from(page).to_le_bytes());
        let (leaf, elements) = (2u16, 1u16);
        bytes.extend([leaf, elements].into_iter().flat_map(u16::to_le_bytes));
        // The header and the element are 16 bytes each, and the key is 8. The rest is the value.
        let (key_at, key_bytes, value_bytes) = (16, 8, (overflow + 1) * 4096 - 40);
        let fields = [overflow, 0, key_at, key_bytes, value_bytes + excess_bytes];
        bytes.extend(fields.into_iter().flat_map(u32::to_le_bytes));
        bytes.extend_from_slice(&u64::from(page).to_be_bytes());
        bytes.resize((page as usize + 1) * 4096, 0);
    }
    bytes
}

#[test]
fn the_search_for_entries_limits_its_reads_of_overlapping_pages() {
    let all_pages = UsedPages { free: PageSet::default(), end: PageId(600) };
    // In the first round, the pages are sound and unused. In the second round, they are in use and
    // damaged, because their values are too long.
    for (excess_bytes, used_pages) in [(0, None), (5, Some(&all_pages))] {
        let (bytes, read) = (overlapping_pages(600, excess_bytes), Arc::new(AtomicU64::new(0)));
        let size_bytes = bytes.len() as u64;
        let file = Box::new(CountingFile { bytes, read_bytes: Arc::clone(&read) });
        let pages = Pages::without_meta(file, Arc::from(Path::new("raft.db")), size_bytes, 4096);
        assert_eq!(pages.read_orphan(PageId(2)).is_ok(), used_pages.is_none());
        read.store(0, Ordering::Relaxed);
        let found =
            SearchResult::of_pages(&pages, &Recovered::unknown(), used_pages).expect("searched");
        let times = read.load(Ordering::Relaxed) / size_bytes;
        assert!(times <= READS_MAX, "the file was read {times} times");
        assert!(found.not_searched.is_some());
    }
}

#[test]
fn the_search_for_wrong_bytes_limits_its_reads_of_overlapping_pages() {
    let (bytes, read) = (overlapping_pages(600, 0), Arc::new(AtomicU64::new(0)));
    let size_bytes = bytes.len() as u64;
    let file = CountingFile { bytes, read_bytes: Arc::clone(&read) };
    correct::wrong_bytes(&file, Path::new("raft.db"), (size_bytes, 4096)).expect("searched");
    let times = read.load(Ordering::Relaxed) / size_bytes;
    assert!(times <= READS_MAX, "the file was read {times} times");
}
