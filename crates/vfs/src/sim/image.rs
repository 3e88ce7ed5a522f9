//! The images of a disk: the states in which a power cut may leave it.
//!
//! If few images are possible, all of them are *listed* (enumerated). Otherwise some are *sampled*
//! at random. An image consists of a *layout* and the content of each file. The layout is the set
//! of file and directory names that survived. A page's *versions* are its contents before and after
//! each unsynced write. A *torn* page is a mixture of two versions.

use std::collections::{HashMap, HashSet};
use std::path::Path;
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_128;

use super::crash_contents::{PossibleContents, PossiblePage, Surviving, digest_at};
use super::disk::{CallNo, ChangeNo, Disk, Ino, NameEvent, Node};
use super::file::{Event, FileNode};
use super::names::{KeptNames, Tree, TreeFile};
use super::page::{Content, Page};
use super::profile::{Profile, Torn};
use super::random::{Dice, Seed};
use super::sample::{Draw, plan_draws, torn_page};

/// An image number. For a given disk and [`ImageSampling`], it always identifies the same image.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ImageNo(pub u64);

/// Which of the possible images are tried, and how many.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ImageSampling {
    /// How finely pages are torn. Only sampled images have torn pages.
    pub torn: Torn,
    /// If all images are listed, this many images with torn pages are sampled as well.
    pub torn_more: u64,
    /// The seed for sampling.
    pub seed: Seed,
    /// If at most this many images are possible, all of them are tried.
    pub exhaustive_max: u64,
    /// If more images are possible, this many are sampled.
    pub samples: u64,
    /// Power-safe overwrite: whether a write interrupted by a power cut leaves the bytes outside
    /// its range intact, even those in the same sector.
    pub psow: bool,
}

impl Default for ImageSampling {
    fn default() -> ImageSampling {
        ImageSampling {
            torn: Torn::default(),
            torn_more: 0,
            seed: Seed(0),
            exhaustive_max: 4096,
            samples: 512,
            psow: true,
        }
    }
}

/// The images to try for one disk. Listed images come first, followed by sampled images.
pub struct Images {
    disk: Disk,
    sampling: ImageSampling,
    /// Every possible layout if all images are listed, otherwise none.
    layouts: Vec<Arc<Layout>>,
    /// How many images are listed.
    listed: u64,
    /// How each sampled image is drawn.
    draws: Vec<Draw>,
    len: u64,
    /// A cache of the layouts of sampled images.
    known_layouts: HashMap<(KeptNames, ChangeNo), Arc<Layout>>,
    /// A cache of the possible contents, by file and [`PossibleContents::key`].
    known_contents: HashMap<(Ino, usize), Arc<PossibleContents>>,
}

/// A set of names that may survive, and the possible contents of their files.
struct Layout {
    kept: KeptNames,
    tree: Tree,
    files: Vec<Arc<PossibleContents>>,
    /// Number of the first listed image with these names.
    first: u64,
    /// How many images have these names.
    count: u64,
}

/// A compact description of an image. [`Images::build`] turns it into a disk.
#[derive(Clone, Default)]
pub struct Choice {
    /// `None` until an image is chosen.
    layout: Option<Arc<Layout>>,
    files: Vec<ChosenFile>,
}

#[derive(Clone)]
struct ChosenFile {
    /// Index of the file's size in [`PossibleContents::sizes`].
    size: usize,
    /// For each page that is visible at this size: the index of its version and, if the page is
    /// torn, its torn content.
    pages: Vec<(usize, Option<Page>)>,
}

impl Choice {
    /// Each file with its possible contents and its chosen content.
    fn files(&self) -> impl Iterator<Item = (&TreeFile, &PossibleContents, &ChosenFile)> {
        let layouts = self.layout.iter();
        let files = layouts.flat_map(|layout| layout.tree.files.iter().zip(&layout.files));
        files.zip(&self.files).map(|((file, possible), chosen)| (file, &**possible, chosen))
    }
}

impl ChosenFile {
    fn size_bytes(&self, possible: &PossibleContents) -> u64 {
        possible.sizes[self.size].size_bytes
    }

    fn content(&self, possible: &PossibleContents) -> Arc<Content> {
        let build = || {
            let size_bytes = self.size_bytes(possible);
            let mut content = Content { size_bytes, ..Content::default() };
            for (page, version, torn) in self.pages(possible) {
                let chosen_page = torn.unwrap_or(&page.versions[version].page);
                content.pages.put(page.no, Arc::clone(chosen_page));
            }
            Arc::new(content)
        };
        if possible.count == 1 && self.pages.iter().all(|(_, torn)| torn.is_none()) {
            Arc::clone(possible.certain.get_or_init(build))
        } else {
            build()
        }
    }

    /// The visible pages, each with its chosen version and, if it is torn, its torn content.
    fn pages<'a>(
        &'a self,
        possible: &'a PossibleContents,
    ) -> impl Iterator<Item = (&'a PossiblePage, usize, Option<&'a Page>)> {
        let pages = possible.visible(self.size).zip(&self.pages);
        pages.map(|(page, (version, torn))| (page, *version, torn.as_ref()))
    }
}

/// A state in which a power cut may leave a disk.
#[derive(Clone)]
pub struct Image {
    /// The image number.
    pub no: ImageNo,
    /// A digest of all names and contents. Equal images have equal digests.
    pub digest: u128,
    /// The disk, on which everything is durable.
    pub disk: Disk,
}

/// The outcome of one pending change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// A name change: a file or directory was created, removed or renamed.
    Name {
        /// The call that made it.
        call: CallNo,
        /// Whether it survived.
        kept: bool,
    },
    /// The size chosen for a file that has several possible sizes.
    Size {
        /// The file.
        path: Arc<Path>,
        /// The chosen size.
        size_bytes: u64,
    },
    /// The version chosen for a page that has several possible versions.
    Page {
        /// The file.
        path: Arc<Path>,
        /// Zero-based page number.
        page: u64,
        /// The version that survived; 0 is the oldest.
        version: usize,
        /// How many versions there are.
        versions: usize,
        /// Whether the page is a mixture of this version and another.
        torn: bool,
    },
}

impl Disk {
    /// The states in which a power cut may leave this disk.
    pub fn images(&self, sampling: ImageSampling) -> Images {
        Images::new(self.clone(), sampling)
    }
}

impl Images {
    fn new(disk: Disk, sampling: ImageSampling) -> Images {
        let mut images = Images {
            disk,
            sampling,
            layouts: Vec::new(),
            listed: 0,
            draws: Vec::new(),
            len: 0,
            known_layouts: HashMap::new(),
            known_contents: HashMap::new(),
        };
        if images.try_list() {
            images.listed = images.len;
            // If there is only one image, nothing is pending that could be torn.
            let can_tear = sampling.torn != Torn::No && images.len > 1;
            let torn_images = if can_tear { sampling.torn_more } else { 0 };
            images.draws = (0..torn_images).map(|_| Draw::Torn).collect();
        } else {
            images.layouts.clear();
            let pending = images.pending(|_| true).into_iter();
            let mut calls: Vec<CallNo> = pending.map(|(call, _)| call).collect();
            calls.dedup();
            images.draws = plan_draws(&calls, sampling);
        }
        images.len = images.listed + images.draws.len() as u64;
        images
    }

    /// How many images are tried. Some may be equal.
    pub fn len(&self) -> u64 {
        self.len
    }

    /// Always false: at least one image is tried.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Whether all images without torn pages are tried.
    pub fn is_exhaustive(&self) -> bool {
        self.listed > 0
    }

    /// Chooses image `no`, which must be below [`Images::len`].
    pub fn choose(&mut self, no: ImageNo, choice: &mut Choice) {
        *choice = match no.0.checked_sub(self.listed) {
            Some(sample) => {
                let dice = Dice::new(self.sampling.seed.part(no.0));
                self.choose_sampled(self.draws[sample as usize], dice)
            }
            None => self.choose_listed(no.0),
        };
    }

    /// Decodes the image number `no`, a mixed-radix number, into a layout, a size for each file,
    /// and a version for each page.
    fn choose_listed(&self, no: u64) -> Choice {
        let next_layout = self.layouts.partition_point(|layout| layout.first <= no);
        let layout = &self.layouts[next_layout - 1];
        let mut rest = no - layout.first;
        let choose = |possible: &Arc<PossibleContents>| {
            let (size, mut number) = possible.locate(rest % possible.count);
            rest /= possible.count;
            let version = |page: &PossiblePage| {
                let versions = page.versions.len() as u64;
                let version = number % versions;
                number /= versions;
                (version as usize, None)
            };
            ChosenFile { size, pages: possible.visible(size).map(version).collect() }
        };
        let files = layout.files.iter().map(choose).collect();
        Choice { layout: Some(Arc::clone(layout)), files }
    }

    fn choose_sampled(&mut self, draw: Draw, mut dice: Dice) -> Choice {
        let layout = self.draw_layout(draw, &mut dice);
        let choose = |possible: &Arc<PossibleContents>| {
            let size = draw.choose_size(possible, &mut dice);
            let version = |page: &PossiblePage| {
                let version = draw.choose_version(page, &mut dice);
                (version, torn_page(page, version, draw, self.sampling, &mut dice))
            };
            ChosenFile { size, pages: possible.visible(size).map(version).collect() }
        };
        let files = layout.files.iter().map(choose).collect();
        Choice { layout: Some(layout), files }
    }

    /// Chooses the names that survive.
    fn draw_layout(&mut self, draw: Draw, dice: &mut Dice) -> Arc<Layout> {
        if self.disk.profile == Profile::StrictPosix {
            let keep = |event: &NameEvent| draw.keeps(event.call, dice);
            let kept = KeptNames::choose(&self.disk.name_events, keep);
            return self.cached_layout(kept, Surviving::ALL);
        }
        let surviving = draw.surviving(&self.journal(), dice);
        self.cached_layout(self.names_in(surviving), surviving)
    }

    /// A digest of all names and contents of a chosen image.
    pub fn digest(&self, choice: &Choice) -> u128 {
        let mut digest = choice.layout.as_ref().map_or(0, |layout| layout.tree.dirs_digest);
        for (file, possible, chosen) in choice.files() {
            let digests = chosen.pages(possible).map(|(page, version, torn)| {
                torn.map_or(page.versions[version].digest, |torn| digest_at(page.no, torn))
            });
            let sum = digests.fold(0, u128::wrapping_add);
            let mut bytes = [0; 40];
            bytes[..16].copy_from_slice(&sum.to_le_bytes());
            bytes[16..24].copy_from_slice(&chosen.size_bytes(possible).to_le_bytes());
            bytes[24..].copy_from_slice(&file.path_digest.to_le_bytes());
            digest = digest.wrapping_add(xxh3_128(&bytes));
        }
        digest
    }

    /// Builds a chosen image as a disk. Everything on it is durable, and call numbers restart at 0.
    pub fn build(&self, choice: &Choice) -> Disk {
        let mut disk = Disk::new(self.disk.profile);
        let Some(layout) = &choice.layout else { return disk };
        disk.nodes = vec![None; self.disk.nodes.len()];
        for (ino, node) in &layout.tree.dirs {
            disk.nodes[ino.0] = Some(Arc::clone(node));
        }
        for (file, possible, chosen) in choice.files() {
            if let Ok(before) = self.disk.file(file.ino) {
                let synced = FileNode::synced(chosen.content(possible), before.attributes);
                disk.nodes[file.ino.0] = Some(Arc::new(Node::File(synced)));
            }
        }
        disk
    }

    /// The decisions behind a chosen image: which name changes survived, and which file size or
    /// page version was chosen wherever several were possible.
    pub fn decisions(&self, choice: &Choice) -> Vec<Decision> {
        let Some(layout) = &choice.layout else { return Vec::new() };
        let names = self.disk.name_events.iter().zip(layout.kept.flags());
        let mut decisions: Vec<Decision> =
            names.map(|(event, kept)| Decision::Name { call: event.call, kept: *kept }).collect();
        for (file, possible, chosen) in choice.files() {
            if possible.sizes.len() > 1 {
                let path = Arc::clone(&file.path);
                decisions.push(Decision::Size { path, size_bytes: chosen.size_bytes(possible) });
            }
            let varied = chosen.pages(possible).filter(|(page, ..)| page.versions.len() > 1);
            decisions.extend(varied.map(|(page, version, torn)| Decision::Page {
                path: Arc::clone(&file.path),
                page: page.no.0,
                version,
                versions: page.versions.len(),
                torn: torn.is_some(),
            }));
        }
        decisions
    }

    /// All images that are tried, without duplicates.
    pub fn distinct(mut self) -> impl Iterator<Item = Image> {
        let mut seen = HashSet::new();
        let mut choice = Choice::default();
        (0..self.len).filter_map(move |no| {
            self.choose(ImageNo(no), &mut choice);
            let digest = self.digest(&choice);
            let is_new = seen.insert(digest);
            is_new.then(|| Image { no: ImageNo(no), digest, disk: self.build(&choice) })
        })
    }

    /// Lists every possible layout, and counts the images. Returns false if there are too many.
    fn try_list(&mut self) -> bool {
        let limit = self.sampling.exhaustive_max;
        let survivors: Vec<(KeptNames, Surviving)> = match self.disk.profile {
            Profile::StrictPosix => match KeptNames::all(&self.disk.name_events, limit) {
                Some(all) => all.into_iter().map(|kept| (kept, Surviving::ALL)).collect(),
                None => return false,
            },
            Profile::Kill => vec![(self.names_in(Surviving::ALL), Surviving::ALL)],
            Profile::Drop => vec![(self.names_in(Surviving::NOTHING), Surviving::NOTHING)],
            Profile::Ext4Ordered | Profile::Xfs | Profile::NoReorder => {
                let journal = self.journal();
                let parts = journal.iter().map(|(_, change)| Surviving::through(*change));
                let parts = std::iter::once(Surviving::NOTHING).chain(parts);
                parts.map(|surviving| (self.names_in(surviving), surviving)).collect()
            }
        };
        let mut seen = HashSet::new();
        for (kept, surviving) in survivors {
            let layout = self.new_layout(kept, surviving, self.len);
            // If a directory did not survive, the changes inside it make no difference. So
            // different sets of kept names can give the same layout, which is listed only once.
            if self.disk.profile == Profile::StrictPosix
                && !seen.insert(layout.tree.paths_and_inodes_digest)
            {
                continue;
            }
            self.len = self.len.saturating_add(layout.count);
            if self.len > limit {
                return false;
            }
            self.layouts.push(Arc::new(layout));
        }
        true
    }

    /// The name changes among the `surviving` changes.
    fn names_in(&self, surviving: Surviving) -> KeptNames {
        KeptNames::before(&self.disk.name_events, surviving.end())
    }

    /// Those pending changes that reach the disk in the order in which they were made. If one of
    /// them survives a power cut, all earlier ones survive too.
    fn journal(&self) -> Vec<(CallNo, ChangeNo)> {
        let in_order = self.disk.profile == Profile::NoReorder;
        self.pending(|event| in_order || event.waits_for_journal())
    }

    /// All pending name changes, plus the file changes that `is_wanted` accepts, oldest first.
    fn pending(&self, is_wanted: impl Fn(&Event) -> bool) -> Vec<(CallNo, ChangeNo)> {
        let names = self.disk.name_events.iter().map(|event| (event.call, event.change_no));
        let events = self.disk.files().flat_map(|(_, file)| &file.events);
        let events =
            events.filter(|event| is_wanted(event)).map(|event| (event.call, event.change_no));
        let mut pending: Vec<(CallNo, ChangeNo)> = names.chain(events).collect();
        pending.sort_unstable();
        pending.dedup();
        pending
    }

    fn cached_layout(&mut self, kept: KeptNames, surviving: Surviving) -> Arc<Layout> {
        let key = (kept, surviving.end());
        if let Some(layout) = self.known_layouts.get(&key) {
            return Arc::clone(layout);
        }
        // `first` is only used to look up listed images.
        let first = 0;
        let layout = Arc::new(self.new_layout(key.0.clone(), surviving, first));
        self.known_layouts.insert(key, Arc::clone(&layout));
        layout
    }

    fn new_layout(&mut self, kept: KeptNames, surviving: Surviving, first: u64) -> Layout {
        let tree = Tree::of(&self.disk, &kept);
        let files: Vec<Arc<PossibleContents>> = tree
            .files
            .iter()
            .filter_map(|file| self.possible_contents(file.ino, surviving))
            .collect();
        let count = files.iter().map(|possible| possible.count).fold(1, u64::saturating_mul);
        Layout { kept, tree, files, first, count }
    }

    fn possible_contents(
        &mut self,
        ino: Ino,
        surviving: Surviving,
    ) -> Option<Arc<PossibleContents>> {
        let file = self.disk.file(ino).ok()?;
        let profile = self.disk.profile;
        let key = (ino, PossibleContents::key(file, profile, surviving));
        let possible = self
            .known_contents
            .entry(key)
            .or_insert_with(|| Arc::new(PossibleContents::of(file, profile, surviving)));
        Some(Arc::clone(possible))
    }
}
