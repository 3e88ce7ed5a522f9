//! `explain`: says what a code, an exit name, a loss or a concept means.

pub mod topics;

use clap::builder::StringValueParser;
use raftlog_jobs::advice::{Invocation, Step};
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::{Failure, Kind, Result};
use raftlog_model::Verb;

use crate::commands::explain::topics::{closest, list, names, texts};
use crate::line::suggested::Suggested;
use crate::terminal::Terminal;

/// Accepts any word, because an unknown topic has an exit code of its own.
pub fn any_topic() -> Suggested<StringValueParser> {
    Suggested { parser: StringValueParser::new(), words: names }
}

pub fn run(terminal: &Terminal, words: &[String]) -> Result<Exit> {
    if words.is_empty() {
        return terminal.print_text(&terminal.out.folded(&list()));
    }
    let phrase = words.join(" ");
    let mut found = texts(&phrase, terminal.out);
    if found.is_empty() {
        // The words may be several topics, such as the codes of one report.
        for word in words {
            let of_word = texts(word, terminal.out);
            if of_word.is_empty() {
                return Err(unknown_topic(&phrase));
            }
            found.extend(of_word);
        }
    }
    terminal.print_text(&terminal.out.folded(&found.join("\n")))
}

fn unknown_topic(topic: &str) -> Box<Failure> {
    let message = format!("there is no explanation for {topic:?}");
    let mut failure = Failure::new(Kind::NoSuchTopic, message);
    let similar = closest(topic);
    if !similar.is_empty() {
        failure.seen.push(format!("closest topics: {}", similar.join(", ")));
    }
    failure.hints([Step::both("to list all topics, run", Invocation::new(Verb::Explain))])
}
