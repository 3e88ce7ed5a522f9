//! Logs that programs wrote with their own stores on FastLog, before there were adapters.

use raftlog_openraft::{Error, Json, LogStore, Postcard};

use super::{Contents, Types, block_on, lead, log_id, unpacked};
use crate::support::{names_in, raftlog_in};

const LOG: &str = "log.redb.fastlog";

/// Converts the log in `dir` back, and checks that the dry run, `verify` and `diff` agree.
#[track_caller]
pub(super) fn go_back(dir: &std::path::Path, from: &str, to: &str, flags: &[&str]) {
    let migrate = [&["migrate", from, to, "--to", "redb"], flags].concat();
    let dry_run = [&migrate[..], &["--dry-run"]].concat();
    for command in
        [&dry_run[..], &migrate, &["verify", "--strict", "--alone", to], &["diff", from, to]]
    {
        let (code, out, errors) = raftlog_in(dir, command);
        assert_eq!(code, 0, "{command:?}\n{out}{errors}");
    }
}

#[test]
fn whole_entries_that_a_program_appended_go_back() {
    let dir = unpacked("2-whole-entries");
    go_back(dir.path(), LOG, "log.redb", &[]);
    let found = Contents::of_redb::<Postcard>(&dir.path().join("log.redb"), "log_entries", "meta");
    assert_eq!((found.entries.len(), found.committed), (65, Some(log_id(3, 1, 181))));
    super::set_aside(dir.path(), "log.redb");
    let mut store = block_on(LogStore::<Types, Postcard>::open(dir.path().join(LOG))).unwrap();
    assert_eq!(Contents::of_store(&mut store), found);
}

#[test]
fn a_vote_that_is_only_in_the_hard_state_goes_back_in_the_programs_codec() {
    let dir = unpacked("2-stale-keys");
    go_back(dir.path(), LOG, "log.redb", &[]);
    let found = Contents::of_redb::<Postcard>(&dir.path().join("log.redb"), "log_entries", "meta");
    // Nothing records that a majority granted this vote, so the node must not lead with it.
    assert_eq!(found.vote, Some(openraft::Vote::new(3, 1)));
    assert_eq!((found.committed, found.purged), (Some(log_id(3, 1, 181)), Some(log_id(2, 2, 116))));
}

#[test]
fn a_node_that_was_born_on_fastlog_goes_back_once_its_tables_are_named() {
    let dir = unpacked("2-born-on-fastlog");
    for dry_run in [&["--dry-run"][..], &[]] {
        let plain = [&["migrate", LOG, "log.redb", "--to", "redb"], dry_run].concat();
        let (code, _, errors) = raftlog_in(dir.path(), &plain);
        assert_eq!(code, 12, "{errors}");
        assert!(errors.contains("--to-redb-schema zlayer"), "{errors}");
    }
    assert_eq!(names_in(dir.path()), [LOG]);
    go_back(dir.path(), LOG, "zlayer.redb", &["--to-redb-schema", "zlayer"]);
    redb2::Database::open(dir.path().join("zlayer.redb")).expect("zlayer is on redb 2");
    let found =
        Contents::of_redb::<Postcard>(&dir.path().join("zlayer.redb"), "log_entries", "meta");
    assert_eq!((found.entries.len(), found.purged), (13, Some(log_id(3, 1, 206))));
    go_back(
        dir.path(),
        LOG,
        "own.redb",
        &["--redb-logs-table", "rows", "--redb-conf-table", "state"],
    );
    assert_eq!(Contents::of_redb::<Postcard>(&dir.path().join("own.redb"), "rows", "state"), found);
}

#[test]
fn a_log_that_an_earlier_release_converted_opens_as_it_is_and_gets_no_second_group() {
    let dir = unpacked("3-json-migrated");
    let path = dir.path().join(LOG);
    let groups = block_on(LogStore::<Types, Json>::builder(&path).open_groups());
    assert!(matches!(groups, Err(Error::Groups { .. })));
    assert!(matches!(
        block_on(LogStore::<Types, Postcard>::open(&path)),
        Err(Error::OtherCodec { .. })
    ));
    let mut store = block_on(LogStore::<Types, Json>::open(&path)).unwrap();
    let found = Contents::of_store(&mut store);
    assert_eq!(
        (found.vote, found.purged),
        (Some(openraft::Vote::new_committed(2, 2)), Some(log_id(1, 1, 95)))
    );
    assert_eq!(found.entries.len(), 60);
    lead(&mut store, 3, 10);
    // This program stores no commit index.
    let expected = Contents { committed: None, ..Contents::of_store(&mut store) };
    drop(store);
    go_back(dir.path(), LOG, "log.redb", &[]);
    assert_eq!(
        Contents::of_redb::<Json>(&dir.path().join("log.redb"), "raft_log", "raft_meta"),
        expected
    );
}

#[test]
fn a_log_with_its_vote_only_in_a_key_is_sound_and_opens() {
    let dir = unpacked("3-adapter-born");
    let (code, out, _) = raftlog_in(dir.path(), &["verify", "--strict", LOG]);
    assert_eq!(code, 0, "{out}");
    go_back(dir.path(), LOG, "log.redb", &["--to-redb-schema", "tatara"]);
    let found = Contents::of_redb::<Json>(&dir.path().join("log.redb"), "raft_log", "raft_meta");
    assert_eq!((found.committed, found.purged), (Some(log_id(1, 1, 39)), Some(log_id(1, 1, 24))));
    super::set_aside(dir.path(), "log.redb");
    let mut store = block_on(LogStore::<Types, Json>::open(dir.path().join(LOG))).unwrap();
    assert_eq!(Contents::of_store(&mut store), found);
}

#[test]
fn a_log_does_not_go_back_in_another_codec() {
    let dir = unpacked("3-adapter-born");
    let command = ["migrate", LOG, "z.redb", "--to", "redb", "--to-redb-schema", "zlayer"];
    let (code, out, errors) = raftlog_in(dir.path(), &command);
    assert_eq!(code, 12, "{out}{errors}");
}
