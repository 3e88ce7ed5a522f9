//! Checks the files beside Nomad's log that can keep it from starting.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::Path;

use serde_json::Value;

use crate::api::place_of;
use crate::servers::beside::{do_without, own_file, read, refused, unreadable};
use crate::servers::{Commands, Recognised, is_uuid};
use raftlog_model::remedy::{Loss, Procedure, Remedy};
use raftlog_model::{Code, Finding};
use raftlog_vfs::Fs;

/// The newest version of the protocol of hashicorp/raft.
const PROTOCOL_MAX: u32 = 3;

/// The error for a root key in `keystore` that Nomad cannot load (`nomad/encrypter.go`).
pub(super) fn refused_key(
    fs: &dyn Fs,
    node: &Recognised,
    _: Option<Commands<'_>>,
) -> Option<Finding> {
    let files = fs.list(&own_file(node, "keystore")?).ok()?;
    let mut keys = files.iter().filter_map(|file| Some((file, key_id(file)?)));
    // A key has a file for each provider that wraps it, and one of them may be enough.
    let loaded: BTreeSet<&str> =
        keys.clone().filter(|(file, id)| holds_key(fs, file, id)).map(|(_, id)| id).collect();
    let (file, id) = keys.find(|(_, id)| !loaded.contains(id))?;
    let found = format!("the file is not JSON with the root key {id}, so Nomad does not start");
    let text = "Copy the file of this name from another server, or from a backup, because variables may be encrypted with this key";
    let remedy = Remedy::from(Procedure::sentence("restore-key", Loss::Nothing, text).local());
    unreadable(fs, file).or_else(|| Some(refused(file, &found).with_remedy(remedy)))
}

/// The id in `ID.nks.json` or `ID.PROVIDER.nks.json`. Nomad skips other names.
pub(super) fn key_id(file: &Path) -> Option<&str> {
    let stem = file.file_name()?.to_str()?.strip_suffix(".nks.json")?;
    stem.split('.').next().filter(|id| is_uuid(id))
}

fn holds_key(fs: &dyn Fs, file: &Path, id: &str) -> bool {
    let key = read(fs, file).and_then(|bytes| serde_json::from_slice::<Value>(&bytes).ok());
    key.is_some_and(|key| key.pointer("/Meta/KeyID").and_then(Value::as_str) == Some(id))
}

/// The warning for a directory that has Nomad's other files, but no `node-id`. Before version 3 of the
/// protocol, Raft knows a member by its address.
pub(super) fn missing_id(
    fs: &dyn Fs,
    node: &Recognised,
    _: Option<Commands<'_>>,
) -> Option<Finding> {
    let file = own_file(node, "node-id")?;
    let is_missing = fs.metadata(&file).is_err_and(|error| error.kind() == ErrorKind::NotFound);
    let is_whole = fs.metadata(&own_file(node, "serf/snapshot")?).is_ok();
    let has_ids = read(fs, &own_file(node, "raft/version")?)?.trim_ascii() == b"3";
    let found =
        "node-id is missing, so Nomad generates a new id, which is not a member of the cluster";
    (is_missing && is_whole && has_ids)
        .then(|| Finding::note(Code::REFUSED_DATA, found).at(place_of(&file)))
}

/// The error for a `raft/version` from which Nomad would have to downgrade. It ignores other contents.
pub(super) fn refused_version(
    fs: &dyn Fs,
    node: &Recognised,
    _: Option<Commands<'_>>,
) -> Option<Finding> {
    let file = own_file(node, "raft/version")?;
    let version: u32 = String::from_utf8(read(fs, &file)?).ok()?.trim().parse().ok()?;
    (version > PROTOCOL_MAX).then(|| {
        let found = format!(
            "the file specifies Raft protocol {version}, but the newest is \
            {PROTOCOL_MAX}, so Nomad does not start"
        );
        refused(&file, &found).with_remedy(do_without(&[file], &["Nomad recreates the file"]))
    })
}
