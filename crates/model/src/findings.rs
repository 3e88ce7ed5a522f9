//! Collects the faults that a job finds.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use crate::remedy::{Advice, Wording};
use crate::{Code, Fault, Place, Severity};

/// The faults that a job found. All are counted, but at most [`Findings::KEPT_PER_CODE`] of each
/// code are kept, to limit memory use on a badly damaged store.
#[derive(Clone, Debug, Default)]
pub struct Findings {
    by_code: BTreeMap<Code, FaultsOfCode>,
}

/// The faults with the same code.
#[derive(Clone, Debug, Default)]
struct FaultsOfCode {
    kept: Vec<(Fault, Option<Advice>)>,
    /// How many faults there are of each [`Severity`], including those that are not kept.
    counts: [u64; 3],
}

impl FaultsOfCode {
    fn count(&self) -> u64 {
        self.counts.iter().sum()
    }

    fn errors(&self) -> u64 {
        self.counts[Severity::Error as usize]
    }

    /// Keeps `fault` if there is room. If there is none, `fault` takes the place of the newest kept
    /// fault of a lower severity, so that harmless faults cannot hide an error. If no kept fault
    /// has a lower severity, `fault` is dropped.
    fn keep(&mut self, (fault, advice): (Fault, Option<Advice>)) {
        if self.kept.len() == Findings::KEPT_PER_CODE {
            // Usually all faults of a code have the same severity, and no search is needed.
            if self.counts.iter().take(fault.severity as usize).all(|count| *count == 0) {
                return;
            }
            let lesser = self.kept.iter().rposition(|(kept, _)| kept.severity < fault.severity);
            let Some(lesser) = lesser else { return };
            self.kept.remove(lesser);
        }
        self.kept.push((fault, advice));
    }
}

impl Findings {
    /// How many faults of one code are kept.
    pub const KEPT_PER_CODE: usize = 1_000;

    /// Adds a fault.
    pub fn add(&mut self, fault: Fault) {
        self.add_advised(fault, None);
    }

    /// Adds a fault with its remedy.
    pub fn add_advised(&mut self, fault: Fault, advice: Option<Advice>) {
        let faults = self.by_code.entry(fault.code).or_default();
        faults.counts[fault.severity as usize] += 1;
        faults.keep((fault, advice));
    }

    /// Asks for the remedy of every kept fault that has none yet.
    pub fn advise(&mut self, advice_for: impl Fn(&Fault) -> Option<Advice>) {
        for (fault, advice) in self.by_code.values_mut().flat_map(|faults| &mut faults.kept) {
            *advice = advice.take().or_else(|| advice_for(fault));
        }
    }

    /// Drops the remedies that `is_void` selects.
    pub fn forget_advice(&mut self, is_void: impl Fn(&Advice) -> bool) {
        for (_, advice) in self.by_code.values_mut().flat_map(|faults| &mut faults.kept) {
            advice.take_if(|advice| is_void(advice));
        }
    }

    /// Like [`Findings::kept`], with the remedies.
    pub fn advised(&self) -> impl Iterator<Item = (&Fault, Option<&Advice>)> {
        let kept = self.by_code.values().flat_map(|faults| &faults.kept);
        kept.map(|(fault, advice)| (fault, advice.as_ref()))
    }

    /// Adds the specific remedies to the messages. A second call changes nothing.
    pub fn worded(mut self, wording: Wording) -> Findings {
        for (fault, advice) in self.by_code.values_mut().flat_map(|faults| &mut faults.kept) {
            if let Some(advice) = advice {
                advice.tell(fault, wording);
            }
        }
        self
    }

    /// Finds the kept faults that have the same code and location as `fault`. If they lack a group,
    /// an index or a term, it is copied from `fault`. This is for damage that was found before its
    /// entry could be identified.
    pub fn fill_in_entry_details(&mut self, fault: &Fault) {
        let faults = self.by_code.get_mut(&fault.code);
        let kept = faults.map(|faults| faults.kept.iter_mut()).into_iter().flatten();
        let kept = kept.map(|(known, _)| known);
        for known in kept.filter(|known| known.place.is_some() && known.place == fault.place) {
            known.index = known.index.or(fault.index);
            known.term = known.term.or(fault.term);
            known.group = known.group.take().or_else(|| fault.group.clone());
        }
    }

    fn count_of(&self, severity: Severity) -> u64 {
        self.by_code.values().map(|faults| faults.counts[severity as usize]).sum()
    }

    /// Number of all faults.
    pub fn total(&self) -> u64 {
        self.by_code.values().map(FaultsOfCode::count).sum()
    }

    /// Number of faults that are errors.
    pub fn errors(&self) -> u64 {
        self.count_of(Severity::Error)
    }

    /// Number of faults that are warnings.
    pub fn warnings(&self) -> u64 {
        self.count_of(Severity::Warning)
    }

    /// Number of informational faults.
    pub fn infos(&self) -> u64 {
        self.count_of(Severity::Info)
    }

    /// Number of faults of one code.
    pub fn count(&self, code: Code) -> u64 {
        self.by_code.get(&code).map_or(0, FaultsOfCode::count)
    }

    /// Number of faults of one code that are errors.
    pub fn errors_of(&self, code: Code) -> u64 {
        self.by_code.get(&code).map_or(0, FaultsOfCode::errors)
    }

    /// The codes with at least one error, ascending.
    pub fn codes_in_error(&self) -> impl Iterator<Item = Code> {
        self.by_code.iter().filter(|(_, faults)| faults.errors() > 0).map(|(code, _)| *code)
    }

    /// The highest severity, or `None` if there are no faults.
    pub fn worst(&self) -> Option<Severity> {
        let all = [Severity::Error, Severity::Warning, Severity::Info];
        all.into_iter().find(|severity| self.count_of(*severity) > 0)
    }

    /// Whether there is neither an error nor a warning.
    pub fn is_sound(&self) -> bool {
        self.worst() <= Some(Severity::Info)
    }

    /// The kept faults, by code and then in the order in which they were added.
    pub fn kept(&self) -> impl Iterator<Item = &Fault> {
        self.advised().map(|(fault, _)| fault)
    }

    /// Adds the findings of another job.
    pub fn merge(&mut self, other: Findings) {
        for (code, theirs) in other.by_code {
            let ours = self.by_code.entry(code).or_default();
            ours.counts.iter_mut().zip(theirs.counts).for_each(|(ours, more)| *ours += more);
            theirs.kept.into_iter().for_each(|fault| ours.keep(fault));
        }
    }

    /// Drops the informational findings.
    pub fn without_infos(mut self) -> Findings {
        self.by_code.retain(|_, faults| {
            faults.counts[Severity::Info as usize] = 0;
            faults.kept.retain(|(fault, _)| fault.severity > Severity::Info);
            faults.count() > 0
        });
        self
    }

    /// The kept faults, sorted by file, offset and index. Those without a location come last.
    pub fn into_sorted(self) -> Vec<Fault> {
        self.into_sorted_advised().into_iter().map(|(fault, _)| fault).collect()
    }

    /// Like [`Findings::into_sorted`], with the remedies.
    pub fn into_sorted_advised(self) -> Vec<(Fault, Option<Advice>)> {
        let mut kept: Vec<_> = self.by_code.into_values().flat_map(|faults| faults.kept).collect();
        kept.sort_by(|(a, _), (b, _)| compare_places(a, b));
        kept
    }
}

/// The codes and locations of faults that were already reported, to detect duplicates.
#[derive(Clone, Debug, Default)]
pub struct KnownFaults(BTreeSet<(Code, Place)>);

impl KnownFaults {
    /// Remembers these faults.
    pub fn of(faults: &[Fault]) -> KnownFaults {
        let place = |fault: &Fault| Some((fault.code, fault.place.clone()?));
        KnownFaults(faults.iter().filter_map(place).collect())
    }

    /// Whether a fault with the same code and location is known.
    pub fn has(&self, fault: &Fault) -> bool {
        let place = fault.place.clone().map(|place| (fault.code, place));
        place.is_some_and(|place| self.0.contains(&place))
    }
}

impl Extend<Fault> for Findings {
    fn extend<T: IntoIterator<Item = Fault>>(&mut self, faults: T) {
        for fault in faults {
            self.add(fault);
        }
    }
}

fn compare_places(a: &Fault, b: &Fault) -> Ordering {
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
    use crate::{FaultKind, LogIndex, Place};

    /// A fault with the default severity of `code`: R114 is a warning, R126 is information, and the
    /// other codes in these tests are errors.
    fn fault(code: Code) -> Fault {
        Fault::new(code, FaultKind::Note { found: "x".to_owned() })
    }

    #[test]
    fn every_fault_is_counted_but_only_a_thousand_of_a_code_are_kept() {
        let mut findings = Findings::default();
        for _ in 0..1_500 {
            findings.add(fault(Code::R122));
        }
        findings.add(fault(Code::R114));
        assert_eq!(findings.total(), 1_501);
        assert_eq!((findings.errors(), findings.warnings(), findings.infos()), (1_500, 1, 0));
        assert_eq!(findings.count(Code::R122), 1_500);
        assert_eq!(findings.worst(), Some(Severity::Error));
        assert_eq!(findings.into_sorted().len(), 1_001);
    }

    #[test]
    fn an_error_is_kept_even_after_a_thousand_infos_of_its_code() {
        let info = || fault(Code::R101).as_severity(Severity::Info);
        let mut added = Findings::default();
        added.extend((0..1_500).map(|_| info()));
        let mut merged = added.clone();
        added.extend([fault(Code::R101), info()]);
        let mut other = Findings::default();
        other.add(fault(Code::R101));
        merged.merge(other);
        for findings in [added, merged] {
            assert_eq!(findings.kept().count(), Findings::KEPT_PER_CODE);
            assert_eq!(findings.without_infos().kept().count(), 1);
        }
    }

    #[test]
    fn merging_keeps_the_limit_and_adds_the_counts() {
        let mut all = Findings::default();
        for _ in 0..3 {
            let mut one = Findings::default();
            for _ in 0..600 {
                one.add(fault(Code::R122));
            }
            all.merge(one);
        }
        assert_eq!(all.count(Code::R122), 1_800);
        assert_eq!(all.kept().count(), Findings::KEPT_PER_CODE);
    }

    #[test]
    fn errors_are_counted_by_code_even_after_many_infos() {
        let mut findings = Findings::default();
        for _ in 0..2_000 {
            findings.add(fault(Code::R101).as_severity(Severity::Info));
        }
        assert_eq!(findings.codes_in_error().next(), None);
        findings.add(fault(Code::R101));
        findings.add(fault(Code::R114));
        assert_eq!(findings.errors_of(Code::R101), 1);
        assert_eq!(findings.codes_in_error().collect::<Vec<_>>(), [Code::R101]);
    }

    #[test]
    fn faults_are_sorted_by_file_then_offset_then_index() {
        let at = |file: &str, offset_bytes| Place {
            file: Arc::from(Path::new(file)),
            offset_bytes,
            len_bytes: 1,
        };
        let mut findings = Findings::default();
        findings.add(fault(Code::R101).at_index(LogIndex(1)));
        findings.add(fault(Code::R119).at(at("b", 1)));
        findings.add(fault(Code::R122).at(at("a", 9)));
        findings.add(fault(Code::R122).at(at("a", 4)).at_index(LogIndex(8)));
        findings.add(fault(Code::R120).at(at("a", 4)).at_index(LogIndex(7)));
        let order: Vec<(Code, Option<u64>)> = findings
            .into_sorted()
            .into_iter()
            .map(|fault| (fault.code, fault.place.map(|place| place.offset_bytes)))
            .collect();
        assert_eq!(
            order,
            [
                (Code::R120, Some(4)),
                (Code::R122, Some(4)),
                (Code::R122, Some(9)),
                (Code::R119, Some(1)),
                (Code::R101, None),
            ]
        );
    }

    #[test]
    fn infos_leave_a_store_sound_and_warnings_do_not() {
        let mut findings = Findings::default();
        assert_eq!(findings.worst(), None);
        findings.add(fault(Code::R126));
        assert!(findings.is_sound());
        findings.add(fault(Code::R114));
        findings.add(fault(Code::R114).as_severity(Severity::Info));
        assert!(!findings.is_sound());
        let rest = findings.clone().without_infos();
        assert_eq!((rest.total(), rest.count(Code::R114), rest.count(Code::R126)), (1, 1, 0));
        assert_eq!(findings.worst(), Some(Severity::Warning));
    }
}
