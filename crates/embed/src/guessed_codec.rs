//! A conversion guesses the codec from the rows, and several codecs may fit a short log. The first
//! program that reads the whole log therefore decides.

use crate::builder::Settings;
use crate::{Error, Types};
use raftlog_fastlog::FastLog;
use raftlog_fastlog::format::GroupNo;
use raftlog_model::{LogState, StableValue};
use raftlog_store_core::formats::embedded::{GroupLayout, Record, with_lookup};

/// The `state` of a group in the program's codec. `None` if the recorded codec needs no correction, or
/// if the program does not read every entry and record.
pub(crate) fn corrected(
    settings: &Settings,
    engine: &FastLog,
    number: GroupNo,
    state: &LogState,
) -> Result<Option<LogState>, Error> {
    let program = &settings.program;
    let (Some(types), Some(guess)) = (settings.types, GroupLayout::guessed(state)) else {
        return Ok(None);
    };
    if program.may_read(guess.codec()) {
        return Ok(None);
    }
    let mut state = state.clone();
    guess.settle(&mut state);
    let read = |index| engine.read(number, index);
    for record in program.records() {
        let key = guess.key(&state, record);
        // Only the codec that has taken a record apart gives the original bytes again.
        let bytes = with_lookup(read, |lookup| guess.record(&state, record, lookup))?
            .map_err(Error::Codec)?;
        let Some(bytes) = bytes else { continue };
        // Some programs store the commit index as a plain number.
        if record != Record::Committed && !reads_record(&types, record, &bytes) {
            return Ok(None);
        }
        state.stable.insert(key, StableValue::bytes(&bytes));
    }
    let state = guess.for_program(&state, program.name, program.codec);
    let layout = program.layout(&settings.path, &state)?;
    for placed in state.bounds.into_iter().flat_map(|range| engine.entries(number, range)) {
        let entry = placed?.entry;
        let id = program.check_entry(&settings.path, &layout, &entry).ok();
        if id != Some(entry.id()) || program.row(&layout, &entry) != program.row(&guess, &entry) {
            return Ok(None);
        }
    }
    Ok(Some(state))
}

/// Whether the program decodes a record, and encodes its value to the same bytes.
fn reads_record(types: &Types, record: Record, bytes: &[u8]) -> bool {
    let bare = (types.read)(record, bytes, false);
    if matches!(bare, Ok(Some(value)) if value.bytes == bytes) {
        return true;
    }
    match (types.read)(record, bytes, true) {
        Ok(Some(value)) => (types.wrap)(record, &value.bytes).is_ok_and(|again| again == bytes),
        Ok(None) => true,
        Err(_) => false,
    }
}
