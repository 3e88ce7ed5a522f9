//! The fuzzer's input: a few files, encoded as one byte string. Long runs of zeros are left out, so
//! that the fuzzer mutates data rather than empty space.

/// Maximum total size of an input's files.
pub const FILES_BYTES_MAX: usize = 4 << 20;

#[derive(Clone, Debug, Default)]
pub struct Input {
    /// Whether checksums are corrected before the files are read.
    pub fix_checksums: bool,
    /// Path of the store to open, relative to the directory that holds the files. Empty for the
    /// directory itself.
    pub store_path: String,
    /// The path and content of each file.
    pub files: Vec<(String, Vec<u8>)>,
}

/// A cursor over the unread bytes of an encoded input.
struct Reader<'b>(&'b [u8]);

impl<'b> Reader<'b> {
    fn bytes(&mut self, len: usize) -> Option<&'b [u8]> {
        let (bytes, rest) = self.0.split_at_checked(len)?;
        self.0 = rest;
        Some(bytes)
    }
    fn u8(&mut self) -> Option<u8> {
        Some(self.bytes(1)?[0])
    }
    fn u32(&mut self) -> Option<usize> {
        Some(u32::from_le_bytes(self.bytes(4)?.try_into().ok()?) as usize)
    }
    fn text(&mut self) -> Option<String> {
        let len = self.u8()? as usize;
        String::from_utf8(self.bytes(len)?.to_vec()).ok()
    }
}

impl Input {
    pub fn file(&self, path: &str) -> Option<&[u8]> {
        let (_, bytes) = self.files.iter().find(|(name, _)| name == path)?;
        Some(bytes)
    }

    pub fn decode(data: &[u8]) -> Option<Input> {
        let mut reader = Reader(data);
        let fix_checksums = reader.u8()? & 1 == 1;
        let store_path = reader.text()?;
        let file_count = reader.u8()?;
        let mut files = Vec::new();
        let mut total_bytes = 0;
        for _ in 0..file_count {
            let name = reader.text()?;
            let size = reader.u32()?;
            total_bytes += size;
            if total_bytes > FILES_BYTES_MAX {
                return None;
            }
            let mut bytes = vec![0; size];
            let part_count = reader.u32()?;
            for _ in 0..part_count {
                let (at, len) = (reader.u32()?, reader.u32()?);
                bytes.get_mut(at..at.checked_add(len)?)?.copy_from_slice(reader.bytes(len)?);
            }
            files.push((name, bytes));
        }
        Some(Input { fix_checksums, store_path, files })
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut out = vec![u8::from(self.fix_checksums), self.store_path.len() as u8];
        out.extend_from_slice(self.store_path.as_bytes());
        out.push(self.files.len() as u8);
        for (name, bytes) in &self.files {
            out.push(name.len() as u8);
            out.extend_from_slice(name.as_bytes());
            out.extend_from_slice(&(bytes.len() as u32).to_le_bytes());
            let parts = parts_with_data(bytes);
            out.extend_from_slice(&(parts.len() as u32).to_le_bytes());
            for (at, len) in parts {
                out.extend_from_slice(&(at as u32).to_le_bytes());
                out.extend_from_slice(&(len as u32).to_le_bytes());
                out.extend_from_slice(&bytes[at..at + len]);
            }
        }
        out
    }
}

/// The offset and length of each part of `bytes` between long runs of zeros.
pub fn parts_with_data(bytes: &[u8]) -> Vec<(usize, usize)> {
    /// Shorter runs of zeros stay in a part.
    const LONG_RUN_BYTES: usize = 24;
    let mut parts: Vec<(usize, usize)> = Vec::new();
    let mut at = 0;
    while at < bytes.len() {
        // Skip zeros 16 at a time.
        if bytes.len() - at >= 16 && bytes[at..at + 16] == [0; 16] {
            at += 16;
            continue;
        }
        if bytes[at] == 0 {
            at += 1;
            continue;
        }
        match parts.last_mut() {
            Some((start, len)) if at - (*start + *len) < LONG_RUN_BYTES => *len = at + 1 - *start,
            _ => parts.push((at, 1)),
        }
        at += 1;
    }
    parts
}
