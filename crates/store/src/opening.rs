//! The callback that reports progress while a store is opened.

use std::ops::ControlFlow;

/// How much of a store was read while opening it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpeningStep {
    /// Bytes read so far.
    pub done_bytes: u64,
    /// Total bytes to read.
    pub total_bytes: u64,
}

/// A callback that is called periodically with the progress. Returning `Break` cancels the opening
/// with [`StoreError::Stopped`](crate::StoreError::Stopped).
pub type OpeningWatch<'w> = dyn FnMut(OpeningStep) -> ControlFlow<()> + 'w;

/// Ignores the progress and never stops the opening.
pub fn unwatched(_: OpeningStep) -> ControlFlow<()> {
    ControlFlow::Continue(())
}
