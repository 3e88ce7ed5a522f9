//! Writes zeros into a file.

use crate::files::named_file::NamedFile;
use raftlog_model::IoError;

/// Maximum number of zeros in one write call. The page cache stores the bytes of one call as one
/// unit, and the larger the unit, the slower later small writes into it become.
pub(super) const ZEROS_BYTES: u64 = 64 << 10;
static ZEROS: [u8; 64 << 10] = [0; 64 << 10];

/// Writes zeros at `from..to`. No call crosses a multiple of [`ZEROS_BYTES`].
pub(super) fn write_zeros(file: &NamedFile, from: u64, to: u64) -> Result<(), IoError> {
    let mut at = from;
    while at < to {
        let end = (at + 1).next_multiple_of(ZEROS_BYTES).min(to);
        file.write(at, zeros(end - at))?;
        at = end;
    }
    Ok(())
}

/// `len` zeros, at most [`ZEROS_BYTES`].
pub(super) fn zeros(len: u64) -> &'static [u8] {
    usize::try_from(len).ok().and_then(|len| ZEROS.get(..len)).unwrap_or(&ZEROS)
}
