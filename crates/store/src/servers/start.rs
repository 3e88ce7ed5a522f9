//! What a finding means for the next start of a server. Every answer here is one that
//! `tests/drills` has seen on the real server; everything else is [`Effect::Unknown`].

use std::path::Path;

use raftlog_model::remedy::{Obstacle, Remedy};
use raftlog_model::{Code, Fault, Severity};

/// What a finding does to the next start, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Effect {
    /// The server starts with all its data.
    Harmless,
    /// It starts. The last write is incomplete, which after a crash costs nothing.
    Torn,
    /// raftlog does not know.
    Unknown,
    /// It starts, but without some of its entries.
    Loses,
    /// It either does not start, or does not serve all its data.
    Fails,
    /// It does not start.
    Refuses,
}

/// A finding, with what else decides its effect.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Symptom<'s> {
    /// The finding.
    pub fault: &'s Fault,
    /// Its remedy.
    pub remedy: Option<&'s Remedy>,
    /// Whether the node has a snapshot from which it can start.
    pub has_snapshot: bool,
    /// Whether a part of the log is unreadable.
    pub is_log_damaged: bool,
    /// Whether entries are missing that no snapshot covers.
    pub lacks_entries: bool,
    /// Whether the node is known to be the only voter.
    pub is_only_voter: bool,
}

impl<'s> Symptom<'s> {
    /// A finding about a node that is otherwise sound.
    pub fn new(fault: &'s Fault, remedy: Option<&'s Remedy>) -> Symptom<'s> {
        Symptom {
            fault,
            remedy,
            has_snapshot: false,
            is_log_damaged: false,
            lacks_entries: false,
            is_only_voter: false,
        }
    }

    pub(super) fn is_error(self) -> bool {
        self.fault.severity == Severity::Error
    }

    /// The name of the file that it is about.
    pub(super) fn file_name(self) -> &'s str {
        let file = self.fault.place.as_ref().and_then(|place| place.file.file_name());
        file.and_then(|name| name.to_str()).unwrap_or_default()
    }

    pub(super) fn is_below(self, folder: &str) -> bool {
        let is_folder = |dir: &Path| dir.ends_with(folder);
        self.fault.place.as_ref().is_some_and(|place| place.file.ancestors().take(3).any(is_folder))
    }

    /// Whether the server finds no log, and so begins an empty one.
    pub(super) fn is_log_gone(self) -> bool {
        use Remedy::{KeepAndRejoin, MoveAway, Start};
        matches!(
            self.remedy,
            Some(KeepAndRejoin { .. } | Start(_) | MoveAway(Obstacle::EmptyLog, _))
        )
    }
}

/// The effect on Consul and Nomad, and on Vault where its own file does not say otherwise.
pub(super) fn on_hashicorp_raft(symptom: Symptom<'_>) -> Effect {
    match (symptom.fault.code, symptom.is_error()) {
        _ if symptom.is_log_gone() => Effect::Loses,
        (Code::R121, true) if symptom.file_name() == "node-id" => Effect::Refuses,
        (Code::R110, true) if symptom.file_name() == "peers.json" => Effect::Refuses,
        (Code::R109, _) if symptom.has_snapshot => Effect::Harmless,
        (Code::R109, true) => Effect::Refuses,
        (Code::R101 | Code::R107, true) => Effect::Fails,
        (Code::R115 | Code::R116 | Code::R119 | Code::R122, true) if symptom.lacks_entries => {
            Effect::Fails
        }
        (Code::R117, false) if symptom.is_below("snapshots") => Effect::Harmless,
        (Code::R114 | Code::R123, false) => Effect::Torn,
        _ => Effect::Unknown,
    }
}

/// What hashicorp/raft itself does, whatever the program: it panics at a gap before its log.
pub(super) fn on_library(symptom: Symptom<'_>) -> Option<Effect> {
    (symptom.fault.code == Code::R107 && symptom.is_error()).then_some(Effect::Fails)
}

/// SOFAJRaft starts without its vote, but not with a damaged one.
pub(super) fn for_sofa_jraft_alone(symptom: Symptom<'_>) -> Option<Remedy> {
    let file = symptom.fault.place.as_ref()?.file.to_path_buf();
    (symptom.fault.code == Code::R125).then(|| Remedy::MoveAway(Obstacle::Vote, vec![file]))
}

/// The effect on a program on SOFAJRaft.
pub(super) fn on_sofa_jraft(symptom: Symptom<'_>) -> Effect {
    let name = symptom.file_name();
    let is_write_ahead_log = name.ends_with(".log");
    match (symptom.fault.code, symptom.is_error()) {
        (Code::R107 | Code::R109 | Code::R117 | Code::R125, true) => Effect::Refuses,
        (Code::R119, true) if name == "CURRENT" => Effect::Refuses,
        (Code::R113, true) if symptom.is_only_voter => Effect::Harmless,
        (Code::R115, true) if is_write_ahead_log => Effect::Loses,
        // Without a missing table, the database opens.
        (Code::R116, true) if !name.ends_with(".sst") => Effect::Loses,
        (Code::R115 | Code::R116 | Code::R119 | Code::R101, true) => Effect::Fails,
        (Code::R109, false) => Effect::Harmless,
        (Code::R114, false) => Effect::Torn,
        _ => Effect::Unknown,
    }
}
