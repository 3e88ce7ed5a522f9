//! Whether speeds that this program measures say anything about an installed one.

/// The warning for a build without optimisation. `debug_assertions` cannot tell, because the
/// profile `dev` turns them off.
pub fn warning() -> Option<&'static str> {
    matches!(env!("RAFTLOG_OPT_LEVEL"), "0").then_some(
        "this raftlog was built without optimisation, so the speeds that it measures are too low; \
         build it with cargo build --release",
    )
}
