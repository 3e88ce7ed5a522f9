//! The layouts of public programs, and logs written as a new user would.

use std::fs;

use super::check_each;
use super::rules::{
    SOURCE, assert_inspect_invents_nothing, assert_not_damaged, assert_repair_is_harmless, convert,
    go_back, goes_on, logs_in_fastlog,
};
use super::samples::Sample;

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn no_intact_log_is_called_damaged() {
    check_each(Sample::all(), |sample| {
        let (dir, source) = sample.unpack();
        assert_not_damaged(dir.path());
        assert_inspect_invents_nothing(dir.path(), &sample.truth);
        assert_repair_is_harmless(dir.path(), &source);
    });
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_hints_lead_every_log_there_and_back() {
    let asked = check_each(Sample::all(), |sample| {
        let (dir, source) = sample.unpack();
        let trail = convert(dir.path(), "");
        assert_eq!(logs_in_fastlog(dir.path()), sample.truth, "the FastLog\n{trail}");
        source.assert_same(&go_back(dir.path(), &source));
        trail.used_a_layout_file().then(|| sample.name.clone())
    });
    assert_eq!(asked.len(), 25);
    let asked: Vec<_> = asked.into_iter().flatten().collect();
    assert!(asked.len() <= 25 / 4, "more than one in four needs a layout file: {asked:?}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_printed_layout_of_every_log_converts_it() {
    check_each(Sample::all(), |sample| {
        let (dir, source) = sample.unpack();
        let layout = goes_on(dir.path(), &format!("inspect {SOURCE} --layout"));
        fs::write(dir.path().join("raft.layout"), crate::support::confirmed_layout(&layout))
            .unwrap();
        convert(dir.path(), "--redb-layout raft.layout");
        assert_eq!(logs_in_fastlog(dir.path()), sample.truth, "the FastLog\n{layout}");
        source.assert_same(&go_back(dir.path(), &source));
    });
}
