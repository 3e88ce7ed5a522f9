//! Turns a [`Remedy`] into sentences and commands. A [`Procedure`] brings its own sentences, and `options`
//! words the options for a whole node.

use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::Serialize;

use crate::model::change::Losses;
use crate::model::remedy::{
    Advice, Disorder, FileChange, Lost, LostFile, Obstacle, Procedure, ProcedureStep, Rejoin,
    Remedy, RepairEffect, WithoutBackup, Word,
};
use crate::model::{FaultKind, Findings, LogIndex};
use crate::store::servers::libraries::NewId;
use crate::store::servers::{procedure_of, steps_to_rejoin};
use crate::store::{Recognised, unused_name};
use crate::ui::changing::{command_to_apply_later, consent_flag};
use crate::ui::deleted_files::steps_for_deleted_log;
use crate::ui::flags::time_form_word;
use crate::ui::location;
use crate::ui::quote::{new_path, quoted_path};
use crate::ui::step::Step;
use crate::vfs::os::OsFs;
use crate::vfs::parent_of;

/// What to do if no part of a log is usable. Restoring a backup is safe only for a sole voter. In a
/// cluster, a restored node would have forgotten newer entries and votes.
pub const NO_LOG_LEFT: &str = "restore a backup if this is the sole voter, or let the node rejoin \
    the cluster as a new member when the other nodes have a leader";

const NOT_A_COPY: &str = "If that log is an outdated copy, do not start a cluster member with it";
const BACKUP_LOSES: &str =
    "In a single-node cluster, a restore destroys every write made since the backup";
const AFTER_LEADER: &str = "start this node only after the other nodes have elected a leader";
const PACKS: &str = "`raftlog backup` archives the directory unchanged";

/// What to do about a finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "Remedy")]
pub struct WordedRemedy {
    /// Its name, in kebab-case. The list of names may grow.
    pub name: &'static str,
    /// What is lost afterwards: `nothing`, `torn-write`, `vote`, `unproven-entries`, `own-copy`,
    /// `later-writes` or `own-copy-or-later-writes`.
    pub loses: &'static str,
    /// The entries that are lost afterwards, as far as their indexes are known.
    pub lost: Vec<LostEntries>,
    /// The steps, in order.
    pub steps: Vec<Step>,
}

/// Entries that are lost by applying a fix.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct LostEntries {
    /// The first index.
    pub first: LogIndex,
    /// The last index; null if it stands for all later entries, of which there may be none.
    pub last: Option<LogIndex>,
}

impl LostEntries {
    pub fn of(lost: &Lost) -> Option<LostEntries> {
        match lost {
            Lost::Range(range) => {
                Some(LostEntries { first: range.first(), last: Some(range.last()) })
            }
            Lost::After(last) => Some(LostEntries { first: last.next()?, last: None }),
            _ => None,
        }
    }
}

/// All that is said about a remedy. Each step and each remark is one sentence.
#[derive(Default)]
struct Words {
    /// The remedy as the end of a message, including the punctuation before it. It has no commands.
    ending: String,
    /// Whether the node is saved first. Changes that raftlog can revert do not need that.
    needs_backup: bool,
    /// Whether a step restores a backup of a node that may be the only voter.
    may_restore: bool,
    steps: Vec<Step>,
    /// The reasons, which a report has before the steps.
    before: Vec<String>,
    /// The warnings, which it has after them.
    after: Vec<String>,
}

impl Words {
    fn new(ending: impl Into<String>, steps: impl Into<Vec<Step>>) -> Words {
        Words { ending: ending.into(), steps: steps.into(), ..Words::default() }
    }

    /// A remedy without commands, whose sentences also end the message.
    fn sentences<S: AsRef<str>>(sentences: &[S]) -> Words {
        Words::new(ending_of(sentences), said(sentences))
    }

    fn after_backup(self) -> Words {
        Words { needs_backup: true, ..self }
    }

    /// For a node whose other files may hold the only copy of its data.
    fn deleting_nothing(self, survivor: Option<&String>) -> Words {
        let survivor = survivor.map_or(String::new(), |it| format!("{it}, and "));
        let first = format!("Delete nothing: {survivor}{PACKS}");
        let ending = format!(". {first}{}", self.ending);
        Words { ending, before: vec![first], ..self.after_backup() }
    }

    /// The steps, after the backup and the warning that they need.
    fn all_steps(&self, subject: &Path) -> Vec<Step> {
        let backup = self.needs_backup.then(|| backup_step(subject));
        let loss = self.may_restore.then(|| Step::say(BACKUP_LOSES));
        backup.into_iter().chain(loss).chain(self.steps.iter().cloned()).collect()
    }
}

fn ending_of<S: AsRef<str>>(sentences: &[S]) -> String {
    sentences.iter().flat_map(|sentence| [". ", sentence.as_ref()]).collect()
}

fn said<S: AsRef<str>>(sentences: &[S]) -> Vec<Step> {
    sentences.iter().map(|sentence| Step::say(sentence.as_ref())).collect()
}

/// Puts `advice` into words.
pub fn in_words(advice: &Advice) -> WordedRemedy {
    let words = words_for(advice);
    WordedRemedy {
        name: advice.remedy.name(),
        loses: advice.remedy.loses().as_str(),
        lost: advice.lost.iter().filter_map(LostEntries::of).collect(),
        steps: words.all_steps(&advice.subject),
    }
}

/// The steps of a remedy, between its reasons and its warnings.
pub fn remedy_in_full(advice: &Advice) -> Vec<Step> {
    let has_remarks = true;
    steps_allowing(advice, advice.remedy.losses(), has_remarks)
}

/// The steps of a remedy, whose commands allow only these losses.
pub fn steps_allowing(advice: &Advice, consent: Losses, has_remarks: bool) -> Vec<Step> {
    let words = words_allowing(advice, consent);
    let steps = words.all_steps(&advice.subject);
    if has_remarks { [said(&words.before), steps, said(&words.after)].concat() } else { steps }
}

/// What is worth saying about a remedy that no command can carry out, because its node is in an archive.
pub fn without_commands(advice: &Advice) -> Vec<Step> {
    let Words { ending, before, steps, after, .. } = words_for(advice);
    let sentences = steps.into_iter().filter_map(|step| step.say);
    let all = before.into_iter().chain(sentences).chain(after);
    all.filter(|_| !ending.is_empty()).map(Step::say).collect()
}

/// The command that carries out the actions of the remedies called `name`.
pub fn command_to_carry_out(node: &Path, name: &str, losses: Losses) -> String {
    location::command(
        "repair",
        node,
        &format!(" --in-place --remedy {name}{}", consent_flag(losses)),
    )
}

fn words_for(advice: &Advice) -> Words {
    words_allowing(advice, advice.remedy.losses())
}

fn words_allowing(advice: &Advice, consent: Losses) -> Words {
    let subject = &*advice.subject;
    let current = procedure_of(&advice.remedy);
    let remedy = current.as_ref().unwrap_or(&advice.remedy);
    let name = remedy.name();
    let applying = |say: &str| Step::both(say, command_to_carry_out(subject, name, consent));
    let converting =
        |log: &Path, more: String| location::command("migrate", log, &(more + " --in-place"));
    match remedy {
        Remedy::Procedure(procedure) => {
            let Procedure { ending, steps, needs_backup, .. } = &**procedure;
            let steps = procedure_steps(steps, subject, name, remedy.losses(), consent);
            Words { needs_backup: *needs_backup, ..Words::new(ending, steps) }
        }
        Remedy::KeepOne => Words::sentences(&[
            "Find out which of the two belongs to this node, and move the other out of the \
               directory",
        ]),
        Remedy::BackUpAll => Words::sentences(&["Back up the whole data directory"]),
        Remedy::Repair(effect) => {
            // A file of no known format may be no log at all.
            let target = match subject.exists() && *effect != RepairEffect::Searches {
                true => " --in-place".to_owned(),
                false => format!(" --out {}", new_path(&beside(subject), ".repaired")),
            };
            let (sentences, say) = repair_words(*effect);
            let step = Step::both(say, location::command("repair", subject, &target));
            Words::new(ending_of(&sentences), [step])
        }
        Remedy::Copy(format) => {
            let command = converting(subject, format!(" --to {format}"));
            Words::new("", [Step::both("rewrite the log to remove this problem", command)])
        }
        Remedy::RewriteTimes(log, form) => {
            let flag = format!("--time-form {}", time_form_word(*form));
            let command = converting(log, format!(" --to boltdb {flag}"));
            let ending = format!("; `raftlog migrate` writes the other time encoding with {flag}");
            Words::new(ending, [Step::both("convert the log to the other time encoding", command)])
        }
        Remedy::Convert { log, new, format, .. } => {
            let new = if new == log { String::new() } else { format!(" {}", quoted_path(new)) };
            let say = format!("Convert the log to {format}");
            let command = converting(log, format!("{new} --to {format}"));
            Words::new(format!(". {say}"), [Step::both(&say, command)])
        }
        Remedy::Compare => {
            // `--wal-dir` is given once for each node.
            let flags = location::flags(&[subject]);
            let has_wal_dir = location::wal_dir_of(subject).is_some();
            let other = if has_wal_dir { " --wal-dir OTHER_WAL_DIR" } else { "" };
            let command =
                format!("raftlog compare {} OTHER_NODE{flags}{other}", quoted_path(subject));
            let step = Step::both("compare this node with another node", command);
            Words::new(": `raftlog compare`", [step])
        }
        Remedy::Rearrange(disorder, changes) => {
            let say = rearranging(disorder, changes);
            let (before, after) = remarks_on(disorder, changes, advice.new_id);
            let ending = format!("{}. {say}{}", ending_of(&before), ending_of(&after));
            Words { before, after, ..Words::new(ending, [applying(&say)]) }
        }
        Remedy::MoveAway(obstacle, paths) => {
            let (joint, before) = moving_away(*obstacle, paths);
            let say = format!("move {} out of the data directory", names_of(paths));
            let mut steps = vec![applying(&say)];
            let mut ending = format!("{joint}{}", before.join(". "));
            if *obstacle == Obstacle::OneOfTwoVotes {
                steps.push(Step::say(AFTER_LEADER));
                ending.extend([": ", AFTER_LEADER]);
            }
            Words { before, ..Words::new(ending, steps) }
        }
        Remedy::CutTail(_, len) => {
            let say = format!("Before you start the node, truncate the file to {len} bytes");
            Words::new(format!(". {say}"), [applying(&say)])
        }
        Remedy::SaveAndStop => {
            let stop = "Do not start the node on this log";
            let ending = format!(". Save the log with `raftlog backup`. {stop}");
            Words::new(ending, [Step::say(stop)]).after_backup()
        }
        Remedy::SaveOpenFiles { pid, .. } => {
            let ending = format!(
                ". First pause the process, and copy every deleted file from /proc/{pid}/fd"
            );
            Words::new(ending, steps_for_deleted_log(subject, *pid))
        }
        Remedy::RestoreFile(lost, file, otherwise) => {
            let (joint, mut sentences) = restoring(*lost, *otherwise);
            let ending = format!("{joint}{}", sentences.join(". "));
            if let Some(first) = sentences.first_mut() {
                *first = format!("{}: {first}", file.display());
            }
            Words::new(ending, said(&sentences))
        }
        Remedy::RestoreLog => Words::sentences(&[BACKUP_LOSES, "Restore the node's previous log"]),
        Remedy::Rejoin(how) => {
            let may_restore = how.other_log.is_none() && how.is_only_voter != Some(false);
            Words { may_restore, ..Words::sentences(&rejoining(how, advice.new_id)).after_backup() }
        }
        Remedy::KeepAndRejoin { survivor } => {
            let rejoin = Words::sentences(&rejoining(&Rejoin::default(), advice.new_id));
            Words { may_restore: true, ..rejoin.deleting_nothing(survivor.as_ref()) }
        }
        Remedy::KeepImport(unfinished) => {
            let keep =
                format!("Keep {}, which was left by an interrupted import", unfinished.display());
            Words::sentences(&[keep]).deleting_nothing(None)
        }
        Remedy::FindLog => Words::sentences(&[
            "This node's log may be stored elsewhere: check the unexpected files that raftlog \
               lists (R117)",
        ]),
        Remedy::RestoreOrContinue => Words::sentences(&[
            "this node is the sole voter, so no other node has the lost data: restore a \
                 backup, or continue without that data",
        ]),
        Remedy::StartAfterLeader { has_other_voters } => {
            let start = "start this node only after the other nodes have elected a leader, which \
                         will send it the missing entries";
            let text = match has_other_voters {
                true => start.to_owned(),
                false => format!("in a cluster, {start}; a single-node cluster needs a backup"),
            };
            Words::sentences(&[text])
        }
        Remedy::NameDirectory(dir) => {
            Words::new("", [Step::run(location::command("verify", dir, ""))])
        }
        Remedy::NameOne(_) => Words::sentences(&["specify the path of the log that you want"]),
        Remedy::RenameSegments => Words::sentences(&[
            "move all but one copy of each segment out of the directory, then try again",
        ]),
        Remedy::FindNames => Words::sentences(&[
            "keep all files, and look up their original names in a backup or an old directory \
                 listing",
            &format!("If you cannot find all names, {NO_LOG_LEFT}"),
        ]),
        Remedy::Start(last) => Words::sentences(&starting(*last)).deleting_nothing(None),
        Remedy::StartOnSnapshot(_, last) => {
            let restore =
                format!("If you have a backup that extends beyond entry {last}, restore it");
            let empty = format!(
                "If not, and if no other server has joined since, give this node an empty log, so \
                 that it starts from its snapshot: only entries after {last} are lost"
            );
            Words::new(format!(". {restore}. {empty}"), [Step::say(restore), applying(&empty)])
        }
        Remedy::WriteNodeId(file, ids) => {
            let file = file.display();
            let step = match ids.as_slice() {
                [_] => applying(&format!(
                    "unless the log is from another cluster, write the id of its only member \
                         into {file}"
                )),
                ids => Step::both(
                    format!(
                        "write the node's id into {file}; replace ID with whichever of these ids \
                         no other node uses: {}",
                        ids.join(", ")
                    ),
                    command_to_carry_out(subject, name, Losses::NONE) + " --member ID",
                ),
            };
            Words::new("", [step])
        }
        // `tests/tidy` keeps every variant of this release from getting here.
        _ => Words::new("", []),
    }
}

fn starting(last: LogIndex) -> [String; 2] {
    [
        format!("If you have a backup that extends beyond entry {last}, restore it"),
        format!(
            "If not, and if no other server has joined since, start this node as it is: only \
             entries after {last} are lost"
        ),
    ]
}

/// Steps for `subject` that belong to no remedy, with free names for the files that they make.
pub fn steps_of(steps: &[ProcedureStep], subject: &Path) -> Vec<Step> {
    // Nothing says what a result of these steps would lose.
    procedure_steps(steps, subject, "", Losses::ALL, Losses::ALL)
}

/// The steps of the procedure `name`, whose changes have these `losses`. Its commands give this `consent`.
fn procedure_steps(
    steps: &[ProcedureStep],
    subject: &Path,
    name: &str,
    losses: Losses,
    consent: Losses,
) -> Vec<Step> {
    let word = |word: &Word| match word {
        Word::Shell(text) => text.clone(),
        Word::Unused(path, suffix) => new_path(&beside(path), suffix),
        Word::Node(node) => quoted_path(node) + &location::flags(&[node]),
        Word::Change(_) => command_to_carry_out(subject, name, consent),
        Word::Apply { result, suffix, node } => {
            let unused = suffix.map(|suffix| unused_name(&OsFs, &beside(result), suffix));
            command_to_apply_later(unused.as_ref().unwrap_or(result), node, losses, consent)
        }
        _ => new_path(&subject_name(subject), ".aside"),
    };
    let step = |ProcedureStep { say, command, .. }: &ProcedureStep| Step {
        say: say.clone(),
        command: (!command.is_empty()).then(|| command.iter().map(word).collect()),
        ..Step::default()
    };
    steps.iter().map(step).collect()
}

/// The [`Wording`](crate::model::remedy::Wording) of the command line, for a manifest, a summary or
/// a note, which keep a finding as one text.
pub fn wording(kind: &FaultKind, advice: &Advice) -> FaultKind {
    let mut ending = words_for(advice).ending;
    if !ending.is_empty() && !advice.remedy.actions().is_empty() {
        ending += ". `raftlog verify` on the data directory prints the command";
    }
    // A sentence of its own is a detail of the finding.
    let ending =
        ending.strip_prefix(". ").map_or(ending.clone(), |it| [FaultKind::DETAIL, it].concat());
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

/// The sentences of a remedy, for a report that prints the backup and the commands itself.
pub fn sentences_of(advice: &Advice) -> Vec<String> {
    let Some(Remedy::Procedure(procedure)) =
        procedure_of(&advice.remedy).or(Some(advice.remedy.clone()))
    else {
        return words_for(advice).steps.into_iter().filter_map(|step| step.say).collect();
    };
    // The sentence of any other command makes no sense without it.
    let stands_alone = |step: &ProcedureStep| matches!(step.command[..], [] | [Word::Change(_)]);
    procedure.steps.into_iter().filter(stands_alone).filter_map(|step| step.say).collect()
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
pub fn rejoining(how: &Rejoin, new_id: NewId) -> Vec<String> {
    let steps = steps_to_rejoin(how.is_only_voter, how.other_log.as_slice(), new_id);
    steps.into_iter().chain(how.afterwards.map(str::to_owned)).collect()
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
    Step::both(
        "back up the node in its current state",
        location::command("backup", node, &format!(" {archive}")),
    )
}

/// What a repair with this `effect` keeps, and the sentence before its command.
pub fn repair_words(effect: RepairEffect) -> (Vec<String>, &'static str) {
    let saves = "recover the data that can be verified";
    let (result, say) = match effect {
        RepairEffect::KeepsTransaction(number) => (format!("keeps transaction {number}"), saves),
        RepairEffect::DropsRecord => {
            ("writes a log without this record".to_owned(), "remove this record from the log")
        }
        RepairEffect::Decides => {
            ("reports what to do next".to_owned(), "determine where the log ends")
        }
        RepairEffect::Completes => (
            "writes a directory with every entry".to_owned(),
            "rebuild the directory with every entry",
        ),
        RepairEffect::Reaches(last) => {
            (format!("writes a directory with every entry up to {last}"), saves)
        }
        RepairEffect::RaisesCommit(index) => (
            format!("raises the commit index to {index}"),
            "raise the commit index, which loses nothing",
        ),
        RepairEffect::FindsSegments => ("recovers their entries".to_owned(), saves),
        RepairEffect::RebuildsList(file) => {
            let vote = format!(
                "It recovers the term and vote only if {file} still contains them; otherwise \
                 restore them from a backup of that file"
            );
            return (vec!["A repair recovers them".to_owned(), vote], saves);
        }
        RepairEffect::Searches => return (Vec::new(), "if this is a damaged log"),
        _ => return (Vec::new(), saves),
    };
    (vec![format!("`raftlog repair` {result}")], say)
}

/// The reasons for a rearrangement, and its warnings.
fn remarks_on(
    disorder: &Disorder,
    changes: &[FileChange],
    new_id: NewId,
) -> (Vec<String>, Vec<String>) {
    let before = match (disorder, changes.first()) {
        (Disorder::Newer(other), Some(FileChange::Move(log, _))) => {
            let (log, other) = (quoted_path(log), quoted_path(other));
            vec![format!("`raftlog diff {log} {other}` shows what is missing from the older log")]
        }
        _ => Vec::new(),
    };
    let after = match disorder {
        Disorder::Moved => [
            vec![NOT_A_COPY.to_owned(), BACKUP_LOSES.to_owned()],
            rejoining(&Rejoin::default(), new_id),
        ]
        .concat(),
        Disorder::Nested(folder) => {
            vec![format!("If the data directory is {}, nothing is wrong", folder.display())]
        }
        Disorder::Newer(_) | Disorder::Compressed => vec![NOT_A_COPY.to_owned()],
        _ => Vec::new(),
    };
    (before, after)
}

fn rearranging(disorder: &Disorder, changes: &[FileChange]) -> String {
    let say = match (disorder, changes.last()) {
        (Disorder::Moved, _) => "If the log was moved there, move it back",
        (Disorder::Nested(_), _) => {
            "In this case, move the directory up one level before you start the server"
        }
        (Disorder::Newer(other), _) => {
            return format!(
                "If {} is this node's log, replace the older log with it",
                quoted_path(other)
            );
        }
        (Disorder::Compressed, _) => "Unpack the log before you start the server",
        (Disorder::CompressedPart, _) => {
            "The compressed file may be the cause of other findings, so unpack it first"
        }
        (Disorder::CompressedState, _) => "Decompress the state of the snapshot",
        (_, Some(FileChange::Move(_, to))) => {
            return format!(
                "Rename the directory to {}, so that the server finds it",
                to.display()
            );
        }
        _ => "Rename the directory, so that the server finds it",
    };
    say.to_owned()
}

fn names_of(paths: &[PathBuf]) -> String {
    const NAMES_MAX: usize = 8;
    let names = paths.iter().filter_map(|path| Some(path.file_name()?.to_string_lossy()));
    let mut names: Vec<_> = names.collect();
    if let Some(more @ 1..) = names.len().checked_sub(NAMES_MAX) {
        names.splice(NAMES_MAX.., [format!("{more} more").into()]);
    }
    names.join(" and ")
}

/// The punctuation before the first sentence, and the sentences.
fn moving_away(obstacle: Obstacle, paths: &[PathBuf]) -> (&'static str, Vec<String>) {
    let (first, names) = (paths.first().map_or(Path::new(""), PathBuf::as_path), names_of(paths));
    let (joint, sentences): (_, &[&str]) = match obstacle {
        Obstacle::BrokenSnapshots => (
            ". ",
            &[&format!(
                "The log contains every entry from index 1, so the server needs no snapshot: move \
                 the damaged snapshots out of {}, and the server will start from its log",
                parent_of(first).display()
            )],
        ),
        Obstacle::Vote => (
            ". ",
            &["This node is the sole voter, so it does not need the stored vote: move the file \
                 out of the directory"],
        ),
        Obstacle::Unneeded => {
            (". ", &[&format!("Nothing is lost if you move {names} out of the directory")])
        }
        Obstacle::OneOfTwoVotes => (
            ". ",
            &[
                &format!("Move {names} out of the directory"),
                "No entries are lost, but the most recent vote may be lost",
            ],
        ),
        Obstacle::SnapshotCopy => (": ", &["move the copy out of the directory"]),
        Obstacle::Stray => ("; ", &["move it out of the directory"]),
        Obstacle::ForeignSegment => (
            ": ",
            &[
                "move it out of the directory",
                "If the other segments are the wrong ones, move those out instead",
            ],
        ),
        _ => (": ", &["remove it before the next start"]),
    };
    (joint, sentences.iter().copied().map(str::to_owned).collect())
}

/// The punctuation before the first sentence, and the sentences.
fn restoring(lost: LostFile, otherwise: WithoutBackup) -> (&'static str, Vec<String>) {
    let restore = match lost {
        LostFile::Store => {
            "keep the old file, and restore the key-value store from a backup as recent as this log"
        }
        _ => "restore the file from a backup",
    };
    let (joint, sentences): (_, &[&str]) = match otherwise {
        WithoutBackup::MoveAway => (
            ". ",
            &[
                "Restore the key-value store that belongs to this node",
                "If you do not have it, move the current store out of the directory; `raftlog \
                 verify` then reports what to do next",
            ],
        ),
        WithoutBackup::NewMember(command, applied) => (
            "; ",
            &[
                restore,
                &format!(
                    "This is a single-node cluster, so you can also create a new member from the \
                     store, with `{command}` and --skip-hash-check: the store records that it has \
                     applied the entries up to {applied}"
                ),
                crate::store::etcd_wal::AFTER_GOING_BACK,
            ],
        ),
        WithoutBackup::Nothing => (
            "; ",
            &[
                restore,
                "This is a single-node cluster, so no other node has the data",
                "Restoring an older backup loses every later write, unless `raftlog rewind --base` \
                 combines the backup with this log",
            ],
        ),
        _ => (
            "; ",
            &[&format!("{restore}, or remove the member from the cluster and let it rejoin")],
        ),
    };
    (joint, sentences.iter().copied().map(str::to_owned).collect())
}
