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

/// A progress callback, called periodically while a store is opened. Returning `Break` cancels with
/// [`StoreError::Stopped`](crate::api::StoreError::Stopped).
pub type OpeningWatch<'w> = dyn FnMut(OpeningStep) -> ControlFlow<()> + 'w;

/// An [`OpeningWatch`] that ignores progress and never cancels.
pub fn unwatched(_: OpeningStep) -> ControlFlow<()> {
    ControlFlow::Continue(())
}
