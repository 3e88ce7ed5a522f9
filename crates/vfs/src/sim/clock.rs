//! A clock for tests and simulations.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use crate::Clock;

/// A clock that moves only when the program sleeps on it or advances it. Clones show the same time.
#[derive(Clone, Debug)]
pub struct SimClock {
    elapsed: Arc<Mutex<Duration>>,
    /// The initial wall-clock time, measured from the Unix epoch.
    wall_start: Duration,
}

impl SimClock {
    /// A clock that begins at 2023-11-14T22:13:20Z.
    pub fn new() -> SimClock {
        SimClock::starting_at(Duration::from_secs(1_700_000_000))
    }

    /// A clock that begins at `wall_start`, measured from the Unix epoch.
    pub(crate) fn starting_at(wall_start: Duration) -> SimClock {
        SimClock { elapsed: Arc::default(), wall_start }
    }

    /// Moves the clock forward.
    pub fn advance(&self, duration: Duration) {
        let mut elapsed = self.elapsed.lock().unwrap_or_else(PoisonError::into_inner);
        *elapsed = elapsed.saturating_add(duration);
    }
}

impl Default for SimClock {
    fn default() -> SimClock {
        SimClock::new()
    }
}

impl Clock for SimClock {
    fn monotonic(&self) -> Duration {
        *self.elapsed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn wall(&self) -> Duration {
        self.wall_start.saturating_add(self.monotonic())
    }

    fn sleep(&self, duration: Duration) {
        self.advance(duration);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sleeping_and_advancing_move_all_clones() {
        let clock = SimClock::new();
        let copy = clock.clone();
        assert_eq!(clock.monotonic(), Duration::ZERO);
        clock.sleep(Duration::from_millis(30));
        clock.advance(Duration::from_millis(12));
        assert_eq!(copy.monotonic(), Duration::from_millis(42));
        assert_eq!(copy.wall(), Duration::from_millis(1_700_000_000_042));
    }
}
