//! Replaces damaged bytes with those of an earlier copy of the same files.
//!
//! In a log that mixes entries and state, a lost record may have been a vote, a key or a whole group, and
//! no entry from a base rules that out. But each record's checksum there depends on the records before
//! it. So the node's next intact record proves that the replacement is exactly what the node wrote.

use std::io;
use std::path::Path;
use std::sync::Arc;

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{Code, IndexRange, Place};
use raftlog_store::salvage::{Salvage, StateOrigin};
use raftlog_store::{DamagedStore, OpenOptions, StoreError};
use raftlog_vfs::overlay::Overlay;
use raftlog_vfs::{Fs, OpenMode, read_exact_at};

use crate::node::watching;
use crate::repair::bases::{BaseUse, Bases, OpenBase};
use crate::repair::{Error, Job};

/// The replacements are kept in memory. With more damage, only entries are taken from the bases.
const RESTORED_BYTES_MAX: u64 = 16 << 20;
const BLOCK_BYTES: u64 = 4096;
/// The first round may bring back a FastLog's list of removed segments, and only that list shows which
/// other segments are missing.
const ROUNDS: usize = 2;

/// A log as it was before the damage.
pub(super) struct Restored {
    /// Shows the node with the replaced bytes.
    pub fs: Arc<dyn Fs>,
    pub store: DamagedStore,
    pub uses: Vec<BaseUse>,
}

impl Restored {
    /// `None` unless one base undoes all damage in the node at `path`.
    pub fn of(
        job: &Job<'_>,
        path: &Path,
        bases: &Bases,
        observer: &mut dyn Observer,
    ) -> Result<Option<Restored>, Error> {
        let format = job.salvage.format();
        let options = OpenOptions { format: Some(format), ..OpenOptions::default() };
        for (at, base) in bases.opened().filter(|(_, base)| base.source().format() == format) {
            // The overlay keeps all writes in memory, so the node's files do not change.
            let fs: Arc<dyn Fs> = Arc::new(Overlay::new(Arc::clone(job.fs)));
            let mut damage = job.salvage.enclosed_damage();
            let mut replaced = Vec::new();
            let mut restored_bytes = 0;
            let mut held_bytes = 0;
            for _ in 0..ROUNDS {
                // A base that cannot be read, or that changes no byte, is of no use.
                let Ok(bytes @ 1..) = replace(fs.as_ref(), &mut damage, base, &mut held_bytes)
                else {
                    break;
                };
                restored_bytes += bytes;
                replaced.append(&mut damage);
                let opened = watching(observer, |watch| {
                    DamagedStore::open(&fs, job.clock, path, &options, watch)
                });
                let store = match opened {
                    Err(error) if matches!(error.other(), Some(StoreError::Stopped)) => {
                        return Err(Error::Cancelled);
                    }
                    Err(_) => break,
                    Ok(store) => store,
                };
                if !is_intact(store.salvage.as_ref(), job.salvage) {
                    // The next round replaces only missing files. Any other damage may be an intact
                    // frame of the node that refutes the base.
                    damage = store.salvage.enclosed_damage();
                    damage.retain(|place| fs.metadata(&place.file).is_err());
                    continue;
                }
                let mut uses = bases.uses();
                if let Some(used) = uses.get_mut(at) {
                    used.restored_bytes = restored_bytes;
                    used.unused = None;
                    list_entries(store.salvage.as_ref(), &replaced, used, observer)?;
                }
                return Ok(Some(Restored { fs, store, uses }));
            }
        }
        Ok(None)
    }
}

/// A length of 0 stands for the rest of the file.
fn end_of(place: &Place) -> u64 {
    if place.len_bytes == 0 { u64::MAX } else { place.offset_bytes.saturating_add(place.len_bytes) }
}

/// Copies the bytes at the places of the `damage` from `base` into `overlay`. Returns how many have changed.
/// `held_bytes` counts the memory that the overlay takes.
fn replace(
    overlay: &dyn Fs,
    damage: &mut [Place],
    base: &OpenBase,
    held_bytes: &mut u64,
) -> io::Result<u64> {
    let mut changed_bytes = 0;
    for place in damage {
        let name = place.file.file_name().unwrap_or_default();
        let from = match base.fs.open(&base.store.join(name), OpenMode::Read) {
            // Damage to the list of removed segments makes a purged segment seem to be missing.
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            opened => opened?,
        };
        let to = overlay.open(&place.file, OpenMode::ReadWrite);
        let to = to.or_else(|_| overlay.open(&place.file, OpenMode::CreateNew))?;
        // Damage that reaches the end of a file may have truncated it.
        if end_of(place) >= to.size()? {
            place.len_bytes = 0;
        }
        let mut offset = place.offset_bytes;
        let end = end_of(place).min(from.size()?);
        if to.size()? < end {
            to.set_size(end)?;
        }
        while offset < end {
            let len = (end - offset).min(BLOCK_BYTES);
            let mut new = vec![0; usize::try_from(len).unwrap_or_default()];
            let mut old = new.clone();
            read_exact_at(from.as_ref(), offset, &mut new)?;
            read_exact_at(to.as_ref(), offset, &mut old)?;
            if new != old {
                to.write_at(offset, &new)?;
                changed_bytes +=
                    new.iter().zip(&old).filter(|(new, old)| new != old).count() as u64;
                *held_bytes += BLOCK_BYTES;
            }
            if *held_bytes > RESTORED_BYTES_MAX {
                return Err(io::ErrorKind::OutOfMemory.into());
            }
            offset += len;
        }
    }
    Ok(changed_bytes)
}

/// Whether `restored` has no fault, except for a torn write that `damaged` has too.
fn is_intact(restored: &dyn Salvage, damaged: &dyn Salvage) -> bool {
    let groups = damaged.groups();
    let faults = groups.iter().flat_map(|group| &damaged.salvaged(group).dropped);
    let torn = Vec::from_iter(faults.filter(|fault| fault.code == Code::TORN_WRITE));
    let are_groups_intact = restored.groups().iter().all(|group| {
        let salvaged = restored.salvaged(group);
        let has_only_known_tears = salvaged.dropped.iter().all(|fault| {
            fault.code == Code::TORN_WRITE && torn.iter().any(|known| known.place == fault.place)
        });
        salvaged.state == StateOrigin::Newest
            && salvaged.missing.is_empty()
            && salvaged.open_end.is_none()
            && has_only_known_tears
    });
    // A further correction would make a record fit that the node has not written.
    are_groups_intact && restored.mended().iter().all(|place| damaged.mended().contains(place))
}

/// Reports the entries that begin in the replaced `damage` as taken from the base.
fn list_entries(
    restored: &dyn Salvage,
    damage: &[Place],
    used: &mut BaseUse,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let was_damaged = |place: &Place| {
        damage.iter().any(|damaged| {
            (damaged.offset_bytes..end_of(damaged)).contains(&place.offset_bytes)
                && damaged.file == place.file
        })
    };
    let mut meter = Meter::start(Phase::Reading, None, None, observer)?;
    for group in restored.groups() {
        for located in restored.entries(&group)? {
            let located = located?;
            meter.entry(located.entry.payload_bytes().len() as u64, observer)?;
            if located.place.as_ref().is_some_and(was_damaged) {
                used.take(&group, IndexRange::single(located.entry.index));
            }
        }
    }
    Ok(meter.finish(observer)?)
}
