//! Compressed copies of segments. A copy is one LZ4 frame, whose blocks are compressed
//! independently of each other, so that a reader unpacks only the blocks that it needs.

use std::io::{self, Read};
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
    let flag = if is_smaller { 0 } else { UNCOMPRESSED };
    let content = if is_smaller { packed.as_slice() } else { bytes };
    let len = u32::try_from(content.len()).unwrap_or_default() | flag;
    [&len.to_le_bytes(), content].concat()
}

/// Reads a compressed file as if it were not compressed. A block that cannot be decompressed reads
/// as zeros, and an impossible length ends the file. Other damage yields wrong bytes. In all three
/// cases, the checksums inside the segment reveal the damage.
pub(super) struct Unpacked {
    file: Box<dyn VfsFile>,
    blocks: Vec<Block>,
    /// Size of the unpacked content, in bytes.
    size: u64,
    recent: Mutex<RecentBlock>,
}

/// Where the content of a block is in the compressed file.
struct Block {
    offset: u64,
    len: u32,
    is_compressed: bool,
}

/// The block that was unpacked most recently.
struct RecentBlock {
    /// `usize::MAX` before the first read.
    number: usize,
    bytes: Vec<u8>,
}

/// Finds the blocks of a compressed file. A file with a different header has none.
fn find_blocks(file: &dyn VfsFile) -> io::Result<Vec<Block>> {
    let file_size = file.size()?;
    let mut blocks = Vec::new();
    let mut header = [0; HEADER.len()];
    file.read_at(0, &mut header)?;
    if header != HEADER {
        return Ok(blocks);
    }
    let mut at = header.len() as u64;
    while blocks.len() < BLOCKS_MAX {
        let mut length_field = [0; 4];
        file.read_at(at, &mut length_field)?;
        let offset = at + length_field.len() as u64;
        let length_field = u32::from_le_bytes(length_field);
        let len = length_field & !UNCOMPRESSED;
        let end = offset + u64::from(len);
        let is_trailer = length_field == 0;
        let is_impossible = len as usize > BLOCK_BYTES || end > file_size;
        if is_trailer || is_impossible {
            break;
        }
        blocks.push(Block { offset, len, is_compressed: length_field & UNCOMPRESSED == 0 });
        at = end;
    }
    Ok(blocks)
}

impl Unpacked {
    pub(super) fn open(file: Box<dyn VfsFile>) -> io::Result<Unpacked> {
        let blocks = find_blocks(file.as_ref())?;
        let last = blocks.len().saturating_sub(1);
        let recent = Mutex::new(RecentBlock { number: usize::MAX, bytes: Vec::new() });
        let mut unpacked = Unpacked { file, blocks, size: 0, recent };
        let last_len = unpacked.unpack(last)?.len();
        unpacked.size = (last * BLOCK_BYTES + last_len) as u64;
        Ok(unpacked)
    }

    /// Unpacks a block. A block number past the end yields no bytes.
    fn unpack(&self, number: usize) -> io::Result<Vec<u8>> {
        let Some(block) = self.blocks.get(number) else { return Ok(Vec::new()) };
        let mut bytes = vec![0; block.len as usize];
        read_exact_at(self.file.as_ref(), block.offset, &mut bytes)?;
        if block.is_compressed {
            let mut unpacked = vec![0; BLOCK_BYTES];
            match lz4_flex::block::decompress_into(&bytes, &mut unpacked) {
                Ok(len) => unpacked.truncate(len),
                Err(_) => unpacked.fill(0),
            }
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
        let mut at = usize::try_from(offset).unwrap_or(usize::MAX);
        let mut filled = 0;
        while let Some(room) = buf.get_mut(filled..)
            && !room.is_empty()
        {
            let number = at / BLOCK_BYTES;
            if recent.number != number {
                *recent = RecentBlock { number, bytes: self.unpack(number)? };
            }
            let mut rest = recent.bytes.get(at % BLOCK_BYTES..).unwrap_or_default();
            if rest.is_empty() {
                // The file ends here.
                break;
            }
            let count = rest.read(room)?;
            at += count;
            filled += count;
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
