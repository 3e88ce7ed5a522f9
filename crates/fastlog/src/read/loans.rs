//! Lends a part of the log's memory budget to caches outside the engine. The frame cache keeps that much less.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// All loans together get at most `1 / BUDGET_DIVISOR` of the budget.
const BUDGET_DIVISOR: u64 = 4;

pub(crate) struct Lender {
    lent_bytes: AtomicU64,
    bytes_max: u64,
}

impl Lender {
    pub(super) fn new(budget_bytes: u64) -> Lender {
        Lender { lent_bytes: AtomicU64::new(0), bytes_max: budget_bytes / BUDGET_DIVISOR }
    }

    pub(super) fn lent_bytes(&self) -> u64 {
        self.lent_bytes.load(Ordering::Relaxed)
    }
}

/// The part of a log's memory budget that one cache holds. Dropping it gives that part back.
pub struct MemoryLoan {
    lender: Arc<Lender>,
    bytes: u64,
}

impl MemoryLoan {
    pub(super) fn new(lender: Arc<Lender>) -> MemoryLoan {
        MemoryLoan { lender, bytes: 0 }
    }

    /// Returns whether the log can spare `bytes` more. If so, they are now a part of this loan.
    #[inline]
    pub fn try_grow(&mut self, bytes: u64) -> bool {
        let Lender { lent_bytes, bytes_max } = &*self.lender;
        let grown = |lent: u64| lent.checked_add(bytes).filter(|sum| sum <= bytes_max);
        let is_granted = lent_bytes.try_update(Ordering::Relaxed, Ordering::Relaxed, grown).is_ok();
        if is_granted {
            self.bytes += bytes;
        }
        is_granted
    }

    /// Gives `bytes` back, or the whole loan if that is less.
    #[inline]
    pub fn shrink(&mut self, bytes: u64) {
        let returned = bytes.min(self.bytes);
        if returned > 0 {
            self.bytes -= returned;
            self.lender.lent_bytes.fetch_sub(returned, Ordering::Relaxed);
        }
    }
}

impl Drop for MemoryLoan {
    fn drop(&mut self) {
        self.shrink(self.bytes);
    }
}
