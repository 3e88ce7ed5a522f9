//! Reads the stores of a locked source for its manifest: the verdict, the groups and the node's id.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use raftlog_model::event::{Observer, Unobserved};
use raftlog_model::{GroupId, IndexRange, Severity, Term};
use raftlog_store::redb::has_known_terms;
use raftlog_store::{Level, Store, StoreError};
use raftlog_vfs::Fs;

use crate::backup::manifest::{GroupNote, Verdict};
use crate::backup::source::LockedSource;
use crate::backup::{Error, Examiner};
use crate::node::{Identity, NodeState};
use crate::{imported_store, state_store};

impl LockedSource {
    /// Verifies all stores and combines their verdicts. File paths in the result are relative to
    /// the packed directory.
    pub fn verdict(
        &mut self,
        shared: &Arc<dyn Fs>,
        examiner: &mut Examiner<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Verdict, Error> {
        let fs = shared.as_ref();
        let mut verdicts = self.verify_logs(examiner, observer)?;
        let is_damaged = verdicts.iter().any(Verdict::is_damaged);
        verdicts.extend(self.judge_missing_state(fs, is_damaged));
        if !self.deleted.is_sound() {
            verdicts.push(Verdict::of(Level::Full, &self.deleted));
        }
        if !self.is_alone {
            verdicts.extend(self.verify_state_machines(shared, observer)?);
        }
        let mut verdict = verdicts.into_iter().reduce(Verdict::combine).unwrap_or_default();
        let resolved = fs.canonicalize(&self.root).ok();
        for place in verdict.findings.iter_mut().filter_map(|line| line.place.as_mut()) {
            place.file = self.relative_path(resolved.as_deref(), Path::new(&place.file));
        }
        Ok(verdict)
    }

    /// One verdict for each store. A store that failed to open already has its verdict.
    fn verify_logs(
        &mut self,
        examiner: &mut Examiner<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Vec<Verdict>, Error> {
        let mut verdicts = Vec::new();
        for store in std::mem::take(&mut self.stores) {
            match store {
                Ok(opened) => {
                    let ControlFlow::Continue((opened, verdict)) = examiner(opened, observer)
                    else {
                        return Err(Error::Cancelled);
                    };
                    self.stores.push(Ok(opened));
                    verdicts.push(verdict);
                }
                Err(verdict) => {
                    self.stores.push(Err(verdict.clone()));
                    verdicts.push(verdict);
                }
            }
        }
        Ok(verdicts)
    }

    /// The verdicts on the Raft state that the archive lacks. `is_damaged` is whether the packed files
    /// have failed their verification.
    fn judge_missing_state(&mut self, fs: &dyn Fs, is_damaged: bool) -> Vec<Verdict> {
        let mut verdicts = Vec::new();
        // Damage may hide the first entries of a log that was never purged.
        if let Some(note) = self.purged_note.take()
            && !is_damaged
        {
            if note.severity == Severity::Warning {
                verdicts.push(Verdict::of(Level::Full, &[note.clone()].into_iter().collect()));
            }
            self.findings.push(note);
        }
        // Old snapshots may be excluded without harm, so excluded state counts as needed only if
        // the node is damaged without it.
        let is_needed = is_damaged;
        let excluded = if is_needed { self.warn_of_excluded(is_needed) } else { None };
        let missing = self.left_out.clone().into_iter().chain(excluded);
        verdicts.extend(missing.map(|finding| Verdict::of_lack(fs, finding)));
        verdicts
    }

    /// Checks the state machine and the imported store beside each log, and records in the scope whether that state was checked.
    /// Returns one verdict for each finding.
    fn verify_state_machines(
        &mut self,
        shared: &Arc<dyn Fs>,
        observer: &mut dyn Observer,
    ) -> Result<Vec<Verdict>, Error> {
        let fs = shared.as_ref();
        let has_one_log = self.logs.is_empty();
        let mut verdicts = Vec::new();
        for opened in self.stores.iter().flatten() {
            let checked =
                match state_store::check(shared, opened.into(), Level::Full, None, observer) {
                    Err(StoreError::Stopped) => return Err(Error::Cancelled),
                    checked => checked?,
                };
            if let Some(scope) = &mut self.scope {
                scope.state_checked = has_one_log
                    && !scope.log_only
                    && state_store::was_checked(fs, opened.into(), checked.as_ref());
            }
            let imported = match imported_store::check(fs, opened.into(), Level::Full, observer) {
                Err(StoreError::Stopped) => return Err(Error::Cancelled),
                imported => imported?.filter(|finding| finding.severity == Severity::Warning),
            };
            for mut finding in checked.into_iter().chain(imported) {
                finding.tell(self.wording);
                // The backup reports only the errors of its verdict, so a warning is added here.
                if finding.severity == Severity::Warning {
                    self.findings.push(finding.clone());
                }
                verdicts.push(Verdict::of(Level::Full, &[finding].into_iter().collect()));
            }
        }
        Ok(verdicts)
    }

    /// Why a store cannot be verified; `None` if all stores can be verified.
    pub fn not_judged(&self) -> Option<&str> {
        self.stores.iter().find_map(|store| store.as_ref().err()?.not_judged.as_deref())
    }

    /// The path of `file` relative to the root. If `file` is the root itself or is outside it,
    /// returns only the file name. `resolved` is the canonical root path.
    fn relative_path(&self, resolved: Option<&Path>, file: &Path) -> String {
        let roots = [Some(self.root.as_path()), resolved];
        let below = roots.into_iter().flatten().find_map(|root| file.strip_prefix(root).ok());
        let below = below.filter(|below| !below.as_os_str().is_empty());
        let name = || file.file_name().map(Path::new).unwrap_or(file);
        below.unwrap_or_else(name).to_string_lossy().into_owned()
    }

    /// A summary of each group. Damaged groups are left out, and the verdict says why.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub fn groups(&self) -> Result<Vec<GroupNote>, Error> {
        let Some(Ok(opened)) = self.stores.first() else { return Ok(Vec::new()) };
        let store = opened.store.as_ref();
        let has_terms = has_known_terms(store);
        let mut notes = Vec::new();
        for group in unless_damaged(store.groups())?.unwrap_or_default() {
            let Some(state) = unless_damaged(store.state(&group))? else { continue };
            let term = match state.bounds {
                Some(bounds) if has_terms => last_term(store, &group, bounds)?,
                _ => None,
            };
            notes.push(GroupNote::new(&group, &state, term));
        }
        Ok(notes)
    }

    /// Which member the node is, if its log or the name of its directory shows that.
    pub fn identity(&self) -> Option<Identity> {
        let opened = self.stores.first()?.as_ref().ok()?;
        let node =
            NodeState::read(opened.into(), Level::Quick, None, None, &mut Unobserved).ok()?;
        node.identity
    }
}

/// The term of the last entry within `bounds`, if it can be read.
fn last_term(
    store: &dyn Store,
    group: &GroupId,
    bounds: IndexRange,
) -> Result<Option<Term>, Error> {
    let last = IndexRange::single(bounds.last());
    let Some(mut heads) = unless_damaged(store.heads(group, last))? else { return Ok(None) };
    let head = heads.next().transpose();
    Ok(unless_damaged(head)?.flatten().map(|located| located.head.term))
}

/// Returns `None` if the store is damaged, or has something that raftlog cannot read.
fn unless_damaged<T>(read: Result<T, StoreError>) -> Result<Option<T>, Error> {
    match read {
        Ok(read) => Ok(Some(read)),
        Err(StoreError::Fault(_) | StoreError::Unsupported { .. }) => Ok(None),
        Err(error) => Err(error.into()),
    }
}
