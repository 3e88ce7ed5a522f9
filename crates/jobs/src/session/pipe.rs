//! Reads standard input, or a pipe that is given as a path, so that a signal ends the wait.

use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftlog_vfs::os::Pipe;

use crate::failure::{Failure, Kind, Result};
use crate::session::opening::is_stream;
use crate::session::{Console, Session};
use crate::words;

/// How long a read waits before it looks for a signal.
const WAIT: Duration = Duration::from_millis(50);
/// How long a named pipe may be without a writer. A shell starts both ends at about the same time.
const WRITER_WAIT: Duration = Duration::from_secs(2);

/// Whether `path` can be read only once, from its beginning to its end.
pub fn is_piped(path: &Path) -> bool {
    is_stream(path) || Pipe::is_at(path)
}

struct Interruptible(Pipe, Arc<dyn Console>);

impl Read for Interruptible {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.1.signal_exit().is_none() {
            if let Some(count) = self.0.read_within(buffer, WAIT)? {
                return Ok(count);
            }
        }
        Err(io::Error::other("stopped by a signal"))
    }
}

impl Session {
    /// Opens a path for which [`is_piped`] holds.
    pub fn open_pipe(&self, path: &Path) -> Result<Box<dyn Read + Send>> {
        let pipe = match is_stream(path) {
            true => Pipe::stdin().map(Some),
            false => Pipe::open(path, WRITER_WAIT),
        };
        let Some(pipe) = pipe.map_err(self.io_failure("open", path))? else {
            let message =
                format!("{}: this is a pipe, and nothing writes to it", words::path(path));
            return Err(Failure::new(Kind::NotFound, message).hint("start the writer first"));
        };
        Ok(Box::new(Interruptible(pipe, Arc::clone(&self.console))))
    }
}
