//! What a step has cost. Each step runs in a process of its own.

use std::fs;

use nix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};

use crate::Result;

#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Usage {
    pub processor_seconds: f64,
    pub read_bytes: u64,
    pub peak_memory_bytes: u64,
}

impl Usage {
    pub fn of_this_process() -> Result<Usage> {
        let time = std::time::Duration::from(clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID)?);
        Ok(Usage {
            processor_seconds: time.as_secs_f64(),
            read_bytes: counter("/proc/self/io", "rchar:")?,
            peak_memory_bytes: counter("/proc/self/status", "VmHWM:")? * 1024,
        })
    }
}

fn counter(path: &str, name: &str) -> Result<u64> {
    let text = fs::read_to_string(path)?;
    let mut from_name = text.split_whitespace().skip_while(|word| *word != name);
    let value = from_name.nth(1).ok_or_else(|| format!("{path} has no {name}"))?;
    Ok(value.parse()?)
}
