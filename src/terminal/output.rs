//! A buffered writer for standard output. It can flush periodically, and stops quietly when the
//! reader closes the pipe.

use std::io::{self, Write};
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rustix::fs::{FileType, Mode, fchmod, fstat, stat};
use rustix::process::geteuid;

/// The buffer is written out when it reaches this size.
const BUFFER_BYTES: usize = 64 * 1024;

/// How often the flusher thread writes out the buffer, so that slow output appears long before the
/// buffer is full.
const FLUSH_INTERVAL: Duration = Duration::from_millis(50);

/// Takes all rights of other users from the file that the shell has just created for standard output.
pub(crate) fn make_stdout_private() {
    let Ok(file) = fstat(io::stdout()) else { return };
    let is_new_file = FileType::from_raw_mode(file.st_mode).is_file() && file.st_size == 0;
    if is_new_file && file.st_uid == geteuid().as_raw() {
        let private = Mode::from_raw_mode(file.st_mode) & Mode::RWXU;
        let _file_system_may_have_no_modes = fchmod(io::stdout(), private);
    }
}

/// Whether standard output is `/dev/null`.
pub(crate) fn is_stdout_discarded() -> bool {
    let both = fstat(io::stdout()).ok().zip(stat("/dev/null").ok());
    both.is_some_and(|(output, null)| {
        (output.st_mode, output.st_rdev) == (null.st_mode, null.st_rdev)
    })
}

/// Why nothing more can be written.
#[derive(Debug)]
pub enum Stopped {
    /// The reader has closed the pipe, as `head` does. This is not an error.
    Closed,
    /// The operating system reported an error.
    Failed(io::Error),
}

/// Standard output, or a replacement in tests.
pub struct Output {
    state: Arc<Mutex<State>>,
    /// Dropping this sender stops the flusher thread.
    flusher: Option<Sender<()>>,
}

struct State {
    buffer: Vec<u8>,
    sink: Box<dyn Write + Send>,
    stopped: Option<Stopped>,
}

impl Output {
    /// The real standard output.
    pub(crate) fn stdout() -> Output {
        Output::to(Box::new(Watched(io::stdout())))
    }

    /// Writes to `sink` instead of standard output.
    pub(crate) fn to(sink: Box<dyn Write + Send>) -> Output {
        // The write that fills the buffer may overshoot `BUFFER_BYTES`.
        let buffer = Vec::with_capacity(BUFFER_BYTES + 4096);
        let state = State { buffer, sink, stopped: None };
        Output { state: Arc::new(Mutex::new(state)), flusher: None }
    }

    /// Starts a thread that flushes the buffer within about 50 ms of a write.
    ///
    /// # Errors
    /// Fails if the thread cannot be started.
    pub(crate) fn flush_periodically(&mut self) -> io::Result<()> {
        let (state, (flusher, ended)) = (Arc::clone(&self.state), channel());
        let thread = std::thread::Builder::new().name("flusher".to_owned());
        thread.spawn(move || flush_until_ended(&state, &ended))?;
        self.flusher = Some(flusher);
        Ok(())
    }

    /// Calls `fill` to append to the buffer, and writes the buffer out if it is full. Returns
    /// `Break` if nothing more can be written.
    pub(crate) fn fill(&mut self, fill: impl FnOnce(&mut Vec<u8>)) -> ControlFlow<()> {
        let mut state = lock(&self.state);
        if state.stopped.is_none() {
            fill(&mut state.buffer);
            if state.buffer.len() >= BUFFER_BYTES {
                state.write_out();
            }
        }
        state.flow()
    }

    /// A writer that appends to this output.
    pub(crate) fn pipe(&self) -> Pipe {
        Pipe(Output { state: Arc::clone(&self.state), flusher: None })
    }

    /// Appends `text`. Returns the same as [`Output::fill`].
    pub(crate) fn write(&mut self, text: &str) -> ControlFlow<()> {
        self.fill(|buffer| buffer.extend_from_slice(text.as_bytes()))
    }

    /// Writes out what is buffered. Returns the same as [`Output::fill`].
    pub(crate) fn flush(&mut self) -> ControlFlow<()> {
        let mut state = lock(&self.state);
        state.write_out();
        state.flow()
    }

    /// Writes out the rest.
    ///
    /// # Errors
    /// Fails if this or any earlier write failed.
    pub(crate) fn finish(self) -> Result<(), Stopped> {
        let mut state = lock(&self.state);
        state.write_out();
        state.stopped.take().map_or(Ok(()), Err)
    }
}

/// Appends to an [`Output`].
pub struct Pipe(Output);

impl Pipe {
    /// Appends `bytes`. Returns the same as [`Output::fill`].
    pub(crate) fn append(&mut self, bytes: &[u8]) -> ControlFlow<()> {
        self.0.fill(|buffer| buffer.extend_from_slice(bytes))
    }
}

impl Write for Pipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self.append(bytes) {
            ControlFlow::Continue(()) => Ok(bytes.len()),
            ControlFlow::Break(()) => Err(io::ErrorKind::BrokenPipe.into()),
        }
    }

    /// Does nothing. The output writes out its buffer when that is full, and also after a short
    /// time if its flusher thread was started.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

fn flush_until_ended(state: &Mutex<State>, ended: &Receiver<()>) {
    while ended.recv_timeout(FLUSH_INTERVAL) == Err(RecvTimeoutError::Timeout) {
        let mut state = lock(state);
        if !state.buffer.is_empty() {
            state.write_out();
        }
    }
}

impl State {
    fn write_out(&mut self) {
        if self.stopped.is_none() {
            HAS_BEGUN.fetch_or(!self.buffer.is_empty(), Ordering::Relaxed);
            let written = self.sink.write_all(&self.buffer).and_then(|()| self.sink.flush());
            self.stopped = match written {
                Ok(()) => None,
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Some(Stopped::Closed),
                Err(error) => Some(Stopped::Failed(error)),
            };
        }
        self.buffer.clear();
    }

    fn flow(&self) -> ControlFlow<()> {
        match self.stopped {
            None => ControlFlow::Continue(()),
            Some(_) => ControlFlow::Break(()),
        }
    }
}

static HAS_BEGUN: AtomicBool = AtomicBool::new(false);

/// Whether any [`Output`] has written something out.
pub(crate) fn has_begun() -> bool {
    HAS_BEGUN.load(Ordering::Relaxed)
}

/// Number of calls to [`Watched`] writers that have begun, and that have ended.
static CALLS: [AtomicU64; 2] = [AtomicU64::new(0), AtomicU64::new(0)];

/// Standard output or standard error, whose reader may stall. See [`call_under_way`].
pub(crate) struct Watched<W>(pub W);

impl<W> Watched<W> {
    fn call<T>(&mut self, call: impl FnOnce(&mut W) -> T) -> T {
        let [begun, ended] = &CALLS;
        begun.fetch_add(1, Ordering::SeqCst);
        let result = call(&mut self.0);
        ended.fetch_add(1, Ordering::SeqCst);
        result
    }
}

impl<W: Write> Write for Watched<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.call(|sink| sink.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.call(W::flush)
    }
}

/// While a [`Watched`] writer is busy: a number that stays the same until one has returned.
pub(crate) fn call_under_way() -> Option<u64> {
    let [begun, ended] = CALLS.each_ref().map(|count| count.load(Ordering::SeqCst));
    (begun > ended).then_some(ended)
}

/// Writes to standard error. Errors are ignored, because there is nowhere left to report them.
pub(crate) fn tell(text: &str) {
    let mut stderr = Watched(io::stderr().lock());
    let _result = stderr.write_all(text.as_bytes()).and_then(|()| stderr.flush());
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A sink that fails with the given error, if any, and otherwise sends the bytes to the
    /// channel.
    struct TestSink(Option<io::ErrorKind>, Sender<Vec<u8>>);

    impl Write for TestSink {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            match self.0 {
                Some(kind) => Err(kind.into()),
                None => {
                    self.1.send(bytes.to_vec()).expect("a receiver");
                    Ok(bytes.len())
                }
            }
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn written_text_appears_even_if_nothing_follows() {
        let (sender, receiver) = channel();
        let mut output = Output::to(Box::new(TestSink(None, sender)));
        output.flush_periodically().expect("a thread");
        assert!(output.write("first\n").is_continue());
        let written = receiver.recv_timeout(Duration::from_secs(20)).expect("flushed when idle");
        assert_eq!(written, b"first\n");
        assert!(output.finish().is_ok());
    }

    #[test]
    fn written_text_appears_even_if_more_keeps_arriving() {
        let (sender, receiver) = channel();
        let mut output = Output::to(Box::new(TestSink(None, sender)));
        output.flush_periodically().expect("a thread");
        // These bytes never fill the buffer, so only the flusher can write them out.
        let has_appeared = (0..BUFFER_BYTES / 4).any(|_| {
            assert!(output.write("x").is_continue());
            receiver.recv_timeout(Duration::from_millis(1)).is_ok()
        });
        assert!(has_appeared);
        assert!(output.finish().is_ok());
    }

    #[test]
    fn a_full_buffer_is_written_out_at_once() {
        let (sender, receiver) = channel();
        let mut output = Output::to(Box::new(TestSink(None, sender)));
        assert!(output.write(&"x".repeat(BUFFER_BYTES)).is_continue());
        assert_eq!(receiver.try_recv().expect("written").len(), BUFFER_BYTES);
    }

    #[test]
    fn a_closed_pipe_and_a_full_disk_are_different_errors() {
        let end = |kind| {
            let mut output = Output::to(Box::new(TestSink(Some(kind), channel().0)));
            assert!(output.write("x").is_continue());
            assert!(output.flush().is_break());
            assert!(output.write("y").is_break());
            output.finish()
        };
        assert!(matches!(end(io::ErrorKind::BrokenPipe), Err(Stopped::Closed)));
        assert!(matches!(end(io::ErrorKind::StorageFull), Err(Stopped::Failed(_))));
    }
}
