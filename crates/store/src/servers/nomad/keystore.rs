//! Finds a root key that Nomad's state names, but that is neither in that state nor in `keystore`.
//!
//! Before 1.9, Raft has only the id of each key. Later releases store the wrapped key with it, but a key
//! from an earlier release stays unwrapped until a leader has its file (`nomad/encrypter.go`).

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::ops::ControlFlow;
use std::path::Path;

use crate::api::{StoreError, io_error, place_of};
use crate::io::window::Source;
use crate::servers::decoders::msgpack::{Token, field};
use crate::servers::nomad::files::key_id;
use crate::servers::nomad::root_keys::KEYS_MAX;
use crate::servers::questions::{Case, Effect};
use crate::servers::shapes::{text, value_at};
use crate::servers::snapshots::Snapshots;
use crate::servers::{Log, is_uuid};
use raftlog_model::remedy::{Loss, Procedure, Remedy};
use raftlog_model::{Code, Finding, Severity};
use raftlog_vfs::parent_of;

const FOLDER: &str = "keystore";
/// The types of a key's record in a snapshot, before 1.9 and from then on.
const ID_RECORD: u8 = 24;
const WRAPPED_RECORD: u8 = 30;
/// Far more than the record of a key, which has about 2 KiB for each provider.
const PIECE_BYTES: u64 = 32 << 10;

#[derive(Clone, Copy)]
struct RootKey {
    /// Whether new variables are encrypted with it.
    is_active: bool,
    needs_file: bool,
}

/// The root keys of a state, by their ids.
#[derive(Default)]
pub(super) struct Keyring(BTreeMap<String, RootKey>);

impl Keyring {
    /// Applies a request that adds or changes a key.
    pub(super) fn upsert(&mut self, request: &[u8]) {
        let wrapped = || root_key(WRAPPED_RECORD, field(request, "WrappedRootKeys")?);
        let key = field(request, "RootKeyMeta").and_then(|meta| root_key(ID_RECORD, meta));
        let Some((id, key)) = key.or_else(wrapped) else { return };
        if key.is_active {
            self.0.values_mut().for_each(|other| other.is_active = false);
        }
        self.set(id, key);
    }

    /// Applies a request that deletes a key.
    pub(super) fn delete(&mut self, request: &[u8]) {
        if let Some(id) = id_of(request) {
            self.set(id, RootKey { is_active: false, needs_file: false });
        }
    }

    fn set(&mut self, id: &str, key: RootKey) {
        if self.0.len() < KEYS_MAX {
            self.0.insert(id.to_owned(), key);
        }
    }

    /// The finding for the keys that have no file. The requests after the snapshot must have been applied.
    pub(super) fn missing(
        mut self,
        log: &Log,
        snapshots: &Snapshots,
        go_on: &mut dyn FnMut() -> ControlFlow<()>,
    ) -> Result<Option<Finding>, StoreError> {
        let (fs, folder) = (snapshots.fs(), parent_of(snapshots.dir()).with_file_name(FOLDER));
        // A copy of the folder `raft` alone says nothing about the keys of its node.
        let is_whole_node = fs.metadata(&folder.with_file_name("node-id")).is_ok();
        let files = match fs.list(&folder) {
            Ok(files) => files,
            Err(error) if error.kind() == ErrorKind::NotFound && is_whole_node => Vec::new(),
            Err(_) => return Ok(None),
        };
        if let Some(note) = &log.state.snapshot
            && let Some(loaded) =
                snapshots.list().iter().find(|it| Some(&it.id) == note.id.as_ref())
            && let Ok(state) = snapshots.open_state(loaded)
        {
            self.add_earlier(&state, go_on)?;
        }
        // A request that was not seen may have deleted any key.
        if self.0.len() == KEYS_MAX || log.is_damaged || !log.gaps().is_empty() {
            return Ok(None);
        }
        for id in files.iter().filter_map(|file| key_id(file)) {
            self.0.remove(id);
        }
        self.0.retain(|_, key| key.needs_file);
        Ok(self.finding(&folder, log))
    }

    /// Adds the keys of a snapshot that no later request has changed. Their records follow each other,
    /// after the jobs, allocations and variables, so the search begins at the end of the file.
    fn add_earlier(
        &mut self,
        state: &Source,
        go_on: &mut dyn FnMut() -> ControlFlow<()>,
    ) -> Result<(), StoreError> {
        let is_rotated = self.0.values().any(|key| key.is_active);
        let (mut bytes, mut has_reached_keys) = (Vec::new(), false);
        for piece in (0..state.size_bytes.div_ceil(PIECE_BYTES)).rev() {
            let start = piece * PIECE_BYTES;
            // A record may end in the next piece.
            bytes.resize((state.size_bytes - start).min(2 * PIECE_BYTES) as usize, 0);
            let read = state.file.read_at(start, &mut bytes);
            bytes.truncate(read.map_err(io_error("read", &state.path))?);
            let mut keys = keys_in_piece(&bytes).peekable();
            if has_reached_keys && keys.peek().is_none() {
                break;
            }
            for (id, key) in keys {
                has_reached_keys = true;
                if !self.0.contains_key(id) {
                    self.set(id, RootKey { is_active: key.is_active && !is_rotated, ..key });
                }
            }
            if go_on().is_break() {
                return Err(StoreError::Stopped);
            }
        }
        Ok(())
    }

    /// Reports that all its keys are missing from `folder`.
    fn finding(&self, folder: &Path, log: &Log) -> Option<Finding> {
        let (id, key) = self.0.iter().max_by_key(|(_, key)| key.is_active)?;
        let (which, harm) = if key.is_active {
            ("active", "can neither write variables nor read those that this key encrypts")
        } else {
            ("inactive", "cannot read any variables that this key still encrypts")
        };
        let is_alone = log.is_only_voter() == Some(true);
        let unless = if is_alone { "" } else { ", unless another server sends it the key" };
        let mut found = format!("the {which} root key {id} has no file, so Nomad {harm}{unless}");
        if self.0.len() > 1 {
            found += &format!(". In all, {} keys are missing", self.0.len());
        }
        // An inactive key may no longer be in use.
        let severity = if is_alone && key.is_active { Severity::Error } else { Severity::Warning };
        let finding = Finding::note(Code::REFUSED_DATA, found).at(place_of(folder));
        Some(finding.as_severity(severity).with_remedy(restore_key(id)))
    }
}

fn restore_key(id: &str) -> Remedy {
    let steps = [
        format!(
            "Copy {id}*.nks.json into server/keystore from another server, from a backup, or from the \
             cluster whose snapshot was restored here"
        ),
        "If no copy exists, the variables that this key encrypts are lost".to_owned(),
        format!(
            "In that case, start Nomad, run `nomad operator root keyring rotate` (with -now, if the \
             release has that flag), write those variables again, and run `nomad operator root \
             keyring remove {id}`"
        ),
    ];
    Procedure::sentences("restore-key", Loss::Nothing, &steps).local().into()
}

/// The effect of a finding of [`Keyring::missing`]; `None` for any other finding.
pub(super) fn effect(case: Case<'_>) -> Option<Effect> {
    let is_missing_key = case.finding.code == Code::REFUSED_DATA && case.file_name() == FOLDER;
    is_missing_key.then(|| if case.finding.is_error() { Effect::Loses } else { Effect::Limited })
}

/// The keys whose records begin in the first [`PIECE_BYTES`] of `bytes`.
fn keys_in_piece(bytes: &[u8]) -> impl Iterator<Item = (&str, RootKey)> {
    let piece = usize::try_from(PIECE_BYTES).ok().and_then(|len| bytes.get(..len)).unwrap_or(bytes);
    memchr::memchr2_iter(ID_RECORD, WRAPPED_RECORD, piece).filter_map(move |at| {
        let (kind, record) = bytes.get(at..)?.split_first()?;
        // Depending on the build, the fields are sorted or in the order of their declaration.
        let fields = record.get(1..)?;
        if !fields.starts_with(b"\xa9Algorithm") && !fields.starts_with(b"\xa5KeyID") {
            return None;
        }
        root_key(*kind, record)
    })
}

/// Decodes a key in the form that a record of this `kind` has.
fn root_key(kind: u8, record: &[u8]) -> Option<(&str, RootKey)> {
    let state = text(&value_at(record, &["State"])?)?;
    let is_only_id = kind == ID_RECORD
        || matches!(value_at(record, &["WrappedKeys"])?, Token::Nil | Token::Array(0));
    // All variables of a deprecated key have been encrypted with another key.
    let needs_file = is_only_id && state != b"deprecated";
    Some((id_of(record)?, RootKey { is_active: state == b"active", needs_file }))
}

fn id_of(record: &[u8]) -> Option<&str> {
    str::from_utf8(text(&value_at(record, &["KeyID"])?)?).ok().filter(|id| is_uuid(id))
}
