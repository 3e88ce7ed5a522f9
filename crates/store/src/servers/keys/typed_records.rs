//! Reads the `state.bin` of Consul and Nomad: a header in msgpack, and then records, each of which is a type
//! byte and a value in msgpack.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::api::{StoreError, io_error};
use crate::io::window::Source;
use crate::servers::decoders::msgpack::{Input, field, go_struct, string};
use crate::servers::decoders::{Wanted, hide_secrets};
use crate::servers::keys::{Progress, StateFile};

const READ_BYTES: usize = 256 << 10;
/// A Raft entry of these servers is far smaller, even with all its chunks.
const RECORD_BYTES_MAX: usize = 64 << 20;
/// A header has at most one number.
const HEADER_BYTES_MAX: usize = 256;

/// One record.
pub(crate) struct TypedRecord<'r> {
    pub kind: u8,
    pub body: &'r [u8],
    /// The offset of `body` in the file.
    pub offset: u64,
}

/// Appends up to `count` bytes from `offset` on. Returns whether there were any.
fn read_more(
    source: &Source,
    offset: u64,
    count: usize,
    bytes: &mut Vec<u8>,
) -> Result<bool, StoreError> {
    let old = bytes.len();
    bytes.resize(old + count, 0);
    let read = source.file.read_at(offset, bytes.get_mut(old..).unwrap_or_default());
    bytes.truncate(old + read.map_err(io_error("read", &source.path))?);
    Ok(bytes.len() > old)
}

/// The encoded header; `None` if the file begins with no value in msgpack.
pub(crate) fn header(file: &StateFile) -> Option<Vec<u8>> {
    let (source, mut bytes) = (Source::open(file.fs.as_ref(), &file.path).ok()?, Vec::new());
    read_more(&source, 0, HEADER_BYTES_MAX, &mut bytes).ok()?;
    Some(Input { rest: &bytes }.encoded_value()?.to_vec())
}

/// Visits every record. Returns the offset from which on the file cannot be read, if it is damaged.
///
/// # Errors
/// Those of the file and of `visit`, and `Stopped`.
pub(crate) fn each(
    file: &StateFile,
    progress: &mut Progress<'_>,
    visit: &mut dyn FnMut(TypedRecord<'_>) -> Result<(), StoreError>,
) -> Result<Option<u64>, StoreError> {
    let source = Source::open(file.fs.as_ref(), &file.path)?;
    let Some(header) = header(file) else { return Ok(Some(0)) };
    // `bytes` begin at `start`, with a record.
    let (mut start, mut bytes) = (header.len() as u64, Vec::new());
    while bytes.len() < RECORD_BYTES_MAX
        && read_more(&source, start + bytes.len() as u64, READ_BYTES.max(bytes.len()), &mut bytes)?
    {
        let mut rest = bytes.as_slice();
        while let Some((kind, after)) = rest.split_first() {
            let mut input = Input { rest: after };
            let Some(body) = input.encoded_value() else { break };
            visit(TypedRecord { kind: *kind, body, offset: start + 1 })?;
            (start, rest) = (start + 1 + body.len() as u64, input.rest);
        }
        bytes.drain(..bytes.len() - rest.len());
        if progress(start).is_break() {
            return Err(StoreError::Stopped);
        }
    }
    Ok((!bytes.is_empty()).then_some(start))
}

/// The kinds of record that one server writes.
pub struct RecordKinds {
    /// `None` for an unknown kind.
    pub name: fn(u8) -> Option<&'static str>,
    /// The fields by which a search finds a record of this kind.
    pub name_fields: fn(u8) -> &'static [&'static str],
}

/// All records of one kind.
pub struct KindSum {
    pub name: String,
    pub count: u64,
    /// With their type bytes, as the server's own tool counts them.
    pub bytes: u64,
}

/// Is called with the name of a record, its size, and its fields without secrets.
pub type VisitNamed<'v> = dyn FnMut(&[u8], u64, Value) -> Result<(), StoreError> + 'v;

impl RecordKinds {
    fn name_of(&self, kind: u8) -> String {
        (self.name)(kind).map_or_else(|| format!("type {kind}"), str::to_owned)
    }

    /// Also returns the offset from which on the file cannot be read, if it is damaged.
    ///
    /// # Errors
    /// Those of the file, and `Stopped`.
    pub fn sums(
        &self,
        file: &StateFile,
        progress: &mut Progress<'_>,
    ) -> Result<(Vec<KindSum>, Option<u64>), StoreError> {
        let mut sums = BTreeMap::new();
        let unread = each(file, progress, &mut |TypedRecord { kind, body, .. }| {
            let sum = sums.entry(kind).or_insert_with(|| KindSum {
                name: self.name_of(kind),
                count: 0,
                bytes: 0,
            });
            sum.count += 1;
            sum.bytes += 1 + body.len() as u64;
            Ok(())
        })?;
        Ok((sums.into_values().collect(), unread))
    }

    /// Visits the records that have a `wanted` name.
    ///
    /// # Errors
    /// Those of the file and of the visitor, and `Stopped`.
    pub fn search(
        &self,
        file: &StateFile,
        wanted: Wanted<'_>,
        progress: &mut Progress<'_>,
        visit: &mut VisitNamed<'_>,
    ) -> Result<(), StoreError> {
        let search = &mut |TypedRecord { kind, body, .. }: TypedRecord<'_>| {
            let mut names =
                (self.name_fields)(kind).iter().filter_map(|name| string(field(body, name)?));
            let Some(name) = names.find(|name| wanted.contains(name)) else { return Ok(()) };
            let mut fields = go_struct(body).unwrap_or_default();
            hide_secrets(&mut fields);
            visit(name, 1 + body.len() as u64, Value::from_iter([(self.name_of(kind), fields)]))
        };
        each(file, progress, search).map(drop)
    }
}
