//! Corrects the checksums in mutated files, so that the fuzzer reaches the code that runs after
//! they are verified. A file that is too damaged to parse keeps its wrong checksums.

mod raft_engine;
mod rocksdb;

use raftlog::bytes::{crc32c_resumed, put_varint, split_varint};
use raftlog::fastlog::format::{
    ANCHOR_FILE, ANCHOR_MAGIC, FRAME_HEADER_BYTES, FRAMES_OFFSET, LogUid, PAGE_BYTES, SECTOR_BYTES,
    SEGMENT_MAGIC, SEGMENT_SUFFIX, SYNC_MAGIC, SYNC_PAGE_OFFSET, Salt, SegmentNo,
};
use xxhash_rust::xxh3::xxh3_128;

use crate::input::Input;

fn u16_at(bytes: &[u8], at: usize) -> Option<usize> {
    Some(u16::from_le_bytes(bytes.get(at..at + 2)?.try_into().ok()?) as usize)
}
fn u32_at(bytes: &[u8], at: usize) -> Option<usize> {
    Some(u32::from_le_bytes(bytes.get(at..at.checked_add(4)?)?.try_into().ok()?) as usize)
}
fn u64_at(bytes: &[u8], at: usize) -> Option<u64> {
    Some(u64::from_le_bytes(bytes.get(at..at.checked_add(8)?)?.try_into().ok()?))
}
/// Writes `new` at `at`, unless that would go past the end of the file.
fn put(bytes: &mut [u8], at: usize, new: &[u8]) {
    if let Some(old) = bytes.get_mut(at..at + new.len()) {
        old.copy_from_slice(new);
    }
}

/// Corrects the checksums in all files of an input for `target`.
pub fn fix(target: &str, input: &mut Input) {
    match target {
        "fastlog" => return fix_fastlog(input),
        "etcd-wal" => return fix_etcd(input),
        "keys" if input.files.iter().any(|(name, _)| name.contains("member/wal/")) => {
            fix_etcd(input)
        }
        "requests" => return,
        "raft-engine" => return raft_engine::fix(input),
        "dqlite" => return input.files.iter_mut().for_each(|(_, bytes)| fix_dqlite(bytes)),
        "rocksdb" => return rocksdb::fix(input),
        _ => {}
    }
    for (name, bytes) in &mut input.files {
        if bytes.starts_with(b"redb") {
            fix_redb(bytes);
        } else if name.contains("member/wal/") && target == "keys" {
            continue;
        } else if name.ends_with(".wal") {
            fix_raft_wal(bytes);
        } else if name.ends_with(".snap") {
            fix_etcd_snapshot(bytes);
        } else {
            fix_boltdb(bytes);
        }
    }
}

/// A segment of dqlite is a version and batches. Each has a checksum of its header and one of its data.
fn fix_dqlite(bytes: &mut [u8]) {
    let checksum = |covered: &[u8]| {
        let bit = |sum: u32, _| (sum << 1) ^ ((sum >> 31) * 0x04c1_1db7);
        covered.iter().fold(0, |sum, byte| (0..8).fold(sum ^ u32::from(*byte) << 24, bit))
    };
    let fix_batch = |bytes: &mut [u8], at: usize| {
        let count = u64_at(bytes, at + 8).filter(|count| (1..1 << 16).contains(count))? as usize;
        let data = at + 16 + 16 * count;
        let sizes = (0..count).map(|entry| u32_at(bytes, at + 28 + 16 * entry));
        let end = data + sizes.sum::<Option<usize>>()?;
        let sums = [checksum(bytes.get(at + 8..data)?), checksum(bytes.get(data..end)?)];
        put(bytes, at, &sums.map(u32::to_le_bytes).concat());
        Some(end)
    };
    let mut next = Some(8);
    while let Some(at) = next {
        next = fix_batch(bytes, at);
    }
}

fn fnv1a(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

/// In BoltDB, only the first two pages have checksums. The page size is 1 KiB to 128 KiB.
fn fix_boltdb(bytes: &mut [u8]) {
    const PAGE_HEADER_BYTES: usize = 16;
    const MAGIC: [u8; 4] = [0xed, 0xda, 0x0c, 0xed];
    /// Offset of the checksum from the magic number. The checksum covers the bytes up to here.
    const CHECKSUM_AT: usize = 56;
    let pages = std::iter::once(0).chain((0..8).map(|power| 1024usize << power));
    for at in pages.map(|page| page + PAGE_HEADER_BYTES) {
        let has_magic = bytes.get(at..).is_some_and(|meta| meta.starts_with(&MAGIC));
        // BoltDB does not check a checksum of 0.
        if has_magic && u64_at(bytes, at + CHECKSUM_AT) != Some(0) {
            let Some(covered) = bytes.get(at..at + CHECKSUM_AT) else { continue };
            let checksum = fnv1a(covered);
            put(bytes, at + CHECKSUM_AT, &checksum.to_le_bytes());
        }
    }
}

/// A redb file, which consists of B-trees. A page's checksum is stored in its parent; a root's
/// checksum is stored next to its page number. Pages are grouped into regions of equal size.
struct Redb<'b> {
    bytes: &'b mut [u8],
    /// Pages at the beginning of a region that hold no data.
    region_header_pages: u64,
    region_data_pages: u64,
    /// How many pages may still be read. In a damaged file, page pointers can form a cycle.
    reads_left: u32,
}

/// What the leaves of a tree in a redb file hold.
#[derive(Clone, Copy)]
struct Content {
    /// The fixed key length; `None` for variable-length keys.
    key_bytes: Option<usize>,
    /// The fixed value length; `None` for variable-length values.
    value_bytes: Option<usize>,
    /// Whether each value describes a table, which is a tree of its own.
    lists_tables: bool,
}

fn fix_redb(bytes: &mut [u8]) {
    /// Offsets of the two commit slots. A slot points to the roots of the trees.
    const SLOTS: [usize; 2] = [64, 192];
    /// Offsets, within a slot, of the roots of the two table lists: user tables and system tables.
    const ROOTS: [usize; 2] = [8, 40];
    const SLOT_CHECKSUM_AT: usize = 112;
    const REGION_PAGES_MAX: u64 = 1 << 20;
    let (Some(header_pages), Some(data_pages)) = (u32_at(bytes, 16), u32_at(bytes, 20)) else {
        return;
    };
    let mut file = Redb {
        bytes,
        region_header_pages: (header_pages as u64).min(REGION_PAGES_MAX),
        region_data_pages: (data_pages as u64).min(REGION_PAGES_MAX),
        reads_left: 3000,
    };
    let tables = Content { key_bytes: None, value_bytes: None, lists_tables: true };
    for slot in SLOTS {
        for (n, root) in ROOTS.into_iter().enumerate() {
            let has_root = file.bytes.get(slot + 1 + n).is_some_and(|flag| *flag != 0);
            if has_root {
                file.fix_tree(slot + root, tables, 0);
            }
        }
        let Some(covered) = file.bytes.get(slot..slot + SLOT_CHECKSUM_AT) else { continue };
        let checksum = xxh3_128(covered);
        put(file.bytes, slot + SLOT_CHECKSUM_AT, &checksum.to_le_bytes());
    }
}

impl Redb<'_> {
    /// Corrects the checksums of the tree whose root pointer, a page number followed by a checksum,
    /// is at offset `at`. The tree of a table hangs below a leaf of a table list. `depth` is the
    /// number of pages that were passed on the way to this tree's root, or 0 for a table list.
    fn fix_tree(&mut self, at: usize, content: Content, depth: u32) {
        let Some(page) = u64_at(self.bytes, at) else { return };
        if let Some(checksum) = self.fix_page(page, content, depth) {
            put(self.bytes, at + 8, &checksum.to_le_bytes());
        }
    }

    /// Corrects the checksums in a page and in all pages below it. Returns the checksum of the page
    /// itself, or `None` if the page is damaged.
    fn fix_page(&mut self, page: u64, content: Content, depth: u32) -> Option<u128> {
        const DEPTH_MAX: u32 = 12;
        const BRANCH: u8 = 2;
        const LEAF: u8 = 1;
        self.reads_left = self.reads_left.checked_sub(1)?;
        // A page number encodes the page's size as a power of two, its region, and its position in
        // the region, counted in pages of that size.
        let order = (page >> 59).min(20);
        let page_bytes = 4096u64 << order;
        let region = page >> 20 & 0xf_ffff;
        let position = (page & 0xf_ffff) & (0xf_ffff >> order);
        let region_pages = self.region_header_pages + self.region_data_pages;
        let data_start = (1 + region * region_pages + self.region_header_pages) * 4096;
        let at = usize::try_from(data_start + position * page_bytes).ok()?;
        let len_max = self.bytes.len().checked_sub(at)?.min(page_bytes as usize);
        if depth > DEPTH_MAX {
            return None;
        }
        let key_count = u16_at(self.bytes, at + 2)?;
        let len = match *self.bytes.get(at)? {
            // A branch holds the children's checksums, their page numbers, the end offset of each
            // key, and the keys.
            BRANCH => {
                let children = key_count + 1;
                for n in 0..children {
                    let child = u64_at(self.bytes, at + 8 + 16 * children + 8 * n)?;
                    if let Some(checksum) = self.fix_page(child, content, depth + 1) {
                        put(self.bytes, at + 8 + 16 * n, &checksum.to_le_bytes());
                    }
                }
                let key_ends = 8 + 24 * children;
                match content.key_bytes {
                    Some(key_bytes) => key_ends + key_bytes.checked_mul(key_count)?,
                    None => u32_at(self.bytes, at + key_ends + 4 * key_count.checked_sub(1)?)?,
                }
            }
            // A leaf holds the end offsets of its keys and values, then the keys, then the values.
            // End offsets are omitted for fixed-length keys or values.
            LEAF => {
                let last = key_count.checked_sub(1)?;
                let mut keys_start = 4;
                let (mut key_ends, mut value_ends) = (0, 0);
                if content.key_bytes.is_none() {
                    key_ends = keys_start;
                    keys_start += 4 * key_count;
                }
                if content.value_bytes.is_none() {
                    value_ends = keys_start;
                    keys_start += 4 * key_count;
                }
                let keys_end = match content.key_bytes {
                    Some(key_bytes) => keys_start + key_bytes.checked_mul(key_count)?,
                    None => u32_at(self.bytes, at + key_ends + 4 * last)?,
                };
                if content.lists_tables {
                    let mut value_start = keys_end;
                    for n in 0..key_count {
                        let value_end = u32_at(self.bytes, at + value_ends + 4 * n)?;
                        self.fix_table(at + value_start, depth);
                        value_start = value_end;
                    }
                }
                match content.value_bytes {
                    Some(value_bytes) => keys_end + value_bytes.checked_mul(key_count)?,
                    None => u32_at(self.bytes, at + value_ends + 4 * last)?,
                }
            }
            _ => return None,
        };
        (len <= len_max).then(|| xxh3_128(&self.bytes[at..at + len]))
    }

    /// Corrects the checksums of the table that is described at `at`.
    fn fix_table(&mut self, at: usize, depth: u32) {
        const MULTIMAP: u8 = 4;
        // A flag byte of 1 means that a fixed key or value length follows.
        let fixed_bytes = |bytes: &[u8], at: usize| match bytes.get(at) {
            Some(1) => u32_at(bytes, at + 1),
            _ => None,
        };
        let key_bytes = fixed_bytes(self.bytes, at + 42);
        // In a multimap, each key has a list of values, so the value length is never fixed.
        let is_multimap = self.bytes.get(at) == Some(&MULTIMAP);
        let value_bytes = fixed_bytes(self.bytes, at + 47).filter(|_| !is_multimap);
        let has_root = self.bytes.get(at + 9) == Some(&1);
        if has_root {
            let content = Content { key_bytes, value_bytes, lists_tables: false };
            self.fix_tree(at + 10, content, depth + 1);
        }
    }
}

/// In a hashicorp/raft-wal segment, a commit frame has a checksum of everything since the
/// previous commit frame.
fn fix_raft_wal(bytes: &mut [u8]) {
    const FILE_HEADER_BYTES: usize = 32;
    const FRAME_HEADER_BYTES: usize = 8;
    const ENTRY: u8 = 1;
    const INDEX: u8 = 2;
    const COMMIT: u8 = 3;
    let (mut covered_from, mut at) = (0, FILE_HEADER_BYTES);
    while let (Some(kind), Some(len)) = (bytes.get(at).copied(), u32_at(bytes, at + 4)) {
        match kind {
            COMMIT => {
                let checksum = crc32c_resumed(0, &bytes[covered_from..at]);
                put(bytes, at + 4, &checksum.to_le_bytes());
                at += FRAME_HEADER_BYTES;
                covered_from = at;
            }
            ENTRY | INDEX => at += FRAME_HEADER_BYTES + len.next_multiple_of(8),
            _ => return,
        }
    }
}

/// An etcd WAL record is a protobuf message with the fields type, checksum and data. Their tags
/// are 0x08, 0x10 and 0x1a. The checksum covers the data of this record and of all earlier ones.
struct EtcdRecord<'b> {
    kind: u8,
    checksum: u64,
    before_checksum: &'b [u8],
    after_checksum: &'b [u8],
}

impl EtcdRecord<'_> {
    /// Splits a record; `None` if it does not begin with type and checksum.
    fn split(record: &[u8]) -> Option<EtcdRecord<'_>> {
        let [0x08, kind @ 0..=0x7f, 0x10, rest @ ..] = record else { return None };
        let (checksum, after_checksum) = split_varint(rest)?;
        Some(EtcdRecord { kind: *kind, checksum, before_checksum: &record[..3], after_checksum })
    }

    fn data(&self) -> &[u8] {
        match self.after_checksum {
            [0x1a, rest @ ..] => split_varint(rest).map(|(_, data)| data).unwrap_or_default(),
            _ => &[],
        }
    }
}

/// The indexes of `input.files`, sorted by file name.
fn sorted_by_name(input: &Input) -> Vec<usize> {
    let mut order: Vec<usize> = (0..input.files.len()).collect();
    order.sort_by(|a, b| input.files[*a].0.cmp(&input.files[*b].0));
    order
}

fn fix_etcd(input: &mut Input) {
    let mut previous = None;
    for n in sorted_by_name(input) {
        let (name, bytes) = &mut input.files[n];
        if name.ends_with(".snap") {
            fix_etcd_snapshot(bytes);
        } else if name.ends_with(".wal") {
            *bytes = with_etcd_checksums(bytes, &mut previous);
        } else {
            fix_boltdb(bytes);
        }
    }
}

/// Copies an etcd WAL segment, correcting its checksums. A record can become longer or shorter,
/// because a checksum is stored as a varint. `previous` is the checksum of the previous record, or
/// `None` before the first record.
fn with_etcd_checksums(bytes: &[u8], previous: &mut Option<u32>) -> Vec<u8> {
    /// A record of this type only repeats the previous checksum, at the beginning of a segment.
    const CHECKSUM_RECORD: u8 = 4;
    let (mut out, mut at) = (Vec::with_capacity(bytes.len()), 0);
    // Each record is preceded by a 64-bit word whose low 56 bits are the record length. If the top
    // bit is set, the low three bits of the top byte are the length of the padding after the
    // record.
    while let Some(word) = u64_at(bytes, at).filter(|word| *word != 0) {
        let len = (word & ((1 << 56) - 1)) as usize;
        let padding_bytes = if word >> 63 == 1 { (word >> 56 & 7) as usize } else { 0 };
        let Some(record) = at.checked_add(8 + len).and_then(|end| bytes.get(at + 8..end)) else {
            break;
        };
        let next = at + 8 + len + padding_bytes;
        let Some(padding) = bytes.get(at + 8 + len..next) else { break };
        let Some(parts) = EtcdRecord::split(record) else {
            out.extend_from_slice(&bytes[at..next]);
            at = next;
            continue;
        };
        let checksum = match (parts.kind, *previous) {
            (CHECKSUM_RECORD, Some(previous)) => previous,
            (CHECKSUM_RECORD, None) => parts.checksum as u32,
            (_, previous) => crc32c_resumed(previous.unwrap_or(0), parts.data()),
        };
        *previous = Some(checksum);
        let mut new = parts.before_checksum.to_vec();
        put_varint(&mut new, checksum.into());
        new.extend_from_slice(parts.after_checksum);
        let (word, padding) = match new.len() == len {
            true => (word, padding.to_vec()),
            false => {
                let padding_bytes = new.len().next_multiple_of(8) - new.len();
                let flags = match padding_bytes {
                    0 => 0,
                    _ => 1 << 63 | (padding_bytes as u64) << 56,
                };
                (new.len() as u64 | flags, vec![0; padding_bytes])
            }
        };
        out.extend_from_slice(&word.to_le_bytes());
        out.extend_from_slice(&new);
        out.extend_from_slice(&padding);
        at = next;
    }
    out.extend_from_slice(bytes.get(at..).unwrap_or_default());
    // If the segment grew, restore its old size, provided that this removes only zeros.
    if out.len() > bytes.len() && out[bytes.len()..].iter().all(|byte| *byte == 0) {
        out.truncate(bytes.len());
    }
    out
}

/// An etcd snapshot file is a protobuf message with a checksum (tag 0x08) and the data that it
/// covers (tag 0x12).
fn fix_etcd_snapshot(bytes: &mut Vec<u8>) {
    let [0x08, rest @ ..] = bytes.as_slice() else { return };
    let Some((_, after_checksum)) = split_varint(rest) else { return };
    let [0x12, length_and_data @ ..] = after_checksum else { return };
    let Some((_, data)) = split_varint(length_and_data) else { return };
    let mut out = vec![0x08];
    put_varint(&mut out, crc32c_resumed(0, data).into());
    out.extend_from_slice(after_checksum);
    *bytes = out;
}

/// Corrects the checksum at the end of a sector in a FastLog file.
fn fix_sector(bytes: &mut [u8], at: usize, salt: Salt) {
    let checksum_at = at + SECTOR_BYTES - 4;
    let Some(covered) = bytes.get(at..checksum_at) else { return };
    let checksum = salt.checksum(covered);
    put(bytes, checksum_at, &checksum.0.to_le_bytes());
}

/// Reads the log UID from the FastLog sector at offset `sector`.
fn log_uid(bytes: &[u8], sector: usize) -> Option<LogUid> {
    Some(LogUid(bytes.get(sector + 16..sector + 32)?.try_into().ok()?))
}

/// Corrects the checksums in a FastLog store. See `crates/fastlog/src/FORMAT.md` for the format.
fn fix_fastlog(input: &mut Input) {
    /// Offsets in the segment header.
    const SEGMENT_NO_AT: usize = 32;
    const PREVIOUS_CHECKSUM_AT: usize = 56;
    // The checksum of the last frame of the previous segment.
    let mut previous = None;
    for n in sorted_by_name(input) {
        let (name, bytes) = &mut input.files[n];
        if name.ends_with(ANCHOR_FILE) {
            for slot in [0, PAGE_BYTES as usize] {
                let has_magic =
                    bytes.get(slot..).is_some_and(|sector| sector.starts_with(&ANCHOR_MAGIC));
                if let Some(uid) = log_uid(bytes, slot).filter(|_| has_magic) {
                    fix_sector(bytes, slot, Salt::new(uid, SegmentNo(0)));
                }
            }
        }
        if !name.ends_with(SEGMENT_SUFFIX) || !bytes.starts_with(&SEGMENT_MAGIC) {
            continue;
        }
        let (Some(uid), Some(number)) = (log_uid(bytes, 0), u64_at(bytes, SEGMENT_NO_AT)) else {
            continue;
        };
        let salt = Salt::new(uid, SegmentNo(number));
        if let Some(previous) = previous {
            put(bytes, PREVIOUS_CHECKSUM_AT, &u32::to_le_bytes(previous));
        }
        fix_sector(bytes, 0, salt);
        let sync_page = SYNC_PAGE_OFFSET as usize;
        for slot in [sync_page, sync_page + SECTOR_BYTES] {
            if bytes.get(slot..).is_some_and(|sector| sector.starts_with(&SYNC_MAGIC)) {
                fix_sector(bytes, slot, salt);
            }
        }
        let before_frames = u32_at(bytes, PREVIOUS_CHECKSUM_AT).unwrap_or(0) as u32;
        previous = Some(fix_frames(bytes, salt, before_frames));
    }
}

/// Corrects the checksums of all frames in a FastLog segment. Each frame also repeats the checksum
/// of the preceding frame; `previous` is that value for the first frame. Returns the checksum of
/// the last frame.
fn fix_frames(bytes: &mut [u8], salt: Salt, mut previous: u32) -> u32 {
    /// Offsets in the frame header. The checksum comes first, and covers everything after it.
    const LEN_AT: usize = 4;
    const TYPE_AT: usize = 8;
    const PREVIOUS_AT: usize = 12;
    let mut at = FRAMES_OFFSET as usize;
    while let Some(payload_len) = u32_at(bytes, at + LEN_AT) {
        let end = at + FRAME_HEADER_BYTES + payload_len;
        if bytes.get(at + TYPE_AT).is_none_or(|kind| *kind == 0) || end > bytes.len() {
            break;
        }
        put(bytes, at + PREVIOUS_AT, &previous.to_le_bytes());
        previous = salt.checksum(&bytes[at + LEN_AT..end]).0;
        put(bytes, at, &previous.to_le_bytes());
        at = end;
    }
    previous
}
