//! The text and JSON for the verdict of `verify` on a store or an archive.

use std::collections::BTreeMap;

use raftlog_jobs::advice::Locations;
use raftlog_jobs::backup::{self, Foreign};
use raftlog_jobs::{verify, words};
use raftlog_model::{Code, Findings};
use schemars::JsonSchema;
use serde::Serialize;

use crate::terminal::envelope::ErrorNote;
use crate::terminal::findings;
use crate::terminal::style::Paint;
use crate::terminal::table::detail;

/// The verdict on one PATH.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct StoreVerdict {
    /// The path as the operator gave it.
    pub path: String,
    /// Its format; `archive` for an archive; null when it was not recognised.
    pub format: Option<String>,
    /// `quick` or `full`.
    pub level: String,
    /// Whether there is neither an error nor a warning; false if there is no verdict.
    pub sound: bool,
    /// Groups verified, or recorded in the archive.
    pub groups: u64,
    /// Entries that could be decoded. For a backup, the indexes that its manifest records.
    pub entries: u64,
    /// Bytes of their payloads.
    pub payload_bytes: u64,
    /// Bytes of the files that were verified.
    pub checked_bytes: u64,
    /// Bytes of an incomplete write at the end of the log.
    pub torn_bytes: u64,
    /// Number of structures of each kind in the files, such as pages or segments.
    pub containers: BTreeMap<String, u64>,
    /// Only for a backup of a log: the verdict on the store when it was backed up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recorded: Option<backup::Verdict>,
    /// Only for an archive that was not written by `raftlog backup`: what kind of archive it is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub foreign: Option<String>,
    /// Why there is no verdict; null if there is one.
    pub error: Option<ErrorNote>,
}

impl StoreVerdict {
    /// The verdict on a store that was verified.
    pub(crate) fn of_store(verdict: verify::Verdict) -> StoreVerdict {
        StoreVerdict {
            path: verdict.path,
            format: Some(verdict.format),
            level: verdict.level,
            sound: verdict.sound,
            groups: verdict.groups,
            entries: verdict.entries,
            payload_bytes: verdict.payload_bytes,
            checked_bytes: verdict.checked_bytes,
            torn_bytes: verdict.torn_bytes,
            containers: verdict.containers,
            ..StoreVerdict::default()
        }
    }

    /// The verdict on an archive that was verified. `sound` means no errors and no warnings.
    pub(crate) fn of_archive(
        path: String,
        level: String,
        checked: &backup::Checked,
        sound: bool,
    ) -> StoreVerdict {
        let manifest = checked.manifest.as_ref();
        let entries = |group: &backup::GroupNote| {
            group.last_index?.checked_sub(group.first_index?)?.checked_add(1)
        };
        StoreVerdict {
            path,
            format: Some("archive".to_owned()),
            level,
            sound,
            groups: manifest.map_or(0, |manifest| manifest.groups.len() as u64),
            entries: manifest
                .iter()
                .flat_map(|manifest| &manifest.groups)
                .filter_map(entries)
                .fold(0, u64::saturating_add),
            checked_bytes: checked.checked_bytes,
            containers: BTreeMap::from([("files".to_owned(), checked.files)]),
            recorded: manifest
                .filter(|manifest| !manifest.is_files_only())
                .map(|manifest| manifest.verdict.clone()),
            foreign: checked.foreign.as_ref().map(Foreign::words),
            ..StoreVerdict::default()
        }
    }

    /// The result for a store or archive that could not be verified.
    pub(crate) fn of_failure(path: String, level: String, error: ErrorNote) -> StoreVerdict {
        StoreVerdict { path, level, error: Some(error), ..StoreVerdict::default() }
    }

    /// Whether it is about a log, and not about an archive or a file with a server's state.
    pub(super) fn has_entries(&self) -> bool {
        self.groups > 0 || !self.format.as_deref().is_some_and(has_no_entries)
    }

    pub(super) fn entries_in_groups(&self) -> String {
        let entries = words::count(self.entries, "entry", "entries");
        match self.groups {
            0 | 1 => entries,
            groups => format!("{entries} in {} groups", words::grouped(groups)),
        }
    }

    /// All that was checked and found, with more `lines` before the findings.
    pub(crate) fn details(
        &self,
        lines: &str,
        found: &Findings,
        elapsed_ms: u64,
        locations: &Locations,
        paint: Paint,
    ) -> String {
        if self.error.is_some() {
            let why = match found.with_code(Code::UNFINISHED_CHANGE) {
                0 => "  because of this damage, nothing else can be read\n",
                _ => "  nothing else can be read until the change is finished or reverted\n",
            };
            return [why, lines, &findings::text(found, locations, paint)].concat();
        }
        let count = |(plural, number): (&String, &u64)| {
            let singular = match (plural.strip_suffix("ies"), plural.strip_suffix("ches")) {
                (Some(stem), _) => format!("{stem}y"),
                (_, Some(stem)) => format!("{stem}ch"),
                _ => plural.strip_suffix('s').unwrap_or(plural).to_owned(),
            };
            words::count(*number, &singular, plural)
        };
        let counts = self.containers.iter().filter(|(_, number)| **number > 0).map(count);
        let counts = counts.collect::<Vec<_>>().join(", ");
        let counts = if counts.is_empty() { "empty" } else { &counts };
        let level_note = match self.level.as_str() {
            "quick" => "; --level quick does not read all payloads",
            _ => "",
        };
        let checksum_note = match self.format.as_deref() {
            Some("boltdb") => "; BoltDB has no checksums",
            _ => "",
        };
        let (checked, format) = (words::size(self.checked_bytes), self.format.as_deref());
        let mut text = String::new();
        let mut line = |label: &str, value: &str| text.push_str(&detail(label, value));
        let path = words::escaped_except_backslashes(&self.path);
        line("path", &format!("{path}   {}", format.unwrap_or("unknown")));
        line("contents", &format!("{counts}; {checked} verified{level_note}{checksum_note}"));
        if let Some(foreign) = &self.foreign {
            line("archive", &words::escaped_except_backslashes(foreign));
        }
        match &self.recorded {
            // A warning among the findings says why the store was not verified.
            Some(recorded) if recorded.sound.is_none() => {}
            Some(recorded) => line("store", &recorded_verdict_text(recorded)),
            // Nothing is known about the entries in an archive without a manifest.
            None if !self.has_entries() => {}
            None => {
                let payload = words::size(self.payload_bytes);
                line("entries", &format!("{}, {payload} of payload", self.entries_in_groups()));
            }
        }
        if self.torn_bytes > 0 {
            line("torn tail", &words::size(self.torn_bytes));
        }
        line("findings", findings::counts(found).as_deref().unwrap_or("none"));
        let elapsed = paint.faint(format!("in {}", words::duration(elapsed_ms)));
        text + lines + &findings::text(found, locations, paint) + &format!("  {elapsed}\n")
    }
}

/// The verdict on a store, as its archive records it.
pub(crate) fn recorded_verdict_text(recorded: &backup::Verdict) -> String {
    if let Some(reason) = &recorded.not_judged {
        return format!(
            "raftlog could not check it when it was backed up: {}",
            words::escaped(reason)
        );
    }
    if recorded.has_only_lack() {
        let store = if recorded.warnings == 0 { "intact" } else { "without errors" };
        return format!("{store} when it was backed up, but the backup is INCOMPLETE");
    }
    if recorded.lack().is_some() {
        return "the backup is INCOMPLETE, and the packed files alone are DAMAGED".to_owned();
    }
    match findings::counts_of(recorded.errors, recorded.warnings, 0) {
        None => {
            let level = recorded.level.as_deref().unwrap_or("unknown");
            format!("intact when it was backed up ({level} check)")
        }
        Some(counts) if recorded.errors > 0 => {
            format!("DAMAGED when it was backed up: {counts}")
        }
        Some(counts) => format!("readable when it was backed up, with {counts}"),
    }
}

/// Whether this is the format of an archive, or of a file with a server's state.
fn has_no_entries(format: &str) -> bool {
    let mut state_files =
        raftlog_store::servers::all().filter_map(|server| server.files.state_file);
    ["archive", verify::SNAPSHOT_FORMAT].contains(&format)
        || state_files.any(|file| file.format == format)
}
