//! Shows that bytes are the same as when this process last read them.
//!
//! Without SHA instructions, SHA-256 takes longer than all other work on an archive. A job therefore
//! computes it once, and takes a fingerprint from the same buffer. Later passes compare only the
//! fingerprint: XXH3 with 128 bits, which is many times faster. It detects accidental changes, but is
//! not cryptographic, so a fingerprint has a random seed and is never stored.

use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, Write};
use std::sync::LazyLock;

use xxhash_rust::xxh3::Xxh3;

static SEED: LazyLock<u64> = LazyLock::new(|| RandomState::new().hash_one(()));

/// See the [module](self).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Fingerprint(u128);

/// Computes a [`Fingerprint`] piece by piece.
pub(crate) struct Fingerprinter(Box<Xxh3>);

impl Fingerprinter {
    pub fn new() -> Fingerprinter {
        Fingerprinter(Box::new(Xxh3::with_seed(*SEED)))
    }

    pub fn update(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    pub fn finish(self) -> Fingerprint {
        Fingerprint(self.0.digest128())
    }
}

impl fmt::Debug for Fingerprinter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Fingerprinter").finish_non_exhaustive()
    }
}

/// A writer that takes the fingerprint of the bytes that pass through it.
pub(crate) struct FingerprintingWriter<W> {
    sink: W,
    fingerprinter: Fingerprinter,
}

impl<W> FingerprintingWriter<W> {
    pub fn new(sink: W) -> FingerprintingWriter<W> {
        FingerprintingWriter { sink, fingerprinter: Fingerprinter::new() }
    }

    pub fn finish(self) -> Fingerprint {
        self.fingerprinter.finish()
    }
}

impl<W: Write> Write for FingerprintingWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.sink.write(bytes)?;
        self.fingerprinter.update(bytes.get(..written).unwrap_or_default());
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.sink.flush()
    }
}
