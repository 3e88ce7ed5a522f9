//! Turns a [`Remedy`] into sentences and commands. A [`Procedure`] brings its own sentences, and `options`
//! words the options for a whole node.

use std::path::Path;

use raftlog_model::change::Losses;
use raftlog_model::remedy::{
    Advice, Disorder, Lost, Obstacle, Procedure, ProcedureStep, Rejoin, Remedy, RepairEffect, Word,
};
use raftlog_model::{FaultKind, Findings, LogIndex, TimeForm, Verb};
use raftlog_store::servers::procedure_of;
use raftlog_store::{Recognised, RedbFormat};
use raftlog_vfs::os::OsFs;
use schemars::JsonSchema;
use serde::Serialize;

use crate::advice::deleted_files::steps_for_deleted_log;
use crate::advice::names::{beside, new_path, subject_name};
use crate::advice::procedure::{Completion, command_to_carry_out};
use crate::advice::sentences::{
    BACKUP_LOSES, moving_away, names_of, rearranging, rejoining, remarks_on, repair_words,
    restoring, starting,
};
use crate::advice::{Invocation, Locations, Offer, ShellCommand, Step, Value};

/// What to do if no part of a log is usable. Restoring a backup is safe only for a sole voter. In a
/// cluster, a restored node would have forgotten newer entries and votes.
pub const NO_LOG_LEFT: &str = "restore a backup if this is the sole voter, or let the node rejoin \
    the cluster as a new member when the other nodes have a leader";

const AFTER_LEADER: &str = "start this node only after the other nodes have elected a leader";
const PACKS: &str = "`raftlog backup` archives the directory unchanged";

/// What to do about a finding.
#[derive(Clone, Debug, PartialEq, Eq)]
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
    pub(super) fn of(lost: &Lost) -> Option<LostEntries> {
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
    /// Whether a step restores a backup of a node that may be the sole voter.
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
    fn all_steps(&self, subject: &Path, locations: &Locations) -> Vec<Step> {
        let backup = self.needs_backup.then(|| backup_step(subject, locations));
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
pub fn in_words(advice: &Advice, locations: &Locations) -> WordedRemedy {
    let words = words_for(advice, locations);
    WordedRemedy {
        name: advice.remedy.name(),
        loses: advice.remedy.loses().as_str(),
        lost: advice.lost.iter().filter_map(LostEntries::of).collect(),
        steps: words.all_steps(&advice.subject, locations),
    }
}

/// The steps of a remedy, between its reasons and its warnings.
pub(super) fn remedy_in_full(advice: &Advice, locations: &Locations) -> Vec<Step> {
    let has_remarks = true;
    steps_allowing(advice, advice.remedy.losses(), Offer::Alone, has_remarks, locations)
}

/// The steps of a remedy whose commands are offered in this way, and need consent to the `needed` losses.
pub(super) fn steps_allowing(
    advice: &Advice,
    needed: Losses,
    offer: Offer<'_>,
    has_remarks: bool,
    locations: &Locations,
) -> Vec<Step> {
    let words = words_allowing(advice, needed, offer, locations);
    let steps = words.all_steps(&advice.subject, locations);
    if has_remarks { [said(&words.before), steps, said(&words.after)].concat() } else { steps }
}

/// What is worth saying about a remedy that no command can carry out, because its node is in an archive.
pub(super) fn without_commands(advice: &Advice) -> Vec<Step> {
    let Words { ending, before, steps, after, .. } = sentences_for(advice);
    let sentences = steps.into_iter().filter_map(|step| step.say);
    let all = before.into_iter().chain(sentences).chain(after);
    all.filter(|_| !ending.is_empty()).map(Step::say).collect()
}

fn words_for(advice: &Advice, locations: &Locations) -> Words {
    words_allowing(advice, advice.remedy.losses(), Offer::Alone, locations)
}

/// For a caller that shows none of the commands.
fn sentences_for(advice: &Advice) -> Words {
    words_for(advice, &Locations::default())
}

fn words_allowing(
    advice: &Advice,
    needed: Losses,
    offer: Offer<'_>,
    locations: &Locations,
) -> Words {
    let subject = &*advice.subject;
    let current = procedure_of(&advice.remedy);
    let remedy = current.as_ref().unwrap_or(&advice.remedy);
    let name = remedy.name();
    let completion =
        Completion { locations, subject, name, losses: remedy.losses(), needed, offer };
    let applying = |say: &str| Step::both(say, completion.change());
    let migrate = |log: &Path| locations.command(Verb::Migrate, log);
    match remedy {
        Remedy::Procedure(procedure) => {
            let Procedure { ending, steps, needs_backup, .. } = &**procedure;
            Words { needs_backup: *needs_backup, ..Words::new(ending, completion.steps(steps)) }
        }
        Remedy::KeepOne => Words::sentences(&[
            "Find out which of the two belongs to this node, and move the other out of the \
               directory",
        ]),
        Remedy::BackUpAll => Words::sentences(&["Back up the whole data directory"]),
        Remedy::Repair(effect) => {
            let repair = locations.command(Verb::Repair, subject);
            // A file of no known format may be no log at all.
            let repair = if subject.exists() && *effect != RepairEffect::Searches {
                repair.switch("in-place")
            } else {
                repair.flag("out", new_path(&beside(subject), ".repaired"))
            };
            let (sentences, say) = repair_words(*effect);
            let step = Step::both(say, repair);
            Words::new(ending_of(&sentences), [step])
        }
        Remedy::Copy(format) => {
            let command = migrate(subject).flag("to", format.to_string()).switch("in-place");
            Words::new("", [Step::both("rewrite the log to remove this problem", command)])
        }
        Remedy::RewriteTimes(log, form) => {
            let form = time_form_word(*form);
            let command =
                migrate(log).flag("to", "boltdb").flag("time-form", form).switch("in-place");
            let ending = format!(
                "; `raftlog migrate` writes the other time encoding with --time-form {form}"
            );
            Words::new(ending, [Step::both("convert the log to the other time encoding", command)])
        }
        Remedy::Convert { log, new, format, .. } => {
            let say = format!("Convert the log to {format}");
            let paths = if new == log { migrate(log) } else { migrate(log).argument(new) };
            let command = paths.flag("to", format.to_string()).switch("in-place");
            Words::new(format!(". {say}"), [Step::both(&say, command)])
        }
        Remedy::Compare => {
            let mut command =
                locations.command(Verb::Compare, subject).argument(Value::Blank("OTHER_NODE"));
            // `--wal-dir` is given once for each node.
            if locations.wal_dir_of(subject).is_some() {
                command = command.continued().flag("wal-dir", Value::Blank("OTHER_WAL_DIR"));
            }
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
            Words::new(ending, steps_for_deleted_log(subject, *pid, locations))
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
            Words::new("", [Step::run(locations.command(Verb::Verify, dir))])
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
                    command_to_carry_out(subject, name, locations)
                        .continued()
                        .flag("member", Value::Blank("ID")),
                ),
            };
            Words::new("", [step])
        }
        // `tests/tidy` keeps every variant of this release from getting here.
        _ => Words::new("", []),
    }
}

/// The [`Wording`](raftlog_model::remedy::Wording) of the command line, for a manifest, a summary or
/// a note, which keep a finding as one text.
pub fn wording(kind: &FaultKind, advice: &Advice) -> FaultKind {
    let mut ending = sentences_for(advice).ending;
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
        return sentences_for(advice).steps.into_iter().filter_map(|step| step.say).collect();
    };
    // The sentence of any other command makes no sense without it.
    let stands_alone = |step: &ProcedureStep| matches!(step.command[..], [] | [Word::Change(_)]);
    procedure.steps.into_iter().filter(stands_alone).filter_map(|step| step.say).collect()
}

/// The command of the first finding whose remedy `is_wanted`.
pub(crate) fn command_for(
    findings: &Findings,
    is_wanted: impl Fn(&Remedy) -> bool,
    locations: &Locations,
) -> Option<ShellCommand> {
    let advice = findings
        .iter()
        .filter_map(|finding| finding.advice.as_ref())
        .find(|advice| is_wanted(&advice.remedy))?;
    in_words(advice, locations).steps.into_iter().find_map(|step| step.command)
}

/// The `repair` command, if it would recover more than a plain read.
pub(crate) fn repair_command(findings: &Findings, locations: &Locations) -> Option<ShellCommand> {
    command_for(findings, |remedy| matches!(remedy, Remedy::Repair(_)), locations)
}

/// The hints of a command that cannot go on because of a fault with this remedy.
pub(crate) fn hints(advice: &Advice, locations: &Locations) -> Vec<Step> {
    let steps = in_words(advice, locations).steps;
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
            let backup = if advice.subject.is_dir() {
                locations.command(Verb::Backup, &advice.subject)
            } else {
                Invocation::new(Verb::Backup).argument(Value::Blank("DATA_DIR"))
            };
            vec![Step::run(backup.argument(Value::Blank("NEW.tar.gz")))]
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

/// Saves a node before anything in it is changed: all of it, also if only its log was named.
pub(crate) fn backup_step(subject: &Path, locations: &Locations) -> Step {
    Step::both("back up the node in its current state", backup_command(subject, locations))
}

/// The command of [`backup_step`].
pub(crate) fn backup_command(subject: &Path, locations: &Locations) -> Invocation {
    let node = Recognised::around(&OsFs, subject).data_dir;
    let node = node.as_deref().unwrap_or(subject);
    locations.command(Verb::Backup, node).argument(new_path(&subject_name(node), ".tar.gz"))
}

/// The value of `--time-form` for `form`.
pub fn time_form_word(form: TimeForm) -> &'static str {
    match form {
        TimeForm::Old => "old",
        TimeForm::New => "new",
    }
}
/// The value of `--redb-format` for `format`.
pub fn redb_format_word(format: RedbFormat) -> &'static str {
    match format {
        RedbFormat::V2 => "2",
        RedbFormat::V3 | RedbFormat::V3OfRedb2 => "3",
    }
}
