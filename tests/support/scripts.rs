//! Nodes and logs for tests that are written as shell scripts.

use std::fs;

use crate::support::archives;
use crate::support::case::Case;

impl Case {
    /// With the data directories `n` (Nomad, whose log has every entry) and `d` (Dkron).
    pub fn with_two_servers() -> Case {
        let case = Case::empty().in_bash();
        for (fixture, name) in [("nomad-bolt", "n"), ("dkron-single", "d")] {
            archives::unpack(fixture, &case.dir);
            fs::rename(case.path(fixture), case.path(name)).unwrap();
        }
        case
    }

    /// Writes `f.db`, a log of raft-fastlog with these payloads.
    pub fn write_log(&self, payloads: &[&[u8]]) {
        let number = |value: usize| (value as u64).to_le_bytes();
        let mut log = [&b"("[..], &number(11), b"CurrentTerm", &number(8), &number(1)].concat();
        for (at, payload) in payloads.iter().enumerate() {
            let head =
                [&b"["[..], &number(1), &number(at + 1), &number(1), &[0], &number(payload.len())];
            log.extend_from_slice(&head.concat());
            log.extend_from_slice(payload);
        }
        fs::write(self.path("f.db"), log).unwrap();
    }
}
