//! `migrate --group-of NAME=PATH`: copies many stores into one target. The log of each store
//! becomes a group with the given name.

use std::ffi::{OsStr, OsString};
use std::fmt::Display;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use crate::cli::advice;
use crate::cli::arguments::Migrate;
use crate::cli::compare::first_duplicate;
use crate::cli::failure::{Failure, Kind, Result};
use crate::cli::migrate::{report, target_schema};
use crate::cli::opening::source_at;
use crate::cli::quote::quoted_path;
use crate::cli::session::{Answer, Session};
use crate::migrate::{self, Migration, Options, Outcome, RealTargets};
use crate::model::{Code, Fault, FaultKind, GroupId, IndexRange, LogIndex, Severity};
use crate::report::{Source, Sources};
use crate::store::open::with_newest_commit;
use crate::store::{Format, GroupedStore, MemberAndCluster, SinkOptions, Store, StoreError};

/// One `NAME=PATH` argument: the group name in the target, and the path of the source store.
type Input = (GroupId, PathBuf);

pub(super) fn migrate(
    session: &Session,
    arguments: &Migrate,
    answer: &mut Answer<Migration>,
) -> Result<()> {
    let (inputs, target_path) = inputs(arguments)?;
    let mut sources: Vec<Source> = inputs.iter().map(|(_, path)| source_at(path)).collect();
    let mut notes = Notes::default();
    let opened = open(session, arguments, &inputs, (&mut sources, &mut notes));
    answer.sources = Sources::Many(sources);
    let (store, paths) = opened?;
    let target = session.target(&target_path, arguments.target_args.yes)?;
    for path in &paths {
        let refused = |error| advice::for_target(error, session, &target_path);
        target.refuse_overlap(path).map_err(refused)?;
    }
    let (consent, dry_run) = (&arguments.consent, arguments.target_args.dry_run);
    let options = Options {
        to: arguments.to,
        sink: SinkOptions {
            redb_format: arguments.redb_format,
            redb_schema: target_schema(session, arguments, store.formats().contains(&Format::Redb)),
            durability: arguments.durability,
            ..SinkOptions::default()
        },
        group: None,
        allow_loss: consent.allow_loss.clone(),
        accept: consent.accept.clone(),
        dry_run,
        time_form: arguments.time_form,
        product: None,
    };
    // The target's files get the same owner as the files of the first store.
    let first = paths.first().map_or(Path::new(""), PathBuf::as_path);
    let source = migrate::Source { store: &store, path: first, snapshots: None };
    let formats: Vec<&str> = store.formats().iter().map(|format| format.as_str()).collect();
    let add_notes = |outcome: &mut Outcome| {
        outcome.migration.plan.from = formats.join(", ");
        outcome.migration.plan.notes.extend(notes.lines.iter().cloned());
        outcome.findings.extend(notes.copies.iter().cloned());
    };
    let targets = RealTargets { fs: &session.fs, clock: &session.clock };
    let watch = &mut session.watch();
    let migrated = migrate::run(source, target, &options, &targets, &session.clock, watch);
    let mut outcome = migrated.map_err(|error| {
        let context = session.context(path_of_error(&error, &inputs));
        let (failure, outcome) = advice::for_migrate(error, &context);
        if let Some(mut outcome) = outcome {
            add_notes(&mut outcome);
            report(session, arguments, *outcome, Some(&failure), answer);
        }
        failure
    })?;
    add_notes(&mut outcome);
    report(session, arguments, outcome, None, answer);
    if dry_run {
        answer.next.push(session.context(&target_path).without_dry_run());
    } else {
        answer.next.push(format!("raftlog verify {}", quoted_path(&target_path)));
        answer.chown = session.chown_hint(first, &target_path);
    }
    Ok(())
}

/// Parses the source stores and the target from the command line. `--group-of` consumes all
/// arguments that follow it. The last of them is the target, unless the target is given elsewhere.
fn inputs(arguments: &Migrate) -> Result<(Vec<Input>, PathBuf)> {
    let wrong = |message: String| {
        let hint = "raftlog migrate --to fastlog --group-of a=PATH b=PATH DST";
        Failure::new(Kind::Usage, message).hint(hint)
    };
    let mut words: Vec<&OsString> = arguments.group_of.iter().collect();
    let target = match (&arguments.source, &arguments.target) {
        (Some(_), Some(_)) => return Err(wrong("with --group-of, give only DST".to_owned())),
        (Some(target), None) => target.clone(),
        _ => words.pop().map(PathBuf::from).unwrap_or_default(),
    };
    if words.is_empty() {
        return Err(wrong("--group-of needs at least one NAME=PATH, and DST".to_owned()));
    }
    let input = |word: &&OsString| {
        input(word).ok_or_else(|| wrong(format!("{} is not NAME=PATH", word.display())))
    };
    let inputs = words.iter().map(input).collect::<Result<Vec<_>, _>>()?;
    for (at, (group, _)) in inputs.iter().enumerate() {
        if inputs.iter().take(at).any(|(earlier, _)| earlier == group) {
            return Err(wrong(format!("two stores have the group name {}", escaped(group))));
        }
    }
    Ok((inputs, target))
}

fn escaped(group: &GroupId) -> impl Display {
    group.name().unwrap_or_default().escape_debug()
}

fn input(word: &OsStr) -> Option<Input> {
    let mut parts = word.as_bytes().splitn(2, |byte| *byte == b'=');
    let (name, path) = (std::str::from_utf8(parts.next()?).ok()?, parts.next()?);
    let is_complete = !name.is_empty() && !path.is_empty();
    is_complete.then(|| (GroupId::named(name), PathBuf::from(OsStr::from_bytes(path))))
}

#[derive(Default)]
struct Notes {
    lines: Vec<String>,
    /// One finding for each store that is a copy of another one.
    copies: Vec<Fault>,
}

/// Opens every store. Adds each store's description to `sources`, and notes about its snapshots to
/// `notes`. Returns the combined store and the path of each store.
fn open(
    session: &Session,
    arguments: &Migrate,
    inputs: &[Input],
    (sources, notes): (&mut [Source], &mut Notes),
) -> Result<(GroupedStore, Vec<PathBuf>)> {
    let options = session.reading_options(arguments.reading);
    let (mut stores, mut paths) = (Vec::new(), Vec::new());
    for ((group, path), source) in inputs.iter().zip(sources) {
        let opened = session.open_and_describe((path, source), &options)?;
        let opened = with_newest_commit(&session.fs, &session.clock, opened)
            .map_err(|error| session.opening_failure(path, error))?;
        let note = opened.snapshots.as_ref().and_then(migrate::unmigrated_snapshots_note);
        notes.lines.extend(note.map(|note| format!("{}: {note}", escaped(group))));
        paths.push(opened.description.store);
        stores.push((group.clone(), opened.store));
    }
    let named = stores.iter().zip(&paths).map(|((group, _), path)| (group, path.as_path()));
    if let Some((one, other)) = first_duplicate(session, named) {
        let message = format!("groups {} and {} are the same log", escaped(one), escaped(other));
        return Err(Failure::new(Kind::Usage, message).hint("give each group its own log"));
    }
    note_same_members(&stores, notes);
    let store = GroupedStore::new(stores).map_err(|error| {
        let path = inputs.first().map_or(Path::new(""), |(_, path)| path);
        advice::for_store(error, &session.context(path))
    })?;
    Ok((store, paths))
}

/// The path of the store that caused `error`, or the first path if the store is unknown.
fn path_of_error<'m>(error: &migrate::Error, inputs: &'m [Input]) -> &'m Path {
    let group = match error {
        migrate::Error::Findings { outcome } => {
            let mut errors =
                outcome.findings.kept().filter(|fault| fault.severity == Severity::Error);
            errors.next().and_then(|fault| fault.group.as_ref())
        }
        migrate::Error::Store(StoreError::Fault(fault)) => fault.group.as_ref(),
        _ => None,
    };
    // If a store has several groups, the target calls them `NAME/group`, where NAME comes from
    // `--group-of`.
    let has_group = |(name, _): &&Input| {
        let rest = name.name().and_then(|name| group?.name()?.strip_prefix(name));
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    let input = inputs.iter().find(has_group).or(inputs.first());
    input.map_or(Path::new(""), |(_, path)| path)
}

/// Adds a note for each log with the same member id and cluster id as an earlier one. Clusters that
/// were bootstrapped the same way share these ids, so only matching entries prove that one log is a
/// copy of the other.
fn note_same_members(stores: &[(GroupId, Box<dyn Store>)], notes: &mut Notes) {
    let owner = |store: &dyn Store| {
        let group = store.groups().ok()?.into_iter().next()?;
        MemberAndCluster::of(&store.state(&group).ok()?)
    };
    let mut known: Vec<(MemberAndCluster, &GroupId, &dyn Store)> = Vec::new();
    for (name, store) in stores {
        let Some(owner) = owner(store.as_ref()) else { continue };
        let mut same_ids = known.iter().filter(|(known, ..)| *known == owner);
        // Read errors are reported when the store is copied.
        let same_log = same_ids
            .clone()
            .find(|(.., other)| is_copy(*other, store.as_ref()).unwrap_or_default());
        if let Some((_, earlier, _)) = same_log.or_else(|| same_ids.next()) {
            let (earlier, name, member) = (escaped(earlier), escaped(name), owner.member);
            let same_member = format!("{earlier} and {name} are logs of member {member:x}");
            if same_log.is_some() {
                let found =
                    format!("{same_member} and have the same entries: one is a copy of the other");
                notes.copies.push(Fault::new(Code::R117, FaultKind::Note { found }));
            } else {
                notes.lines.push(format!(
                    "{same_member}, but perhaps of two clusters that were started in the same way"
                ));
            }
        }
        known.push((owner, name, store.as_ref()));
    }
}

/// Whether two logs have the same entries at the end of their common index range. Entries without
/// payload prove nothing, because they are identical in clusters that were bootstrapped the same
/// way.
fn is_copy(one: &dyn Store, other: &dyn Store) -> Result<bool, StoreError> {
    /// Number of entries that are compared.
    const COMPARED_ENTRIES: u64 = 9;
    let group = GroupId::Unnamed;
    let bounds = (one.state(&group)?.bounds, other.state(&group)?.bounds);
    let (Some(ours), Some(theirs)) = bounds else { return Ok(false) };
    let last = ours.last().min(theirs.last());
    let first =
        ours.first().max(theirs.first()).max(LogIndex(last.0.saturating_sub(COMPARED_ENTRIES - 1)));
    let Some(range) = IndexRange::new(first, last) else { return Ok(false) };
    let mut has_payload = false;
    for (ours, theirs) in one.entries(&group, range)?.zip(other.entries(&group, range)?) {
        let (ours, theirs) = (ours?.entry, theirs?.entry);
        let is_same = (ours.index, ours.term) == (theirs.index, theirs.term)
            && ours.payload_bytes() == theirs.payload_bytes();
        if !is_same {
            return Ok(false);
        }
        has_payload |= !ours.payload_bytes().is_empty();
    }
    Ok(has_payload)
}
