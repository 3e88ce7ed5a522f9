//! Tests with values that openraft 0.9 and 0.10 write.

use crate::codec::openraft::DecodedVote;
use crate::codec::{Encoding, LeaderIdForm, ValueCodec};
use raftlog_model::{
    Candidate, Entry, EntryKind, HardState, LogId, LogIndex, SharedBytes, Term, Vote,
};

/// Numbers as bincode writes them: eight bytes each, little-endian.
fn bincode(numbers: &[u64]) -> Vec<u8> {
    numbers.iter().flat_map(|number| number.to_le_bytes()).collect()
}

fn json(text: &str) -> Vec<u8> {
    text.as_bytes().to_vec()
}

/// A Blank entry (term 3, node 1, index 7) in the given encoding.
fn blank(encoding: Encoding, leader: LeaderIdForm) -> Vec<u8> {
    match (encoding, leader) {
        (Encoding::Msgpack, LeaderIdForm::TermAndNode) => {
            b"\x92\x92\x92\x03\x01\x07\xa5Blank".to_vec()
        }
        (Encoding::Msgpack, LeaderIdForm::Term) => b"\x92\x92\x03\x07\xa5Blank".to_vec(),
        (Encoding::Postcard | Encoding::Bincode2, LeaderIdForm::TermAndNode) => vec![3, 1, 7, 0],
        (Encoding::Postcard | Encoding::Bincode2, LeaderIdForm::Term) => vec![3, 7, 0],
        (Encoding::Bincode, LeaderIdForm::TermAndNode) => {
            [bincode(&[3, 1, 7]), vec![0; 4]].concat()
        }
        (Encoding::Bincode, LeaderIdForm::Term) => [bincode(&[3, 7]), vec![0; 4]].concat(),
        (Encoding::Postcard | Encoding::Bincode2, LeaderIdForm::TermAndName) => {
            b"\x03\x02n1\x07\0".to_vec()
        }
        (Encoding::Bincode, LeaderIdForm::TermAndName) => {
            [bincode(&[3, 2]), b"n1".to_vec(), bincode(&[7]), vec![0; 4]].concat()
        }
        (Encoding::Msgpack | Encoding::Json, LeaderIdForm::TermAndName) => {
            unreachable!(
                "msgpack and JSON show the type of a node id, so they do not need this form"
            )
        }
        (Encoding::Json, LeaderIdForm::TermAndNode) => {
            json(r#"{"log_id":{"leader_id":{"term":3,"node_id":1},"index":7},"payload":"Blank"}"#)
        }
        (Encoding::Json, LeaderIdForm::Term) => {
            json(r#"{"log_id":{"leader_id":3,"index":7},"payload":"Blank"}"#)
        }
    }
}

/// The entry from `blank` with a command as its payload, and the bytes of that command.
fn normal(encoding: Encoding, leader: LeaderIdForm) -> (Vec<u8>, Vec<u8>) {
    let blank = blank(encoding, leader);
    // The last `cut` bytes of the entry encode the variant Blank.
    let without_last = |cut: usize| blank[..blank.len() - cut].to_vec();
    match encoding {
        Encoding::Msgpack => {
            ([without_last(6), b"\x81\xa6Normal\xa1x".to_vec()].concat(), b"\xa1x".to_vec())
        }
        Encoding::Postcard | Encoding::Bincode2 => {
            ([without_last(1), b"\x01\x01x".to_vec()].concat(), b"\x01x".to_vec())
        }
        Encoding::Bincode => {
            ([without_last(4), b"\x01\0\0\0rest".to_vec()].concat(), b"rest".to_vec())
        }
        Encoding::Json => ([without_last(8), json(r#"{"Normal":"x"}}"#)].concat(), json("\"x\"")),
    }
}

const ENCODINGS: [Encoding; 5] =
    [Encoding::Msgpack, Encoding::Postcard, Encoding::Bincode, Encoding::Bincode2, Encoding::Json];

#[test]
fn entries_are_read_in_every_encoding_and_written_back_byte_for_byte() {
    let named = [Encoding::Postcard, Encoding::Bincode, Encoding::Bincode2]
        .map(|e| (e, LeaderIdForm::TermAndName));
    let leaders = [LeaderIdForm::TermAndNode, LeaderIdForm::Term];
    let numbered = ENCODINGS.into_iter().flat_map(|e| leaders.map(|leader| (e, leader)));
    for (encoding, leader) in numbered.chain(named) {
        let codec = ValueCodec::Openraft(encoding, leader);
        let (normal, payload) = normal(encoding, leader);
        for (value, kind, payload) in [
            (blank(encoding, leader), EntryKind::Noop, None),
            (normal, EntryKind::Command, Some(payload)),
        ] {
            let buffer = SharedBytes::from(value.clone());
            let found = codec.decode_in(&buffer, 0..value.len(), LogIndex(7)).expect("an entry");
            let entry = found.entry;
            assert_eq!((found.index_inside, found.trailing_bytes), (LogIndex(7), 0));
            assert_eq!((entry.term, entry.kind), (Term(3), kind), "{encoding:?} {leader:?}");
            assert_eq!(entry.payload.as_deref(), payload.as_deref(), "{encoding:?} {leader:?}");
            let mut out = b"before".to_vec();
            codec.encode(&entry, &mut out).expect("written");
            assert_eq!(out, [b"before", value.as_slice()].concat());
            assert_eq!(codec.term_if_index_matches(&value, LogIndex(7)), Some(Term(3)));
            // The key must match the index stored in the entry.
            assert_eq!(codec.term_if_index_matches(&value, LogIndex(8)), None);
            // Some encodings cannot detect a truncated command, so test this with Blank only.
            if kind == EntryKind::Noop {
                for len in 0..value.len() {
                    let found = codec.term_if_index_matches(&value[..len], LogIndex(7));
                    assert_eq!(found, None, "{encoding:?} {len}");
                }
            }
        }
    }
}

#[test]
fn unusual_bytes_around_a_payload_are_written_back() {
    let codec = ValueCodec::Openraft(Encoding::Json, LeaderIdForm::TermAndNode);
    let texts = [
        concat!(
            r#"{ "payload":{"Normal":[1, 2] },"log_id":"#,
            r#"{"index":7,"leader_id":{"node_id":"b","term":3}}}"#
        ),
        r#"{"log_id":{"leader_id":{"term":3,"node_id":1},"index":7},"payload":{"Normal":{}}} tail"#,
    ];
    for (text, payload, trailing) in [(texts[0], "[1, 2]", 0), (texts[1], "{}", 4)] {
        let buffer = SharedBytes::from(text.as_bytes());
        let found = codec.decode_in(&buffer, 0..text.len(), LogIndex(7)).expect("an entry");
        assert_eq!(found.entry.payload_bytes(), payload.as_bytes());
        assert_eq!(found.trailing_bytes, trailing);
        let mut out = Vec::new();
        codec.encode(&found.entry, &mut out).expect("written");
        assert_eq!(String::from_utf8(out).expect("text"), text);
    }
}

#[test]
fn an_entry_that_does_not_match_its_note_is_refused() {
    let codec = ValueCodec::Openraft(Encoding::Postcard, LeaderIdForm::TermAndNode);
    let value = SharedBytes::from(vec![3, 1, 7, 1, 9]);
    let mut entry = codec.decode_in(&value, 0..5, LogIndex(7)).expect("an entry").entry;
    // An entry's note holds the original bytes around its payload, which include the term.
    entry.term = Term(4);
    assert!(codec.encode(&entry, &mut Vec::new()).is_err(), "its note says another term");
    entry.extra.note = SharedBytes::default();
    assert!(codec.encode(&entry, &mut Vec::new()).is_err(), "no note");
}

#[test]
fn records_are_read_with_and_without_an_option_around_them() {
    let id = LogId { term: Term(3), index: LogIndex(300) };
    // `Some(None)` is an empty Option, and `None` means that the bytes are not a LogId.
    for (encoding, bytes, found) in [
        (Encoding::Postcard, vec![3, 1, 0xac, 2], Some(Some(id))),
        (Encoding::Postcard, vec![1, 3, 1, 0xac, 2], Some(Some(id))),
        (Encoding::Postcard, vec![0], Some(None)),
        (Encoding::Postcard, vec![3, 1], None),
        (Encoding::Bincode, bincode(&[3, 1, 300]), Some(Some(id))),
        (Encoding::Bincode, [vec![1], bincode(&[3, 1, 300])].concat(), Some(Some(id))),
        (Encoding::Bincode, vec![0], Some(None)),
        (Encoding::Bincode, bincode(&[3, 1]), None),
        (Encoding::Msgpack, b"\x92\x92\x03\x01\xcd\x01\x2c".to_vec(), Some(Some(id))),
        (Encoding::Msgpack, vec![0xc0], Some(None)),
        (Encoding::Json, json("null"), Some(None)),
        (
            Encoding::Json,
            json(r#"{"leader_id":{"term":3,"node_id":1},"index":300}"#),
            Some(Some(id)),
        ),
        (Encoding::Json, json("{}"), None),
    ] {
        let codec = ValueCodec::Openraft(encoding, LeaderIdForm::TermAndNode);
        assert_eq!(codec.log_id(&bytes), found, "{encoding:?} {bytes:?}");
    }
}

#[test]
fn votes_are_read_with_both_leader_id_forms() {
    let one = Some(Candidate::Id(1));
    let vote = |candidate| Some(Some(DecodedVote { term: 3, candidate }));
    for (encoding, leader, bytes, found) in [
        (Encoding::Postcard, LeaderIdForm::TermAndNode, vec![3, 1, 0], vote(one.clone())),
        (Encoding::Postcard, LeaderIdForm::Term, vec![3, 1, 1, 0], vote(one.clone())),
        (Encoding::Postcard, LeaderIdForm::Term, vec![3, 0, 0], vote(None)),
        (
            Encoding::Msgpack,
            LeaderIdForm::TermAndNode,
            b"\x92\x92\x03\x01\xc2".to_vec(),
            vote(one.clone()),
        ),
        (Encoding::Msgpack, LeaderIdForm::Term, b"\x92\x92\x03\xc0\xc2".to_vec(), vote(None)),
        (
            Encoding::Bincode,
            LeaderIdForm::Term,
            [bincode(&[3]), vec![1], bincode(&[1]), vec![1]].concat(),
            vote(one.clone()),
        ),
        (
            Encoding::Json,
            LeaderIdForm::Term,
            json(r#"{"leader_id":{"term":3,"voted_for":1},"committed":false}"#),
            vote(one),
        ),
    ] {
        let read = super::vote(encoding, leader, &bytes);
        assert_eq!(read, found, "{encoding:?} {leader:?}");
    }
}

#[test]
fn a_generated_command_has_the_bytes_that_openraft_writes() {
    let id = LogId { term: Term(3), index: LogIndex(7) };
    for encoding in ENCODINGS {
        let codec = ValueCodec::Openraft(encoding, LeaderIdForm::TermAndNode);
        let (note, payload) = codec.encoded_command(id, "x").expect("a codec with term and node");
        let (value, command) = normal(encoding, LeaderIdForm::TermAndNode);
        // `normal` uses the string "x" as its command, except in bincode.
        if encoding != Encoding::Bincode {
            assert_eq!(*payload, command[..]);
        }
        let shared = SharedBytes::from(value.clone());
        let read = codec.decode_in(&shared, 0..value.len(), LogIndex(7)).expect("an entry").entry;
        assert_eq!(read.extra.note, note, "{encoding:?}");
        let mut made = Vec::new();
        let entry = Entry { payload: Some(payload), ..read };
        codec.encode(&entry, &mut made).expect("an entry");
        assert_eq!(codec.term_if_index_matches(&made, LogIndex(7)), Some(Term(3)), "{encoding:?}");
    }
    assert_eq!(
        ValueCodec::Openraft(Encoding::Json, LeaderIdForm::Term).encoded_command(id, "x"),
        None
    );
}

#[test]
fn node_ids_may_be_strings_in_postcard_and_bincode() {
    let codec = |encoding| ValueCodec::Openraft(encoding, LeaderIdForm::TermAndName);
    let named = Some(Some(HardState {
        term: Some(Term(5)),
        vote: Some(Vote {
            term: Some(Term(5)),
            candidate: Some(Candidate::Bytes(SharedBytes::from(b"n1".to_vec()))),
        }),
        commit: None,
    }));
    assert_eq!(codec(Encoding::Postcard).hard_state(b"\x05\x02n1\x01"), named);
    let bincode_vote = [bincode(&[5, 2]), b"n1\0".to_vec()].concat();
    assert_eq!(codec(Encoding::Bincode).hard_state(&bincode_vote), named);
    // A length beyond the end of the value, and bytes that are not UTF-8.
    assert_eq!(codec(Encoding::Bincode).hard_state(&bincode(&[5, u64::MAX])), None);
    assert_eq!(
        codec(Encoding::Postcard).term_if_index_matches(b"\x03\x02\xff\xfe\x07\0", LogIndex(7)),
        None
    );
}

#[test]
fn the_fast_path_agrees_with_the_general_decoder() {
    let (normal, blank) = (b"\x81\xa6Normal", b"\xa5Blank");
    let nested = b"\x93\xc4\x02ab\x82\x01\xc0\xa1x\xcb\x01\x02\x03\x04\x05\x06\x07\x08\xd0\x80";
    let entries = [
        [&b"\x92\x92\x92\x03\x01\xcd\x01\x00"[..], normal, b"\xa3abc"].concat(),
        [&b"\x92\x92\x92\xcc\x90\x01\x07"[..], normal, nested].concat(),
        [&b"\x92\x92\xce\x00\x01\x00\x00\x07"[..], blank].concat(),
        [&b"\x92\x92\x92\x03\xa1a\x07"[..], blank].concat(),
    ];
    let mut compared = 0;
    for entry in entries {
        let truncated = (0..=entry.len()).map(|len| entry[..len].to_vec());
        let with_flipped_bit = |bit: usize| {
            let mut other = entry.clone();
            other[bit / 8] ^= 1 << (bit % 8);
            other
        };
        for value in truncated.chain((0..entry.len() * 8).map(with_flipped_bit)) {
            for leader in [LeaderIdForm::TermAndNode, LeaderIdForm::TermAndName, LeaderIdForm::Term]
            {
                let Some(found) = super::usual::entry(Encoding::Msgpack, leader, &value) else {
                    continue;
                };
                let any = super::read_any(Encoding::Msgpack, leader, &value);
                assert_eq!(Ok(found), any, "{leader:?} {value:x?}");
                compared += 1;
            }
        }
    }
    assert!(compared > 100, "{compared}");
}

#[test]
fn an_array_of_the_wrong_length_is_reported_with_the_expected_length() {
    let entry = super::entry(Encoding::Msgpack, LeaderIdForm::Term, b"\x93\x01\x02\x03");
    let expected = entry.err().and_then(|fault| fault.expected());
    assert_eq!(expected.as_deref(), Some("an array of 2 values or a map"));
}

#[test]
fn every_fast_path_agrees_with_the_general_decoder_after_any_change_of_one_byte() {
    let leaders = [LeaderIdForm::TermAndNode, LeaderIdForm::TermAndName, LeaderIdForm::Term];
    for encoding in [Encoding::Json, Encoding::Postcard, Encoding::Bincode, Encoding::Bincode2] {
        for (leader, index) in
            leaders.into_iter().flat_map(|leader| [(leader, 300), (leader, u64::MAX)])
        {
            let node = match leader {
                LeaderIdForm::TermAndName => Candidate::Bytes(b"n1".to_vec().into()),
                _ => Candidate::Id(0),
            };
            let id = LogId { term: Term(10), index: LogIndex(index) };
            let writer = super::write::Writer::new(encoding, leader);
            let entry = writer
                .entry(id, Some(&node), EntryKind::Command, r#"{"a":[1,"é"]}"#.as_bytes())
                .unwrap();
            let is_usual = |value: &[u8]| {
                let Some(found) = super::usual::entry(encoding, leader, value) else {
                    return false;
                };
                assert_eq!(
                    Ok(found),
                    super::read_any(encoding, leader, value),
                    "{encoding:?} {leader:?} {value:x?}"
                );
                true
            };
            assert!(is_usual(&entry), "{encoding:?} {leader:?}");
            for at in 0..entry.len() {
                is_usual(&entry[..at]);
                for byte in 0..=u8::MAX {
                    is_usual(&[&entry[..at], &[byte], &entry[at..]].concat());
                    is_usual(&[&entry[..at], &[byte], &entry[at + 1..]].concat());
                }
            }
        }
    }
}
