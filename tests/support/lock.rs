//! Controls whether raftlog finds a log in use.
//!
//! Between fork and exec, a child has a copy of every descriptor of this process. So a file that one test
//! has closed stays open, and locked, in a child that another test is starting.

use std::fs::File;
use std::io::{PipeReader, PipeWriter, Read};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

/// A pipe that every child inherits, and closes at exec.
static INHERITED: Mutex<Option<(PipeReader, PipeWriter)>> = Mutex::new(None);

/// Waits until no child has a copy of a descriptor that this process has closed.
pub fn wait_for_starting_children() {
    let mut inherited = INHERITED.lock().unwrap_or_else(PoisonError::into_inner);
    let earlier = inherited.replace(std::io::pipe().expect("a pipe"));
    if let Some((mut reader, writer)) = earlier {
        drop(writer);
        reader.read_to_end(&mut Vec::new()).expect("the end of the pipe");
    }
}

/// Stands in for a running server: keeps a file locked and open for writing until it is dropped.
pub struct ServerLock(Option<File>);

impl ServerLock {
    pub fn on(path: impl AsRef<Path>) -> ServerLock {
        // If this is the first call, it creates the pipe.
        wait_for_starting_children();
        let file = File::options().read(true).write(true).open(path).expect("the log opens");
        file.lock().expect("locked");
        ServerLock(Some(file))
    }
}

impl Drop for ServerLock {
    fn drop(&mut self) {
        // A child closes its descriptors one by one, so its copy of this one can outlive the pipe.
        if let Some(file) = self.0.take() {
            file.unlock().expect("unlocked");
        }
        wait_for_starting_children();
    }
}
