//! Runs futures on Tokio.

use std::pin::{Pin, pin};

/// Runs `future` on a new runtime.
pub fn block_on<T>(future: impl Future<Output = T>) -> T {
    let mut output = None;
    run(pin!(async { output = Some(future.await) }));
    output.expect("the future has ended")
}

/// Not generic, because the runtime would be compiled again for each type of future.
fn run(future: Pin<&mut dyn Future<Output = ()>>) {
    tokio::runtime::Builder::new_current_thread().build().expect("a runtime").block_on(future);
}
