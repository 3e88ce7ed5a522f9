//! `explain`: says what a code, an exit name or a loss means.

use clap::builder::StringValueParser;

use crate::model::Order;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::report::Exit;
use crate::ui::report::explain::{Topic, list, texts};
use crate::ui::session::Session;
use crate::ui::suggested::Suggested;

/// Accepts any word, because an unknown topic has an exit code of its own.
pub fn any_topic() -> Suggested<StringValueParser> {
    let words = || {
        let mut names = Vec::from_iter(Topic::all().into_iter().map(Topic::name));
        names.order();
        names.dedup();
        names
    };
    Suggested { parser: StringValueParser::new(), words }
}

pub fn run(session: &Session, topic: Option<&str>) -> Result<Exit> {
    let Some(topic) = topic else { return session.print_text(&session.out.folded(&list())) };
    let texts = texts(topic, session.out);
    if texts.is_empty() {
        let message = format!("there is no explanation for {topic:?}");
        let mut failure = Failure::new(Kind::NoSuchTopic, message);
        // All topics are listed below the message.
        failure.seen = list().lines().map(str::to_owned).collect();
        return Err(failure);
    }
    session.print_text(&session.out.folded(&texts.join("\n")))
}
