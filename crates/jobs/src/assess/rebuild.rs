//! The options of rebuilding a sole voter from an earlier state and the entries after it.

use std::path::Path;
use std::sync::Arc;

use raftlog_model::LogIndex;
use raftlog_model::change::Losses;
use raftlog_model::remedy::{Advice, Loss, Lost, Rejoin, Remedy};
use raftlog_store::etcd_wal::RESTORE_FILE;
use raftlog_store::servers::Voters;
use raftlog_store::snapshots::ends_mix_up;
use raftlog_store::{Level, StoreError};
use raftlog_vfs::Fs;
use raftlog_vfs::overlay::Overlay;

use crate::assess::candidates::Assessor;
use crate::assess::new_log::IN_MEMORY;
use crate::assess::new_state::is_lost_state;
use crate::assess::{Cost, Fix, Kind, Means, Need, Request, Trial, procedures};
use crate::repair::UnusedKind;
use crate::rewind::input::{Input, Opening};
use crate::rewind::{self, Cut, Purpose, Refusal, Rescue, Rewound, WarningKind};
use crate::verify::Report;

/// A rewind that replaces a node.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Rebuild {
    pub rescue: Rescue,
    /// The last entry that it keeps.
    pub last: LogIndex,
    /// Whether it reads a salvaged log instead of the node's.
    pub needs_salvage: bool,
    /// Whether it reads the bases.
    pub uses_bases: bool,
    /// Whether the operator must say which member the node is.
    pub needs_member: bool,
    /// The result of its dry run, if one was possible.
    pub planned: Option<Rewound>,
}

/// Of two bases that reach equally far, the later kind is easier to restore.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum BaseKind {
    SavedSnapshot,
    /// A data directory or a log.
    Files,
    Backup,
}

impl BaseKind {
    fn of(input: &Input) -> BaseKind {
        match input.saved {
            Some(_) => BaseKind::SavedSnapshot,
            None if input.is_backup => BaseKind::Backup,
            None => BaseKind::Files,
        }
    }
}

/// Whether `advice` itself is to rebuild the node.
pub(super) fn is_rebuild(advice: &Advice) -> bool {
    matches!(&advice.remedy, Remedy::Procedure(it) if it.name == RESTORE_FILE)
}

impl Assessor<'_> {
    /// Adds the rebuilds that keep more than the first of the ranked `options`.
    pub fn add_rebuilds(
        &mut self,
        report: &Report,
        trial: Option<&Trial>,
        voters: Voters,
        options: &mut Vec<Fix>,
    ) -> Result<(), StoreError> {
        let proposed = options.iter().position(|it| it.remedies.first().is_some_and(is_rebuild));
        let Some(rival) = options.get(proposed.unwrap_or(0)) else { return Ok(()) };
        let repaired = trial.and_then(|it| it.repaired.as_ref().ok());
        let advice = match rival.means {
            Means::Salvage => repaired.and_then(|it| it.advice.as_ref()).or(rival.remedies.first()),
            _ => rival.remedies.first(),
        };
        let Some(mut advice) = advice.cloned() else { return Ok(()) };
        // Such steps do without the lost state or ask for a copy of it, although the log may rebuild it.
        let leaves_state_lost = matches!(rival.kind, Kind::Manual | Kind::Rejoin)
            && proposed.is_none()
            && (rival.loss.loses == Loss::UnprovenEntries
                || matches!(advice.remedy, Remedy::RestoreFile(..)))
            && report.findings.iter().any(|finding| is_lost_state(report, finding));
        if leaves_state_lost {
            advice = Advice::usual(Remedy::Rejoin(Rejoin::new(Some(true), &[])), self.path.into());
        }
        let has_bases = !self.request.bases.is_empty();
        let may_keep_more = voters == Voters::Sole
            // A rebuild might use the file of the other cluster.
            && !ends_mix_up(&advice.remedy)
            && !matches!(rival.loss.loses, Loss::Nothing | Loss::Vote)
            && (has_bases || Rescue::may_improve(&advice));
        if proposed.is_none() && !may_keep_more {
            return Ok(());
        }
        let Some((rescue, needs_salvage)) = self.rescue(&advice, trial) else { return Ok(()) };
        // A salvage stops at a hole, but a rewind reads on to the end of the log.
        let has_open_end =
            repaired.is_some_and(|it| it.repair.open_end && it.repair.left_in_source.is_empty());
        let mut hidden = if has_open_end { Losses::ENTRIES } else { Losses::NONE };
        hidden.vote = needs_salvage && repaired.is_some_and(|it| it.losses().vote);
        let (last, last_alone) = (rescue.last, rescue.best_without_backup());
        let whole = Rebuild {
            rescue,
            last,
            needs_salvage,
            uses_bases: true,
            needs_member: false,
            planned: None,
        };
        let mut found = Vec::new();
        if let Some(last) = last_alone {
            found.extend(
                self.rebuilding(Rebuild { last, uses_bases: false, ..whole.clone() }, hidden)?,
            );
        }
        if has_bases {
            // Even a base that adds nothing is compared with the node, because it may extend further.
            found.splice(..0, self.rebuilding(whole.clone(), hidden)?);
        }
        let keeps_all = |it: &Fix| matches!(&it.means, Means::Rebuild(it) if it.last == last);
        let needs_base = whole.rescue.backup_reaches.is_some() && !found.iter().any(keeps_all);
        // A proposed rebuild has its own step with a base.
        if needs_base && (proposed.is_none() || !found.is_empty()) {
            found.push(Fix { needs: vec![Need::Base], ..fix_of(whole, hidden) });
        }
        if needs_salvage && trial.is_some_and(Trial::needs_bases) {
            found.iter_mut().for_each(|fix| fix.uses_bases = true);
        }
        if let Some(proposed) = proposed
            && !found.is_empty()
        {
            let Fix { name, remedies, .. } = options.remove(proposed);
            for fix in &mut found {
                (fix.name, fix.remedies) = (name, remedies.clone());
            }
        }
        // A sole voter that gives up its own copy has no other.
        if leaves_state_lost
            && let Some(rival) = options.first_mut()
            && rival.loss.loses == Loss::OwnCopy
        {
            rival.loss.loses = Loss::LaterWrites;
        }
        options.extend(found);
        Ok(())
    }

    /// What a rewind keeps, and whether it keeps that only of the salvaged log.
    fn rescue(&mut self, advice: &Advice, trial: Option<&Trial>) -> Option<(Rescue, bool)> {
        let open = &self.request.check.open;
        let of_node = Rescue::instead_of(advice, self.fs, self.clock, open, self.observer);
        let of_salvage = trial.and_then(|it| {
            Rescue::after_repair(&it.description, &it.repaired.as_ref().ok()?.repair, advice)
        });
        match (of_node, of_salvage) {
            (Some(old), Some(new)) if old.last_alone >= new.last_alone && old.last >= new.last => {
                Some((old, false))
            }
            (_, Some(new)) => Some((new, true)),
            (old, None) => Some((old?, false)),
        }
    }

    /// The option for `rebuild`, with the loss that its dry run shows. `None` if it is impossible.
    fn rebuilding(
        &mut self,
        mut rebuild: Rebuild,
        hidden: Losses,
    ) -> Result<Option<Fix>, StoreError> {
        let Some(fs) = self.files_for(&rebuild) else {
            // Nothing shows yet that the bases have the entries.
            return Ok(Some(fix_of(rebuild, hidden.and(Losses::ENTRIES))));
        };
        let request = self.rewind_for(&rebuild);
        match request.dry_run(&fs, self.clock, &rebuild.rescue.node, self.observer) {
            Ok(planned) if planned.has_other_voters => {
                self.shows_other_voters |= rebuild.uses_bases;
                return Ok(None);
            }
            Ok(planned) => rebuild.planned = Some(planned),
            Err(rewind::Error::Store(StoreError::Stopped)) => return Err(StoreError::Stopped),
            // The bases fill only the beginning of a hole.
            Err(rewind::Error::Refused(Refusal::Missing { missing, .. }))
                if let Some(last) = missing.first().previous()
                    && last < rebuild.last
                    && Some(last)
                        > rebuild.rescue.last_alone.max(rebuild.rescue.last_by_remedy) =>
            {
                return self.rebuilding(Rebuild { last, ..rebuild }, hidden);
            }
            Err(rewind::Error::Refused(Refusal::UnknownMember(_))) => rebuild.needs_member = true,
            Err(rewind::Error::Mismatch(_)) => return Ok(None),
            Err(error) if rebuild.uses_bases && !is_too_old(&error) => {
                self.refused_base = Some(error);
                return Ok(None);
            }
            Err(_) => return Ok(None),
        }
        Ok(Some(fix_of(rebuild, hidden)))
    }

    /// The files that the dry run of `rebuild` reads. `None` if its salvaged log is too large for memory.
    fn files_for(&mut self, rebuild: &Rebuild) -> Option<Arc<dyn Fs>> {
        const IN_MEMORY_BYTES_MAX: u64 = 64 << 20;
        if !rebuild.needs_salvage {
            return Some(Arc::clone(self.fs));
        }
        let Trial { description, repaired, .. } = self.trial.as_ref()?;
        let file_bytes =
            description.files.iter().map(|it| it.size_bytes).fold(0, u64::saturating_add);
        // The bases can have more than is left of the node.
        if file_bytes.max(repaired.as_ref().ok()?.repair.payload_bytes) > IN_MEMORY_BYTES_MAX {
            return None;
        }
        let overlay: Arc<dyn Fs> = Arc::new(Overlay::new(Arc::clone(self.fs)));
        let mut in_memory =
            Assessor::new(self.request, &overlay, self.clock, self.path, self.observer);
        in_memory.with_salvaged_log(IN_MEMORY.as_ref()).ok()
    }

    /// The option of restoring the base that reaches furthest, if it has more than `best` keeps.
    pub fn restoring_base(&mut self, best: &Fix) -> Option<Fix> {
        let is_usable = self
            .refused_base
            .as_ref()
            .is_none_or(|error| matches!(error, rewind::Error::Refused(Refusal::BaseAhead { .. })));
        let loses_end = best.needs.contains(&Need::Base)
            || (best.changes_node() && best.loss.last_kept().is_some());
        if !is_usable || !loses_end {
            return None;
        }
        let check = &self.request.check;
        let opening =
            Opening { options: &check.open, scratch: &check.scratch, database_level: Level::Quick };
        let mut ends = Vec::new();
        let mut unreadable = None;
        let uses = self.trial.as_ref().map_or(&[][..], Trial::bases);
        for (at, base) in self.request.bases.iter().enumerate() {
            let unused = uses.get(at).and_then(|it| it.unused.as_ref());
            if unused.is_some_and(|it| it.kind == UnusedKind::OtherHistory) {
                continue;
            }
            match Input::open(self.fs, self.clock, base, opening, self.observer) {
                // `restore` refuses the backup of a damaged log.
                Ok(input) if !input.damage.is_empty() => {}
                Ok(input) => {
                    let is_related = !unused.is_some_and(|it| it.may_be_foreign);
                    ends.push((is_related, input.last(), BaseKind::of(&input), base));
                }
                Err(error) => unreadable = Some(error),
            }
        }
        if ends.is_empty() && unreadable.is_some() {
            self.refused_base = unreadable;
        }
        let kept = best.loss.last_kept().unwrap_or_default();
        let (is_related, last, kind, base) =
            ends.into_iter().filter(|(_, last, ..)| *last > kept).max()?;
        Some(self.restoring(base, last, kind, is_related))
    }

    /// The option of restoring `base`, which reaches the entry `last`.
    pub fn restoring(&self, base: &Path, last: LogIndex, kind: BaseKind, is_related: bool) -> Fix {
        let remedy = procedures::restore(base, last, kind, is_related);
        let advice = Advice::usual(remedy, self.path.into());
        // No command is printed that could install the log of another cluster.
        if kind != BaseKind::Backup || !is_related {
            return Fix::by_hand(&advice);
        }
        Fix { needs: vec![Need::Base], backup: Some(base.to_owned()), ..Fix::by_hand(&advice) }
    }

    pub fn rewind_for(&self, rebuild: &Rebuild) -> rewind::Request {
        let mut request = self.request.rewind(Purpose::SoleVoter, rebuild.last);
        if !rebuild.uses_bases {
            request.bases.clear();
        }
        request
    }
}

impl Request {
    /// The rewind that replaces the node, and keeps its entries up to `last`.
    pub(crate) fn rewind(&self, purpose: Purpose, last: LogIndex) -> rewind::Request {
        rewind::Request {
            bases: self.bases.clone(),
            member: self.member.clone(),
            open: self.check.open.clone(),
            scratch: self.check.scratch.clone(),
            is_in_place: true,
            is_sole_voter: purpose == Purpose::SoleVoter,
            purpose,
            ..rewind::Request::new(Cut::Before(LogIndex(last.0.saturating_add(1))))
        }
    }
}

/// Whether nothing is wrong with the bases, except that they do not reach the entries that are needed.
fn is_too_old(error: &rewind::Error) -> bool {
    matches!(
        error,
        rewind::Error::Refused(
            Refusal::Missing { .. } | Refusal::NoState { .. } | Refusal::Undecodable { .. }
        )
    )
}

/// `hidden` is what only the salvage has shown to be lost.
fn fix_of(rebuild: Rebuild, hidden: Losses) -> Fix {
    let mut consent = hidden.and(rebuild.planned.as_ref().map_or(Losses::NONE, Rewound::losses));
    consent.entries |= rebuild.last < rebuild.rescue.last;
    let loss = Cost::of_change(consent, Voters::Sole, vec![Lost::After(rebuild.last)]);
    let mut conditions = procedures::unless_grown(consent);
    for warning in rebuild.planned.iter().flat_map(|planned| &planned.warnings) {
        if warning.kind == WarningKind::UnprovenBase {
            conditions.push(warning.message.clone());
        }
    }
    Fix {
        conditions,
        is_cure: true,
        uses_bases: rebuild.uses_bases,
        ..Fix::new("rebuild", Means::Rebuild(Box::new(rebuild)), loss)
    }
}
