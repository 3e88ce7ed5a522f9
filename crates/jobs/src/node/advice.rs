//! Chooses the remedy of a finding. Every job asks here, so the same situation has the same remedy
//! in all of them.

use std::path::Path;
use std::sync::Arc;

use crate::model::remedy::{Advice, Rejoin, Remedies, Remedy, RepairEffect};
use crate::model::{Code, Fault, Findings, Severity};
use crate::node::{Log, Source};
use crate::store::detect::{detect, remedy_for};
use crate::store::open::can_salvage;
use crate::store::servers::start::{Effect, Symptom};
use crate::store::{Description, Detected, OpenOptions, Product, StoreError};
use crate::vfs::Fs;

/// Errors after which a log that cannot be repaired is of no use to its node.
const NEEDS_NEW_LOG: [Code; 10] = [
    Code::R103,
    Code::R105,
    Code::R106,
    Code::R107,
    Code::R108,
    Code::R115,
    Code::R118,
    Code::R119,
    Code::R120,
    Code::R122,
];

/// Errors for which raftlog has a remedy only if it knows the server.
const STOPS_SERVER: [Code; 4] = [Code::R101, Code::R113, Code::R116, Code::R125];

/// Gives `findings` about `source` their remedies, unless they have them.
pub fn advise(source: Source<'_>, findings: &mut Findings) {
    advise_with(source, &Remedies::default(), &[], findings);
}

/// Like [`advise`], with the remedies that a job has `noted` itself, and the `logs` that it has read.
pub(crate) fn advise_with(
    source: Source<'_>,
    noted: &Remedies,
    logs: &[Log],
    findings: &mut Findings,
) {
    let Some(description) = source.description else { return };
    let advisor =
        Advisor { logs, for_errors: source.store.usual_remedy(), ..Advisor::of(description) };
    findings.advise(|fault| {
        let specific = noted.of(fault).or_else(|| source.store.remedy(fault));
        advisor.advice(fault, specific.or_else(|| source.snapshots?.remedy(fault)))
    });
}

/// The remedy for an `error` that came from recognising, opening or reading `path`.
pub fn for_error(
    fs: &Arc<dyn Fs>,
    path: &Path,
    options: &OpenOptions,
    error: &StoreError,
) -> Option<Advice> {
    let fault = match error {
        StoreError::Fault(fault) | StoreError::Hidden { fault, .. } => Some(fault),
        StoreError::NotFound { .. } => None,
        _ => return None,
    };
    if let Some(remedy) = remedy_for(fs, path, error) {
        return Some(Advice::specific(remedy, path.into()));
    }
    let fault = fault?;
    match detect(fs, path, options) {
        Ok(Detected::Store(description)) => Advisor::of(&description).advice(fault, None),
        _ => Some(Advice::usual(Remedy::Rejoin(Rejoin::default()), path.into())),
    }
}

/// What decides the usual remedy of a finding.
pub(crate) struct Advisor<'a> {
    description: &'a Description,
    /// Empty if they were not read.
    logs: &'a [Log],
    /// See [`Store::usual_remedy`](crate::store::Store::usual_remedy).
    for_errors: Option<Remedy>,
}

impl<'a> Advisor<'a> {
    pub(crate) fn of(description: &'a Description) -> Advisor<'a> {
        Advisor { description, logs: &[], for_errors: None }
    }

    /// `specific` is the remedy that was found together with `fault`, if there is one.
    pub(crate) fn advice(&self, fault: &Fault, specific: Option<Remedy>) -> Option<Advice> {
        let subject = self.subject();
        match specific.or_else(|| self.for_node_id(fault)).or_else(|| self.for_stable_file(fault)) {
            Some(remedy) => Some(Advice::specific(self.completed(remedy, Some(fault)), subject)),
            None => Some(Advice::usual(self.completed(self.usual(fault)?, Some(fault)), subject)),
        }
    }

    fn subject(&self) -> Arc<Path> {
        self.description.path.as_path().into()
    }

    fn log_of(&self, fault: &Fault) -> Option<&Log> {
        let group = fault.group.as_ref();
        self.logs.iter().find(|log| group.map_or(self.logs.len() == 1, |group| log.group == *group))
    }

    /// Adds to a `Rejoin` what only the log and the server can say.
    pub(crate) fn completed(&self, remedy: Remedy, fault: Option<&Fault>) -> Remedy {
        let own = |remedy| match self.description.product() {
            Some(product) => product.rules().own_remedy(remedy, &self.description.store),
            None => remedy,
        };
        let Remedy::Rejoin(mut rejoin) = remedy else { return own(remedy) };
        // Damage may have taken the entries that added other voters.
        let log = fault.and_then(|fault| self.log_of(fault)).filter(|log| !log.is_damaged);
        rejoin.is_only_voter = rejoin.is_only_voter.or(log.and_then(Log::is_only_voter));
        rejoin.afterwards = self.description.product().and_then(|it| it.rules().after_start());
        own(Remedy::Rejoin(rejoin))
    }

    fn for_node_id(&self, fault: &Fault) -> Option<Remedy> {
        let file = self.description.product()?.rules().id_file(&self.description.store)?;
        let log = self.log_of(fault)?;
        let own = self.description.layout.as_ref()?.node.as_ref();
        // A node that was removed has its own id, and must not take another.
        let mut earlier = log.founders.iter().chain(&log.earlier).flat_map(|it| &it.servers);
        let is_stranger = fault.code == Code::R110
            && fault.severity > Severity::Info
            && own.is_some_and(|own| {
                fault.kind.found().as_ref() == Some(own) && earlier.all(|it| it.id != *own)
            });
        let is_about_file = fault.place.as_ref().map_or(is_stranger, |place| *place.file == file);
        let ids = log.membership.as_ref()?.servers.iter().map(|member| member.id.clone()).collect();
        is_about_file.then_some(Remedy::WriteNodeId(file, ids))
    }

    /// A repair writes only the log, and so cannot mend a file beside it that holds term and vote.
    fn for_stable_file(&self, fault: &Fault) -> Option<Remedy> {
        let Description { format, store, .. } = self.description;
        let file = self.description.product()?.rules().stable_file(*format, store)?;
        let is_about_file = fault.place.as_ref().is_some_and(|place| *place.file == file);
        (is_about_file && fault.severity == Severity::Error)
            .then(|| Remedy::Rejoin(Rejoin::default()))
    }

    fn usual(&self, fault: &Fault) -> Option<Remedy> {
        let is_error = fault.severity == Severity::Error;
        if let Some(remedy) = self.for_errors.clone().filter(|_| is_error) {
            return Some(remedy);
        }
        let (format, log) = (self.description.format, self.log_of(fault));
        let ends_before_snapshot = log.is_some_and(|log| {
            let snapshot = log.state.snapshot.as_ref().map(|snapshot| snapshot.index);
            log.last.is_some_and(|last| Some(last.index) < snapshot)
        });
        if fault.code == Code::R107 && format.is_gapless() && ends_before_snapshot {
            return Some(Remedy::Repair(RepairEffect::Saves));
        }
        let is_repairable = match fault.code {
            // Only the reader knows whether a repair helps with a torn write (R114), a log that does
            // not match its state machine (R118), or one that its library refuses (R121).
            Code::R114 | Code::R118 | Code::R121 => false,
            // An older commit was read. The newest one may still have readable entries.
            Code::R123 => true,
            _ => is_error,
        };
        if is_repairable && can_salvage(format) && format.repair_may_help_with(fault.code) {
            Some(Remedy::Repair(RepairEffect::Saves))
        } else if format.is_cured_by_copy(fault.code) {
            Some(Remedy::Copy(format.as_str()))
        } else {
            let is_known = self.description.product().is_some_and(|it| it.rules().is_known());
            let needs_new_log = NEEDS_NEW_LOG.contains(&fault.code)
                || is_known && STOPS_SERVER.contains(&fault.code);
            (is_error && needs_new_log).then(|| self.without_repair(fault))
        }
    }

    fn without_repair(&self, fault: &Fault) -> Remedy {
        let rejoin = Rejoin::new(None, &self.description.other_logs);
        let Some(server) = self.description.product().map(Product::rules) else {
            return Remedy::Rejoin(rejoin);
        };
        // An only voter that still starts may have more than its last backup.
        let alone = self.log_of(fault).filter(|log| log.is_only_voter() == Some(true));
        let Some(log) = alone else { return server.rejoin(rejoin) };
        let mut symptom = Symptom::new(fault, None);
        symptom.is_only_voter = true;
        match (server.effect(symptom), log.recency()) {
            (Some(Effect::Harmless | Effect::Loses), Some((_, last))) => Remedy::Start(last),
            _ => server.remedy_alone(symptom).unwrap_or_else(|| server.rejoin(rejoin)),
        }
    }
}
