//! `compact`: rewrites a log in its own format, without the free space in its file. Other commands
//! also use this module to tell the operator how to replace a log with its copy.

use std::io;
use std::path::{Path, PathBuf};

use crate::cli::arguments::{Compact, Migrate};
use crate::cli::failure::{Failure, Kind, Result};
use crate::cli::migrate::copy;
use crate::cli::quote::{new_path, quoted_path};
use crate::cli::session::{Answer, Session};
use crate::migrate::Migration;
use crate::model::Severity;
use crate::report::{Exit, migration, words};
use crate::store::target::remove_tree;
use crate::store::{Description, Format, Opened, Product, with_suffix};
use crate::vfs::{FileKind, Fs, Writers, parent_of};

pub fn run(session: &Session, arguments: &Compact) -> Result<Exit> {
    session.run("compact", |answer| compact(session, arguments, answer))
}

fn compact(session: &Session, arguments: &Compact, answer: &mut Answer<Migration>) -> Result<()> {
    let path = arguments.source.as_path();
    let opened = session.open_source(path, &session.open_options(), &mut answer.sources)?;
    refuse_unfit(&opened)?;
    let size_bytes: u64 = opened.store.files().iter().map(|file| file.size_bytes).sum();
    let migrate = as_migrate(arguments, opened.store.format());
    match &arguments.out {
        Some(out) => copy(session, &migrate, &opened, (path, out), answer)?,
        None => replace_in_place(session, &migrate, &opened, answer)?,
    }
    let copied = answer.result.as_ref().and_then(|result| result.copied.as_ref());
    if let Some(bytes) = copied.map(|copied| copied.bytes) {
        let (before, now) = (words::size(size_bytes), words::size(bytes));
        let is_smaller = bytes < size_bytes;
        let effect = if is_smaller { "" } else { ": nothing is gained" };
        answer.text.push_str(&format!("size  {before} before, {now} now{effect}\n"));
        if let Some(out) = arguments.out.as_ref().filter(|_| is_smaller) {
            answer.next.extend(steps_to_replace(session.fs.as_ref(), &opened, out));
        }
    }
    Ok(())
}

/// The equivalent `migrate` arguments. `compact` is a migration to the same format.
fn as_migrate(arguments: &Compact, format: Format) -> Migrate {
    Migrate {
        source: Some(arguments.source.clone()),
        target: arguments.out.clone(),
        group_of: Vec::new(),
        from: None,
        to: format,
        group: Default::default(),
        consent: arguments.consent.clone(),
        durability: None,
        to_redb_schema: None,
        redb_format: None,
        time_form: None,
        target_args: arguments.target_args,
        reading: Default::default(),
        store: Default::default(),
    }
}

/// Refuses a log that would not get smaller, or that the new file could not replace.
fn refuse_unfit(opened: &Opened) -> Result<()> {
    let format = opened.store.format();
    if let Some(why) = format.why_not_smaller() {
        let mut failure = Failure::new(Kind::Unsupported, format!("{format}: {why}"));
        if opened.description.product() == Some(Product::Etcd) {
            failure = failure.hint("to shrink etcd's database member/snap/db: etcdctl defrag");
        }
        let inspect = format!("raftlog inspect {}", quoted_path(&opened.description.path));
        return Err(failure.hint(inspect));
    }
    let path = &opened.description.store;
    let (old, new) = (quoted_path(path), new_path(path, ".new"));
    let refuse = |why: String| {
        let message = format!("{} {why}", words::path(path));
        Failure::new(Kind::Refused, message).hint(match format {
            Format::BoltDb => format!("bbolt compact -o {new} {old}"),
            _ => "use redb's own compact() in the program that owns the file".to_owned(),
        })
    };
    if let Some((name, _)) = opened.store.other_contents().first() {
        let name = words::escaped_except_backslashes(name);
        return Err(refuse(format!(
            "also holds data that is not part of a Raft log ({name}); a new file would not have it"
        )));
    }
    if !opened.store.is_of_redb_2_in_format_3() {
        return Ok(());
    }
    let why = "was written by redb 2 in format 3, and redb 2 cannot open the file that raftlog \
               would write";
    let migrate = format!("raftlog migrate {old} {new} --to redb --redb-format");
    Err(refuse(why.to_owned())
        .hint(format!("{migrate} 2    for a program on redb 2"))
        .hint(format!("{migrate} 3    for a program on redb 3 or newer")))
}

/// Replaces the log with a compacted copy. The copy is first written under the log's name plus
/// `.old`, and then the two names are swapped atomically. So the old log ends up with the suffix
/// `.old`, and a server always finds a log.
fn replace_in_place(
    session: &Session,
    migrate: &Migrate,
    opened: &Opened,
    answer: &mut Answer<Migration>,
) -> Result<()> {
    let fs = session.fs.as_ref();
    let store = &opened.description.store;
    let store = resolve_link(fs, store).map_err(session.failed("resolve", store))?;
    let old = with_suffix(&store, ".old");
    if fs.symlink_metadata(&old).is_ok() {
        let message = format!("{}: an old file already exists", words::path(&old));
        let failure = Failure::new(Kind::Refused, message).hint("if it is no longer needed:");
        return Err(failure.hint(format!("rm {}", quoted_path(&old))));
    }
    let source = migrate.source.as_deref().unwrap_or(&store);
    let identity = |path: &Path| fs.symlink_metadata(path).ok().map(|found| found.identity);
    let original = identity(&store);
    if let Err(mut failure) = copy(session, migrate, opened, (source, &old), answer) {
        // If the sync after its rename failed, the copy remains under a name that suggests the old
        // log. The identities rule out that another process has swapped the files meanwhile.
        if identity(&old).is_some() && identity(&store) == original {
            let note = format!("; the log is unchanged, and {} is the new copy", words::path(&old));
            failure.message.push_str(&note);
            failure.hints.push(format!("rm {}", quoted_path(&old)));
        }
        return Err(failure);
    }
    if migrate.target_args.dry_run {
        return Ok(());
    }
    if let Err(failure) = exchange(session, &store, &old, source) {
        // The answer already reports a successful copy. Print only the failure.
        *answer = Answer::new(std::mem::take(&mut answer.sources));
        return Err(failure);
    }
    if let Some(done) = &mut answer.result {
        done.plan.target = store.to_string_lossy().into_owned();
        answer.text =
            migration::done_text(done, &answer.findings, session.elapsed_ms(), session.out);
    }
    answer.chown = session.chown_hint(&old, &store);
    let kept = words::path(&old);
    answer
        .text
        .push_str(&format!("kept  {kept}, the old file: remove it once the server is healthy\n"));
    answer.next = vec![format!("raftlog verify {} --alone", quoted_path(&store))];
    Ok(())
}

/// Exchanges the names of the log `store` and its `copy`. If that is not possible, removes the
/// copy. `source` is the path that the operator gave, for use in hints.
fn exchange(session: &Session, store: &Path, copy: &Path, source: &Path) -> Result<()> {
    let fs = session.fs.as_ref();
    if let Err(error) = fs.exchange(store, copy) {
        // Nothing was swapped, so `copy` is still the new file.
        let _nothing_else_can_be_done = remove_tree(fs, copy);
        let mut failure = session.failed("exchange the old and the new file at", store)(error);
        failure.hints = vec![format!("raftlog compact {} --out NEW", quoted_path(source))];
        return Err(failure);
    }
    // From here on, an error must say that the swap has happened.
    let after_swap = |mut failure: Box<Failure>| {
        let note = format!("; the log was replaced, and the old one is {}", words::path(copy));
        failure.message.push_str(&note);
        failure
    };
    // Now `copy` names the old log, which raftlog still locks. A server waiting for that lock has
    // already opened the old log and would write to it, so undo the swap if there is such a server.
    if let Ok(Writers::Seen(holder)) = fs.writers(copy) {
        fs.exchange(store, copy).map_err(session.failed("restore", store)).map_err(after_swap)?;
        let _nothing_else_can_be_done = remove_tree(fs, copy);
        let who = holder.name.unwrap_or_else(|| "a process".to_owned());
        let message =
            format!("{}: {who} opened it in the meantime; nothing was changed", store.display());
        return Err(Failure::new(Kind::Locked, message).hint("stop the server first"));
    }
    let parent = parent_of(store);
    fs.sync_dir(parent).map_err(session.failed("sync", parent)).map_err(|failure| {
        after_swap(failure)
            .hint("a power cut may undo the swap, so check the disk before you start the server")
    })
}

/// Resolves `store` if it is a symbolic link. Callers replace the link's target, which may be on
/// another disk, and keep the link, because the server finds the log through it.
pub fn resolve_link(fs: &dyn Fs, store: &Path) -> io::Result<PathBuf> {
    // Strip any trailing slash, which would make the OS follow the link.
    let store = store.components().as_path();
    let is_link = fs.symlink_metadata(store).is_ok_and(|found| found.kind == FileKind::Link);
    if is_link { fs.canonicalize(store) } else { Ok(store.to_owned()) }
}

/// Instructions for replacing the log with its copy `out`. Empty if `out` is already where the
/// server looks for its log, if the log is a stale copy, or if its path cannot be resolved.
pub fn steps_to_replace(fs: &dyn Fs, opened: &Opened, out: &Path) -> Vec<String> {
    let description = &opened.description;
    if is_at_server_log_path(fs, description, out) || is_old_copy(description) {
        return Vec::new();
    }
    let Ok(store) = resolve_link(fs, &description.store) else { return Vec::new() };
    let commands = replacement_commands(fs, (&store, out), parent_of(&store), ".old");
    let mut steps = vec!["stop the server, and then run this:".to_owned(), commands];
    steps.extend(steps_to_move_back(description));
    steps
}

/// Whether `new` was written where the server looks for its log, while the source log is elsewhere.
pub fn is_at_server_log_path(fs: &dyn Fs, description: &Description, new: &Path) -> bool {
    let place = description.server_place.as_ref().and_then(|place| fs.canonicalize(place).ok());
    place.is_some() && place == fs.canonicalize(new).ok()
}

/// Whether the log is a stale copy, which no server should use.
pub fn is_old_copy(description: &Description) -> bool {
    description.server_place.is_some() && description.move_back.is_none()
}

/// The steps that move a misplaced log to the path at which its server expects it.
pub fn steps_to_move_back(description: &Description) -> Vec<String> {
    let Some(command) = &description.move_back else { return Vec::new() };
    let condition = "if the log was only moved, move it back to where the server looks for it:";
    vec![condition.to_owned(), command.clone()]
}

/// The commands that replace the log `store` (not a symbolic link) with `new`. The old log is kept
/// with `suffix` appended to its name.
///
/// If both logs are on one disk, the commands rename them with `mv`, and keep the old log in the
/// directory `old_dir`.
///
/// Across disks, `mv` would copy without a sync and then delete, so a power cut could destroy both
/// logs. The commands copy and sync instead. If the log is a file, its disk may have no room for a
/// second one, so the old log is first saved to the new log's disk and then overwritten. A mount
/// point cannot be renamed, so its contents are replaced in the same way.
pub fn replacement_commands(
    fs: &dyn Fs,
    (store, new): (&Path, &Path),
    old_dir: &Path,
    suffix: &str,
) -> String {
    let metadata = |path: &Path| fs.metadata(path).ok();
    let disk = |path: &Path| metadata(path).map(|found| found.identity.0);
    let is_directory = metadata(store).is_some_and(|found| found.kind == FileKind::Dir);
    let kept_in = |dir: &Path| new_path(&dir.join(store.file_name().unwrap_or_default()), suffix);
    let [log, copy] = [store, new].map(quoted_path);
    let is_mount_point = disk(store) != disk(parent_of(store));
    // `&&` stops the sequence at the first failure.
    if disk(store) == disk(new) && !is_mount_point {
        return format!("mv {log} {} && mv {copy} {log}", kept_in(old_dir));
    }
    if is_directory && !is_mount_point {
        let old = kept_in(parent_of(store));
        return format!("mv {log} {old} && cp -a {copy} {log} && sync -f {log}");
    }
    let old = kept_in(parent_of(new));
    if is_directory {
        return format!(
            "cp -a {log} {old} && sync -f {old} && find {log} -mindepth 1 -delete && \
             cp -a {copy}/. {log} && sync -f {log}"
        );
    }
    format!("cp -p {log} {old} && sync {old} && cp {copy} {log} && sync {log}")
}

/// Suggests a `compact` command if more than half of the file is free space. `None` if the server
/// cannot start with this log (it is at the wrong path, for example), because the operator has to
/// fix that first.
pub fn suggestion(fs: &dyn Fs, opened: &Opened) -> Option<String> {
    /// The smallest saving that justifies stopping a server. redb reserves this much in every new
    /// file.
    const FREE_BYTES_MIN: u64 = 4 << 20;
    let is_unusable =
        opened.description.faults.iter().any(|fault| fault.severity == Severity::Error);
    if is_unusable || refuse_unfit(opened).is_err() {
        return None;
    }
    let space = opened.store.space().ok()?;
    let free_bytes = space.file_bytes.saturating_sub(space.live_bytes);
    let store = &opened.description.store;
    (free_bytes > space.file_bytes / 2 && free_bytes > FREE_BYTES_MIN).then(|| {
        // A copy can take more space than the live pages, but rarely twice as much.
        let needed_bytes = space.live_bytes.saturating_mul(2).saturating_add(FREE_BYTES_MIN);
        let room_bytes = fs.free_bytes(parent_of(store)).ok().flatten();
        let new = match room_bytes.is_none_or(|room| room >= needed_bytes) {
            true => new_path(store, ".new"),
            false => "/ANOTHER_DISK/raft.new".to_owned(),
        };
        format!("raftlog compact {} --out {new}", quoted_path(store))
    })
}
