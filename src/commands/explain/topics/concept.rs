//! A term of raftlog's output that is not a code: how it is found, and how its text is put together.

use clap::Args;
use raftlog_jobs::advice::Invocation;
use raftlog_model::Verb;

use crate::commands::explain::topics::catalogue::CONCEPTS;
use crate::commands::explain::topics::markdown::{self, code_line};
use crate::commands::explain::topics::pages::{Page, definition};
use crate::line::flags::RedbArgs;
use crate::line::printing::printed;
use crate::terminal::style::Paint;

/// A term that `explain` describes with parts of the manual.
pub(super) struct Concept {
    /// Its name in the list of topics, in suggestions and in completions.
    pub name: &'static str,
    /// The first line of its text.
    pub title: &'static str,
    /// Its other names, separated by commas.
    pub aliases: &'static str,
    pub parts: &'static [Part],
    /// The names of the topics that its reader may need next, separated by spaces.
    pub related: &'static str,
}

/// A part of the text of a [`Concept`].
pub(super) enum Part {
    /// The meaning of this term in the manual's glossary.
    Glossary(&'static str),
    /// The text below this heading.
    Text(Page, &'static str),
    /// This heading, and the text below it.
    Section(Page, &'static str),
    /// The help of the `--redb-*` flags that all commands share.
    RedbFlags,
}

impl Part {
    fn markdown(&self) -> String {
        match self {
            Part::Glossary(term) => definition(term),
            Part::Text(page, title) => page.section(title),
            Part::Section(page, title) => format!("## {title}\n{}", page.section(title)),
            Part::RedbFlags => redb_flags(),
        }
    }

    /// The target of a link to it, if it is a section of the manual.
    fn link(&self) -> Option<String> {
        match self {
            Part::Text(page, title) | Part::Section(page, title) => page.link_to(title),
            Part::Glossary(_) | Part::RedbFlags => None,
        }
    }
}

/// A table of the flags, made from their definitions.
fn redb_flags() -> String {
    let mut table = String::from("| flag | meaning |\n|---|---|\n");
    for flag in RedbArgs::augment_args(clap::Command::default()).get_arguments() {
        let name = flag.get_long().unwrap_or_default();
        let value_name = flag.get_value_names().unwrap_or_default().join(" ");
        let mut help = flag.get_help().map(ToString::to_string).unwrap_or_default();
        let values = flag.get_possible_values();
        if !values.is_empty() {
            let names = Vec::from_iter(values.iter().map(|value| value.get_name()));
            help += &format!(". Values: {}", names.join(", "));
        }
        table += &format!("| --{name} {value_name} | {help} |\n");
    }
    table
}

impl Concept {
    fn names(&self) -> impl Iterator<Item = &'static str> {
        self.aliases.split_terminator(", ").chain([self.name])
    }

    /// The concepts that have `word` as one of their names, in any case.
    pub fn named(word: &str) -> Vec<&'static Concept> {
        let is_word = |name: &str| name.eq_ignore_ascii_case(word);
        CONCEPTS.iter().filter(|concept| concept.names().any(is_word)).collect()
    }

    /// Like [`Concept::named`], but `word` may be a plural, and may separate its parts in any way.
    pub fn spelled_like(word: &str) -> Vec<&'static Concept> {
        let stem = singular(word);
        let is_alike = |name: &str| singular(name) == stem;
        CONCEPTS.iter().filter(|concept| concept.names().any(is_alike)).collect()
    }

    /// The concept that shows what a link of the manual, such as `redb.md#rollback`, leads to.
    pub fn behind_link(target: &str) -> Option<&'static Concept> {
        let shows_target = |part: &Part| part.link().is_some_and(|link| link == target);
        CONCEPTS.iter().find(|concept| concept.parts.iter().any(shows_target))
    }

    /// The explanation, with lines of at most `width` columns.
    pub fn text(&self, width: usize, paint: Paint) -> String {
        let parts = Vec::from_iter(self.parts.iter().map(Part::markdown));
        let body = markdown::text(&parts.join("\n\n"), width, paint);
        let mut text = format!("{}\n{body}", paint.strong(self.title));
        if !self.related.is_empty() {
            text += &format!("\n{}\n", paint.strong("See also"));
        }
        for name in self.related.split_whitespace() {
            text += &code_line(&printed(&Invocation::new(Verb::Explain).argument(name).into()));
        }
        text
    }
}

/// The letters and digits of `word`, in lower case.
pub(super) fn letters(word: &str) -> String {
    word.to_lowercase().chars().filter(|character| character.is_alphanumeric()).collect()
}

/// The [`letters`] of `word` without a plural ending. The result need not be an English word.
fn singular(word: &str) -> String {
    let word = letters(word);
    if let Some(stem) = word.strip_suffix("ies") {
        return format!("{stem}y");
    }
    word.strip_suffix('s').unwrap_or(&word).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_part_exists_in_its_page() {
        for concept in CONCEPTS {
            for part in concept.parts {
                let markdown = part.markdown();
                let has_text =
                    markdown.lines().any(|line| !line.is_empty() && !line.starts_with('#'));
                assert!(has_text, "{}: was a heading renamed? {markdown}", concept.name);
            }
        }
    }
}
