//! The documented paths, signatures and traits that release 0.6.0 added. Programs use them,
//! so this file must always compile: never adapt it to a library change.

#![allow(dead_code, deprecated, unused_imports, clippy::all)]

use std::fmt::Debug;
use std::path::Path;
use std::sync::Arc;
use schemars::JsonSchema;
use serde::Serialize;
use raftlog::{event, in_place, migrate, store, vfs};

use raftlog_jobs::{in_place as _};

fn in_in_place() {
    let _: fn(store::Format) -> in_place::Conversion = in_place::Conversion::to;
    let _: fn() -> in_place::Conversion = in_place::Conversion::rollback;
    let _: fn(&in_place::Conversion, &Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &mut dyn event::Observer) -> Result<in_place::Converted, in_place::Error> = in_place::Conversion::run;
    implements!(in_place::Changed: Clone + Debug + Eq + JsonSchema + Serialize + Send + Sync);
    implements!(in_place::Conversion: Clone + Debug + Send + Sync);
    implements!(in_place::Converted: Debug + Send + Sync);
    implements!(in_place::Effect: Clone + Copy + Debug + Eq + JsonSchema + Serialize + Send + Sync);
    implements!(in_place::Error: std::error::Error + From<migrate::Error> + From<store::StoreError> + Send + Sync);
}
