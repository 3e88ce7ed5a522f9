//! The operator's commands on a data directory, with no further flag.

use std::path::Path;

use serde_json::Value;

use crate::support::{raftlog, result_of, run_json, text};

/// Why a node did not make its way to the store and back.
#[derive(Debug)]
pub enum Failure {
    /// A command has warned, or has left a question about the rollback open.
    Asked(String),
    Refused(String),
    /// The redb file differs from the application's.
    Wrong(String),
}

const EXIT_WITH_WARNINGS: i32 = 3;

/// Runs a command that must exit with 0, and returns its result.
fn run(command: &str, dir: &Path, flags: &[&str]) -> Result<Value, Failure> {
    let (code, mut report) = run_json(&[&[command, text(dir)], flags].concat());
    let what = format!("{command} exits with {code}: {} {}", report["error"], report["findings"]);
    match code {
        0 => Ok(report["result"].take()),
        EXIT_WITH_WARNINGS => Err(Failure::Asked(what)),
        _ => Err(Failure::Refused(what)),
    }
}

fn check_forecast(command: &str, result: &Value) -> Result<(), Failure> {
    let forecast = &result["rollback"];
    if forecast["route"] != "migrate" {
        return Err(Failure::Asked(format!("{command} forecasts {forecast}")));
    }
    Ok(())
}

pub fn migrate(dir: &Path) -> Result<(), Failure> {
    check_forecast("migrate", &run("migrate", dir, &["--in-place", "--own-records"])?)?;
    verify(dir)
}

pub fn verify(dir: &Path) -> Result<(), Failure> {
    run("verify", dir, &[]).map(drop)
}

/// Checks the node and the forecast, and then rolls the node back.
pub fn roll_back(dir: &Path) -> Result<(), Failure> {
    verify(dir)?;
    check_forecast("inspect", &run("inspect", dir, &[])?)?;
    run("rollback", dir, &[]).map(drop)
}

/// The layout of a node on redb, as printed. It may have guesses, which cause a warning.
pub fn layout(dir: &Path) -> Result<String, Failure> {
    let (code, out, err) = result_of(&raftlog(["inspect", text(dir), "--layout"]));
    if code != 0 && code != EXIT_WITH_WARNINGS {
        return Err(Failure::Refused(format!("inspect --layout exits with {code}: {err}")));
    }
    Ok(out)
}
