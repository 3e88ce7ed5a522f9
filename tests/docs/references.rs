//! Checks that the pages which code, messages, scripts and the changelog refer to exist.

use std::fs;
use std::path::{Path, PathBuf};

use crate::docs::readme::page;

const PLACES: [&str; 6] = ["CHANGELOG.md", "crates", "examples", "packaging", "src", "tests"];

fn files_below(path: PathBuf, files: &mut Vec<PathBuf>) {
    if !path.is_dir() {
        files.push(path);
    } else if !path.ends_with("target") {
        for entry in fs::read_dir(path).expect("a directory") {
            files_below(entry.expect("an entry").path(), files);
        }
    }
}

/// Each page of the manual that `text` mentions, with the anchor that follows it, if any.
fn references(text: &str) -> impl Iterator<Item = (&str, Option<&str>)> {
    text.match_indices("docs/").filter_map(|(start, _)| {
        let is_end = |c: char| !c.is_ascii_alphanumeric() && !"/-_.#".contains(c);
        let reference = text[start..].split(is_end).next()?.trim_end_matches('.');
        let mut parts = reference.split('#');
        let name = parts.next().filter(|name| name.ends_with(".md"))?;
        Some((name, parts.next()))
    })
}

fn has_heading(text: &str, anchor: &str) -> bool {
    text.lines().filter(|line| line.starts_with('#')).any(|line| {
        let words = line.trim_start_matches('#').trim().to_lowercase();
        let kept = words.chars().filter(|c| c.is_alphanumeric() || " -_".contains(*c));
        kept.collect::<String>().replace(' ', "-") == anchor
    })
}

#[test]
fn every_page_that_is_mentioned_outside_the_manual_exists() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut files = Vec::new();
    for place in PLACES {
        files_below(root.join(place), &mut files);
    }
    let mut checked = 0;
    for file in files {
        let Ok(text) = fs::read_to_string(&file) else { continue };
        for (name, anchor) in references(&text) {
            assert!(root.join(name).exists(), "{}: there is no {name}", file.display());
            if let Some(anchor) = anchor {
                assert!(has_heading(&page(name), anchor), "{}: {name}#{anchor}", file.display());
            }
            checked += 1;
        }
    }
    assert!(checked > 50, "{checked}");
}

#[test]
fn the_table_of_refused_rollbacks_quotes_messages_that_exist() {
    let mut files = Vec::new();
    for place in ["crates/jobs/src/migrate", "crates/store-core/src/formats"] {
        files_below(Path::new(env!("CARGO_MANIFEST_DIR")).join(place), &mut files);
    }
    let code: String = files.iter().filter_map(|file| fs::read_to_string(file).ok()).collect();
    // A string literal may continue on the next line.
    let code: String = code.split("\\\n").map(str::trim_start).collect();
    let text = page("docs/redb.md");
    let table = text.lines().skip_while(|line| !line.starts_with("| the message contains |"));
    let cells = table.map_while(|row| row.split('|').nth(1));
    let messages: Vec<&str> = cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect();
    assert!(messages.len() >= 9, "{messages:?}");
    for message in messages {
        assert!(code.contains(message), "no refusal contains: {message}");
    }
}
