//! Flags as people type them, payloads as they come, and machines with little memory.

use crate::support::case::Case;
use crate::support::names_in;

#[test]
fn what_raftlog_and_other_programs_print_selects_the_same_entries() {
    let shell = Case::with_two_servers();
    let count = |zone: &str, flags: &str| {
        let script = format!("TZ={zone} raftlog inspect -q d --entries --output jsonl {flags}");
        shell.run(0, &script).matches(r#""type":"entry""#).count()
    };
    let exact = "'2026-11-21 08:34:03.807Z'";
    assert_eq!(count("UTC", &format!("--index 5 --since {exact} --until {exact}")), 1);
    let second = count("UTC", "--since @1795250043 --until @1795250043");
    assert!(second > 0);
    for time in ["Sat 2026-11-21 09:34:03 +0100", "Sat Nov 21 16:34:03 CST 2026"] {
        assert_eq!(count("CST-8", &format!("--since '{time}' --until '{time}'")), second, "{time}");
    }
    assert_eq!(count("UTC", "--since 2026"), count("UTC", "--since 2026-01-01"));
    assert_eq!(count("UTC", "--index '1 … 9' --lock-timeout 1m30s"), 9);
    shell.prints(
        2,
        "TZ=UTC raftlog inspect d --entries --since 'Nov 21 16:34:03 CST 2026'",
        "offset",
    );
}

#[test]
fn a_cell_of_csv_is_never_a_formula_or_an_escape() {
    let shell = Case::with_two_servers();
    shell.write_log(&[b"=cmd|' /C calc'!A0", b"\x1b[2J", b" @SUM(1)", "\u{9b}2J".as_bytes()]);
    shell.run(0, "raftlog migrate --to fastlog --group-of=-name=f.db g || [ $? = 3 ]");
    for payload in ["readable", "utf8"] {
        let csv = shell.run(
            0,
            &format!(
                "raftlog inspect -q g --entries --payload {payload} --output csv || [ $? = 3 ]"
            ),
        );
        assert!(!csv.contains(['\x1b', '\u{9b}']) && csv.contains("'=cmd"), "{csv}");
        let mut cells = csv.lines().flat_map(|line| line.split(','));
        assert!(!cells.any(|cell| cell.trim_start().starts_with(['=', '@', '-'])), "{csv}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn too_little_memory_is_an_error_that_leaves_nothing() {
    let shell = Case::with_two_servers();
    shell.write_log(&[&vec![b'x'; 100 << 20]]);
    let script = "ulimit -c 0 -v 250000; MALLOC_ARENA_MAX=1 raftlog migrate f.db m.db --to boltdb";
    shell.prints(14, script, "too little memory");
    assert_eq!(names_in(&shell.dir), ["d", "f.db", "n"]);
}

#[test]
fn the_words_of_other_tools_lead_to_the_right_command() {
    let shell = Case::with_two_servers();
    for (typed, wanted) in [
        ("cat d", "raftlog dump d"),
        ("hardstate d", "raftlog dump d --state"),
        ("check -o json d", "raftlog verify d --output json"),
        ("version", "raftlog --version"),
    ] {
        shell.prints(2, &format!("raftlog {typed}"), wanted);
    }
}
