//! Cases: the identifiers of simulated crashes, such as `7f3a:118:37`, which `--replay` accepts.

use std::fmt;
use std::str::FromStr;

use crate::faults::DeviceFault;
use raftlog_vfs::sim::{ImageNo, Seed};

/// A simulated crash: `7f3a:118:37` cuts the power at point 118 of the run with seed 7f3a, and
/// leaves image 37. A point is a moment of the run. An image is one state of the disk that a power
/// cut at this point may leave.
///
/// Together with the run's flags, a case reproduces the same bytes on every machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Case {
    /// Seed of the run.
    pub seed: Seed,
    /// The device fault that is injected during or after the run, if any.
    pub fault: Option<DeviceFault>,
    /// The point at which the crash happens, counted from 0.
    pub point: usize,
    /// The image number. `None` means that the process died but the power stayed on, so everything
    /// that was written survives.
    pub image: Option<ImageNo>,
    /// Point and image of a second crash, during or after the recovery from the first. Empty if
    /// there is no second crash. There is never a third one.
    pub then: Vec<(usize, ImageNo)>,
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}", self.seed.0)?;
        if let Some(fault) = self.fault {
            write!(f, "+{fault}")?;
        }
        write!(f, ":{}", self.point)?;
        if let Some(image) = self.image {
            write!(f, ":{}", image.0)?;
        }
        for (point, image) in &self.then {
            write!(f, "/{point}:{}", image.0)?;
        }
        Ok(())
    }
}

impl FromStr for Case {
    type Err = String;

    fn from_str(text: &str) -> Result<Case, String> {
        // Parse the fault first, because its error message lists the known faults.
        if let Some((_, fault)) = text.split(':').next().and_then(|run| run.split_once('+')) {
            fault.parse::<DeviceFault>()?;
        }
        parse_case(text).ok_or_else(|| {
            "write SEED[+FAULT@CALL]:POINT[:IMAGE][/POINT:IMAGE], as printed in a report: \
             7f3a:118:37"
                .to_owned()
        })
    }
}

fn parse_case(text: &str) -> Option<Case> {
    let mut crashes = text.split('/');
    let mut first = crashes.next()?.split(':');
    let run = first.next()?;
    let (seed, fault) = match run.split_once('+') {
        Some((seed, fault)) => (seed, Some(fault.parse().ok()?)),
        None => (run, None),
    };
    let seed = Seed(u64::from_str_radix(seed, 16).ok()?);
    let point = first.next()?.parse().ok()?;
    let image = match first.next() {
        Some(number) => Some(ImageNo(number.parse().ok()?)),
        None => None,
    };
    let then = crashes
        .map(|second| {
            let (point, image) = second.split_once(':')?;
            Some((point.parse().ok()?, ImageNo(image.parse().ok()?)))
        })
        .collect::<Option<Vec<_>>>()?;
    // A second crash needs an image of the first one.
    let is_valid =
        first.next().is_none() && then.len() <= 1 && (then.is_empty() || image.is_some());
    is_valid.then_some(Case { seed, fault, point, image, then })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_cases_round_trip_and_invalid_ones_are_refused() {
        let without_fault = ["7f3a:118", "7f3a:118:37", "0:0:0/3:511", "ffffffffffffffff:1:2/3:4"];
        let with_fault = ["7f3a+sync-eio@42:118", "1+write-enospc@0:1:2/3:4", "1+read-eio@7:9"];
        for text in without_fault.into_iter().chain(with_fault) {
            assert_eq!(text.parse::<Case>().expect("a case").to_string(), text);
        }
        for wrong in
            ["", "7f3a", "x:1", "1:", "1:2:", "1:2:3:4", "1:2/3:4", "1:2:3/4", "1:2:3/4:5/6:7"]
        {
            assert!(wrong.parse::<Case>().is_err(), "{wrong}");
        }
        for wrong in ["1+sync-eio:2", "1+sync-eio@:2", "1+fire@4:2", "1+:2", "+sync-eio@4:2"] {
            assert!(wrong.parse::<Case>().is_err(), "{wrong}");
        }
        let error = "1+fire@4:2".parse::<Case>().expect_err("no such fault");
        assert!(error.contains("sync-eio") && error.contains("write-enospc"), "{error}");
    }
}
