//! `compact`: rewrites a log in its own format, without the free space in its file. Also suggests
//! this command when most of a file is free space.

use std::path::Path;

use crate::cli::arguments::{Compact, Migrate};
use crate::cli::failure::{Failure, Kind, Result};
use crate::cli::migrate::copy;
use crate::cli::quote::{new_path, quoted_path};
use crate::cli::replacement::{resolve_link, steps_to_replace};
use crate::cli::session::{Answer, Session};
use crate::migrate::Migration;
use crate::model::Severity;
use crate::report::{Exit, migration, words};
use crate::store::target::remove_tree;
use crate::store::{Format, Opened, Product, with_suffix};
use crate::vfs::{Fs, Writers, parent_of};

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
        other_tables_to: None,
        other_tables_from: None,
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
    let store = resolve_link(fs, store).map_err(session.io_failure("resolve", store))?;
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
        // If the copy was renamed to `old` and only the sync after that failed, the copy remains
        // under a name that suggests the old log, so the message must explain it. Comparing the
        // file identities makes sure that no other process has swapped the two files meanwhile.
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
        let mut failure = session.io_failure("exchange the old and the new file at", store)(error);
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
        fs.exchange(store, copy)
            .map_err(session.io_failure("restore", store))
            .map_err(after_swap)?;
        let _nothing_else_can_be_done = remove_tree(fs, copy);
        let who = holder.name.unwrap_or_else(|| "a process".to_owned());
        let message =
            format!("{}: {who} opened it in the meantime; nothing was changed", store.display());
        return Err(Failure::new(Kind::Locked, message).hint("stop the server first"));
    }
    let parent = parent_of(store);
    fs.sync_dir(parent).map_err(session.io_failure("sync", parent)).map_err(|failure| {
        after_swap(failure)
            .hint("a power cut may undo the swap, so check the disk before you start the server")
    })
}

/// Suggests a `compact` command if more than half of the file is free space. Returns `None` if too
/// little would be saved, or if `compact` would refuse the log. Also returns `None` if the server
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
