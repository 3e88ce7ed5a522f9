//! Writes keys back with `consul kv put`.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;

use data_encoding::BASE64;
use serde_json::json;

use crate::io::shell::quoted;
use crate::servers::keys::{Item, Restore};

pub(super) static RESTORE: Restore = Restore {
    holder: "session",
    about_client: "\
# It needs consul, which takes the cluster from CONSUL_HTTP_ADDR, and its credentials from CONSUL_HTTP_TOKEN, and from
# CONSUL_CACERT, CONSUL_CLIENT_CERT and CONSUL_CLIENT_KEY. Only for a key that no URL can name, it needs curl.
",
    functions: FUNCTIONS,
    command,
    json: |Item { key, record, value }| {
        let key = str::from_utf8(key).map_err(|_| "its name is not valid UTF-8, which JSON requires")?;
        Ok(json!({ "key": key, "flags": record.flags, "value": BASE64.encode(value) }))
    },
    is_importable: fits_url,
    namespace_of: None,
};

const FUNCTIONS: &str = r#"can_create=yes

# put KEY FLAGS text|base64 VALUE
put() {
    [ $# = 4 ] || exit 2
    is_base64=false
    [ "$3" = text ] || is_base64=true
    if [ "$overwrite" = no ] && [ $can_create = yes ]; then
        answer=$(printf %s "$4" | consul kv put -cas -modify-index=0 -flags="$2" -base64=$is_base64 -- "$1" - 2>&1) &&
            { report written "$1"; return; }
        case $answer in
        *': CAS failed') report exists "$1"; return ;;
        'Must specify -modify-index'*) can_create=no ;;
        *) printf '%s\n' "$answer" >&2; report failed "$1"; return ;;
        esac
        echo 'note: this consul cannot create a key in one step, so a write between the check and the put is lost' >&2
    fi
    if [ "$overwrite" = no ]; then
        answer=$(consul kv get -- "$1" 2>&1 > /dev/null < /dev/null) && { report exists "$1"; return; }
        case $answer in
        'Error! No key exists at: '*) ;;
        *) printf '%s\n' "$answer" >&2; report failed "$1"; return ;;
        esac
    fi
    if printf %s "$4" | consul kv put -flags="$2" -base64=$is_base64 -- "$1" - > /dev/null; then
        report written "$1"
    else
        report failed "$1"
    fi
}

# put_by_transaction KEY FLAGS VALUE: the key is a string of JSON, and the value is base64.
put_by_transaction() {
    [ $# = 3 ] || exit 2
    name=$1 verb=cas url=${CONSUL_HTTP_ADDR:-127.0.0.1:8500} token=${CONSUL_HTTP_TOKEN-}
    [ "$overwrite" = no ] || verb=set
    body="[{\"KV\":{\"Verb\":\"$verb\",\"Index\":0,\"Key\":$1,\"Flags\":$2,\"Value\":\"$3\"}}]"
    [ -z "${CONSUL_HTTP_TOKEN_FILE-}" ] || token=$(cat "$CONSUL_HTTP_TOKEN_FILE")
    set -- ${CONSUL_CACERT:+--cacert "$CONSUL_CACERT"} ${CONSUL_CAPATH:+--capath "$CONSUL_CAPATH"} \
        ${CONSUL_CLIENT_CERT:+--cert "$CONSUL_CLIENT_CERT"} ${CONSUL_CLIENT_KEY:+--key "$CONSUL_CLIENT_KEY"}
    case $url,${CONSUL_HTTP_SSL-} in
    unix://*) set -- "$@" --unix-socket "${url#unix://}"; url=http://localhost ;;
    *://*) ;;
    *,true | *,1) url=https://$url ;;
    esac
    # The token goes through a pipe, because every user can read the arguments of a process.
    answer=$(printf 'X-Consul-Token: %s\n' "$token" | {
        printf %s "$body" | curl -sS "$@" -X PUT -H @/dev/fd/3 --data-binary @- "$url/v1/txn"
    } 3<&0)
    case $answer in
    *'"Errors":null'*) report written "$name" ;;
    *', index is stale"'*) report exists "$name" ;;
    *) printf '%s\n' "$answer" >&2; report failed "$name" ;;
    esac
}
"#;

/// Whether the key survives in the path of a URL. The server cleans a path, and refuses unprintable characters.
fn fits_url(key: &[u8]) -> bool {
    let mut names = key.strip_suffix(b"/").unwrap_or(key).split(|byte| *byte == b'/');
    let is_printable = |c: char| matches!(c, ' '..='~') || c.escape_debug().count() == 1;
    names.all(|name| !matches!(name, b"" | b"." | b".."))
        && key.utf8_chunks().all(|chunk| chunk.valid().chars().all(is_printable))
}

fn command(Item { key, record, value }: &Item<'_>) -> Result<String, &'static str> {
    let (word, flags) = (|bytes: &[u8]| quoted(OsStr::from_bytes(bytes)), record.flags);
    // The quotes make a line that was cut short a syntax error. A quote in a text would end them too early.
    let encoded = || format!("'{}'", BASE64.encode(value));
    if !fits_url(key) {
        let key = str::from_utf8(key)
            .map_err(|_| "its name cannot be represented in a URL or in JSON")?;
        return Ok(format!("put_by_transaction '{}' {flags} {}", ascii_json(key), encoded()));
    }
    Ok(match str::from_utf8(value) {
        Ok(text) if text.bytes().all(|it| matches!(it, b' '..=b'~') && it != b'\'') => {
            format!("put {} {flags} text '{text}'", word(key))
        }
        _ => format!("put {} {flags} base64 {}", word(key), encoded()),
    })
}

/// A string of JSON that has only printable ASCII, and no quote of the shell.
fn ascii_json(text: &str) -> String {
    let escaped = text.encode_utf16().map(|unit| match u8::try_from(unit) {
        Ok(byte @ b' '..=b'~') if !b"\"'\\".contains(&byte) => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    });
    format!("\"{}\"", escaped.collect::<String>())
}
