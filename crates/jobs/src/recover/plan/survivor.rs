//! Finds out how much each node keeps if the cluster is recovered from it. Logs are salvaged in memory.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::event::Observer;
use raftlog_model::{LogIndex, Term};
use raftlog_store::servers::all;
use raftlog_store::snapshots::is_hashicorp_format;
use raftlog_store::target::Target;
use raftlog_store::{Level, Owner, Recognised, StoreError, unused_name};
use raftlog_vfs::overlay::Overlay;
use raftlog_vfs::{Clock, Fs};

use crate::assess::{self, Trial};
use crate::node::application::is_embedded;
use crate::node::{StateEnd, Terms};
use crate::recover::plan::extent::Extent;
use crate::recover::plan::{Member, Planner};
use crate::repair;
use crate::rewind::input::{Input, Opening};
use crate::rewind::{self, Purpose, Refusal};
use crate::verify::Report;

/// Logs are salvaged in memory. A larger log is used only as far as it can be read without a salvage.
const IN_MEMORY_BYTES_MAX: u64 = 1 << 30;
const IN_MEMORY: &str = "/raftlog-survivor";

/// A node from which the cluster can be recovered.
pub(super) struct Survivor<'m> {
    pub member: &'m Member,
    /// What it keeps.
    pub extent: Extent,
    pub way: Way,
}

/// A store from which only the server's own tools make a cluster.
#[derive(Clone)]
pub struct IntactStore {
    pub node: PathBuf,
    pub(super) path: PathBuf,
    pub(super) end: StateEnd,
    /// How those tools make the cluster, in sentences.
    pub steps: Vec<String>,
}

impl IntactStore {
    /// The last entry that it has applied.
    pub fn last(&self) -> LogIndex {
        self.end.index
    }
}

/// How the kept node is prepared for the recovery.
pub(super) enum Way {
    /// Its log stays as it is, and so do the members.
    Unchanged,
    /// It gets a salvaged log, and the members stay.
    NewLog,
    /// It is rebuilt from these files as the sole voter.
    Rebuild {
        sources: Arc<dyn Fs>,
        /// The store of another node, as a further base.
        store: Option<PathBuf>,
        server: Owner,
        /// Its id, or else the ids that it may have.
        id: Result<String, Vec<String>>,
        /// The term with which its new log ends. If no file records the true one, this is an upper bound.
        last_term: Term,
    },
}

/// Salvages the log at `path` into `target`, with all later entries of the bases.
pub(super) fn salvage(
    request: &assess::Request,
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    target: Target,
    observer: &mut dyn Observer,
) -> Result<Trial, assess::Error> {
    let opened = request.open_damaged(fs, clock, path, observer);
    let (damaged, bases) = opened.map_err(|error| assess::Error::Open(Box::new(error)))?;
    let mut repair = repair::Request::of(&damaged, &request.check.open.redb);
    repair.bases = Some(&bases);
    repair.is_survivor = true;
    Ok(Trial::run(&repair, &damaged, fs, clock, target, observer)?.0)
}

fn server_with_rebuild(members: &[Member]) -> Option<Owner> {
    let mut servers = members.iter().filter_map(|member| member.description()?.server());
    servers.find(|server| server.operation.undo.is_some())
}

/// Whether raftlog knows how to recover a cluster from any of these nodes.
pub(super) fn can_salvage_all(members: &[Member]) -> bool {
    let is_small = |member: &Member| member.description().is_none_or(fits_in_memory);
    (server_with_rebuild(members).is_some() || members.iter().any(Member::is_embedded))
        && members.iter().all(is_small)
}

fn fits_in_memory(log: &Recognised) -> bool {
    log.files.iter().map(|file| file.size_bytes).fold(0, u64::saturating_add) <= IN_MEMORY_BYTES_MAX
}

impl Member {
    pub(super) fn description(&self) -> Option<&Recognised> {
        let of_trial = self.assessment.trial.as_ref().map(|trial| &trial.description);
        // Its snapshots or its state file may be the newest of the cluster, even without a log.
        let without_log = self.remains.as_ref().filter(|found| {
            found.server().is_some_and(|server| server.store(found.format).is_some())
        });
        self.assessment.report.description().or(of_trial).or(without_log)
    }

    fn is_embedded(&self) -> bool {
        self.description().is_some_and(is_embedded)
    }
}

impl Planner<'_> {
    /// A file system that shows the `members` with their salvaged logs. A node can supply its snapshot to another node only if
    /// its own log opens, so all are salvaged before any is rebuilt.
    pub(super) fn with_salvaged_logs(
        &self,
        members: &[Member],
        observer: &mut dyn Observer,
    ) -> Arc<dyn Fs> {
        let can_rebuild = server_with_rebuild(members).is_some();
        let written: Arc<dyn Fs> = Arc::new(Overlay::new(Arc::clone(self.fs)));
        let shown = Overlay::new(Arc::clone(&written));
        for member in members.iter().filter(|member| can_rebuild || member.is_embedded()) {
            self.show_salvaged_log(member, &written, &shown, observer);
        }
        Arc::new(shown)
    }

    /// Every way in which the cluster can be recovered from one of the `members`. An application's node is
    /// kept unchanged or with its salvaged log. A server's node is rebuilt.
    pub(super) fn survivors<'m>(
        &self,
        members: &'m [Member],
        salvaged: &Arc<dyn Fs>,
        newest_store: Option<&IntactStore>,
        observer: &mut dyn Observer,
    ) -> Result<Vec<Survivor<'m>>, StoreError> {
        let server = server_with_rebuild(members);
        let mut survivors = Vec::new();
        for member in members {
            if member.is_embedded() {
                let report = member.request.check.run(salvaged, self.clock, &member.path, observer);
                let unchanged = (&member.assessment.report, self.fs, Way::Unchanged);
                for (report, fs, way) in [unchanged, (&report, salvaged, Way::NewLog)] {
                    if let Some(extent) = self.extent_of_member(member, report, fs, observer)? {
                        survivors.push(Survivor { member, extent, way });
                    }
                }
            }
            if let Some(server) = server {
                survivors.extend(self.rebuilds(
                    member,
                    server,
                    salvaged,
                    newest_store,
                    observer,
                )?);
            }
        }
        Ok(survivors)
    }

    /// The ways to rebuild `member`: from its salvaged log, from its log as it is, and with the newest store.
    fn rebuilds<'m>(
        &self,
        member: &'m Member,
        server: Owner,
        salvaged: &Arc<dyn Fs>,
        newest_store: Option<&IntactStore>,
        observer: &mut dyn Observer,
    ) -> Result<Vec<Survivor<'m>>, StoreError> {
        let mut sources = vec![salvaged];
        // A salvage may stop at a hole that a state covers.
        if member.description().is_some_and(|found| !repair::may_misread_near_damage(found.format))
        {
            sources.push(self.fs);
        }
        let mut rebuilt = Vec::new();
        for fs in &sources {
            rebuilt.extend(self.rebuilt(member, server, fs, None, observer)?);
        }
        // A node supplies its store to others only with a log that reaches it, so the store is also tried alone.
        let reached = rebuilt.iter().map(|survivor| survivor.extent.last()).max();
        if let Some(store) = newest_store
            && store.node != member.path
            && member.last_known(Term(0)) > reached.max(Some(store.last()))
        {
            for fs in &sources {
                rebuilt.extend(self.rebuilt(member, server, fs, Some(&store.path), observer)?);
            }
        }
        Ok(rebuilt)
    }

    /// The extent of `member` in `fs`, if its `report` shows a single log without errors.
    fn extent_of_member(
        &self,
        member: &Member,
        report: &Report,
        fs: &Arc<dyn Fs>,
        observer: &mut dyn Observer,
    ) -> Result<Option<Extent>, StoreError> {
        let Some([log]) = report.node.as_ref().map(|node| node.logs.as_slice()) else {
            return Ok(None);
        };
        if report.findings.errors() > 0 {
            return Ok(None);
        }
        let Some(end) = log.recency() else { return Ok(None) };
        let Some(opened) = self.open_log(fs, &member.path, observer)? else { return Ok(None) };
        let states = [log.state.snapshot_id(), log.state.compacted].into_iter().flatten();
        let newest = states.max_by_key(|id| id.index);
        Ok(Some(Extent {
            end,
            state: newest.map(|id| StateEnd::of_snapshot(id.index, id.term)),
            compacted: log.first.and_then(|first| first.index.previous()),
            commit: log.state.hard.commit,
            memberships: log.memberships(),
            terms: Terms::read(opened.store.as_ref(), &log.group)?,
        }))
    }

    /// Salvages the log of `member` into `written`, and puts the result in its place in `shown`. `None` if
    /// nothing usable can be salvaged.
    fn show_salvaged_log(
        &self,
        member: &Member,
        written: &Arc<dyn Fs>,
        shown: &Overlay,
        observer: &mut dyn Observer,
    ) -> Option<()> {
        let found = member.description().filter(|found| fits_in_memory(found))?;
        let result = unused_name(written.as_ref(), IN_MEMORY.as_ref(), "");
        let replace_partial = false;
        let target = Target::check(Arc::clone(written), &result, replace_partial).ok()?;
        match salvage(&member.request, written, self.clock, &member.path, target.clone(), observer)
        {
            Ok(Trial { repaired: Ok(repaired), set_aside, .. }) => {
                if member.is_embedded() && !repaired.replaces_source {
                    return None;
                }
                set_aside.iter().try_for_each(|path| shown.hide(path)).ok()?;
            }
            // Its snapshot or its state file may still be the newest.
            _ if is_hashicorp_format(found.format) => {
                repair::write_empty_log(found.format, Term(1), target).ok()?
            }
            _ => return None,
        }
        shown.substitute(&found.store, &result).ok()
    }

    /// The intact store of a node. It needs no log, and so serves if the log cannot supply the node's id.
    pub(super) fn intact_store(
        &self,
        member: &Member,
        observer: &mut dyn Observer,
    ) -> Option<IntactStore> {
        let check = &self.request.check;
        let opening =
            Opening { options: &check.open, scratch: &check.scratch, database_level: Level::Full };
        for server in all() {
            let Some(steps_for) = server.operation.cluster_from_store else { continue };
            for place in server.operation.keys.into_iter().flat_map(|keys| keys.state_paths) {
                let store = member.path.join(place);
                if let Some(steps) = steps_for(self.fs.as_ref(), &store) {
                    let end = Input::open(self.fs, self.clock, &store, opening, observer)
                        .ok()?
                        .state_end()?;
                    return Some(IntactStore {
                        node: member.path.clone(),
                        path: store,
                        end,
                        steps,
                    });
                }
            }
        }
        None
    }

    /// What a rebuild of `member` from `sources` keeps, according to a dry run. `None` if it is refused or fails.
    fn rebuilt<'m>(
        &self,
        member: &'m Member,
        server: Owner,
        sources: &Arc<dyn Fs>,
        store: Option<&PathBuf>,
        observer: &mut dyn Observer,
    ) -> Result<Option<Survivor<'m>>, StoreError> {
        let mut request = member.request.rewind(Purpose::Recovery, LogIndex(0));
        request.bases.extend(store.cloned());
        request.member = None;
        let mut planned = request.dry_run(sources, self.clock, &member.path, observer);
        let mut possible_ids = None;
        if let Err(rewind::Error::Refused(Refusal::UnknownMember(ids))) = planned {
            // The id does not change what is kept.
            request.member = ids.first().cloned();
            possible_ids = Some(ids);
            planned = request.dry_run(sources, self.clock, &member.path, observer);
        }
        let planned = match planned {
            Ok(planned) => planned,
            Err(rewind::Error::Store(StoreError::Stopped)) => return Err(StoreError::Stopped),
            Err(_) => return Ok(None),
        };
        let id = match possible_ids {
            Some(ids) => self.request.member.clone().filter(|id| ids.contains(id)).ok_or(ids),
            None => planned.member.ok_or_else(Vec::new),
        };
        let way = Way::Rebuild {
            sources: Arc::clone(sources),
            store: store.cloned(),
            server,
            id,
            last_term: planned.last_term,
        };
        let extent = Extent {
            end: (planned.recorded_last_term.unwrap_or_default(), planned.last_index),
            state: planned.newest_state,
            compacted: None,
            commit: planned.commit,
            terms: planned.terms,
            memberships: planned.memberships,
        };
        Ok(Some(Survivor { member, extent, way }))
    }
}
