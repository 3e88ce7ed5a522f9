//! Reads and writes the time at which a hashicorp/raft leader appended an entry: the AppendedAt
//! field of raft.Log. go-msgpack encodes it in one of two forms, which differ in length. The old
//! form is Go's binary time format, and the new form is the payload of a msgpack timestamp.
//!
//! | old: offset | size | content |
//! |---|---|---|
//! | 0 | u8 | version: 1, or 2 when the zone's offset has seconds |
//! | 1 | i64 BE | seconds since 0001-01-01T00:00:00Z |
//! | 9 | i32 BE | nanoseconds |
//! | 13 | i16 BE | zone offset in minutes east; -1 means marked as UTC |
//! | 15 | i8 | version 2 only: seconds of the offset beyond the minutes |
//!
//! | new: length | content |
//! |---|---|
//! | 4 | u32 BE Unix seconds |
//! | 8 | u64 BE: nanoseconds in the upper 30 bits, Unix seconds in the lower 34 |
//! | 12 | u32 BE nanoseconds, i64 BE Unix seconds |

use crate::codec::note::Note;
use raftlog_model::{AppendInstant, AppendTime, Entry, FaultKind, TimeForm, Zone};

const NANOS_PER_SECOND: i64 = 1_000_000_000;
/// The zone offset that means UTC.
const MARKED_UTC: i16 = -1;

/// The bytes of an append time. The buffer is large enough for both forms.
#[derive(Default)]
pub(super) struct TimeBytes {
    bytes: [u8; 16],
    len: usize,
}

impl TimeBytes {
    pub(super) fn as_slice(&self) -> &[u8] {
        self.bytes.get(..self.len).unwrap_or_default()
    }

    fn push(mut self, bytes: &[u8]) -> TimeBytes {
        if let Some(free) = self.bytes.get_mut(self.len..self.len + bytes.len()) {
            free.copy_from_slice(bytes);
            self.len += bytes.len();
        }
        self
    }
}

/// Reads an append time in either form. Fails for a length or version that neither form has, and
/// for a time that is out of range.
pub(super) fn decode(bytes: &[u8]) -> Result<AppendInstant, FaultKind> {
    let (mut instant, nanoseconds) = match bytes {
        [1, rest @ ..] if rest.len() == 14 => decode_old(rest, 0)?,
        [2, rest @ .., east] if rest.len() == 14 => decode_old(rest, east.cast_signed().into())?,
        &[a, b, c, d] => decode_new(u32::from_be_bytes([a, b, c, d]).into(), 0),
        _ if bytes.len() == 8 => {
            let word = u64::from_be_bytes(array_at(bytes, 0));
            decode_new((word & 0x3_ffff_ffff).cast_signed(), (word >> 34).cast_signed())
        }
        _ if bytes.len() == 12 => decode_new(
            i64::from_be_bytes(array_at(bytes, 4)),
            u32::from_be_bytes(array_at(bytes, 0)).into(),
        ),
        [] => return Err(invalid_time("0 bytes".to_owned())),
        [first, ..] => {
            let found = format!("{} bytes that begin with {first:02x}", bytes.len());
            return Err(invalid_time(found));
        }
    };
    let extra = nanoseconds.div_euclid(NANOS_PER_SECOND);
    instant.unix_seconds = instant.unix_seconds.checked_add(extra).ok_or_else(out_of_range)?;
    // The remainder is below 10^9 and not negative.
    let nanoseconds = nanoseconds.rem_euclid(NANOS_PER_SECOND);
    instant.nanoseconds = u32::try_from(nanoseconds).unwrap_or_default();
    Ok(instant)
}

/// A fast path for the old form with a zone offset in whole minutes. On `None`, the caller must
/// fall back to [`decode`].
#[inline]
pub(super) fn decode_usual(bytes: &[u8; 15]) -> Option<AppendInstant> {
    let [1, rest @ ..] = bytes else { return None };
    let (instant, nanoseconds) = decode_old(rest, 0).ok()?;
    let nanoseconds = u32::try_from(nanoseconds).ok()?;
    (i64::from(nanoseconds) < NANOS_PER_SECOND).then_some(AppendInstant { nanoseconds, ..instant })
}

/// The `N` bytes at offset `at`, or zeros if `bytes` is too short.
fn array_at<const N: usize>(bytes: &[u8], at: usize) -> [u8; N] {
    let found = bytes.get(at..).and_then(|rest| rest.first_chunk::<N>());
    found.copied().unwrap_or([0; N])
}

fn invalid_time(found: String) -> FaultKind {
    FaultKind::field(
        "AppendedAt",
        "nil, 15 or 16 bytes (old form), or 4, 8 or 12 bytes (new form)",
        found,
    )
}

fn out_of_range() -> FaultKind {
    invalid_time("a time out of range".to_owned())
}

/// Reads the old form after its version byte. `east_seconds` is the seconds part of the zone
/// offset. Returns the nanoseconds separately, because they may be negative or exceed a second.
#[inline]
fn decode_old(after_version: &[u8], east_seconds: i32) -> Result<(AppendInstant, i64), FaultKind> {
    let seconds = i64::from_be_bytes(array_at(after_version, 0));
    let nanoseconds = i32::from_be_bytes(array_at(after_version, 8));
    let minutes = i16::from_be_bytes(array_at(after_version, 12));
    let zone = match minutes == MARKED_UTC && east_seconds == 0 {
        true => Zone::Utc,
        false => Zone::East { seconds: i32::from(minutes) * 60 + east_seconds },
    };
    let unix_seconds = seconds.checked_add(AppendInstant::ZERO_UNIX_SECONDS);
    let unix_seconds = unix_seconds.ok_or_else(out_of_range)?;
    let instant = AppendInstant { unix_seconds, nanoseconds: 0, form: TimeForm::Old, zone };
    Ok((instant, nanoseconds.into()))
}

/// Builds a time in the new form. Like [`decode_old`], returns the nanoseconds separately.
fn decode_new(unix_seconds: i64, nanoseconds: i64) -> (AppendInstant, i64) {
    let (form, zone) = (TimeForm::New, Zone::Utc);
    (AppendInstant { unix_seconds, nanoseconds: 0, form, zone }, nanoseconds)
}

/// Encodes a time in `instant.form`, as the Go libraries do. Returns `None` if the time must be
/// written as nil, which is how the new form stores Go's zero time. Fails for a zone or time that
/// the old form cannot express.
pub(super) fn encode(instant: &AppendInstant) -> Result<Option<TimeBytes>, FaultKind> {
    match instant.form {
        TimeForm::Old => encode_old(instant).map(Some),
        TimeForm::New => Ok(encode_new(instant)),
    }
}

fn encode_old(instant: &AppendInstant) -> Result<TimeBytes, FaultKind> {
    let seconds = instant.unix_seconds.checked_sub(AppendInstant::ZERO_UNIX_SECONDS);
    let seconds = seconds.ok_or_else(out_of_range)?;
    let (minutes, extra) = match instant.zone {
        Zone::Utc => (MARKED_UTC, 0),
        Zone::East { seconds } => {
            let minutes = i16::try_from(seconds / 60).ok();
            let extra = i8::try_from(seconds % 60).unwrap_or_default();
            // An offset of exactly minus one minute would be read as UTC.
            match minutes {
                Some(minutes) if minutes != MARKED_UTC || extra != 0 => (minutes, extra),
                _ => return Err(invalid_time(format!("a zone {seconds} seconds east of UTC"))),
            }
        }
    };
    let bytes = TimeBytes::default()
        .push(&[if extra == 0 { 1 } else { 2 }])
        .push(&seconds.to_be_bytes())
        .push(&instant.nanoseconds.to_be_bytes())
        .push(&minutes.to_be_bytes());
    Ok(if extra == 0 { bytes } else { bytes.push(&extra.to_be_bytes()) })
}

fn encode_new(instant: &AppendInstant) -> Option<TimeBytes> {
    let AppendInstant { unix_seconds, nanoseconds, .. } = *instant;
    let bytes = TimeBytes::default();
    if instant.is_zero() {
        return None;
    }
    Some(match (u32::try_from(unix_seconds), u64::try_from(unix_seconds)) {
        (Ok(seconds), _) if nanoseconds == 0 => bytes.push(&seconds.to_be_bytes()),
        (_, Ok(seconds)) if seconds < 1 << 34 => {
            bytes.push(&(u64::from(nanoseconds) << 34 | seconds).to_be_bytes())
        }
        _ => bytes.push(&nanoseconds.to_be_bytes()).push(&unix_seconds.to_be_bytes()),
    })
}

/// Converts an append time to `form`. Only the old form has zones, so a converted time is the same
/// instant in UTC. The new form stores Go's zero time as nil, so these two are converted into each
/// other. An absent time, and a time that already has this form, stay unchanged.
pub fn time_in_form(time: AppendTime, form: TimeForm) -> AppendTime {
    let (unix_seconds, zone) = (AppendInstant::ZERO_UNIX_SECONDS, Zone::Utc);
    match time {
        // nil is the zero time of the new form.
        AppendTime::Nil if form == TimeForm::Old => {
            AppendTime::At(AppendInstant { unix_seconds, nanoseconds: 0, form, zone })
        }
        AppendTime::At(instant) if instant.form != form => {
            match instant.is_zero() && form == TimeForm::New {
                true => AppendTime::Nil,
                false => AppendTime::At(AppendInstant { form, zone, ..instant }),
            }
        }
        time => time,
    }
}

/// Converts the append time of `entry` to `form`, using [`time_in_form`].
pub fn convert_append_time(entry: &mut Entry, form: TimeForm) {
    let time = time_in_form(entry.extra.appended_at, form);
    if time == entry.extra.appended_at {
        return;
    }
    entry.extra.appended_at = time;
    // The entry's note may hold the original encoding of the time, which is now stale.
    if let Ok(mut note) = Note::read(&entry.extra.note)
        && note.time.take().is_some()
    {
        let note_without_time = note.write();
        entry.extra.note = note_without_time;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec;
    use raftlog_model::{LogIndex, SharedBytes};

    fn bytes(hex: &str) -> Vec<u8> {
        data_encoding::HEXLOWER.decode(hex.as_bytes()).expect("hex")
    }

    /// The same entry with the old and the new form of the time, as go-msgpack writes it.
    const OLD: &str = "86aa417070656e6465644174af010000000edd257425287735f2ffff\
                       a444617461a568656c6c6faa457874656e73696f6e73c0a5496e646578cd012c\
                       a45465726d02a45479706500";
    const NEW: &str = "86aa417070656e6465644174a8a1dcd7c865937d25a444617461a568656c6c6f\
                       aa457874656e73696f6e73c0a5496e646578cd012ca45465726d02a45479706500";

    /// Re-encodes the hex entry `value` with its time converted to `form`.
    fn converted(value: &str, form: TimeForm) -> String {
        let value = SharedBytes::from(bytes(value));
        let mut entry =
            codec::decode_in(&value, 0..value.len(), LogIndex(300)).expect("an entry").entry;
        convert_append_time(&mut entry, form);
        let mut out = Vec::new();
        codec::encode(&entry, &mut out).expect("encodes");
        data_encoding::HEXLOWER.encode(&out)
    }

    #[test]
    fn a_converted_entry_has_the_bytes_that_go_msgpack_writes() {
        assert_eq!(converted(NEW, TimeForm::Old), OLD);
        assert_eq!(converted(OLD, TimeForm::New), NEW);
        assert_eq!(converted(OLD, TimeForm::Old), OLD);
        assert_eq!(converted(NEW, TimeForm::New), NEW);
    }

    #[test]
    fn the_zero_time_is_nil_in_the_new_form_and_zeros_in_the_old_one() {
        let zero = "af01000000000000000000000000ffff";
        let old = OLD.replacen("af010000000edd257425287735f2ffff", zero, 1);
        let new = NEW.replacen("a8a1dcd7c865937d25", "c0", 1);
        assert_eq!(converted(&old, TimeForm::New), new);
        assert_eq!(converted(&new, TimeForm::Old), old);
    }

    #[test]
    fn conversion_to_the_new_form_loses_the_zone_but_not_the_time() {
        let india = OLD.replacen("287735f2ffff", "287735f2014a", 1);
        assert_eq!(converted(&india, TimeForm::Old), india);
        assert_eq!(converted(&india, TimeForm::New), NEW);
    }
}
