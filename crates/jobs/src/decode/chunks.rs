//! Joins the chunks of a large request, given any one of them.

use raftlog_model::{Entry, LogIndex};
use raftlog_store::servers::decoders::{Chunk, Decoder, Headline};
use raftlog_store::servers::undo::ReadEntry;

/// A leader appends the chunks of a request at once, so few other entries get between two of them.
const DISTANCE_MAX: usize = 4_096;

/// The request that a chunk belongs to.
#[derive(Clone)]
pub(crate) struct Joined {
    request: u64,
    /// The entries of the chunks that the log has, in order.
    pub indexes: Vec<LogIndex>,
    /// `None` if a chunk is missing, or the request is too large.
    pub payload: Option<Vec<u8>>,
}

impl Joined {
    /// `None` unless `entry` is a chunk. No more than `bytes_max` are joined.
    pub fn of(
        entry: &Entry,
        decoder: &Decoder,
        read: &ReadEntry<'_>,
        bytes_max: usize,
    ) -> Option<Joined> {
        let chunk = decoder.chunk(entry)?;
        let walk = |step: fn(LogIndex) -> Option<LogIndex>, wanted: u64| {
            let (mut found, mut index, mut distance) = (Vec::new(), entry.index, 0);
            while (found.len() as u64) < wanted && distance < DISTANCE_MAX {
                // A new leader drops the requests that are not complete.
                let Some(other) = step(index).and_then(read).filter(|it| it.term == entry.term)
                else {
                    break;
                };
                (index, distance) = (other.index, distance + 1);
                if decoder.chunk(&other).is_some_and(|it| it.request == chunk.request) {
                    found.push(index);
                    distance = 0;
                }
            }
            found
        };
        let earlier = walk(LogIndex::previous, chunk.position).into_iter().rev();
        let later = walk(LogIndex::next, chunk.count - chunk.position - 1);
        let indexes: Vec<LogIndex> = earlier.chain([entry.index]).chain(later).collect();
        let append = |mut payload: Vec<u8>, index: &LogIndex| {
            payload.extend_from_slice(read(*index)?.payload_bytes());
            (payload.len() <= bytes_max).then_some(payload)
        };
        let is_whole = indexes.len() as u64 == chunk.count;
        let payload = is_whole.then(|| indexes.iter().try_fold(Vec::new(), append)).flatten();
        Some(Joined { request: chunk.request, indexes, payload })
    }
}

/// Joins each request once, while its chunks come one after the other.
#[derive(Clone)]
pub(crate) struct Joiner {
    bytes_max: usize,
    last: Option<Joined>,
}

impl Joiner {
    pub fn new(bytes_max: usize) -> Joiner {
        Joiner { bytes_max, last: None }
    }

    /// `None` unless `entry` is a chunk.
    pub fn join(
        &mut self,
        entry: &Entry,
        decoder: &Decoder,
        read: &ReadEntry<'_>,
    ) -> Option<(Chunk, &Joined)> {
        let chunk = decoder.chunk(entry)?;
        if self.last.as_ref().is_none_or(|last| last.request != chunk.request) {
            self.last = Joined::of(entry, decoder, read, self.bytes_max);
        }
        Some((chunk, self.last.as_ref()?))
    }

    /// What a command does. A chunk is named after its whole request.
    pub fn headline(
        &mut self,
        entry: &Entry,
        decoder: &Decoder,
        read: &ReadEntry<'_>,
    ) -> Option<Headline> {
        let Some((chunk, joined)) = self.join(entry, decoder, read) else {
            return decoder
                .headline(entry.payload_bytes())
                .filter(|_| entry.extensions_bytes().is_empty());
        };
        Some(match joined.payload.as_ref().and_then(|payload| decoder.headline(payload)) {
            Some(whole) => Headline { request: format!("{chunk}: {}", whole.request), ..whole },
            None => Headline { request: chunk.to_string(), ..Headline::default() },
        })
    }
}
