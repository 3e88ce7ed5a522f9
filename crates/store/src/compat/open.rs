//! [`Opened`] and [`Damaged`] as views of [`OpenStore`] and [`DamagedStore`], and [`StoreError`] as one
//! of [`OpenError`].

use std::path::Path;
use std::sync::Arc;

use crate::api::{OpenOptions, OpeningWatch, Store, StoreError, unwatched};
use crate::compat::description::Description;
use crate::compat::store_view::StoreView;
use crate::open::{Cause, DamagedStore, OpenError, OpenStore, Opener};
use crate::salvage::Salvage;
use crate::servers::snapshots::Snapshots;
use raftlog_model::Fault;
use raftlog_model::remedy::Remedies;
use raftlog_vfs::{Clock, Fs};

#[doc(hidden)]
pub use crate::open::{can_salvage as salvages, records_initial_members as names_first_members};

pub struct Opened {
    pub store: Box<dyn Store>,
    pub description: Description,
    pub snapshots: Option<Snapshots>,
}

pub struct Damaged {
    pub salvage: Box<dyn Salvage>,
    pub description: Description,
    pub snapshots: Option<Snapshots>,
}

impl From<OpenStore> for Opened {
    fn from(OpenStore { store, description, snapshots }: OpenStore) -> Opened {
        let view = Description::from(&description);
        let store = Box::new(StoreView { store, of_directory: description.findings });
        Opened { store, description: view, snapshots }
    }
}

impl From<Opened> for OpenStore {
    fn from(Opened { store, description, snapshots }: Opened) -> OpenStore {
        OpenStore { description: description.recognised(store.as_ref()), store, snapshots }
    }
}

impl From<DamagedStore> for Damaged {
    fn from(DamagedStore { salvage, description, snapshots }: DamagedStore) -> Damaged {
        Damaged { salvage, description: (&description).into(), snapshots }
    }
}

impl From<OpenError> for StoreError {
    fn from(error: OpenError) -> StoreError {
        match *error.cause {
            Cause::Damage(finding) => Fault::from(&finding).into(),
            Cause::Hidden(finding, seen) => {
                StoreError::Hidden { fault: Box::new((&finding).into()), seen }
            }
            Cause::Other(error, _) => error,
        }
    }
}

pub fn open(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    options: &OpenOptions,
) -> Result<Opened, StoreError> {
    open_watched(fs, clock, path, options, &mut unwatched)
}

pub fn open_watched(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    options: &OpenOptions,
    watch: &mut OpeningWatch<'_>,
) -> Result<Opened, StoreError> {
    Ok(OpenStore::open(fs, clock, path, options, watch)?.into())
}

pub fn open_with_archive(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    options: &OpenOptions,
    watch: &mut OpeningWatch<'_>,
) -> Result<Opened, StoreError> {
    Ok(Opener { fs, clock, options, with_archive: true }.open(path, watch)?.into())
}

pub fn with_newest_commit(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    opened: Opened,
) -> Result<Opened, StoreError> {
    Ok(OpenStore::from(opened).with_newest_commit(fs, clock)?.into())
}

pub fn open_damaged(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    options: &OpenOptions,
    watch: &mut OpeningWatch<'_>,
) -> Result<Damaged, StoreError> {
    open_damaged_noting(fs, clock, path, options, watch, &Remedies::default())
}

pub fn open_damaged_noting(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    options: &OpenOptions,
    watch: &mut OpeningWatch<'_>,
    remedies: &Remedies,
) -> Result<Damaged, StoreError> {
    let damaged = DamagedStore::open(fs, clock, path, options, watch)?;
    for finding in &damaged.description.findings {
        finding.noted_in(remedies);
    }
    Ok(damaged.into())
}

pub(super) mod finding {
    use std::path::{Path, PathBuf};
    use std::sync::Arc;

    use crate::api::{OpenOptions, StoreError};
    use crate::compat::description::Description;
    use crate::open::{Found, OpenError, recognise};
    use raftlog_model::Remedy;
    use raftlog_vfs::Fs;

    #[derive(Clone, Debug, PartialEq, Eq)]
    pub enum Detected {
        Store(Box<Description>),
        Archive { evidence: Vec<String> },
    }

    pub fn detect(
        fs: &Arc<dyn Fs>,
        path: &Path,
        options: &OpenOptions,
    ) -> Result<Detected, StoreError> {
        Ok(match recognise(fs, path, options)? {
            Found::Store(found) => Detected::Store(Box::new((&*found).into())),
            Found::Archive(evidence) => Detected::Archive { evidence },
        })
    }

    /// A [`StoreError`] has no remedy, so the path is examined again.
    pub fn remedy_for(fs: &Arc<dyn Fs>, path: &Path, error: &StoreError) -> Option<Remedy> {
        let again = match (recognise(fs, path, &OpenOptions::default()), error) {
            (Ok(found), StoreError::Fault(fault)) => OpenError::from(StoreError::Fault(
                fault.clone(),
            ))
            .about(fs.as_ref(), path, Some(found)),
            (Err(again), StoreError::Fault(_) | StoreError::NotFound { .. }) => again,
            _ => return None,
        };
        let advice =
            again.advice().filter(|it| it.is_untold() && again.to_string() == error.to_string())?;
        Some(advice.remedy.clone().released())
    }

    pub fn candidates(fs: &Arc<dyn Fs>, path: &Path, options: &OpenOptions) -> Vec<PathBuf> {
        recognise(fs, path, options)
            .err()
            .map(|error| error.candidates().to_vec())
            .unwrap_or_default()
    }
}
