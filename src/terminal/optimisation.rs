//! Whether speeds that this program measures say anything about an installed one.

/// The warning for a build without optimisation.
pub fn warning() -> Option<&'static str> {
    cfg!(debug_assertions).then_some(
        "this raftlog was built without optimisation, so the speeds that it measures are too low; \
         build it with cargo build --release",
    )
}
