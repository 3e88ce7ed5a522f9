//! Skips over zero-filled space, and makes it. Preallocated files contain long runs of zeros, so
//! all of this works on whole blocks, which is fast even in debug builds.

static ZEROS: [u8; 4096] = [0; 4096];

fn is_zero(block: &[u8]) -> bool {
    ZEROS.starts_with(block)
}

/// Position of the first byte that is not zero.
pub fn first_nonzero(bytes: &[u8]) -> Option<usize> {
    let begin = bytes.chunks(ZEROS.len()).position(|block| !is_zero(block))? * ZEROS.len();
    let inside = bytes.get(begin..)?.iter().position(|byte| *byte != 0)?;
    Some(begin + inside)
}

/// Position of the last byte that is not zero.
pub fn last_nonzero(bytes: &[u8]) -> Option<usize> {
    let (number, block) = bytes.chunks(ZEROS.len()).enumerate().rfind(|(_, it)| !is_zero(it))?;
    Some(number * ZEROS.len() + block.iter().rposition(|byte| *byte != 0)?)
}

/// Sets the length of a buffer. New bytes are zeros.
pub fn set_len(bytes: &mut Vec<u8>, len: usize) {
    if len > bytes.capacity() {
        // `vec!` gets zeroed memory from the system, which costs nothing until it is used.
        let mut longer = vec![0; len];
        if let Some(front) = longer.get_mut(..bytes.len()) {
            front.copy_from_slice(bytes);
        }
        *bytes = longer;
    }
    while bytes.len() < len {
        bytes.extend_from_slice(ZEROS.get(..len - bytes.len()).unwrap_or(&ZEROS));
    }
    bytes.truncate(len);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nonzero_byte_is_found_at_any_offset() {
        for len in [0, 1, 4095, 4096, 4097, 10_000] {
            let mut bytes = vec![0; len];
            assert_eq!((first_nonzero(&bytes), last_nonzero(&bytes)), (None, None));
            for at in [0, 1, 4095, 4096, 9_999] {
                let Some(byte) = bytes.get_mut(at) else { continue };
                *byte = 1;
                assert_eq!((first_nonzero(&bytes), last_nonzero(&bytes)), (Some(at), Some(at)));
                bytes[at] = 0;
            }
        }
    }

    #[test]
    fn a_buffer_keeps_its_bytes_and_grows_by_zeros() {
        let (mut bytes, mut model) = (Vec::new(), Vec::new());
        for len in [3, 10_000, 5, 9_000, 0, 4096, 20_000] {
            set_len(&mut bytes, len);
            model.resize(len, 0);
            assert_eq!(bytes, model);
            bytes.fill(7);
            model.fill(7);
        }
    }
}
