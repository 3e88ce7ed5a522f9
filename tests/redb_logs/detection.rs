//! Tests which tables of a redb file raftlog reads as a Raft log. A redb file does not record what
//! its tables are for, so raftlog goes by the table names, the row encoding, and whether a vote
//! matches the log.

use std::path::Path;

use serde_json::Value;

use crate::support;
use crate::support::codes::UNDECODABLE;
use crate::support::etcd::varint_of;
use crate::support::redb_builder::{
    Rows, TextRows, openraft_json, openraft_postcard, openraft_vote, write_redb,
};
use crate::support::text;

/// Exit code, stdout and stderr of the real binary.
fn run(arguments: &[&str]) -> (i32, String, String) {
    support::result_of(&support::raftlog(arguments))
}

/// The `result` in the JSON that a command prints.
fn result(arguments: &[&str]) -> Value {
    let (code, out, err) = run(&[arguments, &["--json"]].concat());
    assert!(code == 0 || code == 3, "{arguments:?}: {code}\n{out}{err}");
    serde_json::from_str::<Value>(&out).unwrap_or_else(|_| panic!("{out}{err}"))["result"].clone()
}

/// Each group's name and entry count.
fn groups(path: &Path) -> Vec<(String, u64)> {
    let shown = result(&["inspect", text(path)]);
    let groups = shown["groups"].as_array().expect("groups").iter();
    let group = |group: &Value| {
        let name = group["group"].as_str().unwrap_or("-").to_owned();
        (name, group["entries"].as_u64().expect("entries"))
    };
    groups.map(group).collect()
}

/// Tables from non-Raft programs, with rows that start like log entries.
fn foreign_tables() -> [(&'static str, Rows); 4] {
    let rows = |row: fn(u64) -> Vec<u8>| (1..=200).map(|id| (id, row(id))).collect::<Rows>();
    [
        // Numbers and a name in postcard.
        ("sessions", rows(|id| [&[1], &*varint_of(id), &[1, 4], b"anna"].concat())),
        // Only numbers in postcard.
        ("tickets", rows(|id| [&[1, 7], &*varint_of(id), &[u8::from(id % 3 == 0)]].concat())),
        // Three numbers and a string in protobuf.
        ("messages", rows(|id| [&[8, 2, 16, 1, 24], &*varint_of(id), &[34, 2], b"hi"].concat())),
        // JSON objects with `index`, `term` and a field that entries do not have.
        (
            "glossary",
            rows(|id| {
                let letter = char::from(b'a' + u8::try_from(id % 26).expect("small"));
                format!("{{\"index\":{id},\"term\":{},\"word\":\"{letter}\"}}", id / 9).into()
            }),
        ),
    ]
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn unrelated_data_that_looks_like_entries_is_not_read_as_a_log() {
    let dir = tempfile::tempdir().expect("directory");
    for (name, rows) in foreign_tables() {
        let path = dir.path().join(format!("{name}.redb"));
        let settings: TextRows = vec![("version", vec![1]), ("owner", b"anna".to_vec())];
        write_redb(&path, &[(name, rows)], &[("settings", settings)]);
        for command in ["inspect", "verify"] {
            let (code, out, err) = run(&[command, text(&path)]);
            assert_eq!((code, out.as_str()), (10, ""), "{name}: {err}");
            assert!(err.contains(&format!("--redb-logs-table {name}\n")), "{err}");
        }
        // `--redb-logs-table` makes raftlog read the table as a log.
        let (code, out, err) = run(&["inspect", text(&path), "--redb-logs-table", name]);
        assert!(code == 0 || code == 3, "{name}: {out}{err}");
    }
    // The suggested flags can be pasted into a shell.
    let [(_, rows), ..] = foreign_tables();
    let path = dir.path().join("spaces.redb");
    write_redb(&path, &[("user sessions", rows)], &[]);
    let (_, _, err) = run(&["inspect", text(&path)]);
    assert!(err.contains("--redb-logs-table 'user sessions'\n"), "{err}");
}

#[test]
fn postcard_entries_need_a_vote_or_a_raft_specific_table_name_to_be_found() {
    let dir = tempfile::tempdir().expect("directory");
    let log: Rows = (1..=20)
        .map(|index| match index {
            1 => (index, vec![3, 1, 1, 0]),
            _ => (index, [&[3, 1], &*varint_of(index), &[1], b"set"].concat()),
        })
        .collect();
    let state = |vote: &[u8]| -> TextRows { vec![("vote", vote.to_vec())] };
    // The log table's name, the vote (stored in a second table), and whether raftlog finds a log.
    for (table, vote, is_found) in [
        ("whatever", Some(&[3, 1, 1][..]), true),
        ("whatever", Some(&[9, 1, 1]), true),
        // The vote's term is lower than the last term in the log.
        ("whatever", Some(&[2, 1, 1]), false),
        // The vote and the log use different encodings.
        ("whatever", Some(b"{\"term\":3}"), false),
        ("whatever", None, false),
        ("raft_entries_v2", None, true),
        ("audit_log", None, false),
    ] {
        let path = dir.path().join("x.redb");
        let votes: Vec<(&str, TextRows)> = vote.iter().map(|vote| ("state", state(vote))).collect();
        write_redb(&path, &[(table, log.clone())], &votes);
        let (code, _, err) = run(&["inspect", text(&path)]);
        assert_eq!(code == 0, is_found, "{table} {vote:?}: {err}");
        std::fs::remove_file(path).expect("remove");
    }
    // The table name gives only a guess if the log lacks the blank entry that each new leader writes.
    let path = dir.path().join("commands-only.redb");
    write_redb(&path, &[("raft_entries_v2", log[1..].to_vec())], &[]);
    assert_eq!(run(&["inspect", text(&path)]).0, 3);
}

/// The log tables, each group's name and entry count, and the name pattern of the vote tables.
type Case = (&'static [&'static str], &'static [(&'static str, u64)], &'static str);

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn tables_whose_names_differ_in_one_part_are_groups() {
    let dir = tempfile::tempdir().expect("directory");
    let cases: [Case; 4] = [
        (&["log-eu", "log-us"], &[("eu", 11), ("us", 12)], "vote-{}"),
        (&["a.log", "b.log"], &[("a", 11), ("b", 12)], "{}.vote"),
        (&["raft/a", "raft/b"], &[("a", 11), ("b", 12)], "votes/{}"),
        (&["log-1", "log-22", "log-3"], &[("1", 11), ("22", 12), ("3", 13)], "vote-{}"),
    ];
    for (number, (tables, expected, vote_pattern)) in cases.into_iter().enumerate() {
        let path = dir.path().join(format!("{number}.redb"));
        let logs: Vec<(&str, Rows)> =
            tables.iter().zip(11..).map(|(name, last)| (*name, openraft_json(last))).collect();
        let names: Vec<String> =
            expected.iter().map(|(group, _)| vote_pattern.replace("{}", group)).collect();
        let votes: Vec<(&str, TextRows)> = names
            .iter()
            .zip(5..)
            .map(|(name, term)| (name.as_str(), vec![("vote", openraft_vote(term, 2))]))
            .collect();
        write_redb(&path, &logs, &votes);
        let expected: Vec<(String, u64)> =
            expected.iter().map(|(name, last)| ((*name).to_owned(), *last)).collect();
        assert_eq!(groups(&path), expected, "{tables:?}");
        let shown = result(&["inspect", "--state", text(&path)]);
        assert_eq!(shown["groups"][1]["hard_state"]["term"], 6, "{tables:?}: {shown}");
        // The groups stay the same after a conversion to FastLog and back.
        let (fastlog, back) = (path.with_extension("fastlog"), path.with_extension("back"));
        for (from, into, to) in [(&path, &fastlog, "fastlog"), (&fastlog, &back, "redb")] {
            let (code, out, err) = run(&["migrate", text(from), text(into), "--to", to]);
            assert_eq!(code, 0, "{tables:?}: {out}{err}");
        }
        assert_eq!(groups(&back), expected);
        assert_eq!(run(&["diff", text(&path), text(&back)]).0, 0);
    }
}

#[test]
fn a_log_must_be_chosen_with_a_flag_if_the_table_names_share_no_pattern() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("two.redb");
    write_redb(&path, &[("europe", openraft_json(9)), ("us", openraft_json(8))], &[]);
    let (code, _, err) = run(&["inspect", text(&path)]);
    assert_eq!(code, 12, "{err}");
    assert!(err.contains("--redb-group-pattern"), "{err}");
    assert!(err.contains("--redb-logs-table"), "{err}");
}

#[test]
fn a_table_is_not_a_group_just_because_its_name_fits_the_pattern() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("strange.redb");
    let users: Rows = (1..9).map(|id| (id * 3, b"anna".to_vec())).collect();
    let logs = [("log-eu", openraft_json(9)), ("log-us", openraft_json(8)), ("log-users", users)];
    write_redb(&path, &logs, &[("log-meta", vec![("name", b"x".to_vec())])]);
    let found = groups(&path);
    assert_eq!(found, [("eu".to_owned(), 9), ("us".to_owned(), 8)]);
    let into = dir.path().join("x.fastlog");
    let (code, _, err) = run(&["migrate", text(&path), text(&into), "--to", "fastlog"]);
    assert_eq!(code, 12);
    let is_loss = |line: &str| line.split_whitespace().take(2).eq(["other-tables", "2"]);
    assert!(err.lines().any(is_loss), "{err}");
}

#[test]
fn a_damaged_row_of_a_short_log_is_reported_as_damage() {
    let dir = tempfile::tempdir().expect("directory");
    for last in 1..=support::quick_or_ci(3, 9) {
        for damaged in 1..=last {
            let mut rows = openraft_json(last);
            let at = usize::try_from(damaged - 1).expect("small");
            rows[at].1.truncate(20);
            let path = dir.path().join("short.redb");
            // The program tatara names its tables `raft_log` and `raft_meta`. raftlog knows these
            // names, so it finds such a log even if its only row does not decode. That row may
            // be in another encoding, so it is no damage. With other table names, the log needs
            // one sound entry.
            for (table, meta, if_alone) in [("raft_log", "raft_meta", 3), ("mine", "other", 10)] {
                write_redb(
                    &path,
                    &[(table, rows.clone())],
                    &[(meta, vec![("vote", openraft_vote(3, 1))])],
                );
                let (code, out, err) = run(&["verify", text(&path)]);
                if last > 1 {
                    assert_eq!(code, 1, "{table}, {damaged} of {last}: {out}{err}");
                    assert!(out.contains(UNDECODABLE), "{out}");
                } else {
                    assert_eq!(code, if_alone, "{table}, {damaged} of {last}: {out}{err}");
                }
                std::fs::remove_file(&path).expect("remove");
            }
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_with_few_entries_is_found_by_a_matching_vote() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("young.redb");
    let vote = |bytes: &[u8]| -> [(&'static str, TextRows); 1] {
        [("state", vec![("vote", bytes.to_vec())])]
    };
    for last in 1..=3 {
        for (votes, is_found) in [
            (vote(&[3, 1, 1]), true),
            (vote(&[2, 1, 1]), false),
            (vote(&[9]), false),
            ([("state", vec![("theme", vec![3, 1, 1])])], false),
        ] {
            write_redb(&path, &[("mine", openraft_postcard(last))], &votes);
            let (code, out, err) = run(&["inspect", text(&path)]);
            assert_eq!(code == 0, is_found, "{last} {votes:?}: {out}{err}");
            assert!(code != 10 || err.contains("--redb-logs-table mine"), "{err}");
            std::fs::remove_file(&path).expect("remove");
        }
    }
    // With a matching vote, one of the two entries may be damaged.
    let mut rows = openraft_postcard(2);
    rows[0].1.truncate(1);
    write_redb(&path, &[("mine", rows)], &vote(&[3, 1, 1]));
    let (code, out, err) = run(&["verify", text(&path)]);
    assert_eq!(code, 1, "{out}{err}");
}

#[test]
fn one_wrong_term_in_many_entries_is_reported() {
    let dir = tempfile::tempdir().expect("directory");
    // The wrong term, the zero-based position of its entry, and the entry count.
    for (term, at, last) in [(90, 40, 80), (2, 40, 80), (90, 79, 80), (90, 0, 80), (90, 29, 30)] {
        let mut rows = openraft_postcard(last);
        rows[at].1[0] = term;
        let path = dir.path().join(format!("{term}-{at}.redb"));
        let votes: TextRows = vec![("vote", vec![3, 1, 1])];
        write_redb(&path, &[("mine", rows)], &[("state", votes)]);
        let (code, out, err) = run(&["verify", text(&path)]);
        assert!(code == 1 || code == 3, "{term} at {at}: {code} {out}{err}");
        // Finding codes for Raft invariant violations start with R10.
        assert!(out.contains("R10"), "{out}");
    }
}

#[test]
fn table_names_of_a_known_project_are_not_enough_without_a_vote() {
    let dir = tempfile::tempdir().expect("directory");
    let rows = || -> Rows { foreign_tables()[1].1.clone() };
    let records: [(&str, TextRows, bool); 3] = [
        ("foreign", vec![("version", vec![1])], false),
        // An empty state table does not prove that there is a log.
        ("empty", vec![], false),
        ("voted", vec![("vote", vec![3, 1, 1])], true),
    ];
    for (name, meta, is_found) in records {
        let path = dir.path().join(format!("{name}.redb"));
        write_redb(&path, &[("log_entries", rows())], &[("meta", meta)]);
        let (code, out, err) = run(&["inspect", text(&path)]);
        assert_eq!(code == 0, is_found, "{name}: {out}{err}");
        assert!(is_found || err.contains("--redb-logs-table log_entries"), "{err}");
    }
}

#[test]
fn files_without_a_log_are_refused() {
    for name in ["not-raft", "schema-multimap"] {
        let path = support::redb("redb-schema", name);
        let (code, out, err) = run(&["inspect", text(&path)]);
        assert_eq!((code, out.as_str()), (10, ""), "{name}: {err}");
    }
}
