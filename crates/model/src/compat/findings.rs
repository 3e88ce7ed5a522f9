//! A [`Finding`] as the [`Fault`] that the calls of earlier releases return.

use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use crate::remedy::{Advice, Remedy, Wording};
use crate::{Code, Fault, Finding, Findings};

impl From<Fault> for Finding {
    fn from(Fault { code, severity, group, index, term, place, kind }: Fault) -> Finding {
        Finding { severity, group, index, term, place, ..Finding::new(code.into(), kind) }
    }
}

impl From<&Finding> for Fault {
    fn from(finding: &Finding) -> Fault {
        let Finding { code, severity, group, index, term, place, facts, .. } =
            finding.clone().without_remedy();
        Fault { code: code.into(), severity, group, index, term, place, kind: facts }
    }
}

#[doc(hidden)]
impl Finding {
    /// Whether `fault` is a view of this. Its severity, group and index may have changed since.
    pub fn is_shown_by(&self, fault: &Fault) -> bool {
        (self.code.into(), &self.place) == (fault.code, &fault.place)
            && Fault::from(self).kind == fault.kind
    }

    /// Its view, after its remedy is noted in `remedies`.
    pub fn noted_in(&self, remedies: &Remedies) -> Fault {
        match self.remedy() {
            Some(remedy) => remedies.note(self.into(), remedy.clone().released()),
            None => self.into(),
        }
    }

    /// The released remedy of the one among `findings` that `fault` shows.
    pub fn remedy_among(findings: &[Finding], fault: &Fault) -> Option<Remedy> {
        let mut shown = findings.iter().filter(|finding| finding.is_shown_by(fault));
        shown.find_map(Finding::remedy).cloned().map(Remedy::released)
    }
}

#[doc(hidden)]
impl Remedy {
    /// The variant that earlier releases had for a procedure. Anything else stays as it is.
    pub fn released(self) -> Remedy {
        match &self {
            Remedy::Procedure(procedure) => procedure.released.clone().unwrap_or(self),
            _ => self,
        }
    }
}

#[doc(hidden)]
impl Advice {
    /// See [`Remedy::released`].
    pub fn released(mut self) -> Advice {
        if let Remedy::Procedure(procedure) = &self.remedy {
            self.procedure = Some(procedure.clone());
            self.remedy = self.remedy.released();
        }
        self
    }

    /// Undoes [`Advice::released`], unless the remedy was replaced since.
    pub fn current(mut self) -> Advice {
        let procedure =
            self.procedure.take().filter(|it| it.released.as_ref() == Some(&self.remedy));
        self.remedy = procedure.map_or(self.remedy, Remedy::Procedure);
        self
    }

    pub fn tell(&mut self, fault: &mut Fault, wording: Wording) {
        self.add_to(&mut fault.kind, wording);
    }
}

/// The released calls lend faults out, so these are kept until the findings change.
pub(crate) type FaultViews = OnceLock<Vec<(Fault, Option<Advice>)>>;

fn view(finding: &Finding) -> (Fault, Option<Advice>) {
    (finding.into(), finding.advice.clone().map(Advice::released))
}

#[doc(hidden)]
impl Findings {
    pub fn add(&mut self, fault: Fault) {
        self.push(fault);
    }

    pub fn add_advised(&mut self, fault: Fault, advice: Option<Advice>) {
        self.push(Finding { advice: advice.map(Advice::current), ..fault.into() });
    }

    pub fn advise(&mut self, advice_for: impl Fn(&Fault) -> Option<Advice>) {
        self.update(|finding| {
            let advice = || advice_for(&Fault::from(&*finding)).map(Advice::current);
            finding.advice = finding.advice.clone().or_else(advice);
        });
    }

    pub fn forget_advice(&mut self, is_void: impl Fn(&Advice) -> bool) {
        self.update(|finding| drop(finding.advice.take_if(|it| is_void(&it.clone().released()))));
    }

    pub fn advised(&self) -> impl Iterator<Item = (&Fault, Option<&Advice>)> {
        let views = self.views.get_or_init(|| self.iter().map(view).collect());
        views.iter().map(|(fault, advice)| (fault, advice.as_ref()))
    }

    pub fn kept(&self) -> impl Iterator<Item = &Fault> {
        self.advised().map(|(fault, _)| fault)
    }

    pub fn fill_in_entry_details(&mut self, fault: &Fault) {
        self.add_details_of(&fault.clone().into());
    }

    pub fn count(&self, code: Code) -> u64 {
        self.counts().filter(|it| Code::from(it.0) == code).map(|(_, count, _)| count).sum()
    }

    pub fn errors_of(&self, code: Code) -> u64 {
        self.counts().filter(|it| Code::from(it.0) == code).map(|(.., errors)| errors).sum()
    }

    pub fn codes_in_error(&self) -> impl Iterator<Item = Code> {
        Code::ALL.iter().copied().filter(|code| self.errors_of(*code) > 0)
    }

    pub fn into_sorted(self) -> Vec<Fault> {
        self.by_place().into_iter().map(Fault::from).collect()
    }

    pub fn into_sorted_advised(self) -> Vec<(Fault, Option<Advice>)> {
        self.by_place().into_iter().map(view).collect()
    }
}

impl Extend<Fault> for Findings {
    fn extend<T: IntoIterator<Item = Fault>>(&mut self, faults: T) {
        faults.into_iter().for_each(|fault| self.push(fault));
    }
}

/// Remedies beside their faults, which some released calls fill. Clones share one list.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct Remedies(Arc<Mutex<Vec<(Fault, Remedy)>>>);

impl Remedies {
    /// Notes the remedy of `fault`, and returns the fault.
    pub fn note(&self, fault: Fault, remedy: Remedy) -> Fault {
        if self.of(&fault).is_none() {
            self.0.lock().unwrap_or_else(PoisonError::into_inner).push((fault.clone(), remedy));
        }
        fault
    }

    /// The remedy that was noted for `fault`. Its severity, group and index may have changed since.
    pub fn of(&self, fault: &Fault) -> Option<Remedy> {
        let noted = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_same = |known: &Fault| {
            (known.code, &known.place, &known.kind) == (fault.code, &fault.place, &fault.kind)
        };
        noted.iter().find(|(known, _)| is_same(known)).map(|(_, remedy)| remedy.clone())
    }
}
