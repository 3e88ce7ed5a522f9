//! The damage rules for each format: which stores to damage, and what damage the format cannot
//! detect. `integer_fields` lists the offset and size of numeric fields to corrupt. `may_invent`
//! selects the cases in which entries may be added or changed undetected, and `may_lose` those in
//! which they may be lost undetected.

use crate::damage::errors_with;
use std::fs;
use std::path::{Path, PathBuf};

use raftlog::model::Code;
use raftlog::store::{OpenOptions, Reading};

use super::{
    Case, DAMAGE, DAMAGED_SNAPSHOT, FormatRules, Kind, MISSING_FILES, TORN_TAIL, WITH_CHECKSUMS,
    damage,
};
use crate::support::dumps::unpacked;
use crate::support::etcd::{self, Frame, frames};
use crate::support::{
    bolt, ci_or_deep, is_tested, quick_or_ci, raft_engine, raft_fastlog, raft_wal, raftlog, redb,
    redb_names, result_of, rocksdb, text, used_len,
};

const BOLTDB: FormatRules = FormatRules {
    stores: |dir| {
        let all = bolt::DUMPED.iter().chain(&bolt::UNDUMPED);
        all.filter(|one| is_tested(one.fixture)).map(|one| bolt::file(one, dir)).collect()
    },
    // The page type, count and overflow, and the first fields of the page's elements.
    integer_fields: &[
        (8, 2),
        (10, 2),
        (12, 4),
        (16, 4),
        (20, 4),
        (24, 4),
        (28, 4),
        (32, 4),
        (40, 8),
    ],
    has_checksums: false,
    ..WITH_CHECKSUMS
};

#[test]
fn boltdb() {
    damage(&BOLTDB);
}

const REDB: FormatRules = FormatRules {
    stores: |dir| {
        let schemas = ["redb-schema", "redb-real"]
            .into_iter()
            .flat_map(|archive| redb_names(archive).into_iter().map(move |name| (archive, name)));
        let others = [
            ("redb-twins", "twin-golib-bolt2-novote"),
            ("redb-basic", "compacted"),
            ("redb-unclean", "live-copy"),
            ("redb-unclean", "unclean"),
            ("redb-unclean", "unclean-eventual-v2"),
            ("redb-groups", "groups"),
        ];
        let others = others.map(|(archive, name)| (archive, name.to_owned()));
        let copy = |(archive, name): (&str, String)| {
            let path = dir.join(format!("{name}.redb"));
            fs::copy(redb(archive, &name), &path).expect("copied");
            path
        };
        schemas.chain(others).map(copy).collect()
    },
    // The page type and count, and the end offsets of the first values.
    integer_fields: &[(0, 1), (2, 2), (4, 4), (8, 4)],
    // Reported damage to the state can hide the encoding. The rows are then shown undecoded.
    may_invent: |Case { subject, after, .. }| {
        let mut states = after.states.values().zip(subject.sound.states.values());
        after.has_new_problem(&subject.sound) && states.any(|(now, old)| now.schema != old.schema)
    },
    ..WITH_CHECKSUMS
};

#[test]
fn redb_files() {
    damage(&REDB);
}

const FASTLOG: FormatRules = FormatRules {
    stores: |dir| {
        let (from, path) = (redb("redb-empty", "only-logs"), dir.join("fastlog"));
        let words = ["migrate", text(&from), text(&path), "--to", "fastlog"];
        let (code, out, err) = result_of(&raftlog(words));
        assert!(matches!(code, 0 | 3), "{out}\n{err}");
        vec![path]
    },
    // Checksum and length of a frame; its type, flags and number; its sequence number.
    integer_fields: &[(0, 4), (4, 4), (8, 8), (16, 8)],
    unreported_entries_are_correct: false,
    ..WITH_CHECKSUMS
};

#[test]
fn fastlog() {
    damage(&FASTLOG);
}

/// This format has no checksums. A file truncated between two records looks as if the later records
/// were never written.
const RAFT_FASTLOG: FormatRules = FormatRules {
    stores: |dir| {
        let all = raft_fastlog::ALL.iter().filter(|one| is_tested(one.fixture));
        all.map(|one| raft_fastlog::unpacked(one, dir)).collect()
    },
    // Count or length after the marker; index, term and length of the first entry.
    integer_fields: &[(1, 8), (9, 8), (17, 8), (26, 8)],
    has_checksums: false,
    unreported_entries_are_correct: false,
    may_invent: |case| {
        matches!(case.damage.kind, Kind::Overwrite | Kind::Cut)
            || touches_record(case, "delete range")
    },
    may_lose: |case| {
        let Case { subject, damage, after } = case;
        let places = after.entries.values().map(|(_, place)| place.as_ref().expect("a place"));
        let changed = places.filter(|place| case.changes(place)).count();
        let is_lost = |key: &&_| !after.entries.contains_key(key);
        let lost = subject.sound.entries.keys().filter(is_lost).count();
        // If the damage changes an entry's index, the entry normally adds one to `lost`, for its
        // old index, and one to `changed`, for its new index. But if another entry replaces it at
        // the new index, it adds nothing to `changed`. That is why `lost` may exceed `changed` by
        // one.
        damage.kind != Kind::Flip
            || touches_record(case, "delete range")
            || touches_record(case, "set")
            || lost <= changed + 1
    },
    extra_check: |case| {
        if case.damage.kind == Kind::Cut {
            let records = case.subject.records(case.damage.file);
            let is_boundary = records.iter().any(|record| record.end == case.damage.at);
            assert_eq!(case.after.has(TORN_TAIL), !is_boundary, "{}", case.description());
            assert!(!case.after.has(DAMAGE), "{}", case.description());
        }
    },
    ..WITH_CHECKSUMS
};

/// Whether the damage changed a record of this kind, or made one appear.
fn touches_record(case: &Case<'_>, kind: &str) -> bool {
    let records = case.subject.sound.records.iter().chain(&case.after.records);
    records.into_iter().any(|(name, place)| name.starts_with(kind) && case.changes(place))
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn raft_fastlog_without_deleted_entries() {
    damage(&RAFT_FASTLOG);
}

/// tidwall/raft-fastlog's own loader brings back deleted entries, so this test only checks that
/// reading neither panics nor takes too long.
#[test]
fn raft_fastlog_in_loader_mode() {
    let options = || OpenOptions { reading: Reading::Loader, ..(WITH_CHECKSUMS.options)() };
    damage(&FormatRules {
        options,
        may_invent: |_| true,
        may_lose: |_| true,
        extra_check: |_| {},
        ..RAFT_FASTLOG
    });
}

const RAFT_WAL_HEADER_BYTES: usize = 32;

const RAFT_WAL: FormatRules = FormatRules {
    stores: |dir| {
        let all = [&raft_wal::TWO_SEGMENTS].into_iter().chain(&raft_wal::DUMPED);
        let copy = |one: &raft_wal::Bundled| {
            let whole = raft_wal::unpacked(one, dir);
            raft_wal::shortened_copy(&whole, &dir.join(format!("copy-{}", one.fixture)))
        };
        all.take(ci_or_deep(2, 5)).map(copy).collect()
    },
    can_damage: is_segment,
    // Type and length of a frame.
    integer_fields: &[(0, 1), (4, 4)],
    // If the newest segment is truncated after its header or a batch, nothing shows that later
    // batches existed.
    may_lose: |case| {
        let ends = [vec![RAFT_WAL_HEADER_BYTES], batch_ends(case)].concat();
        is_newest(case) && case.seems_to_end_at(&ends)
    },
    extra_check: |case| {
        let Case { subject, damage, after } = case;
        let (ends, description) = (batch_ends(case), case.description());
        let findings = &after.findings;
        if damage.kind == Kind::Cut && is_newest(case) {
            // hashicorp/raft-wal always allocates the whole segment, so a shorter file was copied
            // incompletely.
            assert!(errors_with(findings, MISSING_FILES) == findings.errors(), "{description}");
        }
        // A batch that is followed by two complete batches cannot be an interrupted write.
        let complete_end = ends.len().checked_sub(3).map_or(0, |at| ends[at]);
        let has_lost_entries = after.entries.len() < subject.sound.entries.len();
        if damage.kind == Kind::Flip && has_lost_entries && damage.at < complete_end {
            assert!(findings.errors() > 0, "{description}: {findings:?}");
        }
    },
    ..WITH_CHECKSUMS
};

fn is_segment(path: &Path) -> bool {
    path.extension().is_some_and(|suffix| suffix == "wal")
}

/// Whether the damage is in the newest segment.
fn is_newest(case: &Case<'_>) -> bool {
    case.damage.file + 1 == case.subject.files.len()
}

/// The end offsets of the batches in the damaged segment. Each ends with an 8-byte commit frame.
fn batch_ends(case: &Case<'_>) -> Vec<usize> {
    let commits = case.subject.sound.records.iter().filter(|(kind, _)| kind == "commit");
    let here = commits.filter(|(_, place)| *place.file == *case.path());
    here.map(|(_, place)| place.offset_bytes as usize + 8).collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn raft_wal_segments() {
    damage(&RAFT_WAL);
}

/// The segment list in `wal-meta.db` has no checksum, so a changed number may hide entries or bring
/// back deleted ones. The contents of an entry must never change, though.
#[test]
fn raft_wal_metadata() {
    damage(&FormatRules {
        can_damage: |path| !is_segment(path),
        integer_fields: &[],
        may_invent: |case| {
            let sound = &case.subject.sound.entries;
            let mut entries = case.after.entries.iter();
            entries
                .all(|(key, (entry, _))| sound.get(key).is_none_or(|(before, _)| before == entry))
        },
        may_lose: |_| true,
        extra_check: |_| {},
        ..RAFT_WAL
    });
}

const RAFT_ENGINE: FormatRules = FormatRules {
    stores: |dir| {
        let all = ["conflict", "replay-order", "tikv", "compacted", "rewritten", "v1-files"];
        all[..ci_or_deep(2, 6)].iter().map(|name| raft_engine::unpacked(name, dir)).collect()
    },
    can_damage: |path| !path.ends_with("LOCK") && !text(path).ends_with(".reserved"),
    // Length of a batch, and the offset at which its items begin.
    integer_fields: &[(0, 8), (8, 8)],
    unreported_entries_are_correct: false,
    // A file that ends between two batches looks as if the later batches were never written.
    // Batches have no sequence numbers, so reordering goes undetected too.
    may_invent: |case| ends_at_batch(case) || is_reordered(case),
    may_lose: |case| ends_at_batch(case) || is_reordered(case),
    ..WITH_CHECKSUMS
};

fn ends_at_batch(case: &Case<'_>) -> bool {
    let batches = raft_engine::batches(case.original());
    let mut ends: Vec<usize> = batches.iter().map(|batch| batch.end).collect();
    ends.extend(batches.first().map(|batch| batch.start));
    case.seems_to_end_at(&ends)
}

/// Whether the file has all of its batches, but in a different order.
fn is_reordered(case: &Case<'_>) -> bool {
    let before = case.original();
    let (at, bytes) = (case.damage.at, &case.damage.bytes);
    let after = [&before[..at], bytes, &before[(at + bytes.len()).min(before.len())..]].concat();
    let sorted = |file: &[u8]| {
        let batches = raft_engine::batches(file).into_iter();
        let mut batches: Vec<Vec<u8>> = batches.map(|batch| file[batch].to_vec()).collect();
        batches.sort();
        batches
    };
    case.damage.kind == Kind::Overwrite && sorted(&after) == sorted(before)
}

#[test]
fn raft_engine_files() {
    damage(&RAFT_ENGINE);
}

const ETCD: FormatRules = FormatRules {
    stores: |dir| {
        let all = [
            etcd::BASIC,
            etcd::SNAP,
            etcd::WRITTEN_BY_WAL_PACKAGE,
            etcd::INSTALLED,
            etcd::OVERWRITE,
            etcd::TORN,
        ];
        let names = all.into_iter().take(ci_or_deep(3, 6));
        names.map(|name| copy_trimmed_etcd_segments(name, &dir.join(name))).collect()
    },
    can_damage: is_segment,
    // Length of a frame, and type of a record.
    integer_fields: &[(0, 8), (9, 1)],
    unreported_entries_are_correct: false,
    // If only zeros follow a record, the log looks as if the later records were never written:
    // their entries are gone, and the entries they replaced are back.
    may_invent: ends_at_frame,
    may_lose: ends_at_frame,
    extra_check: |case| {
        let Case { subject, damage, after } = case;
        let description = case.description();
        match damage.kind {
            Kind::Cut => check_cut_segment(case),
            // A record that is reported as torn cannot get worse.
            _ if subject.sound.torn_from().is_some_and(|torn| damage.at as u64 >= torn) => {}
            Kind::WrongNumber => {
                assert!(after.has_new_problem(&subject.sound), "{description}: not reported");
            }
            Kind::Flip => {
                let is_in_data = |frame: &Frame| {
                    (frame.data_at..frame.data_at + frame.data.len()).contains(&damage.at)
                };
                // An interrupted write leaves a sector of zeros with no record after it. A flipped
                // bit leaves no such sector, so raftlog must report it as damage, not as an
                // interrupted write.
                let is_right = after.has(DAMAGE) || !frames(case.original()).iter().any(is_in_data);
                assert!(is_right, "{description}: not called damaged");
            }
            Kind::Overwrite => {}
        }
    },
    ..WITH_CHECKSUMS
};

fn ends_at_frame(case: &Case<'_>) -> bool {
    case.seems_to_end_at(&frame_ends(case.original()))
}

/// Copies the segments of a bundled etcd log to `to`. Drops most of the 64 MB that etcd
/// preallocates for each segment.
pub fn copy_trimmed_etcd_segments(archive: &str, to: &Path) -> PathBuf {
    const RESERVED: usize = 16 << 10;
    fs::create_dir_all(to).expect("directory");
    for (path, mut bytes) in etcd::contents(&etcd::wal(archive)) {
        if is_segment(&path) {
            let used = used_len(&bytes);
            // Zeros at the end of the last payload belong to the payload.
            let end = frame_ends(&bytes).last().copied().unwrap_or_default();
            bytes.truncate((used.next_multiple_of(8) + RESERVED).max(end));
            fs::write(to.join(path.file_name().expect("a name")), bytes).expect("written");
        }
    }
    to.to_owned()
}

fn frame_ends(segment: &[u8]) -> Vec<usize> {
    frames(segment).iter().map(|frame| frame.end).collect()
}

/// Checks the findings for a truncated etcd segment.
fn check_cut_segment(case: &Case<'_>) {
    let Case { damage, after, .. } = case;
    let (len, description) = (damage.at, case.description());
    let ends = frame_ends(case.original());
    if len >= *ends.last().expect("records") {
        return;
    }
    let is_boundary = len == 0 || ends.contains(&len);
    let found = [TORN_TAIL, DAMAGE, MISSING_FILES].map(|code| after.has(code));
    if is_newest(case) {
        let is_incomplete = !is_boundary || last_entry_term_is_unsaved(&case.original()[..len]);
        // etcd never leaves a segment without metadata.
        let lacks_metadata = is_boundary && len <= ends[0];
        assert_eq!(found, [is_incomplete, false, lacks_metadata], "{description}");
        // The current term may have been in the lost part, so raftlog must not report the term as
        // too low (R106) or missing (R113).
        assert!(!after.has(Code::R106) && !after.has(Code::R113), "{description}");
        return;
    }
    // A cut inside a record is damage. A cut after a complete record breaks the checksum chain to
    // the next segment, which shows that part of the log is missing. A segment without its metadata
    // is damaged too. The chain starts at the first segment's metadata, and cannot be checked if
    // that record is lost.
    let lacks_metadata = len <= ends[0];
    let breaks_chain = is_boundary && !(damage.file == 0 && lacks_metadata);
    assert_eq!(found, [false, !is_boundary || lacks_metadata, breaks_chain], "{description}");
}

/// Whether the last entry has a higher term than the last HardState record. etcd saves such an
/// entry and the HardState in one write, so `true` means that the write was torn.
fn last_entry_term_is_unsaved(bytes: &[u8]) -> bool {
    let varint = |bytes: &[u8]| {
        let len = bytes.iter().position(|byte| byte & 0x80 == 0).expect("ends") + 1;
        bytes[..len].iter().rev().fold(0, |all, byte| all << 7 | u64::from(byte & 0x7f))
    };
    let (mut current_term, mut last_entry_term) = (0, 0);
    for frame in frames(bytes) {
        match frame.kind {
            // An entry: its type, then its term.
            2 => last_entry_term = varint(&frame.data[3..]),
            // A HardState, which begins with the current term.
            3 => current_term = varint(&frame.data[1..]),
            _ => {}
        }
    }
    last_entry_term > current_term
}

#[test]
fn etcd_segments() {
    damage(&ETCD);
}

/// A Dgraph log file begins with 30,000 slots of 32 bytes, one for each entry.
const DGRAPH_SLOTS_BYTES: usize = 30_000 * 32;

/// Dgraph's log has no checksums. An entry with a changed byte still looks valid, and a changed
/// term goes unnoticed if it is between the terms of the neighbouring entries.
const DGRAPH: FormatRules = FormatRules {
    stores: |dir| {
        let all = ["plain", "installed", "snapshot", "server-alpha", "conflict"];
        all[..ci_or_deep(quick_or_ci(1, 2), 5)].iter().map(|name| trim_dgraph(name, dir)).collect()
    },
    can_damage: is_segment,
    // An entry's length prefix, then the term, index, offset and kind in its slot.
    integer_fields: &[(0, 4), (0, 8), (8, 8), (16, 8), (24, 8)],
    has_checksums: false,
    unreported_entries_are_correct: false,
    // The first 8 bytes of each slot are the term.
    may_invent: |case| case.damage.at < DGRAPH_SLOTS_BYTES && case.damage.at % 32 < 8,
    // The loss of entries after the commit index cannot be detected, because the log looks as if
    // they had never been written.
    may_lose: |case| {
        let Case { subject, after, .. } = case;
        let commits = subject.sound.states.values().filter_map(|state| state.hard.commit);
        let commit = commits.map(|commit| commit.0).max().unwrap_or_default();
        let is_lost = |key: &&_| !after.entries.contains_key(key);
        let mut lost = subject.sound.entries.keys().filter(is_lost).peekable();
        lost.peek().is_some() && lost.all(|(_, index)| *index > commit)
    },
    ..WITH_CHECKSUMS
};

/// Unpacks a Dgraph log and trims the unused space after its last entry. Entries begin at 1 MiB.
fn trim_dgraph(name: &str, dir: &Path) -> PathBuf {
    let path = unpacked("dgraph", name, dir);
    for file in fs::read_dir(&path).expect("list") {
        let file = file.expect("a file").path();
        let bytes = fs::read(&file).expect("read");
        if is_segment(&file) {
            fs::write(&file, &bytes[..(used_len(&bytes) + 64).clamp(1 << 20, bytes.len())])
                .expect("written");
        }
    }
    path
}

#[test]
fn dgraph_entries() {
    damage(&DGRAPH);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn dgraph_state() {
    damage(&FormatRules {
        can_damage: |path| !is_segment(path),
        // Length of the state, and index of the snapshot.
        integer_fields: &[(0, 4), (0, 8)],
        // Without the snapshot, the entries that it covers belong to the log again.
        may_invent: |case| case.damage.kind == Kind::Overwrite,
        may_lose: |case| {
            let (before, after) = (&case.subject.sound.entries, &case.after.entries);
            let has_more =
                after.len() > before.len() && before.keys().all(|it| after.contains_key(it));
            (case.damage.kind == Kind::Overwrite && has_more) || (DGRAPH.may_lose)(case)
        },
        ..DGRAPH
    });
}

#[test]
fn dqlite_segments() {
    damage(&FormatRules {
        stores: |dir| vec![unpacked("dqlite", "recovered", dir).join("n2")],
        can_damage: |path| path.file_name().is_some_and(|name| name.as_encoded_bytes()[0] == b'0'),
        // The number of entries in a batch, then term and length of its first entry.
        integer_fields: &[(8, 8), (16, 8), (28, 4)],
        // No batch stores its index, so batches that have changed places look right.
        may_invent: |case| {
            let records = case.subject.records(case.damage.file);
            case.damage.kind == Kind::Overwrite
                && records.iter().any(|it| it.start == case.damage.at)
        },
        ..WITH_CHECKSUMS
    });
}

/// d-engine's log has no checksums.
const D_ENGINE: FormatRules = FormatRules {
    stores: |dir| {
        let all = ["file-plain", "node-file/storage", "file-conflict"];
        let store = |name: &&str| {
            let archive = name.split('/').next().expect("a name");
            unpacked("d-engine", archive, dir);
            dir.join(name)
        };
        all.iter().map(store).collect()
    },
    // An entry's length, index, term and payload length.
    integer_fields: &[(0, 8), (9, 1), (11, 1), (13, 1)],
    has_checksums: false,
    unreported_entries_are_correct: false,
    // A log truncated after an entry looks as if the later entries were never written.
    may_lose: |case| {
        let records = case.subject.records(case.damage.file);
        let is_boundary = |at| at == 0 || records.iter().any(|record| record.end == at);
        case.damage.kind == Kind::Cut && is_boundary(case.damage.at)
    },
    ..WITH_CHECKSUMS
};

#[test]
fn d_engine() {
    damage(&D_ENGINE);
}

/// Damages the files next to etcd's log. raftlog must report damage to the newest snapshot. Damage
/// to the other files must not change the log.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn etcd_snapshots_and_key_value_store() {
    damage(&FormatRules {
        stores: |dir| {
            let member = |name: &&str| {
                let member = dir.join(name).join("member");
                copy_trimmed_etcd_segments(name, &member.join("wal"));
                fs::create_dir(member.join("snap")).expect("directory");
                let snapshots = etcd::wal(name).parent().expect("a member").join("snap");
                for (path, bytes) in etcd::contents(&snapshots) {
                    let to = member.join("snap").join(path.file_name().expect("a name"));
                    fs::write(to, bytes).expect("written");
                }
                dir.join(name)
            };
            let all = [etcd::SNAP, etcd::INSTALLED, etcd::OVERWRITE];
            all[..ci_or_deep(1, 3)].iter().map(member).collect()
        },
        options: OpenOptions::default,
        can_damage: |path| !is_segment(path),
        integer_fields: &[],
        may_invent: |_| false,
        may_lose: |_| false,
        extra_check: |case| {
            let files = &case.subject.files;
            let newest = files
                .iter()
                .rposition(|(path, _)| path.extension().is_some_and(|suffix| suffix == "snap"));
            if newest == Some(case.damage.file) {
                assert!(case.after.has(DAMAGED_SNAPSHOT), "{}: not reported", case.description());
            }
        },
        ..ETCD
    });
}

const ROCKSDB: FormatRules = FormatRules {
    stores: |dir| {
        let all = rocksdb::ALL.into_iter().take(ci_or_deep(5, 7));
        all.map(|store| rocksdb::unpack(store, dir)).collect()
    },
    can_damage: |path| path.extension().is_some_and(|suffix| suffix == "log" || suffix == "sst"),
    // Checksum, length and type of a record.
    integer_fields: &[(0, 4), (4, 2), (6, 1)],
    // If part of RocksDB's write-ahead log is damaged, RocksDB shows the values that the damaged
    // records would have replaced, and so does raftlog.
    unreported_entries_are_correct: false,
    // A log that ends at a record boundary looks as if the later records were never written: their
    // entries are gone, and the entries they replaced are back.
    may_invent: log_ends_at_record,
    may_lose: log_ends_at_record,
    ..WITH_CHECKSUMS
};

fn log_ends_at_record(case: &Case<'_>) -> bool {
    let records = case.subject.records(case.damage.file);
    let ends: Vec<usize> = records.iter().map(|record| record.end).collect();
    case.path().extension().is_some_and(|suffix| suffix == "log") && case.seems_to_end_at(&ends)
}

#[test]
fn rocksdb_logs_and_tables() {
    damage(&ROCKSDB);
}

/// The MANIFEST records which tables are in use. Without it, replaced entries can come back, and
/// raftlog must report that.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn rocksdb_manifest() {
    damage(&FormatRules {
        can_damage: |path| !(ROCKSDB.can_damage)(path),
        integer_fields: &[],
        ..ROCKSDB
    });
}
