//! One stable sort for all lists that are short, or are sorted once for each command.
//!
//! The standard library compiles its whole sort again for each call, which is about 40 kB of code in a debug build.

use std::cmp::Ordering;

/// Stable sorts that are slower than those of a slice, but add almost no code.
pub trait SharedSort<T> {
    /// Like `sort_by`.
    fn order_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Like `sort_by_cached_key`.
    fn order_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K);
}

#[allow(clippy::indexing_slicing, reason = "the positions are below the length")]
impl<T> SharedSort<T> for [T] {
    fn order_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let sources = sources(self.len(), &mut |one, other| compare(&self[one], &self[other]));
        rearrange(sources, &mut |one, other| self.swap(one, other));
    }

    fn order_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        let mut keys = Vec::new();
        for item in self.iter() {
            keys.push(key(item));
        }
        let sources = sources(self.len(), &mut |one, other| keys[one].cmp(&keys[other]));
        rearrange(sources, &mut |one, other| self.swap(one, other));
    }
}

/// For each position of the sorted list, the position that its item has now.
fn sources(len: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut positions = Vec::from_iter(0..len);
    positions.sort_by(|one, other| compare(*one, *other));
    positions
}

/// Follows each cycle of `sources`. A position that has its item becomes its own source.
#[allow(clippy::indexing_slicing, reason = "each source is a position")]
fn rearrange(mut sources: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..sources.len() {
        let mut position = start;
        loop {
            let source = std::mem::replace(&mut sources[position], position);
            if source == start {
                break;
            }
            swap(position, source);
            position = source;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_short_list_is_sorted_as_the_standard_library_sorts_it() {
        for len in 0..=6 {
            for keys in 0..4_u32.pow(len) {
                let mut list = Vec::from_iter((0..len).map(|at| (keys / 4_u32.pow(at) % 4, at)));
                let mut expected = list.clone();
                expected.sort_by_key(|(key, _)| *key);
                list.order_by_key(|(key, _)| *key);
                assert_eq!(list, expected);
            }
        }
    }
}
