//! Tests of the simulated disk.

mod histories;
mod invariants;

use super::*;
