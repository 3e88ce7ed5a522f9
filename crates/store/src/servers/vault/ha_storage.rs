//! Recognises the directory of `ha_storage "raft"`. The server uses it only to elect its active node,
//! and keeps all data in another storage backend.

use crate::api::place_of;
use crate::servers::snapshots::vault::{STATE, has_only_key};
use crate::servers::{Commands, Recognised};
use raftlog_model::remedy::Precaution;
use raftlog_model::{Code, Finding, Severity};
use raftlog_vfs::Fs;

/// The active node writes this key. An initialised storage has the keyring before that, and a storage
/// that was never initialised has no key at all.
const LOCK: &[u8] = b"core/lock";
const NO_SECRETS: &str = "this file contains no keyring and no secrets, only the leader's lock, as in \
    the directory of `ha_storage`";
const BACK_UP_STORAGE: Precaution = Precaution::Refrain(
    "rely on a backup of this directory to save any secret: back up the backend of the `storage` \
     block too",
);

pub(in crate::servers) fn without_secrets(
    fs: &dyn Fs,
    node: &Recognised,
    _: Option<Commands<'_>>,
) -> Option<Finding> {
    // The file says nothing about a log that is named alone.
    let state = node.data_dir.as_ref().filter(|_| node.store != node.path)?.join(STATE);
    has_only_key(fs, &state, LOCK).then(|| note().at(place_of(&state)))
}

fn note() -> Finding {
    let finding = Finding::note(Code::REFUSED_DATA, NO_SECRETS).as_severity(Severity::Info);
    finding.with_precaution(BACK_UP_STORAGE)
}

/// That note with its precaution again, if `stored` is what a manifest has kept of it.
pub fn recorded_without_secrets(stored: &Finding) -> Option<Finding> {
    let place = stored.place.clone().filter(|place| place.file.ends_with(STATE))?;
    let is_note = stored.code == Code::REFUSED_DATA && stored.severity == Severity::Info;
    is_note.then(|| note().at(place))
}
