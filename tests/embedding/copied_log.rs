//! The rollback of a FastLog that was written elsewhere, and copied into its node on its own.

use raftlog_openraft::{LogStore, Postcard};

use super::{Types, block_on};
use crate::support::archives::unpack;
use crate::support::case::Case;
use crate::support::names_in;

/// The FastLog `out`, and the directory `n1` with its source.
fn converted() -> Case {
    let shell = Case::with_two_servers();
    unpack("4-log-and-sm", &shell.path("cluster"));
    shell.run(0, "mkdir n1 && cp cluster/n1/log.redb n1");
    shell.run(0, "raftlog migrate n1/log.redb out --to fastlog");
    shell
}

#[test]
fn in_the_directory_of_its_source_it_takes_the_place_of_that_source() {
    let shell = converted();
    shell.run(0, "cp -a out n1/log.fastlog && mv n1/log.redb saved");
    shell.run(0, "raftlog migrate n1 --to redb --in-place && raftlog diff saved n1/log.redb");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn in_another_directory_no_path_is_invented() {
    let shell = converted();
    shell.run(0, "mkdir unused && cp -a out unused/log.fastlog && cp -a unused used");
    shell.run(0, "raftlog migrate unused --to redb --in-place");
    assert_eq!(names_in(&shell.path("unused")), [".raftlog", "log.fastlog"]);

    block_on(LogStore::<Types, Postcard>::builder(shell.path("used/log.fastlog")).trial().open())
        .unwrap();
    shell.prints(12, "raftlog migrate used --to redb --in-place", "specify the path");
    shell.run(0, "raftlog migrate used/log.fastlog used/log.redb --to redb --in-place");
    shell.run(0, "test -f n1/log.redb && raftlog verify used --before-start");
}
