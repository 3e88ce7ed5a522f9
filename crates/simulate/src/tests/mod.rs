//! Tests of the engine in situations that `simulate` does not cover. They reuse the simulator's
//! workload generator and its oracle, which computes what the log must contain.

mod crashes;
mod model;

/// How much a test tries: `full` if `RAFTLOG_TESTS` is `deep`, otherwise `sample`.
pub fn amount<T>(sample: T, full: T) -> T {
    match std::env::var("RAFTLOG_TESTS").as_deref() {
        Err(_) | Ok("quick" | "ci") => sample,
        Ok("deep") => full,
        Ok(other) => panic!("RAFTLOG_TESTS={other}: write quick, ci or deep"),
    }
}
