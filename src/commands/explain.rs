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

pub fn run(session: &Session, topic: Option<&str>) -> Result<Exit> {
    let Some(topic) = topic else { return session.print_text(&session.out.folded(&list())) };
    let texts = texts(topic, session.out);
    if texts.is_empty() {
        return Err(unknown_topic(topic));
    }
    session.print_text(&session.out.folded(&texts.join("\n")))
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
