//! `schema`: prints the JSON Schema of a command's output. A test keeps the files current.

pub mod types;

use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::{Failure, Kind, Result};

use crate::terminal::Terminal;

macro_rules! schemas {
    ($($name:literal),*) => {
        [$(($name, include_str!(concat!("../../../schemas/", $name, ".json")))),*]
    };
}

const SCHEMAS: &[(&str, &str)] = &schemas![
    "inspect", "verify", "migrate", "compact", "backup", "restore", "diff", "compare", "recover",
    "simulate", "repair", "formats", "bench", "summary", "rewind", "export", "apply", "revert",
    "discard", "ls", "get", "dump", "rollback"
];

pub fn run(terminal: &Terminal, command: &str) -> Result<Exit> {
    // The parser only accepts names that have a schema.
    let Some((_, schema)) = SCHEMAS.iter().find(|(name, _)| *name == command) else {
        return Err(Failure::new(Kind::Internal, format!("the schema of {command} is missing")));
    };
    terminal.print_text(schema)
}
