//! Commands that need no store: `formats`, `explain`, `schema`, `completions` and `man`.

use std::io;
use std::path::Path;

use crate::cli::arguments::Shell;
use crate::cli::failure::{Failure, Kind, Result};
use crate::cli::quote::quoted_path;
use crate::cli::session::Session;
use crate::report::explain::{Topic, list};
use crate::report::{
    Exit, FormatLimits, FormatLine, Formats, Groups, SchemaLine, document, schema, words,
};
use crate::store::redb::schemas;
use crate::store::{Format, Holds, SinkOptions, open};
use crate::vfs::{OpenMode, read_exact_at};

pub fn formats(session: &Session) -> Result<Exit> {
    session.run("formats", |answer| {
        let schema = |schema: &'static schemas::Schema| SchemaLine {
            name: schema.name(),
            project: schema.project,
            codec: schema.codec.as_str(),
            known: schema.known,
        };
        let result = Formats {
            formats: Format::ALL.into_iter().map(format_line).collect(),
            redb_schemas: schemas::all().map(schema).collect(),
        };
        answer.text = result.text(session.out);
        answer.result = Some(result);
        Ok(())
    })
}

/// Describes what raftlog can do with a format.
fn format_line(format: Format) -> FormatLine {
    let options = SinkOptions::default();
    let written = open::target_profile(format, &options, Path::new("")).ok();
    FormatLine {
        id: format.as_str(),
        read: open::reads(format),
        write: written.is_some(),
        groups: open::profile(format, &options)
            .map(|profile| if profile.holds.many_groups { Groups::Many } else { Groups::One }),
        holds: written.map_or_else(Vec::new, |profile| held_names(&profile.holds)),
        limits: written.map(|profile| FormatLimits {
            index_min: profile.index_min,
            index_usual_min: profile.index_usual_min,
            entry_bytes_max: profile.entry_bytes_max,
        }),
        detect: open::recognised_by(format),
    }
}

/// The names of everything that a format can hold.
fn held_names(holds: &Holds) -> Vec<&'static str> {
    let all = [
        (holds.many_groups, "groups"),
        (holds.holes, "hole"),
        (holds.terms, "term"),
        (holds.appended_at, "appended-at"),
        (holds.extensions, "extensions"),
        (holds.notes, "unknown-fields"),
        (holds.commit, "commit-index"),
        (holds.stable_keys, "stable-keys"),
        (holds.snapshot_marker, "snapshot-marker"),
    ];
    all.into_iter().filter(|(is_held, _)| *is_held).map(|(_, name)| name).collect()
}

pub fn explain(session: &Session, topic: Option<&str>) -> Result<Exit> {
    let Some(topic) = topic else { return session.print_text(&list()) };
    let topics = Topic::named(topic);
    if topics.is_empty() {
        let message = format!("there is no explanation for {topic:?}");
        let mut failure = Failure::new(Kind::NoSuchTopic, message);
        // All topics are listed below the message.
        failure.seen = list().lines().map(str::to_owned).collect();
        return Err(failure);
    }
    let texts: Vec<String> = topics.iter().map(|topic| topic.text(session.out)).collect();
    session.print_text(&texts.join("\n"))
}

pub fn schema(session: &Session, command: &str) -> Result<Exit> {
    // The parser only accepts names that have a schema.
    let text = schema::of(command).map_or_else(String::new, |schema| document(&schema));
    session.print_text(&text)
}

// Completions and manual pages are checked into the repository. A test checks that they match the
// command tree.

pub fn completions(session: &Session, shell: Shell) -> Result<Exit> {
    let script = match shell {
        Shell::Bash => include_str!("../../completions/raftlog.bash"),
        Shell::Elvish => include_str!("../../completions/raftlog.elv"),
        Shell::Fish => include_str!("../../completions/raftlog.fish"),
        Shell::Powershell => include_str!("../../completions/_raftlog.ps1"),
        Shell::Zsh => include_str!("../../completions/_raftlog"),
    };
    session.print_text(script)
}

macro_rules! pages {
    ($($name:literal)*) => {
        [$((concat!($name, ".1"), include_str!(concat!("../../man/", $name, ".1"))),)*]
    };
}

const PAGES: [(&str, &str); 19] = pages! {
    "raftlog" "raftlog-inspect" "raftlog-verify" "raftlog-migrate" "raftlog-compact"
    "raftlog-backup" "raftlog-restore" "raftlog-repair" "raftlog-diff" "raftlog-compare"
    "raftlog-recover" "raftlog-runbook" "raftlog-bench" "raftlog-formats" "raftlog-explain"
    "raftlog-schema" "raftlog-simulate" "raftlog-completions" "raftlog-man"
};

pub fn man(session: &Session, dir: &Path) -> Result<Exit> {
    let created = match session.fs.create_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        created => created.and_then(|()| make_readable(session, dir, 0o755)),
    };
    created.map_err(session.io_failure("create", dir))?;
    let mut names = String::new();
    for (name, page) in PAGES {
        let path = dir.join(name);
        write_page(session, &path, page)?;
        names.push_str(&format!("{}\n", words::path(&path)));
    }
    session.fs.sync_dir(dir).map_err(session.io_failure("sync", dir))?;
    session.print_text(&names)
}

/// raftlog creates files for their owner only, but manual pages must be world-readable.
fn make_readable(session: &Session, path: &Path, mode: u32) -> io::Result<()> {
    let modified_unix_ns = session.fs.metadata(path)?.modified_unix_ns;
    session.fs.set_attributes(path, mode, modified_unix_ns)
}

/// Writes a page unless an identical file exists. Refuses to overwrite a file with other contents.
fn write_page(session: &Session, path: &Path, page: &str) -> Result<()> {
    let file = match session.fs.open(path, OpenMode::CreateNew) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            if has_text(session, path, page).map_err(session.io_failure("read", path))? {
                return Ok(());
            }
            let message = format!("{} exists with different contents", path.display());
            let hint = format!("rm {}", quoted_path(path));
            return Err(Failure::new(Kind::Refused, message).hint(hint));
        }
        Err(error) => return Err(session.io_failure("create", path)(error)),
    };
    file.write_at(0, page.as_bytes())
        .and_then(|()| make_readable(session, path, 0o644))
        .and_then(|()| file.sync())
        .map_err(session.io_failure("write", path))
}

fn has_text(session: &Session, path: &Path, text: &str) -> io::Result<bool> {
    let file = session.fs.open(path, OpenMode::Read)?;
    if file.size()? != text.len() as u64 {
        return Ok(false);
    }
    let mut found = vec![0; text.len()];
    read_exact_at(file.as_ref(), 0, &mut found)?;
    Ok(found == text.as_bytes())
}
