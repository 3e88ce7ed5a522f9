//! Whether a server will start, as `verify` prints it.

use raftlog_jobs::assess::{Assessment, Status};
use raftlog_jobs::backup::{GroupNote, Manifest, Provenance};
use raftlog_jobs::operations::verify::Checked;
use raftlog_jobs::session::sources::origin_words;
use raftlog_jobs::verify::Start;
use raftlog_jobs::words;
use raftlog_model::{Code, Durability};
use schemars::JsonSchema;
use serde::Serialize;

use crate::commands::backup::text::{
    FILES_ONLY, NO_STATE_FOUND, is_whole_directory, left_out_words, origin_detail, partial_kind,
};
use crate::commands::verify::verdict::StoreVerdict;
use crate::terminal::envelope::Advised;
use crate::terminal::json_steps::{JsonOption, JsonRemedy};
use crate::terminal::table::detail;

/// `result` of `verify`.
#[derive(Debug, Default, Serialize, JsonSchema)]
#[schemars(rename = "Verdicts")]
pub(crate) struct VerdictsWithStart {
    /// One for each PATH, in the order given.
    pub(crate) stores: Vec<VerdictWithStart>,
}

/// The verdict on one PATH.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct VerdictWithStart {
    #[serde(flatten)]
    verdict: StoreVerdict,
    /// The first word of the text.
    status: Status,
    /// The code of the finding that decides the status; null if there is none.
    cause: Option<Code>,
    /// Who votes in its cluster: `sole`, `several` or `unknown`.
    voters: &'static str,
    /// Present if the log is that of an application whose state raftlog has not checked.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    state_unchecked: bool,
    /// Present if that log is purged, and nothing in it or beside it could replace the earlier entries.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    earlier_entries_uncovered: bool,
    /// Present if no record shows whether the entries before the first one were compacted or lost.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    compaction_unchecked: bool,
    /// For a FastLog: the durability level with which it was last opened, which is -1, 0 or 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    durability: Option<i8>,
    /// For the FastLog of an application: whether it can return to redb without a further answer. `inspect`
    /// says what is missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    rollback_ready: Option<bool>,
    /// What can be done. `repair --in-place` carries out the first option.
    options: Vec<JsonOption>,
    /// Only for a data directory: whether its server will start with all its data.
    #[serde(skip_serializing_if = "Option::is_none")]
    start: Option<Advised<Start>>,
    /// Only for a backup: when it was made, and of what.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) backup: Option<BackupNote>,
}

/// What the manifest of a backup says.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct BackupNote {
    /// RFC 3339, in UTC.
    created_at: String,
    created_unix_s: u64,
    age_s: u64,
    /// The name of the file or directory that was backed up.
    source: String,
    /// `unknown` if the backup makes no claim about a log.
    format: String,
    server: Option<String>,
    /// The node's id; null if its files do not show it.
    node: Option<String>,
    #[serde(flatten)]
    provenance: Provenance,
    /// The sockets, pipes and devices of the source, which the archive does not contain.
    #[serde(skip)]
    skipped: Vec<String>,
    /// See [`is_whole_directory`].
    #[serde(skip)]
    is_whole_directory: bool,
    /// The lines about its origin and its scope.
    #[serde(skip)]
    origin_detail: String,
    /// That of the only group; null if there are several, or if it has no entries.
    last_index: Option<u64>,
    groups: Vec<GroupNote>,
}

impl BackupNote {
    pub(crate) fn of(manifest: &Manifest, provenance: Provenance, now_unix_s: u64) -> BackupNote {
        let Manifest { created_at, created_unix_s, source, format, layout, groups, .. } = manifest;
        BackupNote {
            created_at: created_at.clone(),
            created_unix_s: *created_unix_s,
            age_s: now_unix_s.saturating_sub(*created_unix_s),
            source: source.clone(),
            format: format.clone(),
            server: layout.as_ref().map(|layout| layout.product.clone()),
            node: layout.as_ref().and_then(|layout| layout.node.clone()),
            is_whole_directory: is_whole_directory(&provenance, manifest),
            origin_detail: origin_detail(&provenance, manifest),
            provenance,
            skipped: manifest.skipped_special_files().map(str::to_owned).collect(),
            last_index: groups
                .first()
                .filter(|_| groups.len() == 1)
                .and_then(|only| only.last_index),
            groups: groups.clone(),
        }
    }

    /// What was backed up, and when.
    pub(crate) fn verdict(&self) -> String {
        let kind = match partial_kind(&self.provenance) {
            Some(_) if self.is_whole_directory => "backup of all files in".to_owned(),
            Some(kind) => format!("{kind}, from"),
            None if self.provenance.files_only => "backup of the files in".to_owned(),
            None => "complete backup of".to_owned(),
        };
        words::escaped(&format!("{kind} {}, made {}", self.source, self.created_at))
    }

    /// The lines below the verdict: which node the backup is from, and what it has skipped.
    pub(crate) fn brief_lines(&self) -> String {
        const NAMES_MAX: usize = 5;
        let mut text = format!("  {}", origin_words(&self.provenance));
        if self.is_whole_directory {
            text += &format!("; {}", NO_STATE_FOUND);
        }
        text.push('\n');
        text.extend(left_out_words(&self.provenance).map(|files| format!("  {files}\n")));
        if self.provenance.files_only {
            text += &format!("  {}\n", FILES_ONLY);
        }
        if !self.skipped.is_empty() {
            let names: Vec<&str> =
                self.skipped.iter().take(NAMES_MAX).map(String::as_str).collect();
            let more = if self.skipped.len() > NAMES_MAX { " and more" } else { "" };
            let names = words::escaped_except_backslashes(&names.join(", "));
            text += &format!("  sockets, pipes or devices that were skipped: {names}{more}\n");
        }
        text
    }

    pub(crate) fn last_entry(&self) -> Option<String> {
        self.last_index.map(|last| format!("last entry {}", words::grouped(last)))
    }

    pub(crate) fn text(&self) -> String {
        let last = self
            .last_index
            .map_or(String::new(), |last| format!(", last index {}", words::grouped(last)));
        detail(
            "backup",
            &words::escaped(&format!("of {}{last}, made {}", self.source, self.created_at)),
        ) + &self.origin_detail
    }
}

impl VerdictWithStart {
    pub(crate) fn new(
        verdict: StoreVerdict,
        checked: &Checked,
        backup: Option<BackupNote>,
    ) -> Self {
        let Assessment { status, cause, voters, report, .. } = &checked.assessment;
        VerdictWithStart {
            verdict,
            status: *status,
            cause: cause.as_ref().map(|it| it.code),
            voters: voters.as_str(),
            state_unchecked: report.is_state_unchecked,
            earlier_entries_uncovered: report.is_uncovered,
            compaction_unchecked: !report.unexplained_starts.is_empty(),
            durability: report.durability.map(Durability::as_i8),
            rollback_ready: report.is_rollback_ready,
            options: checked.options.iter().map(JsonOption::from).collect(),
            backup,
            start: report.start.clone().map(|value| Advised {
                remedy: checked.remedy.as_ref().map(JsonRemedy::from),
                value,
            }),
        }
    }
}
