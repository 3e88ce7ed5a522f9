//! The public fields that release 0.7.0 added, with their types. Programs match on them,
//! so this file must always compile: never adapt it to a library change.

#![allow(dead_code, deprecated, clippy::all)]

use raftlog::{backup, verify};

shape!(backup::Provenance as It: It { scope, .. } => is!(scope: Option<backup::Scope>));
shape!(backup::Scope as It: It { log_only, left_out, left_out_count, state_checked, .. } => is!(log_only: bool, left_out: Vec<String>, left_out_count: Option<u64>, state_checked: bool));
shape!(verify::Report as It: It { is_state_unchecked, .. } => is!(is_state_unchecked: bool));
