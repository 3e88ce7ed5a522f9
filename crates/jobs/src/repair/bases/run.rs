//! Runs a repair with bases: first with the bytes of a copy of the same files, and then, if that
//! is not enough, with the entries of all bases.

use raftlog_model::event::Observer;
use raftlog_store::servers::{EntryCheck, Voters};
use raftlog_store::{Level, OpenOptions, OpenStore, unwatched};

use crate::node::check_snapshots;
use crate::repair::bases::completed::{Completion, Role};
use crate::repair::bases::same_log::Restored;
use crate::repair::bases::{BaseUse, Bases, Unused, UnusedKind};
use crate::repair::{Error, Job, Repaired, Request, zeros};

impl Request<'_> {
    pub(in crate::repair) fn run_with(
        &self,
        bases: &Bases,
        job: &Job<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Repaired, Error> {
        let Some(restored) = Restored::of(job, &self.description.store, bases, observer)? else {
            return self.complete(bases, bases.uses(), job, observer);
        };
        let fs = &restored.fs;
        let salvage = restored.store.salvage.as_ref();
        let request = Request { salvage, is_completed: true, ..*self };
        // No later checksum proves the bytes of a torn end, so only its entries can be taken. A
        // survivor takes the later entries of the bases in any case.
        if self.is_survivor || zeros::may_hide_entries_at_end(fs.as_ref(), salvage) {
            let job = Job { salvage, fs, target: job.target.clone(), ..*job };
            return request.complete(bases, restored.uses, &job, observer);
        }
        let mut repaired = request.run(fs, job.clock, job.target.clone(), observer)?;
        repaired.account.bases = restored.uses;
        Ok(repaired)
    }

    /// Takes entries from the `bases`, and runs the repair. `uses` has what the bases have
    /// supplied so far.
    fn complete(
        &self,
        bases: &Bases,
        uses: Vec<BaseUse>,
        job: &Job<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Repaired, Error> {
        let snapshots = check_snapshots(self.snapshots, Level::Full, observer)?;
        let check = self.entry_check(job);
        let complete = |role, observer: &mut dyn Observer| {
            Completion::of(job, bases, uses.clone(), &snapshots, check, role, observer)
        };
        let role = if self.is_survivor { Role::Survivor } else { Role::Member };
        let mut completion = complete(role, observer)?;
        if completion.depends_on_voters && !self.is_survivor {
            // The entries from the bases may show other voters, so a dry run on the completed log
            // decides whether the node is a sole voter.
            let if_alone = complete(Role::SoleVoter, observer)?;
            let request = Request { salvage: &if_alone.revised, ..*self };
            if request.plan(job, observer)?.voters == Voters::Sole {
                completion = if_alone;
            }
        }
        let Completion { revised, uses, coverage, groups_only_in_bases, .. } = completion;
        let request = Request {
            salvage: &revised,
            is_completed: self.is_completed || !revised.groups.is_empty(),
            coverage,
            ..*self
        };
        let mut repaired = request.run(job.fs, job.clock, job.target.clone(), observer)?;
        repaired.account.needs_bases |= bases.0.iter().any(|base| base.shows_encoding);
        repaired.account.bases = final_uses(uses, &repaired);
        // A write from which a base has supplied entries may also have held a vote.
        repaired.account.torn_end |= repaired.repair.open_end
            && zeros::may_hide_entries_at_end(job.fs.as_ref(), self.salvage);
        repaired.account.groups_only_in_bases = groups_only_in_bases;
        Ok(repaired)
    }

    /// Without checksums, only the rules of the server show which of two copies of a request is damaged.
    fn entry_check(&self, job: &Job<'_>) -> Option<EntryCheck> {
        if zeros::has_checksums(self.salvage.format()) {
            return None;
        }
        let path = &self.description.store;
        let options = OpenOptions::default();
        let opened = OpenStore::open(job.fs, job.clock, path, &options, &mut unwatched).ok()?;
        let server = opened.description.server()?;
        EntryCheck::of(&server, opened.store.as_ref())
    }
}

/// Corrects the report on the bases, now that the result of the repair is known.
fn final_uses(mut uses: Vec<BaseUse>, repaired: &Repaired) -> Vec<BaseUse> {
    let Repaired { repair, account, .. } = repaired;
    // The log of a sole voter ends before its first remaining hole.
    for group in repair.groups.iter().filter(|group| group.holes_total > 0) {
        for used in &mut uses {
            used.keep_only(group.group.as_deref(), group.bounds());
        }
    }
    // The result may depend on a comparison with the bases, although they have supplied nothing.
    if account.needs_bases && uses.iter().all(|used| used.unused.is_some()) {
        for used in &mut uses {
            used.unused.take_if(|unused| unused.kind == UnusedKind::NotNeeded);
        }
    }
    if !account.needs_bases && repair.misses_entries() && repaired.losses().entries {
        let why = "it has none of the entries that are still missing";
        for used in &mut uses {
            used.pass_over(Unused::new(UnusedKind::NoEntries, why));
        }
    }
    uses
}
