//! The result of `raftlog formats`.

use raftlog_jobs::words;
use schemars::JsonSchema;
use serde::Serialize;

use crate::terminal::style::Paint;
use crate::terminal::table::Grid;
use crate::terminal::wrapping::wrap;

/// The `result` field in the JSON output of `formats`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub(crate) struct Formats {
    /// Every format that raftlog recognises.
    pub formats: Vec<FormatLine>,
    /// The schemas that raftlog uses to find a log in a redb file.
    pub redb_schemas: Vec<SchemaLine>,
}

/// One way to store a Raft log in redb tables.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub(crate) struct SchemaLine {
    /// The name to pass to `--redb-schema`.
    pub name: &'static str,
    /// The project that uses it.
    pub project: &'static str,
    /// The entry encoding, as passed to `--redb-codec`.
    pub codec: &'static str,
    /// Whether the project uses fixed table names.
    pub known: bool,
}

/// A log format and what raftlog can do with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub(crate) struct FormatLine {
    /// The id to pass to `--from` and `--to`.
    pub id: &'static str,
    /// Whether raftlog reads it.
    pub read: bool,
    /// Whether raftlog writes it.
    pub write: bool,
    /// Whether it holds one log or many; null if raftlog neither reads nor writes it.
    pub groups: Option<Groups>,
    /// What a target of this format can hold. `migrate` uses the same names for losses.
    pub holds: Vec<&'static str>,
    /// Limits of a target; null if raftlog does not write it.
    pub limits: Option<FormatLimits>,
    /// How raftlog recognises it.
    pub detect: &'static str,
}

/// How many logs a store holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Groups {
    /// One.
    One,
    /// Many.
    Many,
}

/// Limits of a format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub(crate) struct FormatLimits {
    /// The lowest index that the format can store.
    pub index_min: u64,
    /// The lowest index allowed in a log converted from another format.
    #[serde(skip)]
    pub index_usual_min: u64,
    /// The maximum size of an encoded entry.
    pub entry_bytes_max: u64,
}

impl Formats {
    /// The formats as a table.
    pub(crate) fn text(&self, paint: Paint) -> String {
        let mut grid = Grid::new(&["format", "read", "write", "groups", "recognised by"]);
        let yes_no = |yes: bool| if yes { "yes" } else { "no" }.to_owned();
        for format in &self.formats {
            grid.row([
                format.id.to_owned(),
                yes_no(format.read),
                yes_no(format.write),
                match format.groups {
                    Some(Groups::One) => "one".to_owned(),
                    Some(Groups::Many) => "many".to_owned(),
                    None => "-".to_owned(),
                },
                format.detect.to_owned(),
            ]);
        }
        let mut text = grid.render(paint, "");
        for format in self.formats.iter().filter(|format| !format.holds.is_empty()) {
            let limit = format.limits.map_or(String::new(), |limits| {
                let FormatLimits { index_min, index_usual_min, entry_bytes_max } = limits;
                let exception = match index_min < index_usual_min {
                    true => format!(", or from {index_min} if the source has the same schema"),
                    false => String::new(),
                };
                let bytes = words::size(entry_bytes_max);
                format!("; entries up to {bytes}, indexes from {index_usual_min}{exception}")
            });
            let holds = format!("{} can store {}{limit}", format.id, format.holds.join(", "));
            text.push_str(&format!("\n{}\n", wrap(&holds, paint.width).join("\n  ")));
        }
        let mut schemas = Grid::new(&["schema", "codec", "project"]);
        for schema in &self.redb_schemas {
            schemas.row([schema.name, schema.codec, schema.project].map(str::to_owned));
        }
        text + "\nSupported redb schemas:\n\n" + &schemas.render(paint, "")
    }
}
