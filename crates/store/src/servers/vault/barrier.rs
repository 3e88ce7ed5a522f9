//! What an encrypted value shows without its key (`vault/barrier_aes_gcm.go`). It has the term of its
//! key in four bytes, a version, a nonce, and then the output of AES-GCM.

const NONCE_END: usize = 17;
const TAG_BYTES: usize = 16;

/// The bytes before the nonce.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Header {
    pub term: u32,
    pub version: u8,
}

impl Header {
    /// Also reads a header with a changed byte. `None` for text and protobuf, and so for a value that
    /// Vault Enterprise has wrapped with its seal: these do not begin with zeros.
    pub fn of(value: &[u8]) -> Option<Header> {
        let [a, b, c, d, version] = *value.first_chunk()?;
        let zeros = [a, b, c].into_iter().filter(|byte| *byte == 0).count();
        let header = Header { term: u32::from_be_bytes([a, b, c, d]), version };
        (zeros >= 2 && value.len() >= NONCE_END + TAG_BYTES).then_some(header)
    }

    pub fn is_usual(self) -> bool {
        (1..=0xffff).contains(&self.term) && matches!(self.version, 1 | 2)
    }
}

/// Whether an encrypted value has eight zeros at one of the places where random bytes have them once in
/// 2^64 times. Every run of 15 covers such a place.
pub(super) fn has_zeros(value: &[u8]) -> bool {
    let body = value.get(NONCE_END..).unwrap_or_default();
    let mut words = body.as_chunks::<8>().0.iter().chain(body.last_chunk());
    Header::of(value).is_some_and(Header::is_usual) && words.any(|word| *word == [0; 8])
}
