//! `explain`: says what a code, an exit name or a loss means.

use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::report::Exit;
use crate::ui::report::explain::{Topic, list};
use crate::ui::session::Session;

pub fn run(session: &Session, topic: Option<&str>) -> Result<Exit> {
    let Some(topic) = topic else { return session.print_text(&session.out.folded(&list())) };
    let topics = Topic::named(topic);
    if topics.is_empty() {
        let message = format!("there is no explanation for {topic:?}");
        let mut failure = Failure::new(Kind::NoSuchTopic, message);
        // All topics are listed below the message.
        failure.seen = list().lines().map(str::to_owned).collect();
        return Err(failure);
    }
    let texts: Vec<String> = topics.iter().map(|topic| topic.text(session.out)).collect();
    session.print_text(&session.out.folded(&texts.join("\n")))
}
