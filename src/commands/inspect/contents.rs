//! The part of `inspect --stats` that goes by key: what the log writes, and what fills the store.

use std::cmp::Reverse;

use raftlog_jobs::inspect::{Contents, KeyStats, Overview, StoreUsage, Stored, Written};
use raftlog_jobs::keys::{LoneState, Share};
use raftlog_jobs::operations::migrate::Rollback;
use raftlog_jobs::words;
use schemars::JsonSchema;
use serde::Serialize;

use crate::commands::inspect::overview::sparkline;
use crate::terminal::style::Paint;
use crate::terminal::table::{Grid, labelled};

/// A table has so many rows with the most bytes. JSON has more.
const LARGEST_SHOWN: usize = 10;
/// It also has so many with the most writes, because a hot key may be small.
const BUSIEST_SHOWN: usize = 3;
/// As in the other lines of the statistics.
const LABEL_COLUMNS: usize = 9;

/// The `result` field of the overview, of `--state` and of `--stats`.
#[derive(Serialize, JsonSchema)]
pub struct Inspected {
    #[serde(flatten)]
    pub overview: Overview,
    #[serde(flatten)]
    pub contents: Contents,
    #[serde(flatten)]
    pub(crate) unknown: super::overview::Unknown,
    /// A saved snapshot, a store file or a snapshot folder, which have no groups. With `--stats`, also
    /// the newest snapshot or the state file of a node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<LoneState>,
    /// The changes to the node whose old files are kept; absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<raftlog_jobs::change::Kept>,
    /// For an application's log: which rollback from FastLog will work.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) rollback: Option<Rollback>,
    /// For a FastLog: the durability level with which it was last opened, which is -1, 0 or 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) durability: Option<i8>,
    /// The stores that a rollback from FastLog needs; absent if the node has imported none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub imported_stores: Vec<raftlog_jobs::change::ImportedStore>,
}

struct Row<'r> {
    name: &'r str,
    writes: u64,
    is_exact: bool,
    figures: Vec<String>,
}

pub fn text(contents: &Contents, paint: Paint) -> String {
    let keys = contents.keys.iter().flat_map(|keys| of_log(keys, paint));
    let store = contents.store.iter().flat_map(|store| of_store(store, paint));
    keys.chain(store).filter(|part| !part.is_empty()).collect::<Vec<_>>().join("\n")
}

fn of_log(keys: &KeyStats, paint: Paint) -> [String; 2] {
    /// The columns before the name, with the chart.
    const FIGURES_COLUMNS: usize = 36;
    let table_of = |name, all: &[Written], is_prefix: bool| {
        let mut shown = all.iter().take(LARGEST_SHOWN);
        let fits = |width| shown.all(|it| it.name.len() + FIGURES_COLUMNS <= width);
        let indexes = keys.indexes.filter(|_| paint.width.is_none_or(fits));
        let rows = all.iter().map(|it| {
            let mut figures = vec![words::grouped(it.writes), words::size(it.bytes)];
            let writes: Vec<u64> =
                it.over_indexes.iter().map(|writes| u64::from(*writes)).collect();
            figures.extend(indexes.map(|_| sparkline(&writes)));
            Row { name: &it.name, writes: it.writes, is_exact: it.exact, figures }
        });
        let rows = if is_prefix { without_repeats(rows.collect()) } else { rows.collect() };
        let headings = [Some(">writes"), Some(">payload"), indexes.map(|_| "by index"), Some(name)];
        let text = table(&headings.into_iter().flatten().collect::<Vec<_>>(), rows, paint);
        let span = indexes
            .filter(|_| !text.is_empty())
            .map(|it| format!("by index: {}\n", words::range(&it)));
        text + &span.unwrap_or_default()
    };
    [
        table_of("prefix in the log", &keys.by_prefix, true),
        table_of("key in the log", &keys.by_key, false),
    ]
}

/// The tables for a state without a log.
pub fn of_state(state: &LoneState, paint: Paint) -> String {
    fn row(it: &Share) -> Row<'_> {
        let figures = vec![words::grouped(it.count), words::size(it.bytes)];
        Row { name: &it.name, writes: it.count, is_exact: it.exact, figures }
    }
    fn key_row(it: &Share) -> Row<'_> {
        Row { figures: vec![words::size(it.bytes)], ..row(it) }
    }
    let mut kinds = Grid::new(&[">records", ">size", "kind"]).compact();
    for Row { name, figures, .. } in state.by_kind.iter().map(row) {
        kinds.row([figures, vec![name.to_owned()]].concat());
    }
    let prefixes = without_repeats(state.by_prefix.iter().map(row).collect());
    let tables = [
        table(&[">keys", ">size", "prefix"], prefixes, paint),
        table(&[">size", "largest values"], state.by_key.iter().map(key_row).collect(), paint),
        if kinds.is_empty() { String::new() } else { kinds.render(paint, "") },
    ];
    tables.into_iter().filter(|table| !table.is_empty()).collect::<Vec<_>>().join("\n")
}

fn of_store(store: &StoreUsage, paint: Paint) -> [String; 3] {
    fn row(stored: &Stored) -> Row<'_> {
        let it = stored.revisions;
        let figures = vec![
            words::grouped(it.live_keys),
            words::size(it.live_bytes),
            words::grouped(it.old_revisions),
            words::size(it.old_bytes),
        ];
        let writes = it.live_keys + it.old_revisions;
        Row { name: &stored.name, writes, is_exact: stored.exact, figures }
    }
    let headings = |name| [">keys", ">live", ">old revisions", ">old", name];
    let prefixes = without_repeats(store.by_prefix.iter().map(row).collect());
    [
        sizes(store, paint),
        table(&headings("prefix in the store"), prefixes, paint),
        table(&headings("key in the store"), store.by_key.iter().map(row).collect(), paint),
    ]
}

fn sizes(store: &StoreUsage, paint: Paint) -> String {
    let (size, total) = (words::size, store.total);
    let defrag = match store.defrag {
        Some(it) if it.frees_after_compaction_bytes == 0 => "nothing to free".to_owned(),
        Some(it) if it.frees_bytes == 0 => format!(
            "nothing to free now; after a compaction it would free about {} and leave {}\n\
             a compaction destroys the old revisions, and with them deleted values",
            size(it.frees_after_compaction_bytes),
            size(it.size_after_compaction_bytes)
        ),
        Some(it) => format!(
            "would free about {} and leave {}, in a file of up to {}\n\
             after a compaction it would free about {} and leave {}\n\
             a compaction destroys the old revisions, and with them deleted values",
            size(it.frees_bytes),
            size(it.size_bytes),
            size(it.file_bytes),
            size(it.frees_after_compaction_bytes),
            size(it.size_after_compaction_bytes)
        ),
        None => "unknown: a part of the store cannot be read, and is not counted here".to_owned(),
    };
    let (counted, file) = (size(store.size_bytes), size(store.file_bytes));
    let keys = words::count(total.live_keys, "key", "keys");
    let old = words::count(total.old_revisions, "old revision", "old revisions");
    let rest = store.file_bytes.saturating_sub(total.live_bytes).saturating_sub(total.old_bytes);
    let lines = [
        ("store", format!("{counted} count against the quota, in a file of {file}")),
        ("live", format!("{} in {keys}", size(total.live_bytes))),
        ("history", format!("{} in {old}", size(total.old_bytes))),
        ("other", format!("{} of structure and free space", size(rest))),
        ("defrag", defrag),
    ];
    lines.iter().map(|(label, value)| labelled(paint, label, LABEL_COLUMNS, value)).collect()
}

/// Leaves out each prefix whose writes all belong to a longer one.
fn without_repeats(mut rows: Vec<Row<'_>>) -> Vec<Row<'_>> {
    let all: Vec<(&str, u64)> = rows.iter().map(|row| (row.name, row.writes)).collect();
    rows.retain(|row| {
        let is_below = |name: &str| name != row.name && name.starts_with(row.name);
        !all.iter().any(|(name, writes)| *writes == row.writes && is_below(name))
    });
    rows
}

fn table(headings: &[&'static str], rows: Vec<Row<'_>>, paint: Paint) -> String {
    let mut writes: Vec<u64> = rows.iter().map(|row| row.writes).collect();
    writes.sort_by_key(|it| Reverse(*it));
    let usual_writes = writes.get(BUSIEST_SHOWN).copied().unwrap_or_default();
    let mut grid = Grid::new(headings).compact();
    for (at, row) in rows.into_iter().enumerate() {
        if at < LARGEST_SHOWN || row.writes > usual_writes {
            let bound = if row.is_exact { "" } else { "≥ " };
            let bounded = |figure: &String| match figure.starts_with(|it: char| it.is_ascii_digit())
            {
                true => format!("{bound}{figure}"),
                false => figure.clone(),
            };
            let figures = row.figures.iter().map(bounded);
            let name = words::escaped_except_backslashes(row.name);
            grid.row(figures.chain([name]).collect::<Vec<_>>());
        }
    }
    if grid.is_empty() { String::new() } else { grid.render(paint, "") }
}
