//! `explain`: says what a code, an exit name, a loss or a concept means.

use clap::builder::StringValueParser;

use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::report::Exit;
use crate::ui::report::explain::{closest, list, names, texts};
use crate::ui::session::Session;
use crate::ui::step::Step;
use crate::ui::suggested::Suggested;

/// Accepts any word, because an unknown topic has an exit code of its own.
pub fn any_topic() -> Suggested<StringValueParser> {
    Suggested { parser: StringValueParser::new(), words: names }
}

pub fn run(session: &Session, words: &[String]) -> Result<Exit> {
    if words.is_empty() {
        return session.print_text(&session.out.folded(&list()));
    }
    let phrase = words.join(" ");
    let mut found = texts(&phrase, session.out);
    if found.is_empty() {
        // The words may be several topics, such as the codes of one report.
        for word in words {
            let of_word = texts(word, session.out);
            if of_word.is_empty() {
                return Err(unknown_topic(&phrase));
            }
            found.extend(of_word);
        }
    }
    session.print_text(&session.out.folded(&found.join("\n")))
}

fn unknown_topic(topic: &str) -> Box<Failure> {
    let message = format!("there is no explanation for {topic:?}");
    let mut failure = Failure::new(Kind::NoSuchTopic, message);
    let similar = closest(topic);
    if !similar.is_empty() {
        failure.seen.push(format!("closest topics: {}", similar.join(", ")));
    }
    failure.hints([Step::both("to list all topics, run", "raftlog explain")])
}
