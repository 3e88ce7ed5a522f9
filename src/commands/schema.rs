//! `schema`: prints the JSON Schema of a command's output.

use crate::ui::failure::Result;
use crate::ui::report::{Exit, document, schema};
use crate::ui::session::Session;

pub fn run(session: &Session, command: &str) -> Result<Exit> {
    // The parser only accepts names that have a schema.
    let text = schema::of(command).map_or_else(String::new, |schema| document(&schema));
    session.print_text(&text)
}
