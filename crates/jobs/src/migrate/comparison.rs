//! The third step of a migration: opens the written target, and compares it with the states and the
//! digests of the source.

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{Code, Field, GroupId, LogState, Severity};
use raftlog_store::redb::{differ_in_style_only, recorded_tables};
use raftlog_store::target::Sealed;
use raftlog_store::{Format, Store};

use crate::copy::Rejection;
use crate::migrate::copy::Written;
use crate::migrate::group::Group;
use crate::migrate::halves::compare_in_halves;
use crate::migrate::other_tables::Sharing;
use crate::migrate::prepare::index_count;
use crate::migrate::publish::SplitFile;
use crate::migrate::source_files::SourceFiles;
use crate::migrate::{Compared, Error, Options, Task};

/// The new files, which equal their source and still have their temporary names.
pub(super) struct Verified {
    pub(super) log: Sealed,
    pub(super) split_file: Option<SplitFile>,
    pub(super) compared: Compared,
}

/// Compares the log, and then the other tables. A file that differs is set aside for examination.
///
/// A change of the source is reported instead of a difference, because it would explain the difference.
pub(super) fn compare(
    task: Task<'_>,
    sharing: Option<&Sharing>,
    groups: &[Group],
    written: Written,
    source_files: &SourceFiles<'_>,
    observer: &mut dyn Observer,
) -> Result<Verified, Error> {
    let compared = match compare_log(task, groups, &written, observer) {
        Ok(compared) => compared,
        Err(Rejection::Failed(error)) => return Err(error.into()),
        Err(Rejection::Different(difference)) => {
            source_files.refuse_changed()?;
            return Err(set_aside(written.log, difference));
        }
    };
    let log_alone = Verified { log: written.log, split_file: None, compared };
    let verified = match sharing {
        Some(sharing) => sharing.complete(log_alone, observer),
        None => Ok(log_alone),
    };
    source_files.refuse_changed()?;
    verified
}

/// Keeps a file that differs from its source under another name, and returns the error to report.
pub(super) fn set_aside(file: Sealed, difference: String) -> Error {
    match file.set_aside() {
        Ok(set_aside) => Error::Mismatch { difference, set_aside },
        Err(error) => error.into(),
    }
}

/// Opens the written log like any other store, and compares every field of every entry and state.
fn compare_log(
    task: Task<'_>,
    groups: &[Group],
    written: &Written,
    observer: &mut dyn Observer,
) -> Result<Compared, Rejection> {
    let source = task.source.store;
    let mut meter = Meter::start(Phase::Comparing, None, Some(index_count(groups)), observer)?;
    let options = &with_recorded_tables(source, groups, task.options);
    let target =
        task.maker.reopen(options, &written.log.partial()).map_err(Rejection::of_target)?;
    check_target(target.as_ref(), groups, options)?;
    let mut compared = Compared { entries: 0, state_keys: 0, equal: true };
    for (group, digests) in groups.iter().zip(&written.digests) {
        let expected = group.written_state();
        let mut written = target.state(&group.written_as).map_err(Rejection::of_target)?;
        if options.to == Format::Redb && differ_in_style_only(&expected.note, &written.note) {
            written.note = expected.note.clone();
        }
        compare_states(&expected, &written, group).map_err(|found| found.in_group(&group.id))?;
        compared.state_keys += expected.stable.len() as u64;
        compare_in_halves(source, target.as_ref(), group, digests, &mut |count, bytes| {
            compared.entries += count.0;
            meter.entries(count, bytes, observer)
        })
        .map_err(|found| found.in_group(&group.id))?;
    }
    meter.finish(observer)?;
    Ok(compared)
}

/// The options for opening the target. A log from redb is read from the tables that its source
/// records, because the application reads those, whatever a search of the file would find.
fn with_recorded_tables(source: &dyn Store, groups: &[Group], options: &Options) -> Options {
    let mut options = options.clone();
    let is_one_file = options.to == Format::Redb && options.sink.redb_files.is_none();
    if !matches!(source.format(), Format::FastLog | Format::Redb) || !is_one_file {
        return options;
    }
    let mut tables = groups.iter().map(|group| recorded_tables(&group.written_state()));
    if let Some(Some(first)) = tables.next()
        && tables.all(|other| other.as_ref() == Some(&first))
    {
        options.sink.redb = first;
    }
    options
}

/// Checks that the target was recognised as the chosen format, has no fault, and has exactly the
/// groups that were written.
fn check_target(target: &dyn Store, groups: &[Group], options: &Options) -> Result<(), Rejection> {
    let different = |difference| Err(Rejection::Different(difference));
    if target.format() != options.to {
        return different(format!("it is detected as {}", target.format()));
    }
    // A very large term looks like one in the wrong byte order (R125), but the state is compared.
    let mut faults =
        target.opening_findings().into_iter().filter(|fault| fault.code != Code::IMPOSSIBLE_STATE);
    if let Some(fault) = faults.find(|fault| fault.severity > Severity::Info) {
        return different(fault.to_string());
    }
    let mut present = target.groups().map_err(Rejection::of_target)?;
    // A single-log format always has one group, even if the source has none. That group must then
    // be empty.
    if groups.is_empty() && present == [GroupId::Unnamed] {
        let state = target.state(&GroupId::Unnamed).map_err(Rejection::of_target)?;
        if state.bounds.is_none() && state.stable.is_empty() {
            present.clear();
        }
    }
    if present.iter().ne(groups.iter().map(|group| &group.written_as)) {
        return different(format!("{} groups instead of {}", present.len(), groups.len()));
    }
    Ok(())
}

/// Compares a group's state in the target with the expected state.
fn compare_states(expected: &LogState, written: &LogState, group: &Group) -> Result<(), Rejection> {
    let differences = expected.differences(written, &group.fit.state_fields());
    let is_allowed = |field: &Field, is_added: bool| {
        is_added && group.fit.may_add_keys() && matches!(field, Field::State(_))
    };
    // `a` is the expected value, and `b` the written one.
    match differences.into_iter().find(|found| !is_allowed(&found.field, found.a.is_none())) {
        None => Ok(()),
        Some(found) => {
            let shown = |value: Option<String>| value.unwrap_or_else(|| "nothing".to_owned());
            let field = found.field;
            let expected = shown(found.a);
            let written = shown(found.b);
            Err(Rejection::Different(format!("{field}: {written} instead of {expected}")))
        }
    }
}
