//! The flags with which a script passes its variables to a part.

use std::path::PathBuf;

use clap::Args;
use clap::builder::TypedValueParser;
use raftlog_jobs::failure::{Failure, Kind, Result};
use raftlog_jobs::runbook::steps as job;
use raftlog_jobs::runbook::steps::Part;

use crate::line::flags::one_of;

/// The script's variables, for one node.
#[derive(Debug, Args)]
pub struct Settings {
    /// Used by the generated scripts: run this part of a step on one node
    #[arg(long, hide = true, requires_all = ["node_name", "data", "log", "new_log", "backups"])]
    #[arg(value_parser = part_named())]
    pub part: Option<Part>,
    /// For --part: the name of the node
    #[arg(long = "with-name", hide = true, requires = "part")]
    pub node_name: Option<String>,
    /// For --part: DATA
    #[arg(long = "with-data", hide = true, requires = "part")]
    pub data: Option<PathBuf>,
    /// For --part: LOG
    #[arg(long = "with-log", hide = true, requires = "part")]
    pub log: Option<PathBuf>,
    /// For --part: NEW_LOG
    #[arg(long = "with-new-log", hide = true, requires = "part")]
    pub new_log: Option<PathBuf>,
    /// For --part: STATE
    #[arg(long = "with-state", hide = true, requires = "part")]
    pub state: Option<PathBuf>,
    /// For --part: SCHEMA
    #[arg(long = "with-schema", hide = true, requires = "part")]
    pub schema: Option<String>,
    /// For --part: REDB_FORMAT
    #[arg(long = "with-file-format", hide = true, requires = "part")]
    pub file_format: Option<String>,
    /// For --part: LAYOUT
    #[arg(long = "with-layout", hide = true, requires = "part")]
    pub layout: Option<String>,
    /// For --part: KEYS
    #[arg(long = "with-keys", hide = true, requires = "part")]
    pub keys: Option<String>,
    /// For --part: all steps of this run
    #[arg(long = "with-steps", hide = true, requires = "part", value_delimiter = ' ')]
    pub steps: Vec<String>,
    /// For --part and --plan-for: BACKUPS
    #[arg(long = "with-backups", hide = true)]
    pub backups: Option<PathBuf>,
}

fn part_named() -> impl TypedValueParser<Value = Part> {
    one_of(&Part::ALL, |(_, name)| name).map(|(part, _)| part)
}

impl Settings {
    /// The settings as the job takes them.
    pub fn of_node(&self, keep: Option<&str>) -> Result<job::Settings> {
        let Settings {
            node_name: Some(name),
            data: Some(data),
            backups: Some(backups),
            log: Some(log),
            new_log: Some(new_log),
            ..
        } = self
        else {
            return Err(Failure::new(Kind::Usage, "--part needs the settings of a node"));
        };
        Ok(job::Settings {
            name: name.clone(),
            data: data.clone(),
            log: log.clone(),
            new_log: new_log.clone(),
            backups: backups.clone(),
            state: self.state.clone(),
            schema: self.schema.clone(),
            file_format: self.file_format.clone(),
            layout: self.layout.clone(),
            keys: self.keys.clone(),
            keep: keep.map(str::to_owned),
            steps: self.steps.clone(),
        })
    }
}
