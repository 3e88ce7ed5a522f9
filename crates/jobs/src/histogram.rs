//! Computes percentiles of many numbers in little memory. It does not keep the numbers, but counts
//! how many of them fall into each bucket. Each range from one power of two to the next has 64
//! buckets.

/// Number of bits that choose one of the 64 buckets of a range.
const SUB_BITS: u32 = 6;
/// Total number of buckets.
const BUCKETS: usize = ((u64::BITS - SUB_BITS + 1) as usize) << SUB_BITS;

#[derive(Clone, Debug)]
pub struct Histogram {
    /// How many numbers are in each bucket.
    counts: Vec<u64>,
    /// The sum of `counts`.
    count: u64,
    min: u64,
    pub max: u64,
    pub total: u64,
}

impl Default for Histogram {
    fn default() -> Histogram {
        Histogram { counts: vec![0; BUCKETS], count: 0, min: u64::MAX, max: 0, total: 0 }
    }
}

impl Histogram {
    pub fn add(&mut self, number: u64) {
        if let Some(count) = self.counts.get_mut(bucket_position(number)) {
            *count += 1;
        }
        self.count += 1;
        self.min = self.min.min(number);
        self.max = self.max.max(number);
        self.total = self.total.saturating_add(number);
    }

    /// Adds the numbers of another histogram.
    pub fn merge(&mut self, other: &Histogram) {
        self.counts.iter_mut().zip(&other.counts).for_each(|(count, more)| *count += more);
        self.count += other.count;
        self.min = self.min.min(other.min);
        self.max = self.max.max(other.max);
        self.total = self.total.saturating_add(other.total);
    }

    /// The smallest number; 0 if there is none.
    pub(crate) fn min(&self) -> u64 {
        self.min.min(self.max)
    }

    /// The value that `percent` percent of all numbers do not exceed. The result may be up to 1.6 %
    /// too high. It is 0 if there are no numbers.
    pub(crate) fn percentile(&self, percent: u64) -> u64 {
        self.per_mille(percent.saturating_mul(10))
    }

    /// The value that `share` thousandths of all numbers do not exceed, or up to 1.6 % more.
    pub fn per_mille(&self, share: u64) -> u64 {
        let wanted = u128::from(self.count) * u128::from(share);
        let mut seen = 0u128;
        for (largest, count) in self.buckets() {
            seen += u128::from(count);
            if seen * 1000 >= wanted {
                return largest.clamp(self.min, self.max);
            }
        }
        self.max
    }

    /// The upper bound and count of each non-empty bucket, in ascending order.
    pub(crate) fn buckets(&self) -> impl Iterator<Item = (u64, u64)> {
        let buckets = self.counts.iter().enumerate().filter(|(_, count)| **count > 0);
        buckets.map(|(bucket, count)| (largest_in(bucket), *count))
    }
}

/// The index of the bucket that holds `number`.
fn bucket_position(number: u64) -> usize {
    // Each number below 128 has its own bucket. A larger number keeps only its highest 7 bits.
    // The first of them is always 1, and the other 6 choose one of the 64 buckets of its range.
    let dropped_bits = (u64::BITS - number.leading_zeros()).saturating_sub(SUB_BITS + 1);
    let highest_bits = number >> dropped_bits;
    usize::try_from((u64::from(dropped_bits) << SUB_BITS) + highest_bits).unwrap_or(BUCKETS - 1)
}

/// The largest number that belongs to a bucket.
fn largest_in(bucket: usize) -> u64 {
    let bucket = bucket as u64;
    let dropped_bits = (bucket >> SUB_BITS).saturating_sub(1);
    let highest_bits = u128::from(bucket - (dropped_bits << SUB_BITS));
    u64::try_from(((highest_bits + 1) << dropped_bits) - 1).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Number of buckets from one power of two to the next.
    const SUB_BUCKETS: u64 = 1 << SUB_BITS;

    /// Minimum, 50th and 99th percentile, maximum and total.
    fn figures(histogram: &Histogram) -> [u64; 5] {
        let (p50, p99) = (histogram.percentile(50), histogram.percentile(99));
        [histogram.min(), p50, p99, histogram.max, histogram.total]
    }

    #[test]
    fn all_figures_are_zero_when_empty_and_equal_for_a_single_number() {
        let mut histogram = Histogram::default();
        assert_eq!(figures(&histogram), [0; 5]);
        histogram.add(12_345);
        assert_eq!(figures(&histogram), [12_345; 5]);
    }

    #[test]
    fn merged_histograms_count_the_numbers_of_both() {
        let (mut small, mut large) = (Histogram::default(), Histogram::default());
        (0..98).for_each(|_| small.add(10));
        (0..2).for_each(|_| large.add(50));
        small.merge(&large);
        assert_eq!(figures(&small), [10, 10, 50, 50, 1_080]);
    }

    #[test]
    fn the_upper_bound_of_a_bucket_is_close_to_every_number_in_it() {
        for number in (0..2_000).chain((0..64).map(|bit| 1u64 << bit)).chain([u64::MAX]) {
            let end = largest_in(bucket_position(number));
            assert!(
                end >= number && end - number <= number / SUB_BUCKETS,
                "the bucket of {number} ends at {end}"
            );
        }
        assert!(bucket_position(u64::MAX) < BUCKETS);
    }

    proptest! {
        #[test]
        fn percentiles_are_exact_or_slightly_too_high(
            mut all in proptest::collection::vec(0u64..1 << 40, 1..300),
        ) {
            let mut histogram = Histogram::default();
            all.iter().for_each(|number| histogram.add(*number));
            all.sort_unstable();
            for percent in [50, 99] {
                let found = histogram.percentile(percent as u64);
                let exact = all[(all.len() * percent).div_ceil(100).max(1) - 1];
                let error_max = exact / SUB_BUCKETS;
                prop_assert!(found >= exact && found - exact <= error_max, "{found} {exact}");
            }
            prop_assert_eq!((histogram.min(), histogram.max), (all[0], all[all.len() - 1]));
        }
    }
}
