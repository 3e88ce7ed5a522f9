//! Plans the change that installs a converted log: its place, the files that leave with the old log, and
//! what the operator must observe afterwards.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::IoError;
use raftlog_model::change::Action;
use raftlog_store::embedded::StoreKind;
use raftlog_store::journal::resolved;
use raftlog_store::node_files::is_reserved;
use raftlog_store::open::app_files::{
    AppFiles, app_files_at, has_own_writes, is_same_place, is_source_of, kind_of_store, namesake,
    usual_fastlog,
};
use raftlog_store::open::interrupted_import;
use raftlog_store::redb::described::ConfirmedLayout;
use raftlog_store::redb::described::own_records::state_with_own_records;
use raftlog_store::releases::Releases;
use raftlog_store::target::Target;
use raftlog_store::target::placeholder::{Placeholder, unfinished_import};
use raftlog_store::{
    Format, Input, OpenError, OpenOptions, OpenStore, Recognised, StoreError, unused_name,
    unwatched,
};
use raftlog_vfs::{FileKind, Fs, parent_of};

use super::two_logs::{SplitFile, is_unused_fastlog};
use super::{Conversion, TwoLogs, refused};
use crate::change::{Change, Error, Goal, Installation, Lease, Log, Node};
use crate::gate::{self, Gate};
use crate::migrate::layout_file::confirmed_in;
use crate::migrate::{self, Destined};

/// What to do instead of a conversion on whose result the adapter will not start.
pub const IMPORT_INSTEAD: &str = "let the new build import the redb log with `import_from`";

/// A conversion in place whose files are yet to be written.
#[derive(Debug)]
pub struct Planned {
    /// Where the files will be in the end.
    pub destined: Destined,
    /// Where the log is written first.
    pub log: PathBuf,
    /// Where the file for the other tables is written first.
    pub other_tables: Option<PathBuf>,
    /// A merged state machine that stays in place, because it may be another node's.
    pub left_in_place: Option<PathBuf>,
    /// Whether the adapter will not start on the new log.
    pub is_refused_by_adapter: bool,
    is_dry_run: bool,
    /// Whether every row is copied, so that the new log has the faults that raftlog reads in the old one.
    only_copies: bool,
    /// Whether a placeholder gets the path of the source.
    leaves_placeholder: bool,
    /// Whether the new log gets the path of the source.
    takes_old_path: bool,
    /// Whether the new log replaces a redb file that is not the source.
    replaces_file: bool,
    /// Whether the new log replaces an earlier conversion of the source, which nothing has used.
    replaces_trial: bool,
    /// The files that leave the node together with the old log.
    retired: Vec<PathBuf>,
    /// The layout of the new redb log, if an answer in the request changes how it is read.
    answered_layout: Option<ConfirmedLayout>,
}

impl Planned {
    /// Turns the path at which the log is written first into a directory, which gets both the log and
    /// the `file` for the other tables.
    fn share_scratch_with(&mut self, fs: &dyn Fs, file: &Path) -> Result<(), StoreError> {
        fs.create_dir(&self.log).map_err(|error| IoError::new("create", &self.log, error))?;
        let file = self.log.join(file.file_name().unwrap_or_default());
        self.log = unused_name(fs, &file, ".fastlog");
        self.other_tables = Some(file);
        Ok(())
    }

    /// What the operator must observe after the conversion of the log `own`.
    fn conditions(&self, own: &Recognised, to: Format) -> Vec<String> {
        if self.is_refused_by_adapter {
            return vec![format!(
                "the adapter will not start on this FastLog: revert the conversion, and \
                 {IMPORT_INSTEAD}"
            )];
        }
        if !self.leaves_placeholder {
            return conditions(own, to);
        }
        vec![start_on_fastlog(&own.store, self.destined.state.as_deref(), self.is_dry_run)]
    }
}

/// What to do once a placeholder has replaced `old_log`. `state` is the new file of the state machine.
pub(super) fn start_on_fastlog(old_log: &Path, state: Option<&Path>, is_dry_run: bool) -> String {
    let name = old_log.file_name().unwrap_or_default().to_string_lossy();
    let verb = if is_dry_run { "will be" } else { "is now" };
    let state = match state {
        Some(file) => {
            let name = file.file_name().unwrap_or_default().to_string_lossy();
            format!(", with its state machine in {name}")
        }
        None => String::new(),
    };
    format!(
        "start the FastLog build of your application{state}. {name} {verb} a placeholder that \
         points to the FastLog and must stay; the redb build will report it as corrupted"
    )
}

#[doc(hidden)]
impl Conversion {
    /// A directory that is replaced by a log of another format cannot keep the old files itself.
    pub fn prepare(&self, node: Node, two_logs: Option<&TwoLogs>) -> Node {
        if let Some(TwoLogs { old_log, fastlog }) = two_logs {
            let node = node.with_second_log(Log::new(old_log, Format::Redb));
            return node.with_second_log(Log::new(fastlog, Format::FastLog)).housed_beside_log();
        }
        match node.description() {
            Some(found) if found.format != self.request.to => node.housed_beside_log(),
            _ => node,
        }
    }

    /// Refuses to convert a redb log to another path, if the application has run on a FastLog beside it.
    /// The placeholder would lead to a log without the later writes.
    fn refuse_second_conversion(
        &self,
        gate: &Gate<'_>,
        own: &Recognised,
    ) -> Result<(), StoreError> {
        if own.format != Format::Redb {
            return Ok(());
        }
        let usual = Conversion { target: None, ..self.clone() };
        let Some(logs) = TwoLogs::all(gate.fs, &own.store, gate.open, &usual).pop() else {
            return Ok(());
        };
        let what = format!(
            "the application has run on {}, which has later writes",
            logs.fastlog.display()
        );
        let next_step = if self.target.is_some() {
            "omit the target, so that this FastLog is kept"
        } else {
            "it is one of several, so give the redb file and the node's own FastLog as source and target"
        };
        Err(refused(&logs.old_log, &what, next_step))
    }

    /// Chooses the paths for the conversion of `source`, and makes every check that needs no copy.
    ///
    /// # Errors
    /// If the server cannot read the format, or a path is unknown or taken.
    pub fn plan(
        &self,
        gate: &Gate<'_>,
        lease: &mut Lease<'_>,
        source: &OpenStore,
    ) -> Result<Planned, gate::Error> {
        let fs = gate.fs.as_ref();
        let own = &source.description;
        let to = self.request.to;
        gate::refuse_format(own.server(), to)?;
        interrupted_import::refuse_change(fs, Input::from(source))?;
        self.refuse_second_conversion(gate, own)?;

        // Choose the place of the new log. It must be free, unless it is the path of the source, or has
        // a redb file that a rollback can replace without a loss.
        let installation = Installation { at: self.target.clone(), ..Installation::default() };
        let place = installation.place(lease.node(), own, to)?;
        let app_files = Input::from(source).app_files(fs);
        let rolled_back = if to == Format::Redb { app_files } else { None };
        // The application may have gone on using the old redb file for its state machine.
        let merges_place =
            self.other_tables_from.as_ref().is_some_and(|file| is_same_place(fs, file, &place));
        let mut replaces_file = merges_place;
        let mut answered_layout = None;
        if let Some(files) = &rolled_back {
            files.refuse_other_node(fs, &place)?;
            let layout = confirmed_in(source.store.as_ref(), gate.open);
            let answered = layout.clone().and_then(|it| it.with_answers(&self.request.redb_keys));
            if answered != layout {
                answered_layout = answered;
            }
            let open = &ConfirmedLayout::added_to(layout.as_ref(), gate.open);
            let gate = &Gate { open, ..*gate };
            replaces_file |= is_old_log(gate, files, source, &place);
            if replaces_file {
                refuse_loss_of_old_log(gate, files, source, &place, merges_place)?;
            }
        }
        let takes_old_path = is_same_place(fs, &place, &own.store);
        let leaves_redb = own.format == Format::Redb && to == Format::FastLog;
        let replaces_trial =
            leaves_redb && self.target.is_none() && is_trial_of(gate.fs, own, &place);
        if !takes_old_path && !replaces_file && !replaces_trial {
            require_free(gate.fs, own, to, &place)?;
        }

        let mut planned = Planned {
            destined: Destined { log: place, state: self.other_tables_to.clone() },
            log: lease.scratch(gate.dry_run)?,
            other_tables: self.other_tables_to.clone(),
            left_in_place: None,
            is_refused_by_adapter: leaves_redb
                && !self.request.own_records
                && migrate::is_refused_by_adapter(source.store.as_ref()),
            is_dry_run: gate.dry_run,
            only_copies: state_with_own_records(source.store.as_ref()).is_some(),
            leaves_placeholder: leaves_redb && !takes_old_path && fs.list(&own.store).is_err(),
            takes_old_path,
            replaces_file,
            replaces_trial,
            retired: Vec::new(),
            answered_layout,
        };
        if let Some(file) = &self.other_tables_to {
            if self.replaces_split_file(gate.fs, own) {
                planned.other_tables = Some(unused_name(fs, &planned.log, ".redb"));
            } else {
                migrate::refuse_leftover_state(fs, file)?;
                Target::check(Arc::clone(gate.fs), file, true)?;
            }
            if !gate.dry_run {
                planned.share_scratch_with(fs, file)?;
            }
        }
        // A rollback has merged these files into the new log, so they leave the node.
        if !merges_place && let Some(file) = self.other_tables_from.clone() {
            if is_own_state(fs, lease.node(), rolled_back.as_ref(), &file) {
                planned.retired.push(file);
            } else {
                planned.left_in_place = Some(file);
            }
        }
        // The result has the other tables of this store, or the operator has accepted their loss.
        if let Some(base) = rolled_back.and_then(|files| files.base)
            && kind_of_store(fs, &base) == Some(StoreKind::Redb)
            && !planned.retired.iter().any(|file| is_same_place(fs, file, &base))
        {
            planned.retired.push(base);
        }
        Ok(planned)
    }

    /// Whether the file for the other tables belongs to the unused trial that this conversion of `own` replaces.
    pub fn replaces_split_file(&self, fs: &Arc<dyn Fs>, own: &Recognised) -> bool {
        let (Some(file), None) = (&self.other_tables_to, &self.target) else { return false };
        let trial = TwoLogs { old_log: own.store.clone(), fastlog: usual_fastlog(&own.store) };
        if !is_trial_of(fs, own, &trial.fastlog) {
            return false;
        }
        match trial.split_file(fs) {
            SplitFile::Redundant(split) => is_same_place(fs.as_ref(), &split, file),
            SplitFile::Written | SplitFile::Unknown => false,
        }
    }

    /// Lets the gate reuse the `source` that was copied. For the other formats, it may have been opened
    /// in another way than the gate would open it.
    pub fn pass_on(&self, source: OpenStore, lease: &mut Lease<'_>) {
        if matches!(self.request.to, Format::Redb | Format::FastLog) {
            lease.keep_checked(source);
        }
    }

    /// What this conversion of the log `own` may change behind a link without consent. The adapters refuse the
    /// copy of a node that shares its FastLog, and the command names the other paths.
    fn own_outside(&self, own: &Recognised) -> Vec<PathBuf> {
        let fastlog = (own.format == Format::FastLog).then_some(&own.store);
        let new_log = self.target.as_ref().filter(|_| self.request.to != Format::Redb);
        let named = [fastlog, new_log, self.other_tables_to.as_ref()].into_iter().flatten();
        named.cloned().chain(new_log.map(|log| unfinished_import(log))).collect()
    }

    /// The change that installs the files of `planned`, once they are `copied` from the log `own`. Its
    /// losses are those that the operator has allowed for the copy.
    ///
    /// # Errors
    /// If the copy has no place in the node.
    pub fn change(
        &self,
        planned: Planned,
        node: &Node,
        own: &Recognised,
        copied: &migrate::Plan,
    ) -> Result<Change, Error> {
        let to = self.request.to;
        let conditions = planned.conditions(own, to);
        let own_outside = self.own_outside(own);
        let place = planned.destined.log;
        let also = Vec::from_iter(planned.other_tables.zip(planned.destined.state));
        let mut change = if self.request.dry_run || planned.replaces_file {
            let files = [(planned.log, place.clone())].into_iter().chain(also);
            let mut change = Change::of(files.map(|(new, at)| Action::Install { new, at }));
            if !planned.takes_old_path {
                change.actions.push(Action::SetAside(own.store.clone()));
            }
            change.actions.extend(planned.retired.into_iter().map(Action::SetAside));
            change.new_log = Some(Log::new(place, to));
            change
        } else {
            let installation = Installation {
                at: Some(place),
                also,
                set_aside: planned.retired,
                replaces_trial: planned.replaces_trial,
                ..Installation::of(planned.log)
            };
            installation.change(node, &self.open_options())?
        };
        change.conditions = conditions;
        change.own_outside = Some(own_outside);
        change.redb_layout = planned.answered_layout;
        change.is_unconfirmed = copied.is_unconfirmed;
        change.groups_that_lose_position = copied.groups_that_lose_position();
        change.losses = copied.losses_of_node();
        if own.format == to || planned.only_copies || !self.request.accept.is_empty() {
            change.goal = Goal::NoNewError;
        }
        Ok(Change::conversion(change))
    }
}

/// Whether `path` is a conversion of the log `own` that no application has opened.
fn is_trial_of(fs: &Arc<dyn Fs>, own: &Recognised, path: &Path) -> bool {
    let old_log = app_files_at(fs, path, parent_of(path)).and_then(|files| files.old_log);
    old_log.is_some_and(|old_log| is_same_place(fs.as_ref(), &old_log, &own.store))
        && is_unused_fastlog(fs, path)
}

/// Whether `path` still has the redb log from which `fastlog` was converted.
fn is_old_log(gate: &Gate<'_>, files: &AppFiles, fastlog: &OpenStore, path: &Path) -> bool {
    let fs = gate.fs.as_ref();
    let is_file = fs.metadata(path).is_ok_and(|found| found.kind == FileKind::File);
    if !is_file || Placeholder::at(fs, path).is_some() {
        return false;
    }
    if files.old_log.is_none() && is_same_place(fs, parent_of(path), parent_of(&files.fastlog)) {
        // An earlier release has recorded only where that log ended.
        return open_redb(gate, path)
            .is_ok_and(|old| is_source_of(old.store.as_ref(), fastlog.store.as_ref()));
    }
    let mut known = files.old_log.clone().into_iter().chain(namesake(&files.fastlog));
    known.any(|old_log| is_same_place(fs, &old_log, path))
}

fn open_redb(gate: &Gate<'_>, path: &Path) -> Result<OpenStore, OpenError> {
    let options = OpenOptions { alone: true, format: Some(Format::Redb), ..gate.open.clone() };
    OpenStore::open(gate.fs, gate.clock, path, &options, &mut unwatched)
}

/// Refuses to replace the redb file at `path` if it may have data that the rollback of `fastlog` lacks.
fn refuse_loss_of_old_log(
    gate: &Gate<'_>,
    files: &AppFiles,
    fastlog: &OpenStore,
    path: &Path,
    is_merged: bool,
) -> Result<(), StoreError> {
    let keeps_tables = is_merged || files.state.as_ref().is_some_and(|state| state.is_split);
    let obstacle = match open_redb(gate, path) {
        Err(error) if error.is_locked() => return Err(error.into()),
        // Such a file need not have a log, and the merge checks its pages.
        Err(_) if is_merged => return Ok(()),
        Err(_) => "cannot be read",
        Ok(old) if has_own_writes(old.store.as_ref(), fastlog.store.as_ref()) => {
            "may have later writes than the FastLog"
        }
        Ok(old) if !old.store.other_contents().is_empty() && !keeps_tables => {
            "has other tables, which --other-tables-from would keep"
        }
        Ok(_) => return Ok(()),
    };
    let what = format!("the rollback would replace this file, but it {obstacle}");
    let next_step = "if nothing in the file is needed, move it out of the directory, and specify its \
        old path as the target";
    Err(refused(path, &what, next_step))
}

/// Whether the merged `file` belongs to this node. In a trial on a copy, it may belong to the original.
fn is_own_state(fs: &dyn Fs, node: &Node, files: Option<&AppFiles>, file: &Path) -> bool {
    let Some(files) = files else { return node.has_file(file) };
    if files.record.is_some()
        && let Some(state) = &files.state
        && let Some(path) = state.existing(fs)
    {
        // Nothing in a file on another disk shows that no other copy of the node uses it.
        let is_with_placeholder = files
            .placeholder
            .iter()
            .any(|found| resolved(fs, file).starts_with(resolved(fs, parent_of(&found.path))));
        return !state.is_of_original
            && is_same_place(fs, path, file)
            && (is_with_placeholder || node.has_file(file));
    }
    // Without a recorded state machine, the file must be in the node, with no sign of another owner.
    let has_other_owner =
        files.placeholder.is_none() && !Placeholder::all_in(fs, parent_of(file)).is_empty();
    files.original.is_none() && !files.is_beside_original && !has_other_owner && node.has_file(file)
}

/// Refuses a `place` for the new log that holds anything but the placeholder of the old log.
fn require_free(
    shared: &Arc<dyn Fs>,
    own: &Recognised,
    to: Format,
    place: &Path,
) -> Result<(), StoreError> {
    let fs = shared.as_ref();
    let is_empty_dir =
        fs.list(place).is_ok_and(|names| names.iter().all(|name| is_reserved(fs, name)));
    // Unlike a plain target, a change in place follows a link to the placeholder.
    let is_own_placeholder = to == Format::Redb
        && Placeholder::at(fs, place).is_some_and(|found| found.leads_to(fs, &own.store));
    if is_empty_dir || is_own_placeholder || fs.metadata(place).is_err() {
        return Ok(());
    }
    let check = if to == Format::Redb { Target::check_for_redb } else { Target::check };
    check(Arc::clone(shared), place, true)?.refuse_placeholder_of_other(&own.store)
}

/// What the server needs before it starts on a log in the format `to`.
pub fn conditions(own: &Recognised, to: Format) -> Vec<String> {
    if own.format == to {
        return Vec::new();
    }
    let server = own.ownership.as_ref().map(|ownership| ownership.server);
    let Some((server, store)) = server.and_then(|server| Some((server, server.store(to)?))) else {
        if own.format == Format::FastLog && to == Format::Redb {
            return vec![
                "start the redb build of your application, not the FastLog build".to_owned(),
            ];
        }
        let engine = if to == Format::FastLog { "FastLog" } else { to.as_str() };
        return vec![format!(
            "start the {engine} build of your application: the old one may create an empty log"
        )];
    };
    let name = server.name;
    let release = (store.releases != Releases::All).then(|| {
        let releases = server.in_words(store.releases);
        format!("check the release: only {releases} opens {to}")
    });
    let configure = store.needed_configuration().map(|needs| {
        format!("before {name} starts on the new log, its configuration needs {needs}")
    });
    release.into_iter().chain(configure).collect()
}
