//! A question is one line, `--strict` refuses it, and its flag settles it.

use std::sync::Arc;

use raftlog::event::Unobserved;
use raftlog::in_place::Conversion;
use raftlog::store::Format;
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};

use super::*;

const STRICT: &str = "migrate n --in-place --strict";
const NO_MARK: &str = "--redb-key purged=none";
const NULL: &str = "--redb-key no-vote=null";
/// The ordinary logs that have questions, and the true answer to each.
const ASKING: [(&str, &[&str]); 5] = [
    ("k1", &[NO_MARK]),
    ("k3", &[NULL, NO_MARK]),
    ("k5", &[NULL]),
    ("k7", &["--redb-key no-vote=absent"]),
    ("k8", &[NO_MARK]),
];

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_plain_conversion_prints_each_question_as_one_line_after_its_verdict() {
    for (name, answers) in ASKING {
        let case = ordinary(name);
        let printed = case.out(CONVERT);
        let lines = Vec::from_iter(printed.lines());
        assert!(lines[0].starts_with("done"), "{printed}");
        let questions = Vec::from_iter(lines.iter().filter(|line| line.contains("--redb-key")));
        assert_eq!(questions.len(), answers.len(), "{printed}");
        for (question, answer) in questions.iter().zip(answers) {
            assert!(question.contains(answer) && question.len() <= 100, "{question}");
        }
        assert_eq!(printed.matches("--own-records").count(), 1, "{printed}");
        assert!(!is_ready(&case, 0), "{name}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn strict_converts_an_ordinary_log_only_with_the_answers_that_make_its_rollback_work() {
    for (name, answers) in ASKING {
        let case = ordinary(name);
        for flag in ["--dry-run", "--quiet"] {
            let refusal = assert_refused(&case, &format!("{STRICT} {flag}"));
            assert!(answers.iter().all(|answer| refusal.contains(answer)), "{refusal}");
        }
        case.out(&format!("{STRICT} {}", answers.join(" ")));
        assert!(is_promised(&case) && is_ready(&case, 0), "{name}");
        enter_term(&case, 5, None);
        compact(&case, 150, 4);
        case.out("rollback n");
        let group = case.report(0, "inspect n")["result"]["groups"][0].take();
        assert_eq!(group["first_index"], 151, "{name}");
        assert_eq!(group["hard_state"]["term"], 5, "{name}");
    }
}

#[test]
fn strict_converts_a_log_without_questions() {
    let case = ordinary("k2");
    case.out(STRICT);
    assert!(is_promised(&case) && is_ready(&case, 0));
}

#[test]
fn the_declaration_of_an_export_settles_the_questions() {
    let case = ordinary("k3");
    let refusal = case.report(REFUSED, STRICT);
    let steps = refusal["next"].as_array().unwrap();
    let step = steps.iter().find_map(|step| step["command"].as_str()).unwrap();
    assert!(step.ends_with("--rollback-by-export"), "{refusal}");
    case.run(0, step);
    let report = case.report(0, "inspect n");
    assert_eq!(report["result"]["rollback"]["route"], "export-to");
    assert!(answers_in(&report).is_empty() && is_ready(&case, 0));
    // The declaration takes nothing away.
    case.out("rollback n");
}

#[test]
fn a_node_that_an_earlier_release_has_converted_takes_its_answers_later() {
    for answer in ["--redb-key no-vote=absent", "--rollback-by-export"] {
        let case = of_earlier_release("vote-alone");
        assert!(!is_ready(&case, 0));
        assert_refused(&case, STRICT);
        case.out(CONVERT);
        case.out(&format!("{STRICT} {answer}"));
        assert!(is_ready(&case, 0));
    }
}

#[test]
fn a_fastlog_beside_its_redb_file_is_asked_too() {
    let case = ordinary("k5");
    case.out(&format!("migrate {REDB} {FASTLOG}"));
    enter_term_beside_redb(&case);
    assert_refused(&case, STRICT);
    case.says(&format!("{CONVERT} --dry-run"), 0, &[NULL]);
    case.out(&format!("{STRICT} {NULL}"));
    assert!(is_promised(&case));
    case.out("rollback n");
}

fn enter_term_beside_redb(case: &Case) {
    let (log, group) = own_store::open_copy(&case.path(FASTLOG)).unwrap();
    own_store::vote(&log, group, Term(5), None).unwrap();
    log.close().unwrap();
}

#[test]
fn the_library_records_the_declaration_of_an_export() {
    let case = ordinary("k3");
    let mut conversion = Conversion::to(Format::FastLog);
    conversion.request.rolls_back_by_export = true;
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    conversion.run(&fs, &OsClock, &case.path("n"), &mut Unobserved).unwrap();
    assert!(is_ready(&case, 0));
}

#[test]
fn the_printed_layout_has_the_lines_that_answer_its_questions() {
    let case = ordinary("k3");
    let printed = layout_of(&case, 0);
    assert_eq!(printed.matches("# OPEN QUESTION").count(), 2, "{printed}");
    let offered = |start: &str| {
        let mut choices = printed.lines().filter_map(|line| line.strip_prefix("#   "));
        choices.find(|line| line.starts_with(start)).unwrap()
    };
    let answered = printed
        .replace("\nvote = \"json vote\"\n", &format!("\n{}\n", offered("vote =")))
        .replace("\n[file]\n", &format!("\n[file]\n{}\n", offered("no_purge_mark")));
    fs::write(case.path("layout"), answered).unwrap();
    case.out(&format!("{STRICT} --redb-layout layout"));
    assert!(is_promised(&case));
}

#[test]
fn the_questions_follow_a_layout_with_guesses_and_that_of_a_converted_node() {
    ordinary("k4").says("inspect n --layout", 3, &["# OPEN QUESTION", "#   no_purge_mark = true"]);

    let case = ordinary("k3");
    case.out(&format!("{CONVERT} {NO_MARK}"));
    let printed = layout_of(&case, 0);
    assert_eq!(printed.matches("# OPEN QUESTION").count(), 1, "{printed}");
    assert!(printed.contains("\nno_purge_mark = true\n"), "{printed}");
}
