//! What all formats have in common: the traits for reading, their errors, options and results.

pub(crate) mod batch;
mod check;
mod entries;
mod error;
pub mod follow;
mod format;
#[cfg(feature = "tool")]
pub mod not_understood;
mod opening;
mod options;
mod profile;
mod record;
mod redb;
#[cfg(feature = "tool")]
pub mod release;
mod store;
mod view;

pub use self::redb::{Names, RedbFormat, RedbOrigin, RedbSchema};
#[doc(hidden)]
pub use self::redb::{PrintedLayout, Unread};
pub(crate) use batch::batches_of;
#[doc(hidden)]
pub use batch::{BatchListener, Batches, EntryBatch, FileBytes};
pub use check::{Checked, ENCRYPTED_PAYLOADS, Level, LogOrigin, SUPERSEDED_RECORDS, StateMark};
pub use entries::{Entries, HeadPiece, HeadRuns, Heads, Located, LocatedHead};
pub use error::{Choice, NO_SUCH_PATH, StoreError};
pub use error::{describe_group, indexes, io_error, leftover, place_of, reject_named_group};
pub use format::{Barrier, Format};
pub use opening::{OpeningStep, OpeningWatch, unwatched};
pub use options::{OpenOptions, Reading, SinkOptions};
pub use profile::{HASHICORP_MEMBERSHIPS, Holds, Profile, VoteForm};
pub use record::{Record, RecordChecksum, RecordRaftState, RecordScan, RecordStatus};
pub use store::{GroupSnapshot, LogSource, Reach, Space, Store, StoreFile};
