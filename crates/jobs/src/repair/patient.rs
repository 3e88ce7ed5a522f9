//! A whole repair: the damaged store with its data directory, the verdict, and what to do next.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use crate::event::Observer;
use crate::model::remedy::{Advice, Lost, Rejoin, Remedies, Remedy};
use crate::model::{Findings, Severity};
use crate::node::advice::Advisor;
use crate::repair::{Error, Job, Repair, Wholeness, findings, run_noting};
use crate::store::open::open_damaged_noting;
use crate::store::servers::member_from_store;
use crate::store::target::Target;
use crate::store::{Damaged, Format, Level, OpenOptions, OpeningWatch, RedbSchema, StoreError};
use crate::vfs::{Clock, Fs};

/// A store that was opened for repair.
#[non_exhaustive]
pub struct Patient {
    /// What can be saved, and how the store was recognised.
    pub damaged: Damaged,
    redb: RedbSchema,
    remedies: Remedies,
}

/// The result of [`Patient::repair`].
#[non_exhaustive]
pub struct Repaired {
    /// What was saved, and what is missing.
    pub repair: Repair,
    /// The damage, and the errors beside the log.
    pub findings: Findings,
    /// How the node gets what is still missing.
    pub advice: Option<Advice>,
}

impl Patient {
    /// Opens the store at `path`, however damaged it is.
    ///
    /// # Errors
    /// As [`open_damaged`](crate::store::open::open_damaged).
    pub fn open(
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        options: &OpenOptions,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<Patient, StoreError> {
        let remedies = Remedies::default();
        let damaged = open_damaged_noting(fs, clock, path, options, watch, &remedies)?;
        Ok(Patient { damaged, redb: options.redb.clone(), remedies })
    }

    /// Copies what can be proven into `target`. A dry run only reports.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn repair(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        target: Target,
        dry_run: bool,
        observer: &mut dyn Observer,
    ) -> Result<Repaired, Error> {
        let Damaged { salvage, description, snapshots } = &self.damaged;
        let (salvage, snapshots) = (salvage.as_ref(), snapshots.as_ref());
        let job = Job { salvage, snapshots, target, dry_run, redb: &self.redb, fs, clock };
        let mut repair = run_noting(job, &description.store, &self.remedies, observer)?;
        // The job sees only the log. Add the errors of the data directory, such as a log that is not
        // where its server expects it.
        for fault in &description.faults {
            if fault.severity == Severity::Error && !repair.beside.contains(fault) {
                repair.beside.push(fault.clone());
            }
        }
        repair.other_logs.clone_from(&description.other_logs);
        let (mut findings, advisor) = (findings(salvage, &repair), Advisor::of(description));
        findings.advise(|fault| {
            let specific = self.remedies.of(fault).or_else(|| salvage.remedy(fault));
            advisor.advice(fault, specific.or_else(|| snapshots?.remedy(fault)))
        });
        let from_store = || member_from_store(fs.as_ref(), &description.path);
        let remedy = repair.remedy().map(|remedy| match remedy {
            Remedy::NewMember { .. } => from_store()
                .filter(|it| *it != Remedy::AddMemberAgain)
                .unwrap_or_else(|| advisor.completed(remedy, None)),
            Remedy::Rejoin(Rejoin { is_only_voter: Some(true), other_log: None, .. }) => {
                self.start_on_snapshot().unwrap_or_else(|| advisor.completed(remedy, None))
            }
            _ => advisor.completed(remedy, None),
        });
        let advice = remedy.map(|remedy| {
            let mut advice = Advice::usual(remedy, description.path.as_path().into());
            if advice.remedy == Remedy::RestoreOrContinue {
                advice.lost = repair.lost();
            }
            advice
        });
        Ok(Repaired { repair, findings, advice })
    }

    /// How the node goes on if nothing of its log can be saved.
    pub fn without_log(&self, fs: &dyn Fs) -> Advice {
        let description = &self.damaged.description;
        let from_store =
            self.damaged.salvage.outrun().and_then(|_| member_from_store(fs, &description.path));
        let rejoin = Remedy::Rejoin(Rejoin::new(None, &description.other_logs));
        let remedy = from_store.or_else(|| self.start_on_snapshot());
        let remedy = remedy.unwrap_or_else(|| Advisor::of(description).completed(rejoin, None));
        Advice::usual(remedy, description.path.as_path().into())
    }

    /// An only voter on hashicorp/raft needs no log beside its snapshot.
    fn start_on_snapshot(&self) -> Option<Remedy> {
        let Damaged { description, snapshots, .. } = &self.damaged;
        let server = description.product()?.rules();
        let is_plain = description.other_logs.is_empty() && description.server_place.is_none();
        let snapshots = snapshots
            .as_ref()
            .filter(|_| is_plain && server.is_known() && server.facts().peers.is_some())?;
        let newest =
            snapshots.check(Level::Quick, &mut |_| ControlFlow::Continue(())).ok()?.newest?;
        (newest.servers.len() == 1)
            .then(|| Remedy::StartOnSnapshot(description.store.clone(), newest.index))
    }

    /// Whether the new log should take the place of the source: if it is complete, or if only the
    /// snapshots or the database beside the source show whether it is.
    pub fn should_be_replaced(&self, repair: &Repair) -> bool {
        let Damaged { description, snapshots, .. } = &self.damaged;
        let needs_snapshot = repair.misses_entries() && repair.covered_by_snapshot;
        let depends_on_snapshots =
            snapshots.is_some() && (needs_snapshot || !repair.set_aside.is_empty());
        // Only the database in TiKV's data directory shows which entries the log lacks.
        let depends_on_database = description.format == Format::RaftEngine
            && description.data_dir.is_some()
            && repair.misses_entries();
        // The result lacks the other tables of a redb source, which the application may need.
        let is_complete = matches!(repair.wholeness(), Wholeness::Whole | Wholeness::Noted)
            && repair.other_contents.is_empty();
        (depends_on_snapshots || depends_on_database || is_complete) && !description.is_old_copy()
    }

    /// Whether the operator may have to do without the missing entries, because no other voter has them.
    pub fn is_last_resort(&self, repair: &Repair) -> bool {
        let description = &self.damaged.description;
        repair.voters == Some(1)
            && repair.entries > 0
            && repair.wholeness() == Wholeness::Holes
            && description.data_dir.is_some()
            && description.server_place.is_none()
    }
}

impl Repair {
    /// The replacement names (`lost-` and a number) of groups whose real names were lost.
    pub fn lost_names(&self) -> Vec<&str> {
        let names = self.groups.iter().filter_map(|group| group.group.as_deref());
        let is_number = |text: &str| text.parse::<u64>().is_ok();
        names.filter(|name| name.strip_prefix("lost-").is_some_and(is_number)).collect()
    }

    /// The entries that a node lacks if it goes on with the new log.
    fn lost(&self) -> Vec<Lost> {
        let holes = self.holes.iter().filter(|hole| Some(hole.last()) > self.holes_covered_to);
        let end = self.last_index.max(self.holes_covered_to).unwrap_or_default();
        holes.copied().map(Lost::Range).chain(self.open_end.then_some(Lost::After(end))).collect()
    }

    /// How the node gets what the new log lacks. `None` if it needs nothing.
    pub fn remedy(&self) -> Option<Remedy> {
        let is_only_voter = self.voters.map(|voters| voters == 1);
        let rejoin = Remedy::Rejoin(Rejoin::new(is_only_voter, &self.other_logs));
        if !self.misses_entries() {
            let lacks_only_state = self.wholeness() == Wholeness::Holes && self.groups.len() == 1;
            // An only voter cannot give its vote to two candidates.
            let remedy =
                if is_only_voter == Some(true) { Remedy::RestoreOrContinue } else { rejoin };
            return (lacks_only_state && !self.rejoin).then_some(remedy);
        }
        let is = |format: Format| self.format == format.as_str();
        (!self.covered_by_snapshot).then(|| match (self.rejoin, is(Format::EtcdWal)) {
            _ if !self.lost_names().is_empty() => rejoin,
            (true, false) => rejoin,
            (true, true) => Remedy::NewMember { is_only_member: is_only_voter == Some(true) },
            _ if is(Format::RaftEngine) => Remedy::NewReplica,
            _ if is_only_voter == Some(true) => Remedy::RestoreOrContinue,
            (false, true) => Remedy::AddMemberAgain,
            // It may vote twice, whenever it starts.
            (false, false) if self.state == "lost" => rejoin,
            (false, false) => Remedy::StartAfterLeader { has_other_voters: self.voters.is_some() },
        })
    }
}
