//! Writes keys back with `etcdctl txn`. It reads strings in the quotes of Go, which can hold any byte.

use data_encoding::BASE64;
use serde_json::json;

use crate::servers::etcd::keys::lease_of;
use crate::servers::etcd::kubernetes;
use crate::servers::keys::{Arguments, Item, Restore, Span};

pub(super) static RESTORE: Restore = Restore {
    holder: "lease",
    holder_doubt: |record| record.doubt,
    about_client: "\
# It needs etcdctl, which takes the cluster from ETCDCTL_ENDPOINTS, and its credentials from ETCDCTL_USER, or from
# ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY.
",
    functions: r#"# transact KEY VALUE...: both are in the quotes of Go, where \x0a stands for the byte 0a.
transact() {
    answer=$({
        [ $mode = overwrite ] || printf 'create(%s) = "0"\n%.0s' "$@"
        echo
        [ $mode = check ] || printf 'put -- %s %s\n' "$@"
        echo
        [ $mode = overwrite ] || printf 'get --keys-only -- %s\n%.0s' "$@"
        echo
    } | ETCDCTL_WRITE_OUT=fields etcdctl txn) || return
    present=$(printf '%s\n' "$answer" | awk '/^"Count" :/ { n++; if ($3) printf "%d ", n }')
    case $answer in *'"Succeeded" : true'*) ;; *) false ;; esac
}
"#,
    arguments: |Item { key, value, .. }| {
        Ok(Arguments { words: format!("{} {}", word(key), word(value)), is_alone: false })
    },
    address_variable: "ETCDCTL_ENDPOINTS",
    erase_function: r#"# erase KEYS: the arguments of the command del.
erase() {
    printf '\ndel %s\n\n\n' "$1" | etcdctl txn > /dev/null
}

version() {
    answer=$(printf '\nget --keys-only %s\n\n\n' "$1" | ETCDCTL_WRITE_OUT=fields etcdctl txn) || return
    printf '%s\n' "$answer" | grep '^"ModRevision" :' || echo absent
}
"#,
    erase_argument: |span| {
        Ok(match span {
            Span::One(key) => format!("'-- '{}", word(key)),
            Span::Prefix(prefix) => format!("'--prefix -- '{}", word(prefix)),
            Span::Between(first, end) => format!("'-- '{}' '{}", word(first), word(end)),
            Span::From(first) => format!("'--from-key -- '{}", word(first)),
        })
    },
    json: |item| Ok(as_json(item)),
    is_importable: |_| true,
    namespace_of: Some(kubernetes::namespace_of),
};

/// `bytes` in the quotes of Go, and these in the quotes of the shell. The result is printable ASCII.
fn word(bytes: &[u8]) -> String {
    let mut text = String::from("'\"");
    for byte in bytes {
        match byte {
            b'"' | b'\\' => text.extend(['\\', char::from(*byte)]),
            b'\n' => text.push_str("\\n"),
            b' '..=b'~' if *byte != b'\'' => text.push(char::from(*byte)),
            _ => {
                text.push_str("\\x");
                text.extend(
                    [byte >> 4, byte & 15].map(|it| char::from_digit(it.into(), 16).unwrap_or('0')),
                );
            }
        }
    }
    text + "\"'"
}

/// As in the output of `etcdctl get --write-out json`. A number that is not known is left out.
fn as_json(Item { key, record, value }: &Item<'_>) -> serde_json::Value {
    let (knows_revision, knows_past) = (record.slack == 0, record.past_doubt.is_none());
    let numbers = [
        ("create_revision", record.created, knows_revision && knows_past),
        ("mod_revision", record.changed, knows_revision),
        ("version", record.count, knows_past),
        ("lease", lease_of(record), !record.holder.is_empty()),
    ];
    let known = numbers.into_iter().filter(|(.., is_known)| *is_known);
    let numbers = known.map(|(name, number, _)| (name, json!(number.cast_signed())));
    let texts = [("key", key), ("value", value)].map(|(name, it)| (name, json!(BASE64.encode(it))));
    texts.into_iter().chain(numbers).collect()
}
