//! `man`: writes the manual pages. A test keeps them current.

use std::io;
use std::path::Path;

use raftlog_jobs::advice::shell;
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::{Failure, Kind, Result};
use raftlog_jobs::session::Session;
use raftlog_jobs::session::destination::refuse_standard_output;
use raftlog_jobs::words;
use raftlog_vfs::{OpenMode, read_exact_at};

use crate::terminal::Terminal;

macro_rules! pages {
    ($($name:literal)*) => {
        [$((concat!($name, ".1"), include_str!(concat!("../../../man/", $name, ".1"))),)*]
    };
}

const PAGES: [(&str, &str); 29] = pages! {
    "raftlog" "raftlog-inspect" "raftlog-verify" "raftlog-migrate" "raftlog-compact"
    "raftlog-backup" "raftlog-restore" "raftlog-repair" "raftlog-diff" "raftlog-compare"
    "raftlog-recover" "raftlog-runbook" "raftlog-bench" "raftlog-formats" "raftlog-explain"
    "raftlog-schema" "raftlog-summary" "raftlog-simulate" "raftlog-completions" "raftlog-man"
    "raftlog-rollback"
    "raftlog-rewind" "raftlog-export" "raftlog-apply" "raftlog-revert" "raftlog-discard"
    "raftlog-ls" "raftlog-get" "raftlog-dump"
};

pub fn run(session: &Session, terminal: &Terminal, dir: &Path) -> Result<Exit> {
    refuse_standard_output(session.context(dir))?;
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
    if terminal.messages.quiet {
        return Ok(Exit::Ok);
    }
    terminal.print_text(&names)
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
            return Err(Failure::new(Kind::Refused, message).command(shell("rm").argument(path)));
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
