//! Parses a layout file, which the user names or a program has stored in its FastLog.

use encoding_rs::UTF_8;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::model::{GroupId, LogState};
use crate::store::embedded::{Answers, GroupLayout};
use crate::store::redb::described::{
    ConfirmedLayout, LayoutPart, LogLayout, VALUE_CHARS_MAX, settle_vote, shortened,
};
use crate::store::redb::other_tables::LAYOUT_KEY;
use crate::store::{Format, OpenOptions, Store};

/// The longest layout that raftlog prints has a tenth of this.
pub const BYTES_MAX: u64 = 1 << 20;
/// An error shows so many characters of its explanation, which may repeat a value.
const MESSAGE_CHARS_MAX: usize = 400;
/// A known key is suggested if it is at least so similar, on a scale from 0 to 1.
const SIMILARITY_MIN: f64 = 0.6;

/// The layout file that the operator has given to a converted group, or else that of its program.
pub fn text_in(state: &LogState) -> Option<Vec<u8>> {
    let of_program = || state.stable.get(LAYOUT_KEY).map(|value| value.bytes.to_vec());
    Answers::layout_in(state).map(String::into_bytes).or_else(of_program)
}

/// Reads the term and vote of a group by the layout file that the program has given to it, as a rollback
/// does. A node that was never on redb has no other layout.
pub(crate) fn settle_by_stored_layout(state: &mut LogState, store: &dyn Store, group: &GroupId) {
    // An adapter writes the HardState itself.
    if GroupLayout::of(state).is_some() {
        return;
    }
    let Some(layout) = text_in(state).and_then(|text| parse(&text).ok()) else { return };
    let Some(own) = store.own_hard_state(group) else { return };
    state.hard = own;
    settle_vote(state, store, group, Some(&layout));
}

/// The layout of the node's redb log, as far as `store`, which was opened with `options`, confirms one.
pub(crate) fn confirmed_in(store: &dyn Store, options: &OpenOptions) -> Option<ConfirmedLayout> {
    if store.format() != Format::FastLog {
        let mut layout = ConfirmedLayout::of(store, None)?;
        layout.is_given =
            LogLayout::given_in(&options.redb).is_some_and(|it| !it.has_guessed_fields());
        return Some(layout);
    }
    let of_program = || {
        let state = store.state(store.groups().ok()?.first()?).ok()?;
        parse(&text_in(&state)?).ok()
    };
    ConfirmedLayout::of(store, LogLayout::given_in(&options.redb).or_else(of_program))
}

/// For each of the `stores` that are to be compared, the options with which it must be opened again, if
/// it is a redb log that needs the layout of another store.
pub fn options_for_comparison(
    stores: &[&dyn Store],
    options: &OpenOptions,
) -> Vec<Option<OpenOptions>> {
    let layout =
        ConfirmedLayout::choose(stores.iter().filter_map(|store| confirmed_in(*store, options)));
    let shared = ConfirmedLayout::added_to(layout.as_ref(), options);
    let is_binding = layout.is_some_and(|layout| layout.is_binding);
    let for_store = |store: &&dyn Store| {
        let unread = store.unread();
        let is_unconfirmed = unread.doubts().next().is_some()
            || !unread.places_of_vote.is_empty()
            || !store.profile().holds.terms;
        let needs_layout = store.format() == Format::Redb && (is_binding || is_unconfirmed);
        (needs_layout && shared != *options).then(|| shared.clone())
    };
    stores.iter().map(for_store).collect()
}

/// # Errors
/// What was expected and what was found, in one line.
pub fn parse(bytes: &[u8]) -> Result<LogLayout, String> {
    if bytes.len() as u64 > BYTES_MAX {
        return Err("expected a layout of at most 1 MiB, found a larger file".to_owned());
    }
    // `>` in PowerShell writes UTF-16, which its byte order mark announces.
    let (text, ..) = UTF_8.decode(bytes);
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    if text.trim().is_empty() {
        return Err("expected a layout, found an empty file".to_owned());
    }
    let of_toml = |error: toml::de::Error| {
        in_line(&text, error.span().map_or(0, |span| span.start), error.message())
    };
    let root = DeTable::parse(&text).map_err(of_toml)?.into_inner();
    // A newer version may have other keys, so it is named before these are refused.
    if let Some(version) = root.get("version")
        && let Some(number) = version.get_ref().as_integer()
        && u32::from_str_radix(number.as_str(), number.radix()) != Ok(LogLayout::VERSION)
    {
        let what =
            format!("expected version {}, found {number}: use a newer raftlog", LogLayout::VERSION);
        return Err(in_line(&text, version.span().start, &what));
    }
    if let Some((offset, what)) = unknown_key(&root, "") {
        return Err(in_line(&text, offset, &what));
    }
    if let Some(offset) = root.values().find_map(undecoded_text) {
        let what = "expected text in UTF-8 or UTF-16, found another encoding";
        return Err(in_line(&text, offset, what));
    }
    let layout: LogLayout = toml::from_str(&text).map_err(of_toml)?;
    match layout.flaw() {
        Some((part, what)) => Err(in_line(&text, offset_of(&root, &part).unwrap_or(0), &what)),
        None => Ok(layout),
    }
}

/// The offset of a string whose bytes were not text. It would name a table or a key that the user did not
/// mean. In a comment, such bytes are harmless.
fn undecoded_text(value: &Spanned<DeValue<'_>>) -> Option<usize> {
    match value.get_ref() {
        DeValue::String(text) if text.contains(char::REPLACEMENT_CHARACTER) => {
            Some(value.span().start)
        }
        DeValue::Array(values) => values.iter().find_map(undecoded_text),
        DeValue::Table(table) => table.values().find_map(undecoded_text),
        _ => None,
    }
}

/// The error for the line that has the byte at `offset`.
pub(crate) fn in_line(text: &str, offset: usize, what: &str) -> String {
    let number = text.bytes().take(offset).filter(|byte| *byte == b'\n').count();
    let line = shortened(text.lines().nth(number).unwrap_or_default().trim(), VALUE_CHARS_MAX);
    let escape = |character: char| {
        if character.is_control() { character.escape_debug().to_string() } else { character.into() }
    };
    let what: String = shortened(what, MESSAGE_CHARS_MAX).chars().map(escape).collect();
    format!("line {} ({line:?}): {what}", number + 1)
}

/// The offset of the first unknown key in the `section` or below it, and the error for that key.
fn unknown_key(table: &DeTable<'_>, section: &str) -> Option<(usize, String)> {
    let known = LogLayout::keys_of(section);
    let errors = table.iter().filter_map(|(key, value)| {
        let name: &str = key.get_ref();
        if !known.contains(&name) {
            return Some((key.span().start, suggestion(&shortened(name, VALUE_CHARS_MAX), &known)));
        }
        let items =
            value.get_ref().as_array().map_or(std::slice::from_ref(value), |array| &**array);
        let is_section = section.is_empty() && !LogLayout::keys_of(name).is_empty();
        if !is_section {
            return None;
        }
        let tables = items.iter().filter_map(|item| item.get_ref().as_table());
        tables.filter_map(|table| unknown_key(table, name)).min()
    });
    errors.min()
}

fn suggestion(unknown: &str, known: &[&str]) -> String {
    let lower = unknown.to_lowercase();
    let scores =
        known.iter().map(|name| (strsim::normalized_damerau_levenshtein(&lower, name), name));
    match scores.max_by(|a, b| a.0.total_cmp(&b.0)).filter(|(score, _)| *score >= SIMILARITY_MIN) {
        Some((_, near)) => format!("unknown key {unknown}; did you mean {near}?"),
        None => format!("unknown key {unknown}; expected one of {}", known.join(", ")),
    }
}

fn offset_of(root: &DeTable<'_>, part: &LayoutPart) -> Option<usize> {
    let value = match part {
        LayoutPart::Record(at) => root.get("record")?.get_ref().as_array()?.get(*at)?,
        LayoutPart::Value(keys) => {
            let (last, outer) = keys.split_last()?;
            let mut table = root;
            for key in outer {
                let DeValue::Table(inner) = table.get(key.as_str())?.get_ref() else { return None };
                table = inner;
            }
            table.get(last.as_str())?
        }
        _ => return None,
    };
    Some(value.span().start)
}
