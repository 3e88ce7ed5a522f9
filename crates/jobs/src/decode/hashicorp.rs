//! Decodes hashicorp/raft memberships, which are encoded in msgpack. There are two kinds:
//!
//! - A `Configuration` is a map. Its `Servers` key holds an array (or nil) of maps with `Address`
//!   and `ID` (strings) and `Suffrage` (0 voter, 1 nonvoter, 2 staging).
//! - The older peer list is an array (or nil) of strings. Each is the address of a voter.
//!
//! hashicorp/raft reads them with go-msgpack, which accepts keys in any order, ignores unknown
//! keys, and reads headers and integers of any width. This decoder does the same, but rejects
//! trailing bytes after the membership.

use raftlog_model::{Server, Suffrage};
use raftlog_store::servers::decoders::msgpack::{Input, Token, number, string};

use crate::decode::Membership;

/// A server takes at least this many bytes: a map header.
const SERVER_BYTES_MIN: usize = 1;

/// Decodes a `Configuration`.
pub(super) fn configuration(payload: &[u8]) -> Option<Membership> {
    let mut input = Reader(Input { rest: payload });
    let mut servers = None;
    for _ in 0..input.map()? {
        if input.text()? == b"Servers" {
            servers = Some(input.servers()?);
        } else {
            _ = input.0.encoded_value()?;
        }
    }
    let servers = input.0.rest.is_empty().then_some(servers)??;
    Some(Membership { servers, joint: Vec::new(), decoder: "hashicorp-configuration" })
}

/// Encodes a `Configuration` whose only member is the voter `server`.
pub(crate) fn lone_configuration(server: &Server) -> Vec<u8> {
    let mut bytes = b"\x81\xa7Servers\x91\x83\xa8Suffrage\x00".to_vec();
    for text in ["ID", &server.id, "Address", &server.address] {
        // Every release of go-msgpack reads this form, whatever the length.
        bytes.push(0xdb);
        bytes.extend(u32::try_from(text.len()).unwrap_or(u32::MAX).to_be_bytes());
        bytes.extend(text.bytes());
    }
    bytes
}

/// Decodes a peer list.
pub(super) fn peers(payload: &[u8]) -> Option<Membership> {
    let mut input = Reader(Input { rest: payload });
    let mut servers = Vec::new();
    for _ in 0..input.array()? {
        let address = String::from_utf8(input.text()?.to_vec()).ok()?;
        servers.push(Server { id: address.clone(), address, suffrage: Suffrage::Voter });
    }
    input.0.rest.is_empty().then_some(Membership {
        servers,
        joint: Vec::new(),
        decoder: "hashicorp-peers",
    })
}

struct Reader<'b>(Input<'b>);

impl<'b> Reader<'b> {
    fn servers(&mut self) -> Option<Vec<Server>> {
        let count = self.array()?;
        if count > self.0.rest.len() / SERVER_BYTES_MIN {
            return None;
        }
        (0..count).map(|_| self.server()).collect()
    }

    fn server(&mut self) -> Option<Server> {
        let (mut id, mut address, mut suffrage) = (String::new(), String::new(), 0);
        for _ in 0..self.map()? {
            match self.text()? {
                b"ID" => id = String::from_utf8(self.text()?.to_vec()).ok()?,
                b"Address" => address = String::from_utf8(self.text()?.to_vec()).ok()?,
                b"Suffrage" => suffrage = number(self.0.encoded_value()?)?,
                _ => _ = self.0.encoded_value()?,
            }
        }
        Some(Server { id, address, suffrage: Suffrage::of_code(suffrage)? })
    }

    fn array(&mut self) -> Option<usize> {
        match self.0.token()? {
            Token::Nil => Some(0),
            Token::Array(count) => Some(count),
            _ => None,
        }
    }

    fn map(&mut self) -> Option<usize> {
        if let Token::Map(count) = self.0.token()? { Some(count) } else { None }
    }

    fn text(&mut self) -> Option<&'b [u8]> {
        string(self.0.encoded_value()?)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn bytes(hex: &str) -> Vec<u8> {
        data_encoding::HEXLOWER.decode(hex.as_bytes()).expect("hexadecimal digits")
    }

    fn server(id: &str, address: &str, suffrage: Suffrage) -> Server {
        Server { id: id.to_owned(), address: address.to_owned(), suffrage }
    }

    /// A voter and a nonvoter, as hashicorp/raft wrote them.
    const TWO: &str = "81a7536572766572739283a741646472657373ae3132372e302e302e313a38333030a24944\
                       a26e31a853756666726167650083a741646472657373ae3132372e302e302e323a383330\
                       30a24944a26e32a8537566667261676501";

    #[test]
    fn a_configuration_is_decoded() {
        let membership = configuration(&bytes(TWO)).expect("decodes");
        assert_eq!(
            membership.servers,
            [
                server("n1", "127.0.0.1:8300", Suffrage::Voter),
                server("n2", "127.0.0.2:8300", Suffrage::Nonvoter)
            ]
        );
        assert_eq!(configuration(&bytes("81a753657276657273c0")).expect("nil").servers, []);
        assert_eq!(configuration(&bytes("81a75365727665727390")).expect("empty").servers, []);
    }

    #[test]
    fn a_peer_list_is_decoded() {
        let list = bytes("92ae3132372e302e302e313a38333030ae3132372e302e302e323a38333030");
        assert_eq!(
            peers(&list).expect("decodes").servers,
            [
                server("127.0.0.1:8300", "127.0.0.1:8300", Suffrage::Voter),
                server("127.0.0.2:8300", "127.0.0.2:8300", Suffrage::Voter)
            ]
        );
        assert_eq!(peers(&[0xc0]).expect("nil").servers, []);
    }

    #[test]
    fn wide_encodings_unknown_keys_and_any_key_order_are_accepted() {
        // The lengths and numbers take more bytes than necessary. The key `New` is unknown.
        let mut wide = vec![0xdf, 0, 0, 0, 2];
        wide.extend([0xd9, 3]);
        wide.extend(b"New");
        wide.extend([0x92, 0x81, 0x01, 0xcb, 0, 0, 0, 0, 0, 0, 0, 0, 0xd6, 0xff, 1, 2, 3, 4]);
        wide.extend([0xa7]);
        wide.extend(b"Servers");
        wide.extend([0xdc, 0, 1, 0x82, 0xa8]);
        wide.extend(b"Suffrage");
        wide.extend([0xd2, 0, 0, 0, 2, 0xa2]);
        wide.extend(b"ID");
        wide.extend([0xc4, 1, b'x']);
        assert_eq!(
            configuration(&wide).expect("decodes").servers,
            [server("x", "", Suffrage::Staging)]
        );
    }

    #[test]
    fn a_truncated_extended_or_changed_configuration_is_refused() {
        let whole = bytes(TWO);
        for len in 0..whole.len() {
            assert_eq!(configuration(&whole[..len]), None, "cut at {len}");
        }
        let mut longer = whole.clone();
        longer.push(0xc0);
        assert_eq!(configuration(&longer), None);
        let mut suffrage = whole;
        *suffrage.last_mut().expect("not empty") = 3;
        assert_eq!(configuration(&suffrage), None);
        assert_eq!(configuration(&[0x80]), None, "a map without `Servers`");
    }

    #[test]
    fn huge_counts_and_deep_nesting_are_refused() {
        assert_eq!(configuration(&bytes("81a753657276657273ddffffffff")), None);
        assert_eq!(peers(&bytes("ddffffffff")), None);
        let mut deep = bytes("82a3");
        deep.extend(b"New");
        deep.extend(std::iter::repeat_n(0x91, 1 << 20));
        assert_eq!(configuration(&deep), None);
    }

    proptest! {
        #[test]
        fn no_input_makes_the_reader_panic(
            input in proptest::collection::vec(any::<u8>(), 0..200),
        ) {
            let (a, b) = (configuration(&input), peers(&input));
            prop_assert!(a.is_none() || b.is_none(), "a payload cannot be both map and array");
        }
    }
}
