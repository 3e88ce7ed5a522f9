//! Draws the README's picture from real output. `UPDATE=1` draws it again.

use std::fmt::Write;
use std::path::Path;

use crate::docs::examples::run;
use crate::support;

const COMMANDS: [&str; 4] = [
    "raftlog verify raft.redb",
    "raftlog migrate raft.redb raft.fastlog --to fastlog --dry-run",
    "raftlog migrate raft.redb raft.fastlog --to fastlog",
    "raftlog verify raft.fastlog",
];
/// The text before each value that varies from run to run, and what the picture shows after it.
const VARYING: [(&str, &str); 2] =
    [(" at most ", "149.5 KiB; 60.0 GiB free"), (" synced   ", "69 ms")];
const LINE_HEIGHT: usize = 18;
const MARGIN: usize = 14;

/// The style after an escape sequence with these parameters.
fn style(before: &str, parameters: &str) -> String {
    let one = |before: String, code: &str| match code {
        "" | "0" => String::new(),
        "1" => before + " font-weight=\"bold\"",
        "2" => before + " fill-opacity=\"0.6\"",
        "31" => before + " fill=\"#ff7b72\"",
        "32" => before + " fill=\"#7ee787\"",
        "33" => before + " fill=\"#e3b341\"",
        _ => before,
    };
    parameters.split(';').fold(before.to_owned(), one)
}

/// A line with escape sequences as SVG, and its number of columns.
fn spans(line: &str) -> (String, usize) {
    let (mut svg, mut columns, mut current) = (String::new(), 0, String::new());
    for piece in format!("m{line}").split("\x1b[") {
        let (parameters, text) = piece.split_once('m').expect("a colour");
        current = style(&current, parameters);
        columns += text.chars().count();
        let text = text.replace('&', "&amp;").replace('<', "&lt;");
        if !text.is_empty() {
            write!(svg, "<tspan{current}>{text}</tspan>").expect("a string");
        }
    }
    (svg, columns)
}

fn picture(lines: &[String]) -> String {
    let (mut body, mut widest) = (String::new(), 0);
    for (line, row) in lines.iter().zip(1..) {
        let (spans, columns) = spans(line);
        widest = widest.max(columns);
        let y = MARGIN / 2 + row * LINE_HEIGHT;
        writeln!(body, "<text x=\"{MARGIN}\" y=\"{y}\" xml:space=\"preserve\">{spans}</text>")
            .expect("a string");
    }
    let (width, height) = (widest * 8 + 2 * MARGIN, lines.len() * LINE_HEIGHT + 2 * MARGIN);
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" viewBox=\"0 0 {width} {height}\" \
         font-family=\"Menlo, Consolas, 'DejaVu Sans Mono', monospace\" font-size=\"13\" fill=\"#e6edf3\">\n\
         <rect width=\"100%\" height=\"100%\" rx=\"6\" fill=\"#161b22\"/>\n{body}</svg>\n"
    )
}

fn with_fixed_values(line: &str) -> String {
    for (before, value) in VARYING {
        if let Some((start, _)) = line.split_once(before) {
            return format!("{start}{before}{value}");
        }
    }
    line.to_owned()
}

/// A FastLog records its own path, so its size depends on the directory of the test.
fn with_fixed_size(line: &str) -> String {
    let Some((before, after)) = line.split_once(" KiB in 2 files") else { return line.to_owned() };
    let label = before.trim_end_matches(|letter: char| letter.is_ascii_digit() || letter == '.');
    format!("{label}31.2 KiB in 2 files{after}")
}

#[test]
fn the_picture_shows_what_raftlog_prints() {
    let temp = tempfile::tempdir().expect("directory");
    let sample = support::fixtures().join("rust-app/raft.redb");
    std::fs::copy(sample, temp.path().join("raft.redb")).expect("a copy");
    let mut lines: Vec<String> = Vec::new();
    for command in COMMANDS {
        let (exit, out) = run(&format!("CLICOLOR_FORCE=1 {command}"), temp.path());
        assert_eq!(exit, 0, "{command}\n{out}");
        lines.extend((!lines.is_empty()).then(String::new));
        lines.push(format!("\x1b[32m$\x1b[0m \x1b[1m{command}\x1b[0m"));
        lines.extend(out.lines().map(|line| with_fixed_values(&with_fixed_size(line))));
    }
    let (path, drawn) =
        (Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/terminal.svg"), picture(&lines));
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(&path, &drawn).expect("written");
    }
    let stored = std::fs::read_to_string(path).unwrap_or_default();
    assert!(
        stored == drawn,
        "the picture is stale: UPDATE=1 cargo test --test suite docs::picture"
    );
}
