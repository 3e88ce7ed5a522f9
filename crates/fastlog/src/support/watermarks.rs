//! Watermarks, which track how far operations have progressed in the whole log and in each group.

use crate::policy::Ack;

/// An operation number. Operations are numbered in the order in which they are accepted, starting
/// at 1 each time the log is opened; 0 means none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OpNo(pub u64);

/// The progress of operations: durable <= written <= accepted. A watermark skips operations that
/// have failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Watermarks {
    /// The last operation that was accepted, which fixes its position in the log.
    pub accepted: OpNo,
    /// The last operation that was written to a file.
    pub written: OpNo,
    /// The last operation that was synced.
    pub durable: OpNo,
}

impl Watermarks {
    /// The watermark that `ack` waits for.
    pub fn at(&self, ack: Ack) -> OpNo {
        match ack {
            Ack::Accepted => self.accepted,
            Ack::Written => self.written,
            Ack::Durable => self.durable,
        }
    }
}

/// The few operation numbers that are needed to compute one group's watermarks.
#[derive(Clone, Debug, Default)]
pub(crate) struct GroupOps {
    older: Vec<OpNo>,
    /// The two newest, or zeros. They are usually all, and are not behind a pointer.
    previous: OpNo,
    last: OpNo,
}

impl GroupOps {
    /// Adds `op`, the group's newest operation, and forgets the operations that are no longer
    /// needed. `watermarks` holds the log's current watermarks, and the operations up to which a
    /// running flush or sync will move them. From now on, a watermark of the log is either one of
    /// these values, or at least `op`. It never stops between two adjacent values of `watermarks`,
    /// so of the group's operations between two such values, only the last needs to be kept.
    #[inline]
    pub(crate) fn push(&mut self, op: OpNo, watermarks: &[OpNo]) {
        // In the usual case, the group's previous operation is durable, and makes all older ones needless.
        if watermarks.iter().all(|watermark| self.last <= *watermark) {
            self.older.clear();
            self.previous = std::mem::replace(&mut self.last, op);
            return;
        }
        self.edit(|ops| {
            ops.push(op);
            // `dedup_by` removes `later` if the closure returns true. To drop `earlier` instead, it is
            // overwritten with `later` first.
            ops.dedup_by(|later, earlier| {
                let is_needed =
                    watermarks.iter().any(|watermark| (*earlier..*later).contains(watermark));
                if !is_needed {
                    *earlier = *later;
                }
                !is_needed
            });
        });
    }

    /// Lets `change` work on the list of all operations.
    fn edit(&mut self, change: impl FnOnce(&mut Vec<OpNo>)) {
        self.older.extend([self.previous, self.last]);
        change(&mut self.older);
        self.last = self.older.pop().unwrap_or_default();
        self.previous = self.older.pop().unwrap_or_default();
    }

    pub(crate) fn last(&self) -> OpNo {
        self.last
    }

    /// The last operation of the group at or below `watermark`.
    pub(crate) fn last_at_or_below(&self, watermark: OpNo) -> OpNo {
        let ops = self.older.iter().copied().chain([self.previous, self.last]);
        ops.rev().find(|op| *op <= watermark).unwrap_or_default()
    }

    /// Forgets the operations after `written`, which failed.
    pub(crate) fn remove_after(&mut self, written: OpNo) {
        self.edit(|ops| ops.retain(|op| *op <= written));
    }

    /// The group's watermarks, given the log's.
    pub(crate) fn watermarks(&self, log: &Watermarks) -> Watermarks {
        Watermarks {
            accepted: self.last(),
            written: self.last_at_or_below(log.written),
            durable: self.last_at_or_below(log.durable),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_are_kept_as_long_as_a_watermark_can_reach_them() {
        let mut ops = GroupOps::default();
        let mut log = Watermarks::default();
        for op in 1..=100 {
            ops.push(OpNo(op), &[log.durable, log.written]);
            log.accepted = OpNo(op);
            match op {
                10 => log.written = OpNo(10),
                20 => log = Watermarks { written: OpNo(20), durable: OpNo(10), ..log },
                _ => {}
            }
        }
        assert!(ops.older.len() <= 1, "{ops:?}");
        let expected = Watermarks { accepted: OpNo(100), written: OpNo(20), durable: OpNo(10) };
        assert_eq!(ops.watermarks(&log), expected);
        ops.remove_after(OpNo(20));
        assert_eq!(ops.last(), OpNo(20));
        assert_eq!(GroupOps::default().watermarks(&log), Watermarks::default());
    }
}
