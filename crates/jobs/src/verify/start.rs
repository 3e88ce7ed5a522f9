//! Answers the operator's question about a data directory: will the server start, and with all its
//! data?

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use schemars::JsonSchema;
use serde::Serialize;

use crate::model::remedy::{Advice, Loss, Procedure, Remedy};
use crate::model::{AppendInstant, Finding, Findings, LogIndex, Order, Rule, Severity};
use crate::node::{LOST_ID, Log, NodeState};
use crate::store::node_files::log_folder;
use crate::store::servers::is_uuid;
use crate::store::servers::libraries::{needs_free_bytes, prevents_start};
use crate::store::servers::questions::{Case, Checkup, Effect};
use crate::store::snapshots::{corrects_state, ends_mix_up, mixed_up_path};
use crate::store::{Format, Level, OpenError, Owner, Recognised, Snapshots};
use crate::verify::access;
use crate::vfs::{Fs, parent_of};

/// No directory shows these.
const NEVER_CHECKED: [&str; 3] = [
    "whether it can apply every entry: a request may trigger a bug in the server",
    "its configuration and release: the result assumes the configuration and release that it last \
     ran with",
    "whether the log is an older copy: only another node or a later backup can show that",
];

const UNPROVEN_ENTRIES: &str = "the contents of the log's entries, which have no checksums";
const UNCHECKED_AGE: &str =
    "whether its files are too old for the server to start: verify the unpacked directory";
const UNCHECKED_PLACE: &str = "whether the server looks for its log in this folder";

/// The answer to a question.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs)]
pub enum Answer {
    Yes,
    No,
    Unknown,
}

/// Whether the server of a data directory will start with all its data.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Start {
    /// Whether it will start, and have all its data.
    pub answer: Answer,
    /// Whether it will start at all.
    pub starts: Answer,
    /// Whether the answer is yes, and checksums prove every value. Otherwise a changed value may go unnoticed.
    pub values_proven: bool,
    /// The server; null if nothing shows which program owns the directory.
    pub server: Option<&'static str>,
    /// What shows that it is this server.
    pub evidence: Option<&'static str>,
    /// Why the answer is not yes.
    pub reason: Option<String>,
    /// What raftlog has not checked.
    pub not_checked: Vec<&'static str>,
    /// The data directory that the answer is for, if that lies below the path that was named.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub directory: Option<PathBuf>,
    /// What is wrong with a server that starts, as the end of a sentence that begins with "but".
    #[serde(skip)]
    #[doc(hidden)]
    pub caveat: &'static str,
    /// Where the log must lie for a yes to hold, as a clause that begins with "only if".
    #[serde(skip)]
    #[doc(hidden)]
    pub condition: Option<String>,
    /// The finding that decides the answer; `None` if `reason` is not about a finding.
    #[serde(skip)]
    #[doc(hidden)]
    pub cause: Option<Cause>,
    /// The last entry of a sole voter, and when it was appended. No other node can show that its log
    /// is an older copy, but the operator may see that from these.
    #[serde(skip)]
    #[doc(hidden)]
    pub end_of_sole_voter: Option<(LogIndex, Option<AppendInstant>)>,
    /// The first thing to do.
    #[serde(skip)]
    pub advice: Option<Advice>,
    /// What else must be done before a start, in this order.
    #[serde(skip)]
    pub then: Vec<Advice>,
    /// Whether `reason` names the first of `not_checked`.
    #[serde(skip)]
    pub(crate) is_first_the_reason: bool,
}

/// The finding behind an answer.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Cause {
    pub finding: Finding,
    /// What the finding means for this node, if its message does not say that.
    pub meaning: Option<&'static str>,
}

impl Cause {
    fn of(finding: &Finding, meaning: Option<&'static str>) -> Option<Cause> {
        Some(Cause { finding: finding.clone(), meaning })
    }
}

/// One thing that speaks against a start.
struct Doubt {
    effect: Effect,
    reason: String,
    cause: Option<Cause>,
    advice: Option<Advice>,
}

impl Start {
    /// Whether the answer is unknown only because of something that raftlog never checks.
    #[doc(hidden)]
    pub fn is_only_unchecked(&self) -> bool {
        self.answer == Answer::Unknown && self.is_first_the_reason
    }

    /// The answer for a node that must not be started because of `finding`.
    pub(crate) fn prevented_by(finding: &Finding, server: Option<Owner>) -> Start {
        Start {
            answer: Answer::No,
            server: server.map(|it| it.name),
            reason: Some(reason_of(finding)),
            cause: Cause::of(finding, None),
            advice: finding.advice.clone(),
            ..Start::of_unknown()
        }
    }

    /// The answer for a node that was read, or of which only a part was. `None` if a log was named
    /// without its directory. `now_unix_s` is the time, if the directory is on a real disk.
    pub(crate) fn of_node(
        fs: &dyn Fs,
        description: &Recognised,
        node: &NodeState,
        is_partial: bool,
        now_unix_s: Option<u64>,
    ) -> Option<Start> {
        let has_all_in_view =
            description.format == Format::RocksDb && description.ownership.is_some();
        if description.store == description.path && !has_all_in_view && !description.is_whole_node()
        {
            return None;
        }
        let Some(server) = known_server(description) else {
            return Some(Start::of_application(fs, description, node, now_unix_s.is_some()));
        };
        let findings = &node.findings();
        let (checkup, outlook) = node.predict_start(server, description, findings, Some(fs));
        let effects = checkup.cases.iter().zip(outlook.effects);
        let foreign = mixed_up_path(findings);
        let mut doubts: Vec<Doubt> = effects
            .filter_map(|(case, effect)| {
                let mut doubt =
                    doubt_of(server, description, case.finding, effect, node.log_of(case.finding))?;
                // A file of another cluster is replaced, and not mended.
                if case.finding.file().zip(foreign).is_some_and(|(file, it)| file.starts_with(it)) {
                    doubt.advice.take_if(|it| !ends_mix_up(&it.remedy) && !is_chown(it));
                }
                let cause = checkup.cases.iter().find(|it| it.is_cause_of(case.finding));
                Some(match cause.map(|it| it.finding) {
                    Some(cause) => Doubt {
                        reason: format!("{}, and so {}", reason_of(cause), doubt.reason),
                        cause: Cause::of(cause, None),
                        ..doubt
                    },
                    None => doubt,
                })
            })
            .collect();
        // A repair writes only the log, which is of no use without the server's state file.
        let is_state = |it: &Finding| {
            it.file()
                .zip(server.files.state_file)
                .is_some_and(|(path, file)| path.ends_with(file.name))
        };
        let is_rejoin = |it: &Finding| matches!(it.remedy(), Some(Remedy::Rejoin(_)));
        if findings.iter().any(|it| it.is_error() && is_state(it) && is_rejoin(it)) {
            for doubt in &mut doubts {
                doubt.advice.take_if(|advice| matches!(advice.remedy, Remedy::Repair(_)));
            }
        }
        // A broken file explains a missing id or a short log, and has its own remedy.
        if doubts.iter().all(|doubt| doubt.effect <= Effect::Unknown) {
            doubts.extend(node.logs.iter().filter_map(|log| short_log(server, description, log)));
            doubts.extend(
                node.logs
                    .first()
                    .and_then(|log| unfinished_snapshot(fs, description, log, findings)),
            );
            doubts.extend(lost_id(fs, server, description, node));
            doubts.extend(unknown_id(fs, server, description, node));
        }
        let unprovable = outlook
            .unprovable
            .map(|reason| Doubt { effect: Effect::Torn, ..unknown(reason.to_owned()) });
        doubts.splice(0..0, unprovable);
        let is_empty = doubts.iter().all(|it| it.effect == Effect::Harmless) && is_empty(node);
        doubts.extend(is_empty.then(|| Doubt {
            effect: Effect::Limited,
            ..unknown(format!("the store is empty: {}", server.startup.when_empty))
        }));
        doubts.extend(
            now_unix_s.into_iter().flat_map(|now| on_machine(fs, server, description, now)),
        );
        doubts.extend(is_partial.then(|| unknown("only part of the node was checked".to_owned())));
        let mut start = Start::of(fs, description, server, outlook.unread, doubts);
        // A state file makes a lost log harmless, but the operator must still hear what to do.
        if start.answer == Answer::Yes && server.files.state_file.is_some() {
            let mut advice = findings.iter().filter_map(|it| it.advice.as_ref());
            start.advice = advice.find(|it| matches!(it.remedy, Remedy::Start(_))).cloned();
        }
        // Damage that a start does not meet can still reach a follower.
        if start.answer == Answer::Yes
            && start.advice.is_none()
            && node.logs.iter().any(|log| log.is_damaged)
        {
            let mut advice = findings.iter().filter_map(|it| it.advice.as_ref());
            start.advice = advice.find(|it| matches!(it.remedy, Remedy::Repair(_))).cloned();
        }
        // So can a snapshot that the start does without.
        if start.answer != Answer::No && start.advice.is_none() {
            let mut advice = findings.iter().filter_map(|it| it.advice.as_ref());
            start.advice = advice.find(|it| corrects_state(&it.remedy)).cloned();
        }
        if now_unix_s.is_none()
            && server.startup.valid_until.is_some_and(|until| until(fs, description).is_some())
        {
            start.not_checked.insert(usize::from(start.is_first_the_reason), UNCHECKED_AGE);
        }
        if start.answer == Answer::Yes && findings.with_code(Rule::NO_ACCESS) > 0 {
            start.condition = Some("only if it runs as root".to_owned());
        }
        let start = start.with_age_of_state(server);
        Some(if is_empty { Start { caveat: "has no data", ..start } } else { start })
    }

    /// The answer for an application of which raftlog knows at most the Raft library.
    fn of_application(
        fs: &dyn Fs,
        description: &Recognised,
        node: &NodeState,
        is_on_disk: bool,
    ) -> Start {
        let findings = node.findings();
        let errors = || findings.iter().filter(|finding| finding.is_error());
        let fatal =
            errors().find(|error| node.log_of(error).is_some_and(|log| prevents_start(error, log)));
        if let Some(fatal) = fatal.filter(|_| node.damage.errors() == 0) {
            return Start {
                starts: Answer::No,
                is_first_the_reason: false,
                ..Start::prevented_by(fatal, None)
            };
        }
        // Whatever the program, its library needs a snapshot that it can read.
        let lost = errors().find(|error| error.code == Rule::BROKEN_SNAPSHOT);
        let mut start = Start::of_unknown();
        start.advice = lost.and_then(|error| error.advice.clone());
        if is_on_disk && let Some(full) = full_disk(fs, description) {
            start.reason = Some(full.reason);
            start.is_first_the_reason = false;
            // Free space does not replace the remedy of an error.
            if findings.errors() == 0 {
                start.advice = full.advice;
            }
        }
        start
    }

    /// The answer for a directory whose log could not be opened. `None` if `path` is no directory
    /// of a known server, or the cause is not in its files.
    pub(crate) fn after_error(fs: &Arc<dyn Fs>, path: &Path, error: &OpenError) -> Option<Start> {
        fs.list(path).ok()?;
        let Some(finding) = error.finding() else {
            return Start::without_log(fs.as_ref(), path, error);
        };
        let around = || Some(Recognised::around_in(fs.as_ref(), path, finding.file()?));
        let description = &error.description().cloned().or_else(around)?;
        let Some(server) = description.server() else { return Some(Start::of_unknown()) };
        let cases = vec![Case { is_log_damaged: true, lacks_entries: true, ..Case::new(finding) }];
        let outlook = server.ask().start(&Checkup {
            description,
            cases,
            findings: &Findings::default(),
            fs: None,
        });
        let effect = match outlook.effects.first() {
            // The rest of the directory has not been checked yet.
            Some(Effect::Harmless) if !has_sound_snapshots(fs, description) => Effect::Unknown,
            effect => effect.copied().unwrap_or(Effect::Unknown),
        };
        // A server that needs no log must still open its other files.
        if effect == Effect::Harmless
            && let Some(closed) = access::finding(fs.as_ref(), description, None)
            && closed.severity > Severity::Info
        {
            let doubt =
                Doubt { advice: closed.advice.clone(), ..unknown(closed.facts.to_string()) };
            return Some(Start::of(fs.as_ref(), description, server, outlook.unread, vec![doubt]));
        }
        if !server.is_known {
            let fails = Start::prevented_by(finding, None);
            return Some(if effect == Effect::Fails { fails } else { Start::of_unknown() });
        }
        let doubt = Doubt {
            effect,
            reason: reason_of(finding),
            cause: Cause::of(finding, None),
            advice: None,
        };
        let mut start = Start::of(fs.as_ref(), description, server, outlook.unread, vec![doubt]);
        if effect == Effect::Loses {
            start.starts = Answer::Unknown;
        }
        Some(Start { advice: finding.advice.clone(), ..start }.with_age_of_state(server))
    }

    /// Limits a yes for a folder that is no data directory. Before a start, that folder is likely to be
    /// the one that the server is given.
    pub(crate) fn with_place(
        mut self,
        fs: &dyn Fs,
        node: &Recognised,
        before_start: bool,
    ) -> Start {
        let Some((dir, part)) = part_of_node(node).filter(|_| self.answer == Answer::Yes) else {
            return self;
        };
        let has_name =
            dir.ends_with(part) || fs.canonicalize(dir).is_ok_and(|it| it.ends_with(part));
        if has_name && !(before_start && dir == node.path) {
            return self;
        }
        let (dir, part) = (dir.display(), part.display());
        let condition = format!(
            "only if {dir} is the folder `{part}` in its data directory: a server that is pointed \
             at {dir} itself starts empty"
        );
        self.not_checked.insert(0, UNCHECKED_PLACE);
        if has_name || !before_start {
            return Start { condition: Some(condition), ..self };
        }
        Start {
            answer: Answer::Unknown,
            starts: Answer::Unknown,
            values_proven: false,
            reason: Some(format!("it starts {condition}")),
            is_first_the_reason: true,
            ..self
        }
    }

    /// Adds what is not checked if the yes rests on a state file alone.
    fn with_age_of_state(mut self, server: Owner) -> Start {
        let is_alone = self.advice.as_ref().is_some_and(|it| matches!(it.remedy, Remedy::Start(_)));
        if let Some(file) =
            server.files.state_file.filter(|_| is_alone && self.answer == Answer::Yes)
        {
            self.not_checked.insert(0, file.unchecked_alone);
        }
        self
    }

    fn without_log(fs: &dyn Fs, path: &Path, error: &OpenError) -> Option<Start> {
        let (server, claim) = error.remains.as_deref()?;
        let remains = claim.remains.as_ref()?;
        let advice = Some(Advice::usual(remains.remedy.clone(), path.into()));
        let doubts = vec![Doubt {
            effect: Effect::Fails,
            reason: remains.reason.to_owned(),
            cause: None,
            advice,
        }];
        let description = Recognised::of(path, server.log.stores.first()?.format);
        Some(Start {
            evidence: Some(claim.evidence),
            ..Start::of(fs, &description, *server, None, doubts)
        })
    }

    fn of_unknown() -> Start {
        Start {
            answer: Answer::Unknown,
            starts: Answer::Unknown,
            values_proven: false,
            server: None,
            evidence: None,
            reason: Some(
                "raftlog cannot determine which application this log belongs to".to_owned(),
            ),
            not_checked: vec!["everything that the application needs besides its log"],
            directory: None,
            caveat: "",
            condition: None,
            cause: None,
            end_of_sole_voter: None,
            advice: None,
            then: Vec::new(),
            is_first_the_reason: true,
        }
    }

    /// `unread` is what the server has said of this directory, in the place of its usual list.
    fn of(
        fs: &dyn Fs,
        description: &Recognised,
        server: Owner,
        unread: Option<&'static str>,
        mut doubts: Vec<Doubt>,
    ) -> Start {
        let unread = if unread.is_some() { unread.as_slice() } else { server.startup.unread };
        let is_there = |name: &str| {
            let path = parent_of(&description.store).with_file_name(name);
            fs.metadata(&path).is_ok() && !fs.list(&path).is_ok_and(|names| names.is_empty())
        };
        let files = server.startup.unread_files.iter().filter(|(name, _)| is_there(name));
        let unread: Vec<&str> =
            unread.iter().copied().chain(files.map(|(_, what)| *what)).collect();
        let not_read = |what| unknown(format!("raftlog has not checked {what}"));
        doubts.retain(|doubt| doubt.effect > Effect::Harmless);
        // What was found says more than what was not read, unless any crash leaves it.
        let found =
            doubts.iter().rev().filter(|it| it.effect > Effect::Torn).max_by_key(|it| it.effect);
        let (found, cause) = found.map(|it| (it.reason.clone(), it.cause.clone())).unzip();
        let is_first_the_reason = found.is_none() && !unread.is_empty();
        doubts.extend(unread.first().map(not_read));
        // `max_by_key` returns the last of equals.
        let worst = doubts.iter().rev().max_by_key(|doubt| doubt.effect);
        let is_certain = doubts.iter().all(|doubt| doubt.effect != Effect::Unknown);
        let (answer, starts) = match worst.map(|doubt| doubt.effect) {
            None => (Answer::Yes, Answer::Yes),
            Some(Effect::Refuses) => (Answer::No, Answer::No),
            Some(Effect::Loses) if is_certain => (Answer::No, Answer::Yes),
            Some(Effect::Loses | Effect::Fails) => (Answer::No, Answer::Unknown),
            Some(Effect::Torn | Effect::Limited) => (Answer::Unknown, Answer::Yes),
            Some(_) => (Answer::Unknown, Answer::Unknown),
        };
        let evidence = description.ownership.as_ref().map(|ownership| ownership.evidence);
        let mut plan = plan(&doubts, answer).into_iter();
        let is_below =
            |dir: &PathBuf| dir.starts_with(&description.path) && *dir != description.path;
        let lacks_checksums = matches!(description.format, Format::BoltDb | Format::RaftFastlog);
        let entries = lacks_checksums.then_some(UNPROVEN_ENTRIES);
        Start {
            answer,
            starts,
            values_proven: answer == Answer::Yes
                && server.files.has_checked_state
                && !lacks_checksums,
            server: Some(server.name),
            evidence: evidence.or(Some("the commands in its log")),
            reason: found.or_else(|| worst.map(|doubt| doubt.reason.clone())),
            not_checked: [&unread, entries.as_slice(), server.startup.harmless, &NEVER_CHECKED]
                .concat(),
            directory: description.data_dir.clone().filter(is_below),
            caveat: match worst.map(|doubt| doubt.effect) {
                Some(Effect::Limited) => "may refuse requests, or fail later",
                _ => "may be missing its last entries",
            },
            condition: None,
            cause: cause.unwrap_or_else(|| worst?.cause.clone()),
            end_of_sole_voter: None,
            advice: plan.next(),
            then: plan.collect(),
            is_first_the_reason,
        }
    }
}

/// The folder with the log, and the path that it must have in a data directory. `None` if a data
/// directory was named, or if raftlog does not know where the server looks.
fn part_of_node(node: &Recognised) -> Option<(&Path, &'static Path)> {
    let (home, folder) = (log_folder(node.server()?)?, parent_of(&node.store));
    let below = folder.strip_prefix(&node.path).ok().filter(|below| home.ends_with(below));
    let (dir, part) = match below {
        Some(below) => (node.path.as_path(), home.ancestors().nth(below.iter().count())?),
        None => (folder, home),
    };
    part.file_name().map(|_| (dir, part))
}

/// The remedies in the order in which they are carried out. One cause often has several findings, so
/// the mildest remedy of the worst kind of trouble comes first. After it come those that it cannot
/// stand in for: they lose nothing, and mend other files.
fn plan(doubts: &[Doubt], answer: Answer) -> Vec<Advice> {
    let is_decisive = |doubt: &&Doubt| answer != Answer::No || doubt.effect >= Effect::Loses;
    let advice = || doubts.iter().filter_map(|doubt| Some((doubt, doubt.advice.as_ref()?)));
    if let Some((_, mix_up)) = advice().find(|(_, advice)| ends_mix_up(&advice.remedy)) {
        return plan_of_mix_up(mix_up.clone(), doubts);
    }
    // To start as it is mends nothing, so it is the plan only if nothing else is wrong.
    let is_possible = |(doubt, advice): &(&Doubt, &Advice)| {
        let stops = |other: &Doubt| other.effect > doubt.effect.max(Effect::Unknown);
        !matches!(advice.remedy, Remedy::Start(_)) || !doubts.iter().any(stops)
    };
    let first = advice()
        .filter(is_possible)
        .min_by_key(|(it, advice)| (!is_decisive(it), rank(&advice.remedy), is_continuing(advice)));
    let mut plan: Vec<Advice> = first.map(|(_, advice)| advice.clone()).into_iter().collect();
    // These replace the whole directory.
    if plan.first().is_some_and(|first| rank(&first.remedy) == REPLACES_NODE) {
        return plan;
    }
    for (_, advice) in advice().filter(|(_, advice)| is_local_and_lossless(&advice.remedy)) {
        if plan.iter().all(|planned| planned.remedy != advice.remedy) {
            plan.push(advice.clone());
        }
    }
    // The files must get their owner before another step moves one of them away.
    if plan.first().is_some_and(|first| is_local_and_lossless(&first.remedy)) {
        plan.order_by_key(|it| !is_chown(it));
    }
    plan
}

/// The plan for a log and a snapshot from two clusters. `mix_up` comes first, because a repair would
/// build on the foreign file.
fn plan_of_mix_up(mut mix_up: Advice, doubts: &[Doubt]) -> Vec<Advice> {
    // These take the last entry or the members from a file that may be the foreign one.
    let is_misled = |it: &Remedy| {
        ends_mix_up(it)
            || matches!(
                it.clone().released(),
                Remedy::Start(_) | Remedy::StartOnSnapshot(..) | Remedy::WriteNodeId(..)
            )
    };
    let others = doubts.iter().filter_map(|it| it.advice.as_ref());
    let (lossless, rest): (Vec<&Advice>, Vec<&Advice>) = others
        .filter(|it| !is_misled(&it.remedy))
        .partition(|it| is_local_and_lossless(&it.remedy));
    let last = rest.into_iter().min_by_key(|it| (rank(&it.remedy), is_continuing(it)));
    // The loss of the first remedy is reported as that of the whole plan.
    if let (Remedy::Procedure(first), Some(last)) = (&mut mix_up.remedy, last)
        && first.loses == Loss::Nothing
    {
        first.loses = last.remedy.loses();
    }
    let is_lossless = is_local_and_lossless(&mix_up.remedy);
    let mut plan = vec![mix_up];
    for advice in lossless.into_iter().chain(last) {
        if plan.iter().all(|planned| planned.remedy != advice.remedy) {
            plan.push(advice.clone());
        }
    }
    if is_lossless {
        plan.order_by_key(|it| !is_chown(it));
    }
    plan
}

fn is_chown(advice: &Advice) -> bool {
    matches!(&advice.remedy, Remedy::Procedure(it) if it.name == access::CHOWN)
}

/// Whether it gives up single entries and mends nothing. A remedy that replaces the node must come first.
fn is_continuing(advice: &Advice) -> bool {
    advice.remedy.loses() == Loss::UnprovenEntries
}

fn is_local_and_lossless(remedy: &Remedy) -> bool {
    match remedy {
        Remedy::Procedure(procedure) => procedure.is_local && procedure.loses == Loss::Nothing,
        other => matches!(other, Remedy::MoveAway(..) | Remedy::WriteNodeId(..)),
    }
}

/// Whether nothing was ever written to the node.
fn is_empty(node: &NodeState) -> bool {
    node.logs.iter().all(|log| log.recency().is_none() && log.state.hard.vote.is_none())
}

/// The doubt about a disk on which the server has no room to write.
fn full_disk(fs: &dyn Fs, node: &Recognised) -> Option<Doubt> {
    let free = fs.free_bytes(&node.store).ok()??;
    let needed = match known_server(node) {
        Some(server) => server.startup.needs_free_bytes,
        None => needs_free_bytes(node, free),
    };
    if free >= needed {
        return None;
    }
    let text = format!("free at least {} MiB on this disk", needed.div_ceil(1 << 20));
    let remedy = Procedure::sentence("make-room", Loss::Nothing, &text).local().into();
    Some(Doubt {
        advice: Some(Advice::usual(remedy, node.path.as_path().into())),
        ..unknown(format!("the disk is full: {} KiB are free", free >> 10))
    })
}

/// The doubts that come from the disk and the date.
fn on_machine(fs: &dyn Fs, server: Owner, node: &Recognised, now_unix_s: u64) -> Vec<Doubt> {
    let full = full_disk(fs, node);
    let end = server
        .startup
        .valid_until
        .and_then(|until| until(fs, node))
        .filter(|end| *end < now_unix_s);
    let expired = end.map(|_| unknown(server.startup.when_expired.to_owned()));
    full.into_iter().chain(expired).collect()
}

const REPLACES_NODE: u8 = 3;

/// What loses least comes first.
fn rank(remedy: &Remedy) -> u8 {
    match remedy {
        Remedy::Start(_) => 2,
        Remedy::Repair(_) => 1,
        Remedy::MoveAway(..) | Remedy::Rearrange(..) => 0,
        _ if remedy.loses() == Loss::Nothing => 0,
        _ => REPLACES_NODE,
    }
}

fn known_server(description: &Recognised) -> Option<Owner> {
    description.server().filter(|server| server.is_known)
}

fn unknown(reason: String) -> Doubt {
    Doubt { effect: Effect::Unknown, reason, cause: None, advice: None }
}

fn reason_of(finding: &Finding) -> String {
    match finding.file().and_then(Path::file_name) {
        Some(name) => format!("{} in {}", finding.code, name.to_string_lossy()),
        None => finding.code.to_string(),
    }
}

fn doubt_of(
    server: Owner,
    description: &Recognised,
    finding: &Finding,
    effect: Effect,
    log: Option<&Log>,
) -> Option<Doubt> {
    const TORN: &str = "if a crash caused this, the last write was never acknowledged, but if the \
        file was truncated later, an acknowledged write is lost";
    let (reason, cause) = (reason_of(finding), Cause::of(finding, None));
    let doubt = Doubt { effect, reason, cause, advice: finding.advice.clone() };
    match effect {
        // The leader sends what was cut off, and a state file has it.
        Effect::Torn if log.is_some_and(|log| log.is_only_voter() == Some(false)) => None,
        Effect::Torn if server.files.state_file.is_some() && finding.code == Rule::OLDER_COMMIT => {
            None
        }
        Effect::Loses if doubt.advice.is_none() => {
            let alone = log.filter(|log| log.is_only_voter() == Some(true));
            Some(Doubt { advice: alone.map(|log| start_as_it_is(description, log)), ..doubt })
        }
        Effect::Torn => Some(Doubt {
            effect: Effect::Torn,
            reason: format!("{}: {TORN}", doubt.reason),
            cause: Cause::of(finding, Some(TORN)),
            advice: doubt.advice.or(log.map(|log| start_as_it_is(description, log))),
        }),
        _ => Some(doubt),
    }
}

fn start_as_it_is(description: &Recognised, log: &Log) -> Advice {
    let last = log.recency().unwrap_or_default().1;
    Advice::usual(Remedy::Start(last), description.path.as_path().into())
}

/// The doubt about a log that ends before its snapshot, or is empty after an election. Only a
/// follower gets there without a loss.
fn short_log(server: Owner, description: &Recognised, log: &Log) -> Option<Doubt> {
    let snapshot = log.state.snapshot.as_ref().map(|snapshot| snapshot.index);
    let has_voted = log.state.hard.vote.is_some();
    let is_short = match log.last {
        Some(last) => Some(last.index) < snapshot,
        // A log in this format is what follows its snapshot.
        None => has_voted && description.format != Format::EtcdWal,
    };
    let is_alone = log.is_only_voter() != Some(false) && !server.members.has_regions;
    (is_short && is_alone && server.files.state_file.is_none()).then(|| Doubt {
        effect: Effect::Torn,
        cause: None,
        reason: "its log ends too early for a leader: the file may be an older copy, or may have \
            been emptied"
            .to_owned(),
        advice: Some(start_as_it_is(description, log)),
    })
}

/// The doubt about an only voter that has begun a snapshot of entries which it no longer has.
fn unfinished_snapshot(
    fs: &dyn Fs,
    description: &Recognised,
    log: &Log,
    findings: &Findings,
) -> Option<Doubt> {
    const AHEAD: &str = "the unfinished snapshot extends beyond the log, so the log is an older \
        copy, or a restore was interrupted";
    let notes = findings.iter().filter(|it| it.code == Rule::STRAY_FILES);
    let case = notes
        .map(|it| Case::in_log(it, log))
        .find(|it| it.is_only_voter && it.is_unfinished_snapshot_ahead(fs))?;
    Some(Doubt {
        effect: Effect::Torn,
        reason: format!("{}: {AHEAD}", reason_of(case.finding)),
        cause: Cause::of(case.finding, Some(AHEAD)),
        advice: Some(start_as_it_is(description, log)),
    })
}

/// The doubt about an only member whose id surely came from a file that no longer has it.
fn lost_id(
    fs: &dyn Fs,
    server: Owner,
    description: &Recognised,
    node: &NodeState,
) -> Option<Doubt> {
    let remedy = node.remedy_for_lost_id(fs, server, description)?;
    Some(Doubt {
        effect: Effect::Fails,
        cause: None,
        reason: LOST_ID.to_owned(),
        advice: Some(Advice::usual(remedy, description.path.as_path().into())),
    })
}

/// The doubt about a node whose id was in a file that is gone or unreadable.
fn unknown_id(
    fs: &dyn Fs,
    server: Owner,
    description: &Recognised,
    node: &NodeState,
) -> Option<Doubt> {
    let file = server.id_path(&description.store)?;
    let members = &node.logs.first()?.membership.as_ref()?.servers;
    let has_id = description.ownership.as_ref()?.node.is_some();
    // Other ids than UUIDs come from the configuration.
    let was_in_file = fs.metadata(&file).is_ok() || members.iter().all(|one| is_uuid(&one.id));
    let remedy = Remedy::WriteNodeId(file, members.iter().map(|one| one.id.clone()).collect());
    (!has_id && was_in_file).then(|| Doubt {
        effect: Effect::Unknown,
        cause: None,
        reason:
            "node-id contains no id. Unless its configuration sets an id, the server generates \
            a new id, which is not a member of the cluster"
                .to_owned(),
        advice: Some(Advice::usual(remedy, description.path.as_path().into())),
    })
}

fn has_sound_snapshots(fs: &Arc<dyn Fs>, description: &Recognised) -> bool {
    let snapshots = Snapshots::of(fs, description).ok().flatten();
    let check = |all: Snapshots| all.prove(Level::Full, &mut |_| ControlFlow::Continue(())).ok();
    snapshots.and_then(check).is_some_and(|checked| checked.findings.is_empty())
}
