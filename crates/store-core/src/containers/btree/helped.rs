//! A walk for which a second thread reads and checks the leaves of every other branch, or of all.
//!
//! Both threads walk all branches, so they meet the parents of leaves in the same order. The help
//! ends at the first page that a sound tree would not have, and the walk reads on by itself. So it
//! returns what it would return alone.

use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::{Builder, Scope};

use crate::api::StoreError;
use crate::containers::btree::walk::{Tree, Visit, VisitOf, Walk};

/// The helper leaves the rest of a branch to the walk when it holds this many bytes of its leaves.
const SHARE_BYTES_MAX: u64 = 1 << 20;

/// The branches whose leaves the helper reads.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Help {
    #[default]
    EveryOther,
    /// For a caller that has much work of its own for each leaf.
    All,
}

/// A forward [`Walk`] that may have a helper.
pub(crate) struct Helped<T: Tree> {
    walk: Walk<T>,
    turns: Turns,
    shares: Option<Receiver<Vec<T::Leaf>>>,
    ready: std::vec::IntoIter<T::Leaf>,
}

impl<T: Tree> Helped<T> {
    /// `helper` must be a new walk over the same tree as `walk`, with a buffer of its own.
    pub(crate) fn new<'s>(
        scope: &'s Scope<'s, '_>,
        walk: Walk<T>,
        helper: Option<Walk<T>>,
        extent: Help,
    ) -> Helped<T>
    where
        Walk<T>: Send + 's,
        T::Leaf: Send + 's,
    {
        let shares = helper.and_then(|helper| {
            let (sender, shares) = sync_channel(1);
            let thread = Builder::new().name("walker".to_owned());
            thread.spawn_scoped(scope, move || help(helper, extent, &sender)).ok().map(|_| shares)
        });
        Helped {
            walk,
            turns: Turns { extent, ..Turns::default() },
            shares,
            ready: Vec::new().into_iter(),
        }
    }

    /// As [`Walk::step`].
    pub(crate) fn step(&mut self) -> Option<Result<VisitOf<T>, StoreError>> {
        if let Some(leaf) = self.ready.next() {
            return Some(Ok(Visit::Leaf(leaf)));
        }
        let visit = self.walk.step()?;
        match self.turns.after(&self.walk, &visit) {
            Turn::Helper => {
                let share = self.shares.as_ref().and_then(|shares| shares.recv().ok());
                self.ready = share.unwrap_or_default().into_iter();
                self.walk.skip(self.ready.len());
            }
            Turn::Walk | Turn::Same => {}
            Turn::Irregular => self.shares = None,
        }
        Some(visit)
    }

    /// Ends the help, so that the caller can skip pages. Leaves that were already read still come.
    pub fn alone(&mut self) -> &mut Walk<T> {
        self.shares = None;
        &mut self.walk
    }
}

/// Who reads the siblings of a page.
enum Turn {
    Walk,
    Helper,
    /// The page is not the first leaf of a branch.
    Same,
    /// The page is damaged, or at a depth where a sound tree has none of its kind.
    Irregular,
}

#[derive(Default)]
struct Turns {
    extent: Help,
    leaf_depth: Option<usize>,
    is_below_branch: bool,
    is_helpers: bool,
}

impl Turns {
    fn after<T: Tree>(&mut self, walk: &Walk<T>, visit: &Result<VisitOf<T>, StoreError>) -> Turn {
        let depth = walk.depth();
        match visit {
            Ok(Visit::Branch(_)) if self.leaf_depth.is_none_or(|leaves| depth <= leaves) => {
                self.is_below_branch = true;
                Turn::Same
            }
            Ok(Visit::Leaf(_)) if *self.leaf_depth.get_or_insert(depth) == depth => {
                if !std::mem::take(&mut self.is_below_branch) {
                    return Turn::Same;
                }
                self.is_helpers = self.extent == Help::All || !self.is_helpers;
                if self.is_helpers { Turn::Helper } else { Turn::Walk }
            }
            _ => Turn::Irregular,
        }
    }
}

fn help<T: Tree>(mut walk: Walk<T>, extent: Help, shares: &SyncSender<Vec<T::Leaf>>) -> Option<()> {
    let mut turns = Turns { extent, ..Turns::default() };
    loop {
        let visit = walk.step()?;
        match turns.after(&walk, &visit) {
            Turn::Helper => {
                let (mut leaves, mut bytes) = (Vec::new(), 0u64);
                while let Some(next_bytes) = walk.next_sibling_bytes()
                    && bytes.saturating_add(next_bytes) <= SHARE_BYTES_MAX
                {
                    let Ok(Visit::Leaf(leaf)) = walk.step()? else { return None };
                    leaves.push(leaf);
                    bytes += next_bytes;
                }
                shares.send(leaves).ok()?;
            }
            Turn::Walk => {}
            Turn::Same => continue,
            Turn::Irregular => return None,
        }
        walk.skip(usize::MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::containers::btree::{BranchKeys, Keys, Node, PageBuffer};
    use raftlog_model::{Code, FaultKind, Finding};

    const FAN: u64 = 5;
    const HEIGHT: u32 = 3;

    /// A page is its lowest key and its height. The odd page has another height, or is unreadable.
    struct Numbers {
        odd: ((u64, u32), Option<u32>),
        page_bytes: u64,
    }

    #[derive(Clone)]
    struct Page(Vec<[u8; 8]>, u32);

    impl Keys for Page {
        fn key_count(&self) -> usize {
            self.0.len()
        }

        fn key(&self, n: usize) -> &[u8] {
            self.0.get(n).map_or(&[], |key| key)
        }
    }

    impl Tree for &Numbers {
        type Child = (u64, u32);
        type Leaf = Page;
        type Branch = Page;

        const BRANCH_KEYS: BranchKeys = BranchKeys::Lowest;
        const OVERFLOW_PAGES: u64 = 0;

        fn child(branch: &Page, n: usize) -> Option<(u64, u32)> {
            Some((u64::from_be_bytes(*branch.0.get(n)?), branch.1 - 1))
        }

        fn read(
            &self,
            child: &(u64, u32),
            _: &mut PageBuffer,
            _: &dyn Fn() -> u64,
        ) -> Result<Node<Page, Page>, StoreError> {
            let height = if *child == self.odd.0 { self.odd.1 } else { Some(child.1) };
            let unreadable = || self.fault(child, FaultKind::Note { found: String::new() });
            let height = height.ok_or_else(unreadable)?;
            let keys = (0..FAN).map(|n| (child.0 + n * FAN.pow(child.1)).to_be_bytes());
            let page = Page(keys.collect(), height);
            Ok(if height == 0 { Node::Leaf(page) } else { Node::Branch(page) })
        }

        fn extent(&self, child: &(u64, u32)) -> (u64, u64) {
            (child.0, self.page_bytes)
        }

        fn fault(&self, _: &(u64, u32), kind: FaultKind) -> Finding {
            Finding::new(Code::DAMAGED_DATABASE, kind)
        }

        fn compare(&self, _: &[u8], _: &[u8]) -> Option<std::cmp::Ordering> {
            None
        }
    }

    /// The visits, and how many of them the helper supplied.
    fn visits(tree: &Numbers, help: Option<Help>) -> (Vec<String>, usize) {
        let walk = || Walk::new(tree, (0, HEIGHT));
        std::thread::scope(|scope| {
            let mut helped =
                Helped::new(scope, walk(), help.map(|_| walk()), help.unwrap_or_default());
            let (mut found, mut supplied) = (Vec::new(), 0);
            // The odd page may be its own first child.
            while let Some(visit) = helped.step().filter(|_| found.len() < 1_000) {
                supplied += usize::from(helped.ready.len() > 0);
                found.push(match visit.unwrap() {
                    Visit::Branch(page) => format!("branch {:?}", page.0),
                    Visit::Leaf(page) => format!("leaf {:?}", page.0),
                    Visit::Damaged(damaged) => format!("damaged {:?}", damaged.child),
                });
            }
            (found, supplied)
        })
    }

    #[test]
    fn the_helper_reads_half_of_a_sound_tree_within_its_memory() {
        let tree = |page_bytes| Numbers { odd: ((0, HEIGHT), Some(HEIGHT)), page_bytes };
        assert_eq!(visits(&tree(1), Some(Help::EveryOther)).1, 13 * 4);
        assert_eq!(visits(&tree(1), Some(Help::All)).1, 25 * 4);
        assert_eq!(visits(&tree(SHARE_BYTES_MAX / 2), Some(Help::EveryOther)).1, 13 * 2);
    }

    #[test]
    fn help_changes_no_visit_wherever_a_page_is_odd() {
        for height in 0..HEIGHT {
            for key in (0..FAN.pow(HEIGHT + 1)).step_by(FAN.pow(height + 1) as usize) {
                for odd in [None, Some(0), Some(1), Some(2)] {
                    let page_bytes = if key % 2 == 0 { 1 } else { SHARE_BYTES_MAX / 2 };
                    let tree = Numbers { odd: ((key, height), odd), page_bytes };
                    for help in [Help::EveryOther, Help::All] {
                        assert_eq!(
                            visits(&tree, Some(help)).0,
                            visits(&tree, None).0,
                            "{:?}",
                            tree.odd
                        );
                    }
                }
            }
        }
    }
}
