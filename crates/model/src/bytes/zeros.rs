//! Skips over zero-filled space.

/// Position of the first byte that is not zero. Preallocated files contain long runs of zeros, so
/// this compares whole blocks, which is fast even in debug builds.
pub fn first_nonzero(bytes: &[u8]) -> Option<usize> {
    const ZEROS: [u8; 4096] = [0; 4096];
    let is_zero = |block: &[u8]| block == ZEROS.get(..block.len()).unwrap_or_default();
    let begin = bytes.chunks(ZEROS.len()).position(|block| !is_zero(block))? * ZEROS.len();
    let inside = bytes.get(begin..)?.iter().position(|byte| *byte != 0)?;
    Some(begin + inside)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nonzero_byte_is_found_at_any_offset() {
        for len in [0, 1, 4095, 4096, 4097, 10_000] {
            let mut bytes = vec![0; len];
            assert_eq!(first_nonzero(&bytes), None);
            for at in [0, 1, 4095, 4096, 9_999] {
                let Some(byte) = bytes.get_mut(at) else { continue };
                *byte = 1;
                assert_eq!(first_nonzero(&bytes), Some(at));
                bytes[at] = 0;
            }
        }
    }
}
