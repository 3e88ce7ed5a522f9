//! A map from group numbers to values, in the order of the numbers.
//!
//! Every record looks up its group, so lookups must be fast. Group numbers are assigned
//! consecutively, so the map stores them in pages of [`PAGE_GROUPS`]. The first pages are found by their
//! position. Later ones need a search, because a file may name any number.

use std::collections::BTreeMap;

use crate::format::GroupNo;

pub(crate) const PAGE_GROUPS: u32 = 64;

/// The list of this many pages takes 32 KiB.
const LISTED_PAGES_MAX: u32 = 4096;

type Page<T> = Box<[Option<Box<T>>; PAGE_GROUPS as usize]>;

/// No page is empty.
pub(crate) struct GroupMap<T> {
    listed_pages: Vec<Option<Page<T>>>,
    later_pages: BTreeMap<u32, Page<T>>,
    len: usize,
}

impl<T> Default for GroupMap<T> {
    fn default() -> Self {
        GroupMap { listed_pages: Vec::new(), later_pages: BTreeMap::new(), len: 0 }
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

    #[inline(always)]
    fn page(&self, key: u32) -> Option<&Page<T>> {
        match self.listed_pages.get(key as usize) {
            Some(page) => page.as_ref(),
            None => self.later_pages.get(&key),
        }
    }

    #[inline(always)]
    fn page_mut(&mut self, key: u32) -> Option<&mut Page<T>> {
        match self.listed_pages.get_mut(key as usize) {
            Some(page) => page.as_mut(),
            None => self.later_pages.get_mut(&key),
        }
    }

    #[inline]
    pub(crate) fn get(&self, number: GroupNo) -> Option<&T> {
        let (key, at) = page_and_position(number);
        self.page(key)?.get(at)?.as_deref()
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, number: GroupNo) -> Option<&mut T> {
        let (key, at) = page_and_position(number);
        self.page_mut(key)?.get_mut(at)?.as_deref_mut()
    }

    #[allow(clippy::indexing_slicing, reason = "the position is a remainder of the page's size")]
    pub(crate) fn get_or_default(&mut self, number: GroupNo) -> &mut T {
        let (key, at) = page_and_position(number);
        if key < LISTED_PAGES_MAX && self.listed_pages.len() <= key as usize {
            self.listed_pages.resize_with(key as usize + 1, || None);
        }
        let new_page = || Box::new([const { None }; _]);
        let page = match self.listed_pages.get_mut(key as usize) {
            Some(page) => page.get_or_insert_with(new_page),
            None => self.later_pages.entry(key).or_insert_with(new_page),
        };
        self.len += usize::from(page[at].is_none());
        page[at].get_or_insert_default()
    }

    pub(crate) fn remove(&mut self, number: GroupNo) -> Option<T> {
        let (key, at) = page_and_position(number);
        let page = self.page_mut(key)?;
        let removed = page.get_mut(at)?.take()?;
        if page.iter().all(Option::is_none) {
            match self.listed_pages.get_mut(key as usize) {
                Some(page) => *page = None,
                None => drop(self.later_pages.remove(&key)),
            }
        }
        self.len -= 1;
        Some(*removed)
    }

    /// The groups from `first` on.
    pub(crate) fn iter_from(&self, first: GroupNo) -> impl Iterator<Item = (GroupNo, &T)> {
        let (first_page, _) = page_and_position(first);
        let listed = self.listed_pages.get(first_page as usize..).unwrap_or_default();
        let listed = listed.iter().zip(first_page..);
        let listed = listed.filter_map(|(page, key)| Some((key, page.as_ref()?)));
        let later = self.later_pages.range(first_page..).map(|(key, page)| (*key, page));
        let slots = listed.chain(later).flat_map(|(key, page)| {
            page.iter().zip(0..PAGE_GROUPS).map(move |(slot, at)| (key * PAGE_GROUPS + at, slot))
        });
        let present = slots.filter_map(|(number, slot)| Some((GroupNo(number), slot.as_deref()?)));
        present.skip_while(move |(number, _)| *number < first)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (GroupNo, &T)> {
        self.iter_from(GroupNo(0))
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        let pages = self.listed_pages.iter_mut().flatten().chain(self.later_pages.values_mut());
        pages.flat_map(|page| page.iter_mut().filter_map(Option::as_deref_mut))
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
