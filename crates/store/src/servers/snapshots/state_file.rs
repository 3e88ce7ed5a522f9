//! Writes a `vault.db` from the state in a saved snapshot, as Vault does when it receives one. That
//! state is a list of protobuf messages with a key and a value, each after its length.

use std::io::{self, BufRead, Read};

use crate::containers::bolt::{PAGE_BYTES_USUAL, Writer, key_length_error};
use crate::servers::snapshots::Meta;
use crate::servers::snapshots::vault::{CONFIG, INDEXES, MEMBERSHIP};
use crate::servers::vault::request::{Operation, operations};
use raftlog_model::Suffrage;
use raftlog_model::bytes::{Field, fields, put_varint, split_varint};
use raftlog_vfs::VfsFile;

/// Vault's own limit for an entry is far lower.
const ROW_BYTES_MAX: u64 = 256 << 20;

fn invalid(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the state of the snapshot has {what}"))
}

type Visit<'v> = dyn FnMut(&[u8], &[u8]) -> io::Result<()> + 'v;

/// Calls `visit` with each key and value in `state`.
///
/// # Errors
/// Those of `state` and of `visit`, and `InvalidData`.
pub fn rows(state: &mut dyn BufRead, visit: &mut Visit<'_>) -> io::Result<()> {
    let mut row = Vec::new();
    while !state.fill_buf()?.is_empty() {
        row.clear();
        while row.last().is_none_or(|byte| byte & 0x80 != 0) && row.len() < 10 {
            let mut byte = [0];
            state.read_exact(&mut byte)?;
            row.extend(byte);
        }
        let len = split_varint(&row).map(|(len, _)| len).filter(|len| *len <= ROW_BYTES_MAX);
        let len = len.ok_or_else(|| invalid("a row of an impossible length"))?;
        row.clear();
        if state.take(len).read_to_end(&mut row)? as u64 != len {
            return Err(invalid("a truncated row"));
        }
        let (key, value) = pair(&row, 1).ok_or_else(|| invalid("a row that cannot be decoded"))?;
        visit(key, value)?;
    }
    Ok(())
}

/// A key and its value, as [`rows`] reads them.
#[doc(hidden)]
pub fn row(key: &[u8], value: &[u8]) -> Vec<u8> {
    let pair = message(&[], &[key, value]);
    let mut row = Vec::new();
    put_varint(&mut row, pair.len() as u64);
    row.extend(pair);
    row
}

/// The bytes in the field `first` of a message, and in the next one.
fn pair(message: &[u8], first: u64) -> Option<(&[u8], &[u8])> {
    fields(message).try_fold((&[][..], &[][..]), |(key, value), field| match field.ok()? {
        (number, Field::Bytes(key)) if number == first => Some((key, value)),
        (number, Field::Bytes(value)) if number == first + 1 => Some((key, value)),
        _ => Some((key, value)),
    })
}

/// The key and the value, if a command does nothing but write one.
pub fn only_write(command: &[u8]) -> Option<(&[u8], &[u8])> {
    let [Operation::Put { key, value }] = *operations(command)? else { return None };
    Some((key, value))
}

/// Writes and syncs `file`.
///
/// # Errors
/// As [`rows`], and those of `file`.
pub fn write(file: Box<dyn VfsFile>, meta: &Meta, state: &mut dyn BufRead) -> io::Result<()> {
    let mut writer = Writer::new(file, PAGE_BYTES_USUAL);
    let put = |writer: &mut Writer, key: &[u8], value: &[u8]| {
        writer.put(key, |out| {
            out.extend_from_slice(value);
            Ok::<(), io::Error>(())
        })
    };
    let mut members = message(&[meta.membership_index.0], &[]);
    for server in &meta.servers {
        let suffrage = u64::from(server.suffrage != Suffrage::Voter);
        let server = message(&[suffrage], &[server.id.as_bytes(), server.address.as_bytes()]);
        members.push(2 << 3 | 2);
        put_varint(&mut members, server.len() as u64);
        members.extend(server);
    }
    put(&mut writer, MEMBERSHIP, &members)?;
    put(&mut writer, INDEXES, &message(&[meta.term.0, meta.index.0], &[]))?;
    let (config, mut previous) = (writer.end_bucket()?, Vec::new());
    rows(state, &mut |key, value| {
        if key_length_error(key).is_some() || key <= previous.as_slice() {
            return Err(invalid("keys out of order"));
        }
        key.clone_into(&mut previous);
        put(&mut writer, key, value)
    })?;
    let data = writer.end_bucket()?;
    writer.finish(vec![(CONFIG, config), (b"data", data)]).map(drop)
}

/// A protobuf message with these numbers from field 1 on, and then these texts.
fn message(numbers: &[u64], texts: &[&[u8]]) -> Vec<u8> {
    let mut out = Vec::new();
    for (field, number) in (1..).zip(numbers) {
        out.push(field << 3);
        put_varint(&mut out, *number);
    }
    for (field, text) in (numbers.len() as u64 + 1..).zip(texts) {
        put_varint(&mut out, field << 3 | 2);
        put_varint(&mut out, text.len() as u64);
        out.extend_from_slice(text);
    }
    out
}
