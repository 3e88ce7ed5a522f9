//! Tests `repair` on redb files that lost pages of their table list, which maps each table name to
//! its root page. `repair` must recover every log, and must never give a log a name or a vote that
//! it cannot prove.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::support::opening::open;
use raftlog::model::{Candidate, Entry, GroupId, IndexRange, LogIndex, Term, Vote};
use raftlog::store::OpenOptions;
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};
use serde_json::{Value, json};

use crate::support;
use crate::support::redb_builder::{Rows, TextRows, openraft_json, openraft_vote, write_redb};
use crate::support::stores::write_bolt_entries;
use crate::support::{run_json, text};

/// Entries and term of each group.
type Logs = BTreeMap<GroupId, (Vec<Entry>, Option<Term>)>;

fn logs(path: &Path) -> Logs {
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let store = open(&fs, &OsClock, path, &OpenOptions::default()).expect("opens").store;
    let read = |group: GroupId| {
        let all = store.entries(&group, IndexRange::ALL).expect("entries");
        let all = all.map(|found| found.expect("sound").entry).collect();
        let term = store.state(&group).expect("state").hard.term;
        (group, (all, term))
    };
    store.groups().expect("groups").into_iter().map(read).collect()
}

/// The offset and last log index of each live page whose kind satisfies `fits`.
fn live_pages(path: &Path, fits: impl Fn(&str) -> bool) -> Vec<(usize, Option<u64>)> {
    let is_wanted = |record: &Value| {
        record["status"] == "live" && record["record_kind"].as_str().is_some_and(&fits)
    };
    let place = |record: Value| {
        let offset = record["place"]["offset_bytes"].as_u64().expect("number");
        (usize::try_from(offset).expect("small"), record["last_index"].as_u64())
    };
    let records = support::inspect_records(path, &[0, 3]).into_iter();
    records.filter(is_wanted).map(place).collect()
}

/// Offsets of the table list's live pages.
fn list_pages(path: &Path) -> Vec<usize> {
    let is_list = |kind: &str| kind.ends_with(" table tree") && !kind.contains("system");
    live_pages(path, is_list).into_iter().map(|(page, _)| page).collect()
}

/// The live branch pages or leaf pages of the log.
fn log_pages(path: &Path, kind: &str) -> Vec<(usize, Option<u64>)> {
    live_pages(path, |name| name.starts_with(kind) && !name.contains("table"))
}

/// Copies the file, zeroes the page at this offset, and repairs the copy. Returns the exit code,
/// the JSON and the path of the new file.
fn repaired(dir: &Path, from: &Path, page: usize) -> (i32, Value, PathBuf) {
    repaired_without(dir, from, &[page])
}

/// Like [`repaired`], but zeroes several pages.
fn repaired_without(dir: &Path, from: &Path, pages: &[usize]) -> (i32, Value, PathBuf) {
    let mut bytes = std::fs::read(from).expect("file");
    pages.iter().for_each(|page| bytes[*page..*page + 4096].fill(0));
    let page = pages[0];
    let (path, out) = (dir.join(format!("{page}.redb")), dir.join(format!("{page}.out")));
    std::fs::write(&path, bytes).expect("copy");
    let (code, shown) = run_json(&["repair", text(&path), "--out", text(&out)]);
    (code, shown, out)
}

/// Checks that every log was recovered, and that no group has the term of another group. A log that
/// lost its name must have a new name, which the report mentions. Returns the number of new names.
fn assert_all_recovered(sound: &Logs, (code, shown, out): &(i32, Value, PathBuf)) -> usize {
    let found = logs(out);
    let is_renamed = |group: &GroupId| group.name().is_some_and(|name| name.starts_with("lost-"));
    for (group, (entries, term)) in found.iter().filter(|(group, _)| !is_renamed(group)) {
        let (sound_entries, sound_term) = &sound[group];
        assert!(entries == sound_entries || entries.is_empty(), "{group:?}: {shown}");
        assert!(term == sound_term || term.is_none(), "{group:?}: {shown}");
    }
    let mut logs_without_name: Vec<&Vec<Entry>> = sound
        .iter()
        .filter(|(group, _)| found.get(group).is_none_or(|(entries, _)| entries.is_empty()))
        .map(|(_, (entries, _))| entries)
        .filter(|entries| !entries.is_empty())
        .collect();
    let renamed: Vec<_> = found.iter().filter(|(group, _)| is_renamed(group)).collect();
    for (group, (entries, term)) in &renamed {
        let at = logs_without_name.iter().position(|log| *log == entries);
        logs_without_name.remove(at.unwrap_or_else(|| panic!("{group:?}: {shown}")));
        assert_eq!(*term, None);
        let findings = shown["findings"].to_string();
        let group = group.name().expect("name");
        let report = shown["result"]["dropped"].to_string() + &findings;
        let after = report.split("its table gets the name ").skip(1);
        let mut tables = after.filter_map(|rest| rest.split('"').next());
        assert!(tables.any(|table| table.ends_with(group)), "{group}: {report}");
    }
    assert!(logs_without_name.is_empty(), "{} logs are lost: {shown}", logs_without_name.len());
    let is_same = found.iter().all(|(group, log)| sound.get(group) == Some(log));
    assert_eq!(*code, if is_same && found.len() == sound.len() { 3 } else { 4 }, "{shown}");
    for group in shown["result"]["groups"].as_array().expect("groups") {
        let id = group["group"].as_str().map_or(GroupId::Unnamed, GroupId::named);
        let has_term = found[&id].1.is_some() || sound.get(&id).is_some_and(|log| log.1.is_none());
        assert!(has_term || group["state"] == "lost", "{group}");
    }
    renamed.len()
}

#[test]
fn logs_are_recovered_if_the_only_table_list_page_is_lost() {
    let dir = tempfile::tempdir().expect("directory");
    let path = support::redb("redb-groups", "groups");
    let sound = logs(&path);
    let [page] = list_pages(&path)[..] else { panic!("one page") };
    let renamed = assert_all_recovered(&sound, &repaired(dir.path(), &path, page));
    assert_eq!(renamed, 12);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn without_a_table_list_the_only_log_of_a_closed_file_keeps_its_name_and_vote() {
    let names =
        ["real-tatara-full", "real-mocra-purged", "real-rivven-purged", "real-nodedb-purged"];
    for name in names {
        let dir = tempfile::tempdir().expect("directory");
        let path = support::redb("redb-real", name);
        let [page] = list_pages(&path)[..] else { panic!("one page") };
        let (code, shown, out) = repaired(dir.path(), &path, page);
        assert_eq!((code, &shown["result"]["state"]), (4, &"unproven".into()), "{name}: {shown}");
        assert!(logs(&out) == logs(&path), "{name}: {shown}");
        let report = repair_as_text(dir.path(), page);
        assert!(report.starts_with("UNVERIFIED"), "{report}");
        assert!(report.contains("vote and other keys could not be checked"), "{report}");
    }
}

/// Without its root page, a log's other pages are unreachable, and each looks like a tree root.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_single_log_that_lost_its_root_page_is_still_recovered_as_one_log() {
    for name in ["real-tatara-full", "real-mocra-purged", "real-zlayer-full", "real-rivven-purged"]
    {
        let from = support::redb("redb-real", name);
        let (sound, list) = (logs(&from), list_pages(&from)[0]);
        let root = log_pages(&from, "branch ")[0].0;
        for pages in [vec![root], vec![list, root]] {
            let dir = tempfile::tempdir().expect("a directory");
            let (code, shown, out) = repaired_without(dir.path(), &from, &pages);
            assert_eq!((code, &shown["result"]["holes"]), (4, &Value::Array(Vec::new())), "{name}");
            let entries = |all: &Logs| -> Vec<(GroupId, Vec<Entry>)> {
                all.iter().map(|(group, (entries, _))| (group.clone(), entries.clone())).collect()
            };
            assert!(entries(&logs(&out)) == entries(&sound), "{name} {pages:?}: {shown}");
        }
    }
}

/// The table records how many entries it had, so `repair` can tell that one is lost, but not which
/// one. Here it is the first entry, and `repair` must not report it as a hole at the end.
#[test]
fn an_entry_missing_at_the_beginning_is_not_reported_at_the_end() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("log.redb");
    let mut rows = entries(0, 0..=30);
    let long = format!("{{\"set\":\"{}\"}}", "x".repeat(6_000));
    let id = "{\"leader_id\":{\"term\":3,\"node_id\":1},\"index\":0}";
    let first = format!("{{\"log_id\":{id},\"payload\":{{\"Normal\":{long}}}}}");
    rows[0].1 = first.into_bytes();
    write_redb(&path, &[("raft_log", rows)], &[]);
    let (page, last) = log_pages(&path, "leaf ")[0];
    assert_eq!(last, Some(0), "entry 0 has a page of its own");
    let (code, shown, out) = repaired(dir.path(), &path, page);
    assert_eq!((code, logs(&out)[&GroupId::Unnamed].0.len()), (4, 30), "{shown}");
    let result = &shown["result"];
    assert_eq!((&result["holes"], &result["open_begin"]), (&json!([]), &true.into()), "{shown}");
}

/// If a log is purged while it grows, an older state of it can have the same number of entries.
#[test]
fn an_older_state_with_the_same_number_of_entries_is_not_called_complete() {
    let dir = tempfile::tempdir().expect("a directory");
    let (path, copy) = (dir.path().join("log.redb"), dir.path().join("copy.redb"));
    write_redb(&path, &[("raft_log", entries(0, 1..=90))], &[]);
    let database = redb::Database::open(&path).expect("opens");
    let transaction = database.begin_write().expect("begun");
    let log = redb::TableDefinition::<u64, &[u8]>::new("raft_log");
    let mut table = transaction.open_table(log).expect("table");
    for index in 1..=60 {
        table.remove(index).expect("removed");
    }
    for (index, entry) in entries(0, 91..=150) {
        table.insert(index, &*entry).expect("written");
    }
    drop(table);
    transaction.commit().expect("committed");
    std::fs::copy(&path, &copy).expect("copied while it is open");
    // Lose the root page of the log and all entries of the second commit.
    let mut lost = vec![log_pages(&copy, "branch ")[0].0];
    let is_new = |(page, last): (usize, Option<u64>)| (last > Some(90)).then_some(page);
    lost.extend(log_pages(&copy, "leaf ").into_iter().filter_map(is_new));
    let (code, shown, _) = repaired_without(dir.path(), &copy, &lost);
    assert_eq!((code, &shown["result"]["open_end"]), (4, &true.into()), "{shown}");
}

/// The truncation removes both the table list and the log's root page.
#[test]
fn a_truncated_file_is_recovered_as_one_log_with_holes() {
    let from = support::redb("redb-real", "real-tatara-full");
    let sound = logs(&from);
    let (all, _) = &sound[&GroupId::Unnamed];
    let bytes = std::fs::read(&from).expect("file");
    for len in [30_000, 45_000, 60_000] {
        let dir = tempfile::tempdir().expect("a directory");
        let (cut, out) = (dir.path().join("cut.redb"), dir.path().join("out.redb"));
        std::fs::write(&cut, &bytes[..len]).expect("copy");
        let (code, shown) = run_json(&["repair", text(&cut), "--out", text(&out)]);
        assert_eq!(code, 4, "{len}: {shown}");
        let found = logs(&out);
        assert_eq!(found.keys().collect::<Vec<_>>(), [&GroupId::Unnamed], "{len}: {shown}");
        let (entries, _) = &found[&GroupId::Unnamed];
        assert!(entries.len() > 20 && entries.iter().all(|entry| all.contains(entry)), "{len}");
        let indexes = entries.last().expect("one").index.0 - entries[0].index.0 + 1;
        let has_no_hole = shown["result"]["holes"].as_array().expect("holes").is_empty();
        assert_eq!(has_no_hole, indexes == entries.len() as u64, "{len}: {shown}");
    }
}

/// If both commit slots in the header are damaged, `repair` tries every table list in the file, and
/// there may be many stale ones.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn many_stale_table_lists_are_read_quickly() {
    let dir = tempfile::tempdir().expect("a directory");
    let (path, out) = (dir.path().join("lists.redb"), dir.path().join("out.redb"));
    write_redb(&path, &[("raft_log", entries(0, 1..=50))], &[]);
    let database = redb::Database::open(&path).expect("opens");
    let transaction = database.begin_write().expect("begun");
    let records = redb::TableDefinition::<&str, &[u8]>::new("raft_meta");
    let mut table = transaction.open_table(records).expect("table");
    for number in 0..20_000 {
        table.insert(&*format!("key {number}"), &b"value"[..]).expect("row");
    }
    drop(table);
    transaction.commit().expect("committed");
    drop(database);
    let [page] = list_pages(&path)[..] else { panic!("one page") };
    let mut bytes = std::fs::read(&path).expect("file");
    let list = bytes[page..page + 4096].to_vec();
    (0..1_000).for_each(|_| bytes.extend_from_slice(&list));
    // Damage both commit slots in the header.
    bytes[64..192].fill(0xaa);
    bytes[192..320].fill(0x55);
    std::fs::write(&path, bytes).expect("written");
    let start = Instant::now();
    let (code, shown) = run_json(&["repair", text(&path), "--out", text(&out)]);
    assert_eq!((code, shown["result"]["entries"].as_u64()), (4, Some(50)), "{shown}");
    assert!(start.elapsed() < Duration::from_secs(30), "{:?}", start.elapsed());
}

/// The text that `repair` prints for the copy that [`repaired`] made.
fn repair_as_text(dir: &Path, page: usize) -> String {
    let damaged = dir.join(format!("{page}.redb"));
    let out = dir.join("again");
    let command = ["repair", text(&damaged), "--out", text(&out), "--dry-run"];
    support::result_of(&support::raftlog(command)).1
}

#[test]
fn a_single_page_log_whose_checksum_is_lost_is_not_called_complete() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("one.redb");
    let records = vec![("vote", openraft_vote(3, 2))];
    write_redb(&path, &[("raft_log", openraft_json(8))], &[("raft_meta", records)]);
    let sound = logs(&path);
    let mut bytes = std::fs::read(&path).expect("file");
    let command = b"{\"Normal\":{\"set\":4}}";
    let at = bytes.windows(command.len()).position(|some| some == command).expect("entry 4");
    bytes[at + command.len() - 3] ^= 1;
    let [page] = list_pages(&path)[..] else { panic!("one page") };
    std::fs::write(&path, bytes).expect("flipped");
    let (code, shown, out) = repaired(dir.path(), &path, page);
    let (result, found) = (&shown["result"], logs(&out));
    assert!(found != sound && found[&GroupId::Unnamed].0.len() == 8, "{shown}");
    assert_eq!((code, &result["unchecked"]), (4, &8.into()), "{shown}");
    assert_eq!(result["groups"][0]["unchecked"], 8, "{shown}");
    let report = repair_as_text(dir.path(), page);
    assert!(report.contains("8 entries could not be checked"), "{report}");
}

/// Entries as openraft writes them in JSON. The payloads include the group number.
fn entries(group: usize, indexes: std::ops::RangeInclusive<u64>) -> Rows {
    let entry = |index: u64| {
        let payload = match index {
            1 => "\"Blank\"".to_owned(),
            _ => format!("{{\"Normal\":{{\"set\":\"{group}-{index}\"}}}}"),
        };
        let id = format!("{{\"leader_id\":{{\"term\":3,\"node_id\":1}},\"index\":{index}}}");
        (index, format!("{{\"log_id\":{id},\"payload\":{payload}}}").into_bytes())
    };
    indexes.map(entry).collect()
}

/// Writes a file with 30 groups, each with its vote.
fn write_groups(path: &Path) {
    let names: Vec<_> = (0..30).map(|n| (format!("log-{n}"), format!("meta-{n}"))).collect();
    let rows = |n: usize| entries(n, 1..=3 + 5 * n as u64);
    let vote = |n: usize| openraft_vote(n as u64 + 3, 2);
    let all = || names.iter().enumerate();
    let logs: Vec<(&str, Rows)> = all().map(|(n, (log, _))| (&**log, rows(n))).collect();
    let metas: Vec<(&str, TextRows)> =
        all().map(|(n, (_, meta))| (&**meta, vec![("vote", vote(n))])).collect();
    write_redb(path, &logs, &metas);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn no_log_is_lost_whichever_page_of_a_long_table_list_is_damaged() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("many.redb");
    write_groups(&path);
    let sound = logs(&path);
    let pages = list_pages(&path);
    assert!(pages.len() > 2, "{pages:?}");
    let renamed: Vec<usize> = pages
        .iter()
        .map(|page| assert_all_recovered(&sound, &repaired(dir.path(), &path, *page)))
        .collect();
    // The first page is the table list's root. It is a branch page, so every name survives in the
    // leaves.
    assert_eq!(renamed[0], 0, "{renamed:?}");
}

/// Appends an entry to each of the 30 logs, one commit per log. Returns the open database.
fn append_to_groups(path: &Path) -> redb::Database {
    let database = redb::Database::open(path).expect("opens");
    for group in 0..30 {
        let transaction = database.begin_write().expect("begun");
        let name = format!("log-{group}");
        let log = redb::TableDefinition::<u64, &[u8]>::new(&name);
        let mut table = transaction.open_table(log).expect("table");
        let next = 4 + 5 * group as u64;
        for (index, entry) in entries(group, next..=next) {
            table.insert(index, &*entry).expect("inserted");
        }
        drop(table);
        transaction.commit().expect("committed");
    }
    database
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn logs_are_recovered_even_if_every_table_name_is_lost() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("none.redb");
    write_groups(&path);
    let sound = logs(&path);
    let (code, shown, out) = repaired_without(dir.path(), &path, &list_pages(&path));
    let entries: usize = sound.values().map(|(entries, _)| entries.len()).sum();
    assert_eq!((code, &shown["result"]["entries"]), (4, &entries.into()), "{shown}");
    let lengths = |logs: Logs| {
        let mut all: Vec<usize> = logs.into_values().map(|(entries, _)| entries.len()).collect();
        all.sort_unstable();
        all
    };
    assert_eq!(lengths(logs(&out)), lengths(sound));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn names_are_found_in_stale_table_lists() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("old.redb");
    write_groups(&path);
    drop(append_to_groups(&path));
    let sound = logs(&path);
    let renamed = |page: &usize| assert_all_recovered(&sound, &repaired(dir.path(), &path, *page));
    let renamed: Vec<usize> = list_pages(&path).iter().map(renamed).collect();
    assert!(renamed.iter().sum::<usize>() < 30, "{renamed:?}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_older_state_of_a_log_is_not_recovered_as_another_log() {
    let dir = tempfile::tempdir().expect("directory");
    let (open, path) = (dir.path().join("open.redb"), dir.path().join("copy.redb"));
    write_groups(&open);
    let database = append_to_groups(&open);
    std::fs::copy(&open, &path).expect("copy");
    drop(database);
    let sound = logs(&path);
    for page in list_pages(&path) {
        let (code, shown, out) = repaired(dir.path(), &path, page);
        assert_eq!(code, 4, "{shown}");
        // Each original log must be recovered exactly once. Its last one or two entries may be
        // missing.
        let mut unrecovered = sound.clone();
        for (group, (entries, _)) in logs(&out) {
            let is_older = |original: &&GroupId| {
                let all = &unrecovered[*original].0;
                !entries.is_empty() && all.starts_with(&entries) && all.len() < entries.len() + 3
            };
            let own = sound.contains_key(&group).then_some(&group);
            let original = own.or_else(|| unrecovered.keys().find(is_older)).cloned();
            let original = original.unwrap_or_else(|| panic!("{page}, {group:?}: {shown}"));
            assert!(entries.is_empty() || is_older(&&original), "{group:?}: {shown}");
            if !entries.is_empty() {
                unrecovered.remove(&original);
            }
        }
        assert!(unrecovered.is_empty(), "{page}: {:?} {shown}", unrecovered.keys());
    }
}

/// Without a sound commit, `repair` reads every table version that a stale table list points to. It
/// must find the newest vote even if there are many versions of a log with a large entry.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_newest_vote_is_found_after_many_old_versions_of_a_large_log() {
    const ENTRY_BYTES: usize = 1 << 20;
    let dir = tempfile::tempdir().expect("a directory");
    let [old, new] = [3, 9].map(|term| {
        let path = dir.path().join(format!("{term}.db"));
        let entry = Entry::command(LogIndex(1), Term(3), &vec![b'x'; ENTRY_BYTES]);
        let candidate = Some(Candidate::Bytes(b"n1:1".to_vec().into()));
        write_bolt_entries(&path, &[entry], Some(Vote { term: Some(Term(term)), candidate }));
        support::migrate_with_warnings(&path, path.with_extension("redb"), "redb", &[])
    });
    // Finds the table with `rows` rows. Returns the table list page, and the offset of that table's
    // root pointer (page number, then checksum) within the page.
    let list_of = |path: &Path, rows: u8| {
        let [at] = list_pages(path)[..] else { panic!("one page") };
        let list = std::fs::read(path).expect("file")[at..at + 4096].to_vec();
        // The table type, the row count, and a 1 if the table has a root page.
        let definition = [3, rows, 0, 0, 0, 0, 0, 0, 0, 1];
        let start = list.windows(definition.len()).position(|part| part == definition);
        (list, start.expect("a table") + definition.len())
    };
    let mut bytes = std::fs::read(&old).expect("file");
    assert_eq!(bytes.len() % 4096, 0);
    let (list, root_at) = list_of(&old, 1);
    // Together, the versions are 20 times as large as the file.
    for version in 0..20 * bytes.len() / ENTRY_BYTES {
        // A different checksum makes the root pointer look like another version of the log.
        let mut list = list.clone();
        list[root_at + 8..root_at + 16].copy_from_slice(&version.to_le_bytes());
        bytes.extend(list);
    }
    // Add the page with the newest vote, and the newest table list. The vote table has three rows.
    let (mut list, vote_root_at) = list_of(&new, 3);
    let (vote, _) = live_pages(&new, |kind| kind == "leaf conf")[0];
    // Page numbers do not count the header.
    let number = bytes.len() as u64 / 4096 - 1;
    bytes.extend(&std::fs::read(&new).expect("file")[vote..vote + 4096]);
    list[vote_root_at..vote_root_at + 8].copy_from_slice(&number.to_le_bytes());
    bytes.extend(list);
    // Damage both commit slots in the header.
    bytes[64..192].fill(0xaa);
    bytes[192..320].fill(0x55);
    let (path, out) = (dir.path().join("damaged.redb"), dir.path().join("out.redb"));
    std::fs::write(&path, bytes).expect("written");
    let (code, shown) = run_json(&["repair", text(&path), "--out", text(&out)]);
    assert_eq!((code, logs(&out)[&GroupId::Unnamed].1), (4, Some(Term(9))), "{shown}");
}
