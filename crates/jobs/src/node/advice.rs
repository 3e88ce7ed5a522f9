//! Chooses the remedy of a finding. Every job asks here, so the same situation has the same remedy
//! in all of them.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::model::remedy::{Advice, Rejoin, Remedies, Remedy, RepairEffect};
use crate::model::{Code, Fault, Findings, Severity};
use crate::node::Source;
use crate::store::detect::{detect, remedy_for};
use crate::store::open::can_salvage;
use crate::store::{Description, Detected, Format, OpenOptions, Product, StoreError};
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

/// Gives `findings` about `source` their remedies, unless they have them.
pub fn advise(source: Source<'_>, findings: &mut Findings) {
    advise_with(source, &Remedies::default(), findings);
}

/// Like [`advise`], with the remedies that a job has `noted` itself.
pub(crate) fn advise_with(source: Source<'_>, noted: &Remedies, findings: &mut Findings) {
    let advisor = match source.description {
        Some(description) => Advisor::of(description),
        None => return,
    };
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
pub(crate) struct Advisor {
    subject: Arc<Path>,
    format: Format,
    product: Option<Product>,
    other_logs: Vec<PathBuf>,
}

impl Advisor {
    pub(crate) fn of(description: &Description) -> Advisor {
        Advisor {
            subject: description.path.as_path().into(),
            format: description.format,
            product: description.product(),
            other_logs: description.other_logs.clone(),
        }
    }

    /// `specific` is the remedy that was found together with `fault`, if there is one.
    pub(crate) fn advice(&self, fault: &Fault, specific: Option<Remedy>) -> Option<Advice> {
        let subject = Arc::clone(&self.subject);
        match specific {
            Some(remedy) => Some(Advice::specific(remedy, subject)),
            None => Some(Advice::usual(self.usual(fault)?, subject)),
        }
    }

    fn usual(&self, fault: &Fault) -> Option<Remedy> {
        let is_error = fault.severity == Severity::Error;
        let is_repairable = match fault.code {
            // Only the reader knows whether a repair helps with a torn write (R114), a log that does
            // not match its state machine (R118), or one that its library refuses (R121).
            Code::R114 | Code::R118 | Code::R121 => false,
            // An older commit was read. The newest one may still have readable entries.
            Code::R123 => true,
            _ => is_error,
        };
        if is_repairable && can_salvage(self.format) && self.format.repair_may_help_with(fault.code)
        {
            Some(Remedy::Repair(RepairEffect::Saves))
        } else if self.format.is_cured_by_copy(fault.code) {
            Some(Remedy::Copy(self.format.as_str()))
        } else {
            (is_error && NEEDS_NEW_LOG.contains(&fault.code)).then(|| self.rejoin())
        }
    }

    fn rejoin(&self) -> Remedy {
        let rejoin = Rejoin::new(None, &self.other_logs);
        match self.product {
            Some(product) => product.rules().rejoin(rejoin),
            None => Remedy::Rejoin(rejoin),
        }
    }
}
