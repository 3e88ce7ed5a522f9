//! The variants and public fields that release 0.6.0 added, with their types. Programs match on
//! them, so this file must always compile: never adapt it to a library change.

#![allow(dead_code, deprecated, clippy::all)]

use std::path::PathBuf;
use raftlog::{in_place, migrate, model, repair};

shape!(in_place::Changed as It: It { effect, number, paths, kept, loses, conditions, is_revert, .. } => is!(effect: in_place::Effect, number: Option<u64>, paths: Vec<String>, kept: Vec<String>, loses: Vec<&'static str>, conditions: Vec<String>, is_revert: bool));
shape!(in_place::Conversion as It: It { request, target, other_tables_to, other_tables_from, .. } => is!(request: migrate::Request, target: Option<PathBuf>, other_tables_to: Option<PathBuf>, other_tables_from: Option<PathBuf>));
shape!(in_place::Converted as It: It { changed, outcome, .. } => is!(changed: in_place::Changed, outcome: Option<migrate::Outcome>));
shape!(in_place::Effect as It: It::Applied => (), It::Reverted => (), It::AlreadyDone => (), It::Planned => (), _ => ());
shape!(in_place::Error as It: It::Copy(f0) => is!(f0: migrate::Error), It::Change(_) => (), _ => ());
shape!(repair::Account as It: It { raised_commits, .. } => is!(raised_commits: Vec<model::LogIndex>));
