//! What a rollback writes for a vote that has a row of its own, in a term without a vote.

use super::*;

const VOTE: &[u8] = b"voted_for";

fn voted(vote: &[u8]) -> Case {
    node(vec![("voted_for", vote.to_vec())])
}

fn stored_vote(case: &Case) -> Option<Vec<u8>> {
    rows_in(case, "conf").remove(VOTE)
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn each_form_of_no_vote_is_asked_for_and_written() {
    let largest = u64::MAX.to_string();
    let styles = [
        (numbers(&[2]), "0", Some(numbers(&[0]))),
        (numbers(&[2]), largest.as_str(), Some(numbers(&[u64::MAX]))),
        (numbers(&[2]), "absent", None),
        (b"node-2".to_vec(), "empty", Some(Vec::new())),
        (b"\"node-2\"".to_vec(), "null", Some(b"null".to_vec())),
    ];
    for (vote, answer, expected) in styles {
        let case = voted(&vote);
        assert_eq!(answers_in(&case.report(0, CONVERT)).len(), 1, "{answer}");
        enter_term(&case, 7, None);
        assert!(assert_refused(&case, "rollback n").contains("--redb-key no-vote="));
        assert_refused(&case, "rollback n --dry-run");
        case.says("migrate n back.redb --to redb", REFUSED, &["--redb-key no-vote="]);

        case.out(&format!("rollback n --redb-key no-vote={answer}"));
        assert_eq!(stored_vote(&case), expected, "{answer}");
        let hard = case.report(0, "inspect n")["result"]["groups"][0]["hard_state"].take();
        assert!(hard["term"] == 7 && hard["vote"].is_null(), "{answer}: {hard}");
    }
}

#[test]
fn the_question_stops_a_rollback_only_while_the_node_has_no_vote() {
    let case = of_earlier_release("vote-alone");
    enter_term(&case, 7, None);
    assert_refused(&case, "rollback n");
    enter_term(&case, 8, Some(Candidate::Id(3)));
    case.out("rollback n");
}

#[test]
fn a_vote_with_a_term_of_its_own_raises_no_question() {
    let case = node(vec![("voted_for", numbers(&[2])), ("vote_term", numbers(&[TERM]))]);
    case.out(&format!("{CONVERT} --strict"));
    enter_term(&case, 7, None);
    case.out("rollback n");
    assert_eq!(stored_vote(&case), Some(numbers(&[2])));
}

#[test]
fn a_file_that_shows_no_vote_raises_no_question() {
    let layout = layout_of(&voted(&numbers(&[2])), 0);
    let largest = numbers(&[u64::MAX]);
    let without_row = node(Vec::new());
    fs::write(without_row.path("layout"), layout).unwrap();
    let cases = [(voted(&largest), "", Some(largest)), (without_row, "--redb-layout layout", None)];
    for (case, flags, expected) in cases {
        case.out(&format!("{CONVERT} --strict {flags}"));
        enter_term(&case, 6, Some(Candidate::Id(3)));
        enter_term(&case, 7, None);
        case.out("rollback n");
        assert_eq!(stored_vote(&case), expected);
    }
}

#[test]
fn a_joined_node_is_asked_unless_its_layout_has_the_answer() {
    let peer = voted(&numbers(&[2]));
    let unanswered = layout_of(&peer, 0);
    peer.out(&format!("{CONVERT} --redb-key no-vote=0"));
    for (layout, is_answered) in [(unanswered, false), (layout_of(&peer, 0), true)] {
        let case = Case::empty();
        run_with(&case, Some(&layout), |batch, group| {
            batch.term_and_vote(group, Term(1), None).unwrap();
            batch.append(group, &[Entry::command(LogIndex(1), Term(1), &row(1, 1))]).unwrap();
        });
        assert_eq!(is_promised(&case), is_answered);
        if !is_answered {
            assert_refused(&case, "rollback n");
            case.out(&format!("{CONVERT} --redb-key no-vote=0"));
        }
        case.out("rollback n");
        assert_eq!(stored_vote(&case), Some(numbers(&[0])));
    }
}

#[test]
fn an_answer_that_cannot_be_true_is_refused() {
    let case = voted(&numbers(&[2]));
    for answer in ["2", "null", "empty"] {
        assert_refused(&case, &format!("{CONVERT} --redb-key no-vote={answer}"));
    }
    case.raftlog(2, &format!("{CONVERT} --redb-key no-vote=nobody"));
    // The row would take the term with it.
    assert_refused(&ordinary("k3"), &format!("{CONVERT} --redb-key no-vote=absent"));
}
