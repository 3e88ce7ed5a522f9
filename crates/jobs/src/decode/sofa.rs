//! Decodes SOFAJRaft memberships. SOFAJRaft stores them in separate fields of the entry, not in the
//! payload. raftlog keeps these fields in the entry's `note`.
//!
//! A note is a header and a protobuf message. Each member is a field of the message.

use std::collections::HashSet;

use raftlog_model::bytes::{Field, fields};
use raftlog_model::{Server, Suffrage};

use crate::decode::Membership;

/// Size of the header before the message: magic number, version and unused bytes.
const HEADER_BYTES: usize = 6;
/// Size of the prefix before the header: a zero byte and a length. A note has this prefix if its
/// entry has data, even empty data.
const PREFIX_BYTES: usize = 5;
/// The protobuf field number of a voter.
const VOTER: u64 = 4;
/// The field number of an old voter during joint consensus.
const OLD_VOTER: u64 = 5;
/// The field number of a learner.
const LEARNER: u64 = 8;
/// Maximum number of members. No real cluster has more.
const SERVERS_MAX: usize = 1 << 16;

/// Decodes the membership in the note of an entry. `None` if the note is malformed, lists no
/// members, or lists too many.
pub(super) fn membership(note: &[u8]) -> Option<Membership> {
    let with_header = if note.first() == Some(&0) { note.get(PREFIX_BYTES..)? } else { note };
    let (mut servers, mut old, mut new) = (Vec::<Server>::new(), Vec::new(), Vec::new());
    let mut ids = HashSet::new();
    for field in fields(with_header.get(HEADER_BYTES..)?) {
        let (role @ (VOTER | OLD_VOTER | LEARNER), Field::Bytes(member)) = field.ok()? else {
            continue;
        };
        let id = std::str::from_utf8(member).ok()?.to_owned();
        let suffrage = if role == LEARNER { Suffrage::Nonvoter } else { Suffrage::Voter };
        match role {
            VOTER => new.push(id.clone()),
            OLD_VOTER => old.push(id.clone()),
            _ => {}
        }
        if servers.len() > SERVERS_MAX {
            return None;
        }
        if ids.insert(id.clone()) {
            servers.push(Server { address: id.clone(), id, suffrage });
        }
    }
    let joint = if old.is_empty() { Vec::new() } else { vec![old, new] };
    (!servers.is_empty()).then_some(Membership { servers, joint, decoder: "sofa-jraft" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_read_both_before_and_after_an_empty_data_field() {
        // If an entry has a data field, even an empty one, its note consists of a zero byte, the
        // length of `before`, the encoded bytes before the data, and those after the data.
        let before = [&[0xbb, 0xd2, 1, 0, 0, 0, 8, 3][..], &[0x22, 3], b"a:1", &[0x32, 0]].concat();
        let after = [&[0x42, 3][..], b"b:2"].concat();
        let len = (before.len() as u32).to_le_bytes();
        let found = membership(&[&[0][..], &len, &before, &after].concat()).unwrap();
        let servers: Vec<_> = found.servers.iter().map(|one| (&*one.id, one.suffrage)).collect();
        assert_eq!(servers, [("a:1", Suffrage::Voter), ("b:2", Suffrage::Nonvoter)]);
        assert_eq!(membership(&before).unwrap().servers.len(), 1);
        assert!(membership(&[0xbb, 0xd2, 1, 0, 0, 0, 8, 2]).is_none() && membership(b"").is_none());
    }
}
