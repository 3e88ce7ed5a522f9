//! Finds out whether a rewind keeps more of a damaged sole voter than its remedy does.
//!
//! A remedy is chosen from findings. Only this job knows which states and entries can be joined, so
//! the assessment asks here before it recommends a remedy that gives up writes.

use std::path::PathBuf;
use std::sync::Arc;

use raftlog_model::event::Observer;
use raftlog_model::remedy::{Advice, Loss, Lost, Rejoin, Remedy};
use raftlog_model::{IndexRange, LogIndex};
use raftlog_store::etcd_wal::RESTORE_FILE;
use raftlog_store::open::recognise;
use raftlog_store::snapshots::is_hashicorp_format;
use raftlog_store::{Found, OpenOptions, Recognised};
use raftlog_vfs::{Clock, Fs};

use crate::repair::{Repair, may_misread_near_damage};
use crate::rewind::chain::Chain;
use crate::rewind::indexes::previous;
use crate::rewind::input::Input;
use crate::rewind::{Cut, Request};

/// The rewinds that keep more than a remedy. There is at least one.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Rescue {
    /// The data directory.
    pub node: PathBuf,
    /// The last entry that can be read.
    pub last: LogIndex,
    /// The entry that a backup must reach to keep all up to `last`. `None` if no backup is needed.
    pub backup_reaches: Option<LogIndex>,
    /// The last entry that is kept without a backup. `None` if the remedy keeps as much, and
    /// leaves a node that starts.
    pub last_alone: Option<LogIndex>,
    /// The last entry that the remedy keeps, if it names one.
    pub last_by_remedy: Option<LogIndex>,
    /// Whether log and state file are each intact, as in a copy of a running server.
    #[doc(hidden)]
    pub is_live_copy: bool,
}

impl Rescue {
    /// `last_alone`, unless the remedy keeps more: a repair can correct an entry that a rewind
    /// cannot read.
    pub(crate) fn best_without_backup(&self) -> Option<LogIndex> {
        self.last_alone.filter(|last| Some(*last) >= self.last_by_remedy)
    }

    /// What a rewind keeps of a sole voter once a repaired log with holes is in its directory. A
    /// repair finds entries that a rewind cannot read in the source, such as those of a truncated
    /// file.
    pub(crate) fn after_repair(
        node: &Recognised,
        repair: &Repair,
        advice: &Advice,
    ) -> Option<Rescue> {
        let snapshot = match &advice.remedy {
            Remedy::StartOnSnapshot(_, last) => *last,
            Remedy::Rejoin(Rejoin { is_only_voter: Some(true), other_log: None, .. }) => {
                LogIndex(0)
            }
            _ => return None,
        };
        let can_rewind = node.server().is_some_and(|server| server.operation.undo.is_some());
        let is_plain = is_hashicorp_format(node.format) && node.server_place.is_none();
        let are_holes_listed = repair.holes_total == repair.holes.len() as u64;
        if !(can_rewind && is_plain && are_holes_listed) || repair.broken_rules > 0 {
            return None;
        }
        let last = repair.last_index?;
        let before_log = IndexRange::new(LogIndex(1), previous(repair.first_index?));
        let holes = before_log.iter().chain(&repair.holes);
        let holes = holes.filter(|hole| hole.last() > snapshot && hole.last() < last);
        let unbroken_to = previous(holes.clone().map(|hole| hole.first()).min()?);
        Some(Rescue {
            node: node.data_dir.clone()?,
            last,
            backup_reaches: holes.map(|hole| hole.last()).max(),
            last_alone: (unbroken_to > snapshot).then_some(unbroken_to),
            last_by_remedy: Lost::last_kept(&advice.lost),
            is_live_copy: false,
        })
    }

    /// Whether a sole voter loses writes by this advice, and the advice is no rewind itself.
    pub(crate) fn may_improve(advice: &Advice) -> bool {
        match &advice.remedy {
            Remedy::Procedure(procedure) if procedure.name == RESTORE_FILE => false,
            // The log that takes the place of the node's log has more entries.
            Remedy::Rearrange(..) => false,
            _ if doubted_entry(advice).is_some() => true,
            Remedy::RestoreOrContinue => !advice.lost.is_empty(),
            remedy => matches!(remedy.loses(), Loss::LaterWrites | Loss::OwnCopyOrLaterWrites),
        }
    }

    /// Reads the subject of `advice`. `None` also if that fails, because a rewind would fail too.
    pub(crate) fn instead_of(
        advice: &Advice,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        open: &OpenOptions,
        observer: &mut dyn Observer,
    ) -> Option<Rescue> {
        let Found::Store(found) = recognise(fs, &advice.subject, open).ok()? else { return None };
        let is_other_server =
            found.server().is_some_and(|server| server.is_known && server.operation.undo.is_none());
        if is_other_server {
            return None;
        }
        let node = found.data_dir.clone()?;
        let request = Request { open: open.clone(), ..Request::new(Cut::Before(LogIndex(0))) };
        let mut own = Input::open(fs, clock, &node, request.opening(), observer).ok()?;
        own.allow_replay_of_state();
        let undo = own.server()?.operation.undo?;
        let last = own.last();
        // No rewind replaces a node whose state is ahead of its log.
        if own.last_held() > last {
            return None;
        }

        let kept = Lost::last_kept(&advice.lost);
        let doubted = doubted_entry(advice);
        let may_help = if doubted.is_some() {
            // Where log and state file differ, either may have the changed copy.
            !own.uses_state_file()
        } else {
            own.may_need_rebuild() && !own.parts.is_empty() && Some(last) > kept
        };
        // Without checksums, the entry before the damage may be damaged too. Only a repair leaves
        // that entry out.
        let is_repaired = advice.remedy == Remedy::RestoreOrContinue;
        let is_damaged = is_repaired || own.summary().is_some_and(|log| log.is_damaged);
        if !may_help || (may_misread_near_damage(found.format) && is_damaged) {
            return None;
        }

        let chain = Chain::of(&own, &[], None, observer).ok()?;
        // A repaired log does not bring back a lost database, and a rewind needs none.
        let lacks_database = is_repaired && undo.own_layout.is_some() && !own.has_stored_state();
        let reachable = chain.last_reachable();
        // A rewind without a base cannot improve on starting the server despite one entry.
        let helps_alone = doubted.is_none() && (reachable > kept || lacks_database);
        let last_alone = if helps_alone { reachable } else { None };
        let mut backup_reaches = None;
        if last_alone != Some(last) {
            let needed = chain.complete_after(last).max(LogIndex(own.reach.needs_state_at));
            backup_reaches = Some(needed.max(doubted.unwrap_or_default()));
        }
        let is_live_copy = own.uses_state_file()
            && own.has_stored_state()
            && own.summary().is_some_and(|log| !log.is_damaged);
        Some(Rescue { node, last, backup_reaches, last_alone, last_by_remedy: kept, is_live_copy })
    }
}

/// The entry that the server may skip or misread, if the advice is to start despite that entry.
fn doubted_entry(advice: &Advice) -> Option<LogIndex> {
    let Remedy::Procedure(procedure) = &advice.remedy else { return None };
    match (procedure.loses, procedure.lost.as_slice()) {
        // Such a start finds out whether the log or the state has the changed copy of a value. A
        // rewind would keep the log's copy.
        _ if procedure.needs_backup => None,
        (Loss::UnprovenEntries, [Lost::Range(range)]) if range.count() == 1 => Some(range.first()),
        _ => None,
    }
}
