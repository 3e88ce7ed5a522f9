//! `repair`: copies the readable parts of a damaged log to a new store, and suggests the next
//! steps.

use std::path::{Path, PathBuf};

use clap::Args;

use crate::backup::{self, Foreign};
use crate::compact::resolve_link;
use crate::model::GroupId;
use crate::model::remedy::{Advice, Lost, Remedy};
use crate::node::watching;
use crate::repair::{Repair, Repaired, Request, Wholeness};
use crate::rewind::Rescue;
use crate::store::codec::ValueCodec;
use crate::store::open::{can_salvage, reads, recognise};
use crate::store::redb::schemas;
use crate::store::salvage::Salvage;
use crate::store::snapshots::{corrects_state, is_hashicorp_format};
use crate::store::{
    DamagedStore, Format, Found, Level, OpenError, OpenOptions, Recognised, Snapshots, StoreError,
    unused_name,
};
use crate::ui::errors;
use crate::ui::failure::{Kind, Result};
use crate::ui::finding_parts::remedy_in_full;
use crate::ui::flags::*;
use crate::ui::opening::{source_found, source_of};
use crate::ui::quote::{group_flag, new_path, quoted_path, redb_flags};
use crate::ui::remedy::{self, NO_LOG_LEFT, backup_step};
use crate::ui::replacement::{is_at_server_log_path, replacement_commands, steps_to_move_back};
use crate::ui::report::repaired::Outcome;
use crate::ui::report::table::detail;
use crate::ui::report::{Exit, Sources, repaired, words};
use crate::ui::rescue::{self, Rebuild};
use crate::ui::session::{Answer, Session};
use crate::ui::step::Step;
use crate::verify;
use crate::vfs::parent_of;

#[derive(Debug, Args)]
pub struct Arguments {
    /// Damaged store; it is only read
    #[arg(value_name = "SRC")]
    pub source: PathBuf,
    /// Store to write, in the same format; it must not exist yet
    #[arg(long, value_name = "NEW")]
    pub out: PathBuf,
    /// Format of SRC, if too little is left to recognise it
    #[arg(long, value_name = "FORMAT", hide_short_help = true)]
    #[arg(value_parser = one_of(&Format::ALL, Format::as_str))]
    pub from: Option<Format>,
    #[command(flatten)]
    pub target_args: TargetArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, arguments: &Arguments) -> Result<Exit> {
    session.run("repair", |answer| repair(session, arguments, answer))
}

fn repair(session: &Session, arguments: &Arguments, answer: &mut Answer<Outcome>) -> Result<()> {
    let (path, dry_run) = (&arguments.source, arguments.target_args.dry_run);
    let options = OpenOptions { format: arguments.from, ..session.open_options() };
    let damaged = open(session, arguments, &options, &mut answer.sources)?;
    let DamagedStore { salvage, description, snapshots, .. } = &damaged;
    let mut request = Request::of(&damaged, &options.redb);
    request.dry_run = dry_run;
    let source = source_of(description);
    session.print_evidence(&source);
    let prints_stream = false;
    session.warn_of_lock(description, prints_stream);
    answer.sources = Sources::One(source);
    let target = session.target(&arguments.out, arguments.target_args.yes)?;
    let repaired = request.run(&session.fs, &session.clock, target, &mut session.watch());
    let repaired = repaired.map_err(|error| {
        let mut failure = errors::for_repair(error, &session.context(path).of(description));
        if failure.kind == Kind::Damaged {
            let advice = request.without_log(session.fs.as_ref());
            if let Some(steps) = steps_without_log(&advice) {
                failure.hints = steps;
            }
            if let Some(rebuild) = Rebuild::instead_of(session, &advice) {
                failure.hints = rebuild.before(std::mem::take(&mut failure.hints));
                answer.rebuilds.push(rebuild);
            }
            failure.advice = Some(advice);
        }
        failure
    })?;
    let usual_steps = next_steps(session, arguments, &damaged, &request, &repaired);
    let Repaired { repair, findings, advice, account, .. } = repaired;
    // A corrected snapshot may hold what the log lacks, so it comes before any remedy for that.
    let may_correct = (advice.is_some() || !repair.is_needed())
        && findings.iter().any(|it| it.remedy().is_some_and(corrects_state));
    let correction = may_correct.then(|| advice_of_verify(session, path)).flatten();
    let correction = correction.filter(|it| corrects_state(&it.remedy));
    let advice = advice.filter(|_| correction.is_none());
    // The copy of an intact log that breaks a rule of Raft breaks the same rule.
    let is_unsound = advice.is_none() && repair.wholeness() == Wholeness::Unsound;
    let inherited =
        correction.or_else(|| is_unsound.then(|| advice_of_verify(session, path)).flatten());
    let without_new_log = match &inherited {
        Some(advice) => Some(remedy_in_full(advice)),
        None => advice.as_ref().and_then(steps_without_log),
    };
    (answer.findings, answer.advice) = (findings, inherited.or(advice.clone()));
    let (from, to) = (path.to_string_lossy(), arguments.out.to_string_lossy());
    // After a swap, `verify` has the advice for the files beside the log.
    let beside = rescue::costly_advice(&answer.findings).filter(|_| !repair.is_needed());
    let costly = answer.advice.as_ref().or(beside);
    let rebuild = costly.and_then(|it| best_rebuild(session, arguments, description, &repair, it));
    let is_replaced = rebuild.as_ref().is_some_and(|it| it.surely_keeps().is_some());
    // The report no longer has the last resort, so the steps must.
    let last_resort = advice.as_ref().filter(|_| is_replaced && repair.rejoin);
    let without_new_log = without_new_log.or(last_resort.map(|it| remedy_in_full(it)));
    let outcome = (&repair, &account, advice.as_ref().filter(|_| !is_replaced));
    answer.text = repaired::text_with_advice(&from, &to, outcome, &answer.findings, session.out);
    if let Some(((verdict, rest), rebuild)) = answer.text.split_once('\n').zip(rebuild.as_ref()) {
        answer.text = format!("{verdict}\n{}{rest}", detail("first", rebuild.pointer()));
    }
    answer.text.push_str(&uncopied_files_line(session, description, snapshots.as_ref()));
    answer.is_plan = dry_run;
    answer.exit = if account.is_settled() {
        exit_of_repair(&repair, salvage.as_ref())
    } else {
        Exit::Partial
    };
    if dry_run {
        answer.next.extend(repair.is_needed().then(|| session.context(path).without_dry_run()));
    } else {
        answer.next.extend(command_for_lost_entries(session, arguments, &repair));
        answer.next.steps(without_new_log.unwrap_or(usual_steps));
        answer.chown = session.chown_hint(&description.store, &arguments.out);
    }
    if let Some(rebuild) = rebuild {
        answer.next.0 = rebuild.before(std::mem::take(&mut answer.next.0));
        answer.rebuilds.push(rebuild);
    }
    answer.result = Some(Outcome::new(repair, account));
    Ok(())
}

/// The remedy that only the whole directory shows.
fn advice_of_verify(session: &Session, path: &Path) -> Option<Advice> {
    let mut request = verify::Request::default();
    request.open = session.open_options();
    let start = request.run(&session.fs, &session.clock, path, &mut session.watch()).start?;
    start.advice.filter(|it| !matches!(it.remedy, Remedy::Repair(_)))
}

/// The rewind of the source, or that of the new log if it keeps more.
fn best_rebuild(
    session: &Session,
    arguments: &Arguments,
    description: &Recognised,
    repair: &Repair,
    advice: &Advice,
) -> Option<Rebuild> {
    let (fs, of_source) = (session.fs.as_ref(), Rebuild::instead_of(session, advice));
    let better = Rescue::after_repair(description, repair, advice)
        .filter(|new| of_source.as_ref().is_none_or(|old| !old.keeps_as_much_as(new)));
    let (Some(rescue), Ok(store)) = (better, resolve_link(fs, &description.store)) else {
        return of_source;
    };
    let out = arguments.out.as_path();
    // A later step may move the new log away, under the usual suffix.
    let swap = replacement_commands(fs, (&store, out), parent_of(out), ".unrepaired");
    let mut preparation = vec![backup_step(&arguments.source)];
    if arguments.target_args.dry_run {
        preparation.push(Step::run(session.context(&arguments.source).without_dry_run()));
    }
    preparation.push(Step::both(
        "while the server is stopped, put the new log in place for `rewind` to read, and start no server on it",
        format!("test -e {} && {swap}", quoted_path(out)),
    ));
    Some(Rebuild::new(session, advice, rescue, preparation))
}

/// What a node lacks once the new log is in place. `None` if it has every entry, or a snapshot of it.
fn loss_of_swap(repair: &Repair, advice: Option<&Advice>) -> Option<Vec<Step>> {
    let from = |lost: &Lost| match lost {
        Lost::Range(range) => Some(range.first()),
        Lost::After(last) => last.next(),
        _ => None,
    };
    let first = advice.and_then(|it| it.lost.iter().filter_map(from).min());
    let loss = match first {
        Some(first) => vec![
            Step::say(format!(
                "Putting the new log in place gives up any writes that are missing from entry {first} on"
            )),
            Step::say(format!(
                "A backup has some of those writes only if it reaches entry {first}"
            )),
        ],
        None if repair.covered_by_snapshot => return None,
        None => vec![Step::say("With the new log in place, this node lacks the missing entries")],
    };
    repair.misses_entries().then_some(loss)
}

/// A log whose term and vote are from an earlier time may lack the entries since then too, although
/// nothing shows a gap. A state file would have their writes.
fn loss_of_older_state(description: &Recognised, repair: &Repair) -> Option<Step> {
    let has_state_file = description.server().is_some_and(|it| it.files.state_file.is_some());
    let is_older = repair.has_older_state() && is_hashicorp_format(description.format);
    (is_older && !has_state_file).then(|| {
        Step::say(
            "The new log has an older state, so acknowledged writes after that state may be lost",
        )
    })
}

/// The steps of a remedy that does without the new log, and has commands of its own.
fn steps_without_log(advice: &Advice) -> Option<Vec<Step>> {
    let has_commands = match &advice.remedy {
        Remedy::Procedure(procedure) => procedure.is_local && procedure.because.is_some(),
        remedy => matches!(remedy, Remedy::StartOnSnapshot(..)),
    };
    has_commands.then(|| remedy::hints(advice))
}

fn open(
    session: &Session,
    arguments: &Arguments,
    options: &OpenOptions,
    sources: &mut Sources,
) -> Result<DamagedStore> {
    let path = &arguments.source;
    let damaged = session.retry_while_locked(OpenError::is_locked, |lock_timeout| {
        let options = OpenOptions { lock_timeout, ..options.clone() };
        watching(&mut session.watch(), |watch| {
            DamagedStore::open(&session.fs, &session.clock, path, &options, watch)
        })
    });
    damaged.map_err(|error| {
        let is_unknown =
            matches!(error.other(), Some(StoreError::NotFound { .. })) && options.format.is_none();
        let found = error.found.clone();
        *sources = Sources::One(source_found(path, found.as_ref()));
        let mut failure = errors::for_store(error, &session.context(path));
        // The usual remedy of damage is this command.
        if let Some(advice) = failure.advice.take_if(|it| matches!(it.remedy, Remedy::Repair(_))) {
            let own = remedy::hints(&advice);
            failure.hints.retain(|hint| !own.contains(hint));
            failure
                .hints
                .push(Step::say(format!("if nothing of this log can be saved, {NO_LOG_LEFT}")));
        }
        match found {
            Some(Found::Archive(_)) => failure.hints = steps_for_archive(session, path),
            Some(Found::Store(found))
                if failure.kind == Kind::Unsupported
                    && reads(found.format)
                    && !can_salvage(found.format) =>
            {
                failure.hints =
                    vec![Step::say(format!("do what `raftlog verify` advises, or {NO_LOG_LEFT}"))];
            }
            Some(Found::Store(found))
                if failure.kind == Kind::Damaged && found.format == Format::Redb =>
            {
                failure.hints.splice(..0, with_each_encoding(session, arguments, options));
            }
            _ => {}
        }
        if !is_unknown || session.fs.metadata(path).is_err() {
            return failure;
        }
        let opens = |format: &Format| {
            let options = OpenOptions { format: Some(*format), ..options.clone() };
            can_salvage(*format) && recognise(&session.fs, path, &options).is_ok()
        };
        let formats = Format::ALL.into_iter().filter(opens).map(Format::as_str);
        match formats.collect::<Vec<_>>().as_slice() {
            [] => failure,
            [format] => failure.hint(format!("if you know the format: --from {format}")),
            [others @ .., last] => {
                let others = others.join(", ");
                failure.hint(format!("if you know the format: --from {others} or {last}"))
            }
        }
    })
}

/// The command again, with each encoding in which entries of a redb file can be saved. Other data may
/// decode by chance, so the operator has to choose.
fn with_each_encoding(
    session: &Session,
    arguments: &Arguments,
    options: &OpenOptions,
) -> Vec<Step> {
    const ENCODINGS_MAX: usize = 3;
    if options.redb.schema.is_some() || options.redb.codec.is_some() {
        return Vec::new();
    }
    let path = &arguments.source;
    let saves_entries = |name: &&str| {
        let mut options = options.clone();
        options.redb.schema = Some((*name).to_owned());
        let damaged = watching(&mut session.watch(), |watch| {
            DamagedStore::open(&session.fs, &session.clock, path, &options, watch)
        });
        damaged.is_ok_and(|it| it.salvage.has_entries())
    };
    let step = |name| {
        let command = session.context(path).rerun_with(&format!("--redb-schema {name}"));
        Step::both(format!("if the entries are in {name}"), command)
    };
    let encodings = schemas::all().filter(|it| !it.known && it.codec != ValueCodec::Raw);
    encodings.map(|it| it.name()).filter(saves_entries).take(ENCODINGS_MAX).map(step).collect()
}

fn exit_of_repair(repair: &Repair, salvage: &dyn Salvage) -> Exit {
    match repair.wholeness() {
        Wholeness::Whole | Wholeness::Noted if !repair.beside.is_empty() => Exit::Findings,
        Wholeness::Whole if salvage.left_out().is_empty() => Exit::Ok,
        Wholeness::Whole | Wholeness::Noted => Exit::Warnings,
        Wholeness::Unsound => Exit::Findings,
        Wholeness::Unproven | Wholeness::Holes => Exit::Partial,
    }
}

/// The steps that get the files out of the archive at `path`, and repair them if they hold a log.
fn steps_for_archive(session: &Session, path: &Path) -> Vec<Step> {
    let check = || backup::verify(&session.fs, path, Level::Quick, &mut session.watch());
    let foreign = match (!backup::begins_as_backup(session.fs.as_ref(), path)).then(check) {
        Some(Ok(checked)) => checked.foreign,
        Some(Err(backup::Error::Foreign { foreign, .. })) => Some(foreign),
        _ => None,
    };
    let dir = unused_name(session.fs.as_ref(), Path::new("unpacked"), "");
    let (archive, new) = (quoted_path(path), quoted_path(&dir));
    let unpack = match foreign {
        None => format!("raftlog restore {archive} {new}"),
        Some(Foreign::Tree { .. }) => format!("mkdir {new} && tar -xf {archive} -C {new}"),
        Some(other) => return errors::foreign_hints(path, &other),
    };
    let again = session.context(path).with_paths(&[&dir]);
    [unpack].into_iter().chain(again).map(Step::run).collect()
}

/// The command that shows the entries after the damage, which are missing from the result.
fn command_for_lost_entries(
    session: &Session,
    arguments: &Arguments,
    repair: &Repair,
) -> Option<String> {
    // `left_in_source` is only known for a single log. Of several, show the first that has a hole.
    let has_groups = repair.groups.len() > 1 && repair.format == Format::FastLog.as_str();
    let (group, ranges) = match repair.groups.iter().find(|it| has_groups && !it.holes.is_empty()) {
        Some(it) => (Some(it.group.as_deref().map_or(GroupId::Unnamed, GroupId::named)), &it.holes),
        None => (None, &repair.left_in_source),
    };
    let (first, last) = (ranges.first()?, ranges.last()?);
    Some(format!(
        "raftlog inspect {}{}{} --entries --index {}..{} --payload auto",
        quoted_path(&arguments.source),
        session.context(&arguments.source).redb_flags(),
        group_flag(group.as_ref()),
        first.first(),
        last.last()
    ))
}

/// The commands to run after a repair, usually ending with `verify`. The commands first move the
/// new log into the source's place in two cases: if the new log is complete, or if it depends on
/// snapshots or a database next to the source. In the second case the move is needed because
/// `verify` looks for those files only next to the log that it checks.
fn next_steps(
    session: &Session,
    arguments: &Arguments,
    DamagedStore { description, snapshots, .. }: &DamagedStore,
    request: &Request<'_>,
    Repaired { repair, advice, needs_new_log, .. }: &Repaired,
) -> Vec<Step> {
    // `repair.told` describes the tables of the new store. Other commands need it, in the form of
    // `--redb-` flags, to find the log in that store.
    let verify = |path| {
        Step::run(format!("raftlog verify {}{}", quoted_path(path), redb_flags(&repair.told)))
    };
    if *needs_new_log {
        // The node has to rejoin its cluster with an empty directory, so suggest a backup first.
        let mut next = vec![Step { say: None, ..backup_step(&arguments.source) }];
        if !redb_flags(&repair.told).is_empty() {
            let say = "these flags are needed to find the log in the new store".to_owned();
            next.push(Step { say: Some(say), ..verify(&arguments.out) });
        }
        return next;
    }
    let fs = session.fs.as_ref();
    let is_in_place = is_at_server_log_path(fs, description, &arguments.out);
    if !is_in_place && !repair.is_needed() && repair.beside.is_empty() {
        return Vec::new();
    }
    if is_in_place || !repair.is_needed() {
        return vec![verify(&arguments.source)];
    }
    let Ok(store) = resolve_link(fs, &description.store) else {
        return vec![verify(&arguments.out)];
    };
    let logs = (store.as_path(), arguments.out.as_path());
    let replace = replacement_commands(fs, logs, parent_of(&arguments.out), ".damaged");
    let loss = loss_of_swap(repair, advice.as_ref())
        .unwrap_or_else(|| Vec::from_iter(loss_of_older_state(description, repair)));
    let starts_after_leader = matches!(
        advice.as_ref().map(|it| &it.remedy),
        Some(Remedy::StartAfterLeader { has_other_voters: true })
    );
    let what = if repair.misses_entries() { "the missing entries" } else { "the vote" };
    let giving_up = Step::say(format!("to continue without {what}, stop the server and run:"));
    if !(request.should_be_replaced(repair) || starts_after_leader)
        || description.store.file_name().is_none()
    {
        let mut next = vec![verify(&arguments.out)];
        if request.is_last_resort(repair) {
            next.extend(loss);
            // Only the whole directory shows whether the server needs more than its log.
            next.extend([giving_up, Step::run(replace), verify(&arguments.source)]);
        }
        return next;
    }
    let gives_up = advice.as_ref().is_some_and(|it| it.remedy == Remedy::RestoreOrContinue);
    let mut next: Vec<Step> = loss.into_iter().chain(gives_up.then_some(giving_up)).collect();
    // The old log needs these snapshots, so they stay if the swap fails.
    let mut commands = vec![replace];
    if let Some(snapshots) = snapshots {
        let dir = parent_of(snapshots.dir());
        commands.extend(repair.set_aside.iter().map(|name| {
            let old = new_path(&dir.join(name), ".damaged");
            format!("mv {} {old}", quoted_path(&snapshots.dir().join(name)))
        }));
    }
    next.push(Step::run(commands.join(" && ")));
    next.extend(steps_to_move_back(description));
    next.push(verify(&arguments.source));
    next
}

/// The report line that lists related files that were not copied. `repair` copies only the log.
fn uncopied_files_line(
    session: &Session,
    description: &Recognised,
    snapshots: Option<&Snapshots>,
) -> String {
    let has_archive = session.fs.metadata(&description.store.join("archive.path")).is_ok();
    if description.format == Format::FastLog && has_archive {
        let words = "the archived entries belong to the old log: keep that log to read them";
        return format!("  left       {words}\n");
    }
    let snapshots = snapshots.filter(|_| description.format == Format::EtcdWal);
    snapshots.map_or(String::new(), |snapshots| {
        let files = match session.fs.metadata(&snapshots.dir().join("db")) {
            Ok(_) => "the .snap files and the key-value store db",
            Err(_) => "the .snap files",
        };
        let dir = words::path(snapshots.dir());
        format!(
            "  left out   {files} stay in {dir}: only the log is copied, and the server needs them too\n"
        )
    })
}
