//! Finds a variable that names a root key which Nomad does not have. Every release keeps the ids of
//! its keys in its state, so each is in the snapshot or in a later request.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use crate::api::{Located, StoreError};
use crate::io::window::Window;
use crate::servers::Log;
use crate::servers::decoders::msgpack::Input;
use crate::servers::replayed::warning;
use crate::servers::shapes::{text, value_at};
use crate::servers::snapshots::Snapshots;
use raftlog_model::Finding;

/// The name of the field, in msgpack.
const FIELD: &[u8] = b"\xa5KeyID";
/// An id is a UUID.
const ID_BYTES: usize = 36;
/// Enough for the field with its id.
const OVERLAP_BYTES: usize = 64;
const PIECE_BYTES: usize = 1 << 16;
/// With more keys than this, nothing is claimed.
pub(super) const KEYS_MAX: usize = 1024;

type Id = [u8; ID_BYTES];

/// The keys that the requests after the snapshot add and use.
#[derive(Default)]
pub(super) struct KeyUses {
    added: BTreeSet<Id>,
    /// What to say about the first variable with each key, and whether it is the only one.
    used: BTreeMap<Id, (Finding, bool)>,
}

impl KeyUses {
    pub(super) fn add_key(&mut self, body: &[u8]) {
        let room = KEYS_MAX.saturating_sub(self.added.len());
        self.added.extend(ids(body).take(room));
    }

    pub(super) fn add_variable(&mut self, located: &Located, body: &[u8]) {
        let id = value_at(body, &["Var", "KeyID"]).and_then(|it| Id::try_from(text(&it)?).ok());
        let Some(id) = id.filter(|_| self.used.len() < KEYS_MAX) else { return };
        // A later request may replace the variable, so this proves no loss.
        let finding = || {
            let found = format!(
                "the variable refers to the root key {}, which is in neither the snapshot nor a \
                 later entry, so Nomad cannot decrypt this version of it",
                id.escape_ascii()
            );
            (warning(located, found), true)
        };
        self.used.entry(id).and_modify(|(_, is_alone)| *is_alone = false).or_insert_with(finding);
    }

    /// The finding for the first variable with an unknown key.
    pub(super) fn unknown(
        self,
        log: &Log,
        snapshots: &Snapshots,
        go_on: &mut dyn FnMut() -> ControlFlow<()>,
    ) -> Result<Option<Finding>, StoreError> {
        let KeyUses { added, mut used } = self;
        if added.len() == KEYS_MAX || log.is_damaged || !log.gaps().is_empty() {
            return Ok(None);
        }
        // Variables that agree on an id spare the search, unless the key's own request may have changed.
        used.retain(|id, (_, is_alone)| !added.contains(id) && (*is_alone || !added.is_empty()));
        if let Some(note) = log.state.snapshot.as_ref().filter(|_| !used.is_empty()) {
            let loaded = snapshots.list().iter().find(|it| Some(&it.id) == note.id.as_ref());
            let Some(Ok(state)) = loaded.map(|it| snapshots.open_state(it)) else {
                return Ok(None);
            };
            let (mut window, mut at) = (Window::new(&state), 0);
            while at < state.size_bytes && !used.is_empty() {
                let bytes = window.at(at, PIECE_BYTES + OVERLAP_BYTES)?;
                for id in ids(bytes.get(..PIECE_BYTES + OVERLAP_BYTES).unwrap_or(bytes)) {
                    used.remove(&id);
                }
                at += PIECE_BYTES as u64;
                if go_on().is_break() {
                    return Err(StoreError::Stopped);
                }
            }
        }
        let is_all_seen = log.state.snapshot.is_some() || log.snapshots_in_view;
        let findings = used.into_values().map(|(finding, _)| finding);
        Ok(findings.min_by_key(|it| it.index).filter(|_| is_all_seen))
    }
}

/// The ids in all fields `KeyID`, however deep they lie.
fn ids(bytes: &[u8]) -> impl Iterator<Item = Id> {
    let starts = bytes.iter().enumerate().filter(|(_, byte)| Some(*byte) == FIELD.first());
    starts.filter_map(move |(at, _)| {
        let rest = bytes.get(at..)?.strip_prefix(FIELD)?;
        Id::try_from(text(&Input { rest }.token()?)?).ok()
    })
}
