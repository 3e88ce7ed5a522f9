//! Decodes Dkron commands: a type byte, then a protobuf message from Dkron's `types.proto`.

use data_encoding::BASE64;
use serde_json::{Map, Value, json};

use raftlog_model::bytes::{Field, fields};

/// What a field holds.
#[derive(Clone, Copy)]
enum Kind {
    Text,
    /// Text if it is UTF-8, otherwise base64.
    Bytes,
    Signed,
    Flag,
    /// Seconds and nanoseconds since 1970.
    Time,
    /// A message with a time and a flag for whether the time is set.
    OptionalTime,
    /// A map of strings.
    TextMap,
    /// Plugin settings: a map of strings for each plugin name.
    PluginMap,
    /// A list of strings.
    TextList,
}

/// The known fields of a message: number, name and kind of each.
type Fields = &'static [(u64, &'static str, Kind)];

const JOB: Fields = &[
    (1, "name", Kind::Text),
    (2, "timezone", Kind::Text),
    (3, "schedule", Kind::Text),
    (7, "owner", Kind::Text),
    (8, "owner_email", Kind::Text),
    (9, "success_count", Kind::Signed),
    (10, "error_count", Kind::Signed),
    (11, "disabled", Kind::Flag),
    (12, "tags", Kind::TextMap),
    (13, "retries", Kind::Signed),
    (14, "dependent_jobs", Kind::TextList),
    (15, "parent_job", Kind::Text),
    (16, "concurrency", Kind::Text),
    (17, "executor", Kind::Text),
    (18, "executor_config", Kind::TextMap),
    (19, "status", Kind::Text),
    (20, "metadata", Kind::TextMap),
    (23, "next", Kind::Time),
    (24, "displayname", Kind::Text),
    (25, "last_success", Kind::OptionalTime),
    (26, "last_error", Kind::OptionalTime),
    (27, "processors", Kind::PluginMap),
    (28, "ephemeral", Kind::Flag),
    (29, "expires_at", Kind::OptionalTime),
    (30, "starts_at", Kind::OptionalTime),
];

const EXECUTION: Fields = &[
    (1, "job_name", Kind::Text),
    (2, "success", Kind::Flag),
    (3, "output", Kind::Bytes),
    (4, "node_name", Kind::Text),
    (5, "group", Kind::Signed),
    (6, "attempt", Kind::Signed),
    (7, "started_at", Kind::Time),
    (8, "finished_at", Kind::Time),
];

const JOB_NAME: Fields = &[(1, "job_name", Kind::Text)];

/// Decodes a command. protobuf leaves out fields that are zero or empty, so the JSON lacks them
/// too. Unknown fields, which a newer Dkron may write, are listed by number. Returns `None` if the
/// type byte is unknown or the message is malformed.
pub(super) fn command(payload: &[u8]) -> Option<Value> {
    let (kind, body) = payload.split_first()?;
    Some(match kind {
        0 => json!({ "command": "SetJob", "job": message(JOB, body)? }),
        1 => command_on_job("DeleteJob", body)?,
        2 => json!({ "command": "SetExecution", "execution": message(EXECUTION, body)? }),
        3 => command_on_job("DeleteExecutions", body)?,
        4 => {
            let mut execution = Value::Null;
            for field in fields(body) {
                match field.ok()? {
                    (1, Field::Bytes(body)) => execution = message(EXECUTION, body)?,
                    _ => return None,
                }
            }
            json!({ "command": "ExecutionDone", "execution": execution })
        }
        _ => return None,
    })
}

/// Whether Dkron cannot decode a command of a known type, or finds no job's name in it. Unlike
/// [`command`], this accepts all that protobuf does, and builds nothing.
pub(super) fn is_broken(payload: &[u8]) -> bool {
    let has_name = |body| fields(body).any(|field| matches!(field, Ok((1, Field::Bytes([_, ..])))));
    match payload.split_first() {
        Some((0, body)) => !decodes(JOB, body) || !has_name(body),
        Some((1 | 3, body)) => !decodes(JOB_NAME, body),
        Some((2, body)) => !decodes(EXECUTION, body),
        Some((4, body)) => !fields(body).all(|field| match field {
            Ok((1, Field::Bytes(body))) => decodes(EXECUTION, body),
            other => matches!(other, Ok((2.., _))),
        }),
        _ => false,
    }
}

/// Whether a command sets a job with a schedule that Dkron could have accepted.
pub(super) fn is_whole_job(payload: &[u8]) -> bool {
    let is_schedule = |text: &str| text.starts_with('@') || text.split(' ').count() >= 6;
    let command = (super::DKRON.command)(payload, super::Values::Shown).unwrap_or_default();
    !is_broken(payload)
        && command.pointer("/job/schedule").and_then(Value::as_str).is_some_and(is_schedule)
}

fn decodes(known: Fields, body: &[u8]) -> bool {
    fields(body).all(|field| {
        let Ok((number @ 1.., field)) = field else { return false };
        match (known.iter().find(|(known, ..)| *known == number).map(|it| it.2), field) {
            (None, _) | (Some(Kind::Bytes), Field::Bytes(_)) => true,
            (Some(Kind::Signed | Kind::Flag), field) => matches!(field, Field::Number(_)),
            (Some(Kind::Text | Kind::TextList), Field::Bytes(bytes)) => text(bytes).is_some(),
            (Some(Kind::TextMap), Field::Bytes(bytes)) => {
                pair(bytes).is_some_and(|(_, value)| text(value).is_some())
            }
            (Some(_), Field::Bytes(bytes)) => super::is_protobuf(bytes),
            (Some(_), _) => false,
        }
    })
}

/// Decodes a command whose message holds only a job name.
fn command_on_job(command: &str, body: &[u8]) -> Option<Value> {
    let mut value = message(JOB_NAME, body)?;
    value.as_object_mut()?.insert("command".to_owned(), command.into());
    Some(value)
}

fn message(known: Fields, body: &[u8]) -> Option<Value> {
    let mut object = Map::new();
    let mut unknown = Vec::new();
    for field in fields(body) {
        let (number, field) = field.ok()?;
        let Some((_, name, kind)) = known.iter().find(|(known, ..)| *known == number) else {
            unknown.push(Value::from(number));
            continue;
        };
        let earlier = object.remove(*name);
        object.insert((*name).to_owned(), value(*kind, field, earlier)?);
    }
    if !unknown.is_empty() {
        object.insert("unknown_fields".to_owned(), unknown.into());
    }
    Some(object.into())
}

/// The value of a field. Lists and maps have one field for each element; `earlier` holds the
/// elements that were already read.
fn value(kind: Kind, field: Field<'_>, earlier: Option<Value>) -> Option<Value> {
    Some(match (kind, field) {
        (Kind::Text, Field::Bytes(bytes)) => text(bytes)?.into(),
        (Kind::Bytes, Field::Bytes(bytes)) => match text(bytes) {
            Some(text) => text.into(),
            None => json!({ "b64": BASE64.encode(bytes) }),
        },
        (Kind::Signed, Field::Number(number)) => number.cast_signed().into(),
        (Kind::Flag, Field::Number(number @ (0 | 1))) => (number == 1).into(),
        (Kind::Time, Field::Bytes(bytes)) => time(bytes)?,
        (Kind::OptionalTime, Field::Bytes(bytes)) => optional_time(bytes)?,
        (Kind::TextList, Field::Bytes(bytes)) => {
            let mut list = earlier.unwrap_or_else(|| json!([]));
            list.as_array_mut()?.push(text(bytes)?.into());
            list
        }
        (Kind::TextMap, Field::Bytes(bytes)) => {
            let (key, value) = pair(bytes)?;
            with_field(earlier, key, text(value)?.into())?
        }
        (Kind::PluginMap, Field::Bytes(bytes)) => {
            let (key, settings) = pair(bytes)?;
            let mut texts = json!({});
            for field in fields(settings) {
                let (1, Field::Bytes(one)) = field.ok()? else { return None };
                let (name, value) = pair(one)?;
                texts = with_field(Some(texts), name, text(value)?.into())?;
            }
            with_field(earlier, key, texts)?
        }
        _ => return None,
    })
}

/// Adds a field to `object`, creating the object if it is `None`.
fn with_field(object: Option<Value>, key: &str, value: Value) -> Option<Value> {
    let mut object = object.unwrap_or_else(|| json!({}));
    object.as_object_mut()?.insert(key.to_owned(), value);
    Some(object)
}

/// The key and value of a map entry.
fn pair(bytes: &[u8]) -> Option<(&str, &[u8])> {
    let (mut key, mut value) = ("", &[][..]);
    for field in fields(bytes) {
        match field.ok()? {
            (1, Field::Bytes(bytes)) => key = text(bytes)?,
            (2, Field::Bytes(bytes)) => value = bytes,
            _ => return None,
        }
    }
    Some((key, value))
}

fn text(bytes: &[u8]) -> Option<&str> {
    std::str::from_utf8(bytes).ok()
}

/// A time as text. Go's zero time, the beginning of the year 1, means that there is no time. It
/// becomes null.
fn time(bytes: &[u8]) -> Option<Value> {
    const YEAR_1_UNIX_SECONDS: i64 = -62_135_596_800;
    let (mut seconds, mut nanoseconds) = (0i64, 0i32);
    for field in fields(bytes) {
        match field.ok()? {
            (1, Field::Number(number)) => seconds = number.cast_signed(),
            (2, Field::Number(number)) => nanoseconds = i32::try_from(number).ok()?,
            _ => return None,
        }
    }
    if (seconds, nanoseconds) == (YEAR_1_UNIX_SECONDS, 0) {
        return Some(Value::Null);
    }
    Some(jiff::Timestamp::new(seconds, nanoseconds).ok()?.to_string().into())
}

fn optional_time(bytes: &[u8]) -> Option<Value> {
    let (mut is_set, mut at) = (false, Value::Null);
    for field in fields(bytes) {
        match field.ok()? {
            (1, Field::Number(number)) => is_set = number == 1,
            (2, Field::Bytes(bytes)) => at = time(bytes)?,
            _ => return None,
        }
    }
    Some(if is_set { at } else { Value::Null })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_is_shown_with_its_maps_lists_and_times() {
        let mut job = vec![0, 0x0a, 2, b'j', b'1', 0x58, 1];
        job.extend(b"\x92\x01\x0f\x0a\x07command\x12\x04true");
        job.extend(b"\x72\x02a1\x72\x02a2");
        job.extend([0xba, 0x01, 6, 0x08, 0xfd, 0xae, 0x85, 0xd8, 0x06]);
        job.extend([0xca, 0x01, 0]);
        job.extend([0xf8, 0x07, 1]);
        let decoded = command(&job).expect("a job");
        assert_eq!(
            decoded,
            json!({ "command": "SetJob", "job": {
                "name": "j1", "disabled": true, "executor_config": { "command": "true" },
                "dependent_jobs": ["a1", "a2"], "next": "2026-11-21T08:34:05Z",
                "last_success": null, "unknown_fields": [127],
            } })
        );
        // A payload truncated at a field boundary shows the fields before the cut. Any other
        // truncation is refused. Each pair is a boundary and the number of fields in the JSON.
        let between_fields = [(1, 0), (5, 1), (7, 2), (25, 3), (29, 4), (33, 4), (42, 5), (45, 6)];
        let shown = |len: usize| Some((len, command(&job[..len])?["job"].as_object()?.len()));
        assert_eq!((0..job.len()).filter_map(shown).collect::<Vec<_>>(), between_fields);
    }

    #[test]
    fn other_commands_are_named_and_unknown_ones_are_not_guessed() {
        assert_eq!(
            command(b"\x01\x0a\x02j1"),
            Some(json!({ "command": "DeleteJob", "job_name": "j1" }))
        );
        let done = command(b"\x04\x0a\x06\x0a\x02j1\x10\x01").expect("known");
        assert_eq!(done["command"], "ExecutionDone");
        assert_eq!(done["execution"], json!({ "job_name": "j1", "success": true }));
        for bad in [&b""[..], b"\x05", b"\x00\x0a\x05j", b"\x00\x08\x01", b"\x01\x0a\x01\xff"] {
            assert_eq!(command(bad), None, "{bad:x?}");
        }
    }
}
