//! An alias runs its command, and leaves no trace of having been used.

use crate::support::case::Case;

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_alias_prints_what_its_command_prints() {
    let shell = Case::with_two_servers();
    for (aliases, command, rest) in [
        ("check fsck validate", "verify", "d --output prometheus | grep raftlog_last_index"),
        ("show status info", "inspect", "d"),
        ("log logs entries", "dump", "d --last 2"),
        ("keys", "ls", "--help"),
        // Other tests change the free space of the disk between the two runs.
        ("convert", "migrate", "d f --to fastlog --dry-run | sed 's/; .* free$//'"),
        ("convert", "migrate", "--help"),
    ] {
        let wanted = shell.run(0, &format!("raftlog {command} {rest}"));
        for alias in aliases.split(' ') {
            assert_eq!(shell.run(0, &format!("raftlog {alias} {rest}")), wanted, "{alias}");
        }
    }
    assert_eq!(shell.run(0, "raftlog help check"), shell.run(0, "raftlog verify --help"));
    assert_eq!(
        shell.run(0, "raftlog inspect d --hardstate"),
        shell.run(0, "raftlog inspect d --state")
    );
    shell.prints(0, "raftlog --help", "check = verify, convert = migrate");
}

#[test]
fn json_and_hints_use_the_name_of_the_command() {
    let shell = Case::with_two_servers();
    shell.prints(0, "raftlog check d --json", "\"raftlog.verify/1\"");
    let locked = "flock d/raft/raft.db raftlog --color never check d";
    shell.prints(11, locked, "hint: raftlog verify --color never d --live\n");
    // Only the command is replaced, not a path with the same name.
    shell.prints(0, "mv d convert && raftlog convert convert f --to fastlog", "boltdb -> fastlog");
}

#[test]
fn a_change_in_place_is_recorded_under_the_name_of_the_command() {
    let shell = Case::with_two_servers();
    shell.run(0, "raftlog convert n --to raft-wal --in-place");
    shell.run(0, "grep -rqs 'raftlog migrate n --to raft-wal' n && raftlog revert n");
}
