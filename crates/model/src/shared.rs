//! A reference-counted byte slice for payloads.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::{Deref, Range};
use std::sync::Arc;

/// Immutable bytes that share a buffer. Cloning and slicing copy no data.
///
/// Many payloads may share the buffer of one read, and each of them keeps the whole buffer in
/// memory. To keep a single payload long-term, use [`SharedBytes::detached`].
#[derive(Clone, Default)]
pub struct SharedBytes {
    /// `None` in the default value, which needs no allocation.
    buffer: Option<Arc<Vec<u8>>>,
    start: usize,
    end: usize,
}

impl SharedBytes {
    /// Number of bytes. Unlike `len` of the dereferenced slice, this does not access the buffer.
    #[inline]
    pub fn len(&self) -> usize {
        self.end - self.start
    }

    /// Whether there are no bytes.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// A subslice, or `None` if `range` is out of bounds.
    #[inline]
    pub fn slice(&self, range: Range<usize>) -> Option<SharedBytes> {
        if range.start > range.end || range.end > self.len() {
            return None;
        }
        Some(SharedBytes {
            buffer: self.buffer.clone(),
            start: self.start + range.start,
            end: self.start + range.end,
        })
    }

    /// Whether both are the same part of the same buffer.
    #[doc(hidden)]
    #[inline]
    pub fn is_clone_of(&self, other: &SharedBytes) -> bool {
        self.buffer.as_ref().map(Arc::as_ptr) == other.buffer.as_ref().map(Arc::as_ptr)
            && self.start == other.start
            && self.end == other.end
    }

    /// A copy with a buffer of its own.
    pub fn detached(&self) -> SharedBytes {
        SharedBytes::from(self.to_vec())
    }

    /// Size of the buffer that this value keeps in memory.
    pub fn held_bytes(&self) -> usize {
        self.buffer.as_ref().map_or(0, |buffer| buffer.capacity())
    }
}

impl From<Vec<u8>> for SharedBytes {
    fn from(bytes: Vec<u8>) -> Self {
        let end = bytes.len();
        SharedBytes { buffer: Some(Arc::new(bytes)), start: 0, end }
    }
}

impl From<Arc<Vec<u8>>> for SharedBytes {
    fn from(buffer: Arc<Vec<u8>>) -> Self {
        let end = buffer.len();
        SharedBytes { buffer: Some(buffer), start: 0, end }
    }
}

impl From<&[u8]> for SharedBytes {
    fn from(bytes: &[u8]) -> Self {
        SharedBytes::from(bytes.to_vec())
    }
}

impl Deref for SharedBytes {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        let buffer = self.buffer.as_deref().map_or(&[][..], Vec::as_slice);
        buffer.get(self.start..self.end).unwrap_or_default()
    }
}

impl AsRef<[u8]> for SharedBytes {
    fn as_ref(&self) -> &[u8] {
        self
    }
}

impl PartialEq for SharedBytes {
    fn eq(&self, other: &Self) -> bool {
        same_bytes(self, other)
    }
}

/// Like `==`. An empty slice has no valid address, and `memcmp` with AVX-512 takes a hundred times
/// as long for that as for a short slice.
#[inline]
pub(crate) fn same_bytes(a: &[u8], b: &[u8]) -> bool {
    a.len() == b.len() && (a.is_empty() || a == b)
}

impl Eq for SharedBytes {}

impl Hash for SharedBytes {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (**self).hash(hasher);
    }
}

impl fmt::Debug for SharedBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SharedBytes({} bytes)", self.len())
    }
}

#[cfg(test)]
mod tests {
    use super::SharedBytes;

    #[test]
    fn slices_share_the_buffer_and_stay_inside_it() {
        let whole = SharedBytes::from(vec![1, 2, 3, 4, 5]);
        let part = whole.slice(1..4).expect("inside");
        assert_eq!(&*part, &[2, 3, 4]);
        assert_eq!(&*part.slice(1..2).expect("inside"), &[3]);
        assert!(part.slice(0..4).is_none());
        assert_eq!(part.held_bytes(), whole.held_bytes());
        assert_eq!(part.detached().held_bytes(), 3);
    }
}
