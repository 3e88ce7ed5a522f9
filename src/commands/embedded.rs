//! The completion scripts, manual pages and JSON Schemas in the program. `build.rs` compresses them,
//! because they would add about 1.5 MB to it.

use std::io::read_to_string;

use flate2::read::DeflateDecoder;

use crate::ui::failure::{Failure, Kind, Result};

/// A compressed file.
#[derive(Clone, Copy)]
pub(super) struct Embedded(pub &'static [u8]);

/// The [`Embedded`] file whose path in the package consists of these parts.
macro_rules! embedded {
    ($($part:literal),*) => {
        Embedded(include_bytes!(concat!(env!("OUT_DIR"), "/", $($part),*)))
    };
}
pub(super) use embedded;

impl Embedded {
    pub fn text(self) -> Result<String> {
        read_to_string(DeflateDecoder::new(self.0)).map_err(|error| {
            Failure::new(Kind::Internal, format!("cannot unpack a part of the program: {error}"))
                .hint("install raftlog again")
        })
    }
}
