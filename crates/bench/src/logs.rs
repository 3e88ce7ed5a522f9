//! Generates the logs that `bench` uses to time commands such as `verify`, and to measure how long
//! an engine takes to open a log.

use std::path::Path;
use std::str::FromStr;
use std::sync::Arc;

use raftlog_model::bytes::{put_bytes, put_number};
use raftlog_model::{
    AppendInstant, AppendTime, ByteOrder, Entry, EntryExtra, EntryKind, GroupId, HardState, LogId,
    LogIndex, LogState, SharedBytes, StableValue, Term, TimeForm, Zone,
};
use raftlog_store::codec::{Encoding, ValueCodec};
use raftlog_store::etcd_wal::Metadata;
use raftlog_store::open::{SinkOptions, create_sink};
use raftlog_store::redb::schemas;
use raftlog_store::target::Target;
use raftlog_store::{Format, LogSink};
use raftlog_vfs::Fs;
use raftlog_vfs::sim::{Dice, Seed};

use crate::Error;
use crate::etcd_log::SegmentWriter;

/// Entries in each append.
const BATCH_ENTRIES: u64 = 2_048;
/// Maximum payload size in a generated log.
const PAYLOAD_BYTES_MAX: usize = 1 << 20;
/// Length of the random buffer ([`noise`]) that every payload is sliced from.
const NOISE_BYTES: usize = 1 << 21;

/// The dimensions of a generated log. All its payloads have the same length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogShape {
    /// Number of entries.
    pub entries: u64,
    /// Length of each payload.
    pub payload_bytes: usize,
}

impl LogShape {
    /// The default logs on which `bench` times commands: 1 GiB in entries of 1 KiB, and 4 million
    /// entries of 128 B.
    pub const FULL: [LogShape; 2] = [
        LogShape { entries: 1 << 20, payload_bytes: 1 << 10 },
        LogShape { entries: 4_000_000, payload_bytes: 128 },
    ];

    /// A description such as "1000 entries of 128 B".
    pub(crate) fn description(&self) -> String {
        format!("{} entries of {} B", self.entries, self.payload_bytes)
    }

    /// Writes a log of this size in the given format.
    ///
    /// # Errors
    /// When the log cannot be written.
    pub fn write(&self, fs: &Arc<dyn Fs>, format: Format, path: &Path) -> Result<(), Error> {
        let entry = |index| Some(self.entry_with(index, Some(self.text_and_noise(index))));
        self.write_with(create(fs, format, path, &SinkOptions::default())?, &self.state(), entry)
    }

    /// The value that [`LogShape::write`] stores in redb for the last entry.
    pub(super) fn sample_row(&self) -> Vec<u8> {
        let entry = self.entry_with(self.entries, Some(self.text_and_noise(self.entries)));
        let mut row = Vec::new();
        let _commands_always_fit = ValueCodec::RaftLog.encode(&entry, &mut row);
        row
    }

    /// Writes a log of this size into a redb file. `schema` names the project whose tables and
    /// encoding to use.
    ///
    /// # Errors
    /// When the log cannot be written, or entries cannot be generated for the schema.
    pub(crate) fn write_redb_with_schema(
        &self,
        fs: &Arc<dyn Fs>,
        schema: &str,
        path: &Path,
    ) -> Result<(), Error> {
        let unsupported = || Error::Engine {
            engine: "redb",
            message: format!("`bench` cannot write entries in the schema {schema:?}"),
        };
        let layout = schemas::named(schema).ok_or_else(unsupported)?;
        let options = SinkOptions {
            redb_schema: Some(schema.to_owned()),
            redb_format: Some(layout.redb_format),
            ..SinkOptions::default()
        };
        let mut state = LogState { schema: Some(schema.to_owned()), ..LogState::default() };
        // raftlog needs a matching vote to recognise a log in a binary encoding.
        if let Some((key, vote)) = vote_in(layout.codec) {
            state.stable.insert(key.into(), StableValue::bytes(&vote));
        }
        let letters = letters();
        let encoded_entry = |index| {
            let entry = self.entry(index, &letters);
            let text = str::from_utf8(entry.payload_bytes()).ok()?;
            let id = LogId { term: entry.term, index: entry.index };
            let (note, payload) = match layout.codec {
                ValueCodec::Protobuf(_) => protobuf_command(id, text),
                codec => codec.encoded_command(id, text)?,
            };
            let extra = EntryExtra { note, ..EntryExtra::default() };
            Some(Entry { kind_code: None, payload: Some(payload), extra, ..entry })
        };
        // If the schema can hold the first entry, it can hold all others.
        encoded_entry(1).ok_or_else(unsupported)?;
        self.write_with(create(fs, Format::Redb, path, &options)?, &state, encoded_entry)
    }

    /// Writes the entries that `entry` returns for indexes `1..=self.entries`.
    fn write_with(
        &self,
        mut sink: Box<dyn LogSink>,
        state: &LogState,
        entry: impl Fn(u64) -> Option<Entry>,
    ) -> Result<(), Error> {
        sink.begin_group(&GroupId::Unnamed, state)?;
        let mut next = 1u64;
        while next <= self.entries {
            let last = (next + BATCH_ENTRIES - 1).min(self.entries);
            let batch: Vec<Entry> = (next..=last).filter_map(&entry).collect();
            sink.append(&batch)?;
            next = last + 1;
        }
        sink.seal()?.publish()?;
        Ok(())
    }

    /// Writes an etcd WAL of this size into `dir`. This needs a separate method, because the
    /// writers that [`LogShape::write`] and `migrate` use do not support this format.
    ///
    /// # Errors
    /// When the log cannot be written.
    pub fn write_etcd(&self, fs: &Arc<dyn Fs>, dir: &Path) -> Result<(), Error> {
        let mut writer = SegmentWriter::create(fs, dir, Metadata { node: 17, cluster: 34 })?;
        let noise = noise();
        for index in 1..=self.entries {
            let entry = self.entry(index, &noise);
            writer.entry(&entry)?;
            if index % BATCH_ENTRIES == 0 || index == self.entries {
                writer.state(entry.term, entry.index)?;
            }
        }
        Ok(writer.finish()?)
    }

    /// The log's metadata: term 3, as hashicorp/raft stores it.
    fn state(&self) -> LogState {
        let number = |value: u64| StableValue {
            bytes: SharedBytes::from(value.to_be_bytes().to_vec()),
            integer: Some(ByteOrder::Big),
        };
        let mut state = LogState {
            hard: HardState { term: Some(Term(3)), vote: None, commit: None },
            ..LogState::default()
        };
        state.stable.insert(b"CurrentTerm".to_vec(), number(3));
        state
    }

    fn entry(&self, index: u64, noise: &SharedBytes) -> Entry {
        // The step is a prime number, so each payload begins at a different offset in the noise.
        let starts = noise.len().saturating_sub(self.payload_bytes).max(1) as u64;
        let start = usize::try_from(index.wrapping_mul(7_919) % starts).unwrap_or_default();
        self.entry_with(index, noise.slice(start..start + self.payload_bytes))
    }

    /// A payload whose first half is text, and whose second half is noise that no other entry has.
    fn text_and_noise(&self, index: u64) -> SharedBytes {
        let words = format!("job {index} has run on its node and ended well; ");
        let mut bytes: Vec<u8> = words.bytes().cycle().take(self.payload_bytes / 2).collect();
        let mut dice = Dice::new(Seed(Dice::new(Seed(index)).next_u64()));
        while bytes.len() < self.payload_bytes {
            bytes.extend_from_slice(&dice.next_u64().to_le_bytes());
        }
        bytes.truncate(self.payload_bytes);
        bytes.into()
    }

    fn entry_with(&self, index: u64, payload: Option<SharedBytes>) -> Entry {
        Entry {
            index: LogIndex(index),
            term: Term(1 + index * 2 / self.entries.max(1)),
            kind: EntryKind::Command,
            kind_code: Some(0),
            payload,
            extra: EntryExtra {
                appended_at: AppendTime::At(AppendInstant {
                    unix_seconds: 1_700_000_000 + i64::try_from(index / 1_000).unwrap_or_default(),
                    nanoseconds: u32::try_from(index % 1_000).unwrap_or_default() * 1_000_000,
                    form: TimeForm::Old,
                    zone: Zone::Utc,
                }),
                ..EntryExtra::default()
            },
        }
    }
}

impl FromStr for LogShape {
    type Err = String;

    /// Parses `ENTRIESxSIZE`: `1000000x128`, `4096x64KiB`.
    fn from_str(text: &str) -> Result<LogShape, String> {
        let wrong = || {
            format!("{text:?} is not ENTRIESxSIZE in bytes or KiB, as in 1000000x128 or 4096x64KiB")
        };
        let (entries, size) = text.split_once('x').ok_or_else(wrong)?;
        let (digits, unit) = match size.strip_suffix("KiB") {
            Some(digits) => (digits, 1 << 10),
            None => (size, 1),
        };
        let entries: u64 = entries.parse().map_err(|_| wrong())?;
        let payload_bytes = digits.parse::<usize>().map_err(|_| wrong())?.saturating_mul(unit);
        if entries == 0 || payload_bytes > PAYLOAD_BYTES_MAX {
            let limits = "a log needs at least 1 entry, and entries are limited to 1024KiB";
            return Err(format!("{text:?}: {limits}"));
        }
        Ok(LogShape { entries, payload_bytes })
    }
}

/// The key and the value of a granted vote for node 1 in term 3.
fn vote_in(codec: ValueCodec) -> Option<(&'static str, Vec<u8>)> {
    Some(match codec {
        ValueCodec::Openraft(Encoding::Postcard, _) => ("vote", vec![3, 1, 1]),
        ValueCodec::Openraft(Encoding::Bincode, _) => {
            ("vote", [&3_u64.to_le_bytes()[..], &1_u64.to_le_bytes(), &[1]].concat())
        }
        ValueCodec::Openraft(Encoding::Json, _) => {
            ("vote", br#"{"leader_id":{"term":3,"node_id":1},"committed":true}"#.to_vec())
        }
        ValueCodec::Protobuf(_) => ("raft_hard_state/hard_state", b"\x08\x03\x10\x01".to_vec()),
        _ => return None,
    })
}

/// The bytes before the data of an entry of raft-rs, and that data.
fn protobuf_command(id: LogId, text: &str) -> (SharedBytes, SharedBytes) {
    let [term_field, index_field, data_field] = [2, 3, 4];
    let mut entry = Vec::new();
    put_number(&mut entry, term_field, id.term.0);
    put_number(&mut entry, index_field, id.index.0);
    put_bytes(&mut entry, data_field, text.as_bytes());
    let data = entry.split_off(entry.len() - text.len());
    (entry.into(), data.into())
}

fn create(
    fs: &Arc<dyn Fs>,
    format: Format,
    path: &Path,
    options: &SinkOptions,
) -> Result<Box<dyn LogSink>, Error> {
    let replace_partial = false;
    let target = Target::check(Arc::clone(fs), path, replace_partial)?;
    Ok(create_sink(format, target, options)?)
}

/// [`noise`] as letters, for encodings that need text.
fn letters() -> SharedBytes {
    let letter = |byte: &u8| b'a' + byte % 26;
    SharedBytes::from(noise().iter().map(letter).collect::<Vec<u8>>())
}

/// Random bytes for payloads. They are the same in every run, and compress to about half their
/// size.
pub(super) fn noise() -> SharedBytes {
    let mut dice = Dice::new(Seed(0));
    let mut bytes = Vec::with_capacity(NOISE_BYTES);
    while bytes.len() < NOISE_BYTES {
        bytes.extend_from_slice(&dice.next_u64().to_le_bytes());
        bytes.extend_from_slice(b"raftlog ");
    }
    SharedBytes::from(bytes)
}

#[cfg(test)]
mod tests {
    use super::LogShape;

    #[test]
    fn a_shape_parses_from_an_entry_count_and_a_payload_size() {
        let shape = "4096x64KiB".parse::<LogShape>();
        assert_eq!(shape, Ok(LogShape { entries: 4_096, payload_bytes: 65_536 }));
        assert_eq!("3x0".parse::<LogShape>(), Ok(LogShape { entries: 3, payload_bytes: 0 }));
        for wrong in ["", "12", "0x1", "1x2MiB", "1x9999KiB", "-1x1", "1x1x1"] {
            assert!(wrong.parse::<LogShape>().is_err(), "{wrong}");
        }
    }
}
