//! Finds the chunks among the entries that the new node applies.

use std::collections::BTreeMap;

use crate::event::{Meter, Observer, Phase};
use crate::model::{IndexRange, LogIndex};
use crate::rewind::Error;
use crate::rewind::chain::Chain;
use crate::store::Owner;

/// A request is decoded up to this size, which takes several times as much memory.
pub(super) const JOINED_BYTES_MAX: usize = 4 << 20;
/// So many chunks of unfinished requests are followed. The server ignores any others.
const UNFINISHED_MAX: usize = 4_096;

#[derive(Default)]
pub(super) struct Survey {
    pub has_chunks: bool,
    /// The chunks of requests that are still going on at the end, in order.
    pub unfinished: Vec<LogIndex>,
}

pub(super) fn survey(
    chain: &Chain<'_>,
    server: Owner,
    range: Option<IndexRange>,
    observer: &mut dyn Observer,
) -> Result<Survey, Error> {
    let Some(decoder) = server.entries.decoder else { return Ok(Survey::default()) };
    let mut meter = Meter::start(Phase::Reading, None, None, observer)?;
    let (mut open, mut term, mut has_chunks) = (BTreeMap::new(), None, false);
    for entry in chain.entries(range) {
        let entry = entry?;
        meter.entry(entry.payload_bytes().len() as u64, observer)?;
        // A new leader drops the requests that are not complete.
        if term.replace(entry.term) != Some(entry.term) {
            open.clear();
        }
        let Some(chunk) = decoder.chunk(&entry) else { continue };
        has_chunks = true;
        if chunk.is_last() {
            open.retain(|_, request| *request != chunk.request);
        } else if open.len() < UNFINISHED_MAX {
            open.insert(entry.index, chunk.request);
        }
    }
    meter.finish(observer)?;
    Ok(Survey { has_chunks, unfinished: open.into_keys().collect() })
}
