//! Corrects the codec that a conversion has guessed.
//!
//! `raftlog migrate` guesses the codec of a redb log from its rows, and several codecs may fit a short
//! log. The first program that opens the group therefore replaces the guess with its own codec,
//! provided that it can read every record and every entry.

use crate::error::Error;
use crate::program::Types;
use crate::settings::Settings;
use raftlog_fastlog::FastLog;
use raftlog_fastlog::format::GroupNo;
use raftlog_model::{LogState, StableValue};
use raftlog_store_core::formats::embedded::{GroupLayout, Record, with_lookup};

/// Returns the group's `state` in the program's codec. `None` if the recorded codec needs no
/// correction, or if the program does not read every entry and record.
pub(crate) fn corrected(
    settings: &Settings,
    engine: &FastLog,
    number: GroupNo,
    state: &LogState,
) -> Result<Option<LogState>, Error> {
    let program = &settings.program;
    let Some(types) = settings.types else { return Ok(None) };
    let Some(guess) = GroupLayout::guessed(state) else { return Ok(None) };
    if program.may_read(guess.codec()) {
        return Ok(None);
    }
    let mut state = state.clone();
    guess.settle(&mut state);
    let read = |index| engine.read(number, index);
    for record in program.records() {
        let key = guess.key(&state, record);
        // The conversion has split the record into fields with the guessed codec, so only that
        // codec can rebuild the original bytes.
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
    let Some(bounds) = state.bounds else { return Ok(Some(state)) };
    for placed in engine.entries(number, bounds) {
        let entry = placed?.entry;
        let decoded_id = program.check_entry(&settings.path, &layout, &entry).ok();
        if decoded_id != Some(entry.id()) {
            return Ok(None);
        }
        // The change of the codec must not change the bytes that the program gets.
        if program.row(&layout, &entry) != program.row(&guess, &entry) {
            return Ok(None);
        }
    }
    Ok(Some(state))
}

/// Whether the program decodes a record, with or without an `Option` around it, and encodes its value
/// to the same bytes.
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
