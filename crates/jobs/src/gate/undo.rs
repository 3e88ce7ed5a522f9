//! Reverts a change: restores its old files.
//!
//! 1. A revert that was interrupted is finished, and a revert that is complete is not repeated.
//! 2. If the server has not run since the change, and the old files are unchanged, the executor puts
//!    them back. Nothing is lost, so nothing is judged.
//! 3. Otherwise the revert is a change of its own, the *reversal*, which is possible only if no later
//!    change builds on the reverted change. The server need not start on its result, but the operator
//!    must allow its losses. Nothing in the log counts as lost if the node is intact, the server has
//!    only opened its files, and the old files are as the change has left them.
//! 4. If the node is intact, but the reversal gives it errors, any loss is possible. This applies if the
//!    old files have changed, or are those of a conversion, whose source had no errors.

use std::path::PathBuf;

use raftlog_model::change::Losses;
use raftlog_model::event::Observer;
use raftlog_store::Level;
use raftlog_store::journal::{Recorded, Status};

use super::{Error, Forgone, Gate, Judged, later_state, position};
use crate::change::{self, Changed, Effect, Lease, Node, Origin, REVERT};
use crate::node::logs::NodeLogs;

impl Gate<'_> {
    /// Undoes the change with this `number`, or else the last one. If the server has run since, or the
    /// old files have changed, that is a new change, which keeps the files that it replaces.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn revert(
        &self,
        lease: &mut Lease<'_>,
        number: Option<u64>,
        observer: &mut dyn Observer,
    ) -> Result<(Changed, Forgone), Error> {
        let node = &lease.node().clone();
        let earlier = node.change_to_revert(number).ok_or(change::Error::NoChange)?;
        if earlier.journal.command == REVERT && number.is_none() {
            // Running the same command again must not undo its own work.
            match earlier.status {
                Status::Applying => {
                    return Ok((lease.finish(self.dry_run, observer)?, Forgone::default()));
                }
                Status::Applied => return Ok(already_done(earlier)),
                _ => {}
            }
        }
        if let Some(revert) = node.undoing(earlier) {
            return Ok(already_done(revert));
        }

        let obstacle = match lease.revert(Some(earlier.number), self.dry_run, observer) {
            Err(error @ (change::Error::HasRun { .. } | change::Error::KeptChanged { .. })) => {
                error
            }
            done => return Ok((node.name_linked_paths(done?), Forgone::default())),
        };

        // The executor cannot simply put the old files back, so a reversal must pass the gate.
        if !node.is_last_in_effect(earlier) {
            return Err(obstacle.into());
        }
        let are_kept_changed = matches!(obstacle, change::Error::KeptChanged { .. });
        let mut judged = self.judge_reversal(node, earlier, are_kept_changed, observer)?;
        if judged.change.actions.is_empty() {
            return Err(obstacle.into());
        }
        self.add_other_files(node, &mut judged, Some(earlier), observer)?;
        let origin = Origin::new(REVERT, earlier.number.to_string());
        let (mut changed, forgone) = self.pass(lease, &origin, judged, observer)?;
        changed.is_revert = true;
        if changed.effect == Effect::Applied {
            changed.effect = Effect::Reverted;
        }
        Ok((changed, forgone))
    }

    /// Judges the change that undoes `earlier` after the server has run, or after the old files were found
    /// to have changed.
    pub(crate) fn judge_reversal(
        &self,
        node: &Node,
        earlier: &Recorded,
        are_kept_changed: bool,
        observer: &mut dyn Observer,
    ) -> Result<Judged, Error> {
        let fs = self.fs.as_ref();
        let now = self.read(&self.subject(node), Level::Quick, observer)?;
        let mut judged = self.choose_reversal(node, earlier, &now, observer)?;

        let is_node_intact = !now.read.is_empty()
            && !now.has_only_copy()
            && now.read.len() == now.paths.len()
            && now.read.iter().all(|log| log.node.findings().errors() == 0);
        let has_other_logs = judged.has_logs_besides(fs, &now);
        judged.converts_back = judged.format_to_convert_back(fs, &now);
        let reached = position::digest(now.read.iter().map(|log| &log.node));
        // The server has opened the log, but has written nothing since the change.
        let is_only_opened = is_node_intact
            && !has_other_logs
            && !judged.forgone.state
            && !judged.forgone.keys
            && earlier.journal.position == Some(reached);
        // The source of a conversion had no errors, so any error in it is new. The source of a repair
        // had errors already.
        let are_kept_damaged =
            judged.has_errors && (are_kept_changed || earlier.journal.is_conversion());
        if is_only_opened && !are_kept_changed && !are_kept_damaged {
            // The node goes back to exactly what it had.
            judged.forgone = Forgone::default();
            judged.change.losses = Losses::NONE;
            judged.change.conditions.clear();
        } else if is_node_intact && are_kept_damaged {
            // An intact node gets damaged files, and the damage may hide any loss.
            judged.forgone.is_uncertain = true;
            judged.forgone.are_kept_damaged = true;
            judged.change.losses = judged.change.losses.and(judged.forgone.losses());
        }
        if let Some(current) = now.furthest() {
            later_state::warn(fs, node, current, earlier, &mut judged);
        }
        Ok(judged)
    }

    /// Decides which of the files that the server has created since `earlier` leave the node, and judges
    /// that reversal. `now` has the node's logs.
    fn choose_reversal(
        &self,
        node: &Node,
        earlier: &Recorded,
        now: &NodeLogs,
        observer: &mut dyn Observer,
    ) -> Result<Judged, Error> {
        // Below the `cleared` paths, the reversal also removes what the server has created since.
        let mut judge = |cleared: &[PathBuf]| {
            let mut reversal = node.reversal(earlier, cleared, self.open)?;
            reversal.redb_layout.clone_from(&earlier.journal.redb_layout);
            self.judge(node, &reversal, observer)
        };
        let changed_parts = Node::parts_changed_by(earlier);
        let has_changed_log = now.paths.iter().any(|log| changed_parts.contains(&self.real(log)));
        if !has_changed_log && !now.paths.is_empty() {
            return judge(&[]);
        }
        // Later snapshots belong to the log that leaves. They stay only if the server needs them,
        // because it has deleted the earlier snapshots.
        let watched = Vec::from_iter(earlier.journal.watched.iter().map(|path| path.0.clone()));
        let without_later = judge(&watched)?;
        if without_later.is_cure {
            return Ok(without_later);
        }
        let with_later = judge(&changed_parts)?;
        Ok(if with_later.is_cure { with_later } else { without_later })
    }
}

fn already_done(revert: &Recorded) -> (Changed, Forgone) {
    (Changed::recorded(revert, Effect::AlreadyDone), Forgone::default())
}
