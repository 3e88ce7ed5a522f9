//! Shows the result of `diff` for two stores, `a` and `b`, as text.

use raftlog_jobs::advice::Locations;
use raftlog_jobs::compare::{Difference, FirstDifference};
use raftlog_jobs::words;
use raftlog_model::{Findings, GroupId};

use crate::terminal::findings;
use crate::terminal::style::Paint;
use crate::terminal::table::Grid;

/// The comparison of `a` and `b` as text. It does not mention the fields that are `in_neither` store.
pub(crate) fn text(
    a: &str,
    b: &str,
    difference: &Difference,
    in_neither: &[String],
    damage: &Findings,
    locations: &Locations,
    paint: Paint,
) -> String {
    let (a, b) = (words::escaped_except_backslashes(a), words::escaped_except_backslashes(b));
    let common: u64 = difference.groups.iter().map(|group| group.common).sum();
    let mut text = if difference.identical {
        let in_groups = match difference.groups.len() {
            0 | 1 => String::new(),
            groups => format!(" in {} groups", words::grouped(groups as u64)),
        };
        let common = words::count(common, "entry", "entries");
        let state = equal_state_words(&difference.ignored);
        format!("{}  {a} and {b}: {common}{in_groups}{state}\n", paint.good("identical"))
    } else {
        let first =
            difference.first_difference.as_ref().map_or(String::new(), first_difference_text);
        format!(
            "{}  {a} and {b}\n{first}{}",
            paint.bad("DIFFERENT"),
            groups_text(difference, paint)
        )
    };
    if !difference.ignored.is_empty() {
        text.push_str(&format!(
            "not compared, because of --ignore: {}\n",
            words::escaped_except_backslashes(&difference.ignored.join(", "))
        ));
    }
    // Many formats do not record the snapshot, because it is in a separate file.
    let (snapshots, fields): (Vec<&str>, Vec<&str>) = difference
        .not_comparable
        .iter()
        .map(String::as_str)
        .filter(|field| !in_neither.iter().any(|unused| unused == field))
        .partition(|field| *field == "snapshot");
    if !fields.is_empty() {
        let is_unconfirmed = fields.contains(&"state:term");
        let or_unknown = if is_unconfirmed { ", or needs --redb-layout for it" } else { "" };
        text.push_str(&format!(
            "not compared, because at least one of the logs does not store it{or_unknown}: {}\n",
            fields_in_words(&fields)
        ));
    }
    if !snapshots.is_empty() {
        text.push_str("not compared: snapshots stored outside the logs\n");
    }
    text + &findings::text(damage, locations, paint)
}

/// The `fields` that JSON and `--ignore` name, for people.
pub fn fields_in_words(fields: &[&str]) -> String {
    let in_words = fields.iter().map(|&field| match field {
        "term" => "the term of each entry",
        "extensions" => "the extensions of each entry",
        "appended-at" => "the time of each entry",
        "state:commit" => "the commit index",
        "state:term" => "the current term",
        "state:vote" => "the vote",
        other => other,
    });
    in_words.collect::<Vec<_>>().join(", ")
}

/// The suffix of the "identical" line. It adds that the state, such as term and vote, is equal too,
/// except for the parts that `--ignore` excludes.
fn equal_state_words(ignored: &[String]) -> &'static str {
    match ignored.iter().any(|field| field == "state") {
        true => "",
        false if ignored.iter().any(|field| field.starts_with("state:")) => {
            ", remaining state equal"
        }
        false => ", state equal",
    }
}

fn first_difference_text(first: &FirstDifference) -> String {
    let group = match &first.group {
        GroupId::Unnamed => String::new(),
        named => format!(" of group {}", words::group(named)),
    };
    let place = match first.index {
        Some(index) => format!("at index {index}{group}"),
        None => format!("in the state{group}"),
    };
    let side = |value: &Option<String>| words::escaped(value.as_deref().unwrap_or("nothing"));
    let (field, a, b) = (words::escaped(&first.field), side(&first.a), side(&first.b));
    format!("  first difference {place}: {field}\n    a  {a}\n    b  {b}\n")
}

fn groups_text(difference: &Difference, paint: Paint) -> String {
    // A `>` before a heading marks a column of numbers.
    let mut grid =
        Grid::new(&["group", ">common", ">only in a", ">only in b", ">differing", "state"]);
    for group in &difference.groups {
        grid.row([
            words::group(&group.group),
            words::grouped(group.common),
            words::grouped(group.only_a),
            words::grouped(group.only_b),
            words::grouped(group.differing),
            if group.state_equal { "equal" } else { "different" }.to_owned(),
        ]);
    }
    if grid.is_empty() { String::new() } else { grid.render(paint, "  ") }
}
