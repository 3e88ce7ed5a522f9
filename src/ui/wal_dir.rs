//! `--wal-dir`: shows each node with its log where that usually lies, so that no job has to know. A log
//! that is really there is never covered in silence.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::model::Finding;
use crate::store::etcd_wal::has_segments;
use crate::store::open::hidden_log;
use crate::store::servers::usual_place_of_log;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::opening::is_stream;
use crate::ui::report::output::tell;
use crate::ui::report::words;
use crate::ui::session::Session;
use crate::ui::{errors, location};
use crate::vfs::Fs;
use crate::vfs::graft::Graft;

/// What a command does with a node that must not start because of a log that `--wal-dir` hides.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum OnHiddenLog {
    /// Its result or its advice would be based on the wrong log.
    Refuse,
    /// The error is its verdict on that node.
    Report,
    /// It takes back a change, which may have caused that state.
    Warn,
}

/// A node with a log that its `--wal-dir` hides.
#[derive(Clone)]
pub struct HiddenLog {
    /// The file system without any `--wal-dir`.
    fs: Arc<dyn Fs>,
    node: PathBuf,
    wal_dir: PathBuf,
    pub finding: Finding,
}

impl Session {
    /// The session for a command that reads these `nodes`.
    pub fn for_nodes<P: AsRef<Path>>(self, nodes: &[P]) -> Result<Session> {
        self.for_nodes_with(nodes, OnHiddenLog::Refuse)
    }

    /// As [`Session::for_nodes`], for a command that may go on beside a hidden log.
    pub fn for_nodes_with<P: AsRef<Path>>(
        mut self,
        nodes: &[P],
        on_hidden_log: OnHiddenLog,
    ) -> Result<Session> {
        if nodes.iter().filter(|node| is_stream(node.as_ref())).count() > 1 {
            let failure = Failure::new(Kind::Usage, "standard input can be read only once");
            return Err(failure.hint("give the path \"-\" only once"));
        }
        let dirs = self.flags.wal_dir.clone();
        if !dirs.is_empty() && dirs.len() != nodes.len() {
            let message =
                format!("expected --wal-dir {} times, found it {} times", nodes.len(), dirs.len());
            return Err(Failure::new(Kind::Usage, message)
                .hint("give --wal-dir once for each node, in the order of the nodes"));
        }
        // The steps for deleted files need the flags even if these directories are gone.
        let redb_flags = self.context(Path::new("")).given_redb_flags();
        location::record(redb_flags, nodes.iter().map(AsRef::as_ref).zip(&dirs));
        let plain = Arc::clone(&self.fs);
        for (node, dir) in nodes.iter().map(AsRef::as_ref).zip(&dirs) {
            let place = self.place_of_log(node, dir)?;
            if self.fs.canonicalize(&place).ok() == self.fs.canonicalize(dir).ok() {
                continue;
            }
            let mut graft = Graft::new(Arc::clone(&self.fs), &place, dir)
                .map_err(self.io_failure("access", node))?;
            match hidden_log(&plain, node, dir) {
                Some(finding) if finding.is_error() && on_hidden_log == OnHiddenLog::Report => {
                    graft = graft.revealing();
                }
                Some(finding) => {
                    let (node, wal_dir) = (node.to_owned(), dir.clone());
                    self.hidden_logs.push(HiddenLog {
                        fs: Arc::clone(&plain),
                        node,
                        wal_dir,
                        finding,
                    });
                }
                None => {}
            }
            self.fs = Arc::new(graft);
        }
        self.announce_hidden_logs(on_hidden_log)?;
        Ok(self)
    }

    /// The usual place of the log that `node` keeps in `wal_dir`.
    fn place_of_log(&self, node: &Path, wal_dir: &Path) -> Result<PathBuf> {
        if let Err(error) = self.fs.list(wal_dir) {
            let mut failure = self.io_failure("list", wal_dir)(error);
            let usual = usual_place_of_log(self.fs.as_ref(), node);
            if let Some(usual) = usual.filter(|usual| has_segments(self.fs.as_ref(), usual)) {
                failure = failure.hint(format!(
                    "{} has a log. If the --wal-dir has never had one, leave out that flag, both \
                     for etcd and for raftlog",
                    words::path(&usual)
                ));
            }
            return Err(failure);
        }
        usual_place_of_log(self.fs.as_ref(), node).ok_or_else(|| {
            let message = format!(
                "{}: --wal-dir needs an etcd data directory, but this path has no `member` \
                 subdirectory",
                node.display()
            );
            Failure::new(Kind::Usage, message)
                .hint("specify etcd's --data-dir, or specify only the log and leave out --wal-dir")
        })
    }

    fn announce_hidden_logs(&self, on_hidden_log: OnHiddenLog) -> Result<()> {
        let mut refusal: Option<Box<Failure>> = None;
        for HiddenLog { node, finding, .. } in &self.hidden_logs {
            if !finding.is_error() {
                if !self.flags.messages.quiet {
                    let (message, detail) = finding.message_and_detail();
                    let text = format!("{message}. {}", detail.unwrap_or_default());
                    let text = words::escaped_except_backslashes(&text);
                    tell(&self.err.folded(&format!("note: {text}\n")));
                }
            } else if on_hidden_log == OnHiddenLog::Refuse {
                let failure = self.refusal_for(node, finding.clone());
                match &mut refusal {
                    Some(first) => {
                        first.seen.push(failure.message.clone());
                        first.hints.extend(failure.steps_among_others());
                    }
                    None => refusal = Some(failure),
                }
            }
        }
        refusal.map_or(Ok(()), Err)
    }

    /// A change to the log in a `--wal-dir` can leave the hidden log with writes of its own.
    pub(super) fn warn_of_hidden_logs(&self) {
        for HiddenLog { fs, node, wal_dir, .. } in &self.hidden_logs {
            let Some(finding) = hidden_log(fs, node, wal_dir).filter(Finding::is_error) else {
                continue;
            };
            let failure = self.refusal_for(node, finding);
            let message = words::escaped_except_backslashes(&failure.message);
            tell(&self.err.folded(&format!("{} {message}\n", self.err.warning("warning:"))));
            tell(&failure.hints_text(self.err));
        }
    }

    fn refusal_for(&self, node: &Path, finding: Finding) -> Box<Failure> {
        let mut failure = errors::for_store(finding, &self.context(node));
        failure.kind = Kind::Refused;
        // The finding is about a whole directory, and its code also stands for other servers' risks.
        failure.place = None;
        failure.facts.retain(|(name, _)| *name != "meaning");
        failure
    }
}
