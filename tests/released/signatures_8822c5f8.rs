//! The documented paths, constants and traits that release 0.7.0 added. Programs use them,
//! so this file must always compile: never adapt it to a library change.

#![allow(dead_code, deprecated, unused_imports, clippy::all)]

use std::fmt::Debug;
use schemars::JsonSchema;
use serde::Serialize;
use serde::de::DeserializeOwned;
use raftlog::{backup, model};

use raftlog_jobs::backup::{Scope as _};

fn in_backup() {
    implements!(backup::Scope: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + Ord + Serialize + Send + Sync);
}

fn in_model() {
    let _: model::Rule = model::Rule::RESUMING_LEADER;
}
