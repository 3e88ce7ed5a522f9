//! Searches the snapshots of a server whose state raftlog can read.

use std::ops::ControlFlow;

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{LogIndex, Selection, Term};
use raftlog_store::{Input, StoreError};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::archive::Sha;
use crate::inspect::filter::has_text;
use crate::inspect::{Data, EntryQuery, Error, PayloadMode};

/// A row of a snapshot as a line of the stream.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[serde(tag = "type", rename = "snapshot")]
pub struct SnapshotLine {
    /// The name of the snapshot.
    pub snapshot: String,
    /// The last index that it covers.
    pub index: LogIndex,
    /// The term at that index.
    pub term: Term,
    /// Always `snapshot`.
    pub kind: &'static str,
    /// The key of the row.
    pub key: String,
    /// The size of its value.
    pub size_bytes: u64,
    /// Its value. A job has the form that the server's API takes.
    pub data: Value,
    /// With `--payload digest`: the SHA-256 of its value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sha256: Option<String>,
}

impl SnapshotLine {
    /// The line as `mode` shows it. `stored` is its value, if `data` is only a rendering of that.
    pub(crate) fn shown_as(mut self, mode: PayloadMode, stored: Option<&[u8]>) -> SnapshotLine {
        if mode.shows_contents() {
            return self;
        }
        let data = self.data.take();
        if mode == PayloadMode::Digest && (stored.is_some() || !data.is_null()) {
            let digest = Sha::of(&[stored.unwrap_or(data.to_string().as_bytes())]);
            self.sha256 = Some(data_encoding::HEXLOWER.encode(&digest.0));
        }
        self
    }
}

/// Passes the rows that `query` selects to `visit`, from the oldest snapshot on. Returns whether the
/// snapshots were searched. A row has no index and no time, so a query that asks for one finds none.
///
/// # Errors
/// When a snapshot cannot be read, or the observer stops the job.
pub fn search_snapshots(
    source: Input<'_>,
    query: &EntryQuery,
    mode: PayloadMode,
    visit: &mut dyn FnMut(&SnapshotLine) -> ControlFlow<()>,
    observer: &mut dyn Observer,
) -> Result<bool, Error> {
    let EntryQuery { filter, index, term, kinds, limit, last, .. } = query;
    let asks_for_entries =
        [*index, *term] != [Selection::ALL; 2] || !kinds.is_empty() || limit.or(*last).is_some();
    let machine = source.description.server().and_then(|server| server.operation.state_machine);
    let is_search = query.selects_by_contents() && !filter.selects_by_time() && !asks_for_entries;
    let Some((snapshots, machine)) = source.snapshots.zip(machine).filter(|_| is_search) else {
        return Ok(false);
    };
    for snapshot in snapshots.list().iter().rev() {
        // The overview reports a snapshot without its state.
        let Ok(state) = snapshots.open_state(snapshot) else { continue };
        let mut has_left = false;
        let search = |progress: &mut dyn FnMut(u64) -> ControlFlow<()>| {
            (machine.rows)(&state, &mut |key, value, at| {
                let name = (machine.name_in_key)(key);
                if query
                    .wanted()
                    .is_none_or(|wanted| name.is_some_and(|it| wanted.contains(it.as_bytes())))
                {
                    let item = name.and_then(|_| (machine.item_in_row)(value));
                    let data =
                        item.or_else(|| serde_json::from_slice(value).ok()).unwrap_or_default();
                    if filter
                        .text
                        .as_ref()
                        .is_none_or(|text| has_text(&Some(Data::Decoded(data.clone())), text))
                    {
                        let (index, term, size_bytes) =
                            (snapshot.index, snapshot.term, value.len() as u64);
                        let (snapshot, kind, key) =
                            (snapshot.id.clone(), "snapshot", key.to_owned());
                        has_left = visit(
                            &SnapshotLine {
                                snapshot,
                                index,
                                term,
                                kind,
                                key,
                                size_bytes,
                                data,
                                sha256: None,
                            }
                            .shown_as(mode, Some(value)),
                        )
                        .is_break();
                    }
                }
                if has_left { ControlFlow::Break(()) } else { progress(at) }
            })
        };
        match Meter::over(Phase::Reading, state.size_bytes, observer, search)? {
            Err(StoreError::Stopped) if has_left => break,
            searched => searched?,
        }
    }
    Ok(true)
}
