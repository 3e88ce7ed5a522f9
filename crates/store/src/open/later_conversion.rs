//! Notices that an application has gone on with the other log of a conversion.
//!
//! Of a redb log and its FastLog, raftlog chooses the redb log. But only the application knows which
//! one it opens, so each of the two is compared with the other: [`note_later_conversion`] starts from
//! the redb log, and [`check_old_log`] from the FastLog.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{Format, OpeningWatch, Store, StoreError, leftover, place_of};
use crate::formats::redb::described::ConfirmedLayout;
use crate::open::app_files::{
    AppFiles, OldFile, StateMachineIn, Succession, continues_history, has_gained_entries,
    has_own_writes, has_run, is_same_place, is_source_of, states_of, usual_fastlog,
    was_never_converted,
};
use crate::open::procedures::{find_log, retire_redb_file};
use crate::open::{Found, Input, OpenStore, Opener, alone, open_alone, recognise};
use crate::servers::original_of;
use crate::target::placeholder::Placeholder;
use raftlog_model::remedy::{Advice, Loss, Procedure, Remedy};
use raftlog_model::{Code, Finding, Severity};
use raftlog_vfs::{Clock, Fs, parent_of};

/// What [`check_old_log`] has found.
#[derive(Debug)]
#[doc(hidden)]
pub struct OldLogFinding {
    /// What is wrong.
    pub finding: Finding,
    /// Whether the node must not start, or its application will refuse to.
    pub prevents_start: bool,
}

impl OldLogFinding {
    fn note(finding: Finding) -> OldLogFinding {
        OldLogFinding { finding, prevents_start: false }
    }
}

/// How a stray FastLog relates to the redb log that was opened.
enum StrayLog {
    /// It has no writes that the node needs.
    Unneeded,
    /// It has writes of its own, or it cannot be read.
    MayBeAhead,
    /// Each log has writes that the other lacks.
    Diverged,
    /// It has writes of its own, and the redb log has taken the place of its placeholder.
    LostPlaceholder { has_redb_writes: bool },
}

/// Sets [`Recognised::later_log`](crate::servers::Recognised::later_log) if `opened` is a redb log, and a
/// FastLog that was taken for its unused copy may be ahead of it.
///
/// # Errors
/// `Stopped`.
pub(super) fn note_later_conversion(
    opener: Opener<'_>,
    OpenStore { store, description, .. }: &mut OpenStore,
    watch: &mut OpeningWatch<'_>,
) -> Result<(), StoreError> {
    if description.format != Format::Redb || description.path == description.store {
        return Ok(());
    }
    let options = &alone();
    let log = description.store.as_path();
    let mut conflict = None;
    for finding in &mut description.findings {
        let is_stray = (finding.code, finding.severity) == (Code::STRAY_FILES, Severity::Warning);
        let Some(place) = finding.place.clone() else { continue };
        if !is_stray || original_of(&place.file).is_some() {
            continue;
        }
        // Release 0.4.0 rolled such a FastLog back to a redb file of the same name.
        let has_name_of_fastlog = *place.file == usual_fastlog(log);
        let found = match recognise(opener.fs, &place.file, options) {
            Ok(Found::Store(found)) if found.format == Format::FastLog || has_name_of_fastlog => {
                Found::Store(found)
            }
            _ => continue,
        };
        let other = Opener { options, ..opener }.open_found(&place.file, found, watch);
        let stray = match other.map_err(StoreError::from) {
            Ok(other) => judge_stray_log(opener.fs.as_ref(), log, store.as_ref(), &other),
            Err(StoreError::Stopped) => return Err(StoreError::Stopped),
            // A log that is locked or cannot be opened may be ahead too.
            Err(_) => StrayLog::MayBeAhead,
        };
        let remedy = match stray {
            StrayLog::Unneeded => continue,
            StrayLog::MayBeAhead => find_log(
                "Find out which log the application opens, and specify that log by its path",
            ),
            StrayLog::Diverged => {
                let finding = divergence(log, &place.file);
                conflict = Some(OldLogFinding { finding, prevents_start: true });
                choose_log()
            }
            StrayLog::LostPlaceholder { has_redb_writes } => {
                let remedy = if has_redb_writes { choose_log() } else { keep_fastlog(log) };
                let finding = replaced_placeholder(log, &place.file).with_remedy(remedy.clone());
                conflict.get_or_insert(OldLogFinding { finding, prevents_start: has_redb_writes });
                remedy
            }
        };
        let explanation = format!("a log that may have later writes than {}", log.display());
        *finding = leftover(&place.file, place.len_bytes, &explanation).with_remedy(remedy);
        description.later_log = Some(place.file.to_path_buf());
    }
    if let Some(OldLogFinding { finding, prevents_start }) = conflict {
        if prevents_start {
            description.divergence = Some(finding.clone());
        }
        description.findings.push(finding);
    }
    Ok(())
}

/// Compares `other` with the `redb` log at the path `log`.
fn judge_stray_log(fs: &dyn Fs, log: &Path, redb: &dyn Store, other: &OpenStore) -> StrayLog {
    let fastlog = other.store.as_ref();
    let mut has_lost_placeholder = false;
    // The FastLog may also be that of another shard.
    if let Some(files) = Input::from(other).app_files(fs)
        && let Some(old_log) = &files.old_log
        && is_same_place(fs, old_log, log)
    {
        // A log in the place of a placeholder need not descend from the log that was converted.
        has_lost_placeholder = files.had_placeholder();
        match Succession::of(redb, fastlog) {
            // Without a placeholder, a newer vote alone is harmless: a conversion in place keeps it.
            Some(Succession::Diverged)
                if has_lost_placeholder || has_gained_entries(redb, fastlog).unwrap_or(true) =>
            {
                return StrayLog::Diverged;
            }
            Some(Succession::FastLogIsOutdated) if !has_lost_placeholder => {
                return StrayLog::Unneeded;
            }
            _ => {}
        }
    }
    if !has_own_writes(fastlog, redb) {
        StrayLog::Unneeded
    } else if has_lost_placeholder {
        StrayLog::LostPlaceholder { has_redb_writes: has_own_writes(redb, fastlog) }
    } else {
        StrayLog::MayBeAhead
    }
}

/// What is wrong at the path of the log that the FastLog `opened` has replaced. `None` for other formats.
///
/// A redb file that only waits to be retired is a note unless the check is `before_start`, because a node of
/// an earlier release runs beside it without harm.
pub fn check_old_log(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    opened: &OpenStore,
    before_start: bool,
) -> Option<OldLogFinding> {
    let files = Input::from(opened).app_files(fs.as_ref())?;
    let unrecorded = files.log_of_old_build(fs.as_ref());
    let old_log = files.old_log.as_deref().or(unrecorded.as_deref())?;
    let is_of_other_node = (files.is_detached && unrecorded.is_none()) || files.is_beside_original;
    if is_of_other_node || Placeholder::at(fs.as_ref(), old_log).is_some() {
        return None;
    }
    // The FastLog has taken the path of the old log.
    if is_same_place(fs.as_ref(), old_log, &files.fastlog) {
        return None;
    }
    if fs.symlink_metadata(old_log).is_err_and(|error| error.kind() == ErrorKind::NotFound) {
        return files.had_placeholder().then(|| OldLogFinding::note(missing_placeholder(old_log)));
    }

    let fastlog = opened.store.as_ref();
    let is_beside = is_same_place(fs.as_ref(), parent_of(old_log), parent_of(&files.fastlog));
    let mut unused = None;
    if is_beside && !files.had_placeholder() {
        match check_old_file(fs, &files, old_log, fastlog, before_start) {
            Some(found) if has_run(fastlog) => return Some(found),
            note => unused = note,
        }
    }
    let old = open_alone(fs, clock, old_log, ConfirmedLayout::of(fastlog, None).as_ref())?;
    if old.description.format != Format::Redb {
        return None;
    }
    // A conversion into another directory may be a trial, which has writes that nobody needs.
    let is_in_node = is_beside || (files.had_placeholder() && files.original.is_none());
    match Succession::of(old.store.as_ref(), fastlog)? {
        Succession::FastLogIsCurrent => unused,
        Succession::FastLogIsOutdated => {
            Some(OldLogFinding::note(outdated(&old, &files.fastlog, fastlog)))
        }
        Succession::Diverged => {
            let mut finding = divergence(old_log, &files.fastlog);
            if !is_in_node {
                finding = finding.as_severity(Severity::Info);
            }
            Some(OldLogFinding { finding, prevents_start: is_in_node })
        }
    }
}

/// The finding for a redb file at `old_log`, beside the `fastlog` with these `files`. `None` if the node may
/// just as well continue on redb, or if the file cannot be read.
fn check_old_file(
    fs: &Arc<dyn Fs>,
    files: &AppFiles,
    old_log: &Path,
    fastlog: &dyn Store,
    before_start: bool,
) -> Option<OldLogFinding> {
    let old = OldFile::open(fs, old_log, fastlog, None).ok()?;
    if let Some(log) = old.log() {
        if old.has_gained_entries().ok()? {
            let has_own_history = states_of(fastlog).iter().any(|(_, state)| {
                was_never_converted(state) && (state.bounds.is_some() || state.hard.term.is_some())
            });
            let is_outdated = Succession::of(log, fastlog)? == Succession::FastLogIsOutdated;
            let finding = divergence(old_log, &files.fastlog);
            let prevents_start = has_run(fastlog) && (has_own_history || !is_outdated);
            return prevents_start.then_some(OldLogFinding { finding, prevents_start });
        }
        let is_rolled_back = !is_source_of(log, fastlog) && !has_own_writes(fastlog, log);
        if is_rolled_back && states_of(log).iter().any(|(_, state)| state.bounds.is_some()) {
            return None;
        }
    }
    let needs_file =
        old.has_newer_vote() || old.state_machine(files).ok()? == StateMachineIn::OldFile;
    let has_run = has_run(fastlog);
    let mut finding = if has_run {
        let found = format!(
            "the application has run on {}, but will not start on it again until this old redb file is \
             replaced with a placeholder, which blocks the old build",
            files.fastlog.display()
        );
        Finding::note(Code::HARMFUL_START, found).at(place_of(old_log))
    } else {
        let found = "this FastLog is unused. Unless the application imports the redb log, it starts on \
            this FastLog only after a placeholder has replaced the redb file";
        Finding::note(Code::STRAY_FILES, found).at(place_of(&files.fastlog))
    };
    // An unused copy may be a trial, so its step matters only before a start.
    if has_run || before_start {
        let remedy = retire_redb_file(old_log, needs_file);
        finding.advice = Some(Advice::specific(remedy, parent_of(old_log).into()));
    }
    let prevents_start = has_run && before_start;
    let severity = if prevents_start { Severity::Warning } else { Severity::Info };
    Some(OldLogFinding { finding: finding.as_severity(severity), prevents_start })
}

/// The FastLog whose conversion has split `file` off the redb log `opened`, if the application has gone on
/// with that redb log since.
pub fn outdated_conversion(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    opened: Input<'_>,
    file: &Path,
) -> Option<PathBuf> {
    let log = opened.description.store.as_path();
    let is_outdated = |path: &Path| {
        let other = open_alone(fs, clock, path, None)?;
        let files = Input::from(&other).app_files(fs.as_ref())?;
        let is_from_log = is_same_place(fs.as_ref(), files.old_log.as_deref()?, log)
            && is_same_place(fs.as_ref(), files.own_split_state()?, file);
        let succession = Succession::of(opened.store, other.store.as_ref())?;
        Some(is_from_log && succession == Succession::FastLogIsOutdated)
    };
    let findings = opened.description.findings.iter();
    let strays = findings.filter(|finding| finding.code == Code::STRAY_FILES);
    let strays = strays.filter_map(|finding| finding.file().map(Path::to_path_buf));
    [usual_fastlog(log)].into_iter().chain(strays).find(|path| is_outdated(path) == Some(true))
}

/// This is no error, because each log is intact, and can be backed up, converted and restored.
fn divergence(old_log: &Path, fastlog: &Path) -> Finding {
    let found = format!(
        "this log and {} each have entries or a vote that the other lacks",
        fastlog.display()
    );
    Finding::note(Code::HARMFUL_START, found)
        .at(place_of(old_log))
        .as_severity(Severity::Warning)
        .with_remedy(choose_log())
}

fn replaced_placeholder(old_log: &Path, fastlog: &Path) -> Finding {
    let found = format!(
        "this log has replaced the placeholder of {}, but lacks writes of that FastLog",
        fastlog.display()
    );
    Finding::note(Code::HARMFUL_START, found).at(place_of(old_log)).as_severity(Severity::Warning)
}

fn missing_placeholder(path: &Path) -> Finding {
    let found = "the placeholder is missing, so the redb build would start with an empty log";
    let step = "Start only the FastLog build of the application on this node";
    Finding::note(Code::STRAY_FILES, found)
        .at(place_of(path))
        .as_severity(Severity::Info)
        .with_remedy(Remedy::from(Procedure::sentence("keep-fastlog", Loss::Nothing, step)))
}

/// This is only a note, because the application may go on with the `old` log.
fn outdated(old: &OpenStore, path: &Path, fastlog: &dyn Store) -> Finding {
    let old_log = old.description.store.display();
    let mut found = format!("this FastLog is outdated: {old_log} has later writes");
    let mut loss = Loss::Nothing;
    let mut step = format!(
        "Before the FastLog build starts, move this FastLog out of the directory, and convert \
         {old_log} again"
    );
    // The old log may have purged the entries that would show its history, or may be another log.
    if !continues_history(old.store.as_ref(), fastlog) {
        found = format!(
            "this FastLog may be outdated: {old_log} has later writes, but no entry shows that it \
             continues the same history"
        );
        loss = Loss::LaterWrites;
        step = format!(
            "{old_log} is the current log if the node has run on it all along, so that the redb build \
             still serves the data from before the conversion. {step}. But if {old_log} has been \
             deleted or replaced since, keep this FastLog: it has the node's only copy of its entries"
        );
    }
    Finding::note(Code::STRAY_FILES, found)
        .at(place_of(path))
        .as_severity(Severity::Info)
        .with_remedy(Remedy::from(Procedure::sentence("convert-again", loss, &step)))
}

fn keep_fastlog(old_log: &Path) -> Remedy {
    let step = format!(
        "Move {} out of the directory, and start only the FastLog build of the application",
        old_log.display()
    );
    find_log(&step)
}

fn choose_log() -> Remedy {
    let steps = [
        "Do not start the node, and do not delete either log",
        "If there are other voters, wait until they have a leader, and let this node rejoin under a \
         new id",
        "A sole voter loses the writes that only the other log has, whichever log it keeps",
        "To choose, inspect each log by its path, and move the other log out of the directory",
    ];
    Remedy::from(Procedure::sentences("choose-log", Loss::OwnCopyOrLaterWrites, steps))
}
