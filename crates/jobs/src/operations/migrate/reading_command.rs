//! Suggests the flags with which raftlog reads a redb target that it would not recognise by itself.

use std::path::Path;

use raftlog_model::Verb;
use raftlog_store::codec::ValueCodec;
use raftlog_store::redb::described::LogLayout;
use raftlog_store::redb::{Names, name_pattern_of, schemas};
use raftlog_store::{Format, RedbSchema, SinkOptions};

use crate::advice::{Invocation, flags_of_schema};
use crate::migrate::{GroupPlan, Request};

/// The command that reads the new `target`, if that needs flags. `from` is the format of the source.
pub(super) fn reading_command(
    request: &Request,
    from: Format,
    target: &Path,
    sink: &SinkOptions,
    groups: &[GroupPlan],
) -> Option<Invocation> {
    if request.to != Format::Redb {
        return None;
    }
    let tables = tables_to_name(&request.redb, from, sink);
    let file_pattern = file_pattern_to_name(sink, groups).or(tables.file_pattern.clone());
    let flags = flags_of_schema(&RedbSchema { file_pattern, ..tables });
    if flags.is_empty() {
        return None;
    }
    Some(Invocation::new(Verb::Inspect).argument(target).flags(flags))
}

/// The tables that a reader of the target has to name. `given` are those on the command line.
fn tables_to_name(given: &RedbSchema, from: Format, sink: &SinkOptions) -> RedbSchema {
    let follows_layout_file = LogLayout::file_in(given).is_some() && LogLayout::is_in(&sink.redb);
    if follows_layout_file {
        return given.clone();
    }
    // Rows that were copied as bytes can only be read as bytes.
    let is_in_bytes =
        from == Format::FastLog && schemas::of_target(sink).name() == ValueCodec::Raw.as_str();
    if is_in_bytes {
        return RedbSchema { codec: Some(ValueCodec::Raw), ..sink.redb.clone() };
    }
    // The target uses either the source's tables or tables that raftlog detects without flags.
    if sink.redb == *given { given.clone() } else { RedbSchema::default() }
}

/// If each group has its own file, raftlog recognises the files by the numbers in their names. For a
/// single file, or for names without a number, a reader needs `--redb-file-pattern`.
fn file_pattern_to_name(sink: &SinkOptions, groups: &[GroupPlan]) -> Option<String> {
    let names: &Names = sink.redb_files.as_ref()?;
    let is_numbered = |plan: &GroupPlan| {
        let name = names.table(&plan.group);
        name.is_some_and(|name| name_pattern_of(Path::new(&name)).as_ref() == Some(names))
    };
    let has_several_files = schemas::of_target(sink).file_a_group && groups.len() > 1;
    if has_several_files && groups.iter().all(is_numbered) {
        return None;
    }
    Some(names.pattern())
}
