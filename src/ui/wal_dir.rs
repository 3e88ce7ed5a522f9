//! `--wal-dir`: shows each node with its log where that usually lies, so that no job has to know.

use std::path::Path;
use std::sync::Arc;

use crate::store::servers::usual_place_of_log;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::location;
use crate::ui::opening::is_stream;
use crate::ui::session::Session;
use crate::vfs::graft::Graft;

impl Session {
    /// The session for a command that reads these `nodes`.
    pub fn for_nodes<P: AsRef<Path>>(mut self, nodes: &[P]) -> Result<Session> {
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
        for (node, dir) in nodes.iter().map(AsRef::as_ref).zip(&dirs) {
            self.fs.list(dir).map_err(self.io_failure("list", dir))?;
            let Some(place) = usual_place_of_log(self.fs.as_ref(), node) else {
                let message = format!(
                    "{}: --wal-dir needs an etcd data directory, but this path has no `member` \
                     subdirectory",
                    node.display()
                );
                return Err(Failure::new(Kind::Usage, message).hint(
                    "specify etcd's --data-dir, or specify only the log and leave out --wal-dir",
                ));
            };
            if self.fs.canonicalize(&place).ok() != self.fs.canonicalize(dir).ok() {
                let graft = Graft::new(Arc::clone(&self.fs), &place, dir);
                self.fs = Arc::new(graft.map_err(self.io_failure("access", node))?);
            }
        }
        let redb_flags = self.context(Path::new("")).given_redb_flags();
        location::record(redb_flags, nodes.iter().map(AsRef::as_ref).zip(&dirs));
        Ok(self)
    }
}
