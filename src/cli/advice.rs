//! Converts library errors into the [`Failure`]s that commands print, adding hints: commands and
//! sentences that tell the operator what to do. Each error type has a function, such as
//! [`for_store`] for [`StoreError`], with an exhaustive match, so a new variant cannot be added
//! without advice.

use std::error::Error as _;
use std::ffi::OsStr;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use crate::backup::Foreign;
use crate::cli::failure::{Context, Failure, Kind};
use crate::cli::flags::time_form_word;
use crate::cli::quote::{new_path, quoted, quoted_path};
use crate::cli::session::Session;
use crate::migrate::ACCEPTABLE;
use crate::model::{Code, Fault, Findings, GroupId, IoError, Severity, Suffrage};
use crate::report::{explain, words};
use crate::store::detect::Packing;
use crate::store::detect::{NAMES_LOST, NO_SUCH_PATH, RENAMED, detect};
use crate::store::etcd_wal::store_without_log;
use crate::store::open::can_salvage;
use crate::store::salvage::DatabaseAheadOfLog;
use crate::store::{
    Choice, Detected, Format, NO_LOG_LEFT, OpenOptions, Product, StoreError, with_suffix,
};
use crate::vfs::os::OsFs;
use crate::vfs::{Fs, Holder, parent_of};
use crate::{backup, bench, compare, inspect, migrate, repair, simulate, verify};

pub fn for_io(error: &IoError, context: &Context) -> Box<Failure> {
    /// The Linux errno for a failed disk read or write.
    const EIO: i32 = 5;
    let path = error.path.as_path();
    // An unfinished target (suffix `.partial`) has already been removed by now, so hints name its
    // parent directory.
    let is_partial =
        |ancestor: &&Path| ancestor.extension().is_some_and(|ending| ending == "partial");
    let unfinished = path.ancestors().find(is_partial);
    let parent = quoted_path(parent_of(unfinished.unwrap_or(path)));
    // A file that could not be created does not exist, so hints name its directory.
    let existing = quoted_path(if error.action == "create" { parent_of(path) } else { path });
    let failed = |kind| {
        let causes = std::iter::successors(error.source.source(), |&cause| cause.source());
        let failure = Failure::new(kind, error.to_string()).cause(&error.source);
        causes.fold(failure, |failure, cause| failure.cause(cause))
    };
    match error.source.kind() {
        ErrorKind::NotFound => failed(Kind::NotFound).hint(format!("ls -la {parent}")),
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
            failed(Kind::NoSpace).hint(format!("df -h {parent}"))
        }
        ErrorKind::OutOfMemory => failed(Kind::Io)
            .hint("raftlog needs about three times the size of the largest entry; see the limits:")
            .hint("ulimit -v; free -h"),
        ErrorKind::FileTooLarge => {
            failed(Kind::Io).hint("`ulimit -f` or the file system limits the file size")
        }
        ErrorKind::ReadOnlyFilesystem => failed(Kind::Io).hint(format!("findmnt -T {existing}")),
        ErrorKind::PermissionDenied => failed(Kind::Io)
            .hint(format!("ls -ld {existing}"))
            .hint("run raftlog as the owner of the file or directory, or:")
            .hint(format!("sudo {}", context.command_line())),
        _ if error.source.raw_os_error() == Some(EIO) => {
            failed(Kind::Io).hint("dmesg | tail").hint("look there for a failing disk")
        }
        _ => failed(Kind::Io).hint(format!("ls -ld {existing}")),
    }
}

/// The `repair` command for a store with `findings`. `None` if `repair` would recover no more than
/// a plain read.
pub fn salvage_command(
    context: &Context,
    format: Option<&str>,
    findings: &Findings,
) -> Option<String> {
    let format = Format::ALL.into_iter().find(|one| Some(one.as_str()) == format)?;
    let is_repairable = |fault: &Fault| match fault.code {
        // These codes mean that the last write is incomplete (R114), that the log does not match
        // the state machine (R118), or that the server's own library refuses the log (R121). In
        // each case, the finding's message mentions `repair` if a repair would help.
        Code::R114 | Code::R118 | Code::R121 => fault.kind.to_string().contains("`raftlog repair`"),
        // The newest commit of a database is damaged, so an older commit was read. The newest one
        // may still have readable entries.
        Code::R123 => format.repair_may_help_with(fault.code),
        code => fault.severity == Severity::Error && format.repair_may_help_with(code),
    };
    if !can_salvage(format) || !findings.kept().any(is_repairable) {
        return None;
    }
    let out = new_path(&context.path, ".repaired");
    let (path, flags) = (quoted_path(&context.path), context.redb_flags());
    Some(format!("raftlog repair {path} --out {out}{flags}"))
}

/// The failure for damage after which the command cannot continue.
fn for_fault(fault: Fault, context: &Context) -> Box<Failure> {
    let file = fault.place.as_ref().map_or(context.path.as_path(), |place| &place.file);
    let mut failure = Failure::new(Kind::Damaged, format!("{}: {}", file.display(), fault.kind));
    failure.place.clone_from(&fault.place);
    failure.facts.extend(fault.kind.expected().map(|expected| ("expected", expected)));
    failure.facts.extend(fault.kind.found().map(|found| ("found", found)));
    failure.facts.push(("meaning", explain::risk(fault.code).to_owned()));
    let message = fault.kind.to_string();
    let hint = if message.contains("`raftlog backup`") {
        // The other files in the data directory may hold the only copy of the data. The fault's
        // message therefore warns against deleting anything, and the hint is the command for a
        // backup.
        match context.path.is_dir() {
            true => format!("{} NEW.tar.gz", context.on_path("backup")),
            false => "raftlog backup DATA_DIR NEW.tar.gz".to_owned(),
        }
    } else if message.contains("the log is compressed") {
        "unpack it, and try again".to_owned()
    } else if message.contains("still has it open") {
        "copy the log before that process ends".to_owned()
    } else {
        NO_LOG_LEFT.to_owned()
    };
    let code = fault.code.as_str();
    failure.fault = Some(fault);
    failure.hint(hint).docs(code)
}

/// Tells the operator to stop the server. If the server still has deleted files under `path` open,
/// stopping it would lose them, so the hint explains how to save them instead.
fn hint_to_stop_server(path: &Path) -> String {
    match OsFs.deleted_file(path).and_then(|(holder, _)| holder.pid) {
        Some(pid) => format!(
            "process {pid} still has deleted files of this directory open. If somebody deleted \
             them by mistake, do not end the process: pause it with kill -STOP {pid}, and copy \
             each file that ls -l /proc/{pid}/fd marks as deleted"
        ),
        None => "or stop the server first".to_owned(),
    }
}

/// What an operator can do with the log at `path` while the process `holder` uses it.
fn hints_while_in_use(path: &Path, holder: &Holder) -> Vec<String> {
    let found = match recognise(path) {
        Ok(Detected::Store(found)) => Some(found),
        _ => None,
    };
    let product_of_process = match holder.name.as_deref() {
        Some("dkron") => Some(Product::Dkron),
        Some("consul") => Some(Product::Consul),
        Some("nomad") => Some(Product::Nomad),
        Some("vault") => Some(Product::Vault),
        Some("bao") => Some(Product::OpenBao),
        Some("etcd") => Some(Product::Etcd),
        _ => None,
    };
    let product = product_of_process.or_else(|| found.as_ref()?.product());
    let mut hints = Vec::new();
    if let Some(save) = product.and_then(Product::snapshot_command) {
        // `recognise` does not read the commands in a log, so it reports an OpenBao log as Vault's.
        // Here, only the process name can distinguish the two programs.
        let may_be_openbao = product_of_process.is_none() && product == Some(Product::Vault);
        let alternative = if may_be_openbao { " (or `bao`)" } else { "" };
        hints.push(format!(
            "to back up the running server: {save}{alternative}, then raftlog verify backup.snap"
        ));
    } else if let Some(Product::Dkron | Product::Hashicorp) = product {
        hints.push(
            "to back up the running server, use its own snapshot command. Dkron has none, but \
             this command saves its jobs: curl http://localhost:8080/v1/jobs -o jobs.json"
                .to_owned(),
        );
    }
    if found.is_some_and(|found| found.format.can_be_followed()) {
        let path = quoted_path(path);
        hints.push(format!(
            "to read the log while it is in use: raftlog inspect {path} --entries --follow"
        ));
    }
    hints
}

fn recognise(path: &Path) -> Result<Detected, StoreError> {
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    detect(&fs, path, &OpenOptions::default())
}

/// Hints for an etcd member that lost its log. Empty if `path` is not such a member.
fn hints_for_etcd_without_log(path: &Path) -> Vec<String> {
    let Ok(Some(ahead)) = store_without_log(&OsFs, path) else { return Vec::new() };
    if let Some(commands) = restore_commands(path, &ahead) {
        return commands;
    }
    let mut hints = vec![
        "the log of this etcd member is missing. If the other members have a leader, remove this \
         member and add it again with an empty directory"
            .to_owned(),
    ];
    hints.extend(ahead.restore.map(|restore| {
        let database = quoted_path(&ahead.database);
        format!(
            "if the other members have no leader, `{restore} {database} --skip-hash-check` makes a \
             new cluster; use the store of the member that applied the most entries"
        )
    }));
    hints
}

/// The commands that rebuild an etcd member from its key-value store, which is ahead of the log.
/// The rebuilt member starts a new cluster, so this returns `None` unless the old cluster has
/// exactly one voter. It also returns `None` if the key-value store is damaged.
pub fn restore_commands(path: &Path, ahead: &DatabaseAheadOfLog) -> Option<Vec<String>> {
    let mut voters = ahead.members.iter().filter(|one| one.suffrage == Suffrage::Voter);
    let (Some(member), None) = (voters.next(), voters.next()) else { return None };
    let new = new_path(path, ".restored");
    let database = quoted_path(&ahead.database);
    let mut restore = format!("{} {database} --skip-hash-check --data-dir {new}", ahead.restore?);
    if !member.address.is_empty() {
        let peer = quoted(member.address.as_ref());
        restore.push_str(&format!(
            " --initial-cluster default={peer} --initial-advertise-peer-urls {peer}"
        ));
    }
    // The key-value store does not record which member it belongs to. So if the cluster also has
    // learners, the operator must check that this member is the voter.
    let warning = (ahead.members.len() > 1).then(|| {
        "# only if this member is the voter; if it is a learner, remove it from the cluster and \
         add it again"
            .to_owned()
    });
    Some(warning.into_iter().chain([restore, format!("raftlog verify {new}")]).collect())
}

pub fn for_store(error: StoreError, context: &Context) -> Box<Failure> {
    let message = |path: &Path, what: &str| format!("{}: {what}", path.display());
    match error {
        StoreError::Io(error) => for_io(&error, context),
        StoreError::Fault(fault) => for_fault(*fault, context),
        StoreError::Hidden { fault, seen } => {
            let mut failure = for_fault(*fault, context);
            failure.seen = at_most_twenty(seen);
            let rerun = context.rerun_with("--redb-schema NAME");
            failure.hints.insert(0, format!("{rerun}    raftlog formats lists the names"));
            failure
        }
        StoreError::Stopped => Failure::cancelled(context.signal_exit),
        StoreError::Locked { ref path, .. }
            if path.extension().is_some_and(|end| end == "partial") =>
        {
            Failure::new(Kind::Locked, format!("{error}, which is writing the same target"))
                .hint("wait until that run has ended, or name another target")
        }
        StoreError::Locked { ref holder, .. } => Failure::new(Kind::Locked, error.to_string())
            .hint(context.rerun_with("--lock-timeout 30s"))
            .hint(hint_to_stop_server(&context.path))
            .hints(hints_while_in_use(&context.path, holder)),
        StoreError::NotFound { path, reason, seen } => {
            let mut failure = Failure::new(Kind::NotFound, message(&path, &reason));
            // List renamed etcd segments in full, because every one must get its name back.
            failure.seen = if reason == RENAMED { seen } else { at_most_twenty(seen) };
            let without_log = hints_for_etcd_without_log(&context.path);
            if !without_log.is_empty() {
                failure.seen.push(
                    "the log may be on a disk that is not mounted, or in the directory set by \
                     etcd's --wal-dir: look there before you follow a hint"
                        .to_owned(),
                );
                return failure.hints(without_log);
            }
            if reason.ends_with("name the directory instead")
                && let Some(directory) = failure.seen.first().cloned()
            {
                let directory = quoted_path(directory.as_ref());
                return failure.hint(format!("raftlog verify {directory}"));
            }
            // A log whose beginning is lost has no recognisable format. `repair` may still find
            // entries.
            let is_unknown = ["known format: zeros", "known format: bytes of no known format"]
                .iter()
                .any(|words| reason.contains(words));
            let is_repair = context.arguments.iter().any(|argument| argument == "repair");
            if is_unknown && !is_repair {
                let (path, out) = (quoted_path(&path), new_path(&path, ".repaired"));
                let repair = format!("raftlog repair {path} --out {out}");
                return failure.hint(format!("if this is a damaged log: {repair}"));
            }
            let without_from = context.without("--from");
            failure.hint(match reason.as_str() {
                NO_SUCH_PATH => format!("ls -la {}", quoted_path(parent_of(&path))),
                RENAMED => "rename the files with mv, then try again".to_owned(),
                NAMES_LOST => format!(
                    "keep all files, and take their names from a backup or an old listing of the \
                     directory. If you cannot find all names, {NO_LOG_LEFT}"
                ),
                // The command had `--from`, which may name the wrong format.
                _ if without_from != context.command_line() => match recognise(&context.path) {
                    Ok(_) => without_from,
                    Err(_) => NO_LOG_LEFT.to_owned(),
                },
                _ => "raftlog formats".to_owned(),
            })
        }
        StoreError::Unsupported { path, what, way_out } => {
            Failure::new(Kind::Unsupported, message(&path, &what)).hint(way_out)
        }
        StoreError::Ambiguous { path, what, candidates, by } => {
            let mut failure = Failure::new(Kind::Ambiguous, message(&path, &what));
            failure.seen = at_most_twenty(candidates);
            failure.hint(match by {
                Choice::Table => context.rerun_with("--redb-logs-table TABLE"),
                Choice::Files(pattern) => context
                    .rerun_with(&format!("--redb-file-pattern {}", quoted(OsStr::new(&pattern)))),
                Choice::Path => "give the path of the one you want".to_owned(),
            })
        }
        StoreError::Refused { path, what, way_out } => {
            Failure::new(Kind::Refused, message(&path, &what)).hint(way_out)
        }
    }
}

/// Shortens a list to 20 lines, because a longer one would push the error off the screen.
fn at_most_twenty(mut lines: Vec<String>) -> Vec<String> {
    const SHOWN: usize = 20;
    let hidden = lines.len().saturating_sub(SHOWN);
    if hidden > 0 {
        lines.truncate(SHOWN);
        lines.push(format!("and {} more", words::grouped(hidden as u64)));
    }
    lines
}

/// The failure for a target that cannot be written to `path`.
pub fn for_target(error: StoreError, session: &Session, path: &Path) -> Box<Failure> {
    let context = session.context(path);
    let is_unfinished = is_unfinished(&error, path);
    let parent = parent_of(path);
    let mut failure = for_store(error, &context);
    if is_unfinished {
        failure.hints =
            vec![context.rerun_with("--yes"), "or look at it first, then remove it".to_owned()];
    } else if failure.kind == Kind::NotFound {
        let command = if session.fs.metadata(parent).is_ok() { "ls -ld" } else { "mkdir -p" };
        failure.hints = vec![format!("{command} {}", quoted_path(parent))];
    }
    failure
}

/// Whether `error` refused the target because an interrupted run left an unfinished one.
pub fn is_unfinished(error: &StoreError, target: &Path) -> bool {
    matches!(error, StoreError::Refused { path, .. } if *path == with_suffix(target, ".partial"))
}

fn list_groups(groups: impl Iterator<Item = GroupId>) -> Vec<String> {
    at_most_twenty(groups.map(|group| format!("there is {}", words::group(&group))).collect())
}

fn for_missing_group(message: String, present: Vec<GroupId>, context: &Context) -> Box<Failure> {
    let mut failure = Failure::new(Kind::NoSuchGroup, message);
    failure.seen = list_groups(present.into_iter());
    failure.hint(context.on_path("inspect"))
}

pub fn for_inspect(error: inspect::Error, context: &Context) -> Box<Failure> {
    let message = error.to_string();
    match error {
        inspect::Error::Store(error) => for_store(error, context),
        inspect::Error::NoSuchGroup { present, .. } => for_missing_group(message, present, context),
        inspect::Error::NoTimes { .. } => Failure::new(Kind::Unsupported, message).hint(
            "choose entries by index instead of --since and --until: --index ~100 for the last 100",
        ),
        inspect::Error::Cancelled => Failure::cancelled(context.signal_exit),
    }
}

pub fn for_verify(error: verify::Error, context: &Context) -> Box<Failure> {
    let message = error.to_string();
    match error {
        verify::Error::Store(error) => for_store(error, context),
        verify::Error::NoSuchGroup { present, .. } => for_missing_group(message, present, context),
        verify::Error::Cancelled => Failure::cancelled(context.signal_exit),
    }
}

pub fn for_compare(error: compare::Error, context: &Context) -> Box<Failure> {
    let message = error.to_string();
    match error {
        compare::Error::Store(error) => for_store(error, context),
        compare::Error::NoSuchGroup { present, .. } => for_missing_group(message, present, context),
        compare::Error::NoSuchField { .. } => Failure::new(Kind::Usage, message).hint(
            "fields are term, kind, payload, extensions, appended-at, snapshot, state, state:KEY",
        ),
        compare::Error::Cancelled => Failure::cancelled(context.signal_exit),
    }
}

pub fn for_repair(error: repair::Error, context: &Context) -> Box<Failure> {
    let message = error.to_string();
    match error {
        repair::Error::Store(error) => for_store(error, context),
        repair::Error::Nothing { faults, .. } => {
            let mut failure = Failure::new(Kind::Damaged, message);
            failure.findings.extend(faults);
            failure.hint(NO_LOG_LEFT)
        }
        repair::Error::Mismatch { set_aside, .. } => Failure::new(Kind::Mismatch, message)
            .hint(format!("the output is kept in {}", quoted_path(&set_aside))),
        repair::Error::Cancelled => Failure::cancelled(context.signal_exit),
    }
}

/// Converts a `migrate` error. If the error carries an outcome, which holds the plan, that outcome
/// is returned too.
pub fn for_migrate(
    error: migrate::Error,
    context: &Context,
) -> (Box<Failure>, Option<Box<migrate::Outcome>>) {
    let message = error.to_string();
    match error {
        migrate::Error::Store(store) => (for_store(store, context), None),
        migrate::Error::NoSuchGroup { present, .. } => {
            (for_missing_group(message, present, context), None)
        }
        migrate::Error::Findings { outcome } => {
            let failure = Failure::new(Kind::Damaged, message).hint(
                match acceptable_codes(&outcome.findings) {
                    Some(codes) => context.rerun_with(&format!("--accept {codes}")),
                    None => "convert a sound backup of this node, not the log of another node"
                        .to_owned(),
                },
            );
            let from = outcome.migration.plan.from.as_str();
            let salvage = salvage_command(context, Some(from), &outcome.findings);
            (failure.hints(salvage).hint(context.on_path("verify")), Some(outcome))
        }
        migrate::Error::Unfit { outcome, .. } => {
            let mut failure = Failure::new(Kind::Refused, message);
            // A single group may fit even if all of them together do not.
            let groups = &outcome.migration.plan.groups;
            if groups.len() > 1 {
                failure.seen = list_groups(groups.iter().map(|plan| plan.group.clone()));
                failure = failure.hint(context.rerun_with("--group NAME"));
            }
            (failure.hint("raftlog formats").hint(context.on_path("verify")), Some(outcome))
        }
        migrate::Error::Refused { outcome, .. } => {
            let losses = outcome.migration.plan.losses.iter().filter(|loss| !loss.accepted);
            let losses: Vec<&str> = losses.map(|loss| loss.name.as_str()).collect();
            let mut failure = Failure::new(Kind::Loss, message)
                .hint(context.rerun_with(&format!("--allow-loss {}", losses.join(","))));
            if let Some(first) = losses.first() {
                failure = failure.docs(first);
            }
            (failure, Some(outcome))
        }
        migrate::Error::TimeForm { wanted, outcome, .. } => {
            let flag = format!("--time-form {}", time_form_word(wanted));
            let hint = match context.arguments.iter().any(|argument| argument == "compact") {
                false => context.rerun_with(&flag),
                // `compact` does not have this flag, so suggest `migrate`, which writes an equally
                // small file.
                true => {
                    let (path, new) = (quoted_path(&context.path), new_path(&context.path, ".new"));
                    format!("raftlog migrate {path} {new} --to boltdb {flag}")
                }
            };
            (Failure::new(Kind::Refused, message).hint(hint), Some(outcome))
        }
        migrate::Error::SourceChanged { .. } => (source_changed(message), None),
        migrate::Error::Space { path, outcome, .. } => (no_space(message, &path), Some(outcome)),
        migrate::Error::Mismatch { set_aside, .. } => {
            let kept = quoted_path(&set_aside);
            let failure = Failure::new(Kind::Mismatch, message)
                .hint(format!("the target is kept as {kept}; the source is unchanged"))
                .hint("try again on another disk, and report this");
            (failure, None)
        }
        migrate::Error::Cancelled => (Failure::cancelled(context.signal_exit), None),
    }
}

fn source_changed(message: String) -> Box<Failure> {
    Failure::new(Kind::Locked, message).hint("stop the program that writes there, then try again")
}

fn no_space(message: String, target: &Path) -> Box<Failure> {
    let parent = quoted_path(parent_of(target));
    Failure::new(Kind::NoSpace, message).hint(format!("df -h {parent}"))
}

/// The value for `--accept` that lets `migrate` copy a log with these findings. `None` if there are
/// no errors, or if any error cannot be overridden.
fn acceptable_codes(findings: &Findings) -> Option<String> {
    let mut codes: Vec<&str> = Vec::new();
    for fault in findings.kept().filter(|fault| fault.severity == Severity::Error) {
        if !ACCEPTABLE.contains(&fault.code) {
            return None;
        }
        if !codes.contains(&fault.code.as_str()) {
            codes.push(fault.code.as_str());
        }
    }
    (!codes.is_empty()).then(|| codes.join(","))
}

pub fn for_bench(error: bench::Error, context: &Context) -> Box<Failure> {
    let message = error.to_string();
    let free_space = || format!("df -h {}", quoted_path(&context.path));
    match error {
        bench::Error::Io(error) => for_io(&error, context),
        bench::Error::Store(error) => for_store(error, context),
        bench::Error::NoSpace { needed_bytes, free_bytes, .. } => {
            let mut failure = Failure::new(Kind::NoSpace, message);
            failure.facts.push(("expected", format!("{} free", words::size(needed_bytes))));
            failure.facts.push(("found", words::size(free_bytes)));
            failure.hint("measure less, or use another --dir").hint(free_space())
        }
        bench::Error::Job { .. } | bench::Error::Engine { .. } => {
            Failure::new(Kind::Io, message).hint(free_space())
        }
        bench::Error::NoJob { .. } => Failure::new(Kind::Usage, message)
            .hint("raftlog bench --jobs --log 100x128 --rounds 1    shows all names"),
        bench::Error::Cancelled => Failure::cancelled(context.signal_exit),
    }
}

/// Converts an error from `backup`, `restore` or archive verification.
pub fn for_backup(error: backup::Error, context: &Context) -> Box<Failure> {
    let message = error.to_string();
    match error {
        backup::Error::Store(error) => for_store(error, context),
        // A signal ends the wait for a pipe with an error.
        backup::Error::Io(_) if context.signal_exit.is_some() => {
            Failure::cancelled(context.signal_exit)
        }
        backup::Error::Io(error) => for_io(&error, context),
        backup::Error::Name { .. } => Failure::new(Kind::Unsupported, message)
            .hint("rename the file, or move it out of the data directory"),
        backup::Error::Changed { .. } => source_changed(message),
        backup::Error::TooLarge { .. } => Failure::new(Kind::Unsupported, message)
            .hint("back up the store alone, without the rest of the data directory"),
        backup::Error::NoSpace { path, .. } => no_space(message, &path),
        backup::Error::Damaged { path, findings } => {
            let message = format!(
                "{}: the archive is damaged or incomplete; nothing was written",
                path.display()
            );
            let mut failure = Failure::new(Kind::Damaged, message);
            failure.findings = findings;
            let failure = failure.hint("use another copy of the archive");
            if !path.is_file() {
                return failure;
            }
            let [left, new] = [".left", ".repaired"].map(|ending| new_path(&path, ending));
            failure.hint(format!(
                "if there is no other copy, save what is left: mkdir {left}; tar -xf {} -C {left}; \
                 raftlog repair {left}/data --out {new}",
                quoted_path(&path)
            ))
        }
        backup::Error::Unsupported { .. } => Failure::new(Kind::Unsupported, message)
            .hint("use the version of raftlog that wrote it, or a newer one"),
        backup::Error::Foreign { path, foreign } => {
            Failure::new(Kind::Unsupported, message).hints(foreign_hints(&path, &foreign))
        }
        backup::Error::Mismatch { path, findings } => {
            let message = format!("{} differs from what raftlog wrote", path.display());
            let mut failure = Failure::new(Kind::Mismatch, message);
            failure.findings = findings;
            failure.hint("the file was kept; try again on another disk, and report this")
        }
        backup::Error::Cancelled => Failure::cancelled(context.signal_exit),
    }
}

/// What to do with an archive that raftlog did not write.
pub fn foreign_hints(path: &Path, foreign: &Foreign) -> Vec<String> {
    let is_stream = path == Path::new("-");
    // The suggested commands read a file, so standard input must be saved to one first.
    let path = if is_stream { Path::new("FILE") } else { path };
    let quoted = quoted_path(path);
    if let Some(unpacker) = foreign.encryption().map(Packing::unpacker) {
        return ["verify -", "restore - NEW"]
            .map(|then| format!("{unpacker} {quoted} | raftlog {then}"))
            .into();
    }
    match foreign {
        // Only Vault and OpenBao seal snapshots.
        Foreign::Snapshot { sealed: true, .. } => {
            vec![format!(
                "vault operator raft snapshot restore {quoted}    with the cluster's keys"
            )]
        }
        Foreign::Snapshot { .. } => vec![
            "restore it with the program that saved it:".to_owned(),
            format!("consul snapshot restore {quoted}, or"),
            format!("nomad operator snapshot restore {quoted}"),
        ],
        Foreign::Etcd(_) => vec![format!(
            "etcdutl snapshot restore {quoted} --data-dir {}    (etcd 3.4 and older: etcdctl)",
            new_path(Path::new("restored"), "")
        )],
        Foreign::Tree { .. } => {
            let new = new_path(Path::new("unpacked"), "");
            vec![format!("mkdir {new} && tar -xf {quoted} -C {new} && raftlog verify {new}")]
        }
        Foreign::Other { is_compressed: true, .. } => {
            let unpacked = path.file_stem().filter(|_| path.extension().is_some());
            let new = new_path(unpacked.unwrap_or("unpacked".as_ref()).as_ref(), "");
            let packing = match path.extension().and_then(|end| end.to_str()) {
                Some("zst") => Packing::Zstd,
                Some("xz") => Packing::Xz,
                Some("bz2") => Packing::Bzip2,
                _ => Packing::Gzip,
            };
            vec![format!("{} {quoted} > {new} && raftlog verify {new}", packing.unpacker())]
        }
        Foreign::Other { .. } if is_stream => {
            vec!["save it to a file, then: raftlog verify FILE".to_owned()]
        }
        Foreign::Other { .. } => vec![format!("raftlog inspect {quoted}")],
    }
}

pub fn for_simulation(error: simulate::Error) -> Box<Failure> {
    let message = error.to_string();
    match error {
        simulate::Error::NoSuchCase { .. } => Failure::new(Kind::Usage, message)
            .hint("repeat the command with all flags that were printed with the case"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::Server;

    #[test]
    fn restore_commands_are_offered_only_for_a_single_voter() {
        let member = |id: &str, suffrage| {
            let (id, address) = (id.to_owned(), format!("http://{id}:2380"));
            Server { id, address, suffrage }
        };
        let members = vec![member("a", Suffrage::Nonvoter), member("b", Suffrage::Voter)];
        let restore = Some("etcdutl snapshot restore");
        let mut ahead = DatabaseAheadOfLog { database: "snap/db".into(), members, restore };
        let commands = restore_commands(Path::new("node"), &ahead).expect("commands");
        assert!(commands[0].starts_with("# only if this member is the voter"), "{commands:?}");
        assert!(commands[1].contains("--initial-cluster default=http://b:2380 "), "{commands:?}");
        ahead.members.push(member("c", Suffrage::Voter));
        assert_eq!(restore_commands(Path::new("node"), &ahead), None);
    }
}
