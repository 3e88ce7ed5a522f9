//! Passes the results of appends from an engine's callbacks to the thread that appends.

use std::fmt::Display;
use std::sync::mpsc::{Receiver, Sender, channel};

use crate::Error;
use crate::cell::Engine;
use crate::engines::failed;

/// The group whose append is synced, or the engine's error message.
type Report = Result<u32, String>;

/// The queue of finished appends.
pub(crate) struct Completions {
    engine: Engine,
    sender: Sender<Report>,
    receiver: Receiver<Report>,
}

impl Completions {
    pub(crate) fn new(engine: Engine) -> Completions {
        let (sender, receiver) = channel();
        Completions { engine, sender, receiver }
    }

    /// The completion for one append to `group`.
    pub(crate) fn for_group(&self, group: u32) -> Completion {
        Completion { group, sender: Some(self.sender.clone()) }
    }

    /// Waits until an append is synced, and returns its group.
    pub(crate) fn wait(&self) -> Result<u32, Error> {
        let report = self.receiver.recv().map_err(|error| failed(self.engine)(&error))?;
        report.map_err(|message| failed(self.engine)(&message))
    }
}

/// Reports the result of one append. If an engine drops a completion without a result, the append
/// fails, so that [`Completions::wait`] does not block forever.
pub(crate) struct Completion {
    group: u32,
    sender: Option<Sender<Report>>,
}

impl Completion {
    pub(crate) fn finish(mut self, result: Result<(), impl Display>) {
        self.send(result);
    }

    fn send(&mut self, result: Result<(), impl Display>) {
        if let Some(sender) = self.sender.take() {
            let report = result.map(|()| self.group).map_err(|error| error.to_string());
            // After an error, the measurement ends without waiting for the other appends.
            let _may_have_no_receiver = sender.send(report);
        }
    }
}

impl Drop for Completion {
    fn drop(&mut self) {
        self.send(Err("the engine dropped a callback without calling it"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_or_dropped_completion_is_an_error() {
        let completions = Completions::new(Engine::FastLog);
        completions.for_group(1).finish(Err("broken"));
        drop(completions.for_group(2));
        completions.for_group(3).finish(Ok::<(), String>(()));
        assert!(completions.wait().is_err());
        assert!(completions.wait().is_err());
        assert_eq!(completions.wait().ok(), Some(3));
    }
}
