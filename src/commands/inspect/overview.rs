//! The output of `inspect` for a store: overview, state and statistics.

use std::collections::BTreeMap;

use raftlog_jobs::advice::Locations;
use raftlog_jobs::inspect::{
    Contents, Directory, GroupView, Overview, SizeBucket, Stats, TimesView, UtcTime,
};
use raftlog_jobs::operations::inspect::View;
use raftlog_jobs::session::Source;
use raftlog_jobs::words::{self, shown_time};
use raftlog_model::{EntryKind, Findings, LogState, Server, VoteView};
use raftlog_store::embedded::EntryForm;
use raftlog_store::raft_engine::is_peer;
use raftlog_store::redb::described::RecordedLayout;
use raftlog_store::redb::described::own_records::has_own_records;
use raftlog_store::redb::other_tables::other_keys;
use raftlog_store::redb::{has_known_terms, has_unknown_vote, was_read_without_terms};
use raftlog_store::{Format, Store};

use crate::commands::inspect::{contents, space};
use crate::terminal::findings;
use crate::terminal::status::Status;
use crate::terminal::style::Paint;
use crate::terminal::table::{Grid, LABEL_COLUMNS, bar, labelled};

/// Width of the longest bar in the histogram.
const BAR_COLUMNS: usize = 32;

#[derive(Clone, Copy, Default, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct Unknown {
    /// Present if the terms of the entries are unknown. Each is then null, or 0 where it cannot be null.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    entry_terms_unknown: bool,
    /// Present if a null in the HardState means that the value is unknown, not that it is absent.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    hard_state_unknown: bool,
}

/// Which facts a store may hold although raftlog has not read them. These are not called absent.
#[derive(Clone, Copy, Default)]
pub(crate) struct NotRead {
    pub unknown: Unknown,
    vote: bool,
    /// Whether raftlog has a guess that the user can confirm.
    has_guess: bool,
    /// Whether the entries and records are only bytes to raftlog, apart from a few numbers.
    records: bool,
    /// Whether the file has rows outside the log, which may hold a snapshot or the members.
    other_tables: bool,
    /// Whether an adapter has stored values that only the types of the application decode.
    application_types: bool,
}

impl NotRead {
    pub(crate) fn of(store: &dyn Store) -> NotRead {
        let state = store.groups().ok().and_then(|groups| store.state(groups.first()?).ok());
        let is_bytes = |it: &LogState| {
            RecordedLayout::of(it).is_some() || has_own_records(it) || was_read_without_terms(it)
        };
        let (unread, records) = (store.unread(), state.as_ref().is_some_and(is_bytes));
        let is_raw = state.as_ref().and_then(EntryForm::of).is_some_and(|form| !form.shows_kinds);
        NotRead {
            application_types: is_raw && !records,
            unknown: Unknown {
                entry_terms_unknown: !has_known_terms(store),
                hard_state_unknown: state
                    .as_ref()
                    .is_some_and(|state| has_unknown_vote(store, state)),
            },
            vote: !unread.places_of_vote.is_empty(),
            has_guess: !unread.guesses.is_empty(),
            records,
            other_tables: store.format() == Format::Redb
                && (store.other_contents().iter().any(|(_, rows)| *rows > 0)
                    || state.is_some_and(|state| !other_keys(&state).is_empty())),
        }
    }
}

/// A label and its value, which may have several lines. A label without a value is not printed.
type Line = (&'static str, Option<String>);

pub(super) fn labelled_lines(paint: Paint, lines: impl IntoIterator<Item = Line>) -> String {
    let line = |(label, value): Line| Some(labelled(paint, label, LABEL_COLUMNS, &value?));
    lines.into_iter().filter_map(line).collect()
}

/// The chosen view of a store as text, followed by the findings. raftlog may not have read all of it.
pub(crate) fn text_with_gaps(
    view: View,
    source: &Source,
    (overview, not_read, directory): (&Overview, NotRead, Option<&Directory>),
    found: &Findings,
    locations: &Locations,
    paint: Paint,
    shows_evidence: bool,
) -> String {
    let text = match (view, &overview.stats) {
        (View::Overview, _) => {
            let body = summary(source, (overview, not_read, directory), paint, shows_evidence);
            return under_headline(
                &headline(source, overview, found, paint),
                body,
                found,
                locations,
                paint,
            );
        }
        (View::State, _) => {
            overview.groups.iter().map(|group| state_text(group, not_read, paint)).collect()
        }
        (View::Stats, Some(stats)) => {
            statistics(source, overview, stats, &Contents::default(), paint)
        }
        (View::Stats, None) => String::new(),
    };
    with_findings(text, found, locations, paint)
}

/// As [`text_with_gaps`] for [`View::Stats`], with the statistics by key.
pub(crate) fn statistics_text(
    source: &Source,
    overview: &Overview,
    by_key: &Contents,
    found: &Findings,
    locations: &Locations,
    paint: Paint,
) -> String {
    let text =
        overview.stats.as_ref().map(|stats| statistics(source, overview, stats, by_key, paint));
    with_findings(text.unwrap_or_default(), found, locations, paint)
}

/// `text` with the findings of a view that has no headline of its own.
fn with_findings(text: String, found: &Findings, locations: &Locations, paint: Paint) -> String {
    match Status::of(found) {
        status @ (Status::Damaged | Status::Unusable) => {
            let headline =
                status.line("the node has errors, so what follows may be incomplete", paint);
            under_headline(&headline, text, found, locations, paint)
        }
        _ => under_headline("", text, found, locations, paint),
    }
}

/// A cause belongs next to its verdict. The long form, and mere notes, come after the `body`.
pub(super) fn under_headline(
    headline: &str,
    body: String,
    found: &Findings,
    locations: &Locations,
    paint: Paint,
) -> String {
    let listed = findings::text(found, locations, paint);
    match listed.is_empty() || paint.is_brief && !found.is_sound() {
        true => [headline, &listed, &body].concat(),
        false => [headline, &body, "\n", &listed].concat(),
    }
}

fn summary(
    source: &Source,
    (overview, not_read, directory): (&Overview, NotRead, Option<&Directory>),
    paint: Paint,
    shows_evidence: bool,
) -> String {
    let format = source.format.as_deref().unwrap_or("unknown");
    let files = match source.files.as_slice() {
        [only] => words::escaped_except_backslashes(&only.path),
        files => {
            let count = words::count(files.len() as u64, "file", "files");
            format!("{} ({count})", words::escaped_except_backslashes(&source.path))
        }
    };
    let used_by = source.layout.as_ref().map(|layout| {
        let opened = layout.opened.as_deref().unwrap_or(match layout.product.as_str() {
            "raftlog" => "the Rust application that embeds FastLog",
            _ => "no server with default settings",
        });
        // `layout.opened` says which program uses the store. It may begin with "by", which is
        // removed here because the label "used by" already ends in that word.
        opened.strip_prefix("by ").unwrap_or(opened).to_owned()
    });
    let evidence = source.evidence.iter().filter(|_| shows_evidence);
    let evidence: Vec<String> =
        evidence.map(|evidence| words::escaped_except_backslashes(evidence)).collect();
    let mut lines = vec![
        ("log", Some(format!("{files}   {format}   {}", words::size(source.size_bytes())))),
        ("used by", used_by),
        ("because", (!evidence.is_empty()).then(|| evidence.join("\n"))),
    ];
    match overview.groups.as_slice() {
        [] => lines.push(("groups", Some("none: this store has no log".to_owned()))),
        [group] => lines.extend(group_lines(group, not_read)),
        groups => {
            let sum =
                |of: fn(&GroupView) -> u64| groups.iter().map(of).fold(0, u64::saturating_add);
            let entries = words::entries_with_payload(
                sum(|group| group.entries),
                sum(|group| group.payload_bytes),
            );
            let count = words::grouped(groups.len() as u64);
            lines.push(("groups", Some(format!("{count}   {entries}"))));
        }
    }
    let other_contents = overview.other_contents.iter().map(|(name, rows)| {
        format!("{} ({})", words::escaped(name), words::count(*rows, "row", "rows"))
    });
    let other = other_contents.collect::<Vec<_>>().join(", ");
    let of_log = space(overview.space.live_bytes, overview.space.free_bytes);
    lines.extend(space_lines(directory, of_log, paint));
    lines
        .push(("other", (!other.is_empty()).then(|| format!("not part of the Raft log: {other}"))));
    let mut text = labelled_lines(paint, lines);
    if overview.groups.len() > 1 {
        text.push('\n');
        text.push_str(&group_table(&overview.groups, paint));
    }
    text
}

/// `inspect` reads only a part of a node, so it reports damage, but never its absence.
fn headline(source: &Source, overview: &Overview, found: &Findings, paint: Paint) -> String {
    let what = paint.strong(match &source.layout {
        None => format!("Raft log in {}", source.format.as_deref().unwrap_or("unknown")),
        Some(layout) => {
            let node = layout.node.as_ref().map(|node| format!(", node {}", words::escaped(node)));
            let guess = layout.node_by_name_only.then_some(" (a guess from the directory name)");
            let (node, guess) = (node.unwrap_or_default(), guess.unwrap_or_default());
            format!("{} data directory{node}{guess}", layout.name)
        }
    });
    let has_holes = overview.groups.iter().any(|group| group.holes_total > 0);
    match Status::of(found) {
        Status::Ok if has_holes => format!("{what}   (not verified; indexes are missing)\n"),
        Status::Ok => format!("{what}   (not verified)\n"),
        status => status.line(what, paint),
    }
}

fn space(live_bytes: u64, free_bytes: Option<u64>) -> String {
    let free = free_bytes.map_or(String::new(), |free| format!("   free {}", words::size(free)));
    format!("live {}{free}", words::size(live_bytes))
}

/// `of_log` says how the space in the log's own files is used.
fn space_lines(directory: Option<&Directory>, of_log: String, paint: Paint) -> [Line; 2] {
    let parts = directory.map(|directory| space::parts(directory, &of_log));
    [
        ("space", parts.or(Some(of_log))),
        ("can free", directory.map(|directory| space::freeable(directory, paint))),
    ]
}

/// The overview lines for a store with a single group.
fn group_lines(group: &GroupView, not_read: NotRead) -> [Line; 10] {
    let archived = group.archived.as_ref().map(words::range);
    let archived =
        archived.map(|range| format!("{range}   the node itself no longer has these entries"));
    [
        ("group", group.group.name().map(|_| words::group(&group.group))),
        ("entries", Some(entries(group))),
        ("", (!group.by_kind.is_empty()).then(|| kinds(&group.by_kind))),
        ("holes", (group.holes_total > 0).then(|| holes(group))),
        ("archive", archived),
        ("HardState", Some(hard_state(group, not_read))),
        ("compacted", compacted(group)),
        ("members", members(group, not_read)),
        ("snapshot", Some(snapshot(group, not_read))),
        ("recovery", group.recovery.as_deref().map(words::escaped)),
    ]
}

fn compacted(group: &GroupView) -> Option<String> {
    group.compacted.map(|last| format!("up to entry {} of term {}", last.index, last.term))
}

pub(super) fn member(server: &Server) -> String {
    // Without an address, "1 voter" would read as a count.
    if server.address.is_empty() {
        return format!("node {}: {}", words::escaped(&server.id), server.suffrage.as_str());
    }
    let parts = [server.id.as_str(), &server.address, server.suffrage.as_str()];
    let parts = parts.into_iter().filter(|part| !part.is_empty()).map(words::escaped);
    parts.collect::<Vec<_>>().join(" ")
}

fn members(group: &GroupView, not_read: NotRead) -> Option<String> {
    let Some(membership) = &group.membership else {
        let text = match group.by_kind.keys().any(|kind| kind.starts_with("conf-change")) {
            true => {
                "unknown: the log records the members only as changes, and raftlog cannot read \
                 all of these"
            }
            false if group.by_kind.contains_key(EntryKind::Configuration.as_str()) => {
                "unknown: raftlog cannot decode the configuration entries"
            }
            false if not_read.records || not_read.other_tables || not_read.application_types => {
                "unknown: the application may store them in its own way"
            }
            false => "not stored in this log",
        };
        return Some(text.to_owned());
    };
    let mut lines: Vec<String> = membership.servers.iter().map(member).collect();
    lines.last_mut()?.push_str(&format!("   (membership since index {})", membership.index));
    if let [old, new] = membership.joint.as_slice() {
        let set = |ids: &[String]| words::escaped(&ids.join(", "));
        let both = format!("a majority of {} and a majority of {}", set(old), set(new));
        lines.push(format!("joint consensus: {both} must agree"));
    }
    Some(lines.join("\n"))
}

fn snapshot(group: &GroupView, not_read: NotRead) -> String {
    let Some(snapshot) = &group.snapshot else {
        return match (group.snapshots, group.applied) {
            (None, _) if not_read.records || not_read.other_tables => {
                "unknown: the application may store one in its own way".to_owned()
            }
            (None, _) => "not stored in this file".to_owned(),
            (Some(_), _) if group.compacted.is_some() => {
                "none, although earlier entries were removed from the log".to_owned()
            }
            (Some(_), Some(applied)) => {
                format!(
                    "none; the database next to the log contains the state up to entry {applied}"
                )
            }
            (Some(_), None) => "none: the log is the only copy of the data".to_owned(),
        };
    };
    let older = group.snapshots.unwrap_or_default().saturating_sub(1);
    let mut parts = vec![format!("{} of term {}", snapshot.index, snapshot.term)];
    parts.extend(snapshot.id.as_deref().map(words::escaped));
    parts.extend(snapshot.size_bytes.map(words::size));
    parts.extend((older > 0).then(|| format!("and {} older", words::grouped(older))));
    parts.join("   ")
}

fn entries(group: &GroupView) -> String {
    if group.entries == 0 {
        return "none".to_owned();
    }
    let terms = match (group.first_term, group.last_term) {
        (Some(first), Some(last)) if first == last => format!("   term {first}"),
        (Some(first), Some(last)) => format!("   terms {first} … {last}"),
        _ => String::new(),
    };
    let span = words::index_span(group.first_index, group.last_index);
    format!("{span}   {}{terms}", words::entries_with_payload(group.entries, group.payload_bytes))
}

fn kinds(by_kind: &BTreeMap<String, u64>) -> String {
    let kind = |(kind, number): (&String, &u64)| format!("{kind} {}", words::grouped(*number));
    by_kind.iter().map(kind).collect::<Vec<_>>().join("   ")
}

fn holes(group: &GroupView) -> String {
    const SHOWN: usize = 5;
    let mut parts: Vec<String> = group.holes.iter().take(SHOWN).map(words::range).collect();
    let hidden = group.holes_total.saturating_sub(parts.len() as u64);
    parts.extend((hidden > 0).then(|| format!("and {} more", words::grouped(hidden))));
    format!("missing {}", parts.join(", "))
}

fn hard_state(group: &GroupView, not_read: NotRead) -> String {
    hard_state_with_grant(group, not_read, None)
}

pub(super) fn hard_state_with_grant(
    group: &GroupView,
    not_read: NotRead,
    is_granted: Option<bool>,
) -> String {
    let hard = &group.hard_state;
    let lacks_vote = not_read.vote
        || not_read.application_types && hard.term.is_some()
        || not_read.records && hard.term.is_none();
    let missing = if not_read.has_guess && !not_read.vote { "not confirmed" } else { "unknown" };
    let (no_term, no_vote) = match lacks_vote {
        true => (format!("term {missing}"), format!("vote {missing}")),
        false => ("term not stored".to_owned(), "no vote".to_owned()),
    };
    let no_commit = if lacks_vote || not_read.records { "unknown" } else { "not stored" };
    let term = hard.term.map_or(no_term, |term| format!("term {term}"));
    let vote = hard.vote.as_ref().map_or(no_vote, |vote| {
        let candidate = words::candidate(vote, has_hex_ids(group));
        let candidate = candidate.unwrap_or("for an unknown node".into());
        let term = vote.term.map_or("an unknown term".to_owned(), |term| format!("term {term}"));
        format!("vote {candidate} in {term}")
    });
    let commit = hard.commit.map_or(no_commit.to_owned(), |index| index.to_string());
    let grant = match is_granted {
        Some(true) => " (granted)",
        Some(false) => " (not granted)",
        None => "",
    };
    format!("{term}   {vote}{grant}   commit index {commit}")
}

/// Whether member ids are shown in hexadecimal, as etcd shows them.
fn has_hex_ids(group: &GroupView) -> bool {
    let vote = group.hard_state.vote.as_ref().and_then(VoteView::number);
    let servers = group.membership.as_ref().map_or(&[][..], |membership| &membership.servers);
    group.is_from_etcd() || vote.is_some_and(|vote| is_hex_id_of_member(vote, servers))
}

/// Whether `id`, written in hexadecimal, names one of `servers`. TiKV's ids are always decimal.
fn is_hex_id_of_member(id: u64, servers: &[Server]) -> bool {
    !servers.iter().any(is_peer) && servers.iter().any(|server| server.id == format!("{id:x}"))
}

fn group_table(groups: &[GroupView], paint: Paint) -> String {
    let mut grid = Grid::new(&[
        "group",
        "indexes",
        ">entries",
        ">payload",
        ">last term",
        ">term",
        "vote",
        ">commit",
    ]);
    for group in groups {
        let hard = &group.hard_state;
        let vote = hard.vote.as_ref().map(|vote| words::vote(vote, has_hex_ids(group)));
        grid.row([
            words::group(&group.group),
            words::index_span(group.first_index, group.last_index),
            words::grouped(group.entries),
            words::size(group.payload_bytes),
            words::or_dash(group.last_term),
            words::or_dash(hard.term),
            words::or_dash(vote),
            words::or_dash(hard.commit),
        ]);
    }
    grid.render(paint, "")
}

fn state_text(group: &GroupView, not_read: NotRead, paint: Paint) -> String {
    let snapshot = group.snapshot.as_ref();
    let lines = [
        ("group", Some(words::group(&group.group))),
        ("HardState", Some(hard_state(group, not_read))),
        ("compacted", compacted(group)),
        ("snapshot", snapshot.map(|last| format!("{} of term {}", last.index, last.term))),
        ("keys", group.stable.is_empty().then(|| "none".to_owned())),
    ];
    let text = labelled_lines(paint, lines);
    if group.stable.is_empty() {
        return text;
    }
    let mut grid = Grid::new(&["key", "value", "bytes"]);
    for (key, value) in &group.stable {
        let readable = match (value.u64, &value.text) {
            (Some(number), _) => number.to_string(),
            (None, Some(text)) => format!("\"{}\"", words::escaped(text)),
            (None, None) => "-".to_owned(),
        };
        grid.row([words::escaped(key), readable, value.hex.clone().unwrap_or_default()]);
    }
    text + &grid.render(paint, "  ")
}

/// The tables by key come before the histogram, because they are more often the answer.
fn statistics(
    source: &Source,
    overview: &Overview,
    stats: &Stats,
    by_key: &Contents,
    paint: Paint,
) -> String {
    let sizes = stats.size_bytes;
    let sizes = [sizes.total, sizes.min, sizes.p50, sizes.p90, sizes.p99, sizes.max];
    let [total, min, p50, p90, p99, max] = sizes.map(words::size);
    let payloads = format!(
        "{total} in total   smallest {min}   half up to {p50}   90 % up to {p90}   99 % up to \
         {p99}   largest {max}"
    );
    let used = space(stats.live_bytes, stats.free_bytes);
    let of_log = match by_key.directory {
        Some(_) => used,
        None => format!("files {}   {used}", words::size(stats.file_bytes)),
    };
    let lines = [("kinds", Some(kinds(&stats.by_kind))), ("payloads", Some(payloads))];
    let parts = [
        labelled_lines(
            paint,
            lines.into_iter().chain(space_lines(by_key.directory.as_ref(), of_log, paint)),
        ),
        request_table(stats, paint) + &downgrade_note(source, stats) + &upgrade_note(by_key),
        contents::text(by_key, paint),
        histogram(&stats.size_histogram, paint),
        term_table(overview, stats, paint),
    ];
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("\n")
}

fn request_table(stats: &Stats, paint: Paint) -> String {
    let mut grid =
        Grid::new(&["request", ">entries", ">payload", ">largest", ">at", ">rate", "over time"])
            .compact();
    for row in &stats.by_request {
        grid.row([
            words::escaped(&row.request),
            words::grouped(row.entries),
            words::size(row.bytes),
            words::size(row.largest_bytes),
            row.largest_index.to_string(),
            words::or_dash(stats.times.as_ref().map(|times| rate(row.entries, times))),
            sparkline(&row.over_time),
        ]);
    }
    let seconds = |time: UtcTime| shown_time(&time.to_string()).replace(".000Z", "Z");
    let times = match stats.times {
        Some(times) => format!("over time: {} to {}\n", seconds(times.first), seconds(times.last)),
        None => "this log does not record times, so there is no rate\n".to_owned(),
    };
    grid.render(paint, "") + &times
}

/// Entries per second, minute, hour or day. Picks the shortest unit that gives a rate of 1 or more.
fn rate(entries: u64, times: &TimesView) -> String {
    const UNITS: [(&str, f64); 4] = [("s", 1.0), ("min", 60.0), ("h", 3_600.0), ("day", 86_400.0)];
    let per_second = entries as f64 / times.seconds().max(1) as f64;
    let unit = UNITS.into_iter().find(|(_, seconds)| per_second * seconds >= 1.0);
    let (name, seconds) = unit.unwrap_or(("day", 86_400.0));
    format!("{:.1}/{name}", per_second * seconds)
}

/// A small chart in which the largest number is a full block. If there are too many numbers to fit
/// in a table column, adjacent numbers are summed.
pub(super) fn sparkline(numbers: &[u64]) -> String {
    const BLOCKS: [char; 9] = [' ', '▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
    const COLUMNS: usize = 12;
    let per_column = numbers.len().div_ceil(COLUMNS).max(1);
    let sums: Vec<u64> = numbers.chunks(per_column).map(|some| some.iter().sum()).collect();
    let largest = sums.iter().copied().max().unwrap_or(0);
    let height = |sum: &u64| match (*sum, largest) {
        (0, _) | (_, 0) => 0,
        (sum, largest) => usize::try_from(sum.saturating_mul(8) / largest).unwrap_or(8).max(1),
    };
    sums.iter().map(|sum| BLOCKS.get(height(sum)).copied().unwrap_or('█')).collect()
}

/// Warns about request types in this log that older releases of the server do not support.
fn downgrade_note(source: &Source, stats: &Stats) -> String {
    let program = source.layout.as_ref().map_or("the application", |layout| layout.name);
    // For each release, sorted by its version number: its name and the requests that it introduced.
    let mut by_release: BTreeMap<Vec<u32>, (&str, Vec<String>)> = BTreeMap::new();
    for row in &stats.by_request {
        let Some(release) = row.known_from.as_deref() else { continue };
        let number = release.split('.').filter_map(|part| part.parse().ok()).collect();
        let (_, requests) = by_release.entry(number).or_insert((release, Vec::new()));
        requests.push(words::escaped(&row.request));
    }
    if by_release.is_empty() {
        return String::new();
    }
    let mut text =
        "\ncheck before you downgrade: a server stops if it reads a request type it does not know\n"
            .to_owned();
    for (release, mut requests) in by_release.into_values().rev() {
        requests.sort();
        let verb = if requests.len() == 1 { "does not know" } else { "does not know these:" };
        text.push_str(&format!("{program} before {release} {verb} {}\n", requests.join(", ")));
    }
    text
}

/// Warns about data with which newer releases of the server do not start.
fn upgrade_note(contents: &Contents) -> String {
    let lines = contents.blocks_upgrade.iter();
    lines.map(|line| format!("\ncheck before you upgrade: {}\n", words::escaped(line))).collect()
}

fn histogram(buckets: &[SizeBucket], paint: Paint) -> String {
    let largest = buckets.iter().map(|bucket| bucket.entries).max().unwrap_or(0);
    let row = |bucket: &SizeBucket| {
        let bar = bar(bucket.entries, largest, BAR_COLUMNS);
        let (size, entries) = (words::size(bucket.up_to_bytes), words::grouped(bucket.entries));
        format!("  up to {size:>9}  {bar:<BAR_COLUMNS$}  {entries:>12}\n")
    };
    let rows: String = buckets.iter().filter(|bucket| bucket.entries > 0).map(row).collect();
    format!("{}\n{rows}", paint.faint("entries by payload size"))
}

fn term_table(overview: &Overview, stats: &Stats, paint: Paint) -> String {
    let largest = stats.by_term.iter().map(|term| term.entries).max().unwrap_or(0);
    let mut grid = Grid::new(&["group", ">term", "indexes", ">entries", ""]);
    for term in &stats.by_term {
        let is_unknown = term.term.0 == 0
            && overview
                .groups
                .iter()
                .any(|view| view.group == term.group && view.last_term.is_none());
        grid.row([
            words::group(&term.group),
            if is_unknown { "?".to_owned() } else { term.term.to_string() },
            words::index_span(Some(term.first_index), Some(term.last_index)),
            words::grouped(term.entries),
            bar(term.entries, largest, BAR_COLUMNS / 2),
        ]);
    }
    if grid.is_empty() { String::new() } else { grid.render(paint, "") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlog_model::Suffrage;

    #[test]
    fn a_tikv_vote_is_decimal_even_if_its_hex_digits_name_another_peer() {
        let server = |id: &str, address: &str| Server {
            id: id.to_owned(),
            address: address.to_owned(),
            suffrage: Suffrage::Voter,
        };
        assert!(!is_hex_id_of_member(16, &[server("10", "store 1"), server("16", "store 2")]));
        assert!(is_hex_id_of_member(16, &[server("10", "localhost:7080")]));
    }
}
