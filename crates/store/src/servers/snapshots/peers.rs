//! Parses `peers.json`, the file in which an operator lists the cluster members that a server is to
//! use from its next start on.
//!
//! The file contains an array of servers (`[{"id": "...", "address": "...", "non_voter": false}]`).
//! Before version 3 of the hashicorp/raft protocol, it can also be an array of addresses
//! (`["10.0.0.1:8300"]`). [`crate::servers::releases`] records which form each server accepts, and under
//! which conditions.
//!
//! Servers parse the file with Go's JSON decoder, which accepts UTF-8 without a byte order mark,
//! ignores everything after the array, and replaces invalid bytes with U+FFFD.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;

use serde_json::Value;

use crate::api::{StoreError, io_error};
use crate::io::files::bytes_at;
use crate::servers::releases::PeersFile;
use crate::servers::snapshots::meta::Fields;
use crate::servers::snapshots::{JSON_BYTES_MAX, is_absent};
use crate::servers::{Owner, UNKNOWN_PROGRAM};
use raftlog_model::change::Action;
use raftlog_model::remedy::{Loss, Procedure, Remedy};
use raftlog_model::{Code, Finding, Place, Server, Severity, Suffrage};
use raftlog_vfs::Fs;

const PEERS: &str = "peers.json";
/// Some servers read `peers.json` only if this file exists.
const INFO: &str = "peers.info";
/// The byte order marks of UTF-8 and UTF-16, each with its error message.
const BYTE_ORDER_MARKS: [(&[u8], &str); 3] = [
    (&[0xef, 0xbb, 0xbf], "begins with a byte order mark"),
    (&[0xff, 0xfe], "is in UTF-16"),
    (&[0xfe, 0xff], "is in UTF-16"),
];

/// A `peers.json` next to a log. In hashicorp/raft, "recovery" means loading the members from this
/// file.
#[derive(Clone, Debug)]
pub(super) struct Recovery {
    /// Describes how the next start handles the file. The code is R110, even if nothing is wrong.
    pub(super) fault: Finding,
    /// The members that the next start loads from the file; empty if the file is not used.
    pub(super) servers: Vec<Server>,
    /// Whether the server refuses to start with the file.
    pub(super) is_refused: bool,
}

/// Finds out how the next start handles a `peers.json` in the directory `raft`. `None` if there is
/// no such file, or if the server never reads one.
///
/// # Errors
/// When the file cannot be read.
pub(super) fn pending_recovery(
    fs: &dyn Fs,
    raft: &Path,
    server: Option<Owner>,
) -> Result<Option<Recovery>, StoreError> {
    let known = server.filter(|server| *server != UNKNOWN_PROGRAM);
    let server = known.unwrap_or(UNKNOWN_PROGRAM);
    let path = raft.join(PEERS);
    let Some(rules) = server.files.peers else { return Ok(None) };
    let Some(bytes) = bytes_at(fs, &path, 0, JSON_BYTES_MAX)? else {
        return Ok(known.and_then(|_| misplaced(fs, raft, server)));
    };
    let place = Place { file: Arc::from(path), offset_bytes: 0, len_bytes: bytes.len() as u64 };
    let info = raft.join(INFO);
    let has_info = match fs.symlink_metadata(&info) {
        Ok(_) => true,
        Err(error) if is_absent(&error) => false,
        Err(error) => return Err(io_error("access", &info)(error)),
    };
    let name = server.name;
    let mut is_refused = false;
    let (found, severity, servers) = if rules.needs_info && !has_info {
        let found = format!(
            "the next start deletes peers.json without reading it, because {name} reads it only \
             if peers.info exists.\nCreate peers.info first, with any content"
        );
        (found, Severity::Warning, Vec::new())
    } else {
        match read(&bytes, &rules) {
            Err(why) => {
                is_refused = true;
                let found = format!("{name} does not start with this peers.json: {why}");
                // A program that merely uses hashicorp/raft may never read the file.
                (
                    found,
                    if known.is_some() { Severity::Error } else { Severity::Warning },
                    Vec::new(),
                )
            }
            Ok(servers) => {
                let voters = servers.iter().filter(|one| one.suffrage == Suffrage::Voter).count();
                let found = format!(
                    "the next start takes its membership from peers.json (servers: {}, voters: \
                     {voters}), applies the whole log and replaces it with a snapshot",
                    servers.len()
                );
                match replaced_bytes_warning(&servers).or_else(|| address_warning(&servers)) {
                    Some(warning) => (format!("{found}.\n{warning}"), Severity::Warning, servers),
                    None => (found, Severity::Info, servers),
                }
            }
        }
    };
    let found = match known {
        Some(_) => found,
        None => format!("if this application reads peers.json at all, {found}"),
    };
    let fault = Finding::note(Code::DOUBTFUL_MEMBERS, found).at(place).as_severity(severity);
    let remedy = (is_refused && known.is_some()).then(|| rewrite_or_move(&raft.join(PEERS)));
    Ok(Some(Recovery { fault: fault.with_remedy(remedy), servers, is_refused }))
}

/// The remedy for a `file` with which the server does not start.
fn rewrite_or_move(file: &Path) -> Remedy {
    let rewrite = r#"To change the members, write [{"id": "...", "address": "..."}] into the file, the same on every node"#;
    let keep = "To keep the members of the log instead, if no other node has started with such a \
        file, move the file out of the directory";
    Procedure::sentence("move-away", Loss::Nothing, rewrite)
        .change(keep, [Action::SetAside(file.to_owned())])
        .local()
        .into()
}

/// The warning for a `peers.json` one or two directories above `raft`, where the server never looks.
fn misplaced(fs: &dyn Fs, raft: &Path, server: Owner) -> Option<Recovery> {
    let name = server.name;
    let node = raft.parent().filter(|_| raft.ends_with("raft"))?;
    let above = [Some(node), node.parent().filter(|root| server.has_log_folder(root, raft))];
    let path = above
        .into_iter()
        .flatten()
        .map(|dir| dir.join(PEERS))
        .find(|path| fs.metadata(path).is_ok())?;
    let found =
        format!("{name} does not read this peers.json: it looks only in {}", raft.display());
    let place = Place { file: Arc::from(path), offset_bytes: 0, len_bytes: 0 };
    let fault = Finding::note(Code::DOUBTFUL_MEMBERS, found).at(place);
    Some(Recovery { fault, servers: Vec::new(), is_refused: false })
}

/// Why no server can dial `address`, if that is so.
pub fn undialable(address: &str) -> Option<&'static str> {
    if address.contains("://") {
        return Some("it must not begin with a scheme such as https://");
    }
    let Some((host, port)) = address.rsplit_once(':') else { return Some("it has no port") };
    let in_brackets = host.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
    let ip = in_brackets.unwrap_or(host).split('%').next().and_then(|it| it.parse::<IpAddr>().ok());
    let is_odd = |letter: char| {
        letter.is_whitespace() || letter.is_control() || "/@,=;[]\"'*?#".contains(letter)
    };
    let has_empty_label = host.starts_with('.') || host.contains("..");
    let is_number = host.bytes().all(|it| it.is_ascii_digit() || it == b'.');
    let is_name = !host.contains(is_odd) && !has_empty_label && !is_number;
    let is_group = |ip: IpAddr| ip.is_multicast() || ip == std::net::Ipv4Addr::BROADCAST;
    if !port.bytes().all(|it| it.is_ascii_digit())
        || !port.parse::<u16>().is_ok_and(|port| port > 0)
    {
        Some("its port must be a number from 1 to 65535")
    } else if in_brackets.is_none() && host.contains(':') {
        Some("it has too many colons; an IPv6 address needs brackets, as in [::1]:8300")
    } else if ip.is_some_and(|ip| ip.is_unspecified()) {
        Some("a server can listen on that host, but the other nodes need its real address")
    } else if ip.is_some_and(is_group) {
        Some("its host is a multicast or broadcast address, to which TCP cannot connect")
    } else if ip.is_none() && !is_name {
        Some("its host is neither a name nor an IP address")
    } else {
        None
    }
}

/// What a check would say against a `peers.json` with this text.
pub fn peers_objection(text: &str, rules: &PeersFile) -> Option<String> {
    read(text.as_bytes(), rules).map_or_else(Some, |servers| address_warning(&servers))
}

/// The warning for the first address that Go's `net.Dial` would refuse.
fn address_warning(servers: &[Server]) -> Option<String> {
    let (address, why) =
        servers.iter().find_map(|one| Some((&one.address, undialable(&one.address)?)))?;
    Some(format!(
        "The address {address:?} is not HOST:PORT. The server accepts it, but no member can connect to it: {why}"
    ))
}

/// The warning for the first server whose id or address contained invalid UTF-8.
fn replaced_bytes_warning(servers: &[Server]) -> Option<String> {
    let is_changed = |text: &str| text.contains(char::REPLACEMENT_CHARACTER);
    let changed = servers.iter().find(|one| is_changed(&one.id) || is_changed(&one.address))?;
    Some(format!(
        "The id or address of {} contains bytes that are not UTF-8. The server replaces them, and \
         starts with a wrong name: save the file as plain UTF-8 first",
        changed.id
    ))
}

/// Parses a `peers.json` according to one product's `rules`. The error explains why the server
/// would not start with the file.
fn read(bytes: &[u8], rules: &PeersFile) -> Result<Vec<Server>, String> {
    if let Some((_, what)) = BYTE_ORDER_MARKS.iter().find(|(mark, _)| bytes.starts_with(mark)) {
        return Err(format!("it {what}; save it as plain UTF-8"));
    }
    let text = String::from_utf8_lossy(bytes);
    // Go parses one value and ignores the rest.
    let first = serde_json::Deserializer::from_str(&text).into_iter::<Vec<Value>>().next();
    let list = first.ok_or("it is empty")?.map_err(|error| error.to_string())?;
    let address_count = list.iter().filter(|one| one.is_string()).count();
    if let Some(why) = rules.refuses_addresses.filter(|_| address_count > 0) {
        return Err(format!("it lists only addresses, and {why}"));
    }
    if address_count > 0 && address_count < list.len() {
        return Err("it mixes addresses with objects".to_owned());
    }
    let servers = list.into_iter().map(server).collect::<Result<Vec<_>, _>>()?;
    let (mut ids, mut addresses) = (BTreeSet::new(), BTreeSet::new());
    for server in &servers {
        if server.id.is_empty() || server.address.is_empty() {
            return Err("it lists a server without id or address".to_owned());
        }
        if !ids.insert(&server.id) || !addresses.insert(&server.address) {
            return Err(format!("{} or {} is listed twice", server.id, server.address));
        }
    }
    if !servers.iter().any(|server| server.suffrage == Suffrage::Voter) {
        return Err("it lists no voter".to_owned());
    }
    let is_nonvoter = |server: &Server| server.suffrage == Suffrage::Nonvoter;
    match rules.refuses_nonvoters.filter(|_| servers.iter().any(is_nonvoter)) {
        Some(why) => Err(why.to_owned()),
        None => Ok(servers),
    }
}

fn server(value: Value) -> Result<Server, String> {
    match value {
        Value::String(address) => {
            Ok(Server { id: address.clone(), address, suffrage: Suffrage::Voter })
        }
        Value::Object(object) => {
            let fields = Fields::of(object);
            let suffrage =
                if fields.flag("non_voter")? { Suffrage::Nonvoter } else { Suffrage::Voter };
            let (id, address) = (fields.text("id")?.into(), fields.text("address")?.into());
            Ok(Server { id, address, suffrage })
        }
        _ => Err("a server is neither text nor an object".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::servers::Owner;

    /// The rules of a server that accepts every valid file.
    const LENIENT: PeersFile =
        PeersFile { needs_info: false, refuses_addresses: None, refuses_nonvoters: None };

    #[test]
    fn addresses_and_objects_are_read_and_invalid_files_are_refused() {
        let old = read(br#"["10.0.0.1:8300", "10.0.0.2:8300"]"#, &LENIENT).expect("addresses");
        assert_eq!(old.len(), 2);
        assert_eq!(old[0].id, old[0].address);
        let new = br#"[{"id":"a","address":"x:1"},{"id":"b","address":"x:2","non_voter":true}]"#;
        assert_eq!(read(new, &LENIENT).expect("objects")[1].suffrage, Suffrage::Nonvoter);
        let more = read(b"[\"x:1\"]\n]", &LENIENT).expect("Go stops after the array");
        assert_eq!(more.len(), 1);
        for (text, expected) in [
            ("{}", "expected a sequence"),
            ("", "empty"),
            ("[]", "no voter"),
            (r#"[{"id":"a","address":""}]"#, "without id"),
            (r#"["x:1", "x:1"]"#, "twice"),
            (r#"[{"id":"a","address":"x:1","non_voter":true}]"#, "no voter"),
            (r#"["x:1", {"id":"a","address":"x:2"}]"#, "mixes"),
            ("[1]", "neither"),
            ("\u{feff}[\"x:1\"]", "byte order mark"),
        ] {
            let why = read(text.as_bytes(), &LENIENT).expect_err(text);
            assert!(why.contains(expected), "{text}: {why}");
        }
        assert!(read(b"\xff\xfe[\0\"\0", &LENIENT).is_err_and(|why| why.contains("UTF-16")));
        let replaced = read(b"[\"m\xfcnchen:1\"]", &LENIENT).expect("Go replaces the byte");
        assert_eq!(replaced[0].id, "m\u{fffd}nchen:1");
    }

    #[test]
    fn each_server_has_its_own_rules() {
        let rules = |id| Owner::with_id(id).expect("a server").files.peers.expect("rules");
        let addresses = br#"["10.0.0.1:8300"]"#;
        assert!(read(addresses, &rules("dkron")).is_err_and(|why| why.contains("only addresses")));
        let nonvoter =
            br#"[{"id":"a","address":"x:1"},{"id":"b","address":"x:2","non_voter":true}]"#;
        assert!(read(nonvoter, &rules("consul")).is_ok());
        let of_vault = read(nonvoter, &rules("vault"));
        assert!(of_vault.is_err_and(|why| why.contains("Enterprise")));
    }
}
