//! Answers the operator's question about a data directory: will the server start, and with all its
//! data?
//!
//! The answer is yes only if nothing speaks against it. Each thing that does is a [`Doubt`](doubts::Doubt), which has
//! an [`Effect`](raftlog_store::servers::questions::Effect) on the start. For a node of a known server,
//! [`Start::of_node`] takes these steps:
//!
//! 1. It asks the server's module in `store::servers` for the effect of each error and warning.
//! 2. [`doubts`] turns these effects into doubts, and adds the doubts that have no finding, such as a
//!    lost node id or a full disk.
//! 3. [`weighing`] derives the answer from the worst doubt. A part of the node that may decide the
//!    start, but that raftlog does not read, is a doubt too.
//! 4. [`advice`] chooses among the remedies of the doubts, and puts them in order.
//! 5. It adds the limits of the answer: what was not checked, and what a yes depends on.
//!
//! The caller then applies [`Start::with_folder_condition`], in case the operator has named only the
//! folder of the log. Two kinds of node take a shorter way: [`application`] answers if the server is
//! unknown, and [`unopened`] answers if the log could not be opened.

mod advice;
mod application;
mod doubts;
mod log_folder;
mod machine;
mod unopened;
mod weighing;

use std::path::{Path, PathBuf};

use raftlog_model::remedy::{Advice, Remedy};
use raftlog_model::{AppendInstant, Code, Finding, LogIndex};
use raftlog_store::{Format, Owner, Recognised};
use raftlog_vfs::Fs;
use schemars::JsonSchema;
use serde::Serialize;

use crate::node::NodeState;
use doubts::Inquiry;

pub(crate) use machine::Location;

const UNCHECKED_AGE: &str =
    "whether its files are too old for the server to start: verify the unpacked directory";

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
    /// The finding that is reported as the reason; `None` if `reason` is not about a finding.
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
    /// Whether `reason` only repeats the first item of `not_checked`, because nothing worse was found.
    #[serde(skip)]
    pub(crate) is_reason_unchecked_item: bool,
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
    fn of(finding: &Finding, meaning: Option<&'static str>) -> Cause {
        Cause { finding: finding.clone(), meaning }
    }
}

impl Start {
    /// Whether the answer is unknown only because of something that raftlog never checks.
    #[doc(hidden)]
    pub fn is_only_unchecked(&self) -> bool {
        self.answer == Answer::Unknown && self.is_reason_unchecked_item
    }

    /// The answer for a node whose log was read. `is_partial` means that the check was quick, or
    /// covered only one group. Returns `None` if a log was named without its data directory.
    pub(crate) fn of_node(
        fs: &dyn Fs,
        description: &Recognised,
        node: &NodeState,
        is_partial: bool,
        location: Location,
    ) -> Option<Start> {
        if is_log_without_directory(description) {
            return None;
        }
        let Some(server) = known_server(description) else {
            return Some(Start::of_application(fs, description, node, location));
        };
        let findings = &node.findings();
        let (checkup, outlook) = node.predict_start(server, description, findings, Some(fs));

        let inquiry = Inquiry { fs, description, server, node, findings, is_partial, location };
        let collected = inquiry.collect_doubts(&checkup.cases, &outlook);
        let mut start =
            Start::from_doubts(fs, description, server, outlook.unread, collected.doubts);
        start.advice = advice::choose_advice(&start, server, node, findings);

        // Outside a real disk, the date of the next start is not known.
        if location == Location::Virtual
            && machine::expiry_unix_s(fs, server, description).is_some()
        {
            // If `reason` names an unchecked item, that item is the first of the list, and must stay there.
            let position = usize::from(start.is_reason_unchecked_item);
            start.not_checked.insert(position, UNCHECKED_AGE);
        }
        if start.answer == Answer::Yes && findings.with_code(Code::NO_ACCESS) > 0 {
            start.condition = Some("only if it runs as root".to_owned());
        }
        start.add_limit_of_state_file(server);
        if collected.is_store_empty {
            start.caveat = "has no data";
        }
        Some(start)
    }

    /// The answer for a node that must not be started because of `finding`.
    pub(crate) fn prevented_by(finding: &Finding, server: Option<Owner>) -> Start {
        Start {
            answer: Answer::No,
            server: server.map(|server| server.name),
            reason: Some(reason_of(finding)),
            cause: Some(Cause::of(finding, None)),
            advice: finding.advice.clone(),
            ..Start::of_unknown_application()
        }
    }

    /// If the advice is to start without the log's entries, a yes rests on the server's state file
    /// alone. Adds what raftlog cannot check about that file without the log.
    fn add_limit_of_state_file(&mut self, server: Owner) {
        let Some(state_file) = server.files.state_file else { return };
        let starts_as_it_is =
            self.advice.as_ref().is_some_and(|advice| matches!(advice.remedy, Remedy::Start(_)));
        if self.answer == Answer::Yes && starts_as_it_is {
            self.not_checked.insert(0, state_file.unchecked_alone);
        }
    }

    fn of_unknown_application() -> Start {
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
            is_reason_unchecked_item: true,
        }
    }
}

/// Whether the operator has named only a log, so that the other files of the node were not checked.
fn is_log_without_directory(description: &Recognised) -> bool {
    let is_store_named = description.store == description.path;
    // A RocksDB database that a server has claimed holds everything that the start depends on.
    let is_self_contained =
        description.format == Format::RocksDb && description.ownership.is_some();
    is_store_named && !is_self_contained && !description.is_whole_node()
}

/// The server of the node, unless raftlog knows only its Raft library.
fn known_server(description: &Recognised) -> Option<Owner> {
    description.server().filter(|server| server.is_known)
}

/// The code of `finding` and the name of its file, for [`Start::reason`].
fn reason_of(finding: &Finding) -> String {
    match finding.file().and_then(Path::file_name) {
        Some(name) => format!("{} in {}", finding.code, name.to_string_lossy()),
        None => finding.code.to_string(),
    }
}
