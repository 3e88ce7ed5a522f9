//! Writes keys back through the HTTP API, because Consul's client has no transactions.

use data_encoding::BASE64;
use serde_json::json;

use crate::servers::keys::{Arguments, Item, Restore, Span, TRANSACTION_BYTES_MAX};

pub(super) static RESTORE: Restore = Restore {
    holder: "session",
    // A plain write keeps the lock.
    holder_doubt: |record| record.any_doubt(),
    about_client: "\
# It needs curl. It takes the cluster from CONSUL_HTTP_ADDR, and its credentials from CONSUL_HTTP_TOKEN, and from
# CONSUL_CACERT, CONSUL_CLIENT_CERT and CONSUL_CLIENT_KEY.
",
    functions: FUNCTIONS,
    arguments,
    address_variable: "CONSUL_HTTP_ADDR",
    erase_function: r#"# erase KEYS: an operation of a transaction, in JSON.
erase() {
    answer=$(printf '[{"KV":%s}]' "$1" | request PUT /v1/txn)
    case $answer in *' 200') ;; *) printf '%.500s\n' "$answer" >&2; false ;; esac
}

version() {
    answer=$(printf '[{"KV":{"Verb":"get",%s}]' "${1#*,}" | request PUT /v1/txn)
    case $answer in
    *' 200') printf %s "$answer" | tr -d ' \n' | grep -Eo '"ModifyIndex":[0-9]+' ;;
    *"doesn't exist"*' 409') echo absent ;;
    *) printf '%.500s\n' "$answer" >&2; false ;;
    esac
}
"#,
    erase_argument,
    json: |Item { key, record, value }| {
        let key = str::from_utf8(key).map_err(|_| "its name is not valid UTF-8, which JSON requires")?;
        Ok(json!({ "key": key, "flags": record.flags, "value": BASE64.encode(value) }))
    },
    is_importable: fits_url,
    namespace_of: None,
};

const FUNCTIONS: &str = r#"# request METHOD PATH: sends standard input, and prints the answer and its status.
request() {
    path=$2 url=${CONSUL_HTTP_ADDR:-127.0.0.1:8500} token=${CONSUL_HTTP_TOKEN-}
    [ -z "${CONSUL_HTTP_TOKEN_FILE-}" ] || token=$(cat "$CONSUL_HTTP_TOKEN_FILE")
    set -- -X "$1" ${CONSUL_CACERT:+--cacert "$CONSUL_CACERT"} ${CONSUL_CAPATH:+--capath "$CONSUL_CAPATH"} \
        ${CONSUL_CLIENT_CERT:+--cert "$CONSUL_CLIENT_CERT"} ${CONSUL_CLIENT_KEY:+--key "$CONSUL_CLIENT_KEY"}
    case $url,${CONSUL_HTTP_SSL-} in
    unix://*) set -- "$@" --unix-socket "${url#unix://}"; url=http://localhost ;;
    *://*) ;;
    *,true | *,1) url=https://$url ;;
    esac
    case ${url#*://}: in localhost:* | 127.* | '[::1]'*) set -- "$@" --noproxy '*' ;; esac
    case ${CONSUL_HTTP_SSL_VERIFY-} in false | 0) set -- "$@" --insecure ;; esac
    case $url,${CONSUL_TLS_SERVER_NAME-} in
    https://*,?*) set -- "$@" --connect-to "::${url#https://}"; url=https://$CONSUL_TLS_SERVER_NAME ;;
    esac
    # The credentials go through a pipe, because every user can read the arguments of a process.
    login=${CONSUL_HTTP_AUTH:+Authorization: Basic $(printf %s "$CONSUL_HTTP_AUTH" | base64 | tr -d '\n')}
    { printf 'X-Consul-Token: %s\n%s\n' "$token" "$login" |
        curl -q -sS "$@" -w ' %{http_code}' -H @/dev/fd/3 --data-binary @- "${url%/}$path" 3<&0 <&4; } 4<&0
}

# transact KEY VALUE...: both are parts of JSON. A key that no transaction can write is the path of a URL.
transact() {
    case $mode in create) verb=cas ;; overwrite) verb=set ;; check) verb=check-not-exists ;; esac
    case $mode,$1 in
    check,/*) answer=$(request GET "$1" < /dev/null) ;;
    create,/*) answer=$(printf %s "$2" | base64 -d | request PUT "$1&cas=0") ;;
    overwrite,/*) answer=$(printf %s "$2" | base64 -d | request PUT "$1") ;;
    *) answer=$(printf ',{"KV":{"Verb":"'$verb'","Index":0,"Key":%s,%s}}' "$@" | sed 's/^,/[/; s/$/]/' | request PUT /v1/txn) ;;
    esac
    case $mode,$answer in
    create,false*' 200' | check,\[*' 200') present=1 ;;
    *' 200' | 'check, 404') return 0 ;;
    *' 409') present=$(printf %s "$answer" | tr -d ' \n' |
        grep -Eo '"OpIndex":[0-9]+,"What":"([^"\\]|\\.)*(indexisstale|exists)"' | awk -F '[:,]' '{ printf "%d ", $2 + 1 }') ;;
    esac
    [ -n "$present" ] || printf '%.500s\n' "$answer" >&2
    false
}
"#;

/// Whether the key survives in the path of a URL. The server cleans a path, and refuses unprintable characters.
fn fits_url(key: &[u8]) -> bool {
    let mut names = key.strip_suffix(b"/").unwrap_or(key).split(|byte| *byte == b'/');
    let is_printable = |c: char| matches!(c, ' '..='~') || c.escape_debug().count() == 1;
    names.all(|name| !matches!(name, b"" | b"." | b".."))
        && key.utf8_chunks().all(|chunk| chunk.valid().chars().all(is_printable))
}

fn arguments(Item { key, record, value }: &Item<'_>) -> Result<Arguments, &'static str> {
    // Base64 can make a value that the server accepts too large for a transaction.
    let is_alone =
        fits_url(key) && (value.len() > TRANSACTION_BYTES_MAX || str::from_utf8(key).is_err());
    let (flags, value) = (record.flags, BASE64.encode(value));
    let words = if is_alone {
        let escaped = key.iter().map(|byte| match byte {
            b'-'..=b'9' | b'A'..=b'Z' | b'a'..=b'z' => char::from(*byte).to_string(),
            _ => format!("%{byte:02X}"),
        });
        format!("'/v1/kv/{}?flags={flags}' '{value}'", escaped.collect::<String>())
    } else {
        let key = str::from_utf8(key)
            .map_err(|_| "its name cannot be represented in a URL or in JSON")?;
        format!(r#"'{}' '"Flags":{flags},"Value":"{value}"'"#, ascii_json(key))
    };
    Ok(Arguments { words, is_alone })
}

fn erase_argument(span: Span<'_>) -> Result<String, &'static str> {
    let verb = match span {
        Span::One(_) => "delete",
        Span::Prefix(_) => "delete-tree",
        Span::Between(..) | Span::From(_) => return Err("Consul cannot delete a range of keys"),
    };
    let key = str::from_utf8(span.first()).map_err(|_| "its name cannot be represented in JSON")?;
    Ok(format!(r#"'{{"Verb":"{verb}","Key":{}}}'"#, ascii_json(key)))
}

/// A string of JSON that has only printable ASCII, and no quote of the shell.
fn ascii_json(text: &str) -> String {
    let escaped = text.encode_utf16().map(|unit| match u8::try_from(unit) {
        Ok(byte @ b' '..=b'~') if !b"\"'\\".contains(&byte) => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    });
    format!("\"{}\"", escaped.collect::<String>())
}
