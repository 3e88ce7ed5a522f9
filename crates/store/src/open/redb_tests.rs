//! Writes redb files on a simulated disk, with failing calls, power cuts and locks, and reads them
//! back.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use crate::api::{
    Format, HeadPiece, Level, OpenOptions, RedbFormat, SinkOptions, Store, StoreError,
};
use crate::open::{OpenStore, create_sink};
use crate::target::{LogSink, Target};
use raftlog_model::{
    AppendInstant, AppendTime, Candidate, Entry, EntryExtra, EntryKind, GroupId, HardState,
    IndexRange, LogIndex, LogState, SharedBytes, StableValue, Term, TimeForm, Vote, Zone,
};
use raftlog_vfs::os::{OsClock, OsFs};
use raftlog_vfs::sim::{
    CallNo, Fault as Failure, FaultPlan, ImageSampling, Profile, Refusal, SimClock, SimFs,
};
use raftlog_vfs::{Clock, Fs, LockMode, OpenMode, Vfs};

fn open(
    fs: &Arc<dyn Fs>,
    clock: &dyn raftlog_vfs::Clock,
    path: &Path,
    options: &OpenOptions,
) -> Result<OpenStore, StoreError> {
    Ok(OpenStore::open(fs, clock, path, options, &mut crate::api::unwatched)?)
}

const TARGET: &str = "/copy.redb";
/// Argument of [`Target::check`]: leftovers of an interrupted run are replaced.
const REPLACE_PARTIAL: bool = true;

fn entry(index: u64, bytes: usize) -> Entry {
    Entry {
        index: LogIndex(index),
        term: Term(1 + index / 50),
        kind: EntryKind::Command,
        kind_code: Some(0),
        payload: Some(SharedBytes::from(vec![index.to_le_bytes()[0]; bytes])),
        extra: EntryExtra {
            appended_at: AppendTime::At(AppendInstant {
                unix_seconds: 1_700_000_000,
                nanoseconds: 5,
                form: TimeForm::Old,
                zone: Zone::East { seconds: 3600 },
            }),
            ..EntryExtra::default()
        },
    }
}

fn state_with_vote() -> LogState {
    let vote = Vote {
        term: Some(Term(7)),
        candidate: Some(Candidate::Bytes(SharedBytes::from(&b"10.0.0.1:8300"[..]))),
    };
    let hard = HardState { term: Some(Term(9)), vote: Some(vote), commit: None };
    LogState { hard, ..LogState::default() }
}

/// Size of the last entry of each group.
#[derive(Clone, Copy)]
enum LastEntrySize {
    /// The same size as the other entries.
    Small,
    /// Larger than the size limit of a transaction, so that the sink writes the entry without
    /// waiting for the end of the group.
    Large,
}

impl LastEntrySize {
    fn entry(self) -> Entry {
        entry(61, if let LastEntrySize::Small = self { 100 } else { 5 << 20 })
    }
}

/// Writes two groups of a few entries and publishes them.
fn write(fs: &Arc<dyn Fs>, format: RedbFormat, last: LastEntrySize) -> Result<(), StoreError> {
    let target = Target::check(Arc::clone(fs), Path::new(TARGET), !REPLACE_PARTIAL)?;
    let options = SinkOptions { redb_format: Some(format), ..SinkOptions::default() };
    let mut sink = create_sink(Format::Redb, target, &options)?;
    for group in [GroupId::Unnamed, GroupId::named("b/c")] {
        sink.begin_group(&group, &state_with_vote())?;
        for first in (1..60).step_by(20) {
            let batch: Vec<Entry> = (first..first + 20).map(|n| entry(n, 100)).collect();
            sink.append(&batch)?;
        }
        sink.append(&[last.entry()])?;
    }
    sink.seal()?.publish().map(|_| ())
}

fn opened(fs: &Arc<dyn Fs>, clock: &dyn Clock, path: &Path) -> Result<OpenStore, StoreError> {
    open(fs, clock, path, &OpenOptions::default())
}

/// Asserts that `store` has everything that `write` wrote.
fn assert_complete(store: &dyn Store, last: LastEntrySize) {
    let groups = store.groups().expect("groups");
    assert_eq!(groups, [GroupId::Unnamed, GroupId::named("b/c")]);
    for group in groups {
        assert_eq!(store.state(&group).expect("state").hard, state_with_vote().hard);
        let entries = store.entries(&group, IndexRange::ALL).expect("entries");
        let entries: Vec<Entry> = entries.map(|e| e.expect("sound").entry).collect();
        assert_eq!(entries.len(), 61);
        assert_eq!(entries[41], entry(42, 100));
        assert_eq!(entries[60], last.entry());
    }
}

#[test]
fn a_failing_call_never_leaves_a_broken_target_or_panics() {
    for format in [RedbFormat::V3, RedbFormat::V2] {
        // The number of the call that fails.
        let mut failing = 0;
        loop {
            let sim = SimFs::new(Profile::StrictPosix);
            let fault = match failing % 3 {
                0 => Failure::Fails(Refusal::Enospc),
                1 => Failure::Fails(Refusal::Eio),
                _ => Failure::WriteFails { refusal: Refusal::Enospc, written_bytes: 100 },
            };
            sim.set_faults(FaultPlan::new().at(CallNo(failing), fault));
            let fs: Arc<dyn Fs> = Arc::new(sim.clone());
            let written = write(&fs, format, LastEntrySize::Small);
            if sim.faults_hit() == 0 && sim.calls() <= CallNo(failing) {
                written.expect("nothing failed");
                break;
            }
            match written {
                Ok(()) => {
                    let opened = opened(&fs, &SimClock::new(), Path::new(TARGET)).expect("opens");
                    assert_complete(opened.store.as_ref(), LastEntrySize::Small);
                }
                Err(StoreError::Io(_)) => {}
                Err(other) => panic!("call {failing}: {other}"),
            }
            failing += 1;
        }
        assert!(failing > 20, "writing took only {failing} calls");
    }
}

#[test]
fn a_failed_run_leaves_nothing_behind() {
    let sim = SimFs::new(Profile::StrictPosix);
    // Writing takes more than 20 calls, so the disk fills up partway through.
    sim.set_faults(FaultPlan::new().at(CallNo(15), Failure::Fails(Refusal::Enospc)));
    let fs: Arc<dyn Fs> = Arc::new(sim.clone());
    let Err(StoreError::Io(error)) = write(&fs, RedbFormat::V3, LastEntrySize::Small) else {
        panic!("written to a full disk")
    };
    assert_eq!(error.source.kind(), std::io::ErrorKind::StorageFull);
    assert_eq!(sim.list(Path::new("/")).expect("list"), Vec::<std::path::PathBuf>::new());
}

#[test]
fn a_published_target_survives_every_crash() {
    let sim = SimFs::new(Profile::StrictPosix);
    let fs: Arc<dyn Fs> = Arc::new(sim.clone());
    write(&fs, RedbFormat::V3, LastEntrySize::Large).expect("written");
    let mut crashes = 0;
    let tries = ImageSampling { samples: 20, exhaustive_max: 20, ..ImageSampling::default() };
    // An image is what the disk may contain after a power cut.
    for image in sim.disk().images(tries).distinct() {
        let after: Arc<dyn Fs> = Arc::new(SimFs::on(image.disk));
        let opened = opened(&after, &SimClock::new(), Path::new(TARGET)).expect("opens");
        assert!(opened.store.opening_findings().is_empty());
        assert_complete(opened.store.as_ref(), LastEntrySize::Large);
        crashes += 1;
    }
    assert!(crashes > 0);
}

#[test]
fn groups_and_indexes_that_do_not_ascend_are_refused() {
    let fs: Arc<dyn Fs> = Arc::new(SimFs::new(Profile::StrictPosix));
    let target = Target::check(fs, Path::new(TARGET), !REPLACE_PARTIAL).expect("target");
    let mut sink = crate::formats::redb::RedbSink::create(
        target,
        crate::formats::redb::schemas::default(),
        RedbFormat::V3,
    )
    .expect("sink");
    let refused = |result| matches!(result, Err(StoreError::Refused { .. }));
    assert!(refused(sink.append(&[entry(1, 1)])), "no group yet");
    sink.begin_group(&GroupId::named("b"), &LogState::default()).expect("begin");
    sink.append(&[entry(5, 1)]).expect("append");
    assert!(refused(sink.append(&[entry(5, 1)])));
    assert!(refused(sink.begin_group(&GroupId::named("a"), &LogState::default())));
}

#[test]
fn integers_get_the_byte_order_of_the_target_and_keys_need_not_be_text() {
    let fs: Arc<dyn Fs> = Arc::new(SimFs::new(Profile::StrictPosix));
    let target =
        Target::check(Arc::clone(&fs), Path::new(TARGET), !REPLACE_PARTIAL).expect("target");
    let mut sink: Box<dyn LogSink> = Box::new(
        crate::formats::redb::RedbSink::create(
            target,
            crate::formats::redb::schemas::default(),
            RedbFormat::V3,
        )
        .expect("sink"),
    );
    let mut state = LogState::default();
    let little = StableValue {
        bytes: SharedBytes::from(&7u64.to_le_bytes()[..]),
        integer: Some(raftlog_model::ByteOrder::Little),
    };
    state.stable.insert(b"CurrentTerm".to_vec(), little);
    state.stable.insert(vec![0xff, 0], StableValue::bytes(b"odd"));
    sink.begin_group(&GroupId::Unnamed, &state).expect("begin");
    sink.seal().expect("seal").publish().expect("publish");
    let opened = opened(&fs, &SimClock::new(), Path::new(TARGET)).expect("opens");
    let found = opened.store.state(&GroupId::Unnamed).expect("state");
    assert_eq!(found.hard.term, Some(Term(7)));
    assert_eq!(&*found.stable[&b"CurrentTerm"[..]].bytes, 7u64.to_be_bytes());
    assert_eq!(&*found.stable[&[0xff, 0][..]].bytes, b"odd");
}

#[test]
fn opening_waits_for_a_locked_file_and_then_fails() {
    let fs: Arc<dyn Fs> = Arc::new(SimFs::new(Profile::StrictPosix));
    write(&fs, RedbFormat::V3, LastEntrySize::Small).expect("written");
    let clock = SimClock::new();
    let held = fs.lock(Path::new(TARGET), LockMode::Exclusive).expect("lock");
    let patient = OpenOptions { lock_timeout: Duration::from_secs(2), ..OpenOptions::default() };
    let start = clock.monotonic();
    let refused = open(&fs, &clock, Path::new(TARGET), &patient);
    assert!(matches!(refused, Err(StoreError::Locked { .. })));
    assert_eq!(clock.monotonic() - start, Duration::from_secs(2));
    drop(held);
    let reading = opened(&fs, &clock, Path::new(TARGET)).expect("free again");
    assert!(fs.lock(Path::new(TARGET), LockMode::Exclusive).is_err(), "writers are kept out");
    let other_reader = opened(&fs, &clock, Path::new(TARGET));
    assert!(other_reader.is_ok(), "readers are not");
    drop((reading, other_reader));
    assert!(fs.lock(Path::new(TARGET), LockMode::Exclusive).is_ok());
}

#[test]
fn a_file_that_redb_itself_has_open_is_locked() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("live.redb");
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let live = redb::Database::create(&path).expect("redb");
    assert!(matches!(opened(&fs, &OsClock, &path), Err(StoreError::Locked { .. })));
    drop(live);
    // Nothing was committed, so the file has no table.
    assert!(matches!(opened(&fs, &OsClock, &path), Err(StoreError::NotFound { .. })));
    let live = redb2::Database::create(dir.path().join("live2.redb")).expect("redb 2");
    let refused = opened(&fs, &OsClock, &dir.path().join("live2.redb"));
    assert!(matches!(refused, Err(StoreError::Locked { .. })));
    drop(live);
}

/// Summarises a group's heads (entries without their payloads). Returns the index and term of each
/// entry (`None` if unreadable), the total payload size, and the number of `HeadPiece`s that the
/// store returned.
fn outline(store: &dyn Store, group: &GroupId) -> (Vec<Option<(u64, u64)>>, u64, usize) {
    let (mut entries, mut bytes, mut pieces) = (Vec::new(), 0, 0);
    for piece in store.head_runs(group, IndexRange::ALL).expect("runs") {
        pieces += 1;
        match piece {
            Ok(HeadPiece::Run(run)) => {
                let indexes = run.range.first().0..=run.range.last().0;
                entries.extend(indexes.map(|index| Some((index, run.term.0))));
                bytes += run.payload_bytes;
            }
            Ok(HeadPiece::One(one)) => {
                entries.push(Some((one.head.index.0, one.head.term.0)));
                bytes += one.head.payload_len_bytes;
            }
            Err(_) => entries.push(None),
        }
    }
    (entries, bytes, pieces)
}

#[test]
fn a_full_check_caches_entry_heads_unless_the_log_is_damaged() {
    let fs: Arc<dyn Fs> = Arc::new(SimFs::new(Profile::StrictPosix));
    write(&fs, RedbFormat::V3, LastEntrySize::Large).expect("written");
    let groups = [GroupId::Unnamed, GroupId::named("b/c")];
    let check = |fs: &Arc<dyn Fs>| {
        let opened = opened(fs, &SimClock::default(), Path::new(TARGET)).expect("opened");
        let before = groups.each_ref().map(|group| outline(opened.store.as_ref(), group));
        let checked = opened.store.check(Level::Full, &mut |_| ControlFlow::Continue(()));
        let is_sound = checked.expect("checked").findings.is_empty();
        let after = groups.each_ref().map(|group| outline(opened.store.as_ref(), group));
        (before, after, is_sound)
    };
    let (before, after, is_sound) = check(&fs);
    assert!(is_sound);
    for (before, after) in before.iter().zip(&after) {
        assert_eq!((&before.0, before.1), (&after.0, after.1));
        assert_eq!((before.2, after.2), (61, 2), "one run per term");
    }
    // Damage entry 25 in both groups. Its payload is the byte 25 (0x19), repeated. In test builds,
    // `survey::FAULTS_MAX` is 1, so only the first damaged page gets a finding of its own. The
    // heads of both groups must show the damage all the same.
    let fs: Arc<dyn Fs> = Arc::new(SimFs::new(Profile::StrictPosix));
    write(&fs, RedbFormat::V3, LastEntrySize::Small).expect("written");
    let file = fs.open(Path::new(TARGET), OpenMode::ReadWrite).expect("opened");
    let mut bytes = vec![0; 1 << 20];
    let read = file.read_at(0, &mut bytes).expect("read");
    for (at, _) in bytes[..read].windows(100).enumerate().filter(|(_, part)| **part == [0x19; 100])
    {
        file.write_at(at as u64, b"damaged").expect("entry 25 overwritten");
    }
    let (before, after, is_sound) = check(&fs);
    assert!(!is_sound);
    for (before, after) in before.iter().zip(&after) {
        assert_eq!((&before.0, before.1), (&after.0, after.1));
        assert!(after.0.contains(&None));
    }
}
