//! Tests that etcd's requests are decoded, and that no password is shown. `field(4, bytes)` encodes
//! protobuf field 4.

use super::*;

/// Encodes a protobuf field that holds bytes.
fn field(number: u64, bytes: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    raftlog_model::bytes::put_varint(&mut out, number << 3 | 2);
    raftlog_model::bytes::put_varint(&mut out, bytes.len() as u64);
    out.extend_from_slice(bytes);
    out
}

fn decode_with_sizes(payload: &[u8]) -> Option<Value> {
    request(payload, Values::Sizes)
}

fn decode_with_values(payload: &[u8]) -> Value {
    request(payload, Values::Shown).expect("known")
}

#[test]
fn requests_show_keys_always_and_values_only_if_asked() {
    let put = [field(1, b"key1"), field(2, b"value1")].concat();
    let whole = [field(HEADER, &[8, 0x85, 0x80, 4]), field(4, &put)].concat();
    let wanted = json!({ "id": "10005", "request": "put", "key": "key1", "value_bytes": 6 });
    assert_eq!(decode_with_sizes(&whole), Some(wanted));
    let wanted = json!({ "id": "10005", "request": "put", "key": "key1", "value": "value1" });
    assert_eq!(decode_with_values(&whole), wanted);
    let compare = [vec![8, 0, 0x10, 3], field(3, b"key1"), field(7, b"value1")].concat();
    let txn = [field(1, &compare), field(2, &field(2, &put)), field(3, &field(1, &put[..6]))];
    let txn = field(6, &txn.concat());
    let decoded = decode_with_sizes(&txn).expect("known");
    assert_eq!(decoded["compare"], json!([{ "key": "key1" }]));
    assert_eq!(decoded["success"][0]["request"], "put");
    assert_eq!(decoded["failure"], json!([{ "request": "range", "key": "key1" }]));
    assert!(!decoded.to_string().contains("value1"), "{decoded}");
    let decoded = decode_with_values(&txn);
    assert_eq!(decoded["compare"], json!([{ "key": "key1", "value": "value1" }]));
    assert_eq!(decoded["success"], json!([{ "request": "put", "key": "key1", "value": "value1" }]));
    assert_eq!(decode_with_sizes(b"hello"), None);
    assert_eq!(decode_with_sizes(&field(77, b"")), None);
    assert_eq!(decode_with_values(&field(5, &field(1, &[0xff])))["key"], json!({ "b64": "/w==" }));
}

#[test]
fn v2_requests_are_named_by_their_method() {
    let put = [vec![8, 7], field(2, b"PUT"), field(3, b"/0/version"), field(4, b"3.4.0")].concat();
    let wanted = json!({ "id": "7", "method": "PUT", "path": "/0/version", "value_bytes": 5 });
    assert_eq!(decode_with_sizes(&put), Some(wanted.clone()));
    assert_eq!(decode_with_sizes(&field(2, &put)).expect("wrapped")["v2"], wanted);
    assert_eq!(decode_with_values(&put)["value"], "3.4.0");
}

#[test]
fn prev_exist_is_the_only_v2_flag_that_is_shown_if_false() {
    let (dir, prev_exist) = (vec![5 << 3, 0], vec![8 << 3, 0]);
    let create = [field(2, b"PUT"), field(3, b"/1/a"), dir, prev_exist].concat();
    let wanted = json!({ "method": "PUT", "path": "/1/a", "prev_exist": false });
    assert_eq!(decode_with_sizes(&create), Some(wanted));
}

/// Every request that can hold a password, in etcd's encoding, paired with the user it names.
fn requests_with_password() -> Vec<(Vec<u8>, &'static str)> {
    let header = field(HEADER, &[&[8, 77][..], &field(2, b"alice")].concat());
    // Pairs of field numbers: the request, and the password within it.
    let version_3 =
        [(1012, 2), (1100, 2), (1103, 2), (1100, 4), (1103, 3)].map(|(number, password)| {
            let inside = [field(1, b"root"), field(password, SECRET)].concat();
            ([&header[..], &field(number, &inside)].concat(), "root")
        });
    let with_token = [field(1, b"root"), field(2, SECRET), field(3, b"token")].concat();
    let user = [&b"{\"user\":\"root\",\"password\":\""[..], SECRET, b"\"}"].concat();
    let version_2 = |path: &[u8]| {
        let fields = [vec![8, 5], field(2, b"PUT"), field(3, path), field(4, &user), vec![0x28, 0]];
        [fields.concat(), field(6, &user), vec![0x38, 0]].concat()
    };
    let mut all = version_3.to_vec();
    all.push((field(1012, &with_token), "root"));
    all.push((version_2(b"/2/users/root"), "users/root"));
    all.push((field(2, &version_2(b"/2/security/users/root")), "users/root"));
    all
}

const SECRET: &[u8] = b"S3cr3t-PW";

/// Whether the output contains four consecutive bytes of the password, as text or in base64.
fn shows_password(decoded: &Value) -> bool {
    match decoded {
        Value::Object(fields) => fields.iter().any(|(name, value)| match value.as_str() {
            Some(text) if name == "b64" => {
                has_part_of_secret(&BASE64.decode(text.as_bytes()).expect("b64"))
            }
            _ => shows_password(value),
        }),
        Value::Array(list) => list.iter().any(shows_password),
        Value::String(text) => has_part_of_secret(text.as_bytes()),
        _ => false,
    }
}

fn has_part_of_secret(bytes: &[u8]) -> bool {
    SECRET.windows(4).any(|part| contains(bytes, part))
}

#[test]
fn a_request_with_a_password_shows_its_user_but_not_the_password() {
    for (whole, user) in requests_with_password() {
        for values in [Values::Sizes, Values::Shown] {
            let decoded = request(&whole, values).expect("known");
            let text = decoded.to_string();
            assert!(text.contains(user) && text.contains("\"redacted\":true"), "{decoded}");
            assert!(!shows_password(&decoded), "{decoded}");
        }
    }
}

#[test]
fn no_truncated_or_damaged_request_reveals_its_password() {
    let check = |bytes: &[u8], how: &str| {
        for values in [Values::Sizes, Values::Shown] {
            let decoded = request(bytes, values).unwrap_or_default();
            assert!(!shows_password(&decoded), "{how}: {decoded}");
        }
    };
    for (whole, _) in requests_with_password() {
        for at in 0..=whole.len() {
            check(&whole[..at], "the beginning");
            check(&whole[at..], "the end");
        }
        for at in 0..whole.len() {
            let mut damaged = whole.clone();
            // Trying all 256 values would take too long. Each position gets every fifth value, and
            // the starting value varies with the position.
            for byte in (0..=u8::MAX).skip(at % 5).step_by(5) {
                damaged[at] = byte;
                check(&damaged, "one byte changed");
            }
            damaged.remove(at);
            check(&damaged, "one byte removed");
        }
    }
}

#[test]
fn values_outside_the_v2_user_paths_are_shown() {
    // In a v3 request this is an ordinary key, not a v2 user.
    let put = [field(1, b"/2/security/users/root"), field(2, b"password")].concat();
    assert_eq!(decode_with_values(&field(4, &put))["value"], "password");
    let put_to = |path: &[u8]| [field(2, b"PUT"), field(3, path), field(4, b"v")].concat();
    for path in [&b"/2/roles/root"[..], b"/1/2/users", b"/1/security", b"/0/version"] {
        assert_eq!(decode_with_values(&put_to(path))["value"], "v");
    }
}

#[test]
fn transactions_that_are_nested_too_deeply_are_not_decoded() {
    let mut inside = field(4, &[]);
    for _ in 0..100 {
        inside = field(4, &field(2, &inside));
    }
    assert_eq!(decode_with_sizes(&field(6, &field(2, &inside))), None);
}
