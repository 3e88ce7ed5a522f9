//! A record without names has a version, and then the term.

use super::*;

fn hard_state(version: u64, term: u64, vote: &str) -> Vec<u8> {
    bincode::serialize(&(version, term, Some(vote))).unwrap()
}

/// A log of 40 entries in this `term`, with this record of the vote.
fn with_record(term: u64, record: Vec<u8>) -> Case {
    let rows = Vec::from_iter((1..=40).map(|index| (index, row(index, term))));
    with_tables(rows, &[("meta", vec![("hard_state", record)])])
}

/// Moves the term in the printed layout to the second number.
fn correct_layout(case: &Case) {
    let printed = case.says("inspect n --layout", 3, &["[guessed]", "\".current_term = "]);
    assert!(printed.contains("\ncurrent_term = \"u64le\"\n"), "{printed}");
    let mut layout = String::new();
    for line in layout_of(case, 3).lines() {
        if line.starts_with("current_term =") {
            layout += "current_term = \"u64le, u64le\"\n";
        } else if !line.starts_with("commit =") {
            layout += &format!("{line}\n");
        }
    }
    fs::write(case.path("layout"), layout).unwrap();
}

fn vote_in_term_7(case: &Case) {
    enter_term(case, 7, Some(Candidate::Bytes(b"n3".to_vec().into())));
    append(case, 41, 7, &row(41, 7));
}

fn assert_in_term_7(case: &Case) {
    assert_eq!(rows_in(case, "meta")[&b"hard_state"[..]], hard_state(1, 7, "n3"));
}

#[test]
fn a_version_that_could_be_the_term_makes_the_term_a_guess() {
    let case = with_record(1, hard_state(1, 1, "n2"));
    assert_refused(&case, CONVERT);
    correct_layout(&case);
    case.out(&format!("{CONVERT} --redb-layout layout"));
    vote_in_term_7(&case);
    case.out("rollback n");
    assert_in_term_7(&case);
}

#[test]
fn the_second_number_may_be_anywhere_and_in_any_encoding() {
    let records = [
        hard_state(5, 1, "n2"),
        hard_state(1, 9, "n2"),
        bincode::serialize(&(1_u64, Some("n2"), 1_u64)).unwrap(),
        rmp_serde::to_vec(&(1, 1, "n2")).unwrap(),
        br#"[2,1,"n2"]"#.to_vec(),
    ];
    for record in records {
        assert_refused(&with_record(1, record), CONVERT);
    }
}

#[test]
fn a_number_that_the_log_rules_out_or_explains_is_no_rival() {
    // A version below the term of the entries, and the commit index.
    for third in [1_u64, 38] {
        let record = bincode::serialize(&(TERM, Some("n2"), third)).unwrap();
        let case = with_record(TERM, record);
        case.out(CONVERT);
        assert_eq!(case.report(0, "inspect n")["result"]["groups"][0]["hard_state"]["term"], TERM);
    }
}

#[test]
fn the_choice_of_an_earlier_release_is_a_question() {
    let unchanged = of_earlier_release("version-first");
    unchanged.out("rollback n");
    assert_eq!(rows_in(&unchanged, "meta")[&b"hard_state"[..]], hard_state(1, 1, "n2"));

    let case = of_earlier_release("version-first");
    assert!(!is_ready(&case, 0));
    vote_in_term_7(&case);
    assert_refused(&case, "rollback n");
    correct_layout(&case);
    case.out("rollback n --redb-layout layout");
    assert_in_term_7(&case);
}
