//! A map from group numbers to values, in the order of the numbers.
//!
//! Every record looks up its group, so lookups must be fast. Group numbers are assigned consecutively, so the
//! map finds them in pages of [`PAGE_GROUPS`]. The first pages are found by their position. Later ones need a
//! search, because a file may name any number.
//!
//! The values lie side by side. A node visits all its groups in each pass, and if each had an allocation of its
//! own, each would cost a miss in the processor's caches.

use std::collections::BTreeMap;

use crate::format::GroupNo;

pub(crate) const PAGE_GROUPS: u32 = 64;

/// The list of this many pages takes 32 KiB.
const LISTED_PAGES_MAX: u32 = 4096;

/// For each group, the position of its value.
type Page = Box<[Option<u32>; PAGE_GROUPS as usize]>;

/// No page is empty.
pub(crate) struct GroupMap<T> {
    listed_pages: Vec<Option<Page>>,
    later_pages: BTreeMap<u32, Page>,
    values: Vec<(GroupNo, T)>,
}

impl<T> Default for GroupMap<T> {
    fn default() -> Self {
        GroupMap { listed_pages: Vec::new(), later_pages: BTreeMap::new(), values: Vec::new() }
    }
}

/// The page of a group, and its position there.
pub(crate) fn page_and_position(number: GroupNo) -> (u32, usize) {
    (number.0 / PAGE_GROUPS, (number.0 % PAGE_GROUPS) as usize)
}

impl<T: Default> GroupMap<T> {
    pub(crate) fn len(&self) -> usize {
        self.values.len()
    }

    #[inline(always)]
    fn page(&self, key: u32) -> Option<&Page> {
        match self.listed_pages.get(key as usize) {
            Some(page) => page.as_ref(),
            None => self.later_pages.get(&key),
        }
    }

    /// The position of a group's value.
    #[inline(always)]
    fn position(&self, number: GroupNo) -> Option<usize> {
        let (key, at) = page_and_position(number);
        let position = (*self.page(key)?.get(at)?)?;
        Some(position as usize)
    }

    #[inline]
    pub(crate) fn get(&self, number: GroupNo) -> Option<&T> {
        let (_, value) = self.values.get(self.position(number)?)?;
        Some(value)
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, number: GroupNo) -> Option<&mut T> {
        let position = self.position(number)?;
        let (_, value) = self.values.get_mut(position)?;
        Some(value)
    }

    #[allow(clippy::indexing_slicing, reason = "each position in a page is that of a value")]
    pub(crate) fn get_or_default(&mut self, number: GroupNo) -> &mut T {
        let position = self.position(number).unwrap_or(self.values.len());
        if position == self.values.len() {
            self.values.push((number, T::default()));
            self.set_position(number, Some(position));
        }
        &mut self.values[position].1
    }

    pub(crate) fn remove(&mut self, number: GroupNo) -> Option<T> {
        let position = self.position(number)?;
        let (_, removed) = self.values.swap_remove(position);
        if let Some((moved, _)) = self.values.get(position) {
            self.set_position(*moved, Some(position));
        }
        self.set_position(number, None);
        if self.values.len() < self.values.capacity() / 4 {
            self.values.shrink_to(2 * self.values.len());
        }
        Some(removed)
    }

    /// Creates or frees the group's page as needed.
    fn set_position(&mut self, number: GroupNo, position: Option<usize>) {
        let (key, at) = page_and_position(number);
        if key < LISTED_PAGES_MAX && self.listed_pages.len() <= key as usize {
            self.listed_pages.resize_with(key as usize + 1, || None);
        }
        let new_page = || Box::new([None; _]);
        let page = match self.listed_pages.get_mut(key as usize) {
            Some(page) => page.get_or_insert_with(new_page),
            None => self.later_pages.entry(key).or_insert_with(new_page),
        };
        if let Some(slot) = page.get_mut(at) {
            // There are no more values than group numbers, so the position fits.
            *slot = position.and_then(|position| u32::try_from(position).ok());
        }
        if page.iter().all(Option::is_none) {
            match self.listed_pages.get_mut(key as usize) {
                Some(page) => *page = None,
                None => drop(self.later_pages.remove(&key)),
            }
        }
    }

    /// The groups from `first` on.
    pub(crate) fn iter_from(&self, first: GroupNo) -> impl Iterator<Item = (GroupNo, &T)> {
        let (first_page, _) = page_and_position(first);
        let listed = self.listed_pages.get(first_page as usize..).unwrap_or_default();
        let listed = listed.iter().flatten();
        let later = self.later_pages.range(first_page..).map(|(_, page)| page);
        let positions = listed.chain(later).flat_map(|page| page.iter().flatten());
        let present = positions.filter_map(|position| self.values.get(*position as usize));
        present
            .map(|(number, value)| (*number, value))
            .skip_while(move |(number, _)| *number < first)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (GroupNo, &T)> {
        self.iter_from(GroupNo(0))
    }

    /// In no particular order.
    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.values.iter_mut().map(|(_, value)| value)
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &T> {
        self.iter().map(|(_, value)| value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_come_in_order_and_removed_ones_leave_nothing() {
        let mut map = GroupMap::default();
        let numbers = [u32::MAX, 64, 0, 63, 65].map(GroupNo);
        for number in numbers.into_iter().chain(numbers) {
            *map.get_or_default(number) = number.0;
        }
        let found: Vec<_> = map.iter_from(GroupNo(63)).map(|(at, value)| (at.0, *value)).collect();
        assert_eq!(found, [63, 64, 65, u32::MAX].map(|number| (number, number)));
        assert_eq!((map.remove(GroupNo(1)), map.get(GroupNo(1)), map.len()), (None, None, 5));
        assert!(numbers.into_iter().all(|number| map.remove(number) == Some(number.0)));
        assert_eq!((map.len(), map.later_pages.len()), (0, 0));
        assert!(map.listed_pages.iter().all(Option::is_none));
    }
}
