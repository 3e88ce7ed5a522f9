//! Decides whether a flush bypasses the page cache. Bypassing is faster on some disks and slower on
//! others. So while the log runs, it measures how long flushes take with and without the cache.
//! Unless bypassing was clearly slower, the log then bypasses the cache until the next measurement.
//!
//! The choice applies to small and large flushes alike, because switching is expensive: after a
//! write has bypassed the cache, a cached write must first read its page from the disk.

use std::time::Duration;

use crate::format::PAGE_BYTES;
use crate::options::PastCache;

/// Number of flushes that are measured each way before one way is chosen.
const FLUSHES_MEASURED: usize = 16;
/// The measurement ends early if this many flushes have bypassed the cache, and each was clearly
/// slower than the median cached flush.
const FLUSHES_MEASURED_MIN: usize = 3;
/// Number of flushes after which both ways are measured again.
const MEASURE_AGAIN_AFTER: u32 = 4096;
/// Both ways are also measured again if this many flushes in a row are more than [`SIZE_FACTOR`]
/// times larger or smaller than the first flush of the last measurement.
const OTHER_SIZES_MAX: u32 = 8;
const SIZE_FACTOR: u64 = 3;

pub(crate) struct CacheBypass {
    option: PastCache,
    trial: Trial,
    /// Whether the current flush bypasses the cache. `None` if this was not decided by measurement,
    /// so that the time of the flush is not recorded.
    current: Option<bool>,
}

/// One measurement of both ways.
#[derive(Default)]
struct Trial {
    /// Size of the measurement's first flush, in pages; 0 in the first measurement.
    pages: u64,
    /// Number of consecutive flushes whose size was very different from `pages`.
    other_sizes: u32,
    /// Times of flushes through the cache.
    cached: Vec<Duration>,
    /// Times of flushes that bypassed the cache.
    bypassed: Vec<Duration>,
    /// Whether to bypass the cache; `None` while this is being measured.
    choice: Option<bool>,
    /// Number of flushes since the choice.
    flushes_since: u32,
}

impl Trial {
    /// Counts a flush of `pages`, and starts a new measurement if this one is outdated.
    fn restart_if_outdated(&mut self, pages: u64) {
        let larger = pages.max(self.pages);
        let smaller = pages.min(self.pages).max(1);
        let is_other_size = larger > SIZE_FACTOR * smaller;
        self.other_sizes = if is_other_size { self.other_sizes + 1 } else { 0 };
        if self.other_sizes >= OTHER_SIZES_MAX || self.flushes_since >= MEASURE_AGAIN_AFTER {
            *self = Trial { pages, ..Trial::default() };
        }
    }

    fn record_time(&mut self, bypassed: bool, time: Duration) {
        if self.choice.is_some() {
            self.flushes_since += 1;
            return;
        }
        if bypassed {
            self.bypassed.push(time);
        } else {
            self.cached.push(time);
        }
        if self.cached.len() < FLUSHES_MEASURED {
            return;
        }
        // The first flushes that bypass the cache must also evict old pages from it, which slows
        // them a little. So bypassing counts as clearly slower only if it takes an eighth longer
        // than the median cached flush.
        let limit = median(&mut self.cached).saturating_mul(9) / 8;
        let fastest_bypassed = self.bypassed.iter().min().copied();
        self.choice = match self.bypassed.len() {
            FLUSHES_MEASURED.. => Some(median(&mut self.bypassed) < limit),
            FLUSHES_MEASURED_MIN.. if fastest_bypassed > Some(limit) => Some(false),
            _ => None,
        };
    }
}

fn median(times: &mut [Duration]) -> Duration {
    times.sort_unstable();
    times.get(times.len() / 2).copied().unwrap_or_default()
}

impl CacheBypass {
    pub(crate) fn new(option: PastCache) -> CacheBypass {
        CacheBypass { option, trial: Trial::default(), current: None }
    }

    pub(crate) fn is_allowed(&self) -> bool {
        self.option != PastCache::Never
    }

    /// Whether to bypass the cache for a flush of this size. The cached way is measured first.
    pub(crate) fn should_bypass(&mut self, bytes: u64) -> bool {
        match self.option {
            PastCache::Never => false,
            PastCache::Always => true,
            PastCache::Measured => {
                self.trial.restart_if_outdated(bytes.div_ceil(PAGE_BYTES));
                let is_cache_measured = self.trial.cached.len() >= FLUSHES_MEASURED;
                let bypasses = self.trial.choice.unwrap_or(is_cache_measured);
                self.current = Some(bypasses);
                bypasses
            }
        }
    }

    /// Records how long a flush took. The time is used only if [`CacheBypass::should_bypass`] was
    /// called for this flush. Other flushes could not have bypassed the cache, and they may be
    /// slower because their file grows.
    pub(crate) fn record_time(&mut self, time: Duration) {
        if let Some(bypassed) = self.current.take() {
            self.trial.record_time(bypassed, time);
        }
    }

    /// Records that the file system does not support writes that bypass the cache.
    pub(crate) fn disable(&mut self) {
        self.option = PastCache::Never;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates `count` flushes of `bytes` bytes. One flush takes `cached_us` microseconds through
    /// the cache, and `bypassed_us` if it bypasses the cache. Returns how many bypassed it.
    fn flush(
        bypass: &mut CacheBypass,
        bytes: u64,
        count: u32,
        [cached_us, bypassed_us]: [u64; 2],
    ) -> u32 {
        (0..count)
            .map(|_| {
                let bypassed = bypass.should_bypass(bytes);
                let time_us = if bypassed { bypassed_us } else { cached_us };
                bypass.record_time(Duration::from_micros(time_us));
                u32::from(bypassed)
            })
            .sum()
    }

    #[test]
    fn both_ways_are_measured_and_the_faster_one_is_kept_for_a_while() {
        let mut bypass = CacheBypass::new(PastCache::Measured);
        assert_eq!(flush(&mut bypass, 100, 16, [200, 100]), 0);
        // 16 flushes bypass the cache for the measurement, then 1000 because bypassing was faster.
        assert_eq!(flush(&mut bypass, 100, 16 + 1000, [200, 100]), 1016);
        // Now the cache is faster. The next measurement notices that. It begins
        // `MEASURE_AGAIN_AFTER` flushes after the choice, and 1000 of those are already done.
        let bypassed = flush(&mut bypass, 100, MEASURE_AGAIN_AFTER, [100, 200]);
        assert_eq!(bypassed, MEASURE_AGAIN_AFTER - 1000 + 3, "three measured flushes are enough");
        assert_eq!(flush(&mut bypass, 100, 1000, [100, 200]), 0);
    }

    #[test]
    fn the_cache_is_used_only_if_it_is_clearly_faster() {
        for (bypassed_us, bypassed) in [(110, 84), (115, 3)] {
            let mut bypass = CacheBypass::new(PastCache::Measured);
            assert_eq!(flush(&mut bypass, 100, 100, [100, bypassed_us]), bypassed);
        }
    }

    #[test]
    fn a_few_flushes_of_another_size_do_not_change_the_choice() {
        for (usual, other) in [(100, 1 << 20), (1 << 20, 100)] {
            let mut bypass = CacheBypass::new(PastCache::Measured);
            flush(&mut bypass, usual, 100, [200, 100]);
            assert_eq!(flush(&mut bypass, other, 4, [200, 100]), 4);
            assert_eq!(flush(&mut bypass, usual, 100, [200, 100]), 100);
        }
    }

    #[test]
    fn both_ways_are_measured_again_when_the_usual_size_changes() {
        let mut bypass = CacheBypass::new(PastCache::Measured);
        flush(&mut bypass, 100, 100, [200, 100]);
        flush(&mut bypass, 1 << 20, 50, [800, 2000]);
        assert_eq!(flush(&mut bypass, 1 << 20, 100, [800, 2000]), 0);
    }

    #[test]
    fn flushes_that_could_not_bypass_the_cache_are_not_measured() {
        let mut bypass = CacheBypass::new(PastCache::Measured);
        flush(&mut bypass, 100, 16, [200, 100]);
        for _ in 0..1000 {
            bypass.record_time(Duration::from_micros(900));
        }
        assert_eq!(bypass.trial.cached.len(), 16);
    }

    #[test]
    fn the_cache_is_not_bypassed_after_the_file_system_has_refused_it() {
        let mut bypass = CacheBypass::new(PastCache::Always);
        assert!(bypass.should_bypass(9));
        bypass.disable();
        assert!(!bypass.should_bypass(9));
        assert!(!CacheBypass::new(PastCache::Never).should_bypass(9));
    }
}
