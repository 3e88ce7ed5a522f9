//! Recovers all provably correct data from a damaged raft-boltdb file.
//!
//! The log is a tree of pages: branches refer to other pages, and leaves hold the entries. Each
//! commit (a database transaction) has its own tree. All entries in the newest commit's tree belong
//! to the log. If parts of this tree are damaged, raftlog searches for their entries in these
//! places, in this order:
//!
//! 1. Leaves of the newest commit whose parent branch is damaged. A commit's freelist lists every
//!    page that the commit does not use, so all other pages are in use.
//! 2. The previous commit, because the newest one never overwrites its pages.
//! 3. Orphaned leaves, which no commit uses. To change a page, BoltDB writes a new copy, and the
//!    old one stays in the file for some time.
//!
//! [`Recovered`] decides which of these entries still belong to the log.

pub(super) mod correct;

use std::path::Path;
use std::sync::Arc;

use crate::api::{Entries, Format, Located, StoreError, StoreFile, io_error};
use crate::codec::hard_state;
use crate::containers::bolt::{
    Bucket, Element, Leaf, Metas, PageId, Pages, Root, Visit, Walk, buckets_including,
    likely_page_bytes, mend_metas, read_freelist, read_metas,
};
use crate::containers::btree::{self, NewestEntries, PageSet, Recovered, count_entries};
use crate::formats::boltdb::entries::{EntryWalk, bounds, entry_at, index_of, zeroed_sectors};
use crate::formats::boltdb::read::read_stable;
use crate::formats::boltdb::salvage::correct::{mend_leaves, mend_names};
use crate::formats::boltdb::{CONF, LOGS, PROFILE};
use crate::salvage::{
    CorrectedView, DROPPED_MAX, Salvage, Salvaged, StateOrigin, add_run, is_sound, merged,
};
use raftlog_model::{
    ByteOrder, Code, FaultKind, Finding, GroupId, IndexRange, LogIndex, LogState, Place, Severity,
    SharedBytes, StableMap,
};
use raftlog_vfs::{Fs, Held, OpenMode};

/// Budget for reading overflow pages, in multiples of the file size. Contents that do not fit into
/// a page continue in overflow pages. In a sound file, an overflow page has one owner. But old
/// copies of pages may claim the same overflow page, so a search may read it several times. A
/// search has one such budget for pages in use and one for unused pages.
const OVERFLOW_READS_MAX: u64 = 8;

/// Offset and length of a leaf. The leaf is a page, or a small log stored inline in the root
/// bucket.
type LeafPlace = (u64, u64);
/// Consecutive entries of one term in one leaf.
type LeafRun = btree::LeafRun<LeafPlace>;

/// A damaged raft-boltdb file.
pub(crate) struct BoltDbSalvage {
    /// All pages of the file, in use or not.
    all_pages: Pages,
    /// The pages of the newest commit, and the root of its log tree.
    log: Option<(Pages, Root)>,
    stable: StableMap,
    /// Entries that were found outside the tree of `log`, in ascending order.
    unreached: Vec<LeafRun>,
    /// Number of entries, in the tree and in `unreached`.
    entries: u64,
    salvaged: Salvaged,
    files: [StoreFile; 1],
    /// Locations of the corrected bytes.
    mended: Vec<Place>,
    /// Keeps servers from writing to the file.
    _lock: Option<Box<dyn Held>>,
}

/// One commit of the file. A field is `None` if that part is missing or unreadable.
struct Commit {
    pages: Pages,
    /// The bucket that holds the entries.
    logs: Option<Root>,
    /// The bucket that holds the stable keys (term, vote and others).
    conf: Option<Root>,
    freelist: Option<PageId>,
}

impl BoltDbSalvage {
    /// Opens the file at `path`, which the caller has locked, and searches it for recoverable data.
    pub(crate) fn open(
        fs: &dyn Fs,
        path: &Path,
        lock: Option<Box<dyn Held>>,
    ) -> Result<BoltDbSalvage, StoreError> {
        let name: Arc<Path> = Arc::from(path);
        let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
        let size_bytes = file.size().map_err(io_error("access", path))?;
        let (mut salvaged, mut may_lack_newest) = (Salvaged::default(), false);
        let commits = match read_metas(file.as_ref(), &name, size_bytes) {
            Ok(metas) => {
                may_lack_newest = metas.is_newest_lost() != Some(false);
                metas.faults.iter().cloned().for_each(|fault| salvaged.add_dropped(fault));
                commits(fs, &name, size_bytes, &metas, &mut salvaged)?
            }
            Err(StoreError::Fault(fault)) => {
                salvaged.add_dropped(*fault);
                Vec::new()
            }
            Err(error) => return Err(error),
        };
        let page_bytes = match commits.first() {
            Some(commit) => commit.pages.page_bytes(),
            None => likely_page_bytes(file.as_ref(), &name, size_bytes)?,
        };
        let all_pages = Pages::without_meta(file, name, size_bytes, page_bytes);
        let stable = stable(&commits, may_lack_newest, &mut salvaged)?;
        let (unreached, entries) =
            find_unreached(&all_pages, &commits, may_lack_newest, &mut salvaged)?;
        let newest = commits.into_iter().next();
        let log = newest.and_then(|commit| Some((commit.pages, commit.logs?)));
        if let Some((pages, logs)) = log.as_ref().filter(|_| may_lack_newest) {
            let last_in_tree = bounds(pages, logs)?.map(IndexRange::last);
            let last_unreached = unreached.last().map(|run| run.range.last());
            salvaged.open_end.get_or_insert(last_in_tree.max(last_unreached));
        }
        let files = [StoreFile { path: path.to_owned(), size_bytes }];
        let (mended, _lock) = (Vec::new(), lock);
        Ok(BoltDbSalvage {
            all_pages,
            log,
            stable,
            unreached,
            entries,
            salvaged,
            files,
            mended,
            _lock,
        })
    }

    /// Like [`BoltDbSalvage::open`], but first corrects single wrong bytes in meta pages, bucket
    /// names and leaves.
    pub(crate) fn open_mended(
        fs: &Arc<dyn Fs>,
        path: &Path,
        lock: Option<Box<dyn Held>>,
    ) -> Result<BoltDbSalvage, StoreError> {
        let mut mended = CorrectedView::new(fs);
        mend_metas(&mut mended, path)?;
        mend_names(&mut mended, path)?;
        let mut salvage = BoltDbSalvage::open(mended.fs().as_ref(), path, None)?;
        let mut places = mended.places().to_vec();
        if salvage.salvaged.dropped_total > 0 {
            let mut leaves = CorrectedView::new(mended.fs());
            let page_bytes = salvage.all_pages.page_bytes();
            mend_leaves(&mut leaves, path, page_bytes)?;
            let corrected = BoltDbSalvage::open(leaves.fs().as_ref(), path, None)?;
            // Every page begins with its own page number. If a leaf has the number of another page,
            // either the number is corrupt, or a misdirected write put the leaf in the place of a
            // branch. In the second case, correcting the number would hide all entries below that
            // branch.
            let number_bytes = 8;
            let is_page_number =
                |place: &Place| place.offset_bytes % page_bytes.max(1) < number_bytes;
            let hides_entries = corrected.entries < salvage.entries;
            if !hides_entries || !leaves.places().iter().any(is_page_number) {
                salvage = corrected;
                places.extend_from_slice(leaves.places());
            }
        }
        Ok(BoltDbSalvage { mended: places, _lock: lock, ..salvage })
    }

    /// Reads the entries of a run.
    fn read_run(&self, run: &LeafRun) -> Vec<Result<Located, StoreError>> {
        let pages = &self.all_pages;
        let leaf = match read_leaf(pages, run.leaf) {
            Ok(leaf) => leaf,
            Err(error) => return vec![Err(error)],
        };
        let entry = |(index, located): (LogIndex, Located)| {
            let is_in_run = run.range.contains(index) && located.entry.term == run.term;
            is_in_run.then_some(Ok(located))
        };
        let entries: Vec<_> =
            leaf.iter().flat_map(|leaf| sound_entries(pages, leaf)).filter_map(entry).collect();
        // The report has counted them as saved.
        if (entries.len() as u64) < run.range.count() {
            let found = "entries that were found here cannot be read a second time".to_owned();
            let fault = Finding::new(Code::DAMAGED_DATABASE, FaultKind::Note { found });
            return vec![Err(fault.at(pages.place(run.leaf.0, run.leaf.1)).into())];
        }
        entries
    }
}

/// Every commit whose meta page is sound, newest first. Damage to the newest commit's bucket list
/// is added to `salvaged`.
fn commits(
    fs: &dyn Fs,
    name: &Arc<Path>,
    size_bytes: u64,
    metas: &Metas,
    salvaged: &mut Salvaged,
) -> Result<Vec<Commit>, StoreError> {
    let sound = metas.slots.iter().filter_map(|slot| slot.meta());
    let mut sound: Vec<_> = sound.filter(|meta| meta.page_bytes == metas.used.page_bytes).collect();
    // Unlike a normal read, this prefers the newest commit even if its meta has no checksum. That
    // commit may hold an acknowledged entry or vote.
    sound.sort_by_key(|meta| std::cmp::Reverse(meta.transaction));
    let mut commits = Vec::new();
    for meta in sound {
        let file = fs.open(name, OpenMode::Read).map_err(io_error("open", name))?;
        let pages = Pages::new(file, Arc::clone(name), size_bytes, meta);
        let (list, faults) = buckets_including(&pages, Root::Page(meta.root), &[LOGS, CONF])?;
        if commits.is_empty() {
            faults.into_iter().for_each(|fault| salvaged.add_dropped(fault));
        }
        let root = |name: &[u8]| {
            list.iter().find(|bucket| bucket.name == name).map(|bucket| bucket.root.clone())
        };
        let (logs, conf) = (root(LOGS), root(CONF));
        commits.push(Commit { pages, logs, conf, freelist: meta.freelist });
    }
    Ok(commits)
}

/// The stable keys of the newest commit in which all of them can be read. `may_lack_newest` is set
/// if the newest commit may be lost, in which case `commits` starts with an older one.
fn stable(
    commits: &[Commit],
    may_lack_newest: bool,
    salvaged: &mut Salvaged,
) -> Result<StableMap, StoreError> {
    let newest = if may_lack_newest { StateOrigin::CommitBefore } else { StateOrigin::Newest };
    // If no commit has all keys, the readable keys of the first one are used.
    let mut partial = None;
    for (commit, taken) in commits.iter().zip([newest, StateOrigin::CommitBefore]) {
        let Some(conf) = &commit.conf else { continue };
        let (stable, faults) = read_stable(&commit.pages, conf, ByteOrder::Big)?;
        if faults.is_empty() {
            salvaged.state = taken;
            return Ok(stable);
        }
        if partial.is_none() {
            faults.into_iter().for_each(|fault| salvaged.add_dropped(fault));
        }
        partial.get_or_insert(stable);
    }
    salvaged.state = StateOrigin::Lost;
    Ok(partial.unwrap_or_default())
}

/// Finds the log entries that the newest commit's tree does not reach, in ascending order. Also
/// returns the total number of recovered entries.
fn find_unreached(
    all_pages: &Pages,
    commits: &[Commit],
    may_lack_newest: bool,
    salvaged: &mut Salvaged,
) -> Result<(Vec<LeafRun>, u64), StoreError> {
    let [newest_log, previous_log] = [0, 1]
        .map(|at: usize| commits.get(at).and_then(|commit| Some((commit, commit.logs.as_ref()?))));
    let mut recovered = match newest_log {
        Some((commit, logs)) => walk_log(&commit.pages, logs, salvaged)?,
        None => Recovered::unknown(),
    };
    let count = |recovered: &Recovered| {
        let runs = recovered.known.runs.iter();
        runs.map(|(range, _)| range.count()).fold(0, u64::saturating_add)
    };
    if recovered.known.is_undamaged() {
        if may_lack_newest {
            list_entries_of_lost_commit(all_pages, &recovered, salvaged)?;
        }
        return Ok((Vec::new(), count(&recovered)));
    }
    let used_pages = commits.first().map(UsedPages::of).transpose()?.flatten();
    let found = SearchResult::of_pages(all_pages, &recovered, used_pages.as_ref())?;
    found.not_searched.into_iter().for_each(|fault| salvaged.add_dropped(fault));
    let room = DROPPED_MAX.saturating_sub(salvaged.odd.len());
    salvaged.odd.extend(found.zeroed.into_iter().take(room));
    let mut unreached = recovered.add_from_used_pages(found.in_use);
    if !found.has_damaged_entries {
        forget_damaged_branches(&mut recovered, &unreached, found.unreadable);
    }
    // These entries count as orphans, although their leaves are in use: the branches above them are
    // damaged, so the newest commit no longer reaches them.
    salvaged.from_orphans = count_entries(&unreached);
    if let Some((commit, logs)) = previous_log {
        let (mut runs, begin) = runs_of_log(&commit.pages, logs)?;
        // The copy reads each leaf without this commit, whose meta page may allow pages beyond the file.
        runs.retain(|run| matches!(read_leaf(all_pages, run.leaf), Ok(Some(_)) | Err(_)));
        let terms_may_fall = false;
        let older = recovered.add_from_previous_commit(runs, Some(begin), terms_may_fall);
        salvaged.from_commit_before = count_entries(&older);
        unreached.extend(older);
    }
    let orphans = recovered.add_from_unused_pages(found.orphans, salvaged);
    salvaged.from_orphans += count_entries(&orphans);
    unreached.extend(orphans);
    unreached.sort_by_key(|run| run.range.first());
    report_missing(&recovered, salvaged);
    Ok((unreached, count(&recovered)))
}

/// Lists the entries that a commit whose meta page is lost may have appended to the `older` log. They are
/// not kept, because a free page with entries that were truncated looks the same.
fn list_entries_of_lost_commit(
    all_pages: &Pages,
    older: &Recovered,
    salvaged: &mut Salvaged,
) -> Result<(), StoreError> {
    let Some(&(range, term)) = older.known.runs.last() else { return Ok(()) };
    let Some(first) = range.last().next() else { return Ok(()) };
    let mut rest = Recovered::default();
    rest.known.add_damage(first, None);
    let found = SearchResult::of_pages(all_pages, &rest, None)?;
    for run in rest.add_from_used_pages(found.orphans).iter().filter(|run| run.term >= term) {
        salvaged.unproven += run.range.count();
        add_run(&mut salvaged.missing, run.range);
    }
    Ok(())
}

/// Reads the log of the newest commit. Returns its sound entries, and the damaged index ranges.
fn walk_log(pages: &Pages, logs: &Root, salvaged: &mut Salvaged) -> Result<Recovered, StoreError> {
    let mut recovered = Recovered::default();
    let known = &mut recovered.known;
    // Whether the log begins with entries of which not even the key can be read.
    let mut has_lost_start = false;
    let mut walk = Walk::new(pages, logs.clone());
    while let Some(visit) = walk.step() {
        let leaf = match visit? {
            Visit::Branch(_) => continue,
            Visit::Leaf(leaf) => leaf,
            Visit::Damaged(damaged) => {
                let index = |key: &Option<Vec<u8>>| key.as_deref().and_then(index_of);
                // The keys in the branches above show which indexes the damaged page may hold.
                let from = match std::mem::take(&mut has_lost_start) {
                    true => LogIndex(0),
                    false => index(&damaged.bounds.lower).unwrap_or_default(),
                };
                known.add_damage(from, index(&damaged.bounds.upper));
                salvaged.add_dropped(damaged.fault.in_group(&GroupId::Unnamed));
                continue;
            }
        };
        // An entry with a sector full of zeros may have lost data. Warn now, because the entry has
        // a different offset in the target, where the zeros are not sector-aligned and go
        // undetected.
        if salvaged.odd.len() < DROPPED_MAX {
            let doubts = zeroed_sectors(pages, &leaf).into_iter();
            salvaged.odd.extend(doubts.map(|doubt| doubt.as_severity(Severity::Warning)));
        }
        for element in leaf.elements() {
            let key = index_of(leaf.slice(&element.key));
            if key.is_some() && std::mem::take(&mut has_lost_start) {
                known.add_damage(LogIndex(0), key);
            }
            let fault = match entry_at(pages, &leaf, &element, key) {
                Ok(located) if is_sound(&located) => {
                    known.add_run(IndexRange::single(located.entry.index), located.entry.term);
                    continue;
                }
                // R120: entry stored under a wrong index.
                Ok(located) => located.faults.into_iter().find(|one| one.code == Code::WRONG_INDEX),
                Err(StoreError::Fault(fault)) => Some(*fault),
                Err(error) => return Err(error),
            };
            // The damaged entry is assumed to follow the previous one, because its key may be
            // damaged, too.
            let after_known = known.last().and_then(LogIndex::next);
            let after_damage = known.damaged.last().and_then(|(_, end)| *end);
            let index = after_known.max(after_damage).or(key);
            match index {
                Some(index) => known.add_damage(index, index.next()),
                None => has_lost_start = known.damaged.is_empty(),
            }
            fault.into_iter().for_each(|fault| salvaged.add_dropped(fault));
        }
    }
    if has_lost_start {
        known.add_damage(LogIndex(0), None);
    }
    Ok(recovered)
}

/// All sound entries of a log, and its first index (0 if its first page is damaged).
fn runs_of_log(pages: &Pages, logs: &Root) -> Result<(Vec<LeafRun>, LogIndex), StoreError> {
    let (mut runs, mut begin) = (Vec::new(), None);
    let mut walk = Walk::new(pages, logs.clone());
    while let Some(visit) = walk.step() {
        match visit? {
            Visit::Branch(_) => {}
            Visit::Leaf(leaf) => {
                begin = begin.or_else(|| index_of(leaf.key(0)));
                runs.extend(runs_in(pages, &leaf));
            }
            Visit::Damaged(_) => _ = begin.get_or_insert_default(),
        }
    }
    Ok((runs, begin.unwrap_or_default()))
}

/// The entries of a leaf that have no fault, each with the index in its key.
fn sound_entries(pages: &Pages, leaf: &Leaf) -> Vec<(LogIndex, Located)> {
    let sound = leaf.elements().filter_map(|element| {
        let index = index_of(leaf.slice(&element.key))?;
        let located = entry_at(pages, leaf, &element, Some(index)).ok()?;
        located.faults.is_empty().then_some((index, located))
    });
    sound.collect()
}

fn runs_in(pages: &Pages, leaf: &Leaf) -> Vec<LeafRun> {
    let entries = sound_entries(pages, leaf).into_iter();
    let entries = entries.map(|(index, located)| (index, located.entry.term));
    LeafRun::of_entries(entries, (leaf.offset_bytes, leaf.extent_bytes))
}

/// Reads a leaf again. `None` if it is gone, which means that another program has written to the
/// file despite the lock.
fn read_leaf(pages: &Pages, (offset, len): LeafPlace) -> Result<Option<Leaf>, StoreError> {
    if !offset.is_multiple_of(pages.page_bytes()) {
        return Ok(Leaf::inline(SharedBytes::from(pages.read(offset, len)?), offset).ok());
    }
    match pages.read_orphan(PageId(offset / pages.page_bytes())) {
        Ok((leaf, _)) => Ok(leaf),
        Err(StoreError::Fault(_)) => Ok(None),
        Err(error) => Err(error),
    }
}

/// The pages that a commit uses: all pages before `end` that are not in its freelist.
struct UsedPages {
    free: PageSet,
    /// First page that was never used.
    end: PageId,
}

impl UsedPages {
    /// The pages that `commit` uses; `None` if its freelist cannot be read.
    fn of(commit: &Commit) -> Result<Option<UsedPages>, StoreError> {
        let Some(page) = commit.freelist else { return Ok(None) };
        let list = match read_freelist(&commit.pages, page) {
            Ok(list) => list,
            Err(StoreError::Fault(_)) => return Ok(None),
            Err(error) => return Err(error),
        };
        let (mut free, mut is_damaged) = (PageSet::default(), false);
        list.collect(&commit.pages, &PageSet::default(), &mut free, &mut |_| is_damaged = true)?;
        Ok((!is_damaged).then(|| UsedPages { free, end: commit.pages.end() }))
    }
}

/// Missing entries that were found in any page of the file.
#[derive(Default)]
struct SearchResult {
    /// From pages that the newest commit uses.
    in_use: NewestEntries<LeafPlace>,
    /// From other pages.
    orphans: NewestEntries<LeafPlace>,
    /// Number of damaged pages that the newest commit uses.
    unreadable: u64,
    /// Whether a leaf that the newest commit uses can be read, but not all of its entries.
    has_damaged_entries: bool,
    /// The warnings about sectors of zeros in the entries of `in_use`.
    zeroed: Vec<Finding>,
    /// Reports the first page that was not searched, because too many pages claim the same overflow
    /// pages.
    not_searched: Option<Finding>,
}

impl SearchResult {
    /// Searches every page of the file for leaves with entries that `recovered` lacks.
    fn of_pages(
        pages: &Pages,
        recovered: &Recovered,
        used_pages: Option<&UsedPages>,
    ) -> Result<SearchResult, StoreError> {
        let mut found = SearchResult::default();
        // How many bytes of overflow pages may still be read. Pages in use have a separate budget,
        // which unused pages cannot exhaust.
        let mut unused_budget = pages.size_bytes().saturating_mul(OVERFLOW_READS_MAX);
        let mut used_budget = unused_budget;
        let mut page = pages.first();
        while page < pages.end() {
            let is_used =
                used_pages.is_some_and(|used| page < used.end && !used.free.contains(page.0));
            let budget = if is_used { &mut used_budget } else { &mut unused_budget };
            let Some(rest) = budget.checked_sub(overflow_bytes(pages, page)) else {
                found.unreadable += u64::from(is_used);
                found.not_searched.get_or_insert_with(|| not_searched(pages, page));
                page = PageId(page.0.saturating_add(1));
                continue;
            };
            *budget = rest;
            let (leaf, own_pages) = match pages.read_orphan(page) {
                Ok(read) => read,
                Err(StoreError::Fault(_)) => {
                    found.unreadable += u64::from(is_used);
                    (None, 1)
                }
                Err(error) => return Err(error),
            };
            let inline = leaf.as_ref().and_then(|leaf| inline_log(pages, leaf));
            for leaf in inline.iter().chain(&leaf) {
                let runs = runs_in(pages, leaf);
                if is_used {
                    found.note_damage_in(pages, leaf, &runs, recovered);
                }
                let newest = if is_used { &mut found.in_use } else { &mut found.orphans };
                for run in runs {
                    let missing = run.filter(|index| recovered.known.may_be_missing(index));
                    missing.into_iter().for_each(|run| newest.add(run));
                }
            }
            // The overflow pages of a leaf contain values, and a value may look like a page. So
            // they are skipped if the leaf is in use.
            page = PageId(page.0.saturating_add(if is_used { own_pages } else { 1 }));
        }
        Ok(found)
    }

    /// Examines a `leaf` in use, whose sound entries are `runs`.
    fn note_damage_in(
        &mut self,
        pages: &Pages,
        leaf: &Leaf,
        runs: &[LeafRun],
        recovered: &Recovered,
    ) {
        let is_entry =
            |element: &Element| !element.is_bucket && index_of(leaf.slice(&element.key)).is_some();
        if !leaf.elements().any(|element| is_entry(&element)) {
            return;
        }
        self.has_damaged_entries |= count_entries(runs) < leaf.elements().count() as u64;
        if self.zeroed.len() < DROPPED_MAX {
            let is_unreached = |doubt: &Finding| {
                doubt.index.is_some_and(|index| recovered.known.may_be_missing(index))
            };
            let doubts = zeroed_sectors(pages, leaf).into_iter().filter(is_unreached);
            self.zeroed.extend(doubts.map(|doubt| doubt.as_severity(Severity::Warning)));
        }
    }
}

/// Length of the overflow pages that a page claims, or 0 if its header is damaged.
fn overflow_bytes(pages: &Pages, page: PageId) -> u64 {
    // If the header cannot be read, the caller gets the same error when it reads the page.
    let header = pages.header(page).ok().filter(|header| header.id == page);
    let extent = header.and_then(|header| pages.locate(page, header.overflow).ok());
    extent.map_or(0, |(_, len)| len.saturating_sub(pages.page_bytes()))
}

fn not_searched(pages: &Pages, page: PageId) -> Finding {
    let found = "too many pages overlap: this page, and perhaps later pages, were not searched \
        for entries";
    pages.page_fault(page, FaultKind::Note { found: found.to_owned() })
}

/// Finds a small log that is stored inside a leaf of the root bucket, which lists all buckets.
fn inline_log(pages: &Pages, leaf: &Leaf) -> Option<Leaf> {
    let element = leaf.elements().find(|one| one.is_bucket && leaf.slice(&one.key) == LOGS)?;
    match Bucket::read(pages, leaf, &element).ok()?.root {
        Root::Inline(bytes, offset_bytes) => Leaf::inline(bytes, offset_bytes).ok(),
        Root::Page(_) => None,
    }
}

/// `added` has the entries from leaves of the newest commit whose parent branches are damaged, and
/// `unreadable` is the number of damaged pages in use. If all of those pages turn out to be such
/// branches, no leaf was lost, and the log is complete again.
fn forget_damaged_branches(recovered: &mut Recovered, added: &[LeafRun], unreadable: u64) {
    // If entries were found in the range of a damaged page, the page was a branch, which has no
    // entries itself.
    let was_branch = |(from, end): &(LogIndex, Option<LogIndex>)| {
        let first = added.get(added.partition_point(|run| run.range.last() < *from));
        first.is_some_and(|run| end.is_none_or(|end| run.range.first() < end))
    };
    let damaged = &mut recovered.known.damaged;
    if unreadable == damaged.len() as u64 && damaged.iter().all(was_branch) {
        damaged.clear();
    }
}

/// Reports the entries that are still missing.
fn report_missing(recovered: &Recovered, salvaged: &mut Salvaged) {
    let known = &recovered.known;
    let (first, last) = (known.first(), known.last());
    // A hole outside the damaged ranges was in the log before the damage.
    let overlaps_damage = |hole: &IndexRange| {
        let at = known.damaged.partition_point(|(from, _)| *from <= hole.last());
        let nearest = at.checked_sub(1).and_then(|at| known.damaged.get(at));
        nearest.is_some_and(|(_, end)| end.is_none_or(|end| hole.first() < end))
    };
    for pair in known.runs.windows(2) {
        let [(before, _), (after, _)] = pair else { continue };
        let hole = before.last().next().zip(after.first().previous());
        let hole = hole.and_then(|(first, last)| IndexRange::new(first, last));
        salvaged.missing.extend(hole.filter(overlaps_damage));
    }
    for (from, end) in &known.damaged {
        // Damage before the first or after the last known entry.
        match (last.and_then(LogIndex::next), end.and_then(LogIndex::previous)) {
            (Some(next), Some(last_damaged)) if next <= last_damaged => {
                salvaged.missing.extend(IndexRange::new(next.max(*from), last_damaged));
            }
            (Some(_), Some(_)) => {}
            _ => salvaged.open_end = Some(last),
        }
        let is_first = first.is_none_or(|first| *from < first);
        salvaged.open_begin |= is_first && !known.contains((*from).max(LogIndex(1)));
    }
}

impl Salvage for BoltDbSalvage {
    fn format(&self) -> Format {
        Format::BoltDb
    }

    fn files(&self) -> &[StoreFile] {
        &self.files
    }

    fn page_bytes(&self) -> Option<u64> {
        Some(self.all_pages.page_bytes())
    }

    fn mended(&self) -> &[Place] {
        &self.mended
    }

    fn left_out(&self) -> &[Finding] {
        &self.salvaged.odd
    }

    fn groups(&self) -> Vec<GroupId> {
        vec![GroupId::Unnamed]
    }

    fn state(&self, _group: &GroupId) -> LogState {
        LogState {
            hard: hard_state(&self.stable),
            stable: self.stable.clone(),
            schema: Some(PROFILE.schema.to_owned()),
            ..LogState::default()
        }
    }

    fn salvaged(&self, _group: &GroupId) -> &Salvaged {
        &self.salvaged
    }

    fn entries(&self, _group: &GroupId) -> Result<Entries<'_>, StoreError> {
        let newest = self.log.iter();
        let newest = newest.flat_map(|(pages, logs)| EntryWalk::new(pages, logs, IndexRange::ALL));
        Ok(merged(newest, self.unreached.iter().flat_map(|run| self.read_run(run))))
    }
}

#[cfg(test)]
mod tests;
