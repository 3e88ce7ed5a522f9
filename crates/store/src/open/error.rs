//! Why a store was not opened, with all that is known about it by then.

use std::fmt;
use std::path::Path;

use crate::api::StoreError;
use crate::open::detect::Found;
use crate::servers::libraries::new_id_by_path;
use crate::servers::questions::{Claim, Observation};
use crate::servers::{Advisor, Owner, Recognised};
use raftlog_model::Finding;
use raftlog_model::remedy::{Advice, Rejoin, Remedy};
use raftlog_vfs::Fs;

/// Why a store could not be recognised, opened or read, and what to do about it.
#[derive(Debug)]
#[non_exhaustive]
pub struct OpenError {
    /// What went wrong.
    pub error: Box<StoreError>,
    /// The remedy of an error that is not damage. Damage has its remedy in its finding.
    advice: Box<Option<Advice>>,
    /// What was recognised at the path before.
    pub found: Option<Found>,
    /// If the directory has no log: the server whose other files remain there.
    #[doc(hidden)]
    pub remains: Option<Box<(Owner, Claim)>>,
}

impl OpenError {
    /// The damage, if that is the cause.
    pub fn finding(&self) -> Option<&Finding> {
        match &*self.error {
            StoreError::Fault(finding) | StoreError::Hidden { fault: finding, .. } => Some(finding),
            _ => None,
        }
    }

    /// The cause, unless it is damage.
    pub fn other(&self) -> Option<&StoreError> {
        match self.finding() {
            Some(_) => None,
            None => Some(&self.error),
        }
    }

    /// What to do about it.
    pub fn advice(&self) -> Option<&Advice> {
        match self.finding() {
            Some(finding) => finding.advice.as_ref(),
            None => (*self.advice).as_ref(),
        }
    }
}

#[doc(hidden)]
impl OpenError {
    /// The store that was recognised.
    pub fn description(&self) -> Option<&Recognised> {
        match &self.found {
            Some(Found::Store(description)) => Some(description),
            _ => None,
        }
    }

    /// Whether another process has the store locked.
    pub fn is_locked(&self) -> bool {
        matches!(self.other(), Some(StoreError::Locked { .. }))
    }

    /// For an `error` in reading a store that was opened.
    pub fn in_store(fs: &dyn Fs, description: &Recognised, error: StoreError) -> OpenError {
        let found = Found::Store(Box::new(description.clone()));
        OpenError::from(error).about(fs, &description.path, Some(found))
    }

    /// The logs below the path, if there are several and raftlog cannot choose.
    pub fn candidates(&self) -> &[std::path::PathBuf] {
        match self.advice().map(|advice| &advice.remedy) {
            Some(Remedy::NameOne(logs)) => logs,
            _ => &[],
        }
    }

    /// Says which `path` was being opened or read, and what was `found` there. Damage gets its usual
    /// remedy unless it has one.
    pub fn about(mut self, fs: &dyn Fs, path: &Path, found: Option<Found>) -> OpenError {
        self.found = self.found.or(found);
        let description = self.description().cloned();
        let advice = match &mut *self.error {
            StoreError::Fault(finding) | StoreError::Hidden { fault: finding, .. } => {
                advise(finding, description.as_ref());
                let new_id = match &description {
                    Some(description) => Advisor::of(description).new_id(),
                    None => new_id_by_path(finding.file().unwrap_or(path)),
                };
                if let Some(advice) = &mut finding.advice {
                    advice.new_id = new_id;
                }
                &mut finding.advice
            }
            error => {
                if matches!(error, StoreError::NotFound { .. }) && self.remains.is_none() {
                    self.remains = Owner::of(Observation::Remains(fs, path)).map(Box::new);
                }
                &mut *self.advice
            }
        };
        if let Some(advice) = advice
            && advice.subject.as_os_str().is_empty()
        {
            advice.subject = path.into();
        }
        self
    }

    /// Adds the `advice` for an error that is not damage.
    pub fn with_advice(self, advice: Option<Advice>) -> OpenError {
        OpenError { advice: Box::new(advice), ..self }
    }

    pub(super) fn with_remedy(self, remedy: Remedy) -> OpenError {
        self.with_advice(Some(Advice::specific(remedy, Path::new("").into())))
    }
}

fn advise(finding: &mut Finding, description: Option<&Recognised>) {
    if finding.advice.is_some() {
        return;
    }
    // If a reader finds the directory of a log empty, the server of that log may have a better finding.
    let missing = finding.file().and_then(|log| Owner::of(Observation::MissingLog(log))?.1.finding);
    let is_same = |own: &Finding| {
        (own.code, &own.place, own.facts.expected())
            == (finding.code, &finding.place, finding.facts.expected())
    };
    match (missing.filter(is_same), description) {
        (Some(missing), _) => *finding = missing,
        (None, Some(description)) => Advisor::of(description).advise(finding),
        (None, None) => {
            let rejoin = Remedy::Rejoin(Rejoin::default());
            finding.advice = Some(Advice::usual(rejoin, Path::new("").into()));
        }
    }
}

impl From<Finding> for OpenError {
    fn from(finding: Finding) -> OpenError {
        StoreError::from(finding).into()
    }
}

impl From<raftlog_model::IoError> for OpenError {
    fn from(error: raftlog_model::IoError) -> OpenError {
        StoreError::from(error).into()
    }
}

impl From<StoreError> for OpenError {
    fn from(error: StoreError) -> OpenError {
        OpenError { error: Box::new(error), advice: Box::default(), found: None, remains: None }
    }
}

impl From<OpenError> for StoreError {
    fn from(error: OpenError) -> StoreError {
        *error.error
    }
}

impl fmt::Display for OpenError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.finding() {
            Some(finding) => finding.fmt(f),
            None => self.error.fmt(f),
        }
    }
}

impl std::error::Error for OpenError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        self.other()?.source()
    }
}
