//! Parses `meta.json`, in which hashicorp/raft describes a snapshot. It is a JSON object:
//!
//! ```text
//! Version             0 or 1; absent in version 0
//! ID                  name of the snapshot
//! Index, Term         last index that the snapshot covers, and its term
//! Peers               the members in version 0: addresses, as base64 of a msgpack list
//! Configuration       the members in version 1:
//!                     {"Servers": [{"Suffrage": 0|1|2, "ID": "...", "Address": "..."}]}
//! ConfigurationIndex  index of the entry that set these members; only in version 1
//! Size                number of bytes in state.bin
//! CRC                 CRC-64/XZ of state.bin: base64 of eight bytes, big-endian
//! ```
//!
//! hashicorp/raft uses Go's JSON decoder, and this module behaves the same way: names are
//! case-insensitive, unknown fields and anything after the object are ignored, missing numbers are
//! zero, and invalid UTF-8 becomes U+FFFD.

use data_encoding::BASE64_MIME_PERMISSIVE;
use serde_json::{Map, Value};

use crate::codec::peer_list;
use raftlog_model::{LogIndex, Server, Suffrage, Term};

/// The newest `meta.json` version that hashicorp/raft reads.
const VERSION_MAX: u64 = 1;

/// The contents of a snapshot's `meta.json`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Meta {
    /// Name of the snapshot.
    pub id: String,
    /// The last index that the snapshot covers.
    pub index: LogIndex,
    /// The term at `index`.
    pub term: Term,
    /// The members at `index`.
    pub servers: Vec<Server>,
    /// Index of the entry that set these members.
    pub membership_index: LogIndex,
    /// Size of the state in `state.bin`.
    pub size_bytes: u64,
    /// CRC-64 of the state, if it is recorded.
    pub crc: Option<u64>,
}

/// Parses the contents of a `meta.json`.
///
/// # Errors
/// The reason why hashicorp/raft would ignore the snapshot.
pub fn read(bytes: &[u8]) -> Result<Meta, String> {
    let fields = Fields::of(object(bytes)?);
    // Go decodes the fields of both versions.
    let peers = base64("Peers", fields.text("peers")?)?;
    let configuration =
        (servers_in_configuration(&fields)?, LogIndex(fields.number("configurationindex")?));
    let version = fields.number("version")?;
    if version > VERSION_MAX {
        return Err(format!("version {version} is not known"));
    }
    let index = LogIndex(fields.number("index")?);
    let (servers, membership_index) = match version {
        0 => (servers_in_peers(&peers)?, index),
        _ => configuration,
    };
    Ok(Meta {
        id: fields.text("id")?.to_owned(),
        index,
        term: Term(fields.number("term")?),
        servers,
        membership_index,
        size_bytes: fields.number("size")?,
        crc: crc(fields.text("crc")?)?,
    })
}

pub(super) fn object(bytes: &[u8]) -> Result<Map<String, Value>, String> {
    let text = String::from_utf8_lossy(bytes);
    let first = serde_json::Deserializer::from_str(&text).into_iter::<Map<String, Value>>().next();
    first.ok_or("it is empty")?.map_err(|error| error.to_string())
}

/// The addresses of the voters in `Peers`, which hashicorp/raft also writes in version 1.
pub(super) fn peers(bytes: &[u8]) -> Option<Vec<String>> {
    let list = base64("Peers", Fields::of(object(bytes).ok()?).text("peers").ok()?).ok()?;
    peer_list(&list)
}

/// Parses the checksum; `None` if it is missing or has the wrong length.
fn crc(text: &str) -> Result<Option<u64>, String> {
    let bytes = base64("CRC", text)?;
    Ok(<[u8; 8]>::try_from(bytes.as_slice()).ok().map(u64::from_be_bytes))
}

/// Like Go, this ignores line ends and the unused bits of the last digit.
fn base64(name: &str, text: &str) -> Result<Vec<u8>, String> {
    BASE64_MIME_PERMISSIVE
        .decode(text.as_bytes())
        .map_err(|error| format!("{name} is not base64: {error}"))
}

fn servers_in_peers(bytes: &[u8]) -> Result<Vec<Server>, String> {
    if bytes.is_empty() {
        return Ok(Vec::new());
    }
    let addresses = peer_list(bytes).ok_or("Peers is not a list of addresses")?;
    let voter =
        |address: String| Server { id: address.clone(), address, suffrage: Suffrage::Voter };
    Ok(addresses.into_iter().map(voter).collect())
}

fn servers_in_configuration(fields: &Fields) -> Result<Vec<Server>, String> {
    let configuration = match fields.get("configuration") {
        None | Some(Value::Null) => return Ok(Vec::new()),
        Some(Value::Object(configuration)) => Fields::of(configuration.clone()),
        Some(_) => return Err("Configuration is not an object".to_owned()),
    };
    match configuration.get("servers") {
        None | Some(Value::Null) => Ok(Vec::new()),
        Some(Value::Array(servers)) => servers.iter().map(server).collect(),
        Some(_) => Err("Servers is not an array".to_owned()),
    }
}

fn server(value: &Value) -> Result<Server, String> {
    let Value::Object(object) = value else { return Err("a server is not an object".to_owned()) };
    let fields = Fields::of(object.clone());
    let code = match fields.get("suffrage") {
        None | Some(Value::Null) => 0,
        Some(value) => value.as_i64().ok_or("suffrage is not an integer")?,
    };
    // hashicorp/raft accepts any integer, and treats an unknown code as a non-voter.
    let known = u64::try_from(code).ok().and_then(Suffrage::of_code);
    let suffrage = known.unwrap_or(Suffrage::Nonvoter);
    let (id, address) = (fields.text("id")?.to_owned(), fields.text("address")?.to_owned());
    Ok(Server { id, address, suffrage })
}

/// The fields of a JSON object, keyed by lower-case name. If two names differ only in case, only
/// one of the values is kept.
pub(super) struct Fields(Map<String, Value>);

impl Fields {
    pub(super) fn of(object: Map<String, Value>) -> Fields {
        let lower = |(name, value): (String, Value)| (name.to_ascii_lowercase(), value);
        Fields(object.into_iter().map(lower).collect())
    }

    pub(super) fn get(&self, name: &str) -> Option<&Value> {
        self.0.get(name)
    }

    /// A non-negative integer; 0 if it is missing.
    pub(super) fn number(&self, name: &str) -> Result<u64, String> {
        match self.get(name) {
            None | Some(Value::Null) => Ok(0),
            Some(value) => {
                value.as_u64().ok_or_else(|| format!("{name} is not a number of 0 or more"))
            }
        }
    }

    /// A string; empty if it is missing.
    pub(super) fn text(&self, name: &str) -> Result<&str, String> {
        match self.get(name) {
            None | Some(Value::Null) => Ok(""),
            Some(Value::String(text)) => Ok(text),
            Some(_) => Err(format!("{name} is not text")),
        }
    }

    /// A boolean; false if it is missing.
    pub(super) fn flag(&self, name: &str) -> Result<bool, String> {
        match self.get(name) {
            None | Some(Value::Null) => Ok(false),
            Some(Value::Bool(flag)) => Ok(*flag),
            Some(_) => Err(format!("{name} is neither true nor false")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WRITTEN: &str = r#"{"Version":1,"ID":"2-20-1795234602649","Index":20,"Term":2,
        "Peers":"ka4xMjcuMC4wLjE6ODMwMA==","Configuration":{"Servers":[
        {"Suffrage":0,"ID":"n1","Address":"127.0.0.1:8300"},
        {"Suffrage":1,"ID":"n2","Address":"127.0.0.2:8300"}]},
        "ConfigurationIndex":7,"Size":9,"CRC":"mV3Ju98ZOfo="}
"#;

    fn server(id: &str, address: &str, suffrage: Suffrage) -> Server {
        Server { id: id.to_owned(), address: address.to_owned(), suffrage }
    }

    #[test]
    fn meta_json_written_by_hashicorp_raft_is_parsed() {
        let meta = read(WRITTEN.as_bytes()).expect("reads");
        assert_eq!(
            meta,
            Meta {
                id: "2-20-1795234602649".to_owned(),
                index: LogIndex(20),
                term: Term(2),
                servers: vec![
                    server("n1", "127.0.0.1:8300", Suffrage::Voter),
                    server("n2", "127.0.0.2:8300", Suffrage::Nonvoter),
                ],
                membership_index: LogIndex(7),
                size_bytes: 9,
                crc: Some(0x995d_c9bb_df19_39fa),
            }
        );
    }

    #[test]
    fn version_0_reads_its_members_from_the_peer_list() {
        let old = r#"{"id":"1-3-5","INDEX":3,"Term":1,"Peers":"ka4xMjcuMC4wLjE6ODMwMA==",
            "Size":0,"CRC":null,"Unknown":[{}]}"#;
        let meta = read(old.as_bytes()).expect("reads");
        let voter = server("127.0.0.1:8300", "127.0.0.1:8300", Suffrage::Voter);
        assert_eq!((meta.servers, meta.membership_index), (vec![voter], LogIndex(3)));
        assert_eq!(meta.crc, None);
    }

    #[test]
    fn values_that_go_would_refuse_are_refused_with_a_reason() {
        for (from, to, expected) in [
            ("\"Version\":1", "\"Version\":2", "version 2"),
            ("\"Index\":20", "\"Index\":-1", "index is not a number"),
            ("\"Index\":20", "\"Index\":\"20\"", "index is not a number"),
            ("mV3Ju98ZOfo=", "m", "CRC is not base64"),
            ("\"Suffrage\":1", "\"Suffrage\":1.5", "suffrage is not an integer"),
            ("\"ID\":\"n1\"", "\"ID\":1", "id is not text"),
            ("{\"Version\"", "{\"Version", "expected"),
        ] {
            let changed = WRITTEN.replacen(from, to, 1);
            let why = read(changed.as_bytes()).expect_err(from);
            assert!(why.contains(expected), "{from}: {why}");
        }
        for len in 0..WRITTEN.trim_end().len() {
            assert!(read(&WRITTEN.as_bytes()[..len]).is_err(), "cut at {len}");
        }
    }
}
