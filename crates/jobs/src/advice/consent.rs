//! Decides whether a suggested command carries `--allow-loss`. No other code adds that flag.
//!
//! Operators paste every command that they are shown, in order. So a command may lose data without a
//! further question only if it cannot undo a step beside it that keeps more data.

use raftlog_model::change::Losses;

use crate::advice::Invocation;
use crate::assess::{Assessment, Fix, Kind};
use crate::migrate::LossName;

const FLAG: &str = "allow-loss";

/// What a command is known to lose.
#[derive(Clone, Debug)]
pub enum Needed {
    /// Data or files of a node. It may be none.
    OfNode(Losses),
    /// What the target of a conversion cannot hold.
    OfConversion(Vec<LossName>),
    /// Whatever the flag allows without a value.
    Anything,
}

/// How a command stands among the steps that are offered with it.
#[derive(Clone, Copy, Debug)]
pub enum Offer<'a> {
    /// Nobody runs it after another option: it is the only way that is shown, one option of the JSON,
    /// from which a program picks, or the answer to a refusal that has just named the loss.
    Alone,
    /// It keeps more than the recommended option, but needs something that the operator may not have.
    Better,
    /// It is the recommended option of this assessment, and is listed with the other options.
    Recommended(&'a Assessment),
    /// It follows another option, or depends on a fact that raftlog does not know.
    Fallback,
}

impl<'a> Offer<'a> {
    /// How `fix`, which needs nothing more from the operator, stands in the list of its `assessment`.
    pub(crate) fn in_list(assessment: &'a Assessment, fix: &Fix) -> Offer<'a> {
        let is_recommended = assessment.recommended().is_some_and(|first| std::ptr::eq(first, fix));
        if is_recommended { Offer::Recommended(assessment) } else { Offer::Fallback }
    }
}

/// Whether a command that is offered in this way may lose data without asking.
fn carries_consent(offer: Offer<'_>) -> bool {
    match offer {
        Offer::Alone | Offer::Better => true,
        Offer::Fallback => false,
        Offer::Recommended(assessment) => {
            // The step that takes entries from such a log comes first.
            let has_kept_log = !assessment.kept_logs.is_empty();
            // A rebuild is harmless after a better option, because it leaves a sound node alone.
            let is_rebuild = assessment.recommended().is_some_and(|fix| fix.kind == Kind::Rebuild);
            let would_undo_better = assessment.better_options().next().is_some() && !is_rebuild;
            !has_kept_log && !would_undo_better
        }
    }
}

impl Invocation {
    /// The command with the consent to what is `needed`, if its `offer` permits that.
    pub fn consenting(mut self, needed: impl Into<Needed>, offer: Offer<'_>) -> Invocation {
        let needed = needed.into();
        let names = match &needed {
            Needed::OfNode(losses) => losses.names(),
            Needed::OfConversion(losses) => losses.iter().map(|loss| loss.as_str()).collect(),
            Needed::Anything => vec!["all"],
        };
        if names.is_empty() {
            return self;
        }
        if !carries_consent(offer) {
            self.withheld = names;
            return self;
        }
        match needed {
            Needed::Anything => self.switch(FLAG),
            _ => self.flag(FLAG, names.join(",")),
        }
    }

    /// Whether the command allows any loss.
    pub fn has_consent(&self) -> bool {
        self.has(FLAG)
    }

    /// The command without the consent that it has.
    pub fn without_consent(self) -> Invocation {
        self.without(&[FLAG])
    }
}

impl From<Losses> for Needed {
    fn from(losses: Losses) -> Needed {
        Needed::OfNode(losses)
    }
}

impl From<LossName> for Needed {
    fn from(loss: LossName) -> Needed {
        Needed::OfConversion(vec![loss])
    }
}
