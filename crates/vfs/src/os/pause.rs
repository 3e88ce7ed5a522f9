//! Pauses another process for a limited time.
//!
//! A process that SIGSTOP has stopped stays so if its stopper is killed. So a thread traces it
//! instead, as a debugger does: the kernel lets it go on as soon as that thread ends, for whatever
//! reason.

use std::collections::BTreeSet;
use std::sync::mpsc::{self, Sender};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use std::{fs, io};

use nix::errno::Errno;
use nix::sys::ptrace::{self, Options};
use nix::sys::signal::{SigEvent, SigevNotify, Signal};
use nix::sys::timer::{Expiration, Timer, TimerSetTimeFlags};
use nix::time::ClockId;
use nix::unistd::Pid;

/// A paused process. It goes on when this is dropped, if it has not done so before.
pub struct Pause {
    end: Sender<()>,
    tracer: Option<JoinHandle<()>>,
}

impl Pause {
    /// Asks all threads of the process `pid` to stop, for no longer than `longest`. A thread that
    /// is in a write stops after it.
    ///
    /// # Errors
    /// `PermissionDenied` if this process may not trace that one.
    pub fn of(pid: u32, longest: Duration) -> io::Result<Pause> {
        let (end, has_ended) = mpsc::channel();
        let (report, reported) = mpsc::channel();
        let tracer = std::thread::Builder::new().spawn(move || {
            let began = Instant::now();
            let stopped = wake_after(longest).and_then(|timer| stop(pid).map(|()| timer));
            let (timer, answer) = match stopped {
                Ok(timer) => (Some(timer), Ok(())),
                Err(error) => (None, Err(error)),
            };
            if report.send(answer).is_ok() && timer.is_some() {
                let _ended_or_timed_out =
                    has_ended.recv_timeout(longest.saturating_sub(began.elapsed()));
            }
        })?;
        let pause = Pause { end, tracer: Some(tracer) };
        reported.recv().map_err(io::Error::other)?.map(|()| pause)
    }
}

impl Drop for Pause {
    fn drop(&mut self) {
        let _may_have_ended = self.end.send(());
        self.tracer.take().map(JoinHandle::join);
    }
}

/// Lets this process go on in time even if somebody stops it, as Ctrl-Z does.
fn wake_after(time: Duration) -> io::Result<Timer> {
    let signal = SigEvent::new(SigevNotify::SigevSignal { signal: Signal::SIGCONT, si_value: 0 });
    let mut timer = Timer::new(ClockId::CLOCK_MONOTONIC, signal)?;
    let again = Duration::from_millis(10).into();
    timer.set(Expiration::IntervalDelayed(time.into(), again), TimerSetTimeFlags::empty())?;
    Ok(timer)
}

fn stop(pid: u32) -> io::Result<()> {
    let mut stopped = BTreeSet::new();
    // A thread may start another one before it stops.
    loop {
        let threads = fs::read_dir(format!("/proc/{pid}/task"))?.flatten();
        let ids = threads.filter_map(|thread| thread.file_name().to_str()?.parse().ok());
        let new: Vec<i32> = ids.filter(|id| stopped.insert(*id)).collect();
        if new.is_empty() {
            return Ok(());
        }
        for thread in new.into_iter().map(Pid::from_raw) {
            match ptrace::seize(thread, Options::empty()).and_then(|()| ptrace::interrupt(thread)) {
                // The thread has ended.
                Ok(()) | Err(Errno::ESRCH) => {}
                Err(errno) => return Err(errno.into()),
            }
        }
    }
}
