//! The bytes and the file names. All integers are little-endian.

use std::ops::Range;

use crc::{Algorithm, Crc, Table};

use raftlog_model::bytes::{u16_at, u32_at, u64_at};
use raftlog_model::{Entry, EntryKind, IndexRange, LogIndex, Server, Suffrage};

/// The first eight bytes of a segment, a metadata file, and a snapshot's `.meta` and content.
pub const VERSION: [u8; 8] = 1u64.to_le_bytes();
pub const LOCK_FILE: &str = "dqlite-lock";
pub const METADATA_FILES: [&str; 2] = ["metadata1", "metadata2"];
pub const METADATA_BYTES: usize = 32;

const POLYNOMIAL: u32 = 0x04c1_1db7;
static CRC: Crc<u32, Table<16>> = Crc::<u32, Table<16>>::new(&Algorithm {
    width: 32,
    poly: POLYNOMIAL,
    init: 0,
    refin: false,
    refout: false,
    xorout: 0,
    check: 0x89a1_897f,
    residue: 0,
});
const BATCH_ENTRIES_MAX: u64 = 1 << 18;
/// In longer data, other damage would look like one flipped bit more often than once in 4,000.
const MENDED_BYTES_MAX: usize = 128 << 10;

pub fn checksum(bytes: &[u8]) -> u32 {
    CRC.checksum(bytes)
}

/// What the name of a file says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Name {
    Segment(SegmentName),
    /// A segment that the server has put aside at this Unix time in nanoseconds.
    Aside(u64, SegmentName),
    /// With whether it is the `.meta`.
    Snapshot(SnapshotName, bool),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SegmentName {
    Closed(IndexRange),
    Open(u64),
}

/// The fields are in the order in which they decide which snapshot is the newest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SnapshotName {
    pub term: u64,
    pub index: u64,
    stamp: u64,
}

fn number(text: &str) -> Option<u64> {
    text.parse().ok().filter(|_| text.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Whether dqlite takes `name` for that of a closed segment. It also accepts fewer digits than it writes.
pub fn passes_for_segment(name: &str) -> bool {
    let is_index = |text: &str| text.len() <= 16 && number(text).is_some();
    name.split_once('-').is_some_and(|(first, last)| is_index(first) && is_index(last))
}

impl Name {
    pub fn read(name: &str) -> Option<Name> {
        let (word, rest) = name.split_once('-')?;
        match word {
            "corrupt" => {
                let (time, old) = rest.split_once('-')?;
                Some(Name::Aside(number(time)?, SegmentName::read(old)?))
            }
            "snapshot" => {
                let stem = rest.strip_suffix(".meta");
                let numbers =
                    stem.unwrap_or(rest).split('-').map(number).collect::<Option<Vec<_>>>()?;
                let [term, index, stamp] = numbers.try_into().ok()?;
                Some(Name::Snapshot(SnapshotName { term, index, stamp }, stem.is_some()))
            }
            _ => SegmentName::read(name).map(Name::Segment),
        }
    }
}

impl SegmentName {
    fn read(name: &str) -> Option<SegmentName> {
        let index =
            |text: &str| number(text).filter(|it| text.len() == 16 && *it > 0).map(LogIndex);
        match name.split_once('-')? {
            ("open", counter) => number(counter).map(SegmentName::Open),
            (first, last) => IndexRange::new(index(first)?, index(last)?).map(SegmentName::Closed),
        }
    }

    pub fn of_closed(first: u64, last: u64) -> String {
        format!("{first:016}-{last:016}")
    }
}

impl std::fmt::Display for SnapshotName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "snapshot-{}-{}-{}", self.term, self.index, self.stamp)
    }
}

/// The contents of a metadata file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Metadata {
    /// Counts the writes, which go to the two files in turn.
    pub counter: u64,
    pub term: u64,
    pub vote: u64,
}

impl Metadata {
    pub fn read(bytes: &[u8]) -> Option<Metadata> {
        let [counter, term, vote] = [8, 16, 24].map(|at| u64_at(bytes, at).unwrap_or_default());
        let is_valid = bytes.len() == METADATA_BYTES && bytes.starts_with(&VERSION) && counter > 0;
        is_valid.then_some(Metadata { counter, term, vote })
    }

    pub fn bytes(self) -> Vec<u8> {
        [1, self.counter, self.term, self.vote].map(u64::to_le_bytes).concat()
    }
}

/// The header of a batch: two checksums, a count, and 16 bytes for each entry.
#[derive(Clone, Copy)]
pub struct Header<'b>(&'b [u8]);

/// Why there is no header.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum NoHeader {
    Short,
    Count,
}

/// What a header says of an entry.
pub struct Head {
    pub term: u64,
    pub code: u8,
    /// Where its data is, counted from the beginning of the batch.
    pub data: Range<usize>,
}

impl<'b> Header<'b> {
    /// The header at the beginning of `bytes`. Its checksum is not checked yet.
    pub fn read(bytes: &'b [u8]) -> Result<Header<'b>, NoHeader> {
        let count = u64_at(bytes, 8).ok_or(NoHeader::Short)?;
        let count =
            usize::try_from(count).ok().filter(|_| (1..=BATCH_ENTRIES_MAX).contains(&count));
        bytes.get(..16 + 16 * count.ok_or(NoHeader::Count)?).map(Header).ok_or(NoHeader::Short)
    }

    pub fn len(self) -> usize {
        self.0.len()
    }

    pub fn heads(self) -> impl Iterator<Item = Head> + 'b {
        self.0.chunks(16).skip(1).scan(self.len(), |end, head| {
            let start = *end;
            *end = start.saturating_add(usize::try_from(u32_at(head, 12)?).ok()?);
            Some(Head { term: u64_at(head, 0)?, code: *head.get(8)?, data: start..*end })
        })
    }

    /// The length of the whole batch.
    pub fn batch_bytes(self) -> usize {
        self.heads().last().map_or(self.len(), |head| head.data.end)
    }

    pub fn check(self) -> Checksum {
        Checksum::of(self.0, (0, 8))
    }

    /// Checks the data in `batch`, which begins with this header.
    pub fn check_data(self, batch: &[u8]) -> Checksum {
        Checksum::of(batch, (4, self.len()))
    }
}

/// Appends a batch that consists of `entry`. `None` if dqlite cannot have written such an entry.
pub fn put_batch(out: &mut Vec<u8>, entry: &Entry) -> Option<()> {
    let data = entry.payload_bytes();
    let len = u32::try_from(data.len()).ok().filter(|len| len.is_multiple_of(8))?;
    let code = u8::try_from(entry.kind_code?).ok()?;
    let mut header = [1, entry.term.0].map(u64::to_le_bytes).concat();
    header.extend([code, 0, 0, 0]);
    header.extend(len.to_le_bytes());
    out.extend(checksum(&header).to_le_bytes());
    out.extend(checksum(data).to_le_bytes());
    out.extend(header);
    out.extend(data);
    Some(())
}

impl Head {
    pub fn kind(&self) -> EntryKind {
        match self.code {
            1 => EntryKind::Command,
            2 => EntryKind::Barrier,
            3 => EntryKind::Configuration,
            _ => EntryKind::Unknown,
        }
    }
}

/// How bytes agree with their checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Checksum {
    Right,
    /// It is right if this mask flips one bit at this offset.
    Flipped(usize, u8),
    Wrong,
}

impl Checksum {
    /// Checks the bytes from `start` on against the checksum at `stored_at`.
    fn of(bytes: &[u8], (stored_at, start): (usize, usize)) -> Checksum {
        let (Some(stored), Some(covered)) = (u32_at(bytes, stored_at), bytes.get(start..)) else {
            return Checksum::Wrong;
        };
        let difference = stored ^ checksum(covered);
        let bit = difference.trailing_zeros() as usize;
        match difference.count_ones() {
            0 => return Checksum::Right,
            _ if covered.len() > MENDED_BYTES_MAX => return Checksum::Wrong,
            1 => return Checksum::Flipped(stored_at + bit / 8, 1 << (bit % 8)),
            _ => {}
        }
        // The checksum is linear, so each flipped bit makes a difference of its own.
        let next = |sum: &u32| Some((sum << 1) ^ ((sum >> 31) * POLYNOMIAL));
        let mut differences = std::iter::successors(Some(POLYNOMIAL), next).take(8 * covered.len());
        match differences.position(|known| known == difference) {
            Some(bit) => Checksum::Flipped(bytes.len() - 1 - bit / 8, 1 << (bit % 8)),
            None => Checksum::Wrong,
        }
    }
}

/// A text that ends with a zero byte, and its length with that byte.
fn text(bytes: &[u8]) -> Option<(String, usize)> {
    let len = bytes.iter().position(|byte| *byte == 0)?;
    Some((String::from_utf8_lossy(bytes.get(..len)?).into_owned(), len + 1))
}

/// The members in a configuration. Stand-bys and spares are both non-voters.
pub fn members(bytes: &[u8]) -> Option<Vec<Server>> {
    let mut rest = bytes.strip_prefix(&[1])?.get(8..)?;
    let mut servers = Vec::new();
    for _ in 0..u64_at(bytes, 1)? {
        let (id, (address, len)) = (u64_at(rest, 0)?.to_string(), text(rest.get(8..)?)?);
        let suffrage = match rest.get(8 + len)? {
            1 => Suffrage::Voter,
            0 | 2 => Suffrage::Nonvoter,
            _ => return None,
        };
        servers.push(Server { id, address, suffrage });
        rest = rest.get(9 + len..)?;
    }
    (rest.len() < 8).then_some(servers)
}

/// The index, members and bytes of the configuration in a snapshot's `.meta`, if its checksum is right.
pub fn snapshot_members(meta: &[u8]) -> Option<(LogIndex, Vec<Server>, &[u8])> {
    let configuration = meta.get(32..)?.get(..usize::try_from(u64_at(meta, 24)?).ok()?)?;
    let covered = meta.get(16..32 + configuration.len())?;
    let is_right = meta.starts_with(&VERSION) && u32_at(meta, 8)? == checksum(covered);
    Some((LogIndex(u64_at(meta, 16)?), members(configuration).filter(|_| is_right)?, configuration))
}

/// A command: the pages that one SQLite transaction has written.
pub struct Transaction<'b> {
    /// The name of the database.
    pub database: String,
    /// Whether the transaction ends with these pages.
    pub commits: bool,
    /// The size of a page.
    pub page_bytes: usize,
    numbers: &'b [u8],
    pages: &'b [u8],
}

impl<'b> Transaction<'b> {
    /// `None` for the old commands, which do nothing now, and for anything else.
    pub fn read(command: &'b [u8]) -> Option<Transaction<'b>> {
        let (database, len) = text(command.strip_prefix(&[1, 2])?.get(6..)?)?;
        let rest = command.get(8 + len.next_multiple_of(8)..)?;
        let count = usize::try_from(u32_at(rest, 16)?).ok()?;
        // As in SQLite, the largest size does not fit into the field.
        let page_bytes =
            Some(usize::from(u16_at(rest, 20)?)).filter(|it| *it > 1).unwrap_or(1 << 16);
        let (numbers, pages) = rest.get(24..)?.split_at_checked(count.checked_mul(8)?)?;
        let commits = *rest.get(12)? == 1;
        (pages.len() == count.checked_mul(page_bytes)?).then_some(Transaction {
            database,
            commits,
            page_bytes,
            numbers,
            pages,
        })
    }

    /// The numbers of the pages, which begin at 1.
    pub fn numbers(&self) -> impl Iterator<Item = u64> + 'b {
        self.numbers.chunks(8).filter_map(|number| u64_at(number, 0))
    }

    /// The number of pages in the database. SQLite writes it into page 1 whenever it changes.
    pub(super) fn database_pages(&self) -> Option<u64> {
        let at = self.numbers().position(|number| number == 1)? * self.page_bytes + 28;
        Some(u32::from_be_bytes(*self.pages.get(at..)?.first_chunk()?).into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checksum_finds_every_flipped_bit() {
        assert_eq!(checksum(b"123456789"), 0x89a1_897f);
        let sound = [&0x89a1_897f_u32.to_le_bytes()[..], b"123456789"].concat();
        assert_eq!(Checksum::of(&sound, (0, 4)), Checksum::Right);
        for (at, mask) in (0..sound.len()).flat_map(|at| (0..8).map(move |bit| (at, 1 << bit))) {
            let mut bytes = sound.clone();
            bytes[at] ^= mask;
            assert_eq!(Checksum::of(&bytes, (0, 4)), Checksum::Flipped(at, mask));
        }
    }
}
