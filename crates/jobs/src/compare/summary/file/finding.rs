//! The findings in a summary.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use raftlog_model::{Code, FaultKind, Finding, Findings, GroupId, LogIndex, Place, StoredFinding};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::compare::summary::file::lossy;

/// So many findings of each code are kept.
const FINDINGS_PER_CODE: usize = 5;
/// Enough for any number. A longer value may be data, which a summary must not hold.
const QUOTED_BYTES_MAX: usize = 24;

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub(super) struct FindingNote {
    code: String,
    severity: String,
    message: String,
    /// Empty for the unnamed group.
    group: Option<Vec<String>>,
    index: Option<u64>,
    /// File, offset and length.
    place: Option<(PathBuf, u64, u64)>,
}

impl FindingNote {
    pub(super) fn all(findings: &Findings) -> Vec<FindingNote> {
        let mut counts = BTreeMap::new();
        let is_among_first = |finding: &&Finding| {
            let count =
                counts.entry((finding.code, finding.severity, finding.group.clone())).or_insert(0);
            *count += 1;
            *count <= FINDINGS_PER_CODE
        };
        findings.iter().filter(is_among_first).map(FindingNote::of).collect()
    }

    fn of(finding: &Finding) -> FindingNote {
        let StoredFinding { code, severity, message, group, index, place } = finding.stored();
        FindingNote {
            code,
            severity,
            message: match (finding.code, &finding.facts) {
                // A decoder may quote what it could not read, and a damaged key may hold any bytes.
                (Code::UNDECODABLE, _) => "a record cannot be decoded".to_owned(),
                (_, FaultKind::Field { what, found, .. }) if found.len() > QUOTED_BYTES_MAX => {
                    format!("{what} is invalid")
                }
                _ => message,
            },
            group: group.map(|group| group.name().map(str::to_owned).into_iter().collect()),
            index: index.map(|index| index.0),
            place: place.map(|place| (lossy(&place.file), place.offset_bytes, place.len_bytes)),
        }
    }

    pub(super) fn read_all(notes: Vec<FindingNote>, host: &str) -> Findings {
        let stored = |FindingNote { code, severity, message, group, index, place }| StoredFinding {
            code,
            severity,
            message,
            group: group
                .map(|name| name.first().map_or(GroupId::Unnamed, |name| GroupId::named(name))),
            index: index.map(LogIndex),
            place: place.map(|(file, offset_bytes, len_bytes)| {
                let file = Path::new(&format!("{host}:{}", file.display())).into();
                Place { file, offset_bytes, len_bytes }
            }),
        };
        notes.into_iter().map(stored).map(StoredFinding::read).collect()
    }
}
