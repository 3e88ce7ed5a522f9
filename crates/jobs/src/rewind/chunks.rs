//! Finds the chunks among the entries that the new node applies. A *chunk* is one of several
//! entries into which a server has split a large request.

use std::collections::BTreeMap;

use raftlog_model::event::Observer;
use raftlog_model::{IndexRange, LogIndex};
use raftlog_store::Owner;

use crate::rewind::Error;
use crate::rewind::chain::Chain;
use crate::rewind::input::read_each;

/// A request is decoded up to this size, which takes several times as much memory.
pub(super) const JOINED_BYTES_MAX: usize = 4 << 20;
/// At most this many chunks of unfinished requests are tracked. The server ignores any others.
const UNFINISHED_MAX: usize = 4_096;

#[derive(Default)]
pub(super) struct Survey {
    pub has_chunks: bool,
    /// The chunks of requests that are not complete at the end of the range, in order.
    pub unfinished: Vec<LogIndex>,
}

pub(super) fn survey(
    chain: &Chain<'_>,
    server: Owner,
    range: Option<IndexRange>,
    observer: &mut dyn Observer,
) -> Result<Survey, Error> {
    let Some(decoder) = server.entries.decoder else { return Ok(Survey::default()) };
    let mut open = BTreeMap::new();
    let mut term = None;
    let mut has_chunks = false;
    read_each(chain.entries(range), observer, |entry| {
        // A new leader drops the requests that are not complete.
        if term.replace(entry.term) != Some(entry.term) {
            open.clear();
        }
        let Some(chunk) = decoder.chunk(entry) else { return };
        has_chunks = true;
        if chunk.is_last() {
            open.retain(|_, request| *request != chunk.request);
        } else if open.len() < UNFINISHED_MAX {
            open.insert(entry.index, chunk.request);
        }
    })?;
    Ok(Survey { has_chunks, unfinished: open.into_keys().collect() })
}
