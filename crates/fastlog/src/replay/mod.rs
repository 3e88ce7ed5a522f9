//! Rebuilds the tables from the files, and tells a torn tail from damage. This layer only reads.
//!
//! A torn tail is an unfinished write that a crash left at the end of the log. It may be removed,
//! because it was never known to be synced. Damage is the loss of a frame that was synced. Sync
//! points tell the two apart: a sync point is the sequence number of the last frame known to be
//! synced. The anchor, the segment headers, the sync slots and the frames each record one.
//!
//! # A recovery, step by step
//!
//! `Opener::open_once` in `running::open` drives these steps. Steps 2 to 8 are in this layer.
//!
//! 1. **Read the anchor.** `AnchorSlots::read` yields the oldest and the newest segment in use, and
//!    a sync point. If purges have left gaps between the segments, `Removed::read` lists them.
//!    `Files::take_spares` sets aside the blank segments that were created in advance.
//! 2. **Start the walk.** `Walk::new` begins with empty tables, the anchor's sync point and the
//!    segments that are not removed. `Walk::run` then repeats steps 3 to 6 for each segment.
//! 3. **Enter a segment.** `Walk::enter_next_segment` checks its header, and takes the sync points
//!    of the header and of the sync slots.
//! 4. **Read its frames.** `Scan::next_section` accepts a frame only if its checksum is right and
//!    it continues the frame before it. It returns complete batches only. For a large log,
//!    `Walk::with_threads` scans later segments in advance.
//! 5. **Apply the batches.** `Walk::apply_section` passes their records to the tables.
//! 6. **Continue or stop.** When no frame follows, `Walk::next_segment_continues` checks whether
//!    the next segment begins where this one ends. If it does not, or if the last batch is
//!    unfinished, `Walk::run` returns a `Stop`. The walk of an intact log ends this way too.
//! 7. **Look past the stop.** `recovery::judge` looks for a segment in use that is missing
//!    (`Walk::first_segment_without_header`), for nonzero bytes (`Walk::bytes_after`), and for
//!    valid frames, which may record a higher sync point (`Walk::count_frames_after`).
//! 8. **Decide.** `Case::of` finds damage if a sync point covers the frame that was expected, or if
//!    a segment in use has no valid header. The open then fails with `Verdict::fault`. Otherwise
//!    the log ends at the stop, and `Verdict::torn_tail` describes what follows, if anything does.
//! 9. **Remove the torn tail.** In `running/open/repair.rs`, `erase_torn_tail` erases it,
//!    `rewrite_unsynced` makes the frames after the highest sync point durable, and
//!    `remove_later_segments` removes the segments after the stop.
//!
//! A log that is only read omits step 9, and continues after damage (`read_past_damage` in
//! `read/view/faults.rs`): `Walk::find_next_batch` finds the next intact batch,
//! `recovery::judge_damage` describes what was lost before it, and `Walk::resume_at` makes the next
//! `Walk::run` start there.
//!
//! | module | contents |
//! |---|---|
//! | `walk` | goes through the segments in order, and applies their batches (steps 2, 3, 5, 6) |
//! | `scan` | reads and decodes the frames of one segment (step 4) |
//! | `read_ahead` | runs scans on other threads |
//! | `recovery` | decides why the walk stopped (steps 7, 8) |
//! | `damage_search` | examines what follows the stop (step 7) |

pub(crate) mod damage_search;
mod read_ahead;
pub(crate) mod recovery;
pub(crate) mod scan;
pub(crate) mod walk;
