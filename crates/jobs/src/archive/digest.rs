//! Computes the length, CRC-32 and SHA-256 of a file. The digest of a sparse file can skip its
//! holes (unallocated ranges that read as zeros), so that they cost no time.

use crate::archive::{Fingerprint, Fingerprinter, Sha, Sha256};

/// The digest of a file's content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Digest {
    /// Number of bytes.
    pub bytes: u64,
    /// CRC-32 (IEEE), as in gzip and zip.
    pub crc32: u32,
    /// SHA-256, if it was computed.
    pub sha256: Option<Sha>,
}

/// A [`Digest`], and the fingerprint of the same bytes if that was computed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Digested {
    pub digest: Digest,
    pub fingerprint: Option<Fingerprint>,
}

/// Computes a [`Digest`] piece by piece.
#[derive(Debug)]
pub(crate) struct Digester {
    bytes: u64,
    crc32: flate2::Crc,
    sha256: Option<Sha256>,
    fingerprinter: Option<Fingerprinter>,
}

impl Digester {
    /// Computes CRC-32 and SHA-256.
    pub(crate) fn full() -> Digester {
        Digester { sha256: Some(Sha256::new()), ..Digester::quick() }
    }

    /// Computes only CRC-32.
    pub(crate) fn quick() -> Digester {
        Digester { bytes: 0, crc32: flate2::Crc::new(), sha256: None, fingerprinter: None }
    }

    /// Computes CRC-32, SHA-256, and the fingerprint for later passes over the same bytes.
    pub(crate) fn first_pass() -> Digester {
        Digester { fingerprinter: Some(Fingerprinter::new()), ..Digester::full() }
    }

    /// Computes CRC-32 and the fingerprint.
    pub(crate) fn later_pass() -> Digester {
        Digester { fingerprinter: Some(Fingerprinter::new()), ..Digester::quick() }
    }

    /// Adds the next bytes.
    pub(crate) fn update(&mut self, bytes: &[u8]) {
        self.bytes += bytes.len() as u64;
        self.crc32.update(bytes);
        if let Some(sha256) = &mut self.sha256 {
            sha256.update(bytes);
        }
        if let Some(fingerprinter) = &mut self.fingerprinter {
            fingerprinter.update(bytes);
        }
    }

    /// The digest of all bytes.
    pub(crate) fn finish(self) -> Digest {
        self.digested().digest
    }

    fn digested(self) -> Digested {
        let sha256 = self.sha256.map(Sha256::finish);
        Digested {
            digest: Digest { bytes: self.bytes, crc32: self.crc32.sum(), sha256 },
            fingerprint: self.fingerprinter.map(Fingerprinter::finish),
        }
    }
}

/// Block size for sparse digests, which skip every all-zero block.
const SPARSE_BLOCK_BYTES: usize = 4096;

/// A block of 4096 zeros.
pub(crate) const BLOCK_OF_ZEROS: [u8; SPARSE_BLOCK_BYTES] = [0; SPARSE_BLOCK_BYTES];

/// Computes the digest of a file's whole content, of its stored blocks, or both at once.
///
/// A stored block is a 4096-byte block that is not all zeros. The stored-block digest hashes each
/// such block's offset (8 bytes, little-endian), followed by its bytes.
#[derive(Debug)]
pub(crate) struct ContentDigester {
    whole: Option<Digester>,
    stored: Option<Digester>,
    /// The bytes of the current block so far. Only kept for `stored`.
    block: Vec<u8>,
    /// Number of bytes added so far. Only counted for `stored`.
    size_bytes: u64,
}

impl ContentDigester {
    /// `whole` enables the whole-content digest and `stored` enables the stored-block digest.
    /// `digester` is called once for each enabled digest.
    pub(crate) fn new(digester: fn() -> Digester, whole: bool, stored: bool) -> ContentDigester {
        ContentDigester {
            whole: whole.then(digester),
            stored: stored.then(digester),
            block: Vec::new(),
            size_bytes: 0,
        }
    }

    /// Adds the next bytes.
    pub(crate) fn update(&mut self, bytes: &[u8]) {
        if let Some(whole) = &mut self.whole {
            whole.update(bytes);
        }
        let mut rest = bytes;
        while self.stored.is_some() && !rest.is_empty() {
            let (part, later) =
                rest.split_at(rest.len().min(SPARSE_BLOCK_BYTES - self.block.len()));
            self.block.extend_from_slice(part);
            self.size_bytes += part.len() as u64;
            rest = later;
            if self.block.len() == SPARSE_BLOCK_BYTES {
                self.end_block();
            }
        }
    }

    /// Adds a hole. The whole-content digest still has to hash every zero in the hole.
    pub(crate) fn add_hole(&mut self, len_bytes: u64) {
        let mut bytes_left = len_bytes;
        // The stored-block digest only needs the zeros that complete the current block.
        while bytes_left > 0 && (self.whole.is_some() || !self.block.is_empty()) {
            let part = usize::try_from(bytes_left).unwrap_or(usize::MAX).min(SPARSE_BLOCK_BYTES);
            let part = match self.block.len() {
                0 => part,
                filled => part.min(SPARSE_BLOCK_BYTES - filled),
            };
            self.update(BLOCK_OF_ZEROS.get(..part).unwrap_or_default());
            bytes_left -= part as u64;
        }
        if self.stored.is_some() {
            // Skip whole blocks of zeros, and begin the block in which the hole ends.
            let last_block_bytes =
                usize::try_from(bytes_left % SPARSE_BLOCK_BYTES as u64).unwrap_or_default();
            self.size_bytes += bytes_left;
            self.block
                .extend_from_slice(BLOCK_OF_ZEROS.get(..last_block_bytes).unwrap_or_default());
        }
    }

    /// Stops computing the whole-content digest.
    pub(crate) fn drop_whole(&mut self) {
        self.whole = None;
    }

    /// Returns the whole-content digest and the stored-block digest. Each is `None` if it was not
    /// enabled. The first is also `None` after [`ContentDigester::drop_whole`].
    pub(crate) fn finish(mut self) -> (Option<Digest>, Option<Digest>) {
        self.end_block();
        (self.whole.map(Digester::finish), self.stored.map(Digester::finish))
    }

    /// As [`ContentDigester::finish`], with the fingerprints.
    pub(crate) fn digested(mut self) -> (Option<Digested>, Option<Digested>) {
        self.end_block();
        (self.whole.map(Digester::digested), self.stored.map(Digester::digested))
    }

    fn end_block(&mut self) {
        let is_stored = BLOCK_OF_ZEROS.get(..self.block.len()) != Some(self.block.as_slice());
        if let Some(stored) = self.stored.as_mut().filter(|_| is_stored) {
            let offset = self.size_bytes - self.block.len() as u64;
            stored.update(&offset.to_le_bytes());
            stored.update(&self.block);
        }
        self.block.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digests_match_crc32_and_sha256sum() {
        let mut full = Digester::full();
        full.update(b"1234");
        full.update(b"56789");
        let digest = full.finish();
        assert_eq!((digest.bytes, digest.crc32), (9, 0xcbf4_3926));
        assert_eq!(
            digest.sha256.unwrap().to_string(),
            "15e2b0d3c33891ebb0f1ef609ec419420c20e320ce94c65fbc8c3312448eb225"
        );
        assert_eq!(digest.sha256, Some(Sha::of(&[b"1234", b"56789"])));
        let mut quick = Digester::quick();
        quick.update(b"123456789");
        assert_eq!(quick.finish(), Digest { sha256: None, ..digest });
    }

    #[test]
    fn a_hole_hashes_like_zeros_for_any_chunk_size() {
        let mut content = vec![0u8; 50_000];
        content[5] = 1;
        content[20_000..21_000].fill(2);
        content[49_999] = 3;
        let holes = [(6, 20_000), (21_000, 49_999)];
        let expected = {
            let (whole, stored) = (true, true);
            let mut digester = ContentDigester::new(Digester::full, whole, stored);
            digester.update(&content);
            digester.finish()
        };
        assert_eq!(expected.0.unwrap().sha256, Some(Sha::of(&[&content])));
        for piece_bytes in [1, 7, 4095, 4096, 4097, 50_000] {
            for with_whole in [false, true] {
                let with_stored = true;
                let mut digester = ContentDigester::new(Digester::full, with_whole, with_stored);
                let mut at = 0;
                while at < content.len() {
                    if let Some((_, end)) = holes.iter().find(|(from, _)| *from == at) {
                        digester.add_hole((end - at) as u64);
                        at = *end;
                        continue;
                    }
                    let next_hole = holes.iter().map(|(from, _)| *from).find(|from| *from > at);
                    let end = (at + piece_bytes).min(next_hole.unwrap_or(content.len()));
                    digester.update(&content[at..end]);
                    at = end;
                }
                let (whole, stored) = digester.finish();
                assert_eq!((whole, stored), (expected.0.filter(|_| with_whole), expected.1));
            }
        }
    }
}
