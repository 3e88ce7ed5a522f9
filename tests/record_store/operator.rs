//! The operator's commands on a data directory, with no further flag.

use std::path::Path;

use serde_json::Value;

use crate::support::{raftlog, result_of, run_json, text};

const EXIT_WITH_WARNINGS: i32 = 3;

/// Why a node did not make its way to the store and back.
#[derive(Debug)]
pub enum Failure {
    Refused(String),
    /// The node's rows or keys differ from the application's.
    Wrong(String),
}

/// Goes on after a warning, so that a question does not hide a refusal or a wrong result.
#[derive(Default)]
pub struct Operator {
    /// The warnings, and the forecasts that leave a question open. A test must fail if there are any.
    pub questions: Vec<String>,
}

/// The error, and the findings that are warnings or errors.
fn problems(report: &Value) -> String {
    let mut problems = Vec::from_iter(report["error"]["message"].as_str().map(str::to_owned));
    for finding in report["findings"].as_array().unwrap() {
        if finding["severity"] != "info" {
            problems.push(format!("{} {}", finding["code"], finding["message"]));
        }
    }
    problems.join("; ")
}

impl Operator {
    fn run(&mut self, command: &str, dir: &Path, flags: &[&str]) -> Result<Value, Failure> {
        let (code, report) = run_json(&[&[command, text(dir)], flags].concat());
        let what = format!("{command} exits with {code}: {}", problems(&report));
        match code {
            0 => {}
            EXIT_WITH_WARNINGS => self.questions.push(what),
            _ => return Err(Failure::Refused(what)),
        }
        Ok(report)
    }

    fn check_forecast(&mut self, report: &Value) {
        let forecast = &report["result"]["rollback"];
        if forecast["route"] != "migrate" {
            self.questions.push(format!("{} forecasts {forecast}", report["command"]));
        }
    }

    pub fn migrate(&mut self, dir: &Path) -> Result<(), Failure> {
        let report = self.run("migrate", dir, &["--in-place", "--own-records"])?;
        self.check_forecast(&report);
        self.verify(dir)
    }

    pub fn verify(&mut self, dir: &Path) -> Result<(), Failure> {
        self.run("verify", dir, &[]).map(drop)
    }

    /// Checks the node and the forecast, and then rolls the node back.
    pub fn roll_back(&mut self, dir: &Path) -> Result<(), Failure> {
        self.verify(dir)?;
        let report = self.run("inspect", dir, &[])?;
        self.check_forecast(&report);
        self.run("rollback", dir, &[]).map(drop)
    }
}

/// The layout of a node on redb, as printed. It may have guesses, which cause a warning.
pub fn layout(dir: &Path) -> Result<String, Failure> {
    let (code, out, err) = result_of(&raftlog(["inspect", text(dir), "--layout"]));
    if code != 0 && code != EXIT_WITH_WARNINGS {
        return Err(Failure::Refused(format!("inspect --layout exits with {code}: {err}")));
    }
    Ok(out)
}
