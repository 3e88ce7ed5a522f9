//! The random number generator for simulations. The same seed always yields the same numbers, so a
//! failed run can be reproduced.

/// A splitmix64 generator. It is implemented here because a new version of a library could return
/// different numbers for the same seed.
#[derive(Clone, Debug)]
pub struct Dice {
    state: u64,
}

impl Dice {
    /// A generator that starts from `seed`.
    pub fn new(seed: Seed) -> Dice {
        Dice { state: seed.0 }
    }

    /// The next 64 bits.
    pub fn next_u64(&mut self) -> u64 {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.state;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    /// A number below `bound`; 0 if `bound` is 0.
    pub fn below(&mut self, bound: u64) -> u64 {
        let wide = u128::from(self.next_u64()) * u128::from(bound);
        u64::try_from(wide >> 64).unwrap_or_default()
    }

    /// An index below `len`.
    pub fn index(&mut self, len: usize) -> usize {
        usize::try_from(self.below(len as u64)).unwrap_or_default()
    }

    /// True with the probability `chances` / 8.
    pub(super) fn chance_in_8(&mut self, chances: u64) -> bool {
        self.below(8) < chances
    }
}

/// A number that determines all random choices of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Seed(pub u64);

impl Seed {
    /// The seed for part `number` of a run, so that each part has its own random numbers.
    pub fn part(self, number: u64) -> Seed {
        /// An arbitrary odd factor: different numbers have different products.
        const FACTOR: u64 = 0xd605_bbb5_8c8a_bbfd;
        let mut dice = Dice::new(Seed(self.0 ^ number.wrapping_mul(FACTOR)));
        Seed(dice.next_u64())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_matches_splitmix64() {
        let mut dice = Dice::new(Seed(1_234_567));
        let known = [6_457_827_717_110_365_317, 3_203_168_211_198_807_973];
        assert_eq!([dice.next_u64(), dice.next_u64()], known);
    }

    #[test]
    fn all_numbers_below_the_bound_are_about_equally_frequent() {
        let mut dice = Dice::new(Seed(7));
        let mut seen = [0; 5];
        for _ in 0..1000 {
            seen[dice.index(5)] += 1;
        }
        assert!(seen.iter().all(|count| (120..280).contains(count)), "{seen:?}");
        assert_eq!(dice.below(0), 0);
    }
}
