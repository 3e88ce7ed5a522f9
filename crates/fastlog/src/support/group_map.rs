//! A map from group numbers to values, in the order of the numbers.
//!
//! Every record looks up its group, so lookups must be fast. Group numbers are assigned
//! consecutively, so the map stores them in pages of [`PAGE_GROUPS`]. A lookup searches only for
//! the page, and then indexes into it.

use std::collections::BTreeMap;

use crate::format::GroupNo;

pub(crate) const PAGE_GROUPS: u32 = 64;

type Page<T> = [Option<Box<T>>; PAGE_GROUPS as usize];

pub(crate) struct GroupMap<T> {
    /// No page is empty.
    pages: BTreeMap<u32, Box<Page<T>>>,
    len: usize,
}

impl<T> Default for GroupMap<T> {
    fn default() -> Self {
        GroupMap { pages: BTreeMap::new(), len: 0 }
    }
}

/// The page of a group, and its position there.
pub(crate) fn page_and_position(number: GroupNo) -> (u32, usize) {
    (number.0 / PAGE_GROUPS, (number.0 % PAGE_GROUPS) as usize)
}

impl<T: Default> GroupMap<T> {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    #[inline]
    pub(crate) fn get(&self, number: GroupNo) -> Option<&T> {
        let (page, at) = page_and_position(number);
        self.pages.get(&page)?.get(at)?.as_deref()
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, number: GroupNo) -> Option<&mut T> {
        let (page, at) = page_and_position(number);
        self.pages.get_mut(&page)?.get_mut(at)?.as_deref_mut()
    }

    #[allow(clippy::indexing_slicing, reason = "the position is a remainder of the page's size")]
    pub(crate) fn get_or_default(&mut self, number: GroupNo) -> &mut T {
        let (page, at) = page_and_position(number);
        let page = self.pages.entry(page).or_insert_with(|| Box::new([const { None }; _]));
        self.len += usize::from(page[at].is_none());
        page[at].get_or_insert_default()
    }

    pub(crate) fn remove(&mut self, number: GroupNo) -> Option<T> {
        let (key, at) = page_and_position(number);
        let page = self.pages.get_mut(&key)?;
        let removed = page.get_mut(at)?.take()?;
        if page.iter().all(Option::is_none) {
            self.pages.remove(&key);
        }
        self.len -= 1;
        Some(*removed)
    }

    /// The groups from `first` on.
    pub(crate) fn iter_from(&self, first: GroupNo) -> impl Iterator<Item = (GroupNo, &T)> {
        let (first_page, _) = page_and_position(first);
        let slots = self.pages.range(first_page..).flat_map(|(key, page)| {
            page.iter().zip(0..PAGE_GROUPS).map(move |(slot, at)| (key * PAGE_GROUPS + at, slot))
        });
        let present = slots.filter_map(|(number, slot)| Some((GroupNo(number), slot.as_deref()?)));
        present.skip_while(move |(number, _)| *number < first)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (GroupNo, &T)> {
        self.iter_from(GroupNo(0))
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.pages.values_mut().flat_map(|page| page.iter_mut().filter_map(Option::as_deref_mut))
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
        assert_eq!((map.len(), map.pages.len()), (0, 0));
    }
}
