//! A seeded property of `repair` on FastLogs of format 3: whatever the new log lacks or has wrong, the
//! report says so.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use fastrand::Rng;
use raftlog::fastlog::format::FRAME_HEADER_BYTES;
use raftlog::fastlog::policy::Durability;
use raftlog::fastlog::{AppliedAndSynced, Batch, FastLog, LogView, Options, Stepping};
use raftlog::model::{Entry, GroupId, HardState, IndexRange, LogIndex, Place, StableValue, Term};
use raftlog::vfs::os::OsFs;
use serde_json::Value;

use crate::support::{ci_or_deep, copy_tree, migrate, quick_or_ci, run_json, text};

const GROUPS: [&str; 4] = ["busy", "a", "b", "c"];

/// What a group holds.
#[derive(Debug, PartialEq)]
struct Contents {
    entries: BTreeMap<u64, Entry>,
    hard: HardState,
    keys: Vec<(Vec<u8>, StableValue)>,
}

fn contents(dir: &Path) -> BTreeMap<String, Contents> {
    let view = LogView::open(Arc::new(OsFs), dir).expect("opens");
    assert_eq!(view.faults(), []);
    let of = |id: GroupId| {
        let entries = view.entries(&id, IndexRange::ALL).map(|it| it.expect("reads").entry);
        let entries = entries.map(|entry| (entry.index.0, entry)).collect();
        let state = view.state(&id).expect("a group");
        let keys = state.stable.into_iter().collect();
        (id.name().unwrap_or_default().to_owned(), Contents { entries, hard: state.hard, keys })
    };
    view.groups().into_iter().map(of).collect()
}

/// One step of a follower: only a new term replaces entries, and only those that are not committed.
fn step(log: &FastLog, name: &str, random: &mut Rng) {
    let group = log.group_or_create(&GroupId::named(name)).expect("created");
    let (state, mut batch) = (log.state(group).expect("a group"), Batch::new());
    let compacted = state.compacted.map_or(0, |id| id.index.0);
    let mut last = state.bounds.map_or(compacted, |bounds| bounds.last().0);
    let (mut term, mut commit) =
        (state.hard.term.map_or(1, |it| it.0), state.hard.commit.map_or(0, |it| it.0));
    match random.u8(..10) {
        0..3 => (term, last) = (term + 1, random.u64(commit..=last)),
        3..6 => commit = random.u64(commit..=last),
        6 => {
            let value = StableValue::bytes(&vec![term as u8; random.usize(..700)]);
            batch.set_stable(group, &[b'k', random.u8(b'0'..b'3')], &value).expect("fits");
        }
        7 => batch.remove_stable(group, &[b'k', random.u8(b'0'..b'3')]).expect("fits"),
        _ => {}
    }
    let is_busy = name == GROUPS[0];
    if is_busy {
        commit = last;
    }
    if commit > compacted && (is_busy || random.u8(..20) == 0) {
        let through = log.read(group, LogIndex(commit)).expect("reads").expect("there").id();
        batch.compact(group, through, AppliedAndSynced::through(through.index));
    }
    // A large entry of a quiet group keeps its segment, and small ones are copied.
    let entries = (last + 1..=last + random.u64(1..4)).map(|index| {
        let len = if is_busy || random.u8(..25) == 0 { 2500 } else { 20 };
        Entry::command(LogIndex(index), Term(term), &vec![(index + term) as u8 | 1; len])
    });
    let entries: Vec<Entry> = entries.collect();
    batch.append(group, &entries).expect("fits");
    let hard = HardState { term: Some(Term(term)), vote: None, commit: Some(LogIndex(commit)) };
    batch.hard_state(group, &hard).expect("fits");
    log.write(batch).expect("written");
}

fn open(dir: &Path) -> FastLog {
    let (level, stepping) = (Some(Durability::Low), Stepping::Caller);
    let options = Options { level, stepping, segment_bytes: Some(32 << 10), ..Options::default() };
    FastLog::on_disk(dir, &options).expect("opened")
}

/// Writes a closed log that has gaps.
fn write_log_with_gaps(dir: &Path, random: &mut Rng) {
    let log = open(dir);
    let has_gaps = || {
        let numbers =
            segments(dir).into_iter().map(|it| text(&it)[text(dir).len() + 1..][..8].parse());
        let numbers: Vec<u64> = numbers.map(|it| it.expect("a number")).collect();
        numbers.windows(2).filter(|pair| pair[1] > pair[0] + 1).count() >= 2
    };
    while !has_gaps() {
        (0..60).for_each(|_| step(&log, GROUPS[random.usize(..7).saturating_sub(3)], random));
        log.purge().expect("purged");
    }
    (0..random.u8(..12)).for_each(|_| step(&log, GROUPS[random.usize(..4)], random));
    log.close().expect("closed");
}

fn segments(dir: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(dir).expect("listed").map(|file| file.expect("a file").path());
    let mut paths: Vec<_> =
        paths.filter(|it| it.extension().is_some_and(|it| it == "seg")).collect();
    paths.sort();
    paths
}

/// The log creates its next segments in advance, and fills them with zeros.
fn is_in_use(segment: &Path) -> bool {
    fs::read(segment).expect("read")[..8] != [0; 8]
}

struct Damage {
    description: String,
    /// Whether an intact frame follows, whose checksum can prove the bytes of a base.
    is_enclosed: bool,
}

/// Damages the log, more often in records that matter than in garbage.
fn damage(dir: &Path, random: &mut Rng) -> Damage {
    let (mut places, mut last_record) = (Vec::new(), None::<Place>);
    let mut last_frame = None;
    let view = LogView::open(Arc::new(OsFs), dir).expect("opens");
    let listed = view.records(&mut |record| {
        // The records of a frame adjoin, and a header separates them from those of the frame before.
        let adjoins = |it: &Place| it.offset_bytes + it.len_bytes == record.place.offset_bytes;
        if !last_record.as_ref().is_some_and(adjoins) {
            last_frame = Some(record.place.clone());
        }
        last_record = Some(record.place.clone());
        if record.kind != "anchor slot" && record.group != Some(GroupId::named(GROUPS[0])) {
            let weight = if matches!(record.kind, "copy" | "gaps") { 6 } else { 1 };
            places.extend(std::iter::repeat_n(record.place, weight));
        }
        std::ops::ControlFlow::Continue(())
    });
    listed.expect("listed");
    let place = &places[random.usize(..places.len())];
    let (at, mut bytes) = (place.offset_bytes as usize, fs::read(&place.file).expect("read"));
    let kind = random.u8(..8);
    match kind {
        0 => bytes[at] ^= 1 << random.u8(..8),
        1 => bytes.truncate(at),
        2 | 3 => bytes.iter_mut().skip(at / 512 * 512).take(512).for_each(|byte| *byte = 0),
        _ => bytes[at..at + 4].iter_mut().for_each(|byte| *byte ^= 0xa5),
    }
    fs::write(&place.file, bytes).expect("written");
    let removed = match kind {
        4 => Some(place.file.to_path_buf()),
        5 => Some(dir.join("anchor.fastlog")),
        _ => None,
    };
    removed.iter().for_each(|path| fs::remove_file(path).expect("removed"));
    let last = last_frame.expect("a frame");
    let damage_end = match kind {
        1 | 4 => usize::MAX,
        2 | 3 => (at + 1).next_multiple_of(512),
        _ => at + 4,
    };
    let last_begin = last.offset_bytes as usize - FRAME_HEADER_BYTES;
    let is_enclosed = (&place.file, damage_end) <= (&last.file, last_begin);
    Damage { description: format!("damage of kind {kind} at {place:?}"), is_enclosed }
}

fn check_group(truth: &Contents, found: &Contents, report: &Value) -> Result<(), String> {
    let (first, last) = (found.entries.keys().next(), found.entries.keys().next_back());
    let has = |flag: &str| report[flag] == true;
    let is_in_hole = |index: &u64| {
        let holds =
            |it: &Value| (it["first"].as_u64()..=it["last"].as_u64()).contains(&Some(*index));
        report["holes"].as_array().expect("holes").iter().any(holds)
    };
    let is_reported = |index: &u64| {
        is_in_hole(index)
            || (has("open_end") && Some(index) > last)
            || (has("open_begin") && first.is_none_or(|first| index < first))
    };
    let lost = truth.entries.keys().filter(|index| !found.entries.contains_key(index));
    if let Some(index) = lost.into_iter().find(|index| !is_reported(index)) {
        return Err(format!("entry {index} is lost"));
    }
    let is_wrong =
        |(index, entry): &(&u64, &Entry)| truth.entries.get(index).is_some_and(|it| it != *entry);
    // An open end says that the last entries may have been replaced.
    let checked =
        found.entries.iter().rev().skip_while(|it| {
            has("open_end") && (is_wrong(it) || !truth.entries.contains_key(it.0))
        });
    let wrong = checked.filter(is_wrong).count() as u64;
    if Some(wrong) > report["unchecked"].as_u64() {
        return Err(format!("{wrong} entries are wrong"));
    }
    if !has("open_end") && last > truth.entries.keys().next_back() {
        return Err("truncated entries are back".to_owned());
    }
    if report["state"] == "newest" && (&found.hard, &found.keys) != (&truth.hard, &truth.keys) {
        return Err("the state is old".to_owned());
    }
    Ok(())
}

#[test]
fn repair_reports_all_that_damage_has_cost_a_log_with_gaps() {
    let logs = match std::env::var("RAFTLOG_TESTS").as_deref() {
        Ok("deep") => 60,
        Ok("ci") => 9,
        _ => 2,
    };
    let mut unreported = Vec::new();
    for seed in 0..logs {
        let (dir, mut random) = (tempfile::tempdir().expect("a directory"), Rng::with_seed(seed));
        let sound = dir.path().join("log");
        write_log_with_gaps(&sound, &mut random);
        let truth = contents(&sound);
        for number in 0..10 {
            let [copy, out] = ["copy", "out"].map(|it| dir.path().join(format!("{it}-{number}")));
            copy_tree(&sound, &copy);
            let case = format!("seed {seed}, {}", damage(&copy, &mut random).description);
            let (code, report) = run_json(&["repair", text(&copy), "--out", text(&out)]);
            assert!([0, 3, 4].contains(&code), "{case}: {report:#}");
            let found = contents(&out);
            assert!(code == 4 || found == truth, "{case}: {report:#}");
            for group in report["result"]["groups"].as_array().expect("groups") {
                let name = group["group"].as_str().unwrap_or_default();
                let checked = truth.get(name).map(|truth| check_group(truth, &found[name], group));
                unreported.extend(
                    checked.and_then(Result::err).map(|why| format!("{case}: {why}: {group}")),
                );
            }
            let has_all_groups = truth.keys().all(|name| found.contains_key(name));
            assert!(has_all_groups || report["result"]["state"] != "newest", "{case}: {report:#}");
        }
    }
    assert!(unreported.is_empty(), "{unreported:#?}");
}

#[test]
fn a_base_settles_what_damage_has_left_in_doubt() {
    for seed in 0..quick_or_ci(1, ci_or_deep(3, 40)) {
        let (dir, mut random) = (tempfile::tempdir().expect("a directory"), Rng::with_seed(seed));
        let sound = dir.path().join("log");
        write_log_with_gaps(&sound, &mut random);
        // A converted log has the same entries, but other bytes.
        let converted = migrate(&sound, dir.path().join("converted"), "fastlog", &[]);
        let truth = contents(&sound);
        for (number, base) in [&sound, &converted].repeat(4).into_iter().enumerate() {
            let [copy, out] = ["copy", "out"].map(|it| dir.path().join(format!("{it}-{number}")));
            copy_tree(&sound, &copy);
            let Damage { description, is_enclosed } = damage(&copy, &mut random);
            let case = format!("seed {seed}, {description}");
            let (code, report) =
                run_json(&["repair", text(&copy), "--out", text(&out), "--base", text(base)]);
            let (found, result) = (contents(&out), &report["result"]);
            assert!(code == 4 || found == truth, "{case}: {result}");
            for group in result["groups"].as_array().expect("groups") {
                let name = group["group"].as_str().unwrap_or_default();
                // Only bytes that the log's own checksums prove give back a lost name.
                if (*base == converted || !is_enclosed) && name.starts_with("lost-") {
                    continue;
                }
                assert!(truth.contains_key(name), "{case}: {result}");
                assert_eq!(
                    check_group(&truth[name], &found[name], group),
                    Ok(()),
                    "{case}: {result}"
                );
                let has_all = truth[name]
                    .entries
                    .iter()
                    .all(|(at, it)| found[name].entries.get(at) == Some(it));
                assert!(
                    group["open_end"] == true || (has_all && group["unchecked"] == 0),
                    "{case}: {result}"
                );
            }
        }
    }
}

#[test]
fn a_copy_of_the_same_files_gives_back_missing_segments_that_others_follow() {
    for seed in 0..quick_or_ci(1, ci_or_deep(3, 40)) {
        let (dir, mut random) = (tempfile::tempdir().expect("a directory"), Rng::with_seed(seed));
        let sound = dir.path().join("log");
        write_log_with_gaps(&sound, &mut random);
        let truth = contents(&sound);
        let mut in_use = segments(&sound);
        in_use.retain(|it| is_in_use(it));
        in_use.pop();
        for (number, missing) in in_use.windows(1).chain(in_use.windows(2)).enumerate() {
            let [copy, out] = ["copy", "out"].map(|it| dir.path().join(format!("{it}-{number}")));
            copy_tree(&sound, &copy);
            for segment in missing {
                fs::remove_file(copy.join(segment.file_name().expect("a name"))).expect("removed");
            }
            let (code, report) =
                run_json(&["repair", text(&copy), "--out", text(&out), "--base", text(&sound)]);
            let case = format!("seed {seed}, without {missing:?}: {}", report["result"]);
            assert!(code == 0 && contents(&out) == truth, "{case}");
        }
    }
}

#[test]
fn a_copy_that_has_gone_its_own_way_gives_no_bytes() {
    let (dir, mut random) = (tempfile::tempdir().expect("a directory"), Rng::with_seed(1));
    let [node, base] = ["node", "base"].map(|it| dir.path().join(it));
    write_log_with_gaps(&node, &mut random);
    copy_tree(&node, &base);
    let shared = segments(&node).into_iter().rfind(|it| is_in_use(it)).expect("a segment");
    for log in [&node, &base] {
        let log = open(log);
        (0..100).for_each(|_| step(&log, GROUPS[0], &mut random));
        log.close().expect("closed");
    }
    let own = segments(&node).into_iter().find(|it| *it > shared).expect("a later segment");
    fs::remove_file(own).expect("removed");
    let out = dir.path().join("out");
    let (code, report) =
        run_json(&["repair", text(&node), "--out", text(&out), "--base", text(&base)]);
    assert_ne!(code, 0, "{report:#}");
    assert_eq!(report["result"]["bases"][0]["restored_bytes"], 0, "{report:#}");
}

#[test]
fn every_job_reads_a_log_with_gaps_and_a_converted_copy_has_format_1() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = |name: &str| dir.path().join(name);
    write_log_with_gaps(&path("log"), &mut Rng::with_seed(1));
    let run = |args: &[&str]| {
        let is_path = |arg: &str| ["log", "copy", "b.tar.gz", "restored"].contains(&arg);
        let args = args
            .iter()
            .map(|it| if is_path(it) { text(&path(it)).to_owned() } else { (*it).to_owned() });
        let args: Vec<String> = args.collect();
        let (code, report) = run_json(&Vec::from_iter(args.iter().map(String::as_str)));
        assert_eq!(code, 0, "{args:?}: {report:#}");
    };
    run(&["verify", "log"]);
    run(&["verify", "log", "--live"]);
    run(&["inspect", "log"]);
    run(&["backup", "log", "b.tar.gz"]);
    run(&["restore", "b.tar.gz", "restored"]);
    run(&["migrate", "log", "copy", "--to", "fastlog"]);
    let format = |name| LogView::open(Arc::new(OsFs), &path(name)).expect("opens").format();
    assert_eq!(["log", "restored", "copy"].map(format), [3, 3, 1]);
    // Every release refuses a log in which a slot of the anchor has an unknown version.
    let versions = |name| {
        [8, 4096 + 8].map(|at| fs::read(path(name).join("anchor.fastlog")).expect("read")[at])
    };
    assert_eq!(["log", "copy"].map(versions), [[3, 3], [1, 1]]);
    for name in ["restored", "copy"] {
        assert_eq!(contents(&path(name)), contents(&path("log")));
    }
}
