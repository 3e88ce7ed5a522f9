//! Shows the plan and the result of `migrate` as text.

use raftlog_jobs::advice::Locations;
use raftlog_jobs::migrate::{GroupPlan, Migration, Plan, Unconfirmed};
use raftlog_jobs::words;
use raftlog_model::{Code, Findings, IndexRange};

use crate::terminal::findings;
use crate::terminal::style::Paint;
use crate::terminal::table::detail;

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
pub(crate) fn plan_text(
    plan: &Plan,
    found: &Findings,
    locations: &Locations,
    paint: Paint,
) -> String {
    plan_details(plan, paint)
        + &losses_text(plan, paint)
        + &findings::brief(found, locations, paint)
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
    locations: &Locations,
    paint: Paint,
) -> String {
    let plan = &migration.plan;
    let (Some(copied), Some(compared)) = (&migration.copied, &migration.compared) else {
        // A dry run copies nothing.
        return plan_text(plan, found, locations, paint);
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
    text + &findings::brief(found, locations, paint)
}
