//! The SHA-256 that all jobs use.
//!
//! `ring` uses the processor's SHA instructions, or else its vector instructions. Those are about twice
//! as fast as portable code. Both are assembly, so they are as fast in a build without optimisation.

use std::fmt;

use ring::digest::{Context, SHA256};

/// A SHA-256.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Sha(pub [u8; 32]);

impl Sha {
    /// The SHA-256 of the concatenation of `parts`.
    pub fn of(parts: &[&[u8]]) -> Sha {
        let mut sha256 = Sha256::new();
        for part in parts {
            sha256.update(part);
        }
        sha256.finish()
    }
}

impl fmt::Display for Sha {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&data_encoding::HEXLOWER.encode(&self.0))
    }
}

impl fmt::Debug for Sha {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Sha({self})")
    }
}

/// Computes a [`Sha`] piece by piece.
#[derive(Clone)]
pub(crate) struct Sha256(Context);

impl Sha256 {
    pub fn new() -> Sha256 {
        Sha256(Context::new(&SHA256))
    }

    pub fn update(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    pub fn finish(self) -> Sha {
        let mut bytes = [0; 32];
        bytes.copy_from_slice(self.0.finish().as_ref());
        Sha(bytes)
    }
}

impl fmt::Debug for Sha256 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sha256").finish_non_exhaustive()
    }
}
