//! The checksums of a redb file, as a conversion records them. The engine does not read them.

/// What a conversion records about the file of the old log.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OldLogStamp {
    /// The last index of the log at the conversion, or 0.
    pub last_index: u64,
    /// Where the file has checksums of 16 bytes, in little-endian order.
    pub offsets: Vec<u64>,
    /// The file is unchanged as long as each of these checksums has one of these values.
    pub checksums: Vec<u128>,
}

impl OldLogStamp {
    /// The value for the member `old_log_stamp` of the note.
    pub fn to_text(&self) -> String {
        let offsets = Vec::from_iter(self.offsets.iter().map(u64::to_string));
        let checksums = Vec::from_iter(self.checksums.iter().map(|sum| format!("{sum:x}")));
        format!("{}:{}:{}", self.last_index, offsets.join(","), checksums.join(","))
    }
}
