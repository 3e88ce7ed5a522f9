//! Shows the result of `repair` as text: what was saved, what is missing, and what to do next.

use raftlog_jobs::advice::Locations;
use raftlog_jobs::advice::remedy::sentences_of;
use raftlog_jobs::repair::{Account, GroupRepair, Repair, Wholeness};
use raftlog_jobs::words;
use raftlog_model::remedy::{Advice, Remedy};
use raftlog_model::{Code, Findings, GroupId};
use raftlog_store::Format;
use raftlog_store::snapshots::{corrects_state, is_hashicorp_format};
use schemars::JsonSchema;
use serde::Serialize;

use crate::commands::repair::bases;
use crate::terminal::changed::REFUSED_HEADING;
use crate::terminal::findings;
use crate::terminal::style::Paint;
use crate::terminal::table::detail;

/// Maximum number of groups that are described; the others are only counted.
const GROUPS_SHOWN: usize = 10;
const PERHAPS_COMPLETE: &str = "complete, as far as raftlog can tell";

/// The `result` field in the JSON output of `repair`.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Repair")]
pub(crate) struct Outcome {
    #[serde(flatten)]
    pub(crate) repair: Repair,
    #[serde(flatten)]
    pub(crate) account: Account,
}

impl Outcome {
    pub(crate) fn new(mut repair: Repair, account: Account) -> Outcome {
        // The remedy for a torn end is the new log, so the job does not count it as missing entries.
        if account.torn_end {
            (repair.open_end, repair.covered_by_snapshot) = (true, false);
            repair.groups.iter_mut().for_each(|group| group.open_end = true);
        }
        Outcome { repair, account }
    }
}

/// Explains why some entries or state in the repaired log could not be proven correct.
fn unproven_words(repair: &Repair) -> &'static str {
    match repair.format.as_str() {
        "fastlog" | "raft-engine" | "raft-fastlog" => {
            "not verified, because the damage may have changed this part: compare with another \
             node's log"
        }
        _ => "could not be checked: the page checksum is lost, so corruption would go unnoticed",
    }
}

/// How the report on a new log begins.
#[derive(Clone, Copy)]
pub(crate) enum Heading<'h> {
    /// `pointer` leads to a better option than the new log.
    Verdict { source: &'h str, out: &'h str, pointer: Option<&'h str> },
    /// The log was not written.
    Refused,
}

/// Renders the result of a repair, with the `advice` for a node that gets the new log.
pub(crate) fn report(
    heading: Heading<'_>,
    repair: &Repair,
    account: &Account,
    advice: Option<&Advice>,
    found: &Findings,
    locations: &Locations,
    paint: Paint,
) -> String {
    // A file that was cut looks like an incomplete write.
    let is_cut = found.with_code(Code::TORN_WRITE) > 0 && repair.wholeness() == Wholeness::Whole;
    let mut text = match heading {
        Heading::Verdict { source, out, pointer } => {
            let [source, out] = [source, out].map(words::escaped_except_backslashes);
            let paths = if source == out { source } else { format!("{source} -> {out}") };
            let (word, meaning) = verdict(repair, account, is_cut, paint);
            let pointer = pointer.map(|it| detail("first", it)).unwrap_or_default();
            format!("{word}  {paths}: {meaning}\n{pointer}")
        }
        Heading::Refused => REFUSED_HEADING.to_owned(),
    };
    let mut line = |label: &str, value: &str| text.push_str(&detail(label, value));
    let entries = |count| words::count(count, "entry", "entries");
    // The verdict on a complete log has its size.
    let has_details =
        !paint.is_brief || repair.wholeness() != Wholeness::Whole || !account.is_settled();
    if has_details || repair.from_commit_before + repair.from_orphans > 0 {
        let run = words::index_span(repair.first_index, repair.last_index);
        let saved = words::entries_with_payload(repair.entries, repair.payload_bytes);
        line("entries", &format!("{run}   {saved}   {}", repair.format));
    }
    let format = Format::ALL.into_iter().find(|format| format.as_str() == repair.format);
    let orphans = match format.is_some_and(|format| format.puts_files_aside()) {
        true => "recovered from files that the server had moved aside",
        false => "recovered from orphaned pages",
    };
    for (count, what) in [
        (repair.from_commit_before, "recovered from the previous database commit"),
        (repair.from_orphans, orphans),
        (repair.unchecked.saturating_sub(account.zeroed_after_snapshot), unproven_words(repair)),
    ] {
        if count > 0 {
            line("", &format!("{} {what}", entries(count)));
        }
    }
    if !repair.mended.is_empty() {
        let count = words::count(repair.mended.len() as u64, "location", "locations");
        line("corrected", &format!("{count} had wrong bytes, which are fixed in the new log"));
    }
    let effect = if repair.misses_entries() { "" } else { "; no entry is missing because of it" };
    for renewed in &repair.renewed {
        line("recreated", &(words::escaped_except_backslashes(&renewed.reason) + effect));
    }
    let has_lost_all = repair.groups.is_empty() && !account.is_settled();
    for state in state_lines(repair).into_iter().filter(|_| !has_lost_all && has_details) {
        line("state", &state);
    }
    for doubt in zeroed_lines(repair, account) {
        line("uncertain", &doubt);
    }
    if is_cut && !account.torn_end {
        line(
            "",
            "if the file was truncated rather than left incomplete by a crash, later entries or a \
             later vote may be missing",
        );
    }
    for kept in kept_lines(repair, account) {
        line("kept", &kept);
    }
    if let Some(term) = account.raised_term {
        line(
            "",
            &format!("the new log gets term {term}, the highest term recorded in the node's files"),
        );
    }
    for commit in &account.raised_commits {
        line("raised", &format!("the commit index to {commit}, which the snapshot covers"));
    }
    let lost_names = repair.lost_names();
    if let Some(first) = lost_names.first() {
        let groups = match lost_names.len() {
            1 => format!("a group lost its name and is now called {first}"),
            count => format!("{count} groups lost their names; the first is now called {first}"),
        };
        let effect = "the server will not find a renamed group, so it starts an empty log and \
                      forgets its vote";
        line("renamed", &format!("{groups}: {effect}"));
    }
    let lost_files = repair.lost_files.iter().map(|file| words::escaped_except_backslashes(file));
    for missing in missing_lines(repair).into_iter().chain(lost_files).chain(lost_lines(account)) {
        line("missing", &missing);
    }
    if let (Some(first), Some(last)) = (repair.left_in_source.first(), repair.left_in_source.last())
    {
        let range = words::index_span(Some(first.first()), Some(last.last()));
        let count = entries(repair.left_in_source.iter().map(|range| range.count()).sum());
        line(
            "left out",
            &format!(
                "{range}   {count} after the damage: they exist only in the source, so keep the \
                 source"
            ),
        );
    }
    // The snapshot is only mentioned if entries are missing, because it can replace missing entries
    // but not a missing vote.
    if repair.misses_entries() {
        line("snapshot", &snapshot_words(repair));
    }
    if let Some(advice) = advice {
        let next = if account.is_settled() || advice.remedy == Remedy::RestoreOrContinue {
            next_step(repair, advice)
        } else {
            do_not_start(advice)
        };
        let may_restore = match &advice.remedy {
            Remedy::Rejoin(rejoin) => rejoin.is_only_voter != Some(false),
            Remedy::RestoreOrContinue => repair.misses_entries() || !account.is_settled(),
            _ => false,
        };
        let loss = may_restore.then_some("A restore destroys every write after its backup");
        let sentences = next.iter().map(String::as_str).chain(loss);
        for (at, sentence) in sentences.enumerate() {
            line(if at == 0 { "advice" } else { "" }, &words::escaped_except_backslashes(sentence));
        }
        if matches!(advice.remedy, Remedy::StartAfterLeader { .. }) {
            line(
                "",
                "until the node has received these entries, `verify` may report them as missing",
            );
        }
    }
    if advice.is_none() && repair.rejoin {
        let why = match format.is_some_and(is_hashicorp_format) {
            true => ": hashicorp/raft fails with \"log not found\"",
            false => "",
        };
        line("unusable", &format!("no server can use this log{why}"));
    }
    if advice.is_none()
        && repair.wholeness() == Wholeness::Unproven
        && !has_proven_entries(repair, account)
    {
        line(
            "advice",
            "do not start a node on this log before you have compared it with another node's, or with a backup",
        );
    }
    if !repair.is_needed() && account.is_settled() {
        let next = match repair.beside.is_empty() {
            true => "the log needs no repair",
            false => {
                "the log needs no repair: follow the error's advice if it has any; `verify` \
                 reports whether the server will start"
            }
        };
        line("advice", next);
    }
    if let Some(first) = repair.set_aside.first().filter(|_| !repair.rejoin) {
        let count = words::count(repair.set_aside.len() as u64, ".snap file", ".snap files");
        let first = words::escaped_except_backslashes(first);
        line(
            "unusable",
            &format!(
                "{count} not matching the new log; keep them out of the data directory: {first}"
            ),
        );
    }
    for (name, rows) in repair.other_contents.iter().filter(|_| !has_lost_all) {
        let (name, rows) =
            (words::escaped_except_backslashes(name), words::count(*rows, "row", "rows"));
        line("left out", &format!("{name}: {rows}, not part of a Raft log"));
    }
    if let Some(archive) = &account.detached_archive {
        let archive = words::escaped_except_backslashes(archive);
        line(
            "left out",
            &format!(
                "the archived entries: they stay in {archive}, but the new log begins a new archive"
            ),
        );
    }
    if repair.unproven > 0 {
        let count = words::count(repair.unproven, "copy", "copies");
        line(
            "left out",
            &format!("{count} of missing entries, because they could not be verified"),
        );
    }
    if repair.broken_rules > 0 {
        let count = words::count(repair.broken_rules, "error", "errors");
        let effect = match found.iter().any(|it| it.remedy().is_some_and(corrects_state)) {
            true => {
                "carried over from the source, whose snapshot has one wrong byte that can be corrected"
            }
            false => "carried over from the source; repair cannot correct such errors",
        };
        line("errors", &format!("{count} {effect}"));
    }
    if repair.dropped_total > 0 {
        line(
            "left out",
            &words::count(repair.dropped_total, "damaged fragment", "damaged fragments"),
        );
    }
    text.extend(account.bases.iter().map(bases::text));
    text + &findings::brief_of_job(found, locations, paint)
}

/// Whether the entries were compared with a base, and none is left in doubt.
fn has_proven_entries(repair: &Repair, account: &Account) -> bool {
    account.needs_bases && repair.unchecked == 0
}

/// Says which writes a zeroed sector may have destroyed.
fn zeroed_lines(repair: &Repair, account: &Account) -> Vec<String> {
    const INDEXES_SHOWN: usize = 5;
    let mut lines = Vec::new();
    if !account.zeroed_entries.is_empty() {
        let (count, is_covered) =
            (account.zeroed_entries.len(), account.zeroed_after_snapshot == 0);
        let shown = account.zeroed_entries.iter().take(INDEXES_SHOWN).map(ToString::to_string);
        let mut indexes = shown.collect::<Vec<_>>().join(", ");
        if count > INDEXES_SHOWN {
            indexes.push_str(" and more");
        }
        let (entries, have) = if count == 1 { ("entry", "has") } else { ("entries", "have") };
        let effect = match is_covered {
            true => {
                "The snapshot already contains the result, so this node does not apply the zeros"
            }
            false => "The server would apply the zeros instead of what was written",
        };
        lines.push(format!(
            "{entries} {indexes} {have} a disk sector of zeros, which is copied as it is. {effect}"
        ));
        let way = "`raftlog repair --base BACKUP` restores an intact copy from a backup";
        lines.extend((!is_covered).then(|| way.to_owned()));
    }
    let after = repair.last_index.map_or(String::new(), |last| format!(" after {last}"));
    if account.torn_end && !repair.open_end {
        lines.push(format!(
            "the log ends in an incomplete write. If a crash left it, it was never acknowledged. If \
             the disk zeroed a sector or the file was truncated, acknowledged entries{after} or a vote \
             may be lost"
        ));
    } else if account.ends_on_sector_boundary && !repair.open_end {
        lines.push(format!(
            "the log ends exactly on a sector boundary, as 1 in 64 intact logs does. If the disk zeroed \
             the next sector, entries{after} or a vote are lost without a trace"
        ));
    }
    lines
}

/// The first word of the report, and what it means. `is_cut` says that the source ends in a torn write.
fn verdict(repair: &Repair, account: &Account, is_cut: bool, paint: Paint) -> (String, String) {
    let seems_complete = matches!(repair.wholeness(), Wholeness::Whole | Wholeness::Noted);
    let done = match (&repair.out, repair.is_needed()) {
        (None, _) => "plan",
        (_, true) => "repaired",
        (_, false) => "copied",
    };
    let entries = words::count(repair.entries, "entry", "entries");
    let bad = |word: &str, meaning: &str| (paint.bad(word), meaning.to_owned());
    let doubtful = |meaning: &str| (paint.warning(done), format!("{entries}; {meaning}"));
    match repair.wholeness() {
        _ if account.relies_on_peers => {
            doubtful("all that the bases have, but the damage may have hidden more")
        }
        _ if !account.is_settled() => bad("PARTIAL", "a part of the store could not be recovered"),
        _ if seems_complete && account.torn_end => {
            doubtful("readable to its end, but the last writes may be missing")
        }
        _ if seems_complete && !account.zeroed_entries.is_empty() => {
            doubtful("an entry may be damaged, but the snapshot covers it")
        }
        _ if is_cut => doubtful(PERHAPS_COMPLETE),
        _ if seems_complete && !repair.beside.is_empty() => {
            bad("DAMAGED", "the log is complete, but there is an error outside the log")
        }
        _ if seems_complete && account.ends_on_sector_boundary => {
            (paint.good(done), format!("{entries}; no entry is known to be missing"))
        }
        Wholeness::Whole => {
            (paint.good(done), format!("the log is complete, with {entries}, term and vote"))
        }
        Wholeness::Noted if !repair.other_contents.is_empty() => {
            doubtful("the log appears complete, but other tables were left out")
        }
        Wholeness::Noted if account.needs_bases => {
            (paint.good(done), format!("the log is complete again, with {entries}, term and vote"))
        }
        Wholeness::Noted if repair.is_exact() => doubtful("the damage did not affect the log"),
        Wholeness::Noted => doubtful(PERHAPS_COMPLETE),
        Wholeness::Unproven if has_proven_entries(repair, account) => {
            doubtful("none is missing, but the damage may have hidden a vote or a key")
        }
        Wholeness::Unproven => {
            bad("UNVERIFIED", "nothing seems to be missing, but a part could not be checked")
        }
        Wholeness::Unsound => bad("DAMAGED", "the new log has the same errors as the source"),
        Wholeness::Holes
            if repair.covered_by_snapshot && !repair.rejoin && repair.state == "newest" =>
        {
            (
                paint.warning("PARTIAL"),
                "entries are missing from the new log, but the snapshot covers them".to_owned(),
            )
        }
        Wholeness::Holes => bad("PARTIAL", "the new log is incomplete"),
    }
}

/// Describes how far the newest snapshot covers the missing entries.
fn snapshot_words(repair: &Repair) -> String {
    let Some(last) = repair.holes_covered_to.filter(|_| !repair.covered_by_snapshot) else {
        let covers = if repair.covered_by_snapshot { "covers" } else { "does not cover" };
        return format!("{covers} what is missing");
    };
    let lacks = match (repair.state == "newest", repair.open_end) {
        (false, true) => "no term, no vote and no later entries",
        (false, false) => "no term and no vote",
        (true, _) => "no later entries",
    };
    format!("covers the holes only: it contains everything up to {last}, but {lacks}")
}

/// Advice for the operator: who may have the missing entries, or how to continue without them.
fn next_step(repair: &Repair, advice: &Advice) -> Vec<String> {
    const MAY_VOTE_TWICE: &str = "do not start the node with the new log: it may vote twice";
    const ONLY_TO_READ: &str = "Use the new log only to read entries from it";
    if !repair.lost_names().is_empty() {
        return do_not_start(advice);
    }
    let is_any_of = |formats: [Format; 2]| formats.iter().any(|it| it.as_str() == repair.format);
    let alone =
        |sentences: &[&str]| sentences.iter().copied().map(str::to_owned).collect::<Vec<_>>();
    let around = |before: &str, after: &[&str]| {
        [alone(&[before]), sentences_of(advice), alone(after)].concat()
    };
    match &advice.remedy {
        Remedy::Rejoin(_) if !repair.rejoin => around(MAY_VOTE_TWICE, &[]),
        Remedy::RestoreOrContinue if !repair.misses_entries() => {
            alone(&["this node is the sole voter, so its vote does not matter: use the new log"])
        }
        Remedy::StartOnSnapshot(..) => {
            around("no server can use this log, and this node is the sole voter", &[])
        }
        Remedy::Rejoin(_) if repair.format == Format::Redb.as_str() => around(
            "no server can use this log: its metadata refers to entries that it does not contain, \
             so `verify` reports missing entries (R101, R105 or R107) in it",
            &[ONLY_TO_READ],
        ),
        Remedy::Rejoin(_) if is_any_of([Format::FastLog, Format::Dqlite]) => around(
            "no server can use this log without a snapshot of the missing entries, because a \
             leader sends only later entries",
            &[],
        ),
        Remedy::Rejoin(_) => around(
            "no server can use this log: hashicorp/raft fails with \"log not found\"",
            &[ONLY_TO_READ],
        ),
        Remedy::Procedure(procedure) if let Some(why) = procedure.because => {
            around(&format!("no server can use this log: {why}"), &[])
        }
        Remedy::MoveAway(..) => alone(&[
            "do not start the node before the other nodes have elected a leader: it may vote twice",
            "The node does not need a new log: `raftlog verify` on the source prints a fix that \
             keeps every entry",
        ]),
        Remedy::Procedure(_) if !repair.misses_entries() => around(MAY_VOTE_TWICE, &[]),
        Remedy::RestoreOrContinue if repair.holes_covered_to.is_some() => alone(&[
            "the snapshot covers the entries in the holes",
            "This node is the sole voter, so no other node has any entries that are missing after \
             the snapshot: restore a backup, or continue without these entries",
        ]),
        _ => sentences_of(advice),
    }
}

fn do_not_start(advice: &Advice) -> Vec<String> {
    let first = "do not start a node on this log; use it only to read entries".to_owned();
    [vec![first], sentences_of(advice)].concat()
}

/// Names the program's own tables in the new store. They may make a restore needless.
fn kept_lines(repair: &Repair, account: &Account) -> Vec<String> {
    let names = account.kept_tables.iter().take(GROUPS_SHOWN);
    let whole =
        |name: &String| format!("table {}, complete", words::escaped_except_backslashes(name));
    let mut lines: Vec<String> = names.map(whole).collect();
    let more = account.kept_tables.len() - lines.len();
    lines.extend((more > 0).then(|| format!("and {more} more, which --json lists")));
    if !lines.is_empty() && repair.misses_entries() && account.is_settled() {
        let worth = "everything that the application had applied to these tables, including the \
                     effects of missing entries: copy this data before you restore a backup";
        lines.push(worth.to_owned());
    }
    lines
}

/// Names the groups, keys and tables that the new store lacks.
fn lost_lines(account: &Account) -> Vec<String> {
    let group = |name: &Option<String>| {
        words::group(&name.as_deref().map_or(GroupId::Unnamed, GroupId::named))
    };
    let groups =
        account.lost_groups.iter().map(|name| format!("group {}, with its vote", group(name)));
    let keys = account.lost_keys.iter().map(|lost| match &lost.group {
        Some(_) => format!("group {}: key {}", group(&lost.group), lost.key),
        None => format!("key {}", lost.key),
    });
    let tables = account.lost_tables.iter().map(|name| {
        let name = words::escaped_except_backslashes(name);
        format!(
            "table {name}: the application would assume that its rows were already applied, and \
             run without them"
        )
    });
    let in_bases = account.groups_only_in_bases.iter().map(|name| {
        format!(
            "possibly group {}: a base has it, but cannot supply this node's vote",
            words::group(&GroupId::named(name))
        )
    });
    let mut lost = groups.chain(in_bases).chain(tables).chain(keys);
    let mut lines: Vec<String> = lost.by_ref().take(GROUPS_SHOWN).collect();
    let more = lost.count();
    lines.extend((more > 0).then(|| format!("and {more} more, which --json lists")));
    lines.extend(account.unknown_groups.then(|| {
        "possibly entire groups with their votes, or tables: the list of them was lost".to_owned()
    }));
    lines
}

/// Calls `lines` for the first [`GROUPS_SHOWN`] groups, and adds a line that counts the others.
/// If the store has several groups, each line begins with the name of its group.
fn lines_of_groups<'r>(
    repair: &Repair,
    mut groups: impl Iterator<Item = &'r GroupRepair>,
    lines: impl Fn(&GroupRepair) -> Vec<String>,
) -> Vec<String> {
    let mut all = Vec::new();
    for group in groups.by_ref().take(GROUPS_SHOWN) {
        let id = group.group.as_deref().map_or(GroupId::Unnamed, GroupId::named);
        let name = match repair.groups.len() {
            0 | 1 => String::new(),
            _ => format!("group {}: ", words::group(&id)),
        };
        all.extend(lines(group).iter().map(|line| format!("{name}{line}")));
    }
    let others = groups.count() as u64;
    all.extend(
        (others > 0).then(|| format!("and {}", words::count(others, "more group", "more groups"))),
    );
    all
}

/// Describes where the term, vote and other keys were recovered from. If there are several groups,
/// lists only those whose newest state was lost or could not be checked.
fn state_lines(repair: &Repair) -> Vec<String> {
    if repair.groups.len() < 2 || repair.state == "newest" {
        return vec![state_words(&repair.state, repair)];
    }
    let older = repair.groups.iter().filter(|group| group.state != "newest");
    lines_of_groups(repair, older, |group| vec![state_words(&group.state, repair)])
}

fn state_words(state: &str, repair: &Repair) -> String {
    match state {
        "newest" => "term, vote and other keys, as last saved".to_owned(),
        "unproven" => format!("term, vote and other keys {}", unproven_words(repair)),
        "commit-before" => {
            "term, vote and other keys from before the damage: a later vote may be missing"
                .to_owned()
        }
        _ => "term and vote are lost: a server may vote twice".to_owned(),
    }
}

fn missing_lines(repair: &Repair) -> Vec<String> {
    let lacks = |group: &&GroupRepair| group.holes_total > 0 || group.open_begin || group.open_end;
    lines_of_groups(repair, repair.groups.iter().filter(lacks), missing_entries)
}

fn missing_entries(group: &GroupRepair) -> Vec<String> {
    const HOLES_SHOWN: usize = 5;
    let mut lines: Vec<String> = group.holes.iter().take(HOLES_SHOWN).map(words::range).collect();
    let hidden = group.holes_total.saturating_sub(lines.len() as u64);
    if hidden > 0 {
        lines.push(format!("and {}", words::count(hidden, "more hole", "more holes")));
    }
    lines.extend(group.open_begin.then(|| "possibly entries before the first one".to_owned()));
    lines.extend(group.open_end.then(|| "possibly entries after the last one".to_owned()));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_unlisted_hole_is_singular() {
        let lines =
            |holes_total| missing_entries(&GroupRepair { holes_total, ..GroupRepair::default() });
        assert_eq!(lines(1), ["and 1 more hole"]);
        assert_eq!(lines(1_000), ["and 1,000 more holes"]);
    }
}
