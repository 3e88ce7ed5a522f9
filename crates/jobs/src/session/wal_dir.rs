//! `--wal-dir`: shows each node with its log where that usually lies, so that no job has to know. A log
//! that is really there is never covered in silence.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::{Finding, Verb};
use raftlog_store::etcd_wal::has_segments;
use raftlog_store::open::hidden_log;
use raftlog_store::servers::usual_place_of_log;
use raftlog_vfs::Fs;
use raftlog_vfs::graft::Graft;

use crate::advice::Locations;
use crate::failure::{Fact, Failure, Kind, Result, for_store};
use crate::session::opening::is_stream;
use crate::session::{Notice, Session};
use crate::words;

/// What a command does with a node that must not start because of a log that `--wal-dir` hides.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnHiddenLog {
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
    /// The session for a command that reads these `nodes`. `dirs` is empty, or has the `--wal-dir` of each.
    pub fn for_nodes<P: AsRef<Path>>(mut self, nodes: &[P], dirs: &[PathBuf]) -> Result<Session> {
        let on_hidden_log = match self.asked.verb() {
            Verb::Verify => OnHiddenLog::Report,
            Verb::Revert => OnHiddenLog::Warn,
            _ => OnHiddenLog::Refuse,
        };
        if nodes.iter().filter(|node| is_stream(node.as_ref())).count() > 1 {
            let failure = Failure::new(Kind::Usage, "standard input can be read only once");
            return Err(failure.hint("give the path \"-\" only once"));
        }
        if !dirs.is_empty() && dirs.len() != nodes.len() {
            let message =
                format!("expected --wal-dir {} times, found it {} times", nodes.len(), dirs.len());
            return Err(Failure::new(Kind::Usage, message)
                .hint("give --wal-dir once for each node, in the order of the nodes"));
        }
        self.locate(nodes, dirs);
        let plain = Arc::clone(&self.fs);
        for (node, dir) in nodes.iter().map(AsRef::as_ref).zip(dirs) {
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

    /// Lets suggested commands repeat the flags that locate the `nodes`. The steps for deleted files need
    /// them even if the `dirs` are gone.
    pub fn locate<P: AsRef<Path>>(&mut self, nodes: &[P], dirs: &[PathBuf]) {
        let nodes = nodes.iter().map(|node| node.as_ref().to_owned());
        self.locations = Locations::new(&self.asked, nodes.zip(dirs.iter().cloned()).collect());
    }

    /// The notes about logs that a `--wal-dir` hides, but that do no harm.
    pub fn notes_on_hidden_logs(&self) -> impl Iterator<Item = &Finding> {
        self.hidden_logs.iter().map(|log| &log.finding).filter(|finding| !finding.is_error())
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
                let (message, detail) = finding.message_and_detail();
                let text = format!("{message}. {}", detail.unwrap_or_default());
                self.notify(Notice::Note(&words::escaped_except_backslashes(&text)));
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
    pub fn warn_of_hidden_logs(&self) {
        for HiddenLog { fs, node, wal_dir, .. } in &self.hidden_logs {
            let Some(finding) = hidden_log(fs, node, wal_dir).filter(Finding::is_error) else {
                continue;
            };
            self.notify(Notice::Warning(&self.refusal_for(node, finding)));
        }
    }

    fn refusal_for(&self, node: &Path, finding: Finding) -> Box<Failure> {
        let mut failure = for_store(finding, &self.context(node));
        failure.kind = Kind::Refused;
        // The finding is about a whole directory, and its code also stands for other servers' risks.
        failure.place = None;
        failure.facts.retain(|fact| !matches!(fact, Fact::Meaning(_)));
        failure
    }
}
