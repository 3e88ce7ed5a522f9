//! `repair`: fixes a damaged node, or copies the readable parts of its log to a new store.

mod grants;
mod in_place;
mod new_log;
mod opening;

use std::path::PathBuf;

use raftlog_model::change::Losses;
use raftlog_store::Format;

use crate::assess;
use crate::failure::Kind;
use crate::repair::Repaired;
use crate::session::opening::source_at;
use crate::session::{Answer, Session, Sources};

pub use grants::Grants;
pub use in_place::{Made, Unchanged};
pub use new_log::{LeftOut, Written};

/// What `repair` is asked to do.
#[derive(Clone, Debug, Default)]
pub struct Repair {
    /// The damaged store or data directory.
    pub source: PathBuf,
    /// Where the new log is written. Without it, the node is repaired in place.
    pub out: Option<PathBuf>,
    /// Whether only the grants of the votes are withdrawn.
    pub withdraw_grants: bool,
    /// Backups and other nodes from which missing entries may be taken.
    pub bases: Vec<PathBuf>,
    /// Whether the operator states that the node is the sole voter.
    pub is_sole_voter: bool,
    /// The name of the option to carry out, if it is not the recommended one.
    pub remedy: Option<String>,
    /// The id of the node, if its files do not show it.
    pub member: Option<String>,
    /// The losses to which the operator consents.
    pub allowed: Losses,
    /// The format of the log, if it cannot be recognised.
    pub from: Option<Format>,
    /// Whether nothing is written.
    pub dry_run: bool,
    /// Whether the unfinished target of an interrupted run may be replaced.
    pub replaces_partial: bool,
}

/// The result of `repair`.
pub enum Outcome {
    /// A new log was written outside the node.
    Written(Box<Written>),
    /// The best option was carried out.
    InPlace {
        /// The new files. `None` if the option only moves or edits files.
        made: Option<Made>,
        /// Set if that option is to start the node as it is.
        unchanged: Option<Unchanged>,
        /// Each base that was not used, with the reason. A new log has its own account of them.
        unused_bases: Vec<(PathBuf, String)>,
    },
    /// What the option that was refused would have made.
    Refused(Made),
    /// What has become of the grants.
    Grants(Grants),
}

impl Outcome {
    /// The report on the new log, if one was written or tried.
    pub fn new_log(&self) -> Option<&Repaired> {
        match self {
            Outcome::Written(written) => Some(&written.repaired),
            Outcome::InPlace { made: Some(Made::Log(repaired)), .. }
            | Outcome::Refused(Made::Log(repaired)) => Some(repaired),
            _ => None,
        }
    }
}

/// Repairs the node, or writes a new log.
pub fn run(session: &Session, arguments: &Repair) -> Answer<Outcome> {
    session.answer(|answer| {
        answer.sources = Sources::One(source_at(&arguments.source));
        let options = opening::options_of(session, arguments);
        let refusal = if arguments.out.is_none() { Kind::Refused } else { Kind::Unsupported };
        let session = &session.reach_own_files(&arguments.source, &options, refusal)?;
        match &arguments.out {
            Some(out) => new_log::write(session, arguments, out, answer),
            None if arguments.withdraw_grants => grants::withdraw(session, arguments, answer),
            None => in_place::repair(session, arguments, answer),
        }
    })
}

impl Repair {
    fn request(&self, session: &Session) -> assess::Request {
        let mut request = session.assessing();
        request.bases.clone_from(&self.bases);
        request.is_sole_voter = self.is_sole_voter;
        request.format = self.from;
        request.dry_run = self.dry_run;
        request.option.clone_from(&self.remedy);
        request.member.clone_from(&self.member);
        request.allowed = self.allowed;
        request
    }
}
