//! The contents that a file may have after a power cut.
//!
//! Each page may have one of several *versions*: its content before all pending changes, called its
//! *base*, and its content after each pending (unsynced) write. A *shrink*, or truncation, removes
//! pages, and growing the file again adds zeros, so the versions depend on which shrinks survive.
//!
//! Under ext4 and XFS, some prefix of the journal survives. The journal records name changes and
//! the file sizes set by shrinks and allocations.

use std::sync::{Arc, OnceLock};

use xxhash_rust::xxh3::xxh3_128;

use super::disk::{CallNo, ChangeNo};
use super::file::{Cause, Change, Event, FileNode};
use super::page::{Content, PAGE_BYTES, Page, PageNo, joined, masked, zero_page};
use super::profile::Profile;

/// Under ext4, a file that grows may end at any page boundary between its old and its new size. At
/// most this many of these sizes are tried for each growth.
const PAGE_ENDS_MAX: usize = 4096;

/// All contents that a file may have.
#[derive(Default)]
pub(super) struct PossibleContents {
    /// The sizes that the file may have. The same size can appear several times, because the pages
    /// of the file depend on how many shrinks survive.
    pub(super) sizes: Vec<PossibleSize>,
    /// One set of pages for each possible number of surviving shrinks. Each set is sorted by page
    /// number, and a page that is not in the set contains zeros.
    page_sets: Vec<Vec<PossiblePage>>,
    /// How many contents are possible.
    pub(super) count: u64,
    /// Each call that changed the size, with the index of the new size in `sizes`.
    pub(super) sizes_after: Vec<(CallNo, usize)>,
    /// Whether the file only grew during the calls in `sizes_after`. If so, the file has the
    /// largest surviving size; otherwise it has the newest surviving size.
    pub(super) only_grew: bool,
    /// The content, if only one is possible. All images share it.
    pub(super) certain: OnceLock<Arc<Content>>,
}

/// A possible size, and the pages that are visible at that size.
pub(super) struct PossibleSize {
    pub(super) size_bytes: u64,
    /// Index of this size's page set in [`PossibleContents::page_sets`].
    page_set: usize,
    /// How many pages of that set are completely visible.
    whole_pages: usize,
    /// The page that is partly visible, with zeros after the end of the file.
    cut_page: Option<PossiblePage>,
    /// How many contents with this size are possible.
    count: u64,
}

/// The different versions that a page may have.
pub(super) struct PossiblePage {
    pub(super) no: PageNo,
    pub(super) versions: Vec<Version>,
    /// Index of the version without any pending write. `None` if a write must have survived: ext4
    /// writes a new page before it extends the file to include that page.
    base: Option<usize>,
    /// Each call that wrote to the page, with the index of the resulting version.
    history: Vec<(CallNo, usize)>,
}

pub(super) struct Version {
    pub(super) page: Page,
    /// See [`digest_at`].
    pub(super) digest: u128,
}

/// The changes that survive: every change numbered below this bound.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Surviving(ChangeNo);

impl Surviving {
    pub(super) const ALL: Surviving = Surviving(ChangeNo(u64::MAX));
    pub(super) const NOTHING: Surviving = Surviving(ChangeNo(0));

    /// All changes before `change`.
    pub(super) fn before(change: ChangeNo) -> Surviving {
        Surviving(change)
    }

    /// `change` and all changes before it.
    pub(super) fn through(change: ChangeNo) -> Surviving {
        Surviving(ChangeNo(change.0 + 1))
    }

    /// The first change that does not survive.
    pub(super) fn end(self) -> ChangeNo {
        self.0
    }

    fn has(self, event: &Event) -> bool {
        event.change_no < self.0
    }

    /// Whether a size change survives. It always does if the journal has made it durable.
    fn includes_size_change(self, event: &Event) -> bool {
        self.has(event) || event.is_durable_size()
    }
}

impl PossiblePage {
    /// Index of the version produced by the newest write for which `keep` returns true.
    pub(super) fn latest_kept(&self, mut keep: impl FnMut(CallNo) -> bool) -> usize {
        let kept = self.history.iter().rev().find(|(call, _)| keep(*call)).map(|(_, at)| *at);
        // If there is no base, at least the first write has survived.
        kept.or(self.base).or(self.history.first().map(|(_, at)| *at)).unwrap_or_default()
    }

    fn new(no: PageNo, base: Option<Page>, history: Vec<(CallNo, Page)>) -> PossiblePage {
        let mut new = PossiblePage { no, versions: Vec::new(), base: None, history: Vec::new() };
        new.base = base.map(|page| new.add_version(page));
        for (call, page) in history {
            let at = new.add_version(page);
            new.history.push((call, at));
        }
        new
    }

    /// Adds a version if it is new, and returns its index.
    fn add_version(&mut self, page: Page) -> usize {
        let digest = page.digest();
        if let Some(at) = self.versions.iter().position(|other| other.page.digest() == digest) {
            return at;
        }
        let digest = digest_at(self.no, &page);
        self.versions.push(Version { page, digest });
        self.versions.len() - 1
    }

    /// This page as it appears if the file ends at `size_bytes`.
    fn cut(&self, size_bytes: u64) -> PossiblePage {
        let kept = self.no.bytes_before(size_bytes);
        let page = |at: &usize| self.versions.get(*at).map(|version| masked(&version.page, kept));
        let history =
            self.history.iter().filter_map(|(call, at)| Some((*call, page(at)?))).collect();
        PossiblePage::new(self.no, self.base.as_ref().and_then(page), history)
    }
}

/// A digest of a page and its position in the file. It is 0 for a page of zeros, as for a missing
/// page.
pub(super) fn digest_at(no: PageNo, page: &Page) -> u128 {
    if page.is_zero() {
        return 0;
    }
    let mut bytes = [0; 24];
    let (digest, page_no) = bytes.split_at_mut(16);
    digest.copy_from_slice(&page.digest().to_le_bytes());
    page_no.copy_from_slice(&no.0.to_le_bytes());
    xxh3_128(&bytes)
}

impl PossibleContents {
    /// The possible contents of `file` if the `surviving` changes survive. [`Profile::StrictPosix`]
    /// ignores `surviving`, since that profile lets any change survive without the earlier ones.
    pub(super) fn of(file: &FileNode, profile: Profile, surviving: Surviving) -> PossibleContents {
        match profile {
            Profile::StrictPosix => PossibleContents::strict(file),
            Profile::Ext4Ordered | Profile::Xfs => {
                PossibleContents::journalled(file, profile, surviving)
            }
            Profile::NoReorder => PossibleContents::in_order(file, surviving),
            Profile::Kill => PossibleContents::only(&file.current),
            Profile::Drop => PossibleContents::only(&file.durable),
        }
    }

    /// A cache key for [`PossibleContents::of`]: two values of `surviving` with the same key have
    /// the same result.
    pub(super) fn key(file: &FileNode, profile: Profile, surviving: Surviving) -> usize {
        match profile {
            Profile::StrictPosix | Profile::Kill | Profile::Drop => 0,
            Profile::Ext4Ordered | Profile::Xfs => file
                .events
                .iter()
                .filter(|event| event.waits_for_journal() && surviving.has(event))
                .count(),
            Profile::NoReorder => file.events.partition_point(|event| surviving.has(event)),
        }
    }

    /// Splits `number`, an index over all possible contents, into an index into `sizes` and an
    /// index among the contents of that size.
    pub(super) fn locate(&self, mut number: u64) -> (usize, u64) {
        for (at, size) in self.sizes.iter().enumerate() {
            if number < size.count {
                return (at, number);
            }
            number -= size.count;
        }
        (0, 0)
    }

    /// The pages that are visible at the size `self.sizes[size]`.
    pub(super) fn visible(&self, size: usize) -> impl Iterator<Item = &PossiblePage> {
        let size = &self.sizes[size];
        self.page_sets[size.page_set].iter().take(size.whole_pages).chain(&size.cut_page)
    }

    /// For [`Profile::StrictPosix`]: any size that the file had after a call, and any version of
    /// each page. The versions depend on how many shrinks survive.
    fn strict(file: &FileNode) -> PossibleContents {
        let mut sizes_by_shrinks = vec![vec![(None, file.durable.size_bytes)]];
        for event in &file.events {
            let Change::Size { to_bytes, cause, is_final: true, .. } = event.change else {
                continue;
            };
            let size = (Some(event.call), to_bytes);
            match sizes_by_shrinks.last_mut() {
                Some(sizes) if cause != Cause::Shrink => sizes.push(size),
                _ => sizes_by_shrinks.push(vec![size]),
            }
        }
        let mut possible = PossibleContents::default();
        for (surviving_shrinks, sizes) in sizes_by_shrinks.iter().enumerate() {
            let mut shrinks = 0;
            let survives = |_: &Event| {
                shrinks += 1;
                shrinks <= surviving_shrinks
            };
            let data_first = false;
            possible.add(possible_pages(file, survives, data_first), sizes);
        }
        possible
    }

    /// For ext4 and XFS: the file has at least the newest size in the surviving journal prefix.
    /// It may have grown beyond that, to a page boundary or to a size that it had after a call.
    fn journalled(file: &FileNode, profile: Profile, surviving: Surviving) -> PossibleContents {
        let mut sizes = vec![(None, file.durable.size_bytes)];
        let mut grown_sizes = Vec::new();
        let mut newest_bytes = file.durable.size_bytes;
        for event in &file.events {
            match event.change {
                Change::Size { to_bytes, cause, .. } if cause.is_journalled() => {
                    if !surviving.includes_size_change(event) {
                        break;
                    }
                    sizes = vec![(Some(event.call), to_bytes)];
                    grown_sizes.clear();
                    newest_bytes = to_bytes;
                }
                Change::Size { from_bytes, to_bytes, .. } => {
                    if profile == Profile::Ext4Ordered {
                        let ends = page_ends_between(from_bytes, to_bytes);
                        grown_sizes.extend(ends.map(|end| (event.call, end)));
                    }
                    grown_sizes.push((event.call, to_bytes));
                    newest_bytes = to_bytes;
                }
                Change::Write { no, .. } => grown_sizes.push((event.call, no.end_bytes())),
            }
        }
        // The file has only grown since the newest journalled size was set.
        let journalled_bytes = sizes.first().map_or(0, |(_, size)| *size);
        grown_sizes.retain(|(_, end)| (journalled_bytes + 1..=newest_bytes).contains(end));
        grown_sizes.sort_by_key(|(call, end)| (*call, *end));
        sizes.extend(grown_sizes.into_iter().map(|(call, end)| (Some(call), end)));
        let mut possible = PossibleContents { only_grew: true, ..PossibleContents::default() };
        let data_first = profile == Profile::Ext4Ordered;
        possible.add(
            possible_pages(file, |event| surviving.includes_size_change(event), data_first),
            &sizes,
        );
        possible
    }

    /// For [`Profile::NoReorder`]: the content of the file after the last surviving change.
    fn in_order(file: &FileNode, surviving: Surviving) -> PossibleContents {
        let mut content = (*file.durable).clone();
        for event in file.events.iter().take_while(|event| surviving.has(event)) {
            match &event.change {
                Change::Write { no, page, .. } => content.pages.put(*no, page.clone()),
                Change::Size { to_bytes, .. } => {
                    content.pages.cut(*to_bytes);
                    content.size_bytes = *to_bytes;
                }
            }
        }
        PossibleContents::only(&content)
    }

    /// Only `content` is possible.
    fn only(content: &Content) -> PossibleContents {
        let page =
            |(no, page): (PageNo, &Page)| PossiblePage::new(no, Some(page.clone()), Vec::new());
        let mut possible = PossibleContents::default();
        possible.add(content.pages.iter().map(page).collect(), &[(None, content.size_bytes)]);
        possible
    }

    /// Adds a page set, and the file sizes that use this page set. Each size is paired with the
    /// call that gave the file that size, if there is such a call. The same size may come from
    /// several calls.
    fn add(&mut self, pages: Vec<PossiblePage>, sizes: &[(Option<CallNo>, u64)]) {
        let first = self.sizes.len();
        for (call, size_bytes) in sizes {
            let new = &self.sizes[first..];
            let known = new.iter().position(|size| size.size_bytes == *size_bytes);
            let at = first + known.unwrap_or(new.len());
            if known.is_none() {
                let size = PossibleSize::new(*size_bytes, &pages, self.page_sets.len());
                self.count = self.count.saturating_add(size.count);
                self.sizes.push(size);
            }
            self.sizes_after.extend(call.map(|call| (call, at)));
        }
        self.page_sets.push(pages);
    }
}

impl PossibleSize {
    /// `pages` is the page set at index `page_set` in [`PossibleContents::page_sets`].
    fn new(size_bytes: u64, pages: &[PossiblePage], page_set: usize) -> PossibleSize {
        let whole_pages = pages.partition_point(|page| page.no.end_bytes() <= size_bytes);
        let next = pages.get(whole_pages).filter(|page| page.no.start_bytes() < size_bytes);
        let cut_page = next.map(|page| page.cut(size_bytes));
        let visible = pages.iter().take(whole_pages).chain(&cut_page);
        let versions = visible.map(|page| page.versions.len() as u64);
        let count = versions.fold(1, u64::saturating_mul);
        PossibleSize { size_bytes, page_set, whole_pages, cut_page, count }
    }
}

/// The content of a file if no pending change survives. It differs from the durable content if the
/// journal has made a size durable, but no sync has made the pages durable.
pub(super) fn certain_content(file: &FileNode, profile: Profile) -> Content {
    let possible = PossibleContents::of(file, profile, Surviving::NOTHING);
    let size_bytes = possible.sizes[0].size_bytes;
    let mut content = Content { size_bytes, ..Content::default() };
    for page in possible.visible(0) {
        if let Some(version) = page.versions.get(page.latest_kept(|_| false)) {
            content.pages.put(page.no, version.page.clone());
        }
    }
    content
}

/// The page boundaries between two sizes. If there are more than [`PAGE_ENDS_MAX`], those in the
/// middle are left out.
fn page_ends_between(from_bytes: u64, to_bytes: u64) -> impl Iterator<Item = u64> {
    let first = PageNo::holding(from_bytes);
    let end = PageNo::holding(to_bytes);
    let half = PAGE_ENDS_MAX as u64 / 2;
    let middle = (first.0.saturating_add(half)).min(end.0);
    let late = end.0.saturating_sub(half).max(middle);
    (first.0..middle)
        .chain(late..end.0)
        .map(|no| PageNo(no).end_bytes())
        .filter(move |end| *end < to_bytes)
}

/// Collects the versions of a page, event by event.
struct PageVersions {
    no: PageNo,
    /// The page without any pending write.
    base: Page,
    /// Whether the page may have survived without any pending write.
    is_base_possible: bool,
    /// The page after each write.
    history: Vec<(CallNo, Page)>,
    /// Among the shrinks that do not survive, the one that would have left the fewest bytes of this
    /// page. `None` if no such shrink affects the page.
    lost_shrink: Option<LostShrink>,
}

/// A shrink that does not survive. The range that it would have removed keeps its content from
/// before the shrink, regardless of later writes.
struct LostShrink {
    /// The page before the shrink.
    page: Page,
    /// How many bytes of the page the shrink would have left.
    left_bytes: usize,
}

/// The possible versions of every page that the file has or had.
///
/// `survives` says whether an event survives. It is called for each shrink, in the order of the
/// events. If `data_first` is set, it is also called for each allocation.
///
/// With `data_first`, pages reach the disk before the size that makes them visible, as in ext4. So
/// if a write added a page to the file, the page always has one of its written versions. The
/// exception is a page that lies within a surviving allocation: it may also have its base version.
fn possible_pages(
    file: &FileNode,
    mut survives: impl FnMut(&Event) -> bool,
    data_first: bool,
) -> Vec<PossiblePage> {
    let written = file.events.iter().filter_map(|event| match event.change {
        Change::Write { no, .. } => Some(no),
        Change::Size { .. } => None,
    });
    let mut numbers: Vec<PageNo> =
        file.durable.pages.iter().map(|(no, _)| no).chain(written).collect();
    numbers.sort_unstable();
    numbers.dedup();
    let durable = |no| PageVersions::new(no, file.durable.pages.get_or_zero(no));
    let mut pages: Vec<PageVersions> = numbers.into_iter().map(durable).collect();
    for event in &file.events {
        match &event.change {
            Change::Write { no, page, is_new } => {
                if let Ok(at) = pages.binary_search_by_key(no, |known| known.no) {
                    pages[at].write(event.call, page, data_first && *is_new);
                }
            }
            Change::Size { to_bytes, cause: Cause::Shrink, .. } => {
                let survives = survives(event);
                for page in pages.iter_mut().filter(|page| page.no.end_bytes() > *to_bytes) {
                    page.shrink(page.no.bytes_before(*to_bytes), survives);
                }
            }
            Change::Size { to_bytes, cause: Cause::Allocate, .. } if data_first => {
                if survives(event) {
                    let covered = pages.iter_mut().filter(|p| p.no.start_bytes() < *to_bytes);
                    covered.for_each(|page| page.is_base_possible = true);
                }
            }
            Change::Size { .. } => {}
        }
    }
    let possible = |page: PageVersions| {
        let has_base = page.is_base_possible || page.history.is_empty();
        PossiblePage::new(page.no, has_base.then_some(page.base), page.history)
    };
    pages.into_iter().map(possible).collect()
}

impl PageVersions {
    fn new(no: PageNo, base: Page) -> PageVersions {
        let history = Vec::new();
        PageVersions { no, base, is_base_possible: true, history, lost_shrink: None }
    }

    /// Adds a write. With `excludes_base`, the page's base version is no longer possible.
    fn write(&mut self, call: CallNo, page: &Page, excludes_base: bool) {
        let page = match &self.lost_shrink {
            Some(LostShrink { left_bytes: 0, .. }) => return,
            Some(lost) => joined(page, &lost.page, lost.left_bytes),
            None => page.clone(),
        };
        if excludes_base {
            self.is_base_possible = false;
        }
        self.history.push((call, page));
    }

    /// Applies a shrink that leaves `left_bytes` bytes of this page.
    fn shrink(&mut self, left_bytes: usize, survives: bool) {
        debug_assert!(left_bytes < PAGE_BYTES);
        if !survives {
            if self.lost_shrink.as_ref().is_none_or(|lost| left_bytes < lost.left_bytes) {
                let newest = self.history.last().map_or(&self.base, |(_, page)| page);
                self.lost_shrink = Some(LostShrink { page: newest.clone(), left_bytes });
            }
        } else if left_bytes == 0 {
            *self = PageVersions::new(self.no, zero_page());
        } else {
            self.base = masked(&self.base, left_bytes);
            for (_, page) in &mut self.history {
                *page = masked(page, left_bytes);
            }
        }
    }
}
