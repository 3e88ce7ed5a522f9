//! Walks over a B+ tree page by page, and checks the order of its keys.

use std::cmp::Ordering;

use crate::api::StoreError;
use crate::containers::btree::PageBuffer;
use raftlog_model::{FaultKind, Finding};

/// The field in the fault for a key that is out of order.
#[doc(hidden)]
pub const KEY_OF_PAGE: &str = "a key of a page";

/// Maximum tree depth that is read. Sound trees have at most ten levels.
pub(crate) const DEPTH_MAX: usize = 64;
/// Maximum number of bytes that are read ahead. Entry payloads share the read-ahead buffer, so
/// holding one payload keeps the whole buffer in memory.
const READ_AHEAD_BYTES_MAX: u64 = 128 * 1024;

/// The keys of a page, in ascending order.
pub trait Keys {
    /// Number of keys.
    fn key_count(&self) -> usize;
    /// The n-th key, or an empty slice if there is none.
    fn key(&self, n: usize) -> &[u8];
}

/// Meaning of the keys in a branch.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum BranchKeys {
    /// Key n is the lowest key of child n.
    Lowest,
    /// Key n is the highest key of child n; the last child has no key.
    Highest,
}

/// A tree format.
pub trait Tree {
    /// A reference to a page, as stored in its parent.
    type Child: Clone;
    /// A checked leaf.
    type Leaf: Keys;
    /// A checked branch.
    type Branch: Keys + Clone;

    /// Meaning of the branch keys in this format.
    const BRANCH_KEYS: BranchKeys;
    /// How many overflow pages a child is assumed to have, in formats whose branches do not record
    /// the size of their children. Overflow pages continue a page that is too long.
    const OVERFLOW_PAGES: u64;

    /// The n-th child of a branch.
    fn child(branch: &Self::Branch, n: usize) -> Option<Self::Child>;

    /// Reads and checks a page. The callback `needed_bytes` returns how many bytes to read into
    /// `buffer`, counted from the start of the page, so that the next pages are read ahead.
    fn read(
        &self,
        child: &Self::Child,
        buffer: &mut PageBuffer,
        needed_bytes: &dyn Fn() -> u64,
    ) -> Result<Node<Self::Leaf, Self::Branch>, StoreError>;

    /// Offset and length of a page, excluding any overflow pages that its parent does not record.
    fn extent(&self, child: &Self::Child) -> (u64, u64);

    /// Creates a fault at the location of a page.
    fn fault(&self, child: &Self::Child, kind: FaultKind) -> Finding;

    /// Compares two keys; `None` if their order is unknown.
    fn compare(&self, one: &[u8], other: &[u8]) -> Option<Ordering> {
        Some(one.cmp(other))
    }

    /// Formats a key for a message. An eight-byte key that begins with a zero is probably a log
    /// index, and is shown as a number. Other keys are shown as text.
    fn describe_key(&self, key: &[u8]) -> String {
        const SHOWN: usize = 64;
        match <[u8; 8]>::try_from(key) {
            Ok(number) if number.first() == Some(&0) => u64::from_be_bytes(number).to_string(),
            _ => key.get(..SHOWN).unwrap_or(key).escape_ascii().to_string(),
        }
    }
}

/// A checked page.
pub enum Node<Leaf, Branch> {
    /// Keys and values.
    Leaf(Leaf),
    /// Keys and children.
    Branch(Branch),
}

pub(super) type VisitOf<T> = Visit<<T as Tree>::Leaf, <T as Tree>::Branch, <T as Tree>::Child>;

/// One step of a walk.
pub enum Visit<Leaf, Branch, Child> {
    /// A branch. The pages below it follow.
    Branch(Branch),
    /// A leaf.
    Leaf(Leaf),
    /// A damaged page. The walk continues after it.
    Damaged(Damaged<Child>),
}

/// The range in which the keys of a page must lie, according to the branches above it.
#[derive(Clone, Debug, Default)]
pub struct Bounds {
    /// Lower bound.
    pub lower: Option<Vec<u8>>,
    /// Upper bound.
    pub upper: Option<Vec<u8>>,
}

/// A damaged page. Its keys are missing.
#[derive(Debug)]
pub struct Damaged<Child> {
    /// The reference to the page.
    pub child: Child,
    /// What is wrong with the page.
    pub fault: Box<Finding>,
    /// The bounds of its keys.
    pub bounds: Bounds,
}

struct Level<T: Tree> {
    branch: T::Branch,
    bounds: Bounds,
    /// Position of the next child to visit.
    next: Option<usize>,
    /// Whether the children are known to be leaves. This is `false` until a child has been read and
    /// has turned out to be a leaf.
    has_leaves: bool,
}

/// The key that separates child `n` from the child before it; `None` if the branch does not contain
/// this key.
fn separator<T: Tree>(branch: &T::Branch, n: usize) -> Option<&[u8]> {
    let key = match T::BRANCH_KEYS {
        BranchKeys::Lowest => n,
        BranchKeys::Highest => n.checked_sub(1)?,
    };
    (key < branch.key_count()).then(|| branch.key(key))
}

impl<T: Tree> Level<T> {
    /// The lower and the upper bound of the keys of child `n`.
    fn bounds_of(&self, n: usize) -> [Option<&[u8]>; 2] {
        let lower = separator::<T>(&self.branch, n).or(self.bounds.lower.as_deref());
        let upper = separator::<T>(&self.branch, n + 1).or(self.bounds.upper.as_deref());
        [lower, upper]
    }
}

fn child_count<T: Tree>(branch: &T::Branch) -> usize {
    branch.key_count() + usize::from(T::BRANCH_KEYS == BranchKeys::Highest)
}

/// Says whether a key of a branch is lower than all keys that a walk is to visit.
type IsBefore = Box<dyn Fn(&[u8]) -> bool + Send + Sync>;

/// Where a walk begins.
enum Start {
    Key(Vec<u8>),
    /// For keys whose order only the caller knows.
    After(IsBefore),
}

/// A walk over one tree in key order. Each branch comes before the pages below it, and every page
/// is checked when it is read.
///
/// The walk keeps one branch per level in memory. A damaged tree cannot cause an endless loop,
/// because the keys of a page must lie inside the bounds of its parents, the bounds of different
/// children never overlap, and the depth is limited. If many branches refer to the same pages, the
/// walk ends when it has used up the read budget of its [`PageBuffer`], which limits the total
/// number of bytes read.
pub struct Walk<T: Tree> {
    tree: T,
    root: Option<T::Child>,
    start: Option<Start>,
    is_backwards: bool,
    stack: Vec<Level<T>>,
    buffer: PageBuffer,
}

impl<T: Tree> Walk<T> {
    /// Starts at `root`; an empty tree may have none.
    pub fn new(tree: T, root: impl Into<Option<T::Child>>) -> Walk<T> {
        let (root, start, stack) = (root.into(), None, Vec::new());
        Walk { tree, root, start, is_backwards: false, stack, buffer: PageBuffer::default() }
    }

    /// Skips pages that only hold keys before `key`.
    pub fn starting_at(mut self, key: &[u8]) -> Walk<T> {
        self.start = Some(Start::Key(key.to_vec()));
        self
    }

    /// Skips the pages for whose highest key `is_before` is true.
    pub(crate) fn skipping(
        mut self,
        is_before: impl Fn(&[u8]) -> bool + Send + Sync + 'static,
    ) -> Walk<T> {
        self.start = Some(Start::After(Box::new(is_before)));
        self
    }

    /// Walks towards the first key: from the last key, or from the key of [`Walk::starting_at`].
    pub fn backwards(mut self) -> Walk<T> {
        self.is_backwards = true;
        self
    }

    /// Reads with the buffer of an earlier walk over another tree of the file, so that both walks
    /// share one read budget.
    pub fn with_buffer(mut self, buffer: PageBuffer) -> Walk<T> {
        self.buffer = buffer;
        self
    }

    /// The buffer, for a walk over the next tree.
    pub fn into_buffer(self) -> PageBuffer {
        self.buffer
    }

    /// The next page, or `None` at the end. A damaged page is returned as [`Visit::Damaged`]. Only
    /// a failure to read the file is an error.
    pub fn step(&mut self) -> Option<Result<VisitOf<T>, StoreError>> {
        if let Some(root) = self.root.take() {
            return Some(self.enter(root, 0));
        }
        loop {
            let level = self.stack.last_mut()?;
            let next = level.next.and_then(|at| Some((at, T::child(&level.branch, at)?)));
            let Some((at, child)) = next else {
                self.stack.pop();
                continue;
            };
            level.next = if self.is_backwards { at.checked_sub(1) } else { Some(at + 1) };
            return Some(self.enter(child, at));
        }
    }

    /// Calls `find` on each readable leaf, and returns the first `Some`.
    pub fn find_leaf<R>(
        mut self,
        find: impl Fn(&T::Leaf) -> Option<R>,
    ) -> Result<Option<R>, StoreError> {
        while let Some(visit) = self.step() {
            if let Visit::Leaf(leaf) = visit?
                && let Some(found) = find(&leaf)
            {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// Skips everything below the branch that [`Walk::step`] has just returned.
    pub fn skip_below(&mut self) {
        self.stack.pop();
    }

    /// Skips and returns the siblings that follow the leaf that [`Walk::step`] has just returned.
    /// If `step` has just returned a branch, this skips the children of that branch instead.
    pub(crate) fn skip_siblings(&mut self) -> Vec<T::Child> {
        let Some(level) = self.stack.last_mut() else { return Vec::new() };
        let first = level.next.take().into_iter();
        first.flat_map(|first| (first..).map_while(|n| T::child(&level.branch, n))).collect()
    }

    /// Skips up to `count` of the siblings that [`Walk::skip_siblings`] would skip.
    pub(super) fn skip(&mut self, count: usize) {
        if let Some(level) = self.stack.last_mut() {
            level.next = level.next.and_then(|next| next.checked_add(count));
            level.next.take_if(|next| *next >= child_count::<T>(&level.branch));
        }
    }

    /// The size of the first of those siblings.
    pub(super) fn next_sibling_bytes(&self) -> Option<u64> {
        let level = self.stack.last()?;
        Some(self.tree.extent(&T::child(&level.branch, level.next?)?).1)
    }

    /// The number of branches above the next page.
    pub(super) fn depth(&self) -> usize {
        self.stack.len()
    }

    /// The bounds of the child `at` of the deepest branch. The root has none.
    fn bounds_of(&self, at: usize) -> [Option<&[u8]>; 2] {
        self.stack.last().map(|parent| parent.bounds_of(at)).unwrap_or_default()
    }

    fn copied_bounds_of(&self, at: usize) -> Bounds {
        let [lower, upper] = self.bounds_of(at).map(|bound| bound.map(<[u8]>::to_vec));
        Bounds { lower, upper }
    }

    /// Reads a page, which has the position `at` in its parent. If it is a branch, its children are
    /// the next pages.
    fn enter(&mut self, child: T::Child, at: usize) -> Result<VisitOf<T>, StoreError> {
        match self.read(&child, at) {
            Ok(Node::Leaf(leaf)) => {
                self.stack.last_mut().into_iter().for_each(|level| level.has_leaves = true);
                Ok(Visit::Leaf(leaf))
            }
            Ok(Node::Branch(branch)) => {
                let (next, bounds) =
                    (Some(self.start_position(&branch)), self.copied_bounds_of(at));
                let level = Level { branch: branch.clone(), bounds, next, has_leaves: false };
                self.stack.push(level);
                Ok(Visit::Branch(branch))
            }
            Err(StoreError::Fault(fault)) => {
                Ok(Visit::Damaged(Damaged { child, fault, bounds: self.copied_bounds_of(at) }))
            }
            Err(error) => Err(error),
        }
    }

    fn read(
        &mut self,
        child: &T::Child,
        at: usize,
    ) -> Result<Node<T::Leaf, T::Branch>, StoreError> {
        if self.stack.len() >= DEPTH_MAX {
            let (value, limit) = (self.stack.len() as u64 + 1, DEPTH_MAX as u64);
            let kind = FaultKind::Bounds { what: "depth of a tree", value, limit };
            return Err(self.tree.fault(child, kind).into());
        }
        // If the parent has already yielded a leaf, all its children are leaves. A forward walk
        // needs these leaves one after the other, so they are read together.
        let parent = self.stack.last().filter(|level| level.has_leaves && !self.is_backwards);
        let needed = || parent.map_or(0, |parent| bytes_to_next_gap(&self.tree, parent, child));
        let node = self.tree.read(child, &mut self.buffer, &needed)?;
        match self.key_fault(&node, self.bounds_of(at)) {
            Some(kind) => Err(self.tree.fault(child, kind).into()),
            None => Ok(node),
        }
    }

    /// Position of the first child to visit in this branch.
    fn start_position(&self, branch: &T::Branch) -> usize {
        let last = child_count::<T>(branch).saturating_sub(1);
        let Some(start) = &self.start else { return if self.is_backwards { last } else { 0 } };
        let (mut low, mut high) = (0, last);
        while low < high {
            let middle = low.midpoint(high);
            let separator = separator::<T>(branch, middle + 1).unwrap_or_default();
            let is_after_middle = match start {
                Start::After(is_before) => is_before(separator),
                Start::Key(start) => match self.tree.compare(separator, start) {
                    Some(Ordering::Less) => true,
                    Some(Ordering::Equal) => T::BRANCH_KEYS == BranchKeys::Lowest,
                    Some(Ordering::Greater) | None => false,
                },
            };
            (low, high) = if is_after_middle { (middle + 1, high) } else { (low, middle) };
        }
        low
    }

    /// Checks that a page has keys, that they ascend, and that they are inside the bounds set by
    /// its parents. Only a root leaf may be empty.
    fn key_fault(
        &self,
        node: &Node<T::Leaf, T::Branch>,
        [lower, upper]: [Option<&[u8]>; 2],
    ) -> Option<FaultKind> {
        let keys: &dyn Keys = match node {
            Node::Leaf(leaf) if leaf.key_count() == 0 => {
                return (!self.stack.is_empty()).then(|| FaultKind::Field {
                    what: "element count of a non-root leaf",
                    expected: "at least 1".to_owned(),
                    found: "0".to_owned(),
                });
            }
            Node::Leaf(leaf) => leaf,
            Node::Branch(branch) => branch,
        };
        let wrong = |expected: &str, key| {
            let (expected, found) = (expected.to_owned(), self.tree.describe_key(key));
            Some(FaultKind::Field { what: KEY_OF_PAGE, expected, found })
        };
        let first = keys.key(0);
        let mut previous = first;
        for n in 1..keys.key_count() {
            let key = keys.key(n);
            if self.tree.compare(previous, key).is_some_and(Ordering::is_ge) {
                return wrong("above the previous key", key);
            }
            previous = key;
        }
        let last = previous;
        let compare = |bound: Option<&[u8]>, key| self.tree.compare(bound?, key);
        let has_lowest_keys = T::BRANCH_KEYS == BranchKeys::Lowest;
        match (compare(lower, first), compare(upper, last)) {
            (Some(Ordering::Greater), _) => wrong("not below the key of its parent", first),
            (Some(Ordering::Equal), _) if !has_lowest_keys => {
                wrong("above the key of its parent", first)
            }
            (_, Some(Ordering::Less)) => wrong("below the next key of its parent", last),
            (_, Some(Ordering::Equal)) if has_lowest_keys => {
                wrong("below the next key of its parent", last)
            }
            _ => None,
        }
    }
}

/// The read-ahead length for `child`, which covers the page and the siblings that directly follow
/// it in the file. A sibling still counts as following directly if the gap before it is small
/// enough to consist of overflow pages.
fn bytes_to_next_gap<T: Tree>(tree: &T, parent: &Level<T>, child: &T::Child) -> u64 {
    let (start, len) = tree.extent(child);
    let overflow_bytes = len.saturating_mul(T::OVERFLOW_PAGES);
    let mut end = start.saturating_add(len);
    let next = parent.next.unwrap_or(usize::MAX);
    for sibling in (next..).map_while(|n| T::child(&parent.branch, n)) {
        let (offset, len) = tree.extent(&sibling);
        let sibling_end = offset.saturating_add(len);
        let is_gap = offset < end || offset - end > overflow_bytes;
        if is_gap || sibling_end - start > READ_AHEAD_BYTES_MAX {
            break;
        }
        end = sibling_end;
    }
    if end - start <= len {
        return len;
    }
    (end - start).saturating_add(overflow_bytes).min(READ_AHEAD_BYTES_MAX)
}
