//! A set of page numbers.

use std::collections::BTreeMap;

/// Number of 64-bit words in a chunk. Each bit stands for a page.
const CHUNK_WORDS: usize = 512;
const CHUNK_PAGES: u64 = 64 * CHUNK_WORDS as u64;

/// A set of pages, with one bit for each page. Only chunks that contain a page of the set need
/// memory, so the size of the file does not matter.
#[derive(Default)]
pub struct PageSet {
    chunks: BTreeMap<u64, Box<[u64; CHUNK_WORDS]>>,
    len: u64,
}

/// Locates the bit of a page: the chunk, the word in this chunk, and the bit mask.
fn bit_of(page: u64) -> (u64, usize, u64) {
    let inside = page % CHUNK_PAGES;
    (page / CHUNK_PAGES, usize::try_from(inside / 64).unwrap_or_default(), 1 << (inside % 64))
}

impl PageSet {
    /// Adds a page; `false` if it was already in the set.
    pub fn add(&mut self, page: u64) -> bool {
        let (chunk, word, bit) = bit_of(page);
        let chunk = self.chunks.entry(chunk).or_insert_with(|| Box::new([0; CHUNK_WORDS]));
        match chunk.get_mut(word) {
            Some(word) if *word & bit == 0 => {
                *word |= bit;
                self.len += 1;
                true
            }
            _ => false,
        }
    }

    /// Adds `count` pages, starting at `first`. Stops at the first page that is already in the set,
    /// and returns it. This bounds the work on a damaged file that refers to the same pages many
    /// times.
    pub fn add_run(&mut self, first: u64, count: u64) -> Option<u64> {
        (first..first.saturating_add(count)).find(|page| !self.add(*page))
    }

    /// Whether a page is in the set.
    pub fn contains(&self, page: u64) -> bool {
        let (chunk, word, bit) = bit_of(page);
        let word = self.chunks.get(&chunk).and_then(|chunk| chunk.get(word));
        word.is_some_and(|word| word & bit != 0)
    }

    /// Number of pages in the set.
    #[expect(clippy::len_without_is_empty, reason = "no caller asks that")]
    pub fn len(&self) -> u64 {
        self.len
    }
}
