//! The options of rebuilding a sole voter from an earlier state and the entries after it.

use crate::assess::candidates::Assessor;
use crate::assess::{Cost, Fix, Means, Need, Trial, procedures};
use crate::model::LogIndex;
use crate::model::change::Losses;
use crate::model::remedy::{Advice, Loss, Lost, Remedy};
use crate::rewind::{self, Cut, Refusal, Rescue, Rewound};
use crate::store::StoreError;
use crate::store::etcd_wal::RESTORE_FILE;
use crate::store::servers::Voters;
use crate::store::snapshots::ends_mix_up;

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
    /// The result of its dry run, if one was possible.
    pub planned: Option<Rewound>,
}

/// Whether `advice` itself is to rebuild the node.
pub(super) fn is_rebuild(advice: &Advice) -> bool {
    matches!(&advice.remedy, Remedy::Procedure(it) if it.name == RESTORE_FILE)
}

impl Assessor<'_> {
    /// Adds the rebuilds that keep more than the first of the ranked `options`.
    pub fn add_rebuilds(
        &mut self,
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
        let Some(advice) = advice.cloned() else { return Ok(()) };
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
        let whole = Rebuild { rescue, last, needs_salvage, uses_bases: true, planned: None };
        let mut found = Vec::new();
        if let Some(last) = last_alone {
            found.extend(
                self.rebuilding(Rebuild { last, uses_bases: false, ..whole.clone() }, hidden)?,
            );
        }
        if has_bases {
            // Even a base that adds nothing is compared with the node, because it may extend further.
            found.splice(..0, self.rebuilding(whole, hidden)?);
        } else if whole.rescue.backup_reaches.is_some() && (proposed.is_none() || !found.is_empty())
        {
            found.push(Fix { needs: vec![Need::Base], ..fix_of(whole, hidden) });
        }
        if let Some(proposed) = proposed
            && !found.is_empty()
        {
            let Fix { name, remedies, .. } = options.remove(proposed);
            for fix in &mut found {
                (fix.name, fix.remedies) = (name, remedies.clone());
            }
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
        if rebuild.needs_salvage {
            return Ok(Some(fix_of(rebuild, hidden)));
        }
        let request = self.rewind_for(&rebuild);
        match request.dry_run(self.fs, self.clock, &rebuild.rescue.node, self.observer) {
            Ok(planned) if planned.has_other_voters => return Ok(None),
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
            // The operator must learn why a base is refused, or that the node's id is needed.
            Err(rewind::Error::Refused(Refusal::UnknownMember(_))) => {}
            Err(_) if rebuild.uses_bases => {}
            Err(_) => return Ok(None),
        }
        Ok(Some(fix_of(rebuild, hidden)))
    }

    pub fn rewind_for(&self, rebuild: &Rebuild) -> rewind::Request {
        let request = self.request;
        rewind::Request {
            bases: if rebuild.uses_bases { request.bases.clone() } else { Vec::new() },
            member: request.member.clone(),
            open: request.check.open.clone(),
            scratch: request.check.scratch.clone(),
            is_in_place: true,
            // A rebuild is an option only for a sole voter.
            is_sole_voter: true,
            ..rewind::Request::new(Cut::Before(LogIndex(rebuild.last.0.saturating_add(1))))
        }
    }
}

/// `hidden` is what only the salvage has shown to be lost.
fn fix_of(rebuild: Rebuild, hidden: Losses) -> Fix {
    let mut consent = hidden.and(rebuild.planned.as_ref().map_or(Losses::NONE, Rewound::losses));
    consent.entries |= rebuild.last < rebuild.rescue.last;
    let loss = Cost::of_change(consent, Voters::Sole, vec![Lost::After(rebuild.last)]);
    Fix {
        conditions: procedures::unless_grown(consent),
        is_cure: true,
        ..Fix::new("rebuild", Means::Rebuild(Box::new(rebuild)), loss)
    }
}
