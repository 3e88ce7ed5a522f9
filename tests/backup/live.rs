//! `--live`, with this process in the role of the server.

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::FileExt;
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};

use raftlog::fastlog::{Batch, FastLog, Options};
use raftlog::model::{Entry, GroupId, LogIndex, Term};
use redb::{Database, MultimapTableDefinition, TableDefinition};

use crate::support::case::Case;
use crate::support::{self, SetOnDrop, wait_until};

/// Calls `write` with 1, 2, 3 and so on, and checks that each live backup of `store` is sound and
/// has every entry that was written before it began.
fn back_up_beside(shell: &Case, store: &str, mut write: impl FnMut(u64) + Send) {
    let (is_over, written) = (AtomicBool::new(false), AtomicU64::new(0));
    std::thread::scope(|scope| {
        let _ends = SetOnDrop(&is_over);
        scope.spawn(|| {
            for index in (1..).take_while(|_| !is_over.load(SeqCst)) {
                write(index);
                written.store(index, SeqCst);
                std::thread::sleep(std::time::Duration::from_millis(1));
            }
        });
        wait_until("the log has entries", || written.load(SeqCst) > 20);
        shell.prints(11, &format!("raftlog verify {store}"), "--live");
        for round in 0..support::quick_or_ci(2, 10) {
            let before = written.load(SeqCst);
            // With this limit, only five files get descriptors of their own.
            let limit = if round % 2 == 1 { "ulimit -n 40" } else { "true" };
            shell.run(
                0,
                &format!("{limit} && rm -f b.tgz && raftlog backup -q --live {store} b.tgz"),
            );
            let found =
                support::json(0, &["inspect", "--json", support::text(&shell.path("b.tgz"))]);
            let last = found["result"]["groups"][0]["last_index"].as_u64().unwrap();
            assert!(last >= before, "{last} < {before}");
            shell.run(0, &format!("raftlog verify b.tgz && raftlog verify --live {store}"));
        }
        shell.run(0, &format!("raftlog inspect --live {store} && raftlog summary --live {store}"));
    });
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn redb_is_caught_while_it_reuses_its_pages() {
    let shell = Case::with_two_servers();
    let database = Database::create(shell.path("log.redb")).unwrap();
    let rows = support::redb_builder::openraft_json(20_000);
    back_up_beside(&shell, "log.redb", |index| {
        let change = database.begin_write().unwrap();
        let mut log = change.open_table(TableDefinition::<u64, &[u8]>::new("raft_log")).unwrap();
        let (key, value) = &rows[index as usize - 1];
        log.insert(key, value.as_slice()).unwrap();
        let state = MultimapTableDefinition::<u64, u64>::new("state");
        change.open_multimap_table(state).unwrap().insert(index % 2, index).unwrap();
        drop(log);
        change.commit().unwrap();
    });
}

#[test]
fn fastlog_is_caught_while_it_rotates() {
    let shell = Case::with_two_servers();
    let options = Options { segment_bytes: Some(64 << 10), ..Options::default() };
    let log = FastLog::on_disk(shell.path("log"), &options).unwrap();
    let group = log.create_group(&GroupId::Unnamed).unwrap();
    back_up_beside(&shell, "log", |index| {
        let mut batch = Batch::new();
        batch.append(group, &[Entry::command(LogIndex(index), Term(0), &[7; 300])]).unwrap();
        log.write(batch).unwrap();
    });
}

#[test]
fn half_a_record_of_raft_fastlog_is_no_damage() {
    let shell = Case::with_two_servers();
    shell.write_log(&[]);
    let mut file = File::options().append(true).open(shell.path("f.db")).unwrap();
    let number = u64::to_le_bytes;
    let mut head = Vec::new();
    back_up_beside(&shell, "f.db", |index| {
        let record = [&b"["[..], &number(1), &number(index), &number(1), &[0], &number(1), b"x"];
        // Each write ends with the beginning of the next record.
        let bytes = [&record.concat()[head.len()..], &b"[\x01\0"[..]].concat();
        file.write_all(&bytes).unwrap();
        head = b"[\x01\0".to_vec();
    });
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_lock_of_a_server_does_not_matter_but_damage_does() {
    let shell = Case::with_two_servers();
    let log = File::options().write(true).open(shell.path("d/raft/raft.db")).unwrap();
    log.lock().unwrap();
    shell.run(0, "raftlog verify --live d && raftlog backup --live d b.tgz");
    shell.run(0, "raftlog restore b.tgz r && raftlog verify --strict r");
    for page in 10..40 {
        log.write_all_at(&[0; 4096], page * 4096).unwrap();
    }
    shell.prints(1, "raftlog verify --live d", "DAMAGED");
}

#[test]
fn more_files_than_may_be_open_are_caught() {
    let shell = Case::with_two_servers();
    shell.run(0, "mkdir d/raft/many && cd d/raft/many && for n in {1..100}; do echo $n > $n; done");
    shell.run(0, "cd d/raft/many && touch -d yesterday [1-5]* && seq 9000 > 7");
    shell.run(
        0,
        "ulimit -n 64 && raftlog backup --live d b.tgz && raftlog restore b.tgz r && diff -r d r",
    );
}

#[test]
fn a_format_that_cannot_be_caught_is_refused() {
    let shell = Case::with_two_servers();
    let store = support::rocksdb::unpack(support::rocksdb::JRAFT, &shell.dir);
    shell.prints(
        15,
        &format!("raftlog verify --live {}", store.display()),
        "while its server runs",
    );
}

/// The state of a process, as `ps` shows it.
fn state_of(pid: u32) -> char {
    let status = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
    status.rsplit_once(") ").unwrap().1.chars().next().unwrap()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_paused_server_goes_on_if_raftlog_is_killed() {
    let shell = Case::with_two_servers();
    // It has the log open, and appends to a large file of an unknown format without a break.
    let server = "exec 3>>d/raft/raft.db; head -c 50M /dev/zero > d/state; exec 4>>d/state
        while :; do echo >&4; done";
    let mut server = shell.command(server).spawn().unwrap();
    let outcome = std::panic::catch_unwind(|| {
        wait_until("it writes", || {
            fs::metadata(shell.path("d/state")).is_ok_and(|it| it.len() > 50 << 20)
        });
        let mut backup = shell.command("exec raftlog backup --live --pause 30s d b.tgz");
        let mut backup = backup.stderr(Stdio::null()).stdout(Stdio::null()).spawn().unwrap();
        while !"tT".contains(state_of(server.id())) {
            if backup.try_wait().unwrap().is_some() {
                return skipped_tests::skip(
                    "no pause was seen: it needs the right to trace a process",
                );
            }
        }
        backup.kill().unwrap();
        backup.wait().unwrap();
        wait_until("the server goes on", || !"tT".contains(state_of(server.id())));
    });
    server.kill().unwrap();
    server.wait().unwrap();
    outcome.unwrap();
}
