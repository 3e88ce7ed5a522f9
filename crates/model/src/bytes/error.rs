//! The errors of a [`Cursor`](crate::bytes::Cursor), and their conversion to faults.

use std::fmt;

use crate::FaultKind;

/// Why a value could not be read. Offsets are relative to the start of the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BytesError {
    /// The bytes end before the value does.
    Short {
        /// What was expected.
        what: &'static str,
        /// Where it begins.
        offset_bytes: u64,
        /// Bytes that it needs.
        needed_bytes: u64,
        /// Bytes that are left.
        found_bytes: u64,
    },
    /// A number is larger than its limit.
    Bounds {
        /// What the number is.
        what: &'static str,
        /// The position just after the number.
        offset_bytes: u64,
        /// The number.
        value: u64,
        /// The largest allowed number.
        limit: u64,
    },
    /// A varint does not end within ten bytes, or has more than 64 bits.
    VarintTooLong {
        /// What was expected.
        what: &'static str,
        /// Where it begins.
        offset_bytes: u64,
    },
    /// A varint can be read, but has more bytes than its value needs.
    VarintOverlong {
        /// What was expected.
        what: &'static str,
        /// Where it begins.
        offset_bytes: u64,
        /// Its length in bytes.
        found_bytes: u64,
    },
}

impl BytesError {
    /// The offset at which the value begins. For [`BytesError::Bounds`], this is the offset just
    /// after the number.
    pub(crate) fn offset_bytes(&self) -> u64 {
        match self {
            BytesError::Short { offset_bytes, .. }
            | BytesError::Bounds { offset_bytes, .. }
            | BytesError::VarintTooLong { offset_bytes, .. }
            | BytesError::VarintOverlong { offset_bytes, .. } => *offset_bytes,
        }
    }
}

impl From<BytesError> for FaultKind {
    fn from(error: BytesError) -> FaultKind {
        match error {
            BytesError::Short { what, needed_bytes, found_bytes, .. } => {
                FaultKind::Short { what, needed_bytes, found_bytes }
            }
            BytesError::Bounds { what, value, limit, .. } => {
                FaultKind::Bounds { what, value, limit }
            }
            BytesError::VarintTooLong { what, .. } => FaultKind::Field {
                what,
                expected: "a number of at most 64 bits".to_owned(),
                found: "a longer number".to_owned(),
            },
            BytesError::VarintOverlong { what, found_bytes, .. } => FaultKind::Field {
                what,
                expected: "a number in its shortest form".to_owned(),
                found: format!("a number padded to {found_bytes} bytes"),
            },
        }
    }
}

impl fmt::Display for BytesError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at byte {}", FaultKind::from(*self), self.offset_bytes())
    }
}

impl std::error::Error for BytesError {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_error_becomes_a_fault_kind_and_a_place() {
        let short = BytesError::Short {
            what: "header",
            offset_bytes: 4096,
            needed_bytes: 64,
            found_bytes: 10,
        };
        assert_eq!(
            FaultKind::from(short),
            FaultKind::Short { what: "header", needed_bytes: 64, found_bytes: 10 }
        );
        let bounds = BytesError::Bounds { what: "length", offset_bytes: 8, value: 900, limit: 512 };
        assert_eq!(
            FaultKind::from(bounds),
            FaultKind::Bounds { what: "length", value: 900, limit: 512 }
        );
        let overlong =
            BytesError::VarintOverlong { what: "index", offset_bytes: 3, found_bytes: 2 };
        assert!(overlong.to_string().contains("index"));
        assert!(overlong.to_string().contains("byte 3"));
    }
}
