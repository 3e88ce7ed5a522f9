//! Shell-quoted paths and flags for the commands that hints suggest.

use std::ffi::OsStr;
use std::path::Path;

use crate::backup::Exclusion;
use crate::model::GroupId;
use crate::store::redb::described::LogLayout;
use crate::store::{RedbSchema, unused_name};
use crate::vfs::os::OsFs;

pub use crate::store::{quoted, quoted_path};

/// The quoted path for a file that a suggested command creates: `path` with `suffix` appended. If
/// that file exists, a number is added so that the command neither fails nor overwrites it.
pub fn new_path(path: &Path, suffix: &str) -> String {
    quoted_path(&unused_name(&OsFs, path, suffix))
}

/// The flag that selects `group`, with a leading space.
pub fn group_flag(group: Option<&GroupId>) -> String {
    match group {
        Some(GroupId::Named(name)) => format!(" --group={}", quoted(OsStr::new(name.as_ref()))),
        Some(GroupId::Unnamed) => " --unnamed".to_owned(),
        None => String::new(),
    }
}

/// The flag with which `backup` leaves out exactly the path `below` its source.
pub fn exclude_flag(below: &Path) -> String {
    format!("--exclude {}", quoted(Exclusion::pattern_for(below).as_ref()))
}

/// The flags that locate the log in a redb file.
pub const REDB_FLAGS: [&str; 7] = [
    "redb-layout",
    "redb-schema",
    "redb-logs-table",
    "redb-conf-table",
    "redb-codec",
    "redb-group-pattern",
    "redb-file-pattern",
];

/// The flags that select `schema` for a redb file. Each has a leading space, so the result can be
/// appended to a command line.
pub fn redb_flags(schema: &RedbSchema) -> String {
    let codec = schema.codec.map(|codec| codec.as_str().to_owned());
    // A layout that a log records is in no file, so no flag can name it.
    let values = [
        &LogLayout::file_in(schema),
        &schema.schema,
        &schema.logs_table,
        &schema.conf_table,
        &codec,
        &schema.group_pattern,
        &schema.file_pattern,
    ];
    let given = REDB_FLAGS.into_iter().zip(values);
    let given = given.filter_map(|(flag, value)| Some((flag, value.as_deref()?)));
    given.map(|(flag, value)| format!(" --{flag} {}", quoted(value.as_ref()))).collect()
}
