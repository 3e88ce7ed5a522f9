//! Turns a [`Remedy`] into sentences and commands. No other file does.

use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::Serialize;

use crate::model::remedy::{
    Advice, Disorder, FileChange, Loss, Lost, LostFile, Obstacle, Procedure, ProcedureStep, Rejoin,
    Remedy, RepairEffect, WithoutBackup, Word,
};
use crate::model::{FaultKind, Findings, LogIndex};
use crate::store::snapshots::TERM_BEGINS_ANEW;
use crate::store::{Recognised, procedure_of, quoted, rejoin, shell_command};
use crate::ui::flags::time_form_word;
use crate::ui::location;
use crate::ui::quote::{new_path, quoted_path};
use crate::ui::replacement::test_of_copy;
use crate::ui::step::Step;
use crate::vfs::os::OsFs;
use crate::vfs::parent_of;

/// The last resort, in short.
pub use crate::store::NO_LOG_LEFT;

const NOT_A_COPY: &str =
    "If that log is a copy from an earlier time, do not start a node of a cluster with it";
const BACKUP_LOSES: &str = "A restore destroys every write of an only voter since its backup";
const PACKS: &str = "`raftlog backup` packs the directory as it is";

/// What to do about a finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "Remedy")]
pub struct WordedRemedy {
    /// Its name, in kebab-case. The list of names may grow.
    pub name: &'static str,
    /// What is gone afterwards: `nothing`, `torn-write`, `unproven-entries`, `own-copy`,
    /// `later-writes` or `own-copy-or-later-writes`.
    pub loses: &'static str,
    /// The entries that are gone afterwards, as far as their indexes are known.
    pub lost: Vec<LostEntries>,
    /// The steps, in order.
    pub steps: Vec<Step>,
    /// The remedy as the end of a message, including the punctuation before it.
    #[serde(skip)]
    pub(super) ending: String,
}

/// Entries that a remedy gives up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct LostEntries {
    /// The first index.
    pub first: LogIndex,
    /// The last index; null if it stands for all later entries, of which there may be none.
    pub last: Option<LogIndex>,
}

impl LostEntries {
    fn of(lost: &Lost) -> Option<LostEntries> {
        match lost {
            Lost::Range(range) => {
                Some(LostEntries { first: range.first(), last: Some(range.last()) })
            }
            Lost::After(last) => Some(LostEntries { first: last.next()?, last: None }),
            _ => None,
        }
    }
}

/// Puts `advice` into words.
pub fn in_words(advice: &Advice) -> WordedRemedy {
    let mut worded = in_paragraphs(advice);
    // A script finds the condition of a command, and what it destroys, in the same step.
    let lines = |step: &Step| match step.command {
        Some(_) => vec![step.clone()],
        None => step.by_sentence(&advice.subject),
    };
    worded.steps = worded.steps.iter().flat_map(lines).collect();
    worded
}

/// As [`in_words`], but a step may have several sentences.
fn in_paragraphs(advice: &Advice) -> WordedRemedy {
    let subject = &*advice.subject;
    let path = quoted_path(subject);
    let backup = || backup_step(subject);
    let sentence = |name, text: &str| (name, format!(". {text}"), vec![Step::say(text)]);
    let current = procedure_of(&advice.remedy);
    let (name, ending, steps) = match current.as_ref().unwrap_or(&advice.remedy) {
        Remedy::Procedure(procedure) => {
            let Procedure { name, ending, steps, needs_backup, .. } = &**procedure;
            let steps = needs_backup.then(backup).into_iter().chain(steps_of(steps, subject));
            (*name, ending.clone(), steps.collect())
        }
        Remedy::KeepOne => {
            sentence("keep-one", "Find out which of the two belongs here, and move the other away")
        }
        Remedy::BackUpAll => sentence("back-up-all", "Back up the whole data directory"),
        Remedy::Repair(effect) => {
            let command = location::command(
                "repair",
                subject,
                &format!(" --out {}", new_path(&beside(subject), ".repaired")),
            );
            let (ending, say) = repair_words(*effect);
            ("repair", ending, vec![Step::both(say, command)])
        }
        Remedy::Copy(format) => {
            let command = format!(
                "raftlog migrate {path} {} --to {format}",
                new_path(&beside(subject), ".new")
            );
            let swap = Step::say(
                "if the server has stayed stopped since, move its log away, and put the copy in its place",
            );
            ("copy", String::new(), vec![Step::both("a copy is free of this fault", command), swap])
        }
        Remedy::RewriteTimes(log, form) => {
            let flag = format!("--time-form {}", time_form_word(*form));
            let (old, new) = (quoted_path(log), new_path(log, ".new"));
            let command = format!("raftlog migrate {old} {new} --to boltdb {flag}");
            let ending = format!("; `raftlog migrate` writes the other form with {flag}");
            let (is_current, kept) = (test_of_copy(&old, &new), new_path(log, ".old"));
            let swap = Step::both(
                "put the copy in place, unless the server has written its log since",
                format!("{is_current} && mv {old} {kept} && mv {new} {old}"),
            );
            ("rewrite-times", ending, vec![Step::both("write the other form", command), swap])
        }
        Remedy::Convert { log, aside, new, format } => {
            let [log, aside, new] = [log, aside, new].map(|path| quoted_path(path));
            let command =
                format!("mv {log} {aside} && raftlog migrate {aside} {new} --to {format}");
            let step = Step::both("Move the log away first, then convert it", command);
            let back = Step::both(
                "if that failed, put the log back, or the server would begin an empty one",
                format!("test -e {new} || mv -n {aside} {log}"),
            );
            ("convert", format!(". {step}"), vec![step, back])
        }
        Remedy::Compare => {
            // `--wal-dir` is given once for each node.
            let flags = location::flags(&[subject]);
            let is_apart = flags != location::flags::<&Path>(&[]);
            let other = if is_apart { " --wal-dir OTHER_WAL_DIR" } else { "" };
            let command = format!("raftlog compare {path} OTHER_NODE{flags}{other}");
            let step = Step::both("compare this node with another node", command);
            ("compare", ": `raftlog compare`".to_owned(), vec![step])
        }
        Remedy::Rearrange(disorder, changes) => {
            let (ending, steps) = rearranging(disorder, changes, subject);
            ("rearrange", ending, steps)
        }
        Remedy::MoveAway(obstacle, paths) => {
            let aside = new_path(&subject_name(subject), ".aside");
            let files: Vec<String> = paths.iter().map(|path| quoted_path(path)).collect();
            let command = format!("mkdir -p {aside} && mv {} {aside}/", files.join(" "));
            let step = Step::both("move these out of the data directory", command);
            ("move-away", moving_away(*obstacle, paths), vec![step])
        }
        Remedy::CutTail(file, len) => {
            let cut = Step::both(
                "cut off these bytes",
                format!("truncate -s {len} {}", quoted_path(file)),
            );
            let ending = format!(
                ". Before you start the node, save the log with `raftlog backup`, and then {cut}"
            );
            let say = format!(
                "The next command destroys all of the file from byte {len} on. Before you start the node, cut off these bytes"
            );
            ("cut-tail", ending, vec![backup(), Step { say: Some(say), ..cut }])
        }
        Remedy::SaveAndStop => {
            let stop = "Do not start the node on this log";
            (
                "save-and-stop",
                format!(". Save the log with `raftlog backup`. {stop}"),
                vec![backup(), Step::say(stop)],
            )
        }
        Remedy::SaveOpenFiles { pid, file } => {
            let (copy, steps) = saving_open_files(*pid, file.as_ref());
            ("save-open-files", format!(". First copy the log: {copy}"), steps)
        }
        Remedy::RestoreFile(lost, file, otherwise) => {
            let ending = restoring(*lost, *otherwise);
            let step = Step::say(format!("{}: {}", file.display(), ending.1));
            ("restore-file", ending.0.to_owned() + &ending.1, vec![step])
        }
        Remedy::RestoreLog => sentence(
            "restore-log",
            &format!("{BACKUP_LOSES}. Restore the log that was here before"),
        ),
        Remedy::Rejoin(how) => {
            let text = rejoining(how);
            let may_restore = how.other_log.is_none() && how.is_only_voter != Some(false);
            let loss = may_restore.then(|| Step::say(BACKUP_LOSES));
            let steps = [backup()].into_iter().chain(loss).chain([Step::say(&text)]).collect();
            ("rejoin", format!(". {text}"), steps)
        }
        Remedy::KeepAndRejoin { survivor } => {
            let survivor = survivor.as_ref().map_or(String::new(), |it| format!("{it}, and "));
            let text = rejoining(&Rejoin::default());
            (
                "rejoin",
                format!(". Delete nothing: {survivor}{PACKS}. {text}"),
                vec![backup(), Step::say(BACKUP_LOSES), Step::say(text)],
            )
        }
        Remedy::KeepImport(unfinished) => {
            let text = format!("An interrupted import has left {}: keep it", unfinished.display());
            (
                "keep-import",
                format!(". Delete nothing: {PACKS}. {text}"),
                vec![backup(), Step::say(text)],
            )
        }
        Remedy::FindLog => sentence(
            "find-log",
            "This node's log may be stored elsewhere: look at the stray files that raftlog lists (R117)",
        ),
        Remedy::RestoreOrContinue => sentence(
            "restore-or-continue",
            "this node is the only voter, so no other node can give back what it has lost: restore a \
             backup, or continue without that",
        ),
        Remedy::StartAfterLeader { has_other_voters } => {
            let start = "start this node only when the others have a leader, which sends it the missing entries";
            let text = match has_other_voters {
                true => start.to_owned(),
                false => format!("in a cluster, {start}; a single node needs a backup"),
            };
            sentence("start-after-leader", &text)
        }
        Remedy::NameDirectory(dir) => {
            ("name-directory", String::new(), vec![Step::run(location::command("verify", dir, ""))])
        }
        Remedy::NameOne(_) => sentence("name-one", "give the path of the one you want"),
        Remedy::RenameSegments => {
            sentence("rename-segments", "rename the files with mv, then try again")
        }
        Remedy::FindNames => sentence(
            "find-names",
            &format!(
                "keep all files, and take their names from a backup or an old listing of the \
                 directory. If you cannot find all names, {NO_LOG_LEFT}"
            ),
        ),
        Remedy::Start(last) => {
            let text = starting(*last);
            ("start", format!(". Delete nothing: {PACKS}. {text}"), vec![backup(), Step::say(text)])
        }
        Remedy::StartOnSnapshot(log, last) => {
            let text = format!("Move the log away. {}. {TERM_BEGINS_ANEW}", starting(*last));
            let aside = new_path(&subject_name(subject), ".damaged");
            let step = Step::both(&text, format!("mv {} {aside}", quoted_path(log)));
            ("start", format!(". {text}"), vec![backup(), step])
        }
        Remedy::WriteNodeId(file, ids) => {
            let step = match ids.as_slice() {
                [id] => Step::both(
                    "unless the log is another cluster's, write the id of its only member into the file",
                    format!("printf %s {} > {}", quoted(id.as_ref()), quoted_path(file)),
                ),
                ids => Step::say(format!(
                    "write into {} the one of these ids that no other node has: {}",
                    file.display(),
                    ids.join(", ")
                )),
            };
            ("write-node-id", String::new(), vec![step])
        }
        // `tests/tidy` keeps every variant of this release from getting here.
        _ => ("unknown", String::new(), Vec::new()),
    };
    let lost = advice.lost.iter().filter_map(LostEntries::of).collect();
    WordedRemedy { name, loses: loss_name(advice.remedy.loses()), lost, steps, ending }
}

/// What the operator must observe when starting the server after the actions of `remedy`.
pub fn conditions(remedy: &Remedy) -> Vec<String> {
    let condition = match remedy {
        Remedy::StartOnSnapshot(..) => TERM_BEGINS_ANEW,
        Remedy::MoveAway(Obstacle::OneOfTwoVotes, _) => {
            "start this node only when the others have a leader"
        }
        _ => return Vec::new(),
    };
    vec![condition.to_owned()]
}

fn starting(last: LogIndex) -> String {
    format!(
        "If a backup reaches beyond entry {last}, restore it. If not, and if no other server has \
         joined since, start this one as it is: only entries after {last} are lost"
    )
}

/// The steps of a procedure for `subject`, with free names for the files that it makes.
pub fn steps_of(steps: &[ProcedureStep], subject: &Path) -> Vec<Step> {
    let word = |word: &Word| match word {
        Word::Shell(text) => text.clone(),
        Word::Unused(path, suffix) => new_path(&beside(path), suffix),
        Word::Node(node) => quoted_path(node) + &location::flags(&[node]),
        _ => new_path(&subject_name(subject), ".aside"),
    };
    let step = |ProcedureStep { say, command, .. }: &ProcedureStep| Step {
        say: say.clone(),
        command: (!command.is_empty()).then(|| command.iter().map(word).collect()),
    };
    steps.iter().map(step).collect()
}

/// The [`Wording`](crate::model::remedy::Wording) of the command line, for a manifest, a summary or
/// a note, which keep a finding as one text.
pub fn wording(kind: &FaultKind, advice: &Advice) -> FaultKind {
    let ending = in_words(advice).ending;
    match kind.clone() {
        FaultKind::Note { found } => FaultKind::Note { found: found + &ending },
        FaultKind::Rule { expected, found } => FaultKind::Rule { expected, found: found + &ending },
        FaultKind::Broken { message, expected, found } => {
            FaultKind::Broken { message: message + &ending, expected, found }
        }
        // These have no free text. The JSON still has the remedy.
        other => other,
    }
}

/// A remedy in words, for a report that prints the backup and the commands itself.
pub fn last_sentence(advice: &Advice) -> String {
    // The last step of a procedure would lack its condition, and what it loses.
    if let Remedy::Procedure(procedure) = &advice.remedy
        && let Some(whole) = procedure.ending.strip_prefix(". ")
    {
        return whole.to_owned();
    }
    in_paragraphs(advice).steps.into_iter().rev().find_map(|step| step.say).unwrap_or_default()
}

/// The command of the first finding whose remedy `is_wanted`.
pub fn command_for(findings: &Findings, is_wanted: impl Fn(&Remedy) -> bool) -> Option<String> {
    let advice = findings
        .iter()
        .filter_map(|finding| finding.advice.as_ref())
        .find(|advice| is_wanted(&advice.remedy))?;
    in_words(advice).steps.into_iter().find_map(|step| step.command)
}

/// The `repair` command, if it would recover more than a plain read.
pub fn repair_command(findings: &Findings) -> Option<String> {
    command_for(findings, |remedy| matches!(remedy, Remedy::Repair(_)))
}

/// The hints of a command that cannot go on because of a fault with this remedy.
pub fn hints(advice: &Advice) -> Vec<Step> {
    let steps = in_words(advice).steps;
    match &advice.remedy {
        Remedy::Repair(RepairEffect::Searches) => steps,
        Remedy::Repair(_) => {
            let commands = steps.into_iter().filter_map(|step| step.command).map(Step::run);
            commands.chain([Step::say(NO_LOG_LEFT)]).collect()
        }
        // The other files in the data directory may hold the only copy of the data.
        Remedy::KeepAndRejoin { .. }
        | Remedy::KeepImport(_)
        | Remedy::SaveAndStop
        | Remedy::Start(_) => {
            vec![Step::run(match advice.subject.is_dir() {
                true => location::command("backup", &advice.subject, " NEW.tar.gz"),
                false => "raftlog backup DATA_DIR NEW.tar.gz".to_owned(),
            })]
        }
        Remedy::NameDirectory(_)
        | Remedy::Rearrange(Disorder::Compressed, _)
        | Remedy::SaveOpenFiles { .. }
        | Remedy::RenameSegments
        | Remedy::FindNames
        | Remedy::StartOnSnapshot(..) => steps,
        Remedy::Procedure(procedure) if procedure.is_local => steps,
        _ => vec![Step::say(NO_LOG_LEFT)],
    }
}

/// How a node gets a new log.
pub fn rejoining(how: &Rejoin) -> String {
    let afterwards = how.afterwards.map_or(String::new(), |sentence| format!(". {sentence}"));
    rejoin(how.is_only_voter, how.other_log.as_slice()) + &afterwards
}

fn loss_name(loss: Loss) -> &'static str {
    match loss {
        Loss::Nothing => "nothing",
        Loss::TornWrite => "torn-write",
        Loss::UnprovenEntries => "unproven-entries",
        Loss::OwnCopy => "own-copy",
        Loss::LaterWrites => "later-writes",
        Loss::OwnCopyOrLaterWrites => "own-copy-or-later-writes",
        _ => "unknown",
    }
}

/// `path` under a name to which a suffix can be added: `.` has none.
pub fn beside(path: &Path) -> PathBuf {
    match path.file_name() {
        Some(_) => path.to_owned(),
        None => path.canonicalize().unwrap_or_else(|_| path.to_owned()),
    }
}

/// A name for what is saved from `subject`: in the current directory, unless that is inside it.
pub fn subject_name(subject: &Path) -> PathBuf {
    let node = subject.canonicalize().unwrap_or_else(|_| subject.to_owned());
    match Path::new(".").canonicalize().is_ok_and(|here| here.starts_with(&node)) {
        true => node,
        false => beside(subject).file_name().unwrap_or("node".as_ref()).into(),
    }
}

/// Saves a node before anything in it is changed: all of it, also if only its log was named.
pub fn backup_step(subject: &Path) -> Step {
    let node = Recognised::around(&OsFs, subject).data_dir;
    let node = node.as_deref().unwrap_or(subject);
    let archive = new_path(&subject_name(node), ".tar.gz");
    Step::both("save the node as it is", location::command("backup", node, &format!(" {archive}")))
}

fn repair_words(effect: RepairEffect) -> (String, &'static str) {
    let saves = "save what can be proven";
    match effect {
        RepairEffect::KeepsTransaction(number) => {
            (format!(". `raftlog repair` keeps transaction {number}"), saves)
        }
        RepairEffect::DropsRecord => (
            ". `raftlog repair` writes a log without this record".to_owned(),
            "write a log without this record",
        ),
        RepairEffect::Decides => (
            ". `raftlog repair` says what to do next".to_owned(),
            "determine how far the log reaches",
        ),
        RepairEffect::Completes => (
            ". `raftlog repair` writes a directory with every entry".to_owned(),
            "write a directory with every entry",
        ),
        RepairEffect::Reaches(last) => {
            (format!(". `raftlog repair` writes a directory with every entry up to {last}"), saves)
        }
        RepairEffect::FindsSegments => {
            (". `raftlog repair` recovers their entries".to_owned(), saves)
        }
        RepairEffect::RebuildsList(file) => {
            let ending = format!(
                ". A repair recovers them. It recovers term and vote only if {file} still has them; otherwise \
                 take them from a backup of that file"
            );
            (ending, saves)
        }
        RepairEffect::Searches => (String::new(), "if this is a damaged log"),
        _ => (String::new(), saves),
    }
}

/// What a report says around the steps of a remedy, each with the punctuation before it.
#[derive(Default)]
pub struct Remarks {
    pub before: String,
    pub after: String,
}

/// A procedure has none, because its steps say everything.
pub fn remarks(remedy: &Remedy) -> Remarks {
    let current = procedure_of(remedy);
    let before = match current.as_ref().unwrap_or(remedy) {
        Remedy::Rearrange(disorder, changes) => return remarks_on(disorder, changes),
        Remedy::MoveAway(obstacle, paths) => moving_away(*obstacle, paths),
        Remedy::KeepAndRejoin { survivor: Some(it) } => {
            format!(". Delete nothing: {it}, and {PACKS}")
        }
        Remedy::KeepAndRejoin { .. } | Remedy::KeepImport(_) | Remedy::Start(_) => {
            format!(". Delete nothing: {PACKS}")
        }
        _ => return Remarks::default(),
    };
    Remarks { before, after: String::new() }
}

fn remarks_on(disorder: &Disorder, changes: &[FileChange]) -> Remarks {
    let before = match (disorder, changes.first()) {
        (Disorder::Newer(other), Some(FileChange::Move(log, _))) => {
            let (log, other) = (quoted_path(log), quoted_path(other));
            format!(". `raftlog diff {log} {other}` shows what the older log lacks")
        }
        _ => String::new(),
    };
    let after = match disorder {
        Disorder::Moved => {
            format!(". {NOT_A_COPY}. {BACKUP_LOSES}. {}", rejoining(&Rejoin::default()))
        }
        Disorder::Nested(folder) => {
            format!(". If the data directory is {}, nothing is wrong", folder.display())
        }
        Disorder::Newer(_) | Disorder::Compressed => format!(". {NOT_A_COPY}"),
        _ => String::new(),
    };
    Remarks { before, after }
}

fn rearranging(disorder: &Disorder, changes: &[FileChange], subject: &Path) -> (String, Vec<Step>) {
    let step = |say: &str| Step::both(say, shell_command(changes));
    let step = match disorder {
        Disorder::Moved => step("If somebody moved the log there, move it back"),
        Disorder::Nested(_) => step("In this case, move the folder up before you start the server"),
        Disorder::Newer(other) => step(&format!(
            "If {} is this node's log, back up the directory and swap the two",
            quoted_path(other)
        )),
        Disorder::Compressed => step("Unpack the log before you start the server"),
        Disorder::CompressedPart => {
            step("The compressed file may be the cause of other findings, so unpack it first")
        }
        Disorder::CompressedState => step("Decompress the state of the snapshot"),
        _ => step("Rename the directory, so that the server finds it"),
    };
    let Remarks { before, after } = remarks_on(disorder, changes);
    let swaps = matches!((disorder, changes), (Disorder::Newer(_), [FileChange::Move(..), ..]));
    let backup = swaps.then(|| backup_step(subject));
    (format!("{before}. {step}{after}"), backup.into_iter().chain([step]).collect())
}

fn moving_away(obstacle: Obstacle, paths: &[PathBuf]) -> String {
    let first = paths.first().map_or(Path::new(""), PathBuf::as_path);
    let names = || {
        let names = paths.iter().filter_map(|path| Some(path.file_name()?.to_string_lossy()));
        names.collect::<Vec<_>>().join(" and ")
    };
    match obstacle {
        Obstacle::BrokenSnapshots => format!(
            ". The log has every entry from 1 on, so the server needs no snapshot: move the broken \
             ones out of {}, and it starts from its log",
            parent_of(first).display()
        ),
        Obstacle::Vote => {
            ". This node is the only voter and needs no vote: move the file away".to_owned()
        }
        Obstacle::Unneeded => {
            format!(". Nothing is lost if you move {} out of the directory", names())
        }
        Obstacle::OneOfTwoVotes => format!(
            ". Move {} out of the directory. That loses no entry, but the newest vote may be gone: start \
             this node only when the others have a leader",
            names()
        ),
        Obstacle::SnapshotCopy => ": move the copy away".to_owned(),
        Obstacle::Stray => "; move it away".to_owned(),
        Obstacle::ForeignSegment => {
            ": move it away. If the other segments are the wrong ones, move those away instead"
                .to_owned()
        }
        _ => ": remove it before the next start".to_owned(),
    }
}

fn saving_open_files(pid: u32, file: Option<&(PathBuf, PathBuf)>) -> (String, Vec<Step>) {
    let pause = format!("kill -STOP {pid}");
    let Some((open, log)) = file else {
        let copy = format!("copy each file of the log that ls -l /proc/{pid}/fd calls deleted");
        return (
            format!("{pause}, and then {copy}"),
            vec![Step::both("pause the process", pause), Step::say(copy)],
        );
    };
    let copy = format!("{pause} && cp -p {} saved.db", open.display());
    let (kill, back) = (format!("kill -KILL {pid}"), format!("mv saved.db {}", quoted_path(log)));
    let text = format!(
        "{copy}. If `raftlog verify saved.db` finds no error, end the process with {kill}, and then \
         move the copy: {back}"
    );
    let steps = vec![
        Step::both("pause the process, and copy the log", copy),
        Step::both("go on only if the copy has no error", "raftlog verify saved.db"),
        Step::both(
            "Ending the process destroys the deleted log, and leaves only your copy. End it, and put the copy in place",
            format!("cmp {} saved.db && {kill} && {back}", open.display()),
        ),
    ];
    (text, steps)
}

/// The punctuation before the sentence, and the sentence.
fn restoring(lost: LostFile, otherwise: WithoutBackup) -> (&'static str, String) {
    let restore = match lost {
        LostFile::Store => {
            "keep the old file, and restore the key-value store from a backup as recent as this log"
        }
        _ => "restore the file from a backup",
    };
    let otherwise = match otherwise {
        WithoutBackup::MoveAway => {
            let text = "Restore the store that belongs here. If there is none, move this one away; \
                        `raftlog verify` then says what to do next";
            return (". ", text.to_owned());
        }
        WithoutBackup::NewMember(command, applied) => format!(
            ". This is the only member, so you can also make a new member from the store, with \
             `{command}` and --skip-hash-check (from 3.5.10 on also --bump-revision 1000000000 \
             --mark-compacted): the store records that it has applied the entries up to {applied}"
        ),
        WithoutBackup::Nothing => {
            ". This is the only member, so no other node has the data. An older backup loses every later write, \
             unless `raftlog rewind --base` joins it with this log".to_owned()
        }
        _ => ", or remove the member from the cluster and let it join again".to_owned(),
    };
    ("; ", format!("{restore}{otherwise}"))
}
