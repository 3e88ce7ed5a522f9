//! The explanations that `raftlog explain` prints for finding codes, exit codes, migration losses,
//! simulation checks and concepts. The texts of the codes are in `docs/codes.md`, and `catalogue.rs`
//! says where those of the concepts are.

mod catalogue;
mod concept;
mod markdown;
pub(crate) mod pages;

use raftlog_jobs::exit::Exit;
use raftlog_jobs::migrate::LossName;
use raftlog_model::Code;
use raftlog_simulate::Check;

use crate::commands::explain::topics::catalogue::CONCEPTS;
use crate::commands::explain::topics::concept::{Concept, letters};
use crate::terminal::style::Paint;
use crate::terminal::table::labelled;
use crate::terminal::wrapping::wrap;

/// The source of the texts. Each topic has a heading and three bullets: cause, risk and remedy.
/// The cause and the remedy may end in a nested list. A remedy may link to shared remedies.
const PAGE: &str = pages::CODES.text;

/// The chapter of [`PAGE`] whose paragraphs are printed after each remedy that links to them.
const SHARED_REMEDIES: &str = "Shared remedies";

/// The width of the list of topics.
const LIST_COLUMNS: usize = 80;

/// Cause, risk and remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Explanation {
    /// Why it happens.
    pub cause: &'static str,
    /// What can go wrong because of it.
    pub risk: &'static str,
    /// What to do about it.
    pub remedy: &'static str,
}

/// A code that has a cause, a risk and a remedy in [`PAGE`]. Any other term is a [`Concept`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Topic {
    /// A rule of `verify`.
    Code(Code),
    /// An exit code of the program.
    Exit(Exit),
    /// Data that `migrate` would lose, because the target format cannot hold it.
    Loss(LossName),
    /// A check of `simulate`: something that must be true after a crash.
    Check(Check),
}

impl Topic {
    /// Every topic.
    fn all() -> Vec<Topic> {
        let rules = Code::ALL.iter().map(|code| Topic::Code(*code));
        let exits = Exit::ALL.iter().map(|exit| Topic::Exit(*exit));
        let losses = LossName::ALL.iter().map(|loss| Topic::Loss(*loss));
        let checks = Check::ALL.iter().map(|check| Topic::Check(*check));
        rules.chain(exits).chain(losses).chain(checks).collect()
    }

    /// The topics that `word` names: the code of a rule or check in upper or lower case, the name
    /// or number of an exit code, or the name of a loss.
    fn named(word: &str) -> Vec<Topic> {
        let is_named = |topic: &Topic| match topic {
            Topic::Code(_) | Topic::Check(_) => topic.name().eq_ignore_ascii_case(word),
            Topic::Exit(exit) => exit.name() == word || exit.code().to_string() == word,
            Topic::Loss(loss) => loss.as_str() == word,
        };
        Topic::all().into_iter().filter(is_named).collect()
    }

    fn name(self) -> &'static str {
        match self {
            Topic::Code(code) => code.as_str(),
            Topic::Exit(exit) => exit.name(),
            Topic::Loss(loss) => loss.as_str(),
            Topic::Check(check) => check.as_str(),
        }
    }

    /// The start of the topic's heading in [`PAGE`].
    fn heading_start(self) -> String {
        match self {
            Topic::Exit(exit) => format!("{} ({})", exit.name(), exit.code()),
            _ => self.name().to_owned(),
        }
    }

    /// The topic's texts in [`PAGE`]. A test makes sure that every topic has all three.
    fn explanation(self) -> Explanation {
        Explanation::under(&self.heading_start())
    }

    /// The explanation as text.
    fn text(self, paint: Paint) -> String {
        let about = match self {
            Topic::Code(code) => {
                format!("{}   (usually {})", code.title(), code.severity().as_str())
            }
            Topic::Exit(exit) => format!("exit code {}", exit.code()),
            Topic::Loss(_) => "data that migrate may lose".to_owned(),
            Topic::Check(check) => format!("{}: {}   (simulate)", check.word(), check.title()),
        };
        self.explanation().text(self.name(), &about, paint)
    }
}

/// The texts of all that `word` names.
pub(crate) fn texts(word: &str, paint: Paint) -> Vec<String> {
    let mut codes = Topic::named(word);
    codes.retain(|topic| !matches!(topic, Topic::Loss(_)));
    let mut concepts = Concept::named(word);
    if codes.is_empty() && concepts.is_empty() {
        concepts = Concept::spelled_like(word);
    }
    let mut found = Vec::from_iter(codes.into_iter().map(|code| code.text(paint)));
    found.extend(concepts.into_iter().map(|concept| concept.text(text_width(paint, ""), paint)));
    // Some losses are named after a concept, whose definition should come first.
    for loss in LossName::ALL {
        if letters(loss.as_str()) == letters(word) {
            found.push(Topic::Loss(*loss).text(paint));
        }
    }
    found
}

/// The names of all topics and concepts, sorted.
pub(crate) fn names() -> Vec<&'static str> {
    let mut all: Vec<&'static str> = Topic::all().into_iter().map(Topic::name).collect();
    all.extend(CONCEPTS.iter().map(|concept| concept.name));
    all.sort();
    all.dedup();
    all
}

/// The few names that resemble or contain the unknown `word`, the most similar first.
pub(crate) fn closest(word: &str) -> Vec<String> {
    const NAMES_MAX: usize = 3;
    let typed = word.to_lowercase();
    let mut similar: Vec<(usize, &str)> = Vec::new();
    for name in names() {
        let lowercase = name.to_lowercase();
        let distance = strsim::osa_distance(&typed, &lowercase);
        let is_misspelt = distance <= typed.len() / 2;
        let is_part = typed.len() > 2 && lowercase.contains(typed.as_str());
        if is_misspelt || is_part {
            similar.push((distance, name));
        }
    }
    similar.sort();
    similar.into_iter().take(NAMES_MAX).map(|(_, name)| name.to_owned()).collect()
}

impl Explanation {
    /// The texts below the heading that begins with `start`.
    fn under(start: &str) -> Explanation {
        let is_own = |section: &&str| {
            let heading = section.lines().next().unwrap_or_default();
            heading.split(':').next() == Some(start)
        };
        let section = PAGE.split("\n### ").find(is_own).unwrap_or_default();
        let part = |label: &str| {
            let mut parts = section.split("\n- ").flat_map(|part| part.split("\n\n"));
            parts.find_map(|part| part.strip_prefix(label)).unwrap_or_default().trim_end()
        };
        Explanation {
            cause: part("**Cause:** "),
            risk: part("**Risk:** "),
            remedy: part("**Remedy:** "),
        }
    }

    fn text(self, name: &str, about: &str, paint: Paint) -> String {
        let mut text = format!("{}  {about}\n", paint.strong(name));
        let width = text_width(paint, "  remedy  ");
        let remedy = with_shared_remedies(self.remedy);
        let parts = [("  cause", self.cause), ("  risk", self.risk), ("  remedy", remedy.as_str())];
        for (label, words) in parts {
            let wrapped = wrap_with_list(&without_links(words), width);
            text.push_str(&labelled(Paint::PLAIN, label, "  remedy".len(), &wrapped));
        }
        text
    }
}

/// The columns that remain for a text after `indent`.
fn text_width(paint: Paint, indent: &str) -> usize {
    /// Maximum line width, with or without a terminal. Longer lines are hard to read.
    const COLUMNS: usize = 96;
    let width = paint.width.unwrap_or(COLUMNS).min(COLUMNS);
    width.saturating_sub(indent.len()).max(20)
}

/// The heading and the text of each section in a chapter of [`PAGE`].
fn sections_of(title: &str) -> Vec<(&'static str, &'static str)> {
    let mut sections = Vec::new();
    for chapter in PAGE.split("\n## ") {
        if chapter.lines().next() != Some(title) {
            continue;
        }
        for section in chapter.split("\n### ").skip(1) {
            if let Some((heading, body)) = section.split_once('\n') {
                sections.push((heading, body.trim()));
            }
        }
    }
    sections
}

/// The end of a Markdown link to `heading`.
fn link_to(heading: &str) -> String {
    format!("](#{})", pages::anchor(heading))
}

/// `remedy`, followed by the shared remedies that it links to, in the order of its links.
fn with_shared_remedies(remedy: &str) -> String {
    let mut linked = Vec::new();
    for (heading, body) in sections_of(SHARED_REMEDIES) {
        if let Some(position) = remedy.find(link_to(heading).as_str()) {
            linked.push((position, format!("\n{heading}: {body}")));
        }
    }
    linked.sort();
    let mut text = remedy.to_owned();
    for (_, shared) in linked {
        text.push_str(&shared);
    }
    text
}

/// Turns each Markdown link into its text, followed by the topic or else the page that it leads to.
fn without_links(words: &str) -> String {
    markdown::replace_links(words, |target| {
        if let Some(concept) = Concept::behind_link(target) {
            return Some(format!("`raftlog explain {}`", concept.name));
        }
        let page = target.split('#').next().unwrap_or_default();
        if page.is_empty() { None } else { Some(format!("docs/{page}")) }
    })
}

/// Wraps a paragraph and the nested list after it. The lines of a list item are indented.
fn wrap_with_list(words: &str, width: usize) -> String {
    let wrap_line = |line: &str| match line.strip_prefix("  - ") {
        Some(item) => format!("- {}", wrap(item, Some(width - "- ".len())).join("\n  ")),
        None => wrap(line, Some(width)).join("\n"),
    };
    words.lines().map(wrap_line).collect::<Vec<_>>().join("\n")
}

/// The risk that a finding of rule `code` poses, as one paragraph.
pub(crate) fn risk_of(code: Code) -> &'static str {
    Topic::Code(code).explanation().risk
}

/// The list of everything that can be explained.
pub(crate) fn list() -> String {
    let mut text = String::from("rules\n");
    for rule in Code::ALL {
        text.push_str(&titled_lines(&rule.to_string(), rule.title()));
    }
    text.push_str("exit names (or their numbers)\n");
    let exits = Exit::ALL.iter().map(|exit| format!("{} ({})", exit.name(), exit.code()));
    text.push_str(&filled_lines(exits));
    text.push_str("checks of simulate\n");
    for check in Check::ALL {
        text.push_str(&titled_lines(&check.to_string(), check.title()));
    }
    text.push_str("losses\n");
    text.push_str(&filled_lines(LossName::ALL.iter().map(|loss| loss.to_string())));
    text.push_str("concepts (high, mid and low are the durability levels 1, 0 and -1)\n");
    text.push_str(&filled_lines(CONCEPTS.iter().map(|concept| concept.name.to_owned())));
    text
}

/// A code and its title for the list of topics. A long title continues below its first word.
fn titled_lines(code: &str, title: &str) -> String {
    let label = format!("  {code}  ");
    let lines = wrap(title, Some(LIST_COLUMNS.saturating_sub(label.len())));
    let line_break = format!("\n{}", " ".repeat(label.len()));
    format!("{label}{}\n", lines.join(line_break.as_str()))
}

/// Indented lines for the list of topics, each with as many whole `items` as fit.
fn filled_lines(items: impl Iterator<Item = String>) -> String {
    let mut text = String::new();
    let mut line = String::from(" ");
    for item in items {
        if line.len() + " ".len() + item.len() > LIST_COLUMNS {
            text.push_str(&format!("{line}\n"));
            line = String::from(" ");
        }
        line.push(' ');
        line.push_str(&item);
    }
    format!("{text}{line}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_lists_exactly_the_topics_each_with_cause_risk_and_remedy() {
        let (topics, _) = PAGE.split_once("\n## Shared remedies\n").expect("shared remedies");
        let headings: Vec<&str> =
            topics.lines().filter_map(|line| line.strip_prefix("### ")).collect();
        let rules = Code::ALL.iter().map(|rule| format!("{rule}: {}", rule.title()));
        let others = Topic::all().into_iter().filter_map(|topic| match topic {
            Topic::Code(_) => None,
            Topic::Check(check) => Some(format!("{check}: {}", check.title())),
            _ => Some(topic.heading_start()),
        });
        assert_eq!(headings, rules.chain(others).collect::<Vec<_>>(), "headings of docs/codes.md");
        for start in headings.iter().filter_map(|heading| heading.split(':').next()) {
            let Explanation { cause, risk, remedy } = Explanation::under(start);
            assert!(!risk.contains('\n'), "error messages print the risk as one line: {risk}");
            for words in [cause, risk, remedy] {
                assert!(words.len() > 4 && words.ends_with('.'), "{start}: {words:?}");
            }
        }
    }

    #[test]
    fn shared_remedies_follow_a_remedy_once_and_in_the_order_of_its_links() {
        assert_eq!(with_shared_remedies("Nothing to do."), "Nothing to do.");
        let remedy = "[A](#rejoin-or-restore), [b](#repair-from-a-base), [c](#rejoin-or-restore).";
        let text = with_shared_remedies(remedy);
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines.len(), 3, "{text}");
        assert_eq!(lines[0], remedy);
        assert!(lines[1].starts_with("Rejoin or restore: If the cluster"), "{text}");
        assert!(lines[2].starts_with("Repair from a base: `raftlog repair"), "{text}");
    }

    #[test]
    fn every_shared_remedy_is_one_paragraph_that_several_topics_link_to() {
        let shared = sections_of(SHARED_REMEDIES);
        assert!(!shared.is_empty());
        for (heading, body) in shared {
            assert!(PAGE.matches(link_to(heading).as_str()).count() > 1, "{heading}");
            assert!(body.ends_with('.') && !body.contains('\n'), "{heading}: {body}");
            assert!(!body.contains("](#"), "a link in a shared remedy is not followed: {body}");
        }
    }

    #[test]
    fn the_closest_names_resemble_or_contain_the_word() {
        assert_eq!(closest("lockd"), ["locked"]);
        assert_eq!(closest("Marker"), ["snapshot-marker"]);
        assert_eq!(closest("140"), ["R140"]);
        assert_eq!(closest("R999"), ["R109", "R119", "R129"]);
        assert!(closest("xyzzy").is_empty());
    }

    #[test]
    fn a_list_is_printed_item_by_item_with_a_hanging_indent() {
        let wrapped = wrap_with_list("Two cases:\n  - one two three\n  - four", 10);
        assert_eq!(wrapped, "Two cases:\n- one two\n  three\n- four");
        let text = Topic::Code(Code::DOUBTFUL_MEMBERS).text(Paint::PLAIN);
        assert_eq!(text.matches("\n          - ").count(), 8, "{text}");
    }

    #[test]
    fn a_link_is_printed_as_its_text_and_its_page() {
        let text = without_links("Let it [rejoin](repair.md#rejoin), as for [R102](#r102).");
        assert_eq!(text, "Let it rejoin (see docs/repair.md), as for R102.");
        assert!(texts("R113", Paint::PLAIN).concat().contains("explain rejoin`)"));
    }

    #[test]
    fn topics_are_found_by_name_number_and_code_in_either_case() {
        assert_eq!(Topic::named("r114"), [Topic::Code(Code::TORN_WRITE)]);
        assert_eq!(Topic::named("11"), [Topic::Exit(Exit::Locked)]);
        let cancelled = [Topic::Exit(Exit::Interrupted), Topic::Exit(Exit::Terminated)];
        assert_eq!(Topic::named("cancelled"), cancelled);
        assert!(Topic::named("R999").is_empty());
    }
}
