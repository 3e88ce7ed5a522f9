//! Reads pipes with a time limit.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read};
use std::os::fd::AsFd;
use std::os::unix::fs::{FileTypeExt, OpenOptionsExt};
use std::path::Path;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::OFlags;
use rustix::io::Errno;

/// Standard input, or a pipe with a name.
pub struct Pipe {
    file: File,
    /// A byte that was read to find out whether there is a writer.
    first: Option<u8>,
}

impl Pipe {
    /// Whether `path` is a pipe, or a link to one.
    pub fn is_at(path: &Path) -> bool {
        fs::metadata(path).is_ok_and(|found| found.file_type().is_fifo())
    }

    /// Standard input, whatever it is.
    ///
    /// # Errors
    /// If it is closed.
    pub fn stdin() -> io::Result<Pipe> {
        Ok(Pipe { file: io::stdin().as_fd().try_clone_to_owned()?.into(), first: None })
    }

    /// Opens the pipe at `path`. `None` if it is empty and has no writer after `patience`.
    ///
    /// # Errors
    /// If it cannot be opened or read.
    pub fn open(path: &Path, patience: Duration) -> io::Result<Option<Pipe>> {
        let flags = OFlags::NONBLOCK.bits().cast_signed();
        let file = OpenOptions::new().read(true).custom_flags(flags).open(path)?;
        let (mut pipe, mut first) = (Pipe { file, first: None }, [0]);
        pipe.is_readable_within(patience)?;
        match pipe.file.read(&mut first) {
            Ok(0) => return Ok(None),
            Ok(_) => pipe.first = first.first().copied(),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(error) => return Err(error),
        }
        Ok(Some(pipe))
    }

    fn is_readable_within(&self, time: Duration) -> io::Result<bool> {
        let time = Timespec::try_from(time).map_err(io::Error::other)?;
        match poll(&mut [PollFd::new(&self.file, PollFlags::IN)], Some(&time)) {
            Err(Errno::INTR) => Ok(false),
            ready => Ok(ready? > 0),
        }
    }

    /// Reads like [`Read::read`]; `None` if nothing came within `time`.
    ///
    /// # Errors
    /// If the read fails.
    pub fn read_within(&mut self, buffer: &mut [u8], time: Duration) -> io::Result<Option<usize>> {
        if let Some(slot) = buffer.first_mut()
            && let Some(first) = self.first.take()
        {
            *slot = first;
            return Ok(Some(1));
        }
        if !self.is_readable_within(time)? {
            return Ok(None);
        }
        match self.file.read(buffer) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(None),
            read => read.map(Some),
        }
    }
}
