//! Writes and reads tar headers, and validates member names. A member is a file or directory in the
//! archive.

use tar::{EntryType, Header};

use crate::archive::{Error, NameFault};

/// The largest modification time that a ustar header can hold. Later times are clamped to it.
pub(crate) const MTIME_S_MAX: u64 = 0o77_777_777_777;

/// Headers and contents of a tar stream are padded to blocks of this size.
pub(super) const TAR_BLOCK_BYTES: usize = 512;

/// Offsets of the size and checksum fields in a header.
const STORED_SIZE_AT: usize = 124;
const CHECKSUM_AT: usize = 148;

/// Lengths of ustar's `name` and `prefix` fields. A long name is split between them at a slash.
const NAME_BYTES_MAX: usize = 100;
const PREFIX_BYTES_MAX: usize = 155;

/// The type of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberKind {
    /// A regular file.
    File,
    /// A directory.
    Directory,
    /// Any other type, with a description such as "a symbolic link".
    Other(&'static str),
}

/// A member of an archive, as its header describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Relative path, without a trailing slash.
    pub name: String,
    /// Its type.
    pub kind: MemberKind,
    /// File size; 0 for a directory.
    pub size_bytes: u64,
    /// Permission bits, `0o7777` at most.
    pub mode: u32,
    /// Modification time, in whole seconds since 1970. raftlog writes at most `MTIME_S_MAX`, but
    /// an archive from another program may hold a later time.
    pub mtime_s: u64,
}

/// Checks that `name` is a valid member name: a relative path that fits in a header. It must have
/// no empty, `.` or `..` components, no backslashes and no control characters.
///
/// # Errors
/// What is wrong with the name.
pub(crate) fn check_name(name: &str) -> Result<(), NameFault> {
    if name.is_empty() {
        return Err(NameFault::Empty);
    }
    if name.starts_with('/') {
        return Err(NameFault::Absolute);
    }
    if name.contains('\\') {
        return Err(NameFault::Backslash);
    }
    if name.chars().any(char::is_control) {
        return Err(NameFault::Control);
    }
    if name.split('/').any(|part| matches!(part, "" | "." | "..")) {
        return Err(NameFault::Climbs);
    }
    split_name(name).map(|_| ()).ok_or(NameFault::TooLong)
}

/// `bytes` rounded up to whole blocks.
pub(super) fn padded(bytes: u64) -> u64 {
    bytes.checked_next_multiple_of(TAR_BLOCK_BYTES as u64).unwrap_or(bytes)
}

/// Splits `name` into ustar's `prefix` and `name` fields; `None` if it does not fit into them. One
/// byte is reserved for a directory's trailing slash.
fn split_name(name: &str) -> Option<(&str, &str)> {
    if name.len() < NAME_BYTES_MAX {
        return Some(("", name));
    }
    name.match_indices('/')
        .filter_map(|(slash, _)| Some((name.get(..slash)?, name.get(slash + 1..)?)))
        .find(|(prefix, rest)| prefix.len() <= PREFIX_BYTES_MAX && rest.len() < NAME_BYTES_MAX)
}

fn write_text(field: &mut [u8], text: &str) {
    for (to, from) in field.iter_mut().zip(text.bytes()) {
        *to = from;
    }
}

/// The header of `member`. Equal members have equal headers.
pub(super) fn header_of(member: &Member) -> Result<Header, Error> {
    let refused = |reason| Error::Name { name: member.name.clone(), reason };
    check_name(&member.name).map_err(refused)?;
    let mut header = Header::new_ustar();
    if let Some(ustar) = header.as_ustar_mut() {
        let (prefix, name) = split_name(&member.name).ok_or(refused(NameFault::TooLong))?;
        write_text(&mut ustar.prefix, prefix);
        write_text(&mut ustar.name, name);
        if member.kind == MemberKind::Directory
            && let Some(end) = ustar.name.get_mut(name.len())
        {
            *end = b'/';
        }
    }
    header.set_entry_type(match member.kind {
        MemberKind::Directory => EntryType::Directory,
        MemberKind::File | MemberKind::Other(_) => EntryType::Regular,
    });
    header.set_mode(member.mode & 0o7777);
    header.set_uid(0);
    header.set_gid(0);
    header.set_size(member.size_bytes);
    header.set_mtime(member.mtime_s.min(MTIME_S_MAX));
    header.set_cksum();
    Ok(header)
}

/// The headers of the symbolic link `member`. A target that does not fit into the header precedes it, in
/// the format of GNU tar.
pub(super) fn link_headers(member: &Member, target: &[u8]) -> Result<Vec<u8>, Error> {
    let mut blocks = Vec::new();
    if target.len() > NAME_BYTES_MAX {
        let mut long = Header::new_gnu();
        write_text(&mut long.as_old_mut().name, "././@LongLink");
        long.set_entry_type(EntryType::GNULongLink);
        long.set_mode(0o644);
        long.set_uid(0);
        long.set_gid(0);
        long.set_size(target.len() as u64 + 1);
        long.set_cksum();
        blocks = [long.as_bytes(), target, &[0]].concat();
        blocks.resize(blocks.len().next_multiple_of(TAR_BLOCK_BYTES), 0);
    }
    let mut header = header_of(member)?;
    header.set_entry_type(EntryType::Symlink);
    for (to, from) in header.as_old_mut().linkname.iter_mut().zip(target) {
        *to = *from;
    }
    header.set_cksum();
    blocks.extend_from_slice(header.as_bytes());
    Ok(blocks)
}

/// What is wrong with a header: the field, what it should be, and what it is.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct HeaderFault {
    pub what: &'static str,
    pub expected: &'static str,
    pub found: String,
}

/// Parses the header in `block` and verifies its checksum. Accepts headers from any tar program.
pub(super) fn verified_header(block: &[u8; TAR_BLOCK_BYTES]) -> Result<Header, HeaderFault> {
    let header = Header::from_byte_slice(block);
    let (before, rest) = block.split_at(CHECKSUM_AT);
    let after = rest.get(8..).unwrap_or_default();
    let sum: u32 = before.iter().chain(after).map(|byte| u32::from(*byte)).sum();
    // The checksum field counts as eight spaces.
    if header.cksum().ok() == Some(sum + 8 * u32::from(b' ')) {
        return Ok(header.clone());
    }
    Err(HeaderFault {
        what: "the header of a file in the archive",
        expected: "the right checksum",
        found: "damaged: its checksum is wrong".to_owned(),
    })
}

/// The member that `header` describes. `long_name` comes from a preceding extension header.
pub(super) fn member_of(
    header: &Header,
    long_name: Option<Vec<u8>>,
) -> Result<Member, HeaderFault> {
    let raw = long_name.unwrap_or_else(|| header.path_bytes().into_owned());
    let name = String::from_utf8_lossy(&raw).replace('\\', "/");
    let kind = match header.entry_type().as_byte() {
        b'5' => MemberKind::Directory,
        // Old tars have no type for directories.
        0 if name.ends_with('/') => MemberKind::Directory,
        // `7` is a contiguous file, and `S` is a GNU sparse file.
        0 | b'0' | b'7' | b'S' => MemberKind::File,
        other => MemberKind::Other(describe_type(other)),
    };
    let size_bytes = stored_size(header)?;
    // Links, devices, directories and pipes have no content, even if the header has a size.
    let has_no_content = matches!(header.entry_type().as_byte(), b'1'..=b'6');
    Ok(Member {
        name: normalised_name(&name).to_owned(),
        kind,
        size_bytes: if has_no_content { 0 } else { size_bytes },
        // Some tar programs leave the mode field empty.
        mode: header.mode().unwrap_or_default() & 0o7777,
        mtime_s: header.mtime().unwrap_or_default(),
    })
}

/// Strips the leading `./` and the trailing `/` that some tar programs write.
fn normalised_name(name: &str) -> &str {
    let mut name = name.trim_end_matches('/');
    while let Some(rest) = name.strip_prefix("./") {
        name = rest.trim_start_matches('/');
    }
    if name == "." { "" } else { name }
}

/// A part of a sparse file that the archive stores. Everything between two extents is zeros.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extent {
    /// Offset in the file.
    pub offset_bytes: u64,
    /// Number of bytes.
    pub len_bytes: u64,
}

/// Number of extent slots in a sparse file's header.
const EXTENTS_IN_HEADER: usize = 4;
/// Number of extent slots in each continuation block after the header.
const EXTENTS_IN_BLOCK: usize = 21;
/// Offsets of two fields in a sparse file's header: the extents, and the size including holes.
const EXTENTS_AT: usize = 386;
const WHOLE_SIZE_AT: usize = 483;
/// Size of a numeric header field.
const NUMBER_BYTES: usize = 12;
/// Size of an extent in a header: its offset and its length.
const EXTENT_BYTES: usize = 2 * NUMBER_BYTES;

/// The headers of a sparse file in GNU tar format. Only `extents` are stored.
pub(super) fn sparse_headers(member: &Member, extents: &[Extent]) -> Result<Vec<u8>, Error> {
    let refused = |reason| Error::Name { name: member.name.clone(), reason };
    check_name(&member.name).map_err(refused)?;
    if !fits_sparse_header(&member.name) {
        return Err(refused(NameFault::TooLong));
    }
    let mut header = Header::new_gnu();
    if let Some(gnu) = header.as_gnu_mut() {
        write_text(&mut gnu.name, &member.name);
    }
    header.set_entry_type(EntryType::GNUSparse);
    header.set_mode(member.mode & 0o7777);
    header.set_uid(0);
    header.set_gid(0);
    header.set_size(extents.iter().map(|extent| extent.len_bytes).sum());
    header.set_mtime(member.mtime_s.min(MTIME_S_MAX));
    // GNU tar ends the file at its last extent, whatever size the header gives. So a trailing hole
    // needs an empty extent at the end of the file.
    let mut extents = extents.to_vec();
    let end = extents.last().map_or(0, |last| last.offset_bytes.saturating_add(last.len_bytes));
    if end < member.size_bytes {
        extents.push(Extent { offset_bytes: member.size_bytes, len_bytes: 0 });
    }
    let (first, rest) = extents.split_at(extents.len().min(EXTENTS_IN_HEADER));
    let bytes = header.as_mut_bytes();
    put_extents(bytes, EXTENTS_AT, EXTENTS_IN_HEADER, (first, !rest.is_empty()));
    put_number(bytes, WHOLE_SIZE_AT, member.size_bytes);
    header.set_cksum();
    let mut blocks = header.as_bytes().to_vec();
    let mut parts = rest.chunks(EXTENTS_IN_BLOCK).peekable();
    while let Some(part) = parts.next() {
        let mut block = [0; TAR_BLOCK_BYTES];
        put_extents(&mut block, 0, EXTENTS_IN_BLOCK, (part, parts.peek().is_some()));
        blocks.extend_from_slice(&block);
    }
    Ok(blocks)
}

/// Whether a file with this name can be stored as a sparse file, without its holes. A sparse header
/// has no `prefix` field, so it cannot hold a long name.
pub(crate) fn fits_sparse_header(name: &str) -> bool {
    name.len() < NAME_BYTES_MAX
}

/// Writes `extents` into the array of `slots` entries at `offset`. The flag after the array is set
/// if a continuation block follows.
fn put_extents(
    block: &mut [u8],
    offset: usize,
    slots: usize,
    (extents, has_more): (&[Extent], bool),
) {
    for (number, extent) in extents.iter().enumerate() {
        put_number(block, offset + number * EXTENT_BYTES, extent.offset_bytes);
        put_number(block, offset + number * EXTENT_BYTES + NUMBER_BYTES, extent.len_bytes);
    }
    if let Some(flag) = block.get_mut(offset + slots * EXTENT_BYTES) {
        *flag = u8::from(has_more);
    }
}

/// Writes a number in base-256 encoding, marked by the high bit of the first byte. Every tar
/// program can read this.
fn put_number(block: &mut [u8], offset: usize, number: u64) {
    let mut field = [0; NUMBER_BYTES];
    field[0] = 0x80;
    field[4..].copy_from_slice(&number.to_be_bytes());
    if let Some(slot) = block.get_mut(offset..offset + NUMBER_BYTES) {
        slot.copy_from_slice(&field);
    }
}

/// Number of content bytes that follow `header`.
pub(super) fn stored_size(header: &Header) -> Result<u64, HeaderFault> {
    number_at(header.as_bytes(), STORED_SIZE_AT).ok_or_else(|| HeaderFault {
        what: "the size of a file in the archive",
        expected: "a number",
        found: "something else".to_owned(),
    })
}

/// Reads a 12-byte field: octal digits, or a binary number if the highest bit is set. An empty
/// field is 0. Returns `None` if the field does not hold a number that fits into a `u64`.
fn number_at(block: &[u8], offset: usize) -> Option<u64> {
    let field = block.get(offset..offset + NUMBER_BYTES)?;
    if field.first()? & 0x80 != 0 {
        let high = field.get(1..4)?.iter().all(|byte| *byte == 0);
        let low = <[u8; 8]>::try_from(field.get(4..)?).ok()?;
        return high.then(|| u64::from_be_bytes(low));
    }
    let text = std::str::from_utf8(field).ok()?;
    let digits = text.trim_matches(|c| c == ' ' || c == '\0');
    if digits.is_empty() { Some(0) } else { u64::from_str_radix(digits, 8).ok() }
}

/// Parses a sparse file's header. Returns its extents, the file size including holes, and whether a
/// continuation block follows; `None` if one of the numbers in the header is invalid.
pub(super) fn extents_of_header(block: &[u8; TAR_BLOCK_BYTES]) -> Option<(Vec<Extent>, u64, bool)> {
    let (extents, has_more) = extents_at(block, EXTENTS_AT, EXTENTS_IN_HEADER)?;
    Some((extents, number_at(block, WHOLE_SIZE_AT)?, has_more))
}

/// Returns the extents in a continuation block, and whether another block follows.
pub(super) fn extents_of_block(block: &[u8; TAR_BLOCK_BYTES]) -> Option<(Vec<Extent>, bool)> {
    extents_at(block, 0, EXTENTS_IN_BLOCK)
}

fn extents_at(
    block: &[u8; TAR_BLOCK_BYTES],
    offset: usize,
    slots: usize,
) -> Option<(Vec<Extent>, bool)> {
    let extent = |number: usize| {
        let at = offset + number * EXTENT_BYTES;
        let offset_bytes = number_at(block, at)?;
        let len_bytes = number_at(block, at + NUMBER_BYTES)?;
        Some(Extent { offset_bytes, len_bytes })
    };
    let extents = (0..slots).map(extent).collect::<Option<Vec<_>>>()?;
    let used = extents.into_iter().filter(|extent| extent.len_bytes > 0).collect();
    Some((used, *block.get(offset + slots * EXTENT_BYTES)? != 0))
}

fn describe_type(flag: u8) -> &'static str {
    match flag {
        b'1' => "a hard link",
        b'2' => "a symbolic link",
        b'3' => "a character device",
        b'4' => "a block device",
        b'6' => "a named pipe",
        b'x' | b'g' => "a pax extension",
        b'L' | b'K' => "a GNU long name",
        _ => "a member of unknown type",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(name: &str) -> Member {
        Member {
            name: name.to_owned(),
            kind: MemberKind::File,
            size_bytes: 5,
            mode: 0o640,
            mtime_s: 1_700_000_000,
        }
    }

    fn read(header: &Header) -> Result<Member, HeaderFault> {
        let header = verified_header(header.as_bytes())?;
        member_of(&header, None)
    }

    #[test]
    fn a_member_round_trips_through_its_header() {
        let long = format!("{}/{}", "d".repeat(155), "f".repeat(99));
        let big = Member { size_bytes: 1 << 40, ..file("big") };
        let dir = Member { kind: MemberKind::Directory, size_bytes: 0, ..file("data/raft") };
        for member in [file("data/raft.db"), file(&long), big, dir] {
            assert_eq!(read(&header_of(&member).unwrap()), Ok(member));
        }
    }

    #[test]
    fn names_from_other_tar_programs_are_normalised() {
        for (written, plain) in [
            ("./data/a", "data/a"),
            (".//./a/", "a"),
            ("data\\raft\\raft.db", "data/raft/raft.db"),
            ("./", ""),
            (".", ""),
            ("..data", "..data"),
            ("../a", "../a"),
        ] {
            let read = member_of(&Header::new_ustar(), Some(written.as_bytes().to_vec()));
            assert_eq!(read.map(|member| member.name), Ok(plain.to_owned()));
        }
    }

    #[test]
    fn any_number_of_extents_round_trips() {
        for count in [0, 1, 4, 5, 25, 26, 100] {
            let extent = |number: u64| Extent { offset_bytes: number << 40, len_bytes: number + 1 };
            let extents: Vec<Extent> = (0..count).map(extent).collect();
            let member = Member { size_bytes: u64::MAX, ..file("data/raft.db") };
            let blocks = sparse_headers(&member, &extents).unwrap();
            let mut blocks = blocks.chunks(512).map(|block| <[u8; 512]>::try_from(block).unwrap());
            let first = blocks.next().unwrap();
            assert_eq!(verified_header(&first).unwrap().entry_type(), EntryType::GNUSparse);
            let (mut read, size, mut has_more) = extents_of_header(&first).unwrap();
            while has_more {
                let next;
                (next, has_more) = extents_of_block(&blocks.next().unwrap()).unwrap();
                read.extend(next);
            }
            assert_eq!((read, size, blocks.next()), (extents, u64::MAX, None));
        }
    }

    #[test]
    fn unsafe_names_are_refused() {
        for (name, reason) in [
            ("", NameFault::Empty),
            ("/etc/passwd", NameFault::Absolute),
            ("..", NameFault::Climbs),
            ("a/../b", NameFault::Climbs),
            ("a//b", NameFault::Climbs),
            ("a/", NameFault::Climbs),
            ("./a", NameFault::Climbs),
            ("a\\..\\b", NameFault::Backslash),
            ("a\nb", NameFault::Control),
            ("a\0b", NameFault::Control),
        ] {
            assert_eq!(check_name(name), Err(reason), "{name:?}");
        }
        assert_eq!(check_name(&"x".repeat(100)), Err(NameFault::TooLong));
        assert_eq!(check_name(&"x".repeat(99)), Ok(()));
        let deep = format!("{}/{}", "d".repeat(156), "f".repeat(99));
        assert_eq!(check_name(&deep), Err(NameFault::TooLong));
        assert_eq!(check_name("..data/...x"), Ok(()));
    }

    #[test]
    fn every_bit_flip_in_a_header_is_detected() {
        let header = header_of(&file("data/raft.db")).unwrap();
        for bit in 0..512 * 8 {
            let mut flipped = header.clone();
            flipped.as_mut_bytes()[bit / 8] ^= 1 << (bit % 8);
            // In the checksum field itself, a bit flip can turn a leading zero into a space, which
            // leaves the value unchanged.
            let is_checksum = (148 * 8..156 * 8).contains(&bit);
            assert!(is_checksum || verified_header(flipped.as_bytes()).is_err(), "bit {bit}");
        }
    }
}
