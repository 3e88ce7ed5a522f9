//! `formats`: lists what raftlog recognises, reads and writes.

pub mod text;

use std::path::Path;

use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::Result;
use raftlog_jobs::session::{Answer, Session, Sources};
use raftlog_store::redb::schemas;
use raftlog_store::{Format, Holds, SinkOptions, open};

use crate::commands::formats::text::{FormatLimits, FormatLine, Formats, Groups, SchemaLine};
use crate::terminal::Terminal;
use crate::terminal::report::Report;

pub fn run(session: &Session, terminal: &Terminal) -> Result<Exit> {
    terminal.report(session, || {
        let schema = |schema: &'static schemas::Schema| SchemaLine {
            name: schema.name(),
            project: schema.project,
            codec: schema.codec.as_str(),
            known: schema.known,
        };
        let result = Formats {
            formats: Format::ALL.into_iter().map(format_line).collect(),
            redb_schemas: schemas::all().map(schema).collect(),
        };
        let text = result.text(terminal.out);
        Report::new(Answer { result: Some(result), ..Answer::new(Sources::None) }, text)
    })
}

/// Describes what raftlog can do with a format.
fn format_line(format: Format) -> FormatLine {
    let options = SinkOptions::default();
    let written = open::target_profile(format, &options, Path::new("")).ok();
    FormatLine {
        id: format.as_str(),
        read: open::reads(format),
        write: written.is_some(),
        groups: open::profile(format, &options)
            .map(|profile| if profile.holds.many_groups { Groups::Many } else { Groups::One }),
        holds: written.map_or_else(Vec::new, |profile| held_names(&profile.holds)),
        limits: written.map(|profile| FormatLimits {
            index_min: profile.index_min,
            index_usual_min: profile.index_usual_min,
            entry_bytes_max: profile.entry_bytes_max,
        }),
        detect: open::recognised_by(format),
    }
}

/// The names of everything that a format can hold.
fn held_names(holds: &Holds) -> Vec<&'static str> {
    let all = [
        (holds.many_groups, "groups"),
        (holds.holes, "hole"),
        (holds.terms, "term"),
        (holds.appended_at, "appended-at"),
        (holds.extensions, "extensions"),
        (holds.notes, "unknown-fields"),
        (holds.commit, "commit-index"),
        (holds.stable_keys, "stable-keys"),
        (holds.snapshot_marker, "snapshot-marker"),
    ];
    all.into_iter().filter(|(is_held, _)| *is_held).map(|(_, name)| name).collect()
}
