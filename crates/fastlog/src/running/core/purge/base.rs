//! Writes a base: the state of every group. A small base is one batch. A large one is written in
//! parts, and the writers go on between them. That is safe because each part has the state of its
//! groups at its own place in the log, and every later change follows it.

use std::ops::Bound::{Included, Unbounded};

use crate::error::Error;
use crate::files::removed::Removed;
use crate::format::{BasePart, FramePlace, GroupNo, Payload, SegmentNo, TooLarge};
use crate::running::core::Core;
use crate::tables::groups::Tables;
use crate::write::reserve::Claim;

/// Where the next part begins. A group may be larger than any batch, so it can be divided too.
struct Cursor {
    group: GroupNo,
    next: Record,
}

/// The records of a group, in the order in which a base has them.
enum Record {
    Name,
    RaftState,
    KeysFrom(Vec<u8>),
}

impl Core {
    /// Writes a base after which the log needs none of the `removed` segments. Returns where it begins.
    pub(super) fn write_base(&self, removed: &Removed) -> Result<FramePlace, Error> {
        let mut cursor = Some(Cursor { group: GroupNo(0), next: Record::Name });
        let step_bytes = self.step_bytes();
        let oldest_needed = removed.oldest;
        let mut begin = None;
        for number in 1.. {
            let mut is_done = true;
            let place = self.write_between_batches(Claim::Base, |tables| {
                let mut base = Payload::default();
                if number == 1 && !needs_parts(tables, removed, step_bytes) {
                    add_whole_base(&mut base, tables, removed)?;
                    return Ok(base);
                }
                // The last part follows the parts with the groups, and has none itself.
                base.base_part(BasePart { oldest_needed, number, is_last: cursor.is_none() });
                if number == 1 {
                    base.gaps(&removed.gaps);
                }
                match cursor.take() {
                    Some(from) => {
                        cursor = add_part(&mut base, tables, from, step_bytes)?;
                        is_done = false;
                    }
                    None => add_highest_group(&mut base, tables),
                }
                Ok(base)
            })?;
            begin = begin.or(place);
            if is_done {
                break;
            }
        }
        Ok(begin.unwrap_or_default())
    }
}

/// Whether a base is written in parts. Parts only add to what a replay has seen. If a gap hides that a
/// group was cleared, they would leave its old compaction in place, so the base must then be whole.
fn needs_parts(tables: &Tables, removed: &Removed, step_bytes: usize) -> bool {
    if tables.state_bytes <= step_bytes as u64 {
        return false;
    }
    let keeps_older_records = |cleared_by: SegmentNo| removed.oldest < cleared_by;
    let mut clears = tables.groups.values().filter_map(|group| group.cleared_by);
    removed.gaps.is_empty() || !clears.any(keeps_older_records)
}

fn add_whole_base(base: &mut Payload, tables: &Tables, removed: &Removed) -> Result<(), TooLarge> {
    base.base(removed.oldest, u32::try_from(tables.groups.len()).unwrap_or(u32::MAX));
    base.gaps(&removed.gaps);
    for (number, group) in tables.groups.iter() {
        let (state, stable) = group.state();
        base.state(number, &group.id, &state, &stable)?;
        base.bounds(number, group.bounds);
    }
    add_highest_group(base, tables);
    Ok(())
}

/// If the group with the highest number was removed, keeps its number from being reused.
fn add_highest_group(base: &mut Payload, tables: &Tables) {
    if tables.highest_group > GroupNo(0) && tables.group(tables.highest_group).is_none() {
        base.group_removal(tables.highest_group);
    }
}

/// Adds records until the part has `bytes`. Returns where the next part begins, if one is needed.
fn add_part(
    base: &mut Payload,
    tables: &Tables,
    from: Cursor,
    bytes: usize,
) -> Result<Option<Cursor>, TooLarge> {
    // If the group was removed since the previous part, this part begins with the next group.
    let mut begun = if tables.group(from.group).is_some() { Some(from.next) } else { None };
    for (group, known) in tables.groups.iter_from(from.group) {
        let (state, stable) = known.state();
        let mut next = begun.take().unwrap_or(Record::Name);
        loop {
            if base.bytes().len() >= bytes {
                return Ok(Some(Cursor { group, next }));
            }
            next = match next {
                Record::Name => {
                    base.group(group, &known.id, state.schema.as_deref(), &state.note)?;
                    Record::RaftState
                }
                Record::RaftState => {
                    base.raft_state(group, &state)?;
                    base.bounds(group, known.bounds);
                    Record::KeysFrom(Vec::new())
                }
                Record::KeysFrom(first) => {
                    let mut keys = stable.range::<Vec<u8>, _>((Included(&first), Unbounded));
                    if let Some((key, value)) = keys.next() {
                        base.stable_put(group, key, value)?;
                    }
                    let Some((key, _)) = keys.next() else { break };
                    Record::KeysFrom(key.clone())
                }
            };
        }
    }
    Ok(None)
}
