//! Writes a directory on which the server starts with everything that can be proven.

use std::path::Path;
use std::sync::Arc;

use crate::api::{Entries, Format, StoreError, StoreFile, io_error, leftover};
use crate::formats::dqlite::entries::{Flipped, by_segment, entries, mended_bytes};
use crate::formats::dqlite::format::{
    Checksum, METADATA_FILES, Metadata, SegmentName, VERSION, put_batch,
};
use crate::formats::dqlite::layout::{self, Layout, Spot};
use crate::formats::dqlite::read::DqliteStore;
use crate::formats::dqlite::segment::{End, read_file};
use crate::salvage::{Remnant, Salvage, Salvaged, StateOrigin};
use crate::target::{CHANGES_FOLDER, PartialTarget, Sealed, Target};
use raftlog_model::{Code, Finding, GroupId, IndexRange, LogIndex, LogState, Place};
use raftlog_vfs::{FileKind, Fs, OpenMode, VfsFile, have_same_bytes};

/// The server pads an open segment to whole blocks.
const BLOCK_BYTES: usize = 4096;
/// The size at which the server closes a segment.
const SEGMENT_BYTES: usize = 8 << 20;

pub struct DqliteSalvage {
    store: DqliteStore,
    spots: Vec<Spot>,
    /// All batches whose indexes are known, including those after a hole.
    readable: Vec<Spot>,
    /// The batches in open segments after the last damage, numbered from 1.
    unplaced: Vec<Spot>,
    metadata: Option<Metadata>,
    salvaged: Salvaged,
    mended: Vec<Place>,
    renewed: Vec<Finding>,
    left_out: Vec<Finding>,
}

impl DqliteSalvage {
    pub fn new(store: DqliteStore) -> Result<DqliteSalvage, StoreError> {
        let DqliteStore { dir, layout, diagnosis, fs, .. } = &store;
        let mut spots = layout.usable(dir.covered());
        let lacks_beginning = spots.is_empty() && dir.covered() == 0;
        if lacks_beginning {
            spots = first_sound_run(layout);
        }
        let reached = LogIndex(spots.last().map_or(dir.covered(), |spot| spot.last));
        let mut salvaged = Salvaged {
            missing: Vec::from_iter(
                reached.next().and_then(|it| IndexRange::new(it, LogIndex(layout.last))),
            ),
            open_end: layout.is_open_ended.then_some(Some(reached).filter(|it| it.0 > 0)),
            ..Salvaged::default()
        };
        // The name of a segment shows its entries, even if none of them can be read.
        let named = dir.closed.iter().filter_map(|it| it.range()).map(IndexRange::first).min();
        let named = if lacks_beginning { Some(LogIndex(1)) } else { named };
        let before = spots.first().and_then(|spot| LogIndex(spot.first).previous());
        salvaged.missing.splice(..0, named.zip(before).and_then(|(a, b)| IndexRange::new(a, b)));
        let flipped = |spot: &Spot| {
            let Checksum::Flipped(at, _) = spot.batch().checksum else { return None };
            let at = spot.batch().bytes.start + at;
            Some(spot.segment.place(&(at..at + 1)))
        };
        let mended: Vec<Place> = spots.iter().filter_map(flipped).collect();
        let is_mended = |place: &Place| {
            let bytes = place.offset_bytes..place.offset_bytes + place.len_bytes;
            mended.iter().any(|it| it.file == place.file && bytes.contains(&it.offset_bytes))
        };
        let is_other_file = |place: &Place| dir.others.iter().any(|it| **it == *place.file);
        let (mut renewed, mut left_out) = (Vec::new(), Vec::new());
        for fault in diagnosis.damage.iter().filter(|it| !it.place.as_ref().is_some_and(is_mended))
        {
            let fault = fault.clone().without_remedy();
            match fault.code {
                Code::MISSING_TERM | Code::IMPOSSIBLE_STATE => renewed.push(fault),
                Code::STRAY_FILES
                    if fault.place.as_ref().is_some_and(|it| is_taken(&spots, &it.file)) => {}
                Code::STRAY_FILES if fault.place.as_ref().is_some_and(is_other_file) => {}
                _ => salvaged.add_dropped(fault),
            }
        }
        salvaged.from_orphans = layout
            .aside
            .iter()
            .filter(|it| it.last <= reached.0)
            .map(|it| it.batch().entries)
            .sum();
        let others = dir.others.iter().filter(|it| !it.ends_with(CHANGES_FOLDER));
        for other in others.filter(|it| fs.metadata(it).is_ok_and(|it| it.kind == FileKind::Dir)) {
            left_out.push(leftover(other, 0, "a directory, which is not copied"));
        }
        let mut metadata = dir.metadata;
        if !renewed.is_empty() {
            metadata = Some(dir.best_metadata());
            // An only member cannot give its vote to two candidates.
            if dir.is_alone() != Some(true) {
                salvaged.state = StateOrigin::CommitBefore;
            }
        }
        if reached.0 == 0 && layout.last > 0 {
            salvaged.state = StateOrigin::Lost;
        }
        let (readable, unplaced) = (readable_spots(&store)?, unplaced_spots(&store)?);
        Ok(DqliteSalvage {
            store,
            spots,
            readable,
            unplaced,
            metadata,
            salvaged,
            mended,
            renewed,
            left_out,
        })
    }

    /// Writes everything except the segments. Returns the number of all files, and their size.
    fn finish(&self, mut writer: Writer<'_>) -> Result<(u64, u64), StoreError> {
        let (dir, fs) = (&self.store.dir, &self.store.fs);
        if let Some(metadata) = self.metadata {
            let [name, _] = METADATA_FILES;
            writer.write(name, &[&Metadata { counter: 1, ..metadata }.bytes()])?;
        }
        let snapshots =
            dir.snapshots.iter().filter(|it| it.sound().is_some()).flat_map(|it| &it.files);
        let others = dir
            .others
            .iter()
            .filter(|it| fs.metadata(it).is_ok_and(|it| it.kind == FileKind::File));
        let aside = dir
            .aside
            .iter()
            .map(|(_, it)| it)
            .filter(|it| it.is_used() && !is_taken(&self.spots, &it.path));
        for file in snapshots.chain(others).map(|it| it.as_path()).chain(aside.map(|it| &*it.path))
        {
            writer.copy(file)?;
        }
        Ok((writer.files, writer.bytes))
    }
}

/// The name of a closed segment has its last index, so the batches after a damaged header can be counted
/// from its end.
fn readable_spots(
    DqliteStore { dir, layout, fs, .. }: &DqliteStore,
) -> Result<Vec<Spot>, StoreError> {
    let mut spots = [layout.spots.as_slice(), &layout.aside].concat();
    for segment in dir.closed.iter().filter(|it| matches!(it.end, End::Garbage(1..))) {
        if let Some(range) = segment.range()
            && layout.overlapping.is_empty()
            && let Some(rest) = segment.after_damage(read_file(fs.as_ref(), &segment.path)?)
            && segment.entries() + rest.entries() < range.count()
        {
            let first = range.last().0 - rest.entries() + 1;
            layout::add(&mut spots, &Arc::new(rest), first);
        }
    }
    spots.sort_by_key(|spot| spot.first);
    Ok(spots)
}

fn unplaced_spots(
    DqliteStore { dir, layout, fs, .. }: &DqliteStore,
) -> Result<Vec<Spot>, StoreError> {
    let (mut segments, mut is_separated) = (Vec::new(), layout.lost_before_open.is_some());
    for segment in dir.open.iter().filter(|it| it.is_used()) {
        if matches!(segment.end, End::Cut | End::Garbage(_)) {
            let rest = segment.after_damage(read_file(fs.as_ref(), &segment.path)?);
            (segments, is_separated) = (Vec::from_iter(rest.map(Arc::new)), true);
        } else if is_separated {
            segments.push(Arc::clone(segment));
        }
    }
    let (mut spots, mut next) = (Vec::new(), 1);
    for segment in &segments {
        next = layout::add(&mut spots, segment, next);
    }
    // The entries must end where the log ends.
    if spots.last().is_some_and(|it| it.batch().checksum == Checksum::Wrong) {
        spots.clear();
    }
    Ok(spots)
}

/// No server starts on these entries alone, but they can still be read. Only a closed segment proves
/// its indexes.
fn first_sound_run(layout: &Layout) -> Vec<Spot> {
    let first = layout.spots.iter().find(|spot| spot.batch().checksum != Checksum::Wrong);
    let first = first.filter(|spot| spot.segment.range().is_some());
    first.map_or(Vec::new(), |spot| layout.usable(spot.first.saturating_sub(1)))
}

/// Whether every batch of the segment in `file` is among `spots`.
fn is_taken(spots: &[Spot], file: &Path) -> bool {
    by_segment(spots).any(|(first, spots)| {
        let entries: u64 = spots.iter().map(|spot| spot.batch().entries).sum();
        let segment = &first.segment;
        *segment.path == *file
            && segment.range().map_or(segment.entries(), IndexRange::count) == entries
    })
}

impl Salvage for DqliteSalvage {
    fn format(&self) -> Format {
        Format::Dqlite
    }

    fn files(&self) -> &[StoreFile] {
        &self.store.dir.files
    }

    fn mended(&self) -> &[Place] {
        &self.mended
    }

    fn renewed(&self) -> &[Finding] {
        &self.renewed
    }

    fn left_out(&self) -> &[Finding] {
        &self.left_out
    }

    fn groups(&self) -> Vec<GroupId> {
        vec![GroupId::Unnamed]
    }

    fn state(&self, _group: &GroupId) -> LogState {
        self.store.state_of(&self.spots, self.metadata)
    }

    fn salvaged(&self, _group: &GroupId) -> &Salvaged {
        &self.salvaged
    }

    fn entries(&self, _group: &GroupId) -> Result<Entries<'_>, StoreError> {
        Ok(entries(self.store.fs.as_ref(), &self.spots, IndexRange::ALL, Flipped::Mended))
    }

    fn is_copied(&self) -> bool {
        true
    }

    fn copy(&self, target: &Target) -> Result<Option<Sealed>, StoreError> {
        let (dir, fs) = (&self.store.dir, &self.store.fs);
        let partial = PartialTarget::directory(target.clone())?;
        let mut writer = Writer { fs, dir: partial.path(), files: 0, bytes: 0 };
        let mut open = 0;
        for (first, spots) in by_segment(&self.spots) {
            let (bytes, last) =
                (mended_bytes(fs.as_ref(), &first.segment)?, spots.last().unwrap_or(first));
            let batches =
                bytes.get(first.batch().bytes.start..last.batch().bytes.end).unwrap_or_default();
            // A name with indexes would claim more than an open segment proves.
            if first.segment.range().is_none() && (writer.files > 0 || dir.closed.is_empty()) {
                open += 1;
                let zeros =
                    vec![0; 2 * BLOCK_BYTES - (VERSION.len() + batches.len()) % BLOCK_BYTES];
                writer.write(&format!("open-{open}"), &[&VERSION, batches, &zeros])?;
            } else {
                writer
                    .write(&SegmentName::of_closed(first.first, last.last), &[&VERSION, batches])?;
            }
        }
        let (files, bytes) = self.finish(writer)?;
        partial.seal(files, bytes).map(Some)
    }

    fn remnant(&self, group: &GroupId) -> Result<Remnant, StoreError> {
        let mut remnant = Remnant::new(self.state(group), &self.salvaged);
        // The term and the vote have files of their own.
        if self.metadata.is_some() && self.renewed.is_empty() {
            remnant.salvaged.state = StateOrigin::Newest;
        }
        Ok(remnant)
    }

    fn readable_entries(&self, _group: &GroupId) -> Result<Entries<'_>, StoreError> {
        Ok(entries(self.store.fs.as_ref(), &self.readable, IndexRange::ALL, Flipped::Mended))
    }

    fn unplaced_entries(&self, _group: &GroupId) -> Entries<'_> {
        entries(self.store.fs.as_ref(), &self.unplaced, IndexRange::ALL, Flipped::Mended)
    }

    fn copy_with(
        &self,
        target: &Target,
        entries: Entries<'_>,
    ) -> Result<Option<Sealed>, StoreError> {
        let partial = PartialTarget::directory(target.clone())?;
        let mut writer = Writer { fs: &self.store.fs, dir: partial.path(), files: 0, bytes: 0 };
        let (mut entries, mut batches, mut first) = (entries.peekable(), Vec::new(), None);
        while let Some(located) = entries.next() {
            let entry = located?.entry;
            let unfit =
                || partial.refused(format!("entry {} is not in dqlite's form", entry.index));
            put_batch(&mut batches, &entry).ok_or_else(unfit)?;
            let begin = *first.get_or_insert(entry.index.0);
            if batches.len() >= SEGMENT_BYTES || entries.peek().is_none() {
                writer
                    .write(&SegmentName::of_closed(begin, entry.index.0), &[&VERSION, &batches])?;
                batches.clear();
                first = None;
            }
        }
        let (files, bytes) = self.finish(writer)?;
        partial.seal(files, bytes).map(Some)
    }
}

struct Writer<'w> {
    fs: &'w Arc<dyn Fs>,
    dir: &'w Path,
    files: u64,
    bytes: u64,
}

impl Writer<'_> {
    fn create(
        &mut self,
        name: &Path,
        fill: impl FnOnce(&dyn VfsFile) -> std::io::Result<()>,
    ) -> Result<(), StoreError> {
        let path = self.dir.join(name);
        let file = self.fs.open(&path, OpenMode::CreateNew).map_err(io_error("create", &path))?;
        let size = fill(file.as_ref()).and_then(|()| file.sync()).and_then(|()| file.size());
        (self.files, self.bytes) =
            (self.files + 1, self.bytes + size.map_err(io_error("write", &path))?);
        Ok(())
    }

    fn write(&mut self, name: &str, pieces: &[&[u8]]) -> Result<(), StoreError> {
        self.create(name.as_ref(), |file| file.write_pieces_at(0, pieces))
    }

    /// Copies a file as it is, and compares the copy.
    fn copy(&mut self, path: &Path) -> Result<(), StoreError> {
        let source = self.fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
        self.create(path.file_name().unwrap_or_default().as_ref(), |file| {
            let (mut block, mut at) = (vec![0; 1 << 20], 0);
            while let read @ 1.. = source.read_at(at, &mut block)? {
                file.write_at(at, block.get(..read).unwrap_or_default())?;
                at += read as u64;
            }
            match have_same_bytes(source.as_ref(), file)? {
                true => Ok(()),
                false => Err(std::io::Error::other("the copy differs from its source")),
            }
        })
    }
}
