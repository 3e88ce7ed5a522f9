//! Opens the written target, and compares it with the states and the digests of the source.

use crate::copy::Rejection;
use crate::event::{Meter, Observer, Phase};
use crate::migrate::digest::BatchDigest;
use crate::migrate::group::Group;
use crate::migrate::halves::compare_in_halves;
use crate::migrate::prepare::index_count;
use crate::migrate::{Compared, Options, TargetMaker};
use crate::model::{Code, Field, GroupId, LogState, Severity};
use crate::store::redb::{differ_in_style_only, recorded_tables};
use crate::store::target::Sealed;
use crate::store::{Format, Store};

/// Opens the written target with `maker` and compares every field of every entry and state with the
/// source. `digests` has a list for each of the `groups`.
pub(super) fn compare(
    source: &dyn Store,
    groups: &[Group],
    digests: &[Vec<BatchDigest>],
    sealed: &Sealed,
    (options, maker): (&Options, &dyn TargetMaker),
    observer: &mut dyn Observer,
) -> Result<Compared, Rejection> {
    let mut meter = Meter::start(Phase::Comparing, None, Some(index_count(groups)), observer)?;
    let options = &with_recorded_tables(source, groups, options);
    let target = maker.reopen(options, &sealed.partial()).map_err(Rejection::of_target)?;
    check_target(target.as_ref(), groups, options)?;
    let mut compared = Compared { entries: 0, state_keys: 0, equal: true };
    for (group, digests) in groups.iter().zip(digests) {
        let expected = group.written_state();
        let mut written = target.state(&group.written_as).map_err(Rejection::of_target)?;
        if options.to == Format::Redb && differ_in_style_only(&expected.note, &written.note) {
            written.note = expected.note.clone();
        }
        compare_states(&expected, &written, group).map_err(|found| found.in_group(&group.id))?;
        compared.state_keys += expected.stable.len() as u64;
        compare_in_halves((source, target.as_ref()), group, digests, &mut |count, bytes| {
            compared.entries += count.0;
            meter.entries(count, bytes, observer)
        })
        .map_err(|found| found.in_group(&group.id))?;
    }
    meter.finish(observer)?;
    Ok(compared)
}

/// A rollback is read in the tables of its program, whatever a search would find in the file.
fn with_recorded_tables(source: &dyn Store, groups: &[Group], options: &Options) -> Options {
    let mut options = options.clone();
    let is_one_file = options.to == Format::Redb && options.sink.redb_files.is_none();
    let groups = groups.iter().filter(|_| source.format() == Format::FastLog && is_one_file);
    let mut tables = groups.map(|group| recorded_tables(&group.written_state()));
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
        target.opening_faults().iter().filter(|fault| fault.code != Code::IMPOSSIBLE_STATE);
    if let Some(fault) = faults.find(|fault| fault.severity > Severity::Info) {
        return different(fault.to_string());
    }
    let mut present = target.groups().map_err(Rejection::of_target)?;
    // A single-log format always has one group, even if the source has none. That group must then
    // be empty.
    if groups.is_empty() && present == [GroupId::Unnamed] {
        let state = target.state(&GroupId::Unnamed).map_err(Rejection::of_target)?;
        let is_empty = state.bounds.is_none() && state.stable.is_empty();
        present.retain(|_| !is_empty);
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
            let (field, expected, written) = (found.field, shown(found.a), shown(found.b));
            Err(Rejection::Different(format!("{field}: {written} instead of {expected}")))
        }
    }
}
