//! The verdicts of `verify` in Prometheus's text format.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::Path;

use raftlog_jobs::backup::{Checked, GroupNote};
use raftlog_jobs::exit::Exit;
use raftlog_jobs::node::{Log, NodeState};
use raftlog_jobs::verify::{Answer, Sizes, Start};
use raftlog_model::Findings;
use raftlog_vfs::Fs;

use crate::commands::verify::verdict::StoreVerdict;

/// Every metric is a gauge, and has the prefix `raftlog_`.
const HELP: &[(&str, &str)] = &[
    ("sound", "1 if there is neither an error nor a warning."),
    ("verify_exit_code", "The exit code for this path alone."),
    ("verify_timestamp_seconds", "When it was verified."),
    ("info", "The format, the server and the node."),
    (
        "will_start",
        "Whether the server will start without data loss: 1 for the answer that applies, else 0.",
    ),
    (
        "rollback_ready",
        "1 if an application's FastLog can return to redb without a further answer.",
    ),
    ("findings", "Number of findings of a severity."),
    ("findings_by_code", "Number of findings with a code."),
    ("first_index", "Index of the first entry."),
    ("last_index", "Index of the last entry, or where an empty log was compacted."),
    ("last_term", "Term of the last entry."),
    ("term", "The current term of the node."),
    ("commit_index", "The commit index, if the log stores it."),
    ("entries", "Number of entries."),
    ("payload_bytes", "Size of their payloads."),
    ("log_size_bytes", "Size of the files of the log."),
    ("log_free_bytes", "Space in these files that is free for reuse."),
    ("disk_free_bytes", "Free space on the file system."),
    ("snapshot_index", "Last index in the newest snapshot."),
    ("snapshot_size_bytes", "Size of the newest snapshot."),
    ("snapshot_age_seconds", "Time since the newest snapshot was written."),
    ("backup_size_bytes", "Size of the archive."),
    ("backup_timestamp_seconds", "When the backup was made."),
    ("backup_age_seconds", "Time since the backup was made."),
];

/// A metric's name, its labels besides the path, and its value.
pub(crate) type Sample = (&'static str, String, u64);

fn label(name: &str, value: impl Display) -> String {
    let value = value.to_string().replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
    format!(",{name}=\"{}\"", value.replace(char::is_control, "\u{fffd}"))
}

fn samples<const N: usize>(labels: &str, values: [(&'static str, Option<u64>); N]) -> Vec<Sample> {
    values.into_iter().filter_map(|(name, value)| Some((name, labels.to_owned(), value?))).collect()
}

fn info(format: &str, server: Option<&str>, node: Option<&str>) -> Sample {
    let labels = [
        ("format", format),
        ("server", server.unwrap_or_default()),
        ("node", node.unwrap_or_default()),
    ];
    ("info", labels.map(|(name, value)| label(name, value)).concat(), 1)
}

fn of_group(note: &GroupNote) -> Vec<Sample> {
    let snapshot = note.snapshot.as_ref();
    samples(
        &label("group", note.group.as_deref().unwrap_or_default()),
        [
            ("first_index", note.first_index),
            ("last_index", note.last_index.or(snapshot.map(|it| it.index))),
            ("last_term", note.last_term),
            ("term", note.hard_state.term),
            ("commit_index", note.hard_state.commit),
            ("snapshot_index", snapshot.map(|it| it.index)),
        ],
    )
}

/// The samples of a store, at the time `now` in seconds since 1970.
pub(crate) fn of_node(format: &str, node: &NodeState, sizes: &Sizes, now: u64) -> Vec<Sample> {
    let age = |log: &Log| Some(now.saturating_sub(*sizes.snapshot_unix_s.get(&log.group)?));
    let member = node.identity.as_ref().map(|identity| identity.id.as_str());
    let mut all = vec![info(format, node.server.map(|server| server.id()), member)];
    all.extend(samples(
        "",
        [
            ("log_size_bytes", sizes.log.map(|space| space.file_bytes)),
            ("log_free_bytes", sizes.log.and_then(|space| space.free_bytes)),
            ("disk_free_bytes", sizes.disk_free_bytes),
        ],
    ));
    for log in &node.logs {
        let mut note = GroupNote::new(&log.group, &log.state, log.last_term());
        note.last_index = note.last_index.or(log.state.covered_id().map(|id| id.index.0));
        all.extend(of_group(&note));
        all.extend(samples(
            &label("group", log.group.name().unwrap_or_default()),
            [("snapshot_size_bytes", log.snapshot_bytes), ("snapshot_age_seconds", age(log))],
        ));
    }
    all
}

/// The samples of the archive at `path`.
pub(crate) fn of_archive(fs: &dyn Fs, path: &Path, checked: &Checked, now: u64) -> Vec<Sample> {
    let made = checked.manifest.as_ref().map(|manifest| manifest.created_unix_s);
    let mut all = samples(
        "",
        [
            ("backup_size_bytes", Some(checked.archive_bytes)),
            ("backup_timestamp_seconds", made),
            ("backup_age_seconds", made.map(|made| now.saturating_sub(made))),
            ("disk_free_bytes", fs.free_bytes(path).ok().flatten()),
        ],
    );
    if let Some(manifest) = &checked.manifest {
        let layout = manifest.layout.as_ref();
        all.push(info(
            &manifest.format,
            layout.map(|it| &*it.product),
            layout.and_then(|it| it.node.as_deref()),
        ));
        all.extend(manifest.groups.iter().flat_map(of_group));
    }
    all
}

/// The samples that every path has, even one that could not be read.
pub(crate) fn of_verdict(
    verdict: &StoreVerdict,
    findings: &Findings,
    start: Option<&Start>,
    (exit, now): (Exit, u64),
) -> Vec<Sample> {
    let is_read = verdict.error.is_none();
    let mut all = samples(
        "",
        [
            ("sound", Some(verdict.sound.into())),
            ("verify_exit_code", Some(exit.code().into())),
            ("verify_timestamp_seconds", Some(now)),
            ("entries", is_read.then_some(verdict.entries)),
            (
                "payload_bytes",
                (is_read && verdict.recorded.is_none()).then_some(verdict.payload_bytes),
            ),
        ],
    );
    let counts = [
        ("error", findings.errors()),
        ("warning", findings.warnings()),
        ("info", findings.infos()),
    ];
    all.extend(counts.map(|(severity, count)| ("findings", label("severity", severity), count)));
    all.extend(
        findings.counts().map(|(code, count, _)| ("findings_by_code", label("code", code), count)),
    );
    for (answer, name) in [(Answer::Yes, "yes"), (Answer::No, "no"), (Answer::Unknown, "unknown")] {
        all.extend(
            start.map(|start| {
                ("will_start", label("answer", name), (start.answer == answer).into())
            }),
        );
    }
    all
}

/// The text for the samples of each path. A series must not occur twice.
pub(crate) fn text(paths: &[(String, Vec<Sample>)]) -> String {
    let family = |(name, help): &(&str, &str)| {
        let of_path = |(path, samples): &(String, Vec<Sample>)| {
            let samples = samples.iter().filter(|(of, ..)| of == name);
            samples
                .map(|(_, labels, value)| (label("path", path) + labels, *value))
                .collect::<Vec<_>>()
        };
        let series: BTreeMap<String, u64> = paths.iter().flat_map(of_path).collect();
        let line = |(labels, value): (&String, &u64)| {
            format!("raftlog_{name}{{{}}} {value}\n", labels.trim_start_matches(','))
        };
        let lines: String = series.iter().map(line).collect();
        (!lines.is_empty())
            .then(|| format!("# HELP raftlog_{name} {help}\n# TYPE raftlog_{name} gauge\n{lines}"))
    };
    HELP.iter().filter_map(family).collect()
}
