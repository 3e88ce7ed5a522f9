//! Collects the findings of a job.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use crate::remedy::Wording;
use crate::{Code, Finding, Severity};

/// The findings of a job. All are counted, but at most [`Findings::KEPT_PER_CODE`] of each code are
/// kept, to limit memory use on a badly damaged store.
#[derive(Clone, Debug, Default)]
pub struct Findings {
    by_code: BTreeMap<Code, OfCode>,
}

/// The findings with the same code.
#[derive(Clone, Debug, Default)]
struct OfCode {
    kept: Vec<Finding>,
    /// How many there are of each [`Severity`], including those that are not kept.
    counts: [u64; 3],
}

impl OfCode {
    fn count(&self) -> u64 {
        self.counts.iter().sum()
    }

    /// Keeps `finding` if there is room. If there is none, it takes the place of the newest one of a
    /// lower severity, so that harmless findings cannot hide an error. If there is no such one, it is
    /// dropped.
    fn keep(&mut self, finding: Finding) {
        if self.kept.len() == Findings::KEPT_PER_CODE {
            // Usually all findings of a code have the same severity, and no search is needed.
            if self.counts.iter().take(finding.severity as usize).all(|count| *count == 0) {
                return;
            }
            let lesser = self.kept.iter().rposition(|kept| kept.severity < finding.severity);
            let Some(lesser) = lesser else { return };
            self.kept.remove(lesser);
        }
        self.kept.push(finding);
    }
}

impl Findings {
    /// How many findings of one code are kept.
    pub const KEPT_PER_CODE: usize = 1_000;

    /// Adds a finding.
    pub fn push(&mut self, finding: impl Into<Finding>) {
        let finding = finding.into();
        let of_code = self.by_code.entry(finding.code).or_default();
        of_code.counts[finding.severity as usize] += 1;
        of_code.keep(finding);
    }

    /// The kept findings, by code and then in the order in which they were added.
    pub fn iter(&self) -> impl Iterator<Item = &Finding> + Clone {
        self.by_code.values().flat_map(|of_code| &of_code.kept)
    }

    /// The kept findings, sorted by file, offset and index. Those without a location come last.
    pub fn by_place(&self) -> Vec<&Finding> {
        let mut kept: Vec<_> = self.iter().collect();
        kept.sort_by(|a, b| compare_places(a, b));
        kept
    }

    /// Lets `change` complete the kept findings. It must leave their codes and severities alone,
    /// because they are counted already.
    #[doc(hidden)]
    pub fn update(&mut self, change: impl FnMut(&mut Finding)) {
        self.by_code.values_mut().flat_map(|of_code| &mut of_code.kept).for_each(change);
    }

    /// Adds the specific remedies to the messages. A second call changes nothing.
    #[doc(hidden)]
    pub fn worded(mut self, wording: Wording) -> Findings {
        self.update(|finding| finding.tell(wording));
        self
    }

    /// Finds the kept findings that have the same code and location as `finding`. If they lack a
    /// group, an index or a term, it is copied from `finding`. This is for damage that was found before
    /// its entry could be identified.
    #[doc(hidden)]
    pub fn add_details_of(&mut self, finding: &Finding) {
        let kept = self.by_code.get_mut(&finding.code).into_iter().flat_map(|it| &mut it.kept);
        for known in kept.filter(|known| known.place.is_some() && known.place == finding.place) {
            known.index = known.index.or(finding.index);
            known.term = known.term.or(finding.term);
            known.group = known.group.take().or_else(|| finding.group.clone());
        }
    }

    /// Each code with the number of its findings and of its errors, ascending.
    pub fn counts(&self) -> impl Iterator<Item = (Code, u64, u64)> {
        let errors = |of_code: &OfCode| of_code.counts[Severity::Error as usize];
        self.by_code.iter().map(move |(code, of_code)| (*code, of_code.count(), errors(of_code)))
    }

    /// The codes that have an error, ascending.
    pub fn codes_in_error(&self) -> impl Iterator<Item = Code> {
        self.counts().filter(|(_, _, errors)| *errors > 0).map(|(code, ..)| code)
    }

    /// Number of findings of one code.
    pub fn with_code(&self, code: Code) -> u64 {
        self.by_code.get(&code).map_or(0, OfCode::count)
    }

    fn count_of(&self, severity: Severity) -> u64 {
        self.by_code.values().map(|of_code| of_code.counts[severity as usize]).sum()
    }

    /// Number of all findings.
    pub fn total(&self) -> u64 {
        self.by_code.values().map(OfCode::count).sum()
    }

    /// Number of errors.
    pub fn errors(&self) -> u64 {
        self.count_of(Severity::Error)
    }

    /// Number of warnings.
    pub fn warnings(&self) -> u64 {
        self.count_of(Severity::Warning)
    }

    /// Number of findings that are only information.
    pub fn infos(&self) -> u64 {
        self.count_of(Severity::Info)
    }

    /// The highest severity, or `None` if there are no findings.
    pub fn worst(&self) -> Option<Severity> {
        let all = [Severity::Error, Severity::Warning, Severity::Info];
        all.into_iter().find(|severity| self.count_of(*severity) > 0)
    }

    /// Whether there is neither an error nor a warning.
    pub fn is_sound(&self) -> bool {
        self.worst() <= Some(Severity::Info)
    }

    /// Adds the findings of another job.
    pub fn merge(&mut self, other: Findings) {
        for (code, theirs) in other.by_code {
            let ours = self.by_code.entry(code).or_default();
            ours.counts.iter_mut().zip(theirs.counts).for_each(|(ours, more)| *ours += more);
            theirs.kept.into_iter().for_each(|finding| ours.keep(finding));
        }
    }

    /// Drops the findings that are only information.
    pub fn without_infos(mut self) -> Findings {
        self.by_code.retain(|_, of_code| {
            of_code.counts[Severity::Info as usize] = 0;
            of_code.kept.retain(|finding| finding.severity > Severity::Info);
            of_code.count() > 0
        });
        self
    }
}

impl Extend<Finding> for Findings {
    fn extend<T: IntoIterator<Item = Finding>>(&mut self, findings: T) {
        findings.into_iter().for_each(|finding| self.push(finding));
    }
}

impl FromIterator<Finding> for Findings {
    fn from_iter<T: IntoIterator<Item = Finding>>(findings: T) -> Findings {
        let mut all = Findings::default();
        all.extend(findings);
        all
    }
}

fn compare_places(a: &Finding, b: &Finding) -> Ordering {
    let places = match (&a.place, &b.place) {
        (Some(a), Some(b)) => a.file.cmp(&b.file).then(a.offset_bytes.cmp(&b.offset_bytes)),
        (Some(_), None) => Ordering::Less,
        (None, Some(_)) => Ordering::Greater,
        (None, None) => Ordering::Equal,
    };
    places.then_with(|| a.index.cmp(&b.index)).then_with(|| a.group.cmp(&b.group))
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;

    use super::*;
    use crate::{LogIndex, Place};

    /// A fault with the default severity of `code`: R114 is a warning, R126 is information, and the
    /// other codes in these tests are errors.
    fn fault(code: Code) -> Finding {
        Finding::note(code, "x")
    }

    #[test]
    fn every_fault_is_counted_but_only_a_thousand_of_a_code_are_kept() {
        let mut findings = Findings::default();
        for _ in 0..1_500 {
            findings.push(fault(Code::UNDECODABLE));
        }
        findings.push(fault(Code::TORN_WRITE));
        assert_eq!(findings.total(), 1_501);
        assert_eq!((findings.errors(), findings.warnings(), findings.infos()), (1_500, 1, 0));
        assert_eq!(findings.with_code(Code::UNDECODABLE), 1_500);
        assert_eq!(findings.worst(), Some(Severity::Error));
        assert_eq!(findings.by_place().len(), 1_001);
    }

    #[test]
    fn an_error_is_kept_even_after_a_thousand_infos_of_its_code() {
        let info = || fault(Code::HOLE).as_severity(Severity::Info);
        let mut added = Findings::default();
        added.extend((0..1_500).map(|_| info()));
        let mut merged = added.clone();
        added.extend([fault(Code::HOLE), info()]);
        let mut other = Findings::default();
        other.push(fault(Code::HOLE));
        merged.merge(other);
        for findings in [added, merged] {
            assert_eq!(findings.iter().count(), Findings::KEPT_PER_CODE);
            assert_eq!(findings.without_infos().iter().count(), 1);
        }
    }

    #[test]
    fn merging_keeps_the_limit_and_adds_the_counts() {
        let mut all = Findings::default();
        for _ in 0..3 {
            let mut one = Findings::default();
            for _ in 0..600 {
                one.push(fault(Code::UNDECODABLE));
            }
            all.merge(one);
        }
        assert_eq!(all.with_code(Code::UNDECODABLE), 1_800);
        assert_eq!(all.iter().count(), Findings::KEPT_PER_CODE);
    }

    #[test]
    fn errors_are_counted_by_code_even_after_many_infos() {
        let mut findings = Findings::default();
        for _ in 0..2_000 {
            findings.push(fault(Code::HOLE).as_severity(Severity::Info));
        }
        assert_eq!(findings.codes_in_error().next(), None);
        findings.push(fault(Code::HOLE));
        findings.push(fault(Code::TORN_WRITE));
        assert_eq!(Vec::from_iter(findings.codes_in_error()), [Code::HOLE]);
        assert_eq!(findings.codes_in_error().collect::<Vec<_>>(), [Code::HOLE]);
    }

    #[test]
    fn faults_are_sorted_by_file_then_offset_then_index() {
        let at = |file: &str, offset_bytes| Place {
            file: Arc::from(Path::new(file)),
            offset_bytes,
            len_bytes: 1,
        };
        let mut findings = Findings::default();
        findings.push(fault(Code::HOLE).at_index(LogIndex(1)));
        findings.push(fault(Code::DAMAGED_DATABASE).at(at("b", 1)));
        findings.push(fault(Code::UNDECODABLE).at(at("a", 9)));
        findings.push(fault(Code::UNDECODABLE).at(at("a", 4)).at_index(LogIndex(8)));
        findings.push(fault(Code::WRONG_INDEX).at(at("a", 4)).at_index(LogIndex(7)));
        let order: Vec<(Code, Option<u64>)> = findings
            .by_place()
            .into_iter()
            .map(|fault| (fault.code, fault.place.as_ref().map(|place| place.offset_bytes)))
            .collect();
        assert_eq!(
            order,
            [
                (Code::WRONG_INDEX, Some(4)),
                (Code::UNDECODABLE, Some(4)),
                (Code::UNDECODABLE, Some(9)),
                (Code::DAMAGED_DATABASE, Some(1)),
                (Code::HOLE, None),
            ]
        );
    }

    #[test]
    fn infos_leave_a_store_sound_and_warnings_do_not() {
        let mut findings = Findings::default();
        assert_eq!(findings.worst(), None);
        findings.push(fault(Code::UNSEEN_SNAPSHOT));
        assert!(findings.is_sound());
        findings.push(fault(Code::TORN_WRITE));
        findings.push(fault(Code::TORN_WRITE).as_severity(Severity::Info));
        assert!(!findings.is_sound());
        let rest = findings.clone().without_infos();
        assert_eq!(
            (rest.total(), rest.with_code(Code::TORN_WRITE), rest.with_code(Code::UNSEEN_SNAPSHOT)),
            (1, 1, 0)
        );
        assert_eq!(findings.worst(), Some(Severity::Warning));
    }
}
