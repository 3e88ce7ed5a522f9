//! Which commands of Nomad do the same without an earlier one. Only variables and jobs are followed.
//! The evaluations, deployments and allocations of a job count as part of it.

#![expect(clippy::indexing_slicing, reason = "a missing field of a JSON value reads as null")]

use serde_json::Value;

use crate::servers::decoders::{NOMAD, Values, keys_at};
use crate::servers::undo::{IsIndependent, Skipped};

/// How the names of the requests begin that read neither a job nor a variable. To delete a namespace, a
/// pool or a root key is not among them: what comes back may need it.
#[rustfmt::skip]
const APART: [&str; 16] = [
    "ACL", "Autopilot", "BatchNodeUpdateDrain", "ClusterMetadata", "NamespaceUpsert",
    "NodeBatchDeregister", "NodeDeregister", "NodePoolUpsert", "NodeRegister", "NodeUpdate",
    "OneTimeToken", "RootKeyMetaUpsert", "SchedulerConfig", "ServiceRegistration",
    "UpsertNodeEvents", "WrappedRootKeysUpsert",
];
/// Likewise, those that record the work on each job without reading another one.
#[rustfmt::skip]
const SCHEDULING: [&str; 7] = [
    "Alloc", "ApplyPlanResults", "Deployment", "Eval", "ReconcileJobSummaries",
    "ServiceIdentityAccessor", "VaultAccessor",
];
/// Likewise, those on volumes, whose claims and plugins jobs share.
const VOLUMES: [&str; 3] = ["CSI", "HostVolume", "TaskGroupHostVolume"];

enum Command {
    /// It is plain if it has neither a condition nor a lock.
    Variable {
        path: String,
        is_plain: bool,
    },
    /// Changes these jobs or their versions.
    Jobs(Vec<String>, Change),
    Scheduling,
    /// Ties jobs to each other, by a volume or a preemption.
    AcrossJobs,
    Apart,
    Unknown,
}

#[derive(Clone, Copy)]
enum Change {
    Register,
    Purge,
    Other,
}

pub(super) fn independent_of(skipped: &Skipped<'_>) -> IsIndependent {
    use Command::{AcrossJobs, Apart, Jobs, Scheduling, Variable};
    let skipped = command(skipped.payload);
    Box::new(move |later| match (&skipped, &command(later)) {
        (Variable { path, is_plain }, Variable { path: other, is_plain: is_other_plain }) => {
            path != other || (*is_plain && *is_other_plain)
        }
        // A purge leaves nothing of a job, whichever versions it had.
        (Jobs(_, Change::Register), Jobs(_, Change::Purge))
        | (Variable { .. }, Jobs(..) | Scheduling | AcrossJobs | Apart)
        | (Jobs(..) | Scheduling | AcrossJobs, Variable { .. })
        | (Jobs(..), Scheduling | Apart) => true,
        (Jobs(skipped, _), Jobs(later, _)) => !later.iter().any(|it| skipped.contains(it)),
        _ => false,
    })
}

fn command(payload: &[u8]) -> Command {
    let decoded = (NOMAD.command)(payload, Values::Sizes).unwrap_or_default();
    let (name, body) = (decoded["message"].as_str().unwrap_or_default(), &decoded["body"]);
    let is_among = |beginnings: &[&str]| beginnings.iter().any(|it| name.starts_with(it));
    let preempts = !keys_at(body, &["AllocsPreempted.ID", "NodePreemptions.ID"]).is_empty();
    let reverts_job = name.starts_with("Deployment") && body["Job"].is_object();
    match name {
        _ if !body.is_object() => Command::Unknown,
        "VarApplyState" => variable(body).unwrap_or(Command::Unknown),
        "JobRegister" => jobs(body, Change::Register),
        "JobDeregister" if body["Purge"] == true => jobs(body, Change::Purge),
        _ if reverts_job || is_among(&["Job", "ScalingEvent"]) => jobs(body, Change::Other),
        _ if preempts || is_among(&VOLUMES) => Command::AcrossJobs,
        _ if is_among(&SCHEDULING) => Command::Scheduling,
        _ if is_among(&APART) => Command::Apart,
        _ => Command::Unknown,
    }
}

fn variable(body: &Value) -> Option<Command> {
    let is_plain =
        matches!(body["Op"].as_str()?, "set" | "delete") && body["Var"]["Lock"].is_null();
    Some(Command::Variable { path: body["Var"]["Path"].as_str()?.to_owned(), is_plain })
}

/// A periodic or dispatched job, `PARENT/…`, counts as its parent. Namespace and case are ignored,
/// which can only refuse more.
fn jobs(body: &Value, change: Change) -> Command {
    let family = |id: &String| id.split('/').next().unwrap_or_default().to_lowercase();
    let ids = keys_at(body, &["Job.ID", "JobID", "Jobs", "Eval.JobID"]);
    if ids.is_empty() {
        Command::Unknown
    } else {
        Command::Jobs(ids.iter().map(family).collect(), change)
    }
}
