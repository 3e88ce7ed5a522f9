//! Compressed copies of segments. A copy is one LZ4 frame, whose blocks are compressed
//! independently of each other, so that a reader unpacks only the blocks that it needs.

use std::io;
use std::sync::{Mutex, PoisonError};

use super::{BLOCK_BYTES, CopyFormat, LZ4_SUFFIX};
use raftlog_vfs::{VfsFile, read_exact_at};

/// The header of an LZ4 frame: magic number, independent blocks of up to 256 KiB, no checksums,
/// because segments have their own.
const HEADER: [u8; 7] = [0x04, 0x22, 0x4d, 0x18, 0x60, 0x50, 0xfb];
/// Set in a block's length field if the block is not compressed.
const UNCOMPRESSED: u32 = 1 << 31;
/// Maximum number of blocks in a copy. The largest segment has fewer.
const BLOCKS_MAX: usize = 1 << 15;

/// The format of compressed copies. Its trailer is a block of length 0, which ends the LZ4 frame.
pub(in crate::files) const FORMAT: CopyFormat =
    CopyFormat { suffix: LZ4_SUFFIX, header: &HEADER, encode_block: pack, trailer: &[0; 4] };

/// Compresses a block if that makes it smaller, and prefixes it with its length.
fn pack(bytes: &[u8]) -> Vec<u8> {
    let packed = lz4_flex::block::compress(bytes);
    let is_smaller = packed.len() < bytes.len();
    let (flag, content) = if is_smaller { (0, packed.as_slice()) } else { (UNCOMPRESSED, bytes) };
    let len = u32::try_from(content.len()).unwrap_or_default() | flag;
    [&len.to_le_bytes(), content].concat()
}

/// Reads a compressed file as if it were not compressed. A block that cannot be decompressed reads
/// as zeros, and an impossible length ends the file. Other damage yields wrong bytes. In all three
/// cases, the checksums inside the segment reveal the damage.
pub(super) struct Unpacked {
    file: Box<dyn VfsFile>,
    /// Offset of each block in the file, and its length with the [`UNCOMPRESSED`] bit.
    blocks: Vec<(u64, u32)>,
    /// Size of the unpacked content, in bytes.
    size: u64,
    /// Number and content of the block that was unpacked most recently.
    recent: Mutex<(usize, Vec<u8>)>,
}

impl Unpacked {
    /// Finds the blocks of a compressed file.
    pub(super) fn open(file: Box<dyn VfsFile>) -> io::Result<Unpacked> {
        let (packed_size, mut blocks) = (file.size()?, Vec::new());
        let mut header = [0; HEADER.len()];
        file.read_at(0, &mut header)?;
        let mut at = header.len() as u64;
        while header == HEADER && blocks.len() < BLOCKS_MAX {
            let mut len = [0; 4];
            file.read_at(at, &mut len)?;
            let len = u32::from_le_bytes(len);
            let end = at + 4 + u64::from(len & !UNCOMPRESSED);
            if len == 0 || (len & !UNCOMPRESSED) as usize > BLOCK_BYTES || end > packed_size {
                break;
            }
            blocks.push((at + 4, len));
            at = end;
        }
        let last = blocks.len().saturating_sub(1);
        let recent = Mutex::new((usize::MAX, Vec::new()));
        let mut unpacked = Unpacked { file, blocks, size: 0, recent };
        unpacked.size = (last * BLOCK_BYTES + unpacked.unpack(last)?.len()) as u64;
        Ok(unpacked)
    }

    /// Unpacks a block. A block number past the end yields no bytes.
    fn unpack(&self, number: usize) -> io::Result<Vec<u8>> {
        let Some((at, len)) = self.blocks.get(number).copied() else { return Ok(Vec::new()) };
        let mut bytes = vec![0; (len & !UNCOMPRESSED) as usize];
        read_exact_at(self.file.as_ref(), at, &mut bytes)?;
        if len & UNCOMPRESSED == 0 {
            let mut unpacked = vec![0; BLOCK_BYTES];
            let unpacked_len = lz4_flex::block::decompress_into(&bytes, &mut unpacked);
            if unpacked_len.is_err() {
                unpacked.fill(0);
            }
            unpacked.truncate(unpacked_len.unwrap_or(BLOCK_BYTES));
            bytes = unpacked;
        }
        // All blocks except the last one have this length, unless one is damaged.
        if number + 1 < self.blocks.len() {
            bytes.resize(BLOCK_BYTES, 0);
        }
        Ok(bytes)
    }
}

impl VfsFile for Unpacked {
    fn read_at(&self, offset: u64, buf: &mut [u8]) -> io::Result<usize> {
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        let (mut at, mut filled) = (usize::try_from(offset).unwrap_or(usize::MAX), 0);
        while let Some(room) = buf.get_mut(filled..).filter(|room| !room.is_empty()) {
            let number = at / BLOCK_BYTES;
            if recent.0 != number {
                *recent = (number, self.unpack(number)?);
            }
            let rest = recent.1.get(at % BLOCK_BYTES..).unwrap_or_default();
            let count = rest.len().min(room.len());
            // If `rest` is empty, the file ends here.
            let (Some(into), Some(from @ [_, ..])) = (room.get_mut(..count), rest.get(..count))
            else {
                break;
            };
            into.copy_from_slice(from);
            (at, filled) = (at + count, filled + count);
        }
        Ok(filled)
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.size)
    }

    fn write_at(&self, _offset: u64, _bytes: &[u8]) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn allocate(&self, _size: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn set_size(&self, _size: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn sync_data(&self) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn sync(&self) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}
