//! Handles Ctrl-C, SIGTERM and SIGHUP. The first signal asks the job to stop. A second signal ends
//! the process, but only if it comes at least half a second later, because `timeout` and service
//! managers send two signals at once: one to the process and one to its process group.
//!
//! A job that waits for the reader of its output cannot notice a signal, and would keep the server's
//! lock. The process then ends without it.
//!
//! SIGHUP means that the terminal was closed. Like SIGTERM, it stops the job cleanly, leaving no
//! partial files. Under `nohup`, SIGHUP is ignored and the job continues.

use std::io::{self, Read};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use raftlog_jobs::exit::Exit;
use raftlog_vfs::Clock;
use raftlog_vfs::os::{OsClock, ignores_signal};
use signal_hook::consts::{SIGABRT, SIGHUP, SIGINT, SIGTERM, SIGXFSZ};
use signal_hook::flag;
use signal_hook::low_level::pipe;

use crate::terminal::output::call_under_way;

/// How long further signals are ignored after the first one.
const IGNORED_WITHIN: Duration = Duration::from_millis(500);

/// Records whether a signal was received.
#[derive(Clone, Debug, Default)]
pub struct Interruption {
    /// The exit code for the signal, or 0 if none has arrived.
    exit_code: Arc<AtomicUsize>,
}

impl Interruption {
    /// Installs the signal handlers.
    pub fn install() -> io::Result<Interruption> {
        let interruption = Interruption::default();
        let next_signal_exits = Arc::new(AtomicBool::new(false));
        let (receiver, sender) = UnixStream::pair()?;
        // A write past the `ulimit -f` limit raises SIGXFSZ, which would end the process and leave
        // an unfinished target. With a handler for the signal, the write returns an error instead.
        flag::register(SIGXFSZ, Arc::default())?;
        // Large buffers are checked in advance. If another allocation fails, Rust prints its size and
        // aborts, which would give an exit code that scripts do not know.
        flag::register_conditional_shutdown(
            SIGABRT,
            Exit::Io.code().into(),
            Arc::new(true.into()),
        )?;
        for (signal, exit) in
            [(SIGINT, Exit::Interrupted), (SIGTERM, Exit::Terminated), (SIGHUP, Exit::Terminated)]
        {
            if signal == SIGHUP && ignores_signal(signal) == Some(true) {
                continue;
            }
            flag::register_conditional_shutdown(
                signal,
                i32::from(exit.code()),
                Arc::clone(&next_signal_exits),
            )?;
            pipe::register(signal, sender.try_clone()?)?;
            let exit_code = Arc::clone(&interruption.exit_code);
            flag::register_usize(signal, exit_code, exit.code().into())?;
        }
        let thread = std::thread::Builder::new().name("signals".to_owned());
        let watched = interruption.clone();
        thread.spawn(move || watched.watch(receiver, &next_signal_exits))?;
        Ok(interruption)
    }

    /// The exit code, if a signal was received.
    pub fn exit(&self) -> Option<Exit> {
        let code = self.exit_code.load(Ordering::Relaxed);
        let exits = [Exit::Interrupted, Exit::Terminated];
        exits.into_iter().find(|exit| usize::from(exit.code()) == code)
    }

    /// Waits for the first signal. After [`IGNORED_WITHIN`], allows the next signal to end the
    /// process, and ends it if a write has made no progress for that long.
    fn watch(&self, mut receiver: UnixStream, next_signal_exits: &AtomicBool) {
        if !receiver.read(&mut [0]).is_ok_and(|read| read > 0) {
            return;
        }
        loop {
            let before = call_under_way();
            OsClock.sleep(IGNORED_WITHIN);
            next_signal_exits.store(true, Ordering::SeqCst);
            if let Some(exit) =
                self.exit().filter(|_| before.is_some() && before == call_under_way())
            {
                signal_hook::low_level::exit(exit.code().into());
            }
        }
    }
}
