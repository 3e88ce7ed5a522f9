//! A finding: one value from the code that finds it to the screen.
//!
//! For a damaged page in a BoltDB file, the sequence is:
//!
//! 1. `containers/bolt` detects the damaged bytes. `Store::check` returns a `Finding`, which
//!    includes a remedy if only the reader can determine the remedy. If the store cannot be opened
//!    at all, the `OpenError` contains the finding and a description of what was recognised.
//! 2. `node/reader.rs` collects the findings.
//! 3. `servers/advice.rs` adds a remedy to each finding that has none. It recommends a repair or a
//!    copy if the format's `Facts` indicate that this helps, and otherwise that the node rejoin its
//!    cluster. The server may then replace the remedy with its own procedure.
//! 4. `verify/check/store.rs` asks the server whether it will start, and returns a `Report`.
//! 5. `assess` turns the remedies into options. It runs a repair, a rewind or the gate without
//!    writing, to learn what each option loses, and ranks the options in `assess/fix.rs`.
//! 6. `advice` turns the options into steps, with the flags that locate the node.
//! 7. `operations/verify/listing.rs` chooses the exit code, and puts the precautions before the steps.
//! 8. `terminal/findings.rs` prints the result as text, and `terminal/envelope.rs` as JSON.
//!
//! The code that creates a finding marks the beginning of its detail with `FaultKind::DETAIL`.
//!
//! Manifests and summaries store a finding as a `StoredFinding`, which can also hold a code from a
//! later release. A stored finding has a single text, so its detail and its advice are shown as
//! part of the message.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;
use std::path::Path;

use crate::fault::on_one_line;
use crate::remedy::{Advice, Precaution, Remedy, Wording};
use crate::{Code, Fault, FaultKind, GroupId, LogIndex, Place, Severity, Term};

/// Something that is wrong with a store or its directory, or worth knowing, and what to do about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The rule.
    pub code: Code,
    /// Defaults to [`Code::severity`].
    pub severity: Severity,
    /// The group, if it is known.
    pub group: Option<GroupId>,
    /// The index, if it is known.
    pub index: Option<LogIndex>,
    /// The term, if it is known.
    pub term: Option<Term>,
    /// Where the wrong data is, if that is known.
    pub place: Option<Place>,
    /// What was expected and what was found. It gives no advice.
    pub facts: FaultKind,
    /// The remedy; `None` if there is nothing to do, or raftlog does not know what.
    pub advice: Option<Advice>,
    /// What to mind besides, each with the bytes of the message in whose place it is told.
    #[doc(hidden)]
    pub precautions: Vec<(Range<usize>, Precaution)>,
}

impl Finding {
    /// A finding with the default severity of `code`.
    pub fn new(code: Code, facts: FaultKind) -> Finding {
        let (group, index, term, place, advice, precautions) = Default::default();
        Finding {
            code,
            severity: code.severity(),
            group,
            index,
            term,
            place,
            facts,
            advice,
            precautions,
        }
    }

    /// What to do about it.
    pub fn remedy(&self) -> Option<&Remedy> {
        self.advice.as_ref().map(|advice| &advice.remedy)
    }

    /// What to mind before that.
    pub fn precautions(&self) -> impl Iterator<Item = &Precaution> {
        self.precautions.iter().map(|(_, precaution)| precaution)
    }

    /// The file that it is about.
    pub fn file(&self) -> Option<&Path> {
        self.place.as_ref().map(|place| &*place.file)
    }

    /// Whether it keeps the store from being sound.
    pub fn is_error(&self) -> bool {
        self.severity == Severity::Error
    }
}

#[doc(hidden)]
impl Finding {
    /// A finding whose facts are one line.
    pub fn note(code: Code, found: impl Into<String>) -> Finding {
        Finding::new(code, FaultKind::Note { found: found.into() })
    }

    /// Like [`Finding::note`], with the value that the rule demands and the one that was found.
    pub fn expecting(
        code: Code,
        message: impl Into<String>,
        expected: impl Into<String>,
        found: Option<String>,
    ) -> Finding {
        let (message, expected) = (message.into(), expected.into());
        Finding::new(code, FaultKind::Broken { message, expected, found })
    }

    pub fn at(self, place: Place) -> Finding {
        Finding { place: Some(place), ..self }
    }

    pub fn in_group(self, group: &GroupId) -> Finding {
        Finding { group: Some(group.clone()), ..self }
    }

    pub fn at_index(self, index: LogIndex) -> Finding {
        Finding { index: Some(index), ..self }
    }

    pub fn at_term(self, term: Term) -> Finding {
        Finding { term: Some(term), ..self }
    }

    pub fn as_severity(self, severity: Severity) -> Finding {
        Finding { severity, ..self }
    }

    /// Adds a remedy that was found together with it. The job that reads the node says to which
    /// store it applies.
    pub fn with_remedy(self, remedy: impl Into<Option<Remedy>>) -> Finding {
        let advice = remedy.into().map(|remedy| Advice::specific(remedy, Path::new("").into()));
        Finding { advice: advice.or(self.advice), ..self }
    }

    /// Adds a precaution, which is told behind the message so far.
    pub fn with_precaution(self, precaution: impl Into<Option<Precaution>>) -> Finding {
        self.with_precaution_or(precaution, "")
    }

    /// Like [`Finding::with_precaution`]. As long as the precaution is not told, `joint` stands in its place.
    pub fn with_precaution_or(
        mut self,
        precaution: impl Into<Option<Precaution>>,
        joint: &str,
    ) -> Finding {
        let at = self.facts.text_mut().map_or(0, |text| text.len());
        self.precautions.extend(precaution.into().map(|it| (at..at + joint.len(), it)));
        self.and(joint)
    }

    /// Goes on with the message.
    pub fn and(mut self, facts: &str) -> Finding {
        self.facts.text_mut().into_iter().for_each(|text| text.push_str(facts));
        self
    }

    /// Ends the message, and adds a detail about its cause or its consequences.
    pub fn with_detail(self, detail: impl AsRef<str>) -> Finding {
        self.and(FaultKind::DETAIL).and(detail.as_ref())
    }

    /// The sentence that says what is wrong, and the detail that follows it.
    pub fn message_and_detail(&self) -> (String, Option<String>) {
        match self.facts.text().and_then(|text| text.split_once(FaultKind::DETAIL)) {
            Some((message, detail)) => (message.to_owned(), Some(on_one_line(detail))),
            None => (self.facts.to_string(), None),
        }
    }

    /// Goes on with the message of `other`, and takes over its precautions and its remedy.
    pub fn followed_by(mut self, other: Finding) -> Finding {
        let by = self.facts.text_mut().map_or(0, |text| text.len());
        let shifted =
            other.precautions.into_iter().map(|(at, it)| (at.start + by..at.end + by, it));
        self.precautions.extend(shifted);
        Finding {
            advice: other.advice,
            ..self.and(other.facts.text().unwrap_or(&other.facts.to_string()))
        }
    }

    /// Puts its precautions into its message, and its remedy if that was found together with it. A
    /// second call changes nothing.
    pub fn tell(&mut self, wording: Wording) {
        self.tell_precautions();
        if let Some(advice) = &mut self.advice {
            advice.add_to(&mut self.facts, wording);
        }
    }

    pub(crate) fn tell_precautions(&mut self) {
        for (at, precaution) in std::mem::take(&mut self.precautions).into_iter().rev() {
            // The facts are public, and may have been replaced.
            if let Some(text) = self.facts.text_mut().filter(|text| text.get(at.clone()).is_some())
            {
                text.replace_range(at, &precaution.words());
            }
        }
    }

    /// Tells its precautions, and forgets its remedy. This is for output that has no next steps.
    pub fn without_remedy(mut self) -> Finding {
        self.advice = None;
        self.tell_precautions();
        self
    }

    /// Whether `other` reports the same facts about the same place, whatever their remedies.
    pub fn has_facts_of(&self, other: &Finding) -> bool {
        let facts = |finding: &Finding| finding.clone().without_remedy().facts;
        self.code == other.code && self.place == other.place && facts(self) == facts(other)
    }

    /// Whether this finding only repeats `known`. Both must have the same facts. They must also have
    /// the same group, because one damaged range can hold entries of many groups. Their indexes may
    /// differ, because a reader that runs into damage simply reports the first index that it tried to
    /// read. However, if this finding has an index and `known` has none, it adds information.
    pub fn repeats(&self, known: &Finding) -> bool {
        let group = |finding: &Finding| finding.group.clone().unwrap_or(GroupId::Unnamed);
        self.has_facts_of(known)
            && group(self) == group(known)
            && (known.index.is_some() || self.index.is_none())
    }

    /// What a file keeps of it.
    pub fn stored(&self) -> StoredFinding {
        StoredFinding {
            code: self.code.to_string(),
            severity: self.severity.as_str().to_owned(),
            message: self.facts.to_string(),
            group: self.group.clone(),
            index: self.index,
            place: self.place.clone(),
        }
    }
}

impl From<Fault> for Finding {
    fn from(fault: Fault) -> Finding {
        let Fault { code, severity, group, index, term, place, kind } = fault;
        Finding { severity, group, index, term, place, ..Finding::new(code, kind) }
    }
}

/// The codes and locations of findings that were already reported, to detect duplicates.
#[derive(Clone, Debug, Default)]
pub struct KnownFindings(BTreeSet<(Code, Place)>);

impl KnownFindings {
    /// Remembers these findings.
    pub fn of(findings: &[Finding]) -> KnownFindings {
        let place = |finding: &Finding| Some((finding.code, finding.place.clone()?));
        KnownFindings(findings.iter().filter_map(place).collect())
    }

    /// Whether a finding with the same code and location is known.
    pub fn has(&self, finding: &Finding) -> bool {
        let place = finding.place.clone().map(|place| (finding.code, place));
        place.is_some_and(|place| self.0.contains(&place))
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code, self.facts)
    }
}

/// A finding in a backup's manifest or in a summary. These two only spell its fields differently.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredFinding {
    pub code: String,
    pub severity: String,
    pub message: String,
    pub group: Option<GroupId>,
    pub index: Option<LogIndex>,
    pub place: Option<Place>,
}

impl StoredFinding {
    /// The finding again. None is ever dropped: a later release may have written a code or a severity
    /// that this one lacks, and it may be the one that says that the store is damaged.
    pub fn read(self) -> Finding {
        let StoredFinding { code, severity, message, group, index, place } = self;
        let finding = match Code::parse(&code) {
            Some(code) => Finding::note(code, message),
            None => Finding::note(Code::UNCHECKED, format!("{}: {message}", code.escape_debug())),
        };
        let known =
            [Severity::Info, Severity::Warning].into_iter().find(|it| it.as_str() == severity);
        Finding { severity: known.unwrap_or(Severity::Error), group, index, place, ..finding }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_finding_comes_back_with_every_code_and_severity() {
        for code in Code::ALL {
            for severity in [Severity::Info, Severity::Warning, Severity::Error] {
                let finding = Finding::note(*code, "x").as_severity(severity).at_index(LogIndex(7));
                assert_eq!(finding.stored().read(), finding);
            }
        }
    }

    #[test]
    fn what_a_later_release_has_stored_is_kept() {
        let stored = Finding::note(Code::HOLE, "x").stored();
        let later =
            StoredFinding { code: "R190".into(), severity: "fatal".into(), ..stored.clone() };
        let later = later.read();
        assert_eq!((later.to_string().as_str(), later.severity), ("R190: x", Severity::Error));
        let strange = StoredFinding { code: "X1".into(), ..stored }.read();
        assert_eq!(
            (strange.to_string().as_str(), strange.severity),
            ("R128: X1: x", Severity::Error)
        );
    }
}
