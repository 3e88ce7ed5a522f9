//! Finds the common pattern of table names, such as `log-{}` for `log-eu` and `log-us`. `{}` stands
//! for the name of a group, which is one Raft log. A table without a group name, such as `log`,
//! belongs to the unnamed group.

use std::borrow::Cow;

use crate::api::Names;
use raftlog_model::SharedSort;

/// Characters between the parts of a name.
const SEPARATORS: [char; 3] = ['-', '.', '/'];
/// Characters that may precede a number: the [`SEPARATORS`], plus `_` and `:`. The search for a
/// group inside a name also splits at all of these, whether or not the group is a number.
const BEFORE_NUMBERS: [char; 5] = ['-', '.', '/', '_', ':'];
/// How many separators of a name are considered. Only crafted files have more, and the number of
/// possible groups grows with the square of the number of separators.
const SEPARATORS_MAX: usize = 16;

/// The pattern that all `names` share, if they differ only in one part between separators, or only
/// in a number. `None` if there is no such pattern, or if there are fewer than two names.
pub fn common_pattern(names: &[&str]) -> Option<Names> {
    let (first, rest) = names.split_first()?;
    if rest.is_empty() {
        return None;
    }
    let before = rest.iter().fold(*first, |common, name| common_prefix(common, name));
    let after = rest.iter().fold(*first, |common, name| common_suffix(common, name));
    let before = prefix_before_number(names, before)
        .or_else(|| before.rfind(SEPARATORS).and_then(|at| before.get(..=at)));
    let after = after.find(SEPARATORS).and_then(|at| after.get(at..)).unwrap_or("");
    let shortest = names.iter().map(|name| name.len()).min().unwrap_or_default();
    let before = before.unwrap_or("");
    // If `before` and `after` overlap in the shortest name, only `before` is used.
    let after = if before.len() + after.len() < shortest { after } else { "" };
    let has_pattern =
        before.len() + after.len() < shortest && !(before.is_empty() && after.is_empty());
    has_pattern.then(|| pattern(before, after))
}

/// Every way to split a name into the text before a group, the group, and the text after it. The
/// text on one side may be empty. The longest groups come first: in `vote-eu-1` the group is
/// `eu-1`, even if there is also a group `eu`.
pub(super) fn possible_groups(name: &str) -> Vec<(&str, &str, &str)> {
    let separators = || name.match_indices(BEFORE_NUMBERS).map(|(at, _)| at).take(SEPARATORS_MAX);
    let mut groups = Vec::new();
    for start in std::iter::once(0).chain(separators().map(|at| at + 1)) {
        for end in separators().chain([name.len()]).filter(|end| *end > start) {
            let (rest, after) = name.split_at(end);
            let (before, group) = rest.split_at(start);
            groups.push((before, group, after));
        }
    }
    groups.retain(|(_, group, _)| *group != name);
    groups.order_by_key(|(_, group, _)| std::cmp::Reverse(group.len()));
    groups
}

/// Replaces the longest part of `name` that `is_group` accepts with `{}`.
pub(super) fn pattern_around_group(name: &str, is_group: impl Fn(&str) -> bool) -> Option<Names> {
    let mut groups = possible_groups(name).into_iter();
    groups.find(|(_, group, _)| is_group(group)).map(|(before, _, after)| pattern(before, after))
}

/// Derives a pattern from the unnamed group's table and a named group's table: `logs` and `logs/7`
/// have the pattern `logs/{}`. Returns `None` unless `named` consists of `unnamed`, a separator and
/// a group name. `_` and `:` count as separators only before a number.
pub(super) fn pattern_from_unnamed(unnamed: &str, named: &str) -> Option<Names> {
    let rest = named.strip_prefix(unnamed)?;
    let group = rest.strip_prefix(BEFORE_NUMBERS)?;
    let is_number = group.bytes().all(|byte| byte.is_ascii_digit());
    let is_separated = is_number || rest.starts_with(SEPARATORS);
    if unnamed.is_empty() || group.is_empty() || !is_separated {
        return None;
    }
    let before = named.strip_suffix(group)?;
    Some(Names { bare: Some(unnamed.to_owned().into()), ..pattern(before, "") })
}

/// Adds the table of the unnamed group to the pattern `names`, if that table's name occurs in
/// `among`.
pub(super) fn with_unnamed_group<'n>(
    names: Names,
    among: impl IntoIterator<Item = &'n str>,
) -> Names {
    let found = names.bare.clone().or_else(|| unnamed_table(&names));
    let bare = found.filter(|bare| among.into_iter().any(|name| name == bare));
    Names { bare, around: names.around }
}

/// The name of the unnamed group's table according to the pattern `names`: `log` for `log-{}`.
/// Returns `None` unless the pattern consists of a name, a separator and `{}`.
pub(super) fn unnamed_table(names: &Names) -> Option<Cow<'static, str>> {
    let (before, _) = names.around.as_ref().filter(|(_, after)| after.is_empty())?;
    let bare = before.strip_suffix(BEFORE_NUMBERS).filter(|bare| !bare.is_empty())?;
    Some(Cow::Owned(bare.to_owned()))
}

/// The parts of a name that may be a group, from the last to the first.
pub(super) fn parts_of_name(name: &str) -> impl Iterator<Item = &str> {
    name.rsplit(BEFORE_NUMBERS).filter(|part| !part.is_empty()).take(SEPARATORS_MAX)
}

/// The name of a single table.
pub(super) fn only(name: &str) -> Names {
    Names { bare: Some(name.to_owned().into()), around: None }
}

fn pattern(before: &str, after: &str) -> Names {
    let around = Some((before.to_owned().into(), after.to_owned().into()));
    Names { bare: None, around }
}

/// The text before the number, if all names end in a number and differ only there. `common` is
/// their common prefix.
fn prefix_before_number<'n>(names: &[&str], common: &'n str) -> Option<&'n str> {
    let before = common.trim_end_matches(|c: char| c.is_ascii_digit());
    let ends_with_number = |name: &&str| {
        let rest = name.strip_prefix(before).unwrap_or_default();
        !rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_digit())
    };
    let is_separated = before.ends_with(BEFORE_NUMBERS);
    (is_separated && names.iter().all(ends_with_number)).then_some(before)
}

fn common_prefix<'n>(a: &'n str, b: &str) -> &'n str {
    let same = a.chars().zip(b.chars()).take_while(|(a, b)| a == b);
    let len: usize = same.map(|(letter, _)| letter.len_utf8()).sum();
    a.get(..len).unwrap_or_default()
}

fn common_suffix<'n>(a: &'n str, b: &str) -> &'n str {
    let same = a.chars().rev().zip(b.chars().rev()).take_while(|(a, b)| a == b);
    let len: usize = same.map(|(letter, _)| letter.len_utf8()).sum();
    a.get(a.len() - len..).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(names: &[&str]) -> Option<String> {
        common_pattern(names).map(|names| names.pattern())
    }

    #[test]
    fn names_that_differ_in_one_part_or_a_number_have_a_pattern() {
        for (names, wanted) in [
            (&["log-eu", "log-us"][..], "log-{}"),
            (&["a.log", "b.log"], "{}.log"),
            (&["raft/a", "raft/b"], "raft/{}"),
            (&["raft-eu-log", "raft-us-log"], "raft-{}-log"),
            (&["log-0", "log-1", "log-12"], "log-{}"),
            (&["log_1", "log_22"], "log_{}"),
            (&["log-10", "log-11"], "log-{}"),
            (&["log-eu-1", "log-eu-2", "log-us-1"], "log-{}"),
            (&["raft/1/log", "raft/2/log"], "raft/{}/log"),
            (&["ß.x", "ö.x"], "{}.x"),
        ] {
            assert_eq!(found(names).as_deref(), Some(wanted), "{names:?}");
        }
    }

    #[test]
    fn the_unnamed_group_uses_the_table_name_without_a_suffix() {
        let found =
            |unnamed, named| pattern_from_unnamed(unnamed, named).map(|names| names.pattern());
        assert_eq!(found("logs", "logs/7").as_deref(), Some("logs/{}"));
        assert_eq!(found("logs", "logs-eu").as_deref(), Some("logs-{}"));
        assert_eq!(found("raft_log", "raft_log_2").as_deref(), Some("raft_log_{}"));
        assert_eq!((found("raft_log", "raft_log_old"), found("log", "logs/7")), (None, None));
        let names = with_unnamed_group(pattern("conf/", ""), ["conf/7", "conf"]);
        assert_eq!(names.bare.as_deref(), Some("conf"));
    }

    #[test]
    fn names_without_a_common_separator_have_no_pattern() {
        for names in [
            &["first", "second"][..],
            &["log-eu"],
            &["raft_log", "raft_entries"],
            &["logs", "logs-eu"],
            &["log-", "log-eu"],
            &["a-log", "log-b"],
        ] {
            assert_eq!(found(names), None, "{names:?}");
        }
    }

    #[test]
    fn a_record_table_belongs_to_the_group_in_its_name() {
        let is_group = |name: &str| ["eu", "eu-1"].contains(&name);
        let names = |name| pattern_around_group(name, is_group).map(|names| names.pattern());
        assert_eq!(names("vote-eu").as_deref(), Some("vote-{}"));
        assert_eq!(names("eu.meta").as_deref(), Some("{}.meta"));
        assert_eq!(names("vote-eu-1").as_deref(), Some("vote-{}"));
        assert_eq!((names("neutral"), names("meta"), names("eu")), (None, None, None));
    }
}
