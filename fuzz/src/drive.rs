//! Runs the parsers on an input, and checks the properties that must hold for every input, however
//! damaged.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::opening::open;
use raftlog::backup;
use raftlog::decode::{self, Values};
use raftlog::event::Unobserved;
use raftlog::inspect::{self, EntryQuery, PayloadMode, RecordOptions};
use raftlog::migrate::{self, LossName, RealTargets};
use raftlog::model::{
    Code, Dialect, Entry, EntryKind, GroupId, IndexRange, LogIndex, NodeIds, Severity, SharedBytes,
};
use raftlog::repair;
use raftlog::store::codec::{self, ValueCodec};
use raftlog::store::target::Target;
use raftlog::store::{
    Format, Level, OpenOptions, OpenStore, Reading, SinkOptions, Store, StoreError,
};
use raftlog::verify;
use raftlog::vfs::sim::{Profile, SimClock, SimFs};
use raftlog::vfs::{FileKind, Fs, OpenMode, Vfs};

use crate::archive::MANIFEST_NAME;
use crate::fail;
use crate::input::{Input, parts_with_data};

/// The directory that holds the input's files, on an in-memory file system.
pub const ROOT: &str = "/d";
/// Limits on the groups read per store, and on the entries read per group.
const GROUPS_MAX: usize = 64;
const ENTRIES_MAX: usize = 20_000;

/// Creates the files of an input in [`ROOT`]. Returns `None` if a file name is invalid.
pub fn create_files(input: &Input) -> Option<Arc<dyn Fs>> {
    let fs = SimFs::new(Profile::Kill);
    let root = Path::new(ROOT);
    fs.create_dir(root).ok()?;
    for (name, bytes) in &input.files {
        let path = root.join(name);
        let mut dir = PathBuf::from(ROOT);
        for part in Path::new(name).parent()?.components() {
            dir.push(part);
            if fs.symlink_metadata(&dir).is_err() {
                fs.create_dir(&dir).ok()?;
            }
        }
        let file = fs.open(&path, OpenMode::CreateNew).ok()?;
        file.set_size(bytes.len() as u64).ok()?;
        for (at, len) in parts_with_data(bytes) {
            file.write_at(at as u64, &bytes[at..at + len]).ok()?;
        }
    }
    Some(Arc::new(fs))
}

/// The file `path`, or all files below the directory `path`, with their paths relative to it.
pub fn read_files(fs: &dyn Fs, path: &Path) -> Vec<(String, Vec<u8>)> {
    let content = |path: &Path| {
        let file = fs.open(path, OpenMode::Read).unwrap();
        let mut bytes = vec![0; file.size().unwrap() as usize];
        file.read_at(0, &mut bytes).unwrap();
        bytes
    };
    if fs.metadata(path).unwrap().kind == FileKind::File {
        return vec![(path.file_name().unwrap().to_str().unwrap().to_owned(), content(path))];
    }
    let mut files = Vec::new();
    for (below, metadata) in fs.walk(path, 10_000).unwrap() {
        if metadata.kind == FileKind::File {
            let name = below.strip_prefix(path).unwrap().to_str().unwrap().to_owned();
            files.push((name, content(&below)));
        }
    }
    files
}

/// The readable entries of a group, and the first error.
fn read_entries(store: &dyn Store, group: &GroupId) -> (Vec<Entry>, Option<String>) {
    let (mut entries, mut first_error) = (Vec::new(), None);
    match store.entries(group, IndexRange::ALL) {
        Err(error) => first_error = Some(error.to_string()),
        Ok(found) => {
            for entry in found.take(ENTRIES_MAX) {
                match entry {
                    Ok(located) => entries.push(located.entry),
                    // An entry of an incomplete write is no damage.
                    Err(StoreError::Fault(fault)) if fault.severity < Severity::Error => {}
                    Err(error) => {
                        first_error.get_or_insert(error.to_string());
                    }
                }
            }
        }
    }
    (entries, first_error)
}

/// Checks that reading only the entry heads (index, term and other metadata, without the payload)
/// agrees with reading the entries in full.
fn check_heads(store: &dyn Store, group: &GroupId, entries: &[Entry]) {
    let Ok(heads) = store.heads(group, IndexRange::ALL) else { return };
    let heads: Vec<_> = heads.take(ENTRIES_MAX).flatten().map(|located| located.head).collect();
    if heads.len() != entries.len() {
        let details = format!("{} heads, {} entries", heads.len(), entries.len());
        return fail("property heads-count", details);
    }
    for (head, entry) in heads.iter().zip(entries) {
        let mut expected = entry.head(head.place.clone());
        // An encrypted payload is not returned, but its head has its length.
        expected.payload_len_bytes += store.withheld_bytes(entry.index).unwrap_or(0);
        if expected != *head {
            return fail("property heads-differ", format!("{head:?}\n{expected:?}"));
        }
    }
}

/// Checks that reading a short range from the middle of the log agrees with a full read.
fn check_range(store: &dyn Store, group: &GroupId, entries: &[Entry]) {
    let Some(middle) = entries.get(entries.len() / 2) else { return };
    let Some(range) = IndexRange::new(middle.index, LogIndex(middle.index.0.saturating_add(2)))
    else {
        return;
    };
    let Ok(found) = store.entries(group, range) else { return };
    let found: Vec<_> = found.flatten().map(|located| located.entry).collect();
    let expected: Vec<_> =
        entries.iter().filter(|entry| range.contains(entry.index)).cloned().collect();
    if found != expected {
        let counts = (found.len(), expected.len());
        fail("property part-differs", format!("{range:?}: {counts:?}\n{found:?}\n{expected:?}"));
    }
}

/// Runs everything that `raftlog inspect` can show. Nothing may panic.
fn inspect_all(opened: &OpenStore) {
    let store = opened.store.as_ref();
    let _ = inspect::overview_of(opened.into(), None, true, &mut Unobserved);
    let server = opened.description.server();
    for payload in [PayloadMode::Auto, PayloadMode::Utf8] {
        let mut options = EntryQuery::default();
        options.payload = payload;
        options.server = server;
        let _ = inspect::show_entries(
            store,
            &options,
            &mut |item| {
                if let inspect::EntryItem::Entry(line) = item {
                    let _ = serde_json::to_string(line);
                }
                std::ops::ControlFlow::Continue(())
            },
            &mut Unobserved,
        );
    }
    let _ = inspect::records(
        store,
        &RecordOptions { limit: Some(100_000), ..RecordOptions::default() },
        &mut |_| std::ops::ControlFlow::Continue(()),
        &mut Unobserved,
    );
}

/// `sink` with small pages or segments, so that a short log fills several of them.
fn with_small_pages(to: Format, sink: SinkOptions) -> SinkOptions {
    let (page_bytes, segment_bytes) = match to {
        Format::BoltDb => (Some(1024), None),
        Format::RaftWal => (None, Some(4096)),
        _ => (None, None),
    };
    SinkOptions { page_bytes, segment_bytes, ..sink }
}

/// Migrates a store to `out`, and accepts every loss.
pub fn migrate_to(
    fs: &Arc<dyn Fs>,
    opened: &OpenStore,
    to: Format,
    out: &Path,
) -> Result<migrate::Outcome, migrate::Error> {
    let clock = SimClock::new();
    let target = Target::check(Arc::clone(fs), out, true)?;
    // A request chooses the schema of a redb target, such as `raw` for rows that cannot be decoded.
    let chosen = migrate::Request::to(to).options_for(opened.into())?;
    let options = migrate::Options {
        sink: with_small_pages(to, chosen.sink),
        allow_loss: LossName::ALL.to_vec(),
        accept: migrate::ACCEPTABLE.to_vec(),
        ..migrate::Options::to(to)
    };
    let targets = RealTargets { fs, clock: &clock };
    migrate::run(
        migrate::Source::of(opened.into()),
        target,
        &options,
        &targets,
        &clock,
        &mut Unobserved,
    )
}

/// Migrates a store to the format `to` and opens the target. The migration compares both stores and
/// must find no difference. If nothing was lost, a FastLog target must hold the entries listed in
/// `groups`. If `is_sound` is set, the migration must not report damage.
fn check_migration(
    fs: &Arc<dyn Fs>,
    opened: &OpenStore,
    to: Format,
    groups: &[(GroupId, Vec<Entry>)],
    is_sound: bool,
) {
    let out = Path::new("/out");
    match migrate_to(fs, opened, to, out) {
        Ok(outcome) => {
            let clock = SimClock::new();
            let migrated = match open(fs, &clock, out, &OpenOptions::default()) {
                Ok(migrated) => migrated,
                Err(error) => {
                    // This can be a false alarm: in some formats, a log without groups cannot be
                    // recognised.
                    return fail(&format!("property migrated-{to}-unopened"), error.to_string());
                }
            };
            if to != Format::FastLog {
                return;
            }
            let has_losses = outcome.migration.plan.losses.iter().any(|loss| loss.count > 0);
            for (group, entries) in groups {
                let (found, error) = read_entries(migrated.store.as_ref(), group);
                if !has_losses && (error.is_some() || found != *entries) {
                    let difference = found.iter().zip(entries).find(|(a, b)| a != b);
                    let counts = (found.len(), entries.len());
                    let details = format!("{counts:?} {error:?}\n{difference:?}");
                    fail("property migrated-differs", details);
                }
            }
        }
        // Only raftlog writes a group's note, or a vote that is also among the stable keys. A note
        // that names tables which its schema lacks is forged, and so is a vote that contradicts its
        // keys. It is right that the target is not published.
        Err(migrate::Error::Mismatch { difference, .. })
            if ["state:note", "state:vote", "state:term"]
                .iter()
                .any(|it| difference.contains(it)) => {}
        Err(migrate::Error::Mismatch { difference, .. }) => {
            fail(&format!("property migrate-{to}-mismatch"), difference);
        }
        Err(migrate::Error::Findings { outcome }) if is_sound => {
            let errors = outcome.findings.iter().filter(|fault| fault.severity == Severity::Error);
            let lines: Vec<String> =
                errors.map(|fault| format!("{} {fault}", fault.code)).collect();
            fail(&format!("property sound-not-migrated-{to}"), lines.join("\n"));
        }
        Err(migrate::Error::Store(StoreError::Fault(fault))) if is_sound => {
            fail(&format!("property sound-not-migrated-{to}"), format!("{} {fault}", fault.code));
        }
        Err(_) => {}
    }
}

/// Repairs a store and verifies the result. If the original was sound, `sound_entries` is its entry
/// count, and the repair must keep that many entries. `unreadable` is true if the original is too
/// damaged to open.
fn check_repair(fs: &Arc<dyn Fs>, path: &Path, sound_entries: Option<u64>, unreadable: bool) {
    let clock = SimClock::new();
    let options = OpenOptions::default();
    let watch = &mut raftlog::store::unwatched;
    let Ok(damaged) = raftlog::store::DamagedStore::open(fs, &clock, path, &options, watch) else {
        return;
    };
    let Ok(target) = Target::check(Arc::clone(fs), Path::new("/fixed"), true) else { return };
    let job = repair::Job {
        salvage: damaged.salvage.as_ref(),
        snapshots: damaged.snapshots.as_ref(),
        target,
        dry_run: false,
        redb: &options.redb,
        fs,
        clock: &clock,
    };
    let repair = match repair::run(job, &damaged.description.store, &mut Unobserved) {
        Ok(repair) => repair,
        Err(repair::Error::Mismatch { difference, .. }) => {
            return fail("property repair-mismatch", difference);
        }
        Err(repair::Error::Store(StoreError::Fault(fault))) => {
            return fail("property repair-fault", format!("{} {fault}", fault.code));
        }
        Err(_) => return,
    };
    if let Some(entries) = sound_entries.filter(|entries| *entries > repair.entries) {
        let details = format!("{entries} entries verify, {} are repaired", repair.entries);
        fail("property repair-loses-sound", details);
    }
    let is_complete =
        matches!(repair.wholeness(), repair::Wholeness::Whole | repair::Wholeness::Noted);
    // A log may really be empty: if a checksum proves a correction, or if the checksums of redb lead to
    // empty tables, and no page has an entry. A commit index beyond such a log is `repaired-unsound`.
    let is_proven_by_redb =
        repair.format == Format::Redb.as_str() && repair.unchecked == 0 && repair.unproven == 0;
    let may_be_empty = is_proven_by_redb || !repair.mended.is_empty();
    if unreadable && is_complete && repair.entries == 0 && !may_be_empty {
        fail("property repair-whole-of-nothing", String::new());
    }
    // `told` holds the `--redb-` flags that `repair` reports. They are needed to open a repaired
    // redb file.
    let options = OpenOptions { redb: repair.told.clone(), ..OpenOptions::default() };
    let repaired = match open(fs, &clock, Path::new("/fixed"), &options) {
        Ok(repaired) => repaired,
        Err(error) => return fail("property repaired-unopened", error.to_string()),
    };
    let Ok(verified) = verify::read((&repaired).into(), Level::Full, None, &mut Unobserved)
        .map(|(outcome, _)| outcome)
    else {
        return;
    };
    // The new log is verified without the snapshots of its node, which may cover a hole.
    let snapshots = damaged.snapshots.iter().flat_map(|all| all.list());
    let after_snapshot = snapshots.filter_map(|snapshot| snapshot.index.next()).max();
    let first_error = verified.findings.iter().find(|fault| {
        let is_covered = fault.code == Code::HOLE && fault.index <= after_snapshot;
        fault.severity == Severity::Error && !is_covered
    });
    if let Some(fault) = first_error
        && is_complete
        && repair.broken_rules == 0
    {
        fail("property repaired-unsound", format!("{} {fault}", fault.code));
    }
    if verified.verdict.entries != repair.entries && verified.findings.errors() == 0 {
        let counts = (verified.verdict.entries, repair.entries);
        fail("property repaired-count", format!("entries {counts:?}"));
    }
}

/// Opens a store, reads it and runs other jobs on it. `target` is the name of the fuzz target. For
/// the target `beside`, whose inputs are whole data directories, no migration runs. The bits of
/// `choice` decide which jobs run.
pub fn store(target: &str, input: &Input, choice: u32) {
    let Some(fs) = create_files(input) else { return };
    let path = match input.store_path.as_str() {
        "" => PathBuf::from(ROOT),
        name => Path::new(ROOT).join(name),
    };
    let clock = SimClock::new();
    // This bit selects one of the two ways to read a raft-fastlog file. No other decision uses the
    // bit, so every target format is paired with both ways.
    let reading = if choice & 0x10 != 0 { Reading::Loader } else { Reading::default() };
    let options = OpenOptions { reading, ..OpenOptions::default() };
    let mut sound_entries = None;
    let result = open(&fs, &clock, &path, &options);
    let unreadable = matches!(result, Err(StoreError::Fault(_)));
    if let Ok(opened) = result {
        let verified = verify::read((&opened).into(), Level::Full, None, &mut Unobserved)
            .map(|(outcome, _)| outcome);
        let errors = verified.as_ref().map_or(1, |outcome| outcome.findings.errors());
        let mut groups = Vec::new();
        for group in opened.store.groups().unwrap_or_default().into_iter().take(GROUPS_MAX) {
            let _ = opened.store.state(&group);
            let (entries, error) = read_entries(opened.store.as_ref(), &group);
            match error {
                Some(error) if errors == 0 => fail("property sound-unreadable", error),
                Some(_) => {}
                None => {
                    check_heads(opened.store.as_ref(), &group, &entries);
                    // A search cannot find what damage has put out of order.
                    if errors == 0 || opened.store.format() != Format::RocksDb {
                        check_range(opened.store.as_ref(), &group, &entries);
                    }
                }
            }
            groups.push((group, entries));
        }
        let count: usize = groups.iter().map(|(_, entries)| entries.len()).sum();
        if let (0, Ok(verified)) = (errors, &verified) {
            let all_are_read = groups.len() < GROUPS_MAX && count < ENTRIES_MAX;
            if all_are_read && verified.verdict.entries != count as u64 {
                let details = format!("{} verified, {count} read", verified.verdict.entries);
                fail("property count", details);
            }
            // A repair leaves out the entries of a write that was never completed.
            let finished = |(group, entries): &(GroupId, Vec<Entry>)| {
                let from = opened.store.unfinished_from(group);
                entries.iter().filter(|entry| from.is_none_or(|from| entry.index < from)).count()
                    as u64
            };
            sound_entries = Some(groups.iter().map(finished).sum());
        }
        inspect_all(&opened);
        let _ = opened.store.check(Level::Quick, &mut |_| std::ops::ControlFlow::Continue(()));
        let to = match choice % 16 {
            0 => Some(Format::BoltDb),
            1 => Some(Format::RaftWal),
            2 => Some(Format::RaftFastlog),
            3 if choice & 64 == 0 => Some(Format::Redb),
            4..8 => Some(Format::FastLog),
            _ => None,
        };
        if let Some(to) = to.filter(|_| target != "beside") {
            check_migration(&fs, &opened, to, &groups, errors == 0);
        }
    }
    // Repair a quarter of the sound stores, and half of the damaged stores.
    if choice & 0x300 == 0 || sound_entries.is_none() && choice & 0x100 == 0 {
        // A repair leaves out the deleted entries that the loader of raft-fastlog brings back.
        check_repair(&fs, &path, sound_entries.filter(|_| reading != Reading::Loader), unreadable);
    }
}

/// Verifies and restores a backup. It must be restored if it is sound, and refused if it is
/// damaged.
pub fn archive(input: &Input) {
    // If there is a manifest, pack the files into a backup. Otherwise the first file is the backup.
    let bytes = match input.file(MANIFEST_NAME) {
        Some(_) => match crate::archive::build(input) {
            Some(bytes) => bytes,
            None => return,
        },
        None => input.files.first().map(|(_, bytes)| bytes.clone()).unwrap_or_default(),
    };
    let input = Input { files: vec![("a.tar.gz".to_owned(), bytes)], ..Input::default() };
    let Some(fs) = create_files(&input) else { return };
    let path = Path::new(ROOT).join("a.tar.gz");
    let checked = backup::verify(&fs, &path, Level::Full, &mut Unobserved);
    // An archive from elsewhere is verified, but never restored.
    let is_sound =
        checked.is_ok_and(|checked| checked.findings.errors() == 0 && checked.foreign.is_none());
    let options = backup::RestoreOptions::default();
    let source = backup::Source::File(path);
    let restored = backup::restore(&fs, source, Path::new("/r"), options, &mut Unobserved);
    match restored {
        Err(error) if is_sound => fail("property sound-not-restored", error.to_string()),
        Ok(_) if !is_sound => fail("property damaged-restored", String::new()),
        _ => {}
    }
}

/// How the programs and libraries encode memberships.
const DIALECTS: [Dialect; 13] = [
    Dialect::Any,
    Dialect::Hashicorp,
    Dialect::OpenraftJson,
    Dialect::OpenraftMsgpack,
    Dialect::OpenraftPostcard(NodeIds::Numbers),
    Dialect::OpenraftPostcard(NodeIds::Names),
    Dialect::OpenraftBincode(NodeIds::Numbers),
    Dialect::OpenraftBincode(NodeIds::Names),
    Dialect::Sorock,
    Dialect::Sofa,
    Dialect::RaftRs,
    Dialect::DEngine,
    Dialect::Dqlite,
];

/// Decodes a payload with the decoder of each server, and as each entry kind.
/// Nothing may panic.
pub fn payload(data: &[u8]) {
    let decoders = raftlog::store::servers::all().filter_map(|server| server.entries.decoder);
    for decoder in decoders.map(Some).chain([None]) {
        for values in [Values::Sizes, Values::Shown] {
            let decoded =
                decode::payload_as_json(decoder, Dialect::Any, EntryKind::Command, data, values);
            if let Some(decoded) = decoded {
                let _ = decoded.value.to_string();
            }
        }
    }
    for kind in EntryKind::ALL {
        for dialect in DIALECTS {
            let decoded = decode::payload_as_json(None, dialect, kind, data, Values::Shown);
            if let Some(decoded) = decoded {
                let _ = decoded.value.to_string();
            }
            let _ = decode::membership(dialect, kind, data);
            let _ = decode::decodes_as_membership(dialect, kind, data);
        }
        // Apply the membership change twice. The second time, the server has already been added or
        // removed.
        let mut servers = Vec::new();
        decode::apply_membership_change(Dialect::Any, kind, data, &mut servers);
        decode::apply_membership_change(Dialect::Any, kind, data, &mut servers);
    }
}

/// Decodes the values that stores keep in their tables: encoded entries and state. Reading only the
/// head of an entry (its metadata without the payload) must agree with decoding all of it.
/// Re-encoding a decoded entry must produce the same bytes, or in the `raft-log` encoding, bytes
/// that decode to the same entry. The first two bytes of `data` are the key, which is the entry's
/// index.
pub fn values(data: &[u8]) {
    let Some((key, value)) = data.split_first_chunk::<2>() else { return };
    let key = LogIndex(u16::from_le_bytes(*key).into());
    let buffer = SharedBytes::from(value);
    for &codec in ValueCodec::IN_REDB {
        let decoded = codec.decode_in(&buffer, 0..value.len(), key);
        let head = codec.head_in(&buffer, 0..value.len(), key);
        match (&decoded, &head) {
            (Ok(decoded), Ok(head)) if decoded.head() != *head => {
                let details = format!("{:?}\n{head:?}", decoded.head());
                fail(&format!("property codec-head {}", codec.as_str()), details);
            }
            (Ok(_), Err(_)) | (Err(_), Ok(_)) => {
                let details = format!("{decoded:?}\n{head:?}");
                fail(&format!("property codec-head {}", codec.as_str()), details);
            }
            _ => {}
        }
        if let Ok(decoded) = &decoded {
            let mut encoded = Vec::new();
            let can_encode = codec.encode(&decoded.entry, &mut encoded).is_ok();
            let is_usual = decoded.index_inside == key && decoded.trailing_bytes == 0;
            if codec == ValueCodec::RaftLog {
                // Unusual fields may change their position, but must keep their values.
                let buffer = SharedBytes::from(encoded.clone());
                let again = codec.decode_in(&buffer, 0..encoded.len(), key);
                if can_encode && again.as_ref().map(|again| &again.entry) != Ok(&decoded.entry) {
                    let entry = &decoded.entry;
                    let details = format!("{value:02x?}\n{encoded:02x?}\n{entry:?}\n{again:?}");
                    fail("property codec-again raft-log", details);
                }
            } else if can_encode && is_usual && encoded != value {
                let details = format!("{value:02x?}\n{encoded:02x?}\n{:?}", decoded.entry);
                fail(&format!("property codec-back {}", codec.as_str()), details);
            }
        }
        // None of these may panic.
        let _ = codec.term_and_kind_if_index_matches(value, key);
        let _ = codec.log_id(value);
        let _ = codec.hard_state(value);
        let _ = codec.snapshot(value);
        let _ = codec.number(value);
    }
    let _ = codec::peer_list(value);
    check_raft_wal_entry(&buffer, value);
}

/// Checks an entry as hashicorp/raft-wal encodes it. There are two ways to read its head: a fast
/// path for entries of the usual form, and a general path. They must agree.
fn check_raft_wal_entry(buffer: &SharedBytes, value: &[u8]) {
    let (fast_head, head) = (codec::usual_wal_head(value), codec::wal_head(value));
    if fast_head.is_some() && fast_head != head.clone().ok() {
        fail("property wal-head", format!("{fast_head:?}\n{head:?}"));
    }
    let entry = codec::decode_wal(buffer, 0..value.len());
    if entry.is_ok() != head.is_ok() {
        fail("property wal-entry", format!("{entry:?}\n{head:?}"));
    }
    if let Ok(entry) = entry {
        let mut encoded = Vec::new();
        if codec::encode_wal(&entry, &mut encoded).is_ok() {
            let len = encoded.len();
            let again = codec::decode_wal(&SharedBytes::from(encoded), 0..len);
            if again.as_ref() != Ok(&entry) {
                fail("property wal-back", format!("{entry:?}\n{again:?}"));
            }
        }
    }
}
