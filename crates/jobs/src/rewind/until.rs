//! Finds the rewind point for a time.

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{IndexRange, LogIndex};

use crate::inspect::UtcTime;
use crate::rewind::chain::Chain;
use crate::rewind::indexes::previous;
use crate::rewind::plan::refuse_replaced;
use crate::rewind::{Error, Refusal};

/// The first entry that was appended after `time`. A time outside the log is refused, because it is
/// most likely in the wrong time zone.
pub(crate) fn first_after(
    chain: &Chain<'_>,
    time: UtcTime,
    observer: &mut dyn Observer,
) -> Result<LogIndex, Error> {
    let mut meter = Meter::start(Phase::Reading, None, None, observer)?;
    // The latest timestamp up to `time`, and the first entry with a later timestamp.
    let mut earlier = None;
    let mut later = None;
    for entry in chain.entries(Some(IndexRange::ALL)) {
        let entry = entry?;
        meter.entry(entry.payload_bytes().len() as u64, observer)?;
        let appended = entry.extra.appended_at.instant().and_then(UtcTime::of);
        if appended > Some(time) {
            later = appended.map(|time| (entry.index, time));
            break;
        }
        earlier = earlier.max(appended);
    }
    meter.finish(observer)?;
    let follows_gap = |index| index > LogIndex(1) && !chain.has(previous(index));
    match (earlier, later) {
        (_, Some((index, _))) if follows_gap(index) => Err(Refusal::TimeInGap(index).into()),
        (Some(_), Some((index, _))) => Ok(index),
        (None, Some((_, first))) => Err(Refusal::TimeBeforeLog { time, first }.into()),
        (Some(last), None) => {
            refuse_replaced(chain, chain.node.last())?;
            Err(Refusal::TimeAfterLog { time, last }.into())
        }
        (None, None) => Err(Refusal::NoTimes.into()),
    }
}
