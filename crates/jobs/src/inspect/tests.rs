//! Tests `inspect` on an in-memory store. [`MemoryStore::of`] creates a log from (index, term)
//! pairs; the payload of entry N is `payload N`.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::Path;

use raftlog_model::event::Unobserved;
use raftlog_model::{
    AppendInstant, AppendTime, ByteOrder, Candidate, Entry, FaultKind, HardState, IndexRange,
    LogIndex, LogState, SharedBytes, StableValue, Term, TimeForm, Vote, Zone,
};
use raftlog_store::memory::{MemoryStore, entry, located, place};
use raftlog_store::{
    Input, Recognised, Record, RecordChecksum, RecordRaftState, RecordStatus, Store,
};

use super::*;

fn fault(code: Code, offset_bytes: u64) -> Finding {
    Finding::new(code, FaultKind::Note { found: "x".to_owned() }).at(place(offset_bytes))
}

fn examine(
    store: &MemoryStore,
    group: Option<&GroupId>,
    with_stats: bool,
) -> Result<Outcome, Error> {
    let description = Recognised::of(Path::new(""), store.format());
    let input = Input { store, description: &description, snapshots: None };
    super::overview_of(input, group, with_stats, &mut Unobserved)
}

fn overview_of(store: &MemoryStore) -> Outcome {
    examine(store, None, false).expect("readable")
}

/// Index of each entry and code of each finding, in stream order.
fn list_items(store: &MemoryStore, options: &EntryQuery) -> Vec<String> {
    let mut lines = Vec::new();
    let mut visit = |item: EntryItem<'_>| {
        lines.push(match item {
            EntryItem::Entry(line) => line.index.to_string(),
            EntryItem::Finding(fault) => fault.code.to_string(),
        });
        ControlFlow::Continue(())
    };
    show_entries(store, options, &mut visit, &mut Unobserved).expect("readable");
    lines
}

/// The JSON line for `entry`.
fn json(entry: Entry, payload: PayloadMode) -> serde_json::Value {
    let mut store = MemoryStore::default();
    store.groups.insert(GroupId::named("g"), (LogState::default(), vec![Ok(located(entry))]));
    let mut value = None;
    let mut visit = |item: EntryItem<'_>| {
        if let EntryItem::Entry(line) = item {
            value = Some(serde_json::to_value(line).expect("serialises"));
        }
        ControlFlow::Continue(())
    };
    let options = EntryQuery { payload, ..EntryQuery::default() };
    show_entries(&store, &options, &mut visit, &mut Unobserved).expect("readable");
    value.expect("an entry")
}

#[test]
fn an_overview_has_bounds_terms_counts_and_holes() {
    let store = MemoryStore::of(&[(3, 1), (4, 2), (7, 2), (9, 5)]);
    let outcome = overview_of(&store);
    let view = &outcome.overview.groups[0];
    assert_eq!((view.first_index, view.last_index), (Some(LogIndex(3)), Some(LogIndex(9))));
    assert_eq!((view.first_term, view.last_term), (Some(Term(1)), Some(Term(5))));
    assert_eq!((view.entries, view.payload_bytes), (4, 36));
    let range = |first, last| IndexRange::new(LogIndex(first), LogIndex(last)).expect("not empty");
    assert_eq!(view.holes, [range(5, 6), range(8, 8)]);
    assert_eq!(view.holes_total, 2);
    assert_eq!(view.by_kind, BTreeMap::from([("command".to_owned(), 4)]));
    assert_eq!(outcome.findings.with_code(Code::HOLE), 2, "each hole is an error (R101)");
}

#[test]
fn an_empty_group_has_no_bounds_and_holes_are_listed_up_to_a_limit() {
    let empty = overview_of(&MemoryStore::of(&[])).overview.groups.remove(0);
    assert_eq!((empty.first_index, empty.last_term, empty.entries), (None, None, 0));
    let pairs: Vec<(u64, u64)> = (0..1_500).map(|at| (at * 2 + 1, 1)).collect();
    let view = overview_of(&MemoryStore::of(&pairs)).overview.groups.remove(0);
    assert_eq!((view.holes.len(), view.holes_total), (1_000, 1_499));
}

#[test]
fn damage_is_a_finding_and_an_undecodable_entry_is_not_a_hole() {
    let mut store = MemoryStore::of(&[(1, 1), (3, 1)]);
    // R119: damaged database file. R122: an entry does not decode.
    store.opening_faults.push(fault(Code::DAMAGED_DATABASE, 1));
    let log = &mut store.group(&GroupId::Unnamed).1;
    log.insert(1, Err(Box::new(fault(Code::UNDECODABLE, 2).at_index(LogIndex(2)))));
    // Reading runs into the same fault that was reported on opening.
    log.insert(1, Err(Box::new(fault(Code::DAMAGED_DATABASE, 1))));
    let outcome = overview_of(&store);
    assert_eq!(outcome.overview.groups[0].holes, []);
    assert_eq!(outcome.findings.with_code(Code::DAMAGED_DATABASE), 1, "reported once");
    assert_eq!(outcome.findings.with_code(Code::UNDECODABLE), 1);
}

#[test]
fn state_is_shown_decoded_and_raw() {
    let mut store = MemoryStore::of(&[(1, 1)]);
    let state = store.unnamed_state();
    let term = StableValue {
        bytes: SharedBytes::from(7u64.to_be_bytes().as_slice()),
        integer: Some(ByteOrder::Big),
    };
    state.stable.insert(b"CurrentTerm".to_vec(), term);
    state.stable.insert(b"LastVoteCand".to_vec(), StableValue::bytes(b"n1:80"));
    state.stable.insert(vec![0xff], StableValue::bytes(b"\n"));
    let candidate = Some(Candidate::Bytes(SharedBytes::from(b"n1".as_slice())));
    state.hard =
        HardState { term: Some(Term(7)), vote: Some(Vote { term: None, candidate }), commit: None };
    let value = serde_json::to_value(overview_of(&store).overview).expect("serialises");
    let group = &value["groups"][0];
    assert_eq!(group.get("group"), Some(&serde_json::Value::Null));
    let shown =
        |key: &str| ["hex", "u64", "text", "size_bytes"].map(|field| &group["stable"][key][field]);
    assert_eq!(
        serde_json::json!(["CurrentTerm", "LastVoteCand", "hex:ff"].map(shown)),
        serde_json::json!([
            ["0000000000000007", 7, null, 8],
            ["6e313a3830", null, "n1:80", 5],
            ["0a", null, null, 1],
        ])
    );
    assert_eq!(
        group["hard_state"],
        serde_json::json!({
            "term": 7,
            "vote": { "term": null, "candidate": "n1", "candidate_hex": "6e31" },
            "commit": null,
        })
    );
    assert!(value.get("stats").is_none());
}

#[test]
fn the_newest_membership_that_decodes_is_shown() {
    let mut store = MemoryStore::of(&[(1, 1), (2, 1), (3, 1), (4, 1)]);
    // In MessagePack, `\x91\xa1a` is a list that contains only "a".
    for (at, payload) in [(0, b"\x91\xa1a".as_slice()), (1, b"\x91\xa1b"), (2, b"broken")] {
        let entry = store.unnamed_entry(at);
        entry.kind = EntryKind::AddPeer;
        entry.payload = Some(SharedBytes::from(payload));
    }
    let membership = overview_of(&store).overview.groups.remove(0).membership.expect("one decodes");
    assert_eq!(membership.index, LogIndex(2));
    assert_eq!(membership.servers[0].address, "b");
}

#[test]
fn statistics_count_kinds_terms_and_sizes() {
    let store = MemoryStore::of(&[(1, 1), (2, 1), (3, 4)]);
    let outcome = examine(&store, None, true).expect("readable");
    let stats = outcome.overview.stats.expect("asked for");
    assert_eq!(stats.by_kind, BTreeMap::from([("command".to_owned(), 3)]));
    let terms: Vec<(Term, u64, LogIndex, LogIndex)> = stats
        .by_term
        .iter()
        .map(|row| (row.term, row.entries, row.first_index, row.last_index))
        .collect();
    assert_eq!(
        terms,
        [(Term(1), 2, LogIndex(1), LogIndex(2)), (Term(4), 1, LogIndex(3), LogIndex(3))]
    );
    assert_eq!((stats.size_bytes.min, stats.size_bytes.max, stats.size_bytes.total), (9, 9, 27));
    assert_eq!((stats.file_bytes, stats.free_bytes), (4_096, None));
}

#[test]
fn entries_are_selected_by_index_term_kind_and_limit() {
    let mut store = MemoryStore::of(&[(1, 1), (2, 1), (3, 2), (4, 2), (5, 3)]);
    store.unnamed_entry(2).kind = EntryKind::Noop;
    let all = EntryQuery::default();
    let range = |text: &str| text.parse::<Selection>().expect("a range");
    assert_eq!(list_items(&store, &all), ["1", "2", "3", "4", "5"]);
    let by_index = EntryQuery { index: range("2..3"), ..all.clone() };
    assert_eq!(list_items(&store, &by_index), ["2", "3"]);
    let last = EntryQuery { index: range("~2"), ..all.clone() };
    assert_eq!(list_items(&store, &last), ["4", "5"]);
    let by_term = EntryQuery { term: range("2.."), ..all.clone() };
    assert_eq!(list_items(&store, &by_term), ["3", "4", "5"]);
    let last_terms = EntryQuery { term: range("~2"), ..all.clone() };
    assert_eq!(list_items(&store, &last_terms), ["3", "4", "5"]);
    let by_kind = EntryQuery { kinds: vec![EntryKind::Noop], ..all.clone() };
    assert_eq!(list_items(&store, &by_kind), ["3"]);
    let limited = EntryQuery { limit: Some(2), ..all.clone() };
    assert_eq!(list_items(&store, &limited), ["1", "2"]);
    let none = EntryQuery { limit: Some(0), ..all };
    assert_eq!(list_items(&store, &none), [""; 0]);
}

#[test]
fn the_last_entry_of_each_group_is_chosen() {
    let mut store = MemoryStore::of(&[(1, 1), (2, 1)]);
    let entries = (500..510).map(|index| Ok(located(entry(index, 1)))).collect();
    store.groups.insert(GroupId::named("later"), (LogState::default(), entries));
    store.groups.insert(GroupId::named("none"), (LogState::default(), Vec::new()));
    let last = EntryQuery { index: Selection::Last(1), ..EntryQuery::default() };
    assert_eq!(list_items(&store, &last), ["2", "509"]);
}

#[test]
fn findings_appear_between_the_entries_where_they_occur() {
    let mut store = MemoryStore::of(&[(1, 1), (2, 1), (4, 1)]);
    // R114: torn tail. R124: bytes after an entry. R122: an entry does not decode.
    store.opening_faults.push(fault(Code::TORN_WRITE, 9));
    let log = &mut store.group(&GroupId::Unnamed).1;
    // The list of entries must omit R127 (unusual index), because the overview reports it.
    log[1].as_mut().expect("readable").faults =
        vec![fault(Code::TRAILING_BYTES, 5), fault(Code::UNFIT_INDEX, 5)];
    log.insert(2, Err(Box::new(fault(Code::UNDECODABLE, 7))));
    let lines = list_items(&store, &EntryQuery::default());
    assert_eq!(lines, ["R114", "1", "R124", "2", "R122", "4"]);
}

#[test]
fn a_visitor_can_end_the_stream() {
    let store = MemoryStore::of(&[(1, 1), (2, 1), (3, 1)]);
    let mut seen = 0;
    let mut visit = |_: EntryItem<'_>| {
        seen += 1;
        if seen == 2 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    };
    let options = EntryQuery::default();
    show_entries(&store, &options, &mut visit, &mut Unobserved).expect("no error");
    assert_eq!(seen, 2);
}

#[test]
fn an_entry_line_has_the_documented_keys() {
    let mut full = entry(4711, 7);
    full.payload = Some(SharedBytes::from(b"\x00\xff".as_slice()));
    full.extra.extensions = Some(SharedBytes::from(b"\x08".as_slice()));
    full.extra.appended_at = AppendTime::At(AppendInstant {
        unix_seconds: 1_704_164_645,
        nanoseconds: 678_901_234,
        form: TimeForm::Old,
        zone: Zone::East { seconds: 19_800 },
    });
    assert_eq!(
        json(full.clone(), PayloadMode::None),
        serde_json::json!({
            "type": "entry", "group": "g", "index": 4711, "term": 7, "kind": "command",
            "kind_code": 0, "size_bytes": 2, "appended_at": "2024-01-02T03:04:05.678901234Z",
            "extensions_bytes": 1,
            "place": { "file": "memory", "offset_bytes": 471_100, "len_bytes": 10 },
        })
    );
    let hex = json(full.clone(), PayloadMode::Hex);
    assert_eq!((&hex["data_hex"], &hex["extensions_hex"]), (&"00ff".into(), &"08".into()));
    let base64 = json(full.clone(), PayloadMode::Base64);
    assert_eq!((&base64["data_b64"], &base64["extensions_b64"]), (&"AP8=".into(), &"CA==".into()));
    let utf8 = json(full.clone(), PayloadMode::Utf8);
    assert_eq!((&utf8["data_b64"], utf8.get("data")), (&"AP8=".into(), None));
    let digest = json(full, PayloadMode::Digest);
    assert_eq!(
        digest["sha256"],
        "06eb7d6a69ee19e5fbdf749018d3d2abfa04bcbd1365db312eb86dc7169389b8"
    );
}

#[test]
fn nil_payloads_are_null_and_readable_payloads_are_in_data() {
    let mut nil = entry(1, 1);
    nil.payload = None;
    for mode in [PayloadMode::Base64, PayloadMode::Utf8] {
        assert_eq!(json(nil.clone(), mode).get("data_b64"), Some(&serde_json::Value::Null));
    }
    assert_eq!(json(entry(1, 1), PayloadMode::Utf8)["data"], "payload 1");
    let mut peers = entry(1, 1);
    peers.kind = EntryKind::AddPeer;
    peers.payload = Some(SharedBytes::from(b"\x91\xa1a".as_slice()));
    let shown = json(peers, PayloadMode::Auto);
    assert_eq!(shown["decoder"], "hashicorp-peers");
    assert_eq!(
        shown["data"],
        serde_json::json!({ "servers": [{ "id": "a", "address": "a", "suffrage": "voter" }] })
    );
    assert!(json(entry(1, 1), PayloadMode::Auto).get("data_b64").is_some());
}

#[test]
fn times_that_rfc_3339_cannot_express_are_left_out() {
    let at = |unix_seconds| AppendInstant {
        unix_seconds,
        nanoseconds: 7,
        form: TimeForm::New,
        zone: Zone::Utc,
    };
    let shown = |seconds| UtcTime::of(&at(seconds)).map(|time| time.to_string());
    assert_eq!(shown(-315_619_200), Some("1960-01-01T00:00:00.000000007Z".to_owned()));
    assert_eq!(shown(-62_167_219_200), Some("0000-01-01T00:00:00.000000007Z".to_owned()));
    assert_eq!(shown(-62_167_219_201), None);
    assert_eq!(shown(253_402_207_200), Some("9999-12-30T22:00:00.000000007Z".to_owned()));
    assert_eq!((shown(i64::MAX), shown(i64::MIN)), (None, None));
}

#[test]
fn records_are_shown_in_file_order_and_damaged_ones_are_counted() {
    let mut store = MemoryStore::of(&[(1, 1)]);
    let record = |offset, group: Option<GroupId>, status| Record {
        place: place(offset),
        kind: "entries".to_owned(),
        group,
        range: IndexRange::new(LogIndex(1), LogIndex(4)),
        entries: 4,
        checksum: RecordChecksum::Bad,
        status,
        says: RecordRaftState::default(),
    };
    store.records = vec![
        record(0, Some(GroupId::Unnamed), RecordStatus::Live),
        record(10, None, RecordStatus::Dead),
        record(20, Some(GroupId::Unnamed), RecordStatus::Damaged),
        record(30, Some(GroupId::Unnamed), RecordStatus::Torn),
    ];
    let list = |options: &RecordOptions| {
        let mut lines = Vec::new();
        let mut visit = |item: RecordItem<'_>| {
            if let RecordItem::Record(line) = item {
                lines.push(serde_json::to_value(line).expect("serialises"));
            }
            ControlFlow::Continue(())
        };
        let streamed = records(&store, options, &mut visit, &mut Unobserved).expect("readable");
        (lines, streamed)
    };
    let (lines, streamed) = list(&RecordOptions::default());
    assert_eq!((streamed.items, streamed.damaged, streamed.torn), (4, 1, 1));
    assert_eq!(streamed.worst(), Some(Severity::Error));
    assert_eq!(
        lines[2],
        serde_json::json!({
            "type": "record", "record_kind": "entries", "group": null, "first_index": 1,
            "last_index": 4, "entries": 4, "checksum": "bad", "status": "damaged",
            "term": null, "vote": null, "commit": null,
            "place": { "file": "memory", "offset_bytes": 20, "len_bytes": 10 },
        })
    );
    let of_group = RecordOptions { group: Some(GroupId::Unnamed), limit: Some(2) };
    let (lines, streamed) = list(&of_group);
    assert_eq!(lines.len(), 2);
    assert_eq!(lines[1]["place"]["offset_bytes"], 20);
    assert_eq!(streamed.torn, 0, "the limit ends the stream before the torn record");
}

#[test]
fn an_absent_group_is_refused_by_overview_entries_and_records() {
    let store = MemoryStore::of(&[(1, 1)]);
    let group = Some(GroupId::named("x"));
    let absent = |error: Error| matches!(error, Error::NoSuchGroup { .. });
    assert!(absent(examine(&store, group.as_ref(), false).expect_err("absent")));
    let options = EntryQuery { group: group.clone(), ..EntryQuery::default() };
    let mut visit = |_: EntryItem<'_>| ControlFlow::Continue(());
    assert!(absent(
        show_entries(&store, &options, &mut visit, &mut Unobserved).expect_err("absent")
    ));
    let options = RecordOptions { group, limit: None };
    let mut visit = |_: RecordItem<'_>| ControlFlow::Continue(());
    assert!(absent(records(&store, &options, &mut visit, &mut Unobserved).expect_err("absent")));
}
