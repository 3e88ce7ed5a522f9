//! Damages stores of every format: flips bits, truncates files, overwrites ranges and changes
//! lengths. Reading a damaged store must not panic, and the work that it takes (progress reports,
//! records and entries) must be bounded by the file size. Every wrong entry and every loss must be
//! reported. The module [`formats`] has the rules for each format, and the module [`targeted`]
//! tests damage that is specific to one format.

#![allow(clippy::print_stderr)]

mod formats;
mod targeted;

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions as FileOptions};
use std::ops::{ControlFlow, Range};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::support::opening::open;
use raftlog::event::Unobserved;
use raftlog::model::{Code, Entry, Findings, GroupId, IndexRange, LogState, Place, Severity};
use raftlog::store::{Level, OpenOptions, StoreError};
use raftlog::verify;
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};
use raftlog::vfs::sim::{Dice, Seed};

use crate::support::{ci_or_deep, etcd, quick_or_ci, share_of_time};

const DAMAGED_SNAPSHOT: Code = Code::R109;
const TORN_TAIL: Code = Code::R114;
const DAMAGE: Code = Code::R115;
const MISSING_FILES: Code = Code::R116;
const LEFTOVER: Code = Code::R117;
const OLDER_DATABASE_COMMIT: Code = Code::R123;
const NO_SNAPSHOT: Code = Code::R126;

/// Per-format rules: which files and fields to damage, and which damage raftlog must detect.
pub struct FormatRules {
    /// Unpacks the stores into a directory.
    stores: fn(&Path) -> Vec<PathBuf>,
    options: fn() -> OpenOptions,
    /// Whether the test damages this file of a store.
    can_damage: fn(&Path) -> bool,
    /// Offset and width in bytes of integer fields in a record. The test overwrites them with wrong
    /// values.
    integer_fields: &'static [(usize, usize)],
    /// Whether every entry is covered by a checksum.
    has_checksums: bool,
    /// Whether an entry without a finding is always right, even if other entries are damaged.
    unreported_entries_are_correct: bool,
    /// Whether this damage can add or change entries in a way that the format cannot detect.
    may_invent: fn(&Case<'_>) -> bool,
    /// Whether this damage can remove entries or state in a way that the format cannot detect.
    may_lose: fn(&Case<'_>) -> bool,
    /// Additional checks to run on a damaged store that still opens.
    extra_check: fn(&Case<'_>),
}

/// Rules for a format that covers everything with checksums.
pub const WITH_CHECKSUMS: FormatRules = FormatRules {
    stores: |_| Vec::new(),
    options: || OpenOptions { alone: true, ..OpenOptions::default() },
    can_damage: |_| true,
    integer_fields: &[],
    has_checksums: true,
    unreported_entries_are_correct: true,
    may_invent: |_| false,
    may_lose: |_| false,
    extra_check: |_| {},
};

/// The contents of a store as raftlog reads them, and its findings.
#[derive(Default)]
pub struct Contents {
    entries: BTreeMap<(GroupId, u64), (Entry, Option<Place>)>,
    states: BTreeMap<GroupId, LogState>,
    findings: Findings,
    /// Kind and byte range of each record.
    records: Vec<(String, Place)>,
    /// Whether an entry could not be read, or has a finding of its own.
    has_bad_entries: bool,
}

impl Contents {
    fn has(&self, code: Code) -> bool {
        self.findings.with_code(code) > 0
    }

    /// The offset at which a torn tail is reported.
    fn torn_from(&self) -> Option<u64> {
        let torn = self.findings.iter().find(|finding| finding.code == TORN_TAIL)?;
        Some(torn.place.as_ref()?.offset_bytes)
    }

    /// Whether raftlog reports an error or a warning that it does not report for the sound store.
    fn has_new_problem(&self, sound: &Contents) -> bool {
        let count = |contents: &Contents| contents.findings.errors() + contents.findings.warnings();
        let mut problems = self.findings.iter().filter(|fault| fault.severity > Severity::Info);
        let is_torn_earlier =
            self.torn_from().zip(sound.torn_from()).is_some_and(|(now, before)| now < before);
        self.has_bad_entries
            || is_torn_earlier
            || count(self) > count(sound)
            || problems.any(|fault| !sound.has(fault.code))
    }
}

/// Checks, scans, reads and verifies a store. Returns `None` if raftlog refuses to open it.
pub fn read(path: &Path, options: &OpenOptions) -> Option<Contents> {
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    // Other tests spawn processes. Between fork and exec, a child shares this process's open files
    // and their locks, so a lock may be held briefly.
    let options = OpenOptions { lock_timeout: Duration::from_secs(10), ..options.clone() };
    let opened = match open(&fs, &OsClock, path, &options) {
        Ok(opened) => opened,
        Err(
            StoreError::Fault(_)
            | StoreError::Hidden { .. }
            | StoreError::NotFound { .. }
            | StoreError::Unsupported { .. },
        ) => return None,
        Err(other) => panic!("{other}"),
    };
    let store = opened.store.as_ref();
    let mut steps = 0u64;
    let mut step = || {
        steps += 1;
        ControlFlow::Continue(())
    };
    for level in [Level::Quick, Level::Full] {
        match store.check(level, &mut |_| step()) {
            Ok(_) | Err(StoreError::Fault(_)) => {}
            Err(other) => panic!("{other}"),
        }
    }
    let mut contents = Contents::default();
    let scanned = store.scan(&mut |record| {
        contents.records.push((record.kind, record.place));
        step()
    });
    scanned.expect("scan");
    store.space().expect("space");
    store.other_contents();
    for group in store.groups().expect("groups") {
        contents.states.insert(group.clone(), store.state(&group).expect("state"));
        for item in store.entries(&group, IndexRange::ALL).expect("entries") {
            let _continue = step();
            match item {
                Ok(located) if located.faults.is_empty() => {
                    let key = (group.clone(), located.entry.index.0);
                    let entry = (located.entry, located.place);
                    assert!(contents.entries.insert(key, entry).is_none(), "duplicate index");
                }
                Ok(_) | Err(StoreError::Fault(_)) => contents.has_bad_entries = true,
                Err(other) => panic!("{other}"),
            }
        }
    }
    let size: u64 = store.files().iter().map(|file| file.size_bytes).sum();
    assert!(steps <= 64 + size / 4, "{steps} steps in {size} bytes");
    let outcome =
        verify::read((&opened).into(), raftlog::store::Level::Full, None, &mut Unobserved)
            .map(|(outcome, _)| outcome)
            .expect("verified");
    contents.findings = outcome.findings;
    Some(contents)
}

/// The number of errors with this `code`.
fn errors_with(findings: &Findings, code: raftlog::model::Code) -> u64 {
    findings.counts().find(|(own, ..)| *own == code).map_or(0, |(.., errors)| errors)
}

/// How a file is damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// One bit is flipped.
    Flip,
    /// A number is replaced by a wrong one.
    WrongNumber,
    /// A range is overwritten by zeros, by noise or by other parts of the file.
    Overwrite,
    /// The file is truncated.
    Cut,
}

/// One change to a file: `bytes` is written at offset `at`. For [`Kind::Cut`], the file is
/// truncated at `at` and `bytes` is empty. `file` is an index into [`Subject::files`].
pub struct Damage {
    kind: Kind,
    file: usize,
    at: usize,
    bytes: Vec<u8>,
}

/// A store before it is damaged.
pub struct Subject {
    path: PathBuf,
    options: OpenOptions,
    /// The files to damage, with their original bytes.
    files: Vec<(PathBuf, Vec<u8>)>,
    /// The contents before the damage.
    sound: Contents,
}

/// A store after one [`Damage`] was applied.
pub struct Case<'a> {
    subject: &'a Subject,
    damage: &'a Damage,
    /// The contents after the damage.
    after: &'a Contents,
}

impl Subject {
    pub fn new(path: PathBuf, rules: &FormatRules) -> Subject {
        let mut files = match path.is_dir() {
            true => etcd::contents(&path),
            false => vec![(path.clone(), fs::read(&path).expect("a file"))],
        };
        files.retain(|(path, _)| (rules.can_damage)(path));
        let options = (rules.options)();
        // If raftlog finds no log in the undamaged store, the expected contents are empty. In that
        // case raftlog must not find a log in the damaged store either.
        let sound = read(&path, &options).unwrap_or_default();
        Subject { path, options, files, sound }
    }

    /// The byte ranges of the records in a file.
    pub fn records(&self, file: usize) -> Vec<Range<usize>> {
        let path = &self.files[file].0;
        let here = self.sound.records.iter().filter(|(_, place)| *place.file == **path);
        let range = |place: &Place| {
            let at = place.offset_bytes as usize;
            at..(at + place.len_bytes as usize).min(self.files[file].1.len())
        };
        here.map(|(_, place)| range(place)).filter(|range| !range.is_empty()).collect()
    }

    /// Damages a file, reads the store, and restores the file. Returns `None` if raftlog refuses
    /// the store.
    pub fn read_damaged(&self, damage: &Damage) -> Option<Contents> {
        let Damage { file, at, bytes, .. } = damage;
        let (path, whole) = &self.files[*file];
        let file = FileOptions::new().write(true).open(path).expect("opened");
        match damage.kind {
            Kind::Cut => file.set_len(*at as u64).expect("cut"),
            _ => file.write_all_at(bytes, *at as u64).expect("written"),
        }
        let after = read(&self.path, &self.options);
        let end = if damage.kind == Kind::Cut { whole.len() } else { at + bytes.len() };
        file.write_all_at(&whole[*at..end], *at as u64).expect("restored");
        after
    }

    /// Damages the store and checks what raftlog reads in it. Returns whether raftlog noticed the
    /// damage, or `None` if it refused the store.
    pub fn check_damaged(&self, rules: &FormatRules, damage: &Damage) -> Option<bool> {
        let after = self.read_damaged(damage)?;
        Case { subject: self, damage, after: &after }.check(rules);
        Some(after.has_new_problem(&self.sound))
    }
}

impl Case<'_> {
    fn description(&self) -> String {
        let Damage { kind, at, bytes, .. } = self.damage;
        format!("{kind:?} at {at} of {}, {} bytes", self.path().display(), bytes.len())
    }

    /// The path of the damaged file.
    fn path(&self) -> &Path {
        &self.subject.files[self.damage.file].0
    }

    /// The file's contents before the damage.
    fn original(&self) -> &[u8] {
        &self.subject.files[self.damage.file].1
    }

    /// Whether the damage changed a byte in the range `place`.
    fn changes(&self, place: &Place) -> bool {
        let Damage { at, bytes, .. } = self.damage;
        let from = (place.offset_bytes as usize).max(*at);
        let to = ((place.offset_bytes + place.len_bytes) as usize).min(at + bytes.len());
        *place.file == *self.path()
            && (from..to).any(|byte| bytes[byte - at] != self.original()[byte])
    }

    /// Whether the damaged file looks as if nothing had been written after one of the offsets in
    /// `ends`. These are offsets at which a complete write ends, so a reader may be unable to tell
    /// such a file from a shorter log.
    fn seems_to_end_at(&self, ends: &[usize]) -> bool {
        let Damage { kind, at, bytes, .. } = self.damage;
        let original = self.original();
        let is_empty = |rest: &[u8]| rest.iter().all(|byte| *byte == 0);
        if *kind == Kind::Cut {
            return *at == 0
                || ends.iter().any(|end| original.get(*end..*at).is_some_and(is_empty));
        }
        let differs = |(new, old): (&u8, &u8)| new != old;
        let first = bytes.iter().zip(&original[*at..]).position(differs).unwrap_or(0);
        // A record begins with an 8-byte length. If the file is all zeros from somewhere inside
        // that field onwards, the record looks like unused space.
        let is_in_length = ends.iter().any(|end| (*end..end + 8).contains(&(at + first)));
        is_in_length && is_empty(&bytes[first..]) && is_empty(&original[at + bytes.len()..])
    }

    fn check(&self, rules: &FormatRules) {
        let Case { subject, after, .. } = self;
        let (sound, case) = (&subject.sound, self.description());
        (rules.extra_check)(self);
        let is_noticed = after.has_new_problem(sound);
        if (!is_noticed || rules.unreported_entries_are_correct) && !(rules.may_invent)(self) {
            for (key, (entry, place)) in &after.entries {
                let is_same = sound.entries.get(key).is_some_and(|(before, _)| before == entry);
                let is_changed = || place.as_ref().is_some_and(|place| self.changes(place));
                // Without checksums, a changed byte can produce a different but valid entry.
                let is_right = is_same || !rules.has_checksums && is_changed();
                assert!(is_right, "{case}: entry {key:?} is wrong but reported as sound");
            }
        }
        if is_noticed || (rules.may_lose)(self) {
            return;
        }
        assert_eq!(after.entries.len(), sound.entries.len(), "{case}: lost entries, not reported");
        let is_same = after.states == sound.states
            || !rules.has_checksums && self.changes_only_keys_or_only_values();
        assert!(is_same, "{case}: changed state, not reported: {:?}", after.states);
    }

    /// Whether the damage may have overwritten only the names or only the values of stable keys:
    /// either all names, or the lengths of all values, are unchanged. Servers store their term and
    /// vote under these keys.
    fn changes_only_keys_or_only_values(&self) -> bool {
        let keys_and_lens = |contents: &Contents| -> (Vec<Vec<u8>>, Vec<usize>) {
            let stable = contents.states.values().flat_map(|state| &state.stable);
            stable.map(|(key, value)| (key.clone(), value.bytes.len())).unzip()
        };
        let ((keys, lens), (old_keys, old_lens)) =
            (keys_and_lens(self.after), keys_and_lens(&self.subject.sound));
        self.damage.kind != Kind::Cut && (keys == old_keys || lens == old_lens)
    }
}

/// Chooses random damage to one file. Half the offsets fall in the first 34 bytes of a record.
struct RandomDamage<'a> {
    subject: &'a Subject,
    rules: &'a FormatRules,
    file: usize,
    records: Vec<Range<usize>>,
    dice: Dice,
}

impl RandomDamage<'_> {
    /// A random number below `bound`.
    fn below(&mut self, bound: usize) -> usize {
        self.dice.below(bound as u64) as usize
    }

    fn random_record(&mut self) -> Range<usize> {
        let whole = 0..self.subject.files[self.file].1.len();
        if self.records.is_empty() {
            return whole;
        }
        let chosen = self.below(self.records.len());
        self.records[chosen].clone()
    }

    /// An offset, and the bytes to write there.
    fn choose(&mut self, kind: Kind) -> (usize, Vec<u8>) {
        let whole = &self.subject.files[self.file].1;
        let record = self.random_record();
        let near_record_start = record.start + self.below(record.len().min(34));
        // Large files are mostly unused space, so prefer the part that holds records.
        let used = self.records.iter().map(|record| record.end).max().unwrap_or(whole.len());
        let end = if self.below(4) == 0 { whole.len() } else { used };
        let any = self.below(end);
        let at = if self.below(2) == 0 { near_record_start } else { any };
        match kind {
            Kind::Flip => (at, vec![whole[at] ^ 1 << self.below(8)]),
            Kind::Cut => {
                let boundary = (record.end + self.below(3)).saturating_sub(1).min(whole.len() - 1);
                (if self.below(2) == 0 { boundary } else { any }, Vec::new())
            }
            Kind::WrongNumber => {
                let numbers = self.rules.integer_fields;
                let (offset, width) = numbers[self.below(numbers.len())];
                let wrong = [u64::MAX, 0, 1, 7, 1 << 31, 1 << 40, 1 << 55, u64::MAX >> 1];
                let wrong = wrong[self.below(wrong.len())].to_le_bytes();
                let at = (record.start + offset).min(whole.len());
                (at, wrong[..width.min(whole.len() - at)].to_vec())
            }
            Kind::Overwrite => {
                let len = (1 + self.below(4096)).min(whole.len() - at);
                let other = self.random_record();
                let bytes = match self.below(5) {
                    0 => vec![0; len],
                    1 => vec![0; whole.len() - at],
                    2 => (0..len).map(|_| self.below(256) as u8).collect(),
                    3 => whole[other.start..other.end.min(other.start + whole.len() - at)].to_vec(),
                    _ => return swapped(whole, record, other),
                };
                (at, bytes)
            }
        }
    }
}

/// Swaps two records. Returns the offset of the earlier record, and the new bytes from there to the
/// end of the later record. Overlapping records are left unchanged.
fn swapped(whole: &[u8], one: Range<usize>, other: Range<usize>) -> (usize, Vec<u8>) {
    let (low, high) = if one.start <= other.start { (one, other) } else { (other, one) };
    if low.end > high.start {
        return (low.start, Vec::new());
    }
    let parts = [&whole[high.clone()], &whole[low.end..high.start], &whole[low.clone()]];
    (low.start, parts.concat())
}

/// How often the test tries each kind of damage on a file. This adds up to about 50 attempts per
/// format at the test level `quick`, about 200 at `ci`, and 13,000 per file at `deep`.
fn attempts(files: usize) -> [(Kind, usize); 4] {
    let times = quick_or_ci(1, 4);
    let count = |few: usize, full: usize| ci_or_deep((few * times).div_ceil(files), full);
    [
        (Kind::Flip, count(24, 10_000)),
        (Kind::Cut, count(10, 1_000)),
        (Kind::WrongNumber, count(8, 1_000)),
        (Kind::Overwrite, count(8, 1_000)),
    ]
}

/// Damages every store of a format, and checks what raftlog reads.
fn damage(rules: &FormatRules) {
    let dir = tempfile::tempdir().expect("directory");
    let subjects: Vec<Subject> =
        (rules.stores)(dir.path()).into_iter().map(|path| Subject::new(path, rules)).collect();
    let files_total = subjects.iter().map(|subject| subject.files.len()).sum();
    let attempts = attempts(files_total);
    let (mut tried, mut opened, mut noticed) = (0, 0, 0);
    for subject in &subjects {
        let files = subject.files.iter().enumerate();
        for (file, (path, whole)) in files.filter(|(_, (_, whole))| !whole.is_empty()) {
            let dice = Dice::new(Seed(whole.len() as u64).part(file as u64));
            let records = subject.records(file);
            let mut random = RandomDamage { subject, rules, file, records, dice };
            for (kind, count) in attempts {
                let has_time = share_of_time(files_total * attempts.len());
                for number in (0..count).take_while(|_| has_time()) {
                    // If `rules.integer_fields` is empty, a `WrongNumber` attempt has no bytes to
                    // write, and is skipped.
                    let (mut at, mut bytes) = (0, Vec::new());
                    if kind == Kind::Flip && whole.len() * 8 <= count {
                        // Flip every bit of a small file.
                        at = number % whole.len();
                        bytes.push(whole[at] ^ 1 << (number / whole.len() % 8));
                    } else if kind != Kind::WrongNumber || !rules.integer_fields.is_empty() {
                        (at, bytes) = random.choose(kind);
                    }
                    let changes_nothing = whole.get(at..at + bytes.len()) == Some(&bytes[..]);
                    if kind != Kind::Cut && changes_nothing {
                        continue;
                    }
                    let damage = Damage { kind, file, at, bytes };
                    let is_noticed = subject.check_damaged(rules, &damage);
                    tried += 1;
                    opened += u32::from(is_noticed.is_some());
                    noticed += u32::from(is_noticed != Some(false));
                }
            }
            assert!(
                fs::read(path).expect("a file") == *whole,
                "{} was not restored",
                path.display()
            );
        }
    }
    eprintln!("{tried} cases in {files_total} files");
    assert!(opened > 5 && noticed > 5, "{opened} opened, {noticed} refused or reported");
}
