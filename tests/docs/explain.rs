//! Checks the texts of `raftlog explain`, and that it recommends the commands that `verify` prints.

use crate::docs::examples::run;
use crate::docs::readme::page;
use crate::support::archives;
use crate::support::case::Case;

/// The exit code and the output of `raftlog explain ARGUMENTS`.
fn explain(arguments: &str) -> (i32, String) {
    let temp = tempfile::tempdir().expect("directory");
    run(&format!("raftlog explain {arguments}"), temp.path())
}

/// The explanation of `word`, without its line breaks and indents.
fn explanation(word: &str) -> String {
    let (code, text) = explain(word);
    assert_eq!(code, 0, "{word}: {text}");
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn explain_recommends_the_repair_from_a_backup_that_verify_prints() {
    let temp = tempfile::tempdir().expect("directory");
    archives::unpack("dkron-damage", temp.path());
    let (code, report) = run("mv leaf-zero DIR && raftlog verify DIR", temp.path());
    assert_eq!(code, 1, "{report}");
    let mut commands = report.lines().map(str::trim).filter(|line| line.starts_with("raftlog "));
    let command = commands.find(|line| line.contains("--base")).expect("a command with a base");

    for rule in ["R101", "R107", "R109", "R118", "R120", "R122"] {
        let text = explanation(rule);
        assert!(text.contains(&format!("`{command}`")), "{command}\n{text}");
    }
}

#[test]
fn the_codes_of_an_unconfirmed_layout_name_the_command_that_prints_the_layout() {
    for rule in ["R113", "R122"] {
        let text = explanation(rule);
        assert!(text.contains("`raftlog inspect NODE --layout`"), "{text}");
    }
}

#[test]
fn each_case_of_r128_has_a_cause_and_a_remedy() {
    let text = explanation("R128");
    let (causes, remedies) = text.split_once(" remedy ").expect("a remedy");
    for case in [
        "- Start order:",
        "- Restore:",
        "- Damaged voter:",
        "- No checksum:",
        "- No lock:",
        "- Missing file:",
        "- Skipped check:",
    ] {
        assert_eq!(causes.matches(case).count(), 1, "{case} {text}");
        assert_eq!(remedies.matches(case).count(), 1, "{case} {text}");
    }
}

#[test]
fn each_concept_is_explained_under_all_its_names() {
    for (words, start) in [
        ("durability Durability", "durability The durability level decides"),
        ("high HIGH level1", "level 1 (high) FastLog syncs its file on every flush"),
        ("mid level-0 level0", "level 0 (mid) FastLog syncs its file about once a second"),
        ("low level--1", "level -1 (low) FastLog syncs its file only when"),
        ("strategy", "strategy The strategy decides"),
        ("disk-first DiskFirst diskfirst", "disk-first FastLog writes an entry"),
        ("mem-first MemFirst MEM-FIRST", "mem-first FastLog acknowledges an entry"),
        ("fastlog FastLog", "fastlog FastLog is"),
        ("HardState hardstate hard-state", "HardState The HardState is"),
    ] {
        for word in words.split(' ') {
            let text = explanation(word);
            assert!(text.starts_with(start), "{word}: {text}");
        }
    }
}

#[test]
fn a_negative_level_is_not_taken_for_a_flag() {
    assert_eq!(explanation("-1"), explanation("low"));
}

#[test]
fn a_word_with_two_meanings_prints_both_texts() {
    for (word, first, second) in
        [("0", "ok", "mid"), ("1", "findings", "high"), ("level-1", "high", "low")]
    {
        assert_eq!(explanation(word), format!("{} {}", explanation(first), explanation(second)));
    }
}

#[test]
fn the_list_of_topics_has_the_concepts_and_fits_80_columns() {
    let (code, list) = explain("");
    assert_eq!(code, 0, "{list}");
    for line in list.lines() {
        assert!(line.chars().count() <= 80, "{line}");
    }
    let concepts = "durability high mid low strategy disk-first mem-first fastlog HardState";
    assert!(list.contains(concepts) && list.contains("cancelled (143)"), "{list}");
}

#[test]
fn an_unknown_word_gets_the_closest_topics_instead_of_the_whole_list() {
    let hint = "hint: to list all topics, run:\n      raftlog explain\n";
    let error = "error: there is no explanation for \"lockd\"\n  closest topics: locked\n";
    assert_eq!(explain("lockd"), (10, format!("{error}{hint}")));
    let error = "error: there is no explanation for \"xyzzy\"\n";
    assert_eq!(explain("xyzzy"), (10, format!("{error}{hint}")));
}

/// The names of the concepts in the list of topics.
fn concepts() -> Vec<String> {
    let (_, list) = explain("");
    let (_, concepts) = list.split_once("\nconcepts ").expect("concepts");
    concepts.lines().skip(1).flat_map(str::split_whitespace).map(str::to_owned).collect()
}

#[test]
fn the_main_topics_say_what_to_do_without_the_manual() {
    for (topic, facts) in [
        ("placeholder", &["DB corrupted", "Leave the placeholder in place"][..]),
        ("layout", &["--layout > raft.layout", "--redb-layout raft.layout", "[[record]]"]),
        ("layout-syntax", &["none 0", "purged_term", "u64le"]),
        ("rollback", &["--to redb --in-place", "raftlog revert DIR", "export_to"]),
        ("rollback-refused", &["--redb-key purged=KEY", "--other-tables-from"]),
        ("term", &["election period"]),
        ("durability", &["level 0 (mid)", "vote twice", "--durability 1"]),
    ] {
        let text = explanation(topic);
        for fact in facts {
            assert!(text.contains(fact), "{topic} lacks {fact}: {text}");
        }
    }
}

#[test]
fn the_commands_for_a_rollback_and_for_a_safe_level_run() {
    let case = Case::empty();
    let log = crate::support::fixtures().join("rust-app/raft.redb");
    case.run(0, &format!("mkdir DIR && cp '{}' DIR", log.display()));
    case.out("migrate DIR --in-place --durability -1");
    for (topic, start, count) in [("durability", "migrate DIR", 1), ("rollback", "rollback", 2)] {
        let (_, text) = explain(topic);
        let lines = text.lines().filter_map(|line| line.strip_prefix("        raftlog "));
        let commands = Vec::from_iter(lines.filter(|line| line.starts_with(start)));
        assert_eq!(commands.len(), count, "{text}");
        for command in commands {
            case.out(command);
        }
    }
    case.out(&format!("diff DIR/raft.redb {}", log.display()));
}

#[test]
fn a_term_is_found_as_a_message_spells_it() {
    for (words, title) in [
        ("purge mark", "purge mark"),
        ("'Purge Marks'", "purge mark"),
        ("compacted", "purge mark"),
        ("hard state", "HardState"),
        ("state machines", "state machine"),
        ("other tables", "other tables"),
        ("retired files", "old files"),
        ("groups", "group"),
        ("entries", "entry"),
        ("voters", "members"),
        ("ConfState", "members"),
        ("layout file", "layout"),
        ("placeholders", "placeholder"),
        ("roll back", "rollback"),
        ("export_to", "adapter"),
        ("docs/redb.md", "redb"),
        ("level -1", "level -1 (low)"),
    ] {
        let (code, text) = explain(words);
        assert_eq!((code, text.lines().next()), (0, Some(title)), "{words}: {text}");
    }
}

#[test]
fn a_loss_follows_the_term_that_it_is_named_after() {
    let text = explanation("other-tables");
    assert!(text.starts_with("other tables Other tables are"), "{text}");
    assert!(text.contains("other-tables data that migrate may lose"), "{text}");
}

#[test]
fn several_topics_are_explained_one_after_the_other() {
    assert_eq!(
        explanation("R114 R117"),
        format!("{} {}", explanation("R114"), explanation("R117"))
    );
    assert_eq!(explain("R114 xyzzy").0, 10);
}

#[test]
fn every_term_of_the_glossary_is_a_topic() {
    let contents = page("docs/README.md");
    let (_, glossary) =
        contents.split_once("\n| term | meaning |\n|---|---|\n").expect("a glossary");
    let terms = Vec::from_iter(glossary.lines().filter_map(|row| row.split('|').nth(1)));
    assert!(terms.len() > 10, "{glossary}");
    for term in terms {
        explanation(term);
    }
}

/// This also fails if a heading of the manual is renamed, but not in `explain/catalogue.rs`.
#[test]
fn every_concept_is_plain_text_without_an_empty_section_or_a_dead_reference() {
    let concepts = concepts();
    assert!(concepts.len() > 40, "{concepts:?}");
    for concept in &concepts {
        let (code, text) = explain(concept);
        assert_eq!(code, 0, "{text}");
        for mark in ["](", "**", "```", "|---", "<!--", "\n#", "\n\n\n"] {
            assert!(!text.contains(mark), "{concept} has {mark:?}: {text}");
        }
        let lines = Vec::from_iter(text.lines().filter(|line| !line.is_empty()));
        for (position, line) in lines.iter().enumerate() {
            let is_heading = !line.starts_with(' ');
            let has_text = lines.get(position + 1).is_some_and(|next| next.starts_with(' '));
            assert!(!is_heading || has_text, "{concept}: nothing follows {line:?}");
            if let Some(related) = line.strip_prefix("        raftlog explain ") {
                let is_known =
                    concepts.iter().any(|name| name == related) || explain(related).0 == 0;
                assert!(is_known, "{concept} refers to {related}");
            }
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn verify_offers_to_explain_only_the_codes_that_it_has_printed() {
    let case = Case::at("etcd/etcd34-kill9-torn");
    case.out("backup etcd34-kill9-torn torn.tar.zst");
    let offered = |arguments: &str| {
        let (out, err) = case.raftlog(3, arguments);
        let printed = out + &err;
        let codes = printed.lines().filter_map(|line| line.split_once("raftlog explain "));
        Vec::from_iter(codes.map(|(_, code)| code.to_owned()))
    };
    // The note R117 appears only with -v.
    assert_eq!(offered("verify torn.tar.zst"), ["R114"]);
    assert_eq!(offered("verify torn.tar.zst torn.tar.zst"), ["R114", "R114"]);
    assert_eq!(offered("verify torn.tar.zst -v"), ["R114", "R117"]);
}
