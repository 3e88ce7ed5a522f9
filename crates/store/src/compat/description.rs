//! [`Description`] and [`Layout`] as views of [`Recognised`] and [`Ownership`].

use std::path::{Path, PathBuf};

use crate::api::{Format, Store, StoreFile};
use crate::compat::Product;
use crate::compat::servers::Recognition;
use crate::io::shell::{quoted_path, shell_command};
use crate::servers::{Ownership, Recognised, Site, path_with_data_dir};
use raftlog_model::{Fault, Finding, Remedy, Server};
use raftlog_vfs::Fs;
use raftlog_vfs::os::OsFs;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layout {
    pub product: Product,
    pub node: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Description {
    pub path: PathBuf,
    pub store: PathBuf,
    pub format: Format,
    pub evidence: Vec<String>,
    pub layout: Option<Layout>,
    pub data_dir: Option<PathBuf>,
    pub files: Vec<StoreFile>,
    pub faults: Vec<Fault>,
    pub other_logs: Vec<PathBuf>,
    pub server_place: Option<PathBuf>,
    pub move_back: Option<String>,
}

impl From<&Layout> for Ownership {
    fn from(layout: &Layout) -> Ownership {
        Ownership {
            server: layout.product.into(),
            node: layout.node.clone(),
            address: None,
            evidence: "",
        }
    }
}

impl From<&Recognised> for Description {
    fn from(found: &Recognised) -> Description {
        let Recognised {
            path,
            store,
            format,
            evidence,
            data_dir,
            files,
            other_logs,
            server_place,
            ..
        } = found.clone();
        let layout = |it: &Ownership| {
            Some(Layout { product: Product::of(it.server)?, node: it.node.clone() })
        };
        Description {
            path,
            store,
            format,
            evidence,
            layout: found.ownership.as_ref().and_then(layout),
            data_dir,
            files,
            faults: found.findings.iter().map(Fault::from).collect(),
            other_logs,
            server_place,
            move_back: found.move_back.as_deref().map(shell_command),
        }
    }
}

impl From<&Description> for Recognised {
    fn from(view: &Description) -> Recognised {
        let Description {
            path,
            store,
            format,
            evidence,
            data_dir,
            files,
            other_logs,
            server_place,
            ..
        } = view.clone();
        Recognised {
            in_other_formats: Vec::new(),
            path,
            store,
            format,
            evidence,
            ownership: view.layout.as_ref().map(Ownership::from),
            data_dir,
            files,
            findings: view.faults.iter().cloned().map(Finding::from).collect(),
            other_logs,
            server_place,
            // Jobs ask only whether there is a way back.
            move_back: view.move_back.as_ref().map(|_| Vec::new()),
            stable_file: None,
            later_log: None,
            divergence: None,
            may_be_copy: false,
            is_of_application: false,
            stated_id: None,
            salvaged_state: None,
            app_files: None,
        }
    }
}

impl Layout {
    pub fn used_by(&self, store: &Path, format: Format) -> Option<&'static str> {
        Ownership::from(self).used_by(store, format)
    }

    #[deprecated(note = "it is now called `used_by`")]
    pub fn opened(&self, store: &Path, format: Format) -> Option<&'static str> {
        self.used_by(store, format)
    }
}

impl Description {
    /// What this is a view of, with the remedies that `store` has for its faults.
    pub fn recognised(&self, store: &dyn Store) -> Recognised {
        let with_remedy = |fault: &Fault| {
            let current = |remedy| super::procedure_of(&remedy).unwrap_or(remedy);
            Finding::from(fault.clone()).with_remedy(store.remedy(fault).map(current))
        };
        Recognised { findings: self.faults.iter().map(with_remedy).collect(), ..self.into() }
    }

    pub fn of(store: &Path, format: Format) -> Description {
        (&Recognised::of(store, format)).into()
    }

    pub fn around(fs: &dyn Fs, log: &Path) -> Description {
        (&Recognised::around(fs, log)).into()
    }

    pub fn why_same_node_as(&self, other: &Description) -> Option<&'static str> {
        Recognised::from(self).why_same_node_as(&other.into())
    }

    #[deprecated(note = "it is now called `why_same_node_as`")]
    pub fn is_doubled_by(&self, other: &Description) -> Option<&'static str> {
        self.why_same_node_as(other)
    }

    pub fn is_whole_node(&self) -> bool {
        Recognised::from(self).is_whole_node()
    }

    pub fn lock_files(&self) -> Vec<PathBuf> {
        Recognised::from(self).lock_files()
    }

    pub fn product(&self) -> Option<Product> {
        Recognised::from(self).server().and_then(Product::of)
    }

    pub fn recognition(&self, fs: &dyn Fs) -> Option<Recognition> {
        let (format, store) = (self.format, &path_with_data_dir(fs, self.format, &self.store));
        let root = self.data_dir.as_deref().unwrap_or(store);
        let found =
            Site { fs, root, store, format }.ownership().filter(|_| self.layout.is_some())?;
        Some(Recognition { evidence: found.evidence, node: found.node })
    }

    pub fn is_old_copy(&self) -> bool {
        Recognised::from(self).is_old_copy()
    }

    pub fn unusual_id_fault(&self, members: &[&Server]) -> Option<Fault> {
        Recognised::from(self).unusual_id(members).as_ref().map(Fault::from)
    }

    pub fn conversion_for_server(&self) -> Option<String> {
        let Remedy::Convert { log, aside, new, format } =
            Recognised::from(self).conversion(&OsFs)?
        else {
            return None;
        };
        let [log, aside, new] = [log, aside, new].map(|path| quoted_path(&path));
        Some(format!("mv {log} {aside} && raftlog migrate {aside} {new} --to {format}"))
    }
}
