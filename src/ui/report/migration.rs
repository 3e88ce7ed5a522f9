//! Shows the plan and the result of `migrate` as text.

use std::path::Path;

use schemars::JsonSchema;
use serde::Serialize;

use crate::migrate::{GroupPlan, Migration, Plan, Unconfirmed};
use crate::model::{Code, Durability, Findings, IndexRange};
use crate::store::Format;
use crate::ui::report::rollback::Rollback;
use crate::ui::report::table::detail;
use crate::ui::report::{Paint, findings, words};

/// The `result` field in the JSON output of `migrate`.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Migrated {
    #[serde(flatten)]
    pub migration: Migration,
    /// The tables and records that a rollback to redb writes without having seen an example; absent
    /// if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unconfirmed: Vec<Unconfirmed>,
    /// For an application's log: which rollback from FastLog will work.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) rollback: Option<Rollback>,
    /// For a fastlog target: the durability level with which it opens, which is -1, 0 or 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) durability: Option<i8>,
    /// Whether the node keeps a log that an earlier run has written. The plan then has no groups.
    pub(crate) keeps_existing_log: bool,
}

impl Migrated {
    /// The result of a run that has copied nothing, because the node's log at `path` is in `format`.
    pub(crate) fn of_existing_log(
        path: &Path,
        format: Format,
        durability: Option<Durability>,
    ) -> Migrated {
        let plan = Plan {
            from: format.to_string(),
            to: format.to_string(),
            target: path.to_string_lossy().into_owned(),
            groups: Vec::new(),
            losses: Vec::new(),
            accepted: Vec::new(),
            notes: Vec::new(),
            space_needed_bytes: 0,
            space_free_bytes: None,
            is_unconfirmed: false,
        };
        Migrated {
            migration: Migration { plan, copied: None, compared: None },
            unconfirmed: Vec::new(),
            rollback: None,
            durability: durability.map(Durability::as_i8),
            keeps_existing_log: true,
        }
    }
}

/// The lines that precede the result of a rollback, if the application may be unable to read it.
pub(crate) fn unconfirmed_text(
    unconfirmed: &[Unconfirmed],
    is_in_place: bool,
    paint: Paint,
) -> String {
    if unconfirmed.is_empty() {
        return String::new();
    }
    let names = Vec::from_iter(unconfirmed.iter().map(ToString::to_string)).join(", ");
    let advice = if is_in_place {
        "If the application then fails to start or to read its log, `raftlog revert` restores the FastLog."
    } else {
        "Keep the FastLog until the application has started."
    };
    format!(
        "{}  {}\n      Written as declared: raftlog has seen no example from the application.\n      {advice}\n",
        paint.warning("unconfirmed"),
        words::escaped_except_backslashes(&names)
    )
}

/// The plan of a dry run as text.
pub(crate) fn plan_text(plan: &Plan, found: &Findings, paint: Paint) -> String {
    plan_details(plan, paint) + &losses_text(plan, paint) + &findings::brief(found, paint)
}

/// The plan without its losses.
pub(crate) fn plan_details(plan: &Plan, paint: Paint) -> String {
    let mut text = format!("{}   {} -> {}\n", paint.strong("plan"), plan.from, plan.to);
    let mut line = |label: &str, value: &str| text.push_str(&detail(label, value));
    match plan.groups.as_slice() {
        [only] => line("entries", &group_words(only)),
        groups => {
            let sum = |of: fn(&GroupPlan) -> u64| groups.iter().map(of).sum::<u64>();
            let entries = words::count(sum(|group| group.entries), "entry", "entries");
            let payload = words::size(sum(|group| group.payload_bytes));
            let count = words::count(groups.len() as u64, "group", "groups");
            line("entries", &format!("{entries} in {count}, {payload} of payload"));
            for group in groups {
                line("", &format!("{}: {}", words::group(&group.group), group_words(group)));
            }
        }
    }
    let target = words::escaped_except_backslashes(&plan.target);
    let needed = words::size(plan.space_needed_bytes);
    let free = plan.space_free_bytes.map(|free| format!("{} free", words::size(free)));
    let free = free.unwrap_or("free space unknown".to_owned());
    line("writes", &format!("{target}, at most {needed}; {free}"));
    for note in &plan.notes {
        line("note", &words::escaped_except_backslashes(note));
    }
    for code in &plan.accepted {
        let title = Code::parse(code).map(|rule| format!(": {}", rule.title()));
        line("accepts", &format!("{code}{}", title.unwrap_or_default()));
    }
    text
}

/// The last line of a plan whose target lacks `count` logs of the source. Empty if it lacks none.
pub(crate) fn left_out_text(count: usize, paint: Paint) -> String {
    if count == 0 {
        return String::new();
    }
    let logs = words::count(count as u64, "other log", "other logs");
    format!("{}\n", paint.warning(format!("leaves out {logs}")))
}

/// The losses, one per line.
pub(crate) fn losses_text(plan: &Plan, paint: Paint) -> String {
    if plan.losses.is_empty() {
        return format!("{}\n", paint.good("loses nothing"));
    }
    let mut text = format!("{}\n", paint.strong("loses"));
    for loss in &plan.losses {
        let name = loss.name.as_str();
        let count = words::grouped(loss.count);
        let meaning = words::escaped_except_backslashes(&loss.meaning);
        let accepted =
            if loss.accepted { "accepted".to_owned() } else { paint.warning("would be lost") };
        text.push_str(&format!("  {name:<18}  {count:>9}  {accepted}: {meaning}\n"));
    }
    text
}

fn state_key_words(count: u64) -> String {
    let explanation = if count == 0 { "" } else { " (such as the vote)" };
    words::count(count, "state key", "state keys") + explanation
}

fn group_words(group: &GroupPlan) -> String {
    let state_keys = state_key_words(group.state_keys);
    if group.entries == 0 {
        return format!("none, {state_keys}");
    }
    let range = group.first_index.zip(group.last_index);
    let range = range.and_then(|(first, last)| IndexRange::new(first, last));
    let holes = match range.map_or(0, |range| range.count().saturating_sub(group.entries)) {
        0 => String::new(),
        holes => format!(" ({} missing)", words::count(holes, "index", "indexes")),
    };
    format!(
        "{}, {}{holes}, {} of payload, {state_keys}",
        words::index_span(group.first_index, group.last_index),
        words::count(group.entries, "entry", "entries"),
        words::size(group.payload_bytes)
    )
}

/// What a finished migration did, as text. `elapsed_ms` is how long the whole command took.
pub(crate) fn done_text(
    migration: &Migration,
    found: &Findings,
    elapsed_ms: u64,
    paint: Paint,
) -> String {
    let plan = &migration.plan;
    let (Some(copied), Some(compared)) = (&migration.copied, &migration.compared) else {
        // A dry run copies nothing.
        return plan_text(plan, found, paint);
    };
    let mut text = format!(
        "{}  {} -> {}   {}, {}, every field compared: {}\n      {}   {} in {}, synced   {}\n",
        paint.good("done"),
        plan.from,
        plan.to,
        words::count(compared.entries, "entry", "entries"),
        state_key_words(compared.state_keys),
        if compared.equal { "equal" } else { "DIFFERENT" },
        words::escaped_except_backslashes(&plan.target),
        words::size(copied.bytes),
        words::count(copied.files, "file", "files"),
        words::duration(elapsed_ms)
    );
    if !plan.losses.is_empty() {
        text.push_str(&losses_text(plan, paint));
    }
    for note in &plan.notes {
        text.push_str(&detail("note", &words::escaped_except_backslashes(note)));
    }
    text + &findings::brief(found, paint)
}
