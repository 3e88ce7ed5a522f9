//! [`Patient`] as a view of a [`Request`] and its store.

use std::path::Path;
use std::sync::Arc;

use crate::event::Observer;
use crate::model::Findings;
use crate::model::remedy::{Advice, Remedy};
use crate::repair::{Error, Repair, Repaired, Request, findings_in_log};
use crate::store::salvage::Salvage;
use crate::store::servers::questions::Need;
use crate::store::target::Target;
use crate::store::{
    Damaged, DamagedStore, Description, Format, OpenOptions, OpeningWatch, Recognised, RedbSchema,
    StoreError,
};
use crate::vfs::os::OsFs;
use crate::vfs::{Clock, Fs};

#[non_exhaustive]
pub struct Patient {
    pub damaged: Damaged,
    description: Recognised,
    redb: RedbSchema,
}

impl Patient {
    pub fn open(
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        options: &OpenOptions,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<Patient, StoreError> {
        let damaged = DamagedStore::open(fs, clock, path, options, watch)?;
        Ok(Patient {
            description: damaged.description.clone(),
            damaged: damaged.into(),
            redb: options.redb.clone(),
        })
    }

    /// The caller may have changed the public view.
    fn description(&self) -> Recognised {
        match Description::from(&self.description) == self.damaged.description {
            true => self.description.clone(),
            false => (&self.damaged.description).into(),
        }
    }

    fn request<'p>(&'p self, description: &'p Recognised) -> Request<'p> {
        let Patient { damaged: Damaged { salvage, snapshots, .. }, redb, .. } = self;
        Request {
            is_survivor: false,
            dry_run: false,
            is_sole_voter: false,
            bases: None,
            is_completed: false,
            coverage: Default::default(),
            salvage: salvage.as_ref(),
            description,
            snapshots: snapshots.as_ref(),
            redb,
        }
    }

    pub fn repair(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        target: Target,
        dry_run: bool,
        observer: &mut dyn Observer,
    ) -> Result<Repaired, Error> {
        let repaired = Request { dry_run, ..self.request(&self.description()) }
            .run(fs, clock, target, observer)?;
        Ok(Repaired { advice: repaired.advice.map(Advice::released), ..repaired })
    }

    pub fn without_log(&self, fs: &dyn Fs) -> Advice {
        self.request(&self.description()).without_log(fs).released()
    }

    pub fn should_be_replaced(&self, repair: &Repair) -> bool {
        self.request(&self.description()).should_be_replaced(repair)
    }

    pub fn is_last_resort(&self, repair: &Repair) -> bool {
        self.request(&self.description()).is_last_resort(repair)
    }
}

pub fn findings(salvage: &dyn Salvage, repair: &Repair) -> Findings {
    let mut findings = findings_in_log(salvage, repair, &[]);
    findings.update(|finding| *finding = crate::model::Fault::from(&*finding).into());
    findings.extend(repair.beside.iter().cloned());
    findings
}

impl Repair {
    #[doc(hidden)]
    pub fn remedy(&self) -> Option<Remedy> {
        // Nothing is read: the file system only travels with the need.
        let (need, general) = self.problem(&OsFs)?;
        let is = |format: Format| self.format == format.as_str();
        Some(match need {
            Need::StateIsAhead(_) if is(Format::EtcdWal) => {
                Remedy::NewMember { is_only_member: self.voters == Some(1) }
            }
            Need::Entries if is(Format::RaftEngine) => Remedy::NewReplica,
            Need::Entries if is(Format::EtcdWal) && general != Remedy::RestoreOrContinue => {
                Remedy::AddMemberAgain
            }
            _ => general,
        })
    }
}

impl Repair {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `problem`")]
    pub fn plight<'f>(&self, fs: &'f dyn Fs) -> Option<(Need<'f>, Remedy)> {
        self.problem(fs)
    }
}
