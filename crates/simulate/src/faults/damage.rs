//! Lists the damage that the simulator tries on the files of a closed FastLog: flipped bits, zeroed
//! sectors and pages, misdirected and lost writes, swapped payloads, and short or missing files.

use std::fmt;
use std::path::{Path, PathBuf};

use crate::engine::{self, read_file};
use crate::faults::FaultKind;
use crate::oracle::Change;
use crate::recording::Record;
use crate::workload::Step;
use raftlog_fastlog::format::{LogUid, SegmentNo, Sequence, SyncSlot};
use raftlog_model::{Entry, GroupId, LogIndex, Term};
use raftlog_vfs::sim::{Damage, Disk, SimFs};
use raftlog_vfs::{Fs, Vfs};

const PAGE_BYTES: usize = 4096;
/// Distance in bytes between the bit flips that are tried, one at a time, in a file.
const BYTE_STRIDE: usize = 211;
/// How many earlier moments of the run supply the stale page contents for lost writes.
const EARLIER_MOMENTS: usize = 6;

/// Damage to a file.
#[derive(Clone, Debug)]
pub struct FileDamage {
    /// The name of this kind of damage.
    pub name: &'static str,
    /// The file.
    pub path: PathBuf,
    /// What is damaged, and where in the file.
    pub kind: Damage,
}

impl fmt::Display for FileDamage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let file = self.path.file_name().unwrap_or_default().to_string_lossy();
        write!(f, "{} in {file}", self.name)?;
        match &self.kind {
            Damage::FlippedBit { offset_bytes, bit } => write!(f, ", byte {offset_bytes}.{bit}"),
            Damage::ZeroedSector { sector } => write!(f, ", sector {sector}"),
            Damage::ZeroedPage { page } | Damage::ForeignPage { page, .. } => {
                write!(f, ", page {page}")
            }
            Damage::Shortened { size_bytes } => write!(f, ", truncated to {size_bytes}"),
            Damage::Missing => Ok(()),
        }
    }
}

/// Lists all damage of this kind to try on the log on `disk`.
/// [`DeviceFault::number`](super::DeviceFault::number) is an index into this list.
pub fn list_damage(kind: FaultKind, disk: &Disk, record: &Record) -> Vec<FileDamage> {
    let fs = SimFs::on(disk.clone());
    let files = fs.list(engine::dir()).unwrap_or_default().into_iter();
    let damages = files.flat_map(|path| {
        let damages = match kind {
            FaultKind::ReadEio => Vec::new(),
            FaultKind::Block => swapped_blocks(&fs, &path),
            _ => [corrupted_parts(&fs, &path), foreign_pages(&fs, &path, record)].concat(),
        };
        damages.into_iter().map(move |(name, kind)| FileDamage { name, path: path.clone(), kind })
    });
    damages.collect()
}

/// Flipped bits, zeroed sectors and pages, truncations, and the loss of the whole file.
fn corrupted_parts(fs: &SimFs, path: &Path) -> Vec<(&'static str, Damage)> {
    let size = fs.metadata(path).map_or(0, |found| found.size_bytes);
    let mut damages = Vec::new();
    for offset_bytes in (0..size).step_by(BYTE_STRIDE) {
        let bit = u8::try_from(offset_bytes % 8).unwrap_or_default();
        damages.push(("flipped bit", Damage::FlippedBit { offset_bytes, bit }));
    }
    damages
        .extend((0..size / 512).map(|sector| ("zeroed sector", Damage::ZeroedSector { sector })));
    damages.extend(
        (0..size / PAGE_BYTES as u64).map(|page| ("zeroed page", Damage::ZeroedPage { page })),
    );
    for size_bytes in (0..size).step_by(16 * BYTE_STRIDE + 1) {
        damages.push(("short file", Damage::Shortened { size_bytes }));
    }
    damages.push(("missing file", Damage::Missing));
    damages
}

/// Misdirected and lost writes: pages that hold the content of the next page, or their own earlier
/// content.
fn foreign_pages(fs: &SimFs, path: &Path, record: &Record) -> Vec<(&'static str, Damage)> {
    let now = pages(fs, path);
    let mut damages = Vec::new();
    let mut add = |name, page: usize, bytes: &[u8]| {
        if now.get(page).is_some_and(|now| now != bytes) {
            damages.push((name, Damage::ForeignPage { page: page as u64, bytes: bytes.to_vec() }));
        }
    };
    for page in 0..now.len() {
        add("foreign page", page, &now[(page + 1) % now.len()]);
    }
    let step = (record.points.len() / EARLIER_MOMENTS).max(1);
    for point in record.points.iter().step_by(step) {
        let earlier = pages(&SimFs::on(point.disk.clone()), path);
        for (page, bytes) in earlier.iter().enumerate() {
            add("lost write", page, bytes);
        }
    }
    damages
}

/// The pages of a file, the last one zero-padded; empty if there is no such file.
fn pages(fs: &SimFs, path: &Path) -> Vec<Vec<u8>> {
    let mut bytes = read_file(fs, path).unwrap_or_default();
    bytes.resize(bytes.len().next_multiple_of(PAGE_BYTES), 0);
    bytes.chunks(PAGE_BYTES).map(<[u8]>::to_vec).collect()
}

/// Payloads for testing a weakness of CRCs. If some data contains a block that ends with its own
/// CRC, swapping this block for another such block does not change the CRC of the data. FastLog
/// masks its checksums to avoid this. The payloads are FastLog's own sync slots, which end with a
/// checksum. They are a realistic example, because an entry may hold a copy of a log.
fn sync_slots() -> impl Iterator<Item = Vec<u8>> {
    (1..=8).map(|number| {
        let uid = LogUid(*b"simulated crash.");
        let sync_point = Sequence(7 * number);
        let slot = SyncSlot { uid, number: SegmentNo(1), counter: number, sync_point };
        slot.encode().to_vec()
    })
}

/// The steps of a run in which each entry holds one of the [`sync_slots`].
pub fn steps_with_sync_slot_payloads() -> Vec<Step> {
    let id = GroupId::named("copies");
    let submit = |change| Step::Submit(vec![vec![(id.clone(), change)]]);
    let mut steps = vec![submit(Change::Create)];
    for (index, block) in (1..).zip(sync_slots()) {
        let entry = Entry::command(LogIndex(index), Term(1), &block);
        steps.push(submit(Change::Append(vec![entry])));
    }
    steps
}

/// Damage that replaces one entry's payload with another's. The payloads are the [`sync_slots`].
fn swapped_blocks(fs: &SimFs, path: &Path) -> Vec<(&'static str, Damage)> {
    let blocks: Vec<Vec<u8>> = sync_slots().collect();
    let mut damages = Vec::new();
    for (page, bytes) in (0..).zip(pages(fs, path)) {
        for (number, block) in blocks.iter().enumerate() {
            if let Some(offset) = bytes.windows(block.len()).position(|part| part == block) {
                let mut bytes = bytes.clone();
                // Blocks are swapped in pairs: 0 with 1, 2 with 3, and so on.
                bytes[offset..offset + block.len()].copy_from_slice(&blocks[number ^ 1]);
                damages.push(("foreign block", Damage::ForeignPage { page, bytes }));
            }
        }
    }
    damages
}
