//! A forecast runs the checks of the rollback that its planner does not know.

use super::*;

/// The records of a log that raises no question.
fn records() -> TextRows {
    let mut records = term_and_mark();
    records.extend([("voted_for", numbers(&[2])), ("vote_term", numbers(&[TERM]))]);
    records
}

fn with_state_machine() -> Case {
    let mut records = records();
    records.push(("last_applied", numbers(&[18])));
    with_tables(rows_from(6), &[("conf", records), ("kv", vec![("a", b"1".to_vec())])])
}

#[test]
fn the_forecast_checks_the_first_and_the_last_entry_and_no_other() {
    for (bad, is_noticed) in [(21, true), (22, false), (23, true)] {
        let case = with_tables(rows_from(6), &[("conf", records())]);
        case.out(CONVERT);
        for index in 21..=23 {
            let term_in_row = if index == bad { 2 } else { TERM };
            append(&case, index, TERM, &row(index, term_in_row));
        }
        compact(&case, LAST, TERM);
        assert_eq!(is_promised(&case), !is_noticed, "{bad}");
        assert_refused(&case, "rollback n");
    }
}

#[test]
fn the_forecast_misses_the_file_of_the_state_machine() {
    let case = with_state_machine();
    case.out(&format!("{CONVERT} --strict --other-tables-to n/state.redb"));
    assert!(is_promised(&case) && is_ready(&case, 0));

    case.run(0, "mv n/state.redb .");
    assert_eq!(case.json("inspect n")["result"]["rollback"]["route"], "refused");
    assert!(!is_ready(&case, 3));
    assert_refused(&case, "rollback n --dry-run");

    case.run(0, "mv state.redb n");
    assert!(is_promised(&case));
    case.out("rollback n");
}

#[test]
fn the_forecast_needs_no_lock_on_the_state_machine() {
    let case = with_state_machine();
    case.out(&format!("{CONVERT} --other-tables-to n/state.redb"));
    let _running = redb::Database::open(case.path("n/state.redb")).unwrap();
    assert!(is_promised(&case));
}

#[test]
fn a_conversion_foresees_the_refusal_for_a_state_machine_that_it_leaves_behind() {
    let case = with_state_machine();
    let convert = format!("{CONVERT} --allow-loss other-tables");
    assert!(assert_refused(&case, &format!("{convert} --strict")).contains("--other-tables-to"));
    assert_eq!(case.report(0, &convert)["result"]["rollback"]["route"], "refused");
    assert_refused(&case, "rollback n");
}
