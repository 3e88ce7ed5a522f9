//! The simulated disk: an in-memory file system that can enumerate its possible states after a
//! power cut.
//!
//! Files consist of pages of 4096 bytes. Changes to pages, sizes and names are pending until a sync
//! makes them durable. [`SimFs::disk`] copies the disk at any moment, which is cheap because copies
//! share pages.
//!
//! An *image* is a state in which a power cut may leave the disk. [`Disk::images`] lists all
//! images, or samples them if there are many. The disk's [`Profile`] determines which pending
//! changes may survive. Each image is itself a disk, which [`SimFs::on`] opens for recovery.
//!
//! ```
//! use std::path::Path;
//! use raftlog_vfs::sim::{ImageSampling, Profile, SimFs};
//! use raftlog_vfs::{OpenMode, Vfs};
//!
//! let fs = SimFs::new(Profile::StrictPosix);
//! fs.open(Path::new("/a"), OpenMode::CreateNew)?.write_at(0, b"hello")?;
//! let images = fs.disk().images(ImageSampling::default());
//! assert!(images.is_exhaustive());
//! let survivors = images.distinct().filter(|image| {
//!     SimFs::on(image.disk.clone()).open(Path::new("/a"), OpenMode::Read).is_ok()
//! });
//! // If the name survives, the file is empty, holds five zeros, or holds "hello".
//! assert_eq!(survivors.count(), 3);
//! # Ok::<(), std::io::Error>(())
//! ```
//!
//! # Details that `docs/crash-model.md` leaves out
//!
//! - strict-posix: after a power cut, a file may have its last durable size, or any size that it
//!   had at the end of a later call. If it has the size from a call that came after a shrink
//!   (truncation), that shrink has survived too. A write that extends the file by several pages
//!   adds only its final size to the possible sizes.
//! - If a shrink (truncation) does not survive, the truncated range keeps its content from just
//!   before the shrink, regardless of later writes. The rest of the file may have any version.
//! - ext4-ordered: if a write added a page to the file, the page always holds data that was written
//!   to it. The exception is a page whose space was also allocated in advance: if that allocation
//!   survives in the file system's journal, the page may hold zeros. A file may end at a page
//!   boundary, or at any size that it had after a call. If only page boundaries were allowed, an
//!   image could be possible at one moment and impossible after the next write.
//! - After a failed `sync_dir`, the names in the directory are still pending.
//! - After a failed file sync, the file's size changes are still pending.

mod clock;
mod crash_contents;
mod disk;
mod fault;
mod file;
mod fs;
mod image;
mod names;
mod page;
mod profile;
mod random;
mod sample;
mod trace;

#[cfg(test)]
mod tests;

pub use clock::SimClock;
pub use disk::{CallNo, Disk};
pub use fault::{Damage, Fault, FaultPlan, ReadNo, Refusal};
pub use fs::SimFs;
pub use image::{Choice, Decision, Image, ImageNo, ImageSampling, Images};
pub use profile::{Profile, Torn};
pub use random::{Dice, Seed};
pub use trace::{Moment, Operation, TracedCall};
