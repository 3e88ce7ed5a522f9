//! `verify --before-start` follows the answer to "will it start?".

use crate::support::case::Case;

#[test]
fn the_answer_no_fails_the_check_even_without_an_error() {
    let case = Case::of("nomad-key-missing");
    case.says("verify wrapped --before-start", 0, &[]);
    case.remove("wrapped/server/node-id");
    assert_eq!(case.start("wrapped")["answer"], "no");
    case.says("verify wrapped --before-start", 1, &[]);
}
