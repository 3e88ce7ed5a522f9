//! Answers the operator's question about a data directory: will the server start, and with all its
//! data?

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use schemars::JsonSchema;
use serde::Serialize;

use crate::model::remedy::{Advice, Loss, Remedy};
use crate::model::{Code, Fault, Findings, Severity};
use crate::node::{Log, Node};
use crate::store::detect::detect;
use crate::store::servers::start::{Effect, Symptom};
use crate::store::servers::{Server, is_uuid, member_from_store};
use crate::store::{Description, Detected, Format, Level, OpenOptions, Product, Snapshots};
use crate::verify::Options;
use crate::vfs::{Fs, parent_of};

/// No directory shows these.
const NEVER_CHECKED: [&str; 2] = [
    "its configuration and release: the answer is for those that it last ran with",
    "whether the log is an older copy: only the other nodes can show that",
];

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
    /// The server; null if nothing shows which program owns the directory.
    pub server: Option<&'static str>,
    /// What shows that it is this server.
    pub evidence: Option<&'static str>,
    /// Why the answer is not yes.
    pub reason: Option<String>,
    /// What raftlog has not checked.
    pub not_checked: Vec<&'static str>,
    /// The first thing to do.
    #[serde(skip)]
    pub advice: Option<Advice>,
}

/// One thing that speaks against a start.
struct Doubt {
    effect: Effect,
    reason: String,
    advice: Option<Advice>,
}

impl Start {
    /// The answer for a node that was read. `None` if a log was named without its directory.
    pub(super) fn of_node(
        fs: &dyn Fs,
        (description, node): (&Description, &Node),
        findings: &Findings,
        options: &Options,
    ) -> Option<Start> {
        let has_all_in_view = description.format == Format::RocksDb && description.layout.is_some();
        if description.store == description.path && !has_all_in_view && !description.is_whole_node()
        {
            return None;
        }
        let Some(server) = known_server(description) else { return Some(Start::of_unknown()) };
        let mut doubts: Vec<Doubt> = findings
            .advised()
            .filter(|(fault, _)| fault.severity > Severity::Info)
            .filter_map(|(fault, advice)| {
                let log = node.log(&fault.group.clone().unwrap_or_default());
                doubt_of(server, description, (fault, advice), log.or(node.logs.first()))
            })
            .collect();
        // A broken file explains a missing id or a short log, and has its own remedy.
        if doubts.iter().all(|doubt| doubt.effect <= Effect::Unknown) {
            doubts.extend(node.logs.iter().filter_map(|log| short_log(server, description, log)));
            doubts.extend(unknown_id(fs, server, description, node));
        }
        let unprovable = findings.kept().find_map(|fault| server.unprovable(fault));
        doubts.splice(
            0..0,
            unprovable.map(|reason| Doubt { effect: Effect::Torn, ..unknown(reason.to_owned()) }),
        );
        let is_partial = options.level == Level::Quick || options.group.is_some();
        doubts.extend(is_partial.then(|| unknown("only a part was checked".to_owned())));
        Some(Start::of(fs, description, server, doubts))
    }

    /// The answer for a directory whose log could not be opened. `None` if `path` is no directory
    /// of a known server, or the cause is not in its files.
    pub fn of_unopened(
        fs: &Arc<dyn Fs>,
        path: &Path,
        (fault, advice): (Option<&Fault>, Option<&Advice>),
    ) -> Option<Start> {
        fs.list(path).ok()?;
        let Some(fault) = fault else { return Start::of_etcd_without_log(fs.as_ref(), path) };
        let description = match detect(fs, path, &OpenOptions::default()) {
            Ok(Detected::Store(description)) => *description,
            _ => Description::around(fs.as_ref(), &fault.place.as_ref()?.file),
        };
        let Some(server) = known_server(&description) else { return Some(Start::of_unknown()) };
        let mut symptom = Symptom::new(fault, advice.map(|advice| &advice.remedy));
        (symptom.is_log_damaged, symptom.lacks_entries) = (true, true);
        let mut effect = server.effect(symptom).unwrap_or(Effect::Unknown);
        // The rest of the directory has not been checked yet.
        if effect == Effect::Harmless && !has_sound_snapshots(fs, &description) {
            effect = Effect::Unknown;
        }
        let doubt = Doubt { effect, reason: reason_of(fault), advice: advice.cloned() };
        let mut start = Start::of(fs.as_ref(), &description, server, vec![doubt]);
        if effect == Effect::Loses {
            start.starts = Answer::Unknown;
        }
        Some(Start { advice: advice.cloned(), ..start })
    }

    fn of_etcd_without_log(fs: &dyn Fs, path: &Path) -> Option<Start> {
        let advice = Some(Advice::usual(member_from_store(fs, path)?, path.into()));
        let reason = "its log is not here, unless --wal-dir names another place".to_owned();
        let doubts = vec![Doubt { effect: Effect::Fails, reason, advice }];
        let start =
            Start::of(fs, &Description::of(path, Format::EtcdWal), Product::Etcd.rules(), doubts);
        Some(Start { evidence: Some("etcd's key-value store"), ..start })
    }

    fn of_unknown() -> Start {
        Start {
            answer: Answer::Unknown,
            starts: Answer::Unknown,
            server: None,
            evidence: None,
            reason: Some("nothing shows which program owns this log".to_owned()),
            not_checked: vec!["everything that this program needs besides its log"],
            advice: None,
        }
    }

    fn of(
        fs: &dyn Fs,
        description: &Description,
        server: &dyn Server,
        mut doubts: Vec<Doubt>,
    ) -> Start {
        let unread = match (description.format, description.store.ends_with("member/wal")) {
            (Format::EtcdWal, false)
                if description.store != description.path
                    && description.product() == Some(Product::Etcd) =>
            {
                &["whether it is etcd at all: other programs use its format"]
            }
            _ => server.unread(),
        };
        let is_there = |name: &str| {
            let path = parent_of(&description.store).with_file_name(name);
            fs.metadata(&path).is_ok() && !fs.list(&path).is_ok_and(|names| names.is_empty())
        };
        let files = server.unread_files().iter().filter(|(name, _)| is_there(name));
        let unread: Vec<&str> =
            unread.iter().copied().chain(files.map(|(_, what)| *what)).collect();
        let not_read = |what| unknown(format!("raftlog has not checked {what}"));
        doubts.retain(|doubt| doubt.effect > Effect::Harmless);
        doubts.splice(0..0, unread.first().map(not_read));
        // `max_by_key` returns the last of equals.
        let worst = doubts.iter().rev().max_by_key(|doubt| doubt.effect);
        let is_certain = doubts.iter().all(|doubt| doubt.effect != Effect::Unknown);
        let (answer, starts) = match worst.map(|doubt| doubt.effect) {
            None => (Answer::Yes, Answer::Yes),
            Some(Effect::Refuses) => (Answer::No, Answer::No),
            Some(Effect::Loses) if is_certain => (Answer::No, Answer::Yes),
            Some(Effect::Loses | Effect::Fails) => (Answer::No, Answer::Unknown),
            Some(Effect::Torn) => (Answer::Unknown, Answer::Yes),
            Some(_) => (Answer::Unknown, Answer::Unknown),
        };
        let by_files = description.recognition(fs).map(|found| found.evidence);
        let is_by_files =
            Description::around(fs, &description.store).product() != Some(Product::Hashicorp);
        let advice = doubts.iter().filter_map(|doubt| doubt.advice.as_ref());
        Start {
            answer,
            starts,
            server: Some(server.facts().name),
            evidence: by_files.filter(|_| is_by_files).or(Some("the commands in its log")),
            reason: worst.map(|doubt| doubt.reason.clone()),
            not_checked: [&unread, server.harmless(), &NEVER_CHECKED].concat(),
            advice: advice.min_by_key(|advice| rank(&advice.remedy)).cloned(),
        }
    }
}

/// What loses least comes first.
fn rank(remedy: &Remedy) -> u8 {
    match remedy {
        Remedy::Start(_) => 2,
        Remedy::Repair(_) => 1,
        _ if remedy.loses() == Loss::Nothing => 0,
        _ => 3,
    }
}

fn known_server(description: &Description) -> Option<&'static dyn Server> {
    description.product().map(Product::rules).filter(|server| server.is_known())
}

fn unknown(reason: String) -> Doubt {
    Doubt { effect: Effect::Unknown, reason, advice: None }
}

fn reason_of(fault: &Fault) -> String {
    let file = fault.place.as_ref().and_then(|place| place.file.file_name());
    match file {
        Some(name) => format!("{} in {}", fault.code, name.to_string_lossy()),
        None => fault.code.to_string(),
    }
}

fn doubt_of(
    server: &dyn Server,
    description: &Description,
    (fault, advice): (&Fault, Option<&Advice>),
    log: Option<&Log>,
) -> Option<Doubt> {
    let mut symptom = Symptom::new(fault, advice.map(|advice| &advice.remedy));
    if let Some(log) = log {
        symptom.has_snapshot = log.state.snapshot.is_some();
        symptom.is_log_damaged = log.is_damaged;
        symptom.is_only_voter = log.is_only_voter() == Some(true);
        symptom.lacks_entries = !log.gaps().is_empty() || log.is_damaged && !symptom.has_snapshot;
    }
    let doubt =
        Doubt { effect: Effect::Unknown, reason: reason_of(fault), advice: advice.cloned() };
    match server.effect(symptom).unwrap_or(Effect::Unknown) {
        // The leader sends what was cut off, and Vault's state has it.
        Effect::Torn if log.is_some_and(|log| log.is_only_voter() == Some(false)) => None,
        Effect::Torn if server.has_current_state() && fault.code == Code::R123 => None,
        Effect::Torn => Some(Doubt {
            effect: Effect::Torn,
            reason: format!(
                "{}: after a crash this write was never acknowledged, but if the file was cut, it was",
                doubt.reason
            ),
            advice: doubt.advice.or(log.map(|log| start_as_it_is(description, log))),
        }),
        effect => Some(Doubt { effect, ..doubt }),
    }
}

fn start_as_it_is(description: &Description, log: &Log) -> Advice {
    let last = log.recency().unwrap_or_default().1;
    Advice::usual(Remedy::Start(last), description.path.as_path().into())
}

/// The doubt about a log that ends before its snapshot, or is empty after an election. Only a
/// follower gets there without a loss.
fn short_log(server: &dyn Server, description: &Description, log: &Log) -> Option<Doubt> {
    let snapshot = log.state.snapshot.as_ref().map(|snapshot| snapshot.index);
    let has_voted = log.state.hard.vote.is_some();
    let is_short = match log.last {
        Some(last) => Some(last.index) < snapshot,
        // etcd's log is what follows its snapshot.
        None => has_voted && description.format != Format::EtcdWal,
    };
    let is_alone = log.is_only_voter() != Some(false) && server.may_be_only_voter();
    (is_short && is_alone && !server.has_current_state()).then(|| Doubt {
        effect: Effect::Torn,
        reason: "its log ends too early for a node that leads: it may be an older or emptied file"
            .to_owned(),
        advice: Some(start_as_it_is(description, log)),
    })
}

/// The doubt about a node whose id was in a file that is gone or unreadable.
fn unknown_id(
    fs: &dyn Fs,
    server: &dyn Server,
    description: &Description,
    node: &Node,
) -> Option<Doubt> {
    let file = server.id_file(&description.store)?;
    let members = &node.logs.first()?.membership.as_ref()?.servers;
    let has_id = description.layout.as_ref()?.node.is_some();
    // Other ids than UUIDs come from the configuration.
    let was_in_file = fs.metadata(&file).is_ok() || members.iter().all(|one| is_uuid(&one.id));
    let remedy = Remedy::WriteNodeId(file, members.iter().map(|one| one.id.clone()).collect());
    (!has_id && was_in_file).then(|| Doubt {
        effect: Effect::Unknown,
        reason: "node-id has no id. Unless its configuration has one, it takes a new id, which is \
                 not a member"
            .to_owned(),
        advice: Some(Advice::usual(remedy, description.path.as_path().into())),
    })
}

fn has_sound_snapshots(fs: &Arc<dyn Fs>, description: &Description) -> bool {
    let snapshots = Snapshots::beside(fs, description).ok().flatten();
    let check = |all: Snapshots| all.check(Level::Full, &mut |_| ControlFlow::Continue(())).ok();
    snapshots.and_then(check).is_some_and(|checked| checked.faults.is_empty())
}
