//! Withdraws the grants in the redb log of a stopped node, so that no leader of openraft resumes on it.
//!
//! This does for redb what the adapter does for FastLog at every start. The node's id is unknown, so a follower
//! loses its grant too. It would then depose a running leader, which is why the whole cluster must be stopped.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use raftlog_model::change::Action;
use raftlog_model::event::{EntryCount, Meter, Observer, Phase};
use raftlog_model::{Code, Finding, GroupId, Severity};
use raftlog_store::redb::other_tables::RecordEdits;
use raftlog_store::target::Target;
use raftlog_store::{Format, Level, OpenStore, StoreError, with_suffix};

use super::{edit_of, refused};
use crate::change::{Changed, Lease, Origin};
use crate::gate::{self, Gate};
use crate::node::resuming::{Grant, lets_leader_resume};
use crate::node::{NodeState, describe_groups};

// Why a group keeps its grant.
const CHANGING_MEMBERS: &str =
    "a change of members is pending, which only the old leader may be able to finish";
const UNDECODED_ENTRIES: &str = "raftlog cannot decode its uncommitted entries, one of which may change the \
    members. If they are openraft's own, name their `codec` in a layout";
const UNKNOWN_FLAG: &str = "raftlog cannot find the flag that marks the vote as granted by a majority. If \
    the application runs openraft, name that flag `granted` in a layout";

/// What has become of the grants of a node.
#[derive(Debug)]
pub struct Withdrawal {
    /// The number of groups whose grant is withdrawn.
    pub groups: usize,
    /// The groups in which a leader may still resume.
    pub warnings: Vec<Finding>,
    /// `None` if there was nothing to withdraw.
    pub changed: Option<Changed>,
}

impl Withdrawal {
    /// Withdraws the grants in the `log` of a locked node.
    ///
    /// # Errors
    /// If the log is a server's, is damaged, or cannot be replaced.
    pub fn run(
        gate: &Gate<'_>,
        lease: &mut Lease<'_>,
        origin: &Origin,
        log: &OpenStore,
        observer: &mut dyn Observer,
    ) -> Result<Withdrawal, gate::Error> {
        let path = &log.description.store;
        let node = NodeState::read_alone(log.into(), Level::Full, None, observer)?;
        if let Some(damage) = node.damage.iter().find(|finding| finding.is_error()) {
            return Err(StoreError::from(damage.clone()).into());
        }
        if node.application.is_none() {
            let what = "this is not the log of an application on openraft, so it has no grants";
            return Err(
                refused(path, what, "compare all nodes, and follow the printed steps").into()
            );
        }

        let is_redb = log.description.format == Format::Redb;
        let mut new_records = BTreeMap::new();
        let mut kept: BTreeMap<&str, Vec<GroupId>> = BTreeMap::new();
        for group in &node.logs {
            let why = match Grant::of(group) {
                Grant::Needed if lets_leader_resume(&group.state) => CHANGING_MEMBERS,
                // The adapter withdraws all other grants of a FastLog.
                _ if !is_redb => continue,
                Grant::Absent => continue,
                Grant::Known(records) => {
                    new_records.insert(group.group.clone(), records);
                    continue;
                }
                Grant::Needed => CHANGING_MEMBERS,
                Grant::MaybeNeeded => UNDECODED_ENTRIES,
                Grant::Unknown => UNKNOWN_FLAG,
            };
            kept.entry(why).or_default().push(group.group.clone());
        }
        let warnings = kept.iter().map(|(why, groups)| warning(groups, why)).collect();
        if new_records.is_empty() {
            return Ok(Withdrawal { groups: 0, warnings, changed: None });
        }

        let edits = RecordEdits::of(log.store.as_ref(), path, &new_records)?;
        let change = edit_of(path, Format::Redb, write_copies(gate, lease, &edits, observer)?);
        let (changed, _) = gate.execute(lease, origin, &change, observer)?;
        Ok(Withdrawal { groups: new_records.len(), warnings, changed: Some(changed) })
    }
}

fn warning(groups: &[GroupId], why: &str) -> Finding {
    let found = format!("a leader may still resume in {}: {why}", describe_groups(groups));
    Finding::note(Code::RESUMING_LEADER, found).as_severity(Severity::Warning)
}

/// Returns the actions that install the copies. A dry run writes none.
fn write_copies(
    gate: &Gate<'_>,
    lease: &mut Lease<'_>,
    edits: &[RecordEdits],
    observer: &mut dyn Observer,
) -> Result<Vec<Action>, crate::change::Error> {
    let scratch = lease.scratch(gate.dry_run)?;
    let mut meter = Meter::start(Phase::Copying, None, None, observer)?;
    let mut actions = Vec::new();
    for (number, file) in edits.iter().enumerate() {
        let copy = with_suffix(&scratch, &format!(".{number}"));
        if !gate.dry_run {
            let replace_partial = true;
            let target = Target::check(Arc::clone(gate.fs), &copy, replace_partial)?;
            file.write(target, &mut |bytes| match meter.entries(EntryCount(0), bytes, observer) {
                Ok(()) => ControlFlow::Continue(()),
                Err(_) => ControlFlow::Break(()),
            })?;
        }
        actions.push(Action::Install { new: copy, at: file.path.clone() });
    }
    meter.finish(observer)?;
    Ok(actions)
}
