//! The flags that `ls`, `get` and `export` share.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;

use clap::Args;
use raftlog_jobs::failure::{Failure, Kind, Result};
use raftlog_jobs::inspect::UtcTime;
use raftlog_jobs::keys;
use raftlog_jobs::session::Session;
use raftlog_jobs::words::shown_time;
use raftlog_model::LogIndex;
use raftlog_vfs::Clock;
use raftlog_vfs::os::OsClock;

use crate::line::shared_flags::{self, Shared};
use crate::line::when::When;
use crate::terminal::Terminal;
use crate::terminal::keys::unescaped;
use crate::terminal::output::tell;

/// The moment whose keys are read. Without a flag, it is the end of the log.
#[derive(Debug, Args)]
pub struct MomentArgs {
    #[arg(long, shared = shared_flags::BEFORE, conflicts_with = "until")]
    pub before: Option<u64>,
    #[arg(long, shared = shared_flags::UNTIL, value_parser = When::of, allow_hyphen_values = true)]
    pub until: Option<When>,
    /// Use this revision in the history of etcd's store or snapshot
    #[arg(long, value_name = "REVISION", conflicts_with_all = ["before", "until", "base"])]
    pub revision: Option<u64>,
    #[arg(long, shared = shared_flags::BASE)]
    pub base: Vec<PathBuf>,
}

/// How a key or a prefix is typed.
#[derive(Clone, Copy, Debug, Args)]
pub struct SpellingArgs {
    /// The key or prefix is written as ls prints it, with escapes such as \n and \x00
    #[arg(long, hide_short_help = true)]
    escaped: bool,
}

impl SpellingArgs {
    pub fn bytes(self, typed: &OsStr) -> Result<Vec<u8>> {
        if !self.escaped {
            return Ok(typed.as_bytes().to_vec());
        }
        typed.to_str().and_then(unescaped).ok_or_else(|| {
            Failure::new(Kind::Usage, "--escaped: unknown escape sequence after a backslash")
                .hint(r"write \\, \n, \r, \t, \xNN or \u{NNNN}")
        })
    }
}

impl MomentArgs {
    /// The job's request.
    pub fn request(
        &self,
        selection: keys::Selection,
        session: &Session,
        terminal: &Terminal,
    ) -> Result<keys::Request> {
        let moment = match (self.before, &self.until) {
            (Some(0), _) => {
                return Err(Failure::new(Kind::Usage, "--before 0: the first entry has index 1")
                    .hint("for the newest state, leave out --before"));
            }
            (Some(index), _) => keys::Moment::Before(LogIndex(index)),
            (None, Some(when)) => keys::Moment::Until(terminal.end_of(when)?),
            (None, None) => self.revision.map_or(keys::Moment::End, keys::Moment::Revision),
        };
        Ok(keys::Request { moment, bases: self.base.clone(), ..session.keys_request(selection) })
    }
}

impl Terminal {
    /// The last instant of the time that `--until` names.
    pub fn end_of(&self, when: &When) -> Result<UtcTime> {
        let time = when.resolve_to_end(OsClock.wall()).map(UtcTime::from);
        let time = time.ok_or_else(|| Failure::new(Kind::Usage, "--until is out of range"))?;
        if when.lacks_zone() && !self.messages.quiet {
            let shown = shown_time(&time.to_string());
            tell(&format!("note: --until {shown}: times without a zone are in UTC\n"));
        }
        Ok(time)
    }
}
