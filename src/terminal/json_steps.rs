//! Steps, remedies and options as the JSON has them, with their commands printed.

use raftlog_jobs::advice::remedy::{LostEntries, WordedRemedy};
use raftlog_jobs::advice::{Audience, Step, WordedOption};
use raftlog_jobs::assess;
use schemars::JsonSchema;
use serde::Serialize;

use crate::line::printing::printed;

/// One thing to do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "Step")]
pub struct JsonStep {
    /// What to do, or under which condition; null if the command needs no explanation.
    pub say: Option<String>,
    /// The command for `sh`; null if the step must be done manually.
    pub command: Option<String>,
}

/// What to do about a finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "Remedy")]
pub struct JsonRemedy {
    /// Its name, in kebab-case. The list of names may grow.
    name: &'static str,
    /// What is lost afterwards: `nothing`, `torn-write`, `vote`, `unproven-entries`, `own-copy`,
    /// `later-writes` or `own-copy-or-later-writes`.
    loses: &'static str,
    /// The entries that are lost afterwards, as far as their indexes are known.
    lost: Vec<LostEntries>,
    /// The steps, in order.
    steps: Vec<JsonStep>,
}

/// One thing that can be done with a node.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Option")]
pub struct JsonOption {
    #[serde(flatten)]
    remedy: JsonRemedy,
    /// What it does.
    kind: assess::Kind,
    /// The values that `--allow-loss` must have.
    consent: Vec<&'static str>,
    /// What the operator has not given yet.
    needs: Vec<assess::Need>,
    /// What the operator must observe when starting the server.
    conditions: Vec<String>,
}

pub fn json_steps(steps: &[Step]) -> Vec<JsonStep> {
    steps.iter().map(JsonStep::from).collect()
}

impl From<&Step> for JsonStep {
    fn from(step: &Step) -> JsonStep {
        let say = step.say.clone().filter(|_| step.audience != Audience::People);
        // A script that runs every command must not find this one.
        let say = match (say, step.command_for_person.as_ref().map(printed)) {
            (Some(say), Some(command)) => Some(format!("{say}: {command}")),
            (None, Some(command)) => Some(format!("or run {command}")),
            (say, None) => say,
        };
        JsonStep { say, command: step.command.as_ref().map(printed) }
    }
}

impl From<&WordedRemedy> for JsonRemedy {
    fn from(remedy: &WordedRemedy) -> JsonRemedy {
        JsonRemedy {
            name: remedy.name,
            loses: remedy.loses,
            lost: remedy.lost.clone(),
            steps: json_steps(&remedy.steps),
        }
    }
}

impl From<&WordedOption> for JsonOption {
    fn from(option: &WordedOption) -> JsonOption {
        JsonOption {
            remedy: JsonRemedy::from(&option.remedy),
            kind: option.kind,
            consent: option.consent.names(),
            needs: option.needs.clone(),
            conditions: option.conditions.clone(),
        }
    }
}
