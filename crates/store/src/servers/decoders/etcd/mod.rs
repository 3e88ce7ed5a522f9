//! Decodes etcd client requests. Values are shown by their size, or in full if the user asks for
//! them.
//!
//! etcd has two APIs. In v3, a protobuf field number identifies the request type. In v2, which has
//! its own key-value store, a request has a method and a path, like HTTP.
//!
//! Some requests can hold a password: those that authenticate, add or change a user, and v2
//! requests that access user records. Their values are always redacted. Payloads that are not
//! encoded exactly as etcd would encode them are not shown at all, because a damaged one may hold a
//! password in an unexpected field.

use data_encoding::BASE64;
use serde_json::{Map, Value, json};

use crate::servers::decoders::{RequestType, Values};
use raftlog_model::bytes::{Field, InvalidMessage, fields, varint_len_bytes};

/// Maximum nesting depth of transactions.
const DEPTH_MAX: usize = 8;
/// The methods of v2 requests.
const METHODS: [&str; 7] = ["PUT", "POST", "DELETE", "QGET", "SYNC", "GET", "HEAD"];
/// The number of the header field. The header holds the request id, the user, and the auth
/// revision.
const HEADER: u64 = 100;
/// The number of the field that wraps a v2 request in a v3 request. In a bare v2 request, the same
/// field holds the method.
const WRAPPED_V2: u64 = 2;
/// The directory in the v2 store that holds the users and their password hashes. Client keys are
/// under `/1`.
const USERS: &[u8] = b"/2/users";
/// The path of the same directory in the API. Forks of etcd may store it under this path.
const USERS_IN_API: &[u8] = b"/security/users";
/// The name of a field in the stored value of every user.
const PASSWORD: &[u8] = b"password";

/// What a field of a request holds, which decides how it is shown.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// Text if it is UTF-8, otherwise base64.
    Text,
    Number,
    /// An id, shown in hexadecimal.
    Id,
    Flag,
    /// A value: its size, or the value if the user asks for values.
    Value,
    /// A message with a key, and maybe the value that a transaction expects for this key.
    Key,
    /// A request inside a transaction.
    Operations,
}

/// The fields of a message that are shown: number, name and kind of each.
type Shape = &'static [(u64, &'static str, Kind)];

const RANGE: Shape = &[(1, "key", Kind::Text), (2, "range_end", Kind::Text)];
const PUT: Shape = &[
    (1, "key", Kind::Text),
    (2, "value", Kind::Value),
    (3, "lease", Kind::Id),
    (4, "prev_kv", Kind::Flag),
    (5, "ignore_value", Kind::Flag),
    (6, "ignore_lease", Kind::Flag),
];
const DELETE: Shape =
    &[(1, "key", Kind::Text), (2, "range_end", Kind::Text), (3, "prev_kv", Kind::Flag)];
const TXN: Shape = &[
    (1, "compare", Kind::Key),
    (2, "success", Kind::Operations),
    (3, "failure", Kind::Operations),
];
const NAME: Shape = &[(1, "name", Kind::Text)];
const NONE: Shape = &[];

/// The field numbers and names of the requests that can hold a password.
const PASSWORD_REQUESTS: &[(u64, &str)] =
    &[(1012, "authenticate"), (1100, "auth_user_add"), (1103, "auth_user_change_password")];

/// All other requests by their number, with their name and the fields that are shown.
const REQUESTS: &[(u64, &str, Shape)] = &[
    (3, "range", RANGE),
    (4, "put", PUT),
    (5, "delete_range", DELETE),
    (6, "txn", TXN),
    (7, "compaction", &[(1, "revision", Kind::Number), (2, "physical", Kind::Flag)]),
    (8, "lease_grant", &[(1, "ttl", Kind::Number), (2, "lease", Kind::Id)]),
    (9, "lease_revoke", &[(1, "lease", Kind::Id)]),
    (
        10,
        "alarm",
        &[(1, "action", Kind::Number), (2, "member", Kind::Id), (3, "alarm", Kind::Number)],
    ),
    (11, "lease_checkpoint", &[(1, "checkpoints", Kind::Value)]),
    (1000, "auth_enable", NONE),
    (1011, "auth_disable", NONE),
    (1013, "auth_status", NONE),
    (1101, "auth_user_delete", NAME),
    (1102, "auth_user_get", NAME),
    (1104, "auth_user_grant_role", &[(1, "user", Kind::Text), (2, "role", Kind::Text)]),
    (1105, "auth_user_revoke_role", &[(1, "name", Kind::Text), (2, "role", Kind::Text)]),
    (1106, "auth_user_list", NONE),
    (1107, "auth_role_list", NONE),
    (1200, "auth_role_add", NAME),
    (1201, "auth_role_delete", &[(1, "role", Kind::Text)]),
    (1202, "auth_role_get", &[(1, "role", Kind::Text)]),
    (1203, "auth_role_grant_permission", &[(1, "name", Kind::Text), (2, "permission", Kind::Key)]),
    // One corrupt byte can turn an `authenticate` request (1012) into this request (1204). The
    // password would then be in the field that normally holds the key of the permission, so that
    // key is not shown.
    (1204, "auth_role_revoke_permission", &[(1, "role", Kind::Text)]),
    (1300, "cluster_version_set", &[(1, "version", Kind::Text)]),
    (1301, "cluster_member_attr_set", &[(1, "member", Kind::Id), (2, "attributes", Kind::Value)]),
    (1302, "downgrade_info_set", &[(1, "enabled", Kind::Flag), (2, "version", Kind::Text)]),
    (9900, "downgrade_version_test", &[(1, "version", Kind::Text)]),
];

/// The fields of a v2 request.
const V2_FIELDS: Shape = &[
    (2, "method", Kind::Text),
    (3, "path", Kind::Text),
    (4, "value", Kind::Value),
    (5, "dir", Kind::Flag),
    (6, "prev_value", Kind::Value),
    (7, "prev_index", Kind::Number),
    (8, "prev_exist", Kind::Flag),
    (9, "expiration", Kind::Number),
    (10, "wait", Kind::Flag),
    (11, "since", Kind::Number),
    (12, "recursive", Kind::Flag),
    (13, "sorted", Kind::Flag),
    (14, "quorum", Kind::Flag),
    (15, "time", Kind::Number),
    (16, "stream", Kind::Flag),
    (17, "refresh", Kind::Flag),
];

/// The placeholder for a payload that cannot be decoded as a request.
pub(super) fn hidden_request() -> Value {
    json!({ "request": null, "redacted": true })
}

/// Decodes a request. `None` if it is not known, or not encoded exactly as etcd would encode it.
pub(super) fn request(payload: &[u8], values: Values) -> Option<Value> {
    let is_canonical = has_shortest_varints(payload).unwrap_or(false);
    decode_request(payload, values).ok().filter(|_| is_canonical).map(Value::from)
}

/// The type of a request. It is identified by the number of the first length-delimited field that
/// is not the header. Returns `None` if no such field can be read.
pub(super) fn request_type(payload: &[u8]) -> Option<RequestType> {
    for field in fields(payload) {
        let (number, field) = field.ok()?;
        let secret =
            PASSWORD_REQUESTS.iter().find(|(secret, _)| *secret == number).map(|(_, name)| *name);
        let known = REQUESTS.iter().find(|(known, ..)| *known == number).map(|(_, name, _)| *name);
        match field {
            Field::Bytes(method) if number == WRAPPED_V2 => {
                // These bytes are either the method of a bare v2 request, or an entire wrapped v2
                // request.
                let name = METHODS.iter().find(|known| known.as_bytes() == method);
                return Some((name.copied().unwrap_or("v2"), number).into());
            }
            Field::Bytes(_) if number != HEADER => {
                return Some((secret.or(known).unwrap_or("unknown"), number).into());
            }
            _ => {}
        }
    }
    None
}

/// Whether all varints of the top-level fields have their shortest encoding, as etcd writes them.
fn has_shortest_varints(message: &[u8]) -> Result<bool, InvalidMessage> {
    let mut bytes = 0;
    for field in fields(message) {
        let (number, value) = field?;
        bytes += varint_len_bytes(number << 3);
        bytes += match value {
            Field::Number(number) => varint_len_bytes(number),
            Field::Bytes(inside) => varint_len_bytes(inside.len() as u64) + inside.len(),
            Field::Fixed64(_) => 8,
            Field::Fixed32(_) => 4,
        };
    }
    Ok(bytes == message.len())
}

fn decode_request(payload: &[u8], values: Values) -> Result<Map<String, Value>, InvalidMessage> {
    let (mut decoded, mut request) = (Map::new(), None);
    for field in fields(payload) {
        match field? {
            (1, Field::Number(id)) => {
                decoded.insert("id".to_owned(), format!("{id:x}").into());
            }
            (2, Field::Bytes(method)) if is_method(method) => return decode_v2(payload, values),
            (HEADER, Field::Bytes(header)) => read_header(header, &mut decoded)?,
            (number, Field::Bytes(message)) if request.is_none() => {
                request = Some((number, message))
            }
            _ => return Err(InvalidMessage),
        }
    }
    let (number, message) = request.ok_or(InvalidMessage)?;
    let name = if number == WRAPPED_V2 {
        decoded.insert("v2".to_owned(), decode_v2(message, values)?.into());
        "v2"
    } else if let Some((_, name)) = PASSWORD_REQUESTS.iter().find(|(secret, _)| *secret == number) {
        if let Ok(Some(user)) = user_in(message) {
            decoded.insert("name".to_owned(), user.into());
        }
        decoded.insert("redacted".to_owned(), true.into());
        name
    } else {
        let known = REQUESTS.iter().find(|(known, ..)| *known == number);
        let (_, name, shape) = known.ok_or(InvalidMessage)?;
        let depth = 0;
        add_fields(message, shape, (depth, values), &mut decoded)?;
        name
    };
    decoded.insert("request".to_owned(), name.into());
    Ok(decoded)
}

fn is_method(bytes: &[u8]) -> bool {
    METHODS.iter().any(|method| method.as_bytes() == bytes)
}

fn read_header(header: &[u8], into: &mut Map<String, Value>) -> Result<(), InvalidMessage> {
    for field in fields(header) {
        match field? {
            (1, Field::Number(id)) => into.insert("id".to_owned(), format!("{id:x}").into()),
            (2, Field::Bytes(user)) => into.insert("user".to_owned(), text(user)),
            _ => None,
        };
    }
    Ok(())
}

/// Extracts the user name from a request that holds a password. If a length or a field number is
/// corrupt, the name may contain the password, so this function fails on any sign of such damage:
/// fields out of order, or a name that contains the tag of the next field.
fn user_in(message: &[u8]) -> Result<Option<&str>, InvalidMessage> {
    let mut name = None;
    for field in fields_in_order(message) {
        if let (1, Field::Bytes(bytes)) = field? {
            name = Some(text_unless_nested_message(bytes)?);
        }
    }
    Ok(name)
}

/// The fields of a message. Fails unless the field numbers are strictly increasing.
fn fields_in_order(
    message: &[u8],
) -> impl Iterator<Item = Result<(u64, Field<'_>), InvalidMessage>> {
    let mut previous = 0;
    fields(message).map(move |field| {
        let (number, value) = field?;
        let is_in_order = number > previous;
        previous = number;
        is_in_order.then_some((number, value)).ok_or(InvalidMessage)
    })
}

/// Returns `bytes` as text. Fails if they are not UTF-8, or if they contain a control character or
/// a double quote. The protobuf tags of the fields 1 to 4 have the same byte values as these
/// characters, so such bytes may be a nested message instead of text.
fn text_unless_nested_message(bytes: &[u8]) -> Result<&str, InvalidMessage> {
    let text = std::str::from_utf8(bytes).map_err(|_| InvalidMessage)?;
    let is_plain = !text.chars().any(|one| one.is_control() || one == '"');
    is_plain.then_some(text).ok_or(InvalidMessage)
}

/// Decodes a v2 request.
fn decode_v2(message: &[u8], values: Values) -> Result<Map<String, Value>, InvalidMessage> {
    let (mut decoded, mut is_method_known, mut is_secret) = (Map::new(), false, false);
    for field in fields_in_order(message) {
        match field? {
            (1, Field::Number(id)) => {
                decoded.insert("id".to_owned(), format!("{id:x}").into());
            }
            (2, Field::Bytes(method)) => is_method_known = is_method(method),
            (3, Field::Bytes(path)) => {
                is_secret |= is_users_path(text_unless_nested_message(path)?.as_bytes())
            }
            (4 | 6, Field::Bytes(value)) => is_secret |= contains(value, PASSWORD),
            _ => {}
        }
    }
    if !is_method_known {
        return Err(InvalidMessage);
    }
    let values = if is_secret { Values::Sizes } else { values };
    let depth = 0;
    add_fields(message, V2_FIELDS, (depth, values), &mut decoded)?;
    // False flags are left out, except for `prev_exist`: it is optional, and false means that the
    // request may only create the key.
    decoded.retain(|name, value| name == "prev_exist" || *value != Value::Bool(false));
    if is_secret {
        decoded.insert("redacted".to_owned(), true.into());
    }
    Ok(decoded)
}

fn is_users_path(path: &[u8]) -> bool {
    path.starts_with(USERS) || (path.first() == Some(&b'/') && contains(path, USERS_IN_API))
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|found| found == part)
}

/// Decodes the fields that `shape` lists and adds them to `into`. `depth` is the number of
/// transactions that enclose the message.
fn add_fields(
    message: &[u8],
    shape: Shape,
    (depth, values): (usize, Values),
    into: &mut Map<String, Value>,
) -> Result<(), InvalidMessage> {
    for field in fields(message) {
        let (number, value) = field?;
        let known = shape.iter().find(|(known, ..)| *known == number);
        let Some((_, name, kind)) = known else { continue };
        let shown = match (kind, value) {
            (Kind::Text, Field::Bytes(bytes)) => text(bytes),
            (Kind::Value, Field::Bytes(bytes)) if values == Values::Shown => text(bytes),
            (Kind::Value, Field::Bytes(bytes)) => {
                into.insert(format!("{name}_bytes"), bytes.len().into());
                continue;
            }
            (Kind::Number, Field::Number(number)) => number.cast_signed().into(),
            (Kind::Id, Field::Number(id)) => format!("{id:x}").into(),
            (Kind::Flag, Field::Number(flag)) => (flag != 0).into(),
            (Kind::Key, Field::Bytes(bytes)) => decode_key(bytes, values)?,
            (Kind::Operations, Field::Bytes(bytes)) => decode_operation(bytes, (depth, values))?,
            _ => return Err(InvalidMessage),
        };
        match kind {
            Kind::Key | Kind::Operations => match into.entry(*name).or_insert_with(|| json!([])) {
                Value::Array(list) => list.push(shown),
                _ => return Err(InvalidMessage),
            },
            _ => {
                into.insert((*name).to_owned(), shown);
            }
        }
    }
    Ok(())
}

/// Decodes the key (field 3) and the value (field 7) of a comparison, or the key (field 2) of a
/// permission.
fn decode_key(message: &[u8], values: Values) -> Result<Value, InvalidMessage> {
    let mut decoded = Map::new();
    for field in fields(message) {
        match field? {
            (2 | 3, Field::Bytes(key)) if !decoded.contains_key("key") => {
                decoded.insert("key".to_owned(), text(key));
            }
            (7, Field::Bytes(value)) if values == Values::Shown => {
                decoded.insert("value".to_owned(), text(value));
            }
            _ => {}
        }
    }
    Ok(decoded.into())
}

/// Decodes a request inside a transaction.
fn decode_operation(
    message: &[u8],
    (depth, values): (usize, Values),
) -> Result<Value, InvalidMessage> {
    /// The requests that a transaction can contain. The first one has the field number 1.
    const INSIDE: [(&str, Shape); 4] =
        [("range", RANGE), ("put", PUT), ("delete_range", DELETE), ("txn", TXN)];
    if depth >= DEPTH_MAX {
        return Err(InvalidMessage);
    }
    let mut decoded = Map::new();
    for field in fields(message) {
        let (number, Field::Bytes(inside)) = field? else { return Err(InvalidMessage) };
        let position = number.checked_sub(1).and_then(|number| usize::try_from(number).ok());
        let known = position.and_then(|position| INSIDE.get(position));
        let (name, shape) = known.ok_or(InvalidMessage)?;
        decoded.insert("request".to_owned(), (*name).into());
        add_fields(inside, shape, (depth + 1, values), &mut decoded)?;
    }
    Ok(decoded.into())
}

/// Text if it is UTF-8, otherwise base64.
fn text(bytes: &[u8]) -> Value {
    match std::str::from_utf8(bytes) {
        Ok(text) => text.into(),
        Err(_) => json!({ "b64": BASE64.encode(bytes) }),
    }
}

#[cfg(test)]
mod tests;
