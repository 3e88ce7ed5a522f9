//! The flags that pick entries, as people type them.

use std::path::Path;

use raftlog::model::{Entry, LogIndex, Term};
use raftlog::store::Format;
use serde_json::Value;

use crate::support::stores::{write_bolt_entries, write_store_with_groups};
use crate::support::{archives, raftlog_in};

/// The indexes of the entries, and the notes.
fn select(dir: &Path, flags: &str) -> (Vec<u64>, String) {
    let arguments: Vec<&str> = ["inspect", "--json"].into_iter().chain(flags.split(' ')).collect();
    let (code, out, err) = raftlog_in(dir, &arguments);
    assert_eq!(code, 0, "{flags}: {err}");
    let lines = out.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    (lines.filter_map(|line| line["index"].as_u64()).collect(), err)
}

/// `log` has the entries 1 to 6, 9 and 10. `groups` has two groups of two entries.
fn logs() -> tempfile::TempDir {
    let temp = tempfile::tempdir().unwrap();
    let entry = |index: u64| {
        Entry::command(LogIndex(index), Term(1), format!("[\"k{}\"]", index % 2).as_bytes())
    };
    write_bolt_entries(&temp.path().join("log"), &[1, 2, 3, 4, 5, 6, 9, 10].map(entry), None);
    write_store_with_groups(&temp.path().join("groups"), Format::Redb, &["a", "b"], b"x");
    temp
}

#[test]
fn guessed_flags_list_entries() {
    let temp = logs();
    let cases: [(&str, &[u64]); 15] = [
        ("log --last 2", &[9, 10]),
        ("log --tail 3", &[6, 9, 10]),
        ("log -n 1", &[10]),
        ("log --last 0", &[]),
        ("log --last 2 --key k1", &[5, 9]),
        ("log --last 99 --index ..2", &[1, 2]),
        ("log --last 3 --limit 1", &[6]),
        ("log --first 2", &[1, 2]),
        ("log --head 1", &[1]),
        ("log --limit 1", &[1]),
        ("log --index 2-4 --term 1-2", &[2, 3, 4]),
        ("log --index 9-", &[9, 10]),
        ("log --from 2 --to 3", &[2, 3]),
        ("groups --last 1", &[2, 2]),
        ("groups --last 1 --group b", &[2]),
    ];
    for (flags, wanted) in cases {
        assert_eq!(select(temp.path(), flags).0, wanted, "{flags}");
    }
}

#[test]
fn a_selection_without_a_match_says_what_the_log_has() {
    let temp = logs();
    archives::unpack("dkron-single", temp.path());
    for (flags, has) in [
        ("log --index 10,200", "the log has 1 … 10\n"),
        ("log --index 7-8", "1 … 10 with a hole"),
        ("log --term 5", "1 … 10 of term 1"),
        ("log --kind noop", "1 … 10"),
        ("log --key k2 --last 1", "1 … 10"),
        ("groups --index 5", "1 … 2 in group a; 1 … 2 in group b"),
        ("dkron-single --until 2001-01-01", " from 20"),
    ] {
        let (found, notes) = select(temp.path(), flags);
        assert!(found.is_empty() && notes.contains(has), "{flags}: {notes}");
    }
    let (code, _, notes) = raftlog_in(temp.path(), &["diff", "log", "log", "--index", "20-30"]);
    assert!(code == 0 && notes.contains("log has 1 … 10"), "{notes}");
}
