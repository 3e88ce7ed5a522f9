//! The pages that are compiled into the program, because the manual is not installed with it.

use crate::commands::explain::topics::markdown::{cells, heading};

/// A page in Markdown.
#[derive(Clone, Copy)]
pub(super) struct Page {
    /// Its path below `docs`, or `None` if it is not a part of the manual.
    pub path: Option<&'static str>,
    pub text: &'static str,
}

macro_rules! manual {
    ($path:literal) => {
        Page { path: Some($path), text: include_str!(concat!("../../../../docs/", $path)) }
    };
}

pub(super) const BACKUP: Page = manual!("backup.md");
pub(super) const CODES: Page = manual!("codes.md");
pub(super) const CONVERSION_GUIDE: Page = manual!("guides/convert-a-cluster.md");
pub(super) const IN_PLACE: Page = manual!("in-place.md");
pub(super) const MIGRATE: Page = manual!("migrate.md");
pub(super) const NODE_FILES: Page = manual!("node-files.md");
pub(super) const OUTPUT: Page = manual!("exit-codes.md");
pub(super) const REDB: Page = manual!("redb.md");
pub(super) const REJOIN: Page = manual!("rejoin.md");
const CONTENTS: Page = manual!("README.md");

/// Definitions of the terms that have neither a section of the manual nor a row in its glossary.
pub(super) const TERMS: Page = Page { path: None, text: include_str!("terms.md") };

impl Page {
    /// The text from the heading `title` to the next heading of any level.
    pub fn section(self, title: &str) -> String {
        let mut lines = self.text.lines().skip_while(|line| heading(line) != Some(title));
        lines.next();
        let body: Vec<&str> = lines.take_while(|line| heading(line).is_none()).collect();
        body.join("\n")
    }

    /// How the manual links to the heading `title`. The first heading stands for the page.
    pub fn link_to(self, title: &str) -> Option<String> {
        let path = self.path?;
        let is_first = self.text.lines().next().and_then(heading) == Some(title);
        Some(if is_first { path.to_owned() } else { format!("{path}#{}", anchor(title)) })
    }
}

/// What the glossary says about `term`, as a paragraph.
pub(super) fn definition(term: &str) -> String {
    let glossary = CONTENTS.section("Glossary");
    // The title of the first column is also a term.
    for row in glossary.lines().skip_while(|line| !line.starts_with("|---")) {
        if let [name, meaning] = cells(row)[..]
            && name == term
        {
            return format!("{meaning}.");
        }
    }
    String::new()
}

/// The name by which a link refers to the heading `title`.
pub(super) fn anchor(title: &str) -> String {
    let is_kept = |character: &char| character.is_alphanumeric() || " -_".contains(*character);
    title.chars().filter(is_kept).collect::<String>().to_lowercase().replace(' ', "-")
}
