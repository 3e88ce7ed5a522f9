//! `--allow-loss`, which has the same values in every command.

use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use raftlog_jobs::migrate::LossName;
use raftlog_model::change::Losses;

#[derive(Clone, Debug, Default, Args)]
pub struct LossArgs {
    /// Allow these losses: entries, vote, or all [default without a value: all]
    ///
    /// A conversion has further names, such as appended-at: a refusal prints them, and `raftlog
    /// explain` describes them. Files of another member or cluster also need the value identity,
    /// and files behind a link out of the node, or that a backup lacks, need other-files. all
    /// includes neither.
    #[arg(long, value_name = "LOSS", value_delimiter = ',', num_args = 0..=1)]
    #[arg(default_missing_value = "all", hide_possible_values = true, value_parser = parser())]
    allow_loss: Vec<Consent>,
}

/// One value of `--allow-loss`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consent {
    Entries,
    Vote,
    Identity,
    OtherFiles,
    Contents,
    All,
    /// Something that the target of a conversion cannot hold.
    Conversion(LossName),
}

impl Consent {
    fn values() -> impl Iterator<Item = Consent> {
        let general = [
            Consent::Entries,
            Consent::Vote,
            Consent::Identity,
            Consent::OtherFiles,
            Consent::Contents,
            Consent::All,
        ];
        general.into_iter().chain(LossName::ALL.iter().copied().map(Consent::Conversion))
    }

    fn name(self) -> &'static str {
        match self {
            Consent::Entries => "entries",
            Consent::Vote => "vote",
            Consent::Identity => "identity",
            Consent::OtherFiles => "other-files",
            Consent::Contents => "contents",
            Consent::All => "all",
            Consent::Conversion(loss) => loss.as_str(),
        }
    }

    pub fn named(name: &str) -> Option<Consent> {
        Consent::values().find(|it| it.name() == name)
    }

    /// Whether `word` is a name, perhaps with a typing error.
    pub fn is_like_name(word: &str) -> bool {
        let word = word.to_lowercase();
        Consent::values().map(Consent::name).any(|name| {
            // Two errors turn a short name into an ordinary word, such as `vote` into `node`.
            let errors_max = if name.len() > 5 { 2 } else { 1 };
            strsim::osa_distance(&word, name) <= errors_max
        })
    }

    fn of_node(self) -> Losses {
        match self {
            Consent::Entries => Losses::ENTRIES,
            Consent::Vote => Losses::VOTE,
            Consent::Identity => Losses::IDENTITY,
            Consent::OtherFiles => Losses::OTHER_FILES,
            Consent::Contents => Losses::CONTENTS,
            Consent::All => Losses::ALL,
            Consent::Conversion(_) => Losses::NONE,
        }
    }

    fn covers(self, loss: LossName) -> bool {
        match self {
            Consent::Entries => matches!(loss, LossName::Hole | LossName::Payloads),
            Consent::Vote => matches!(loss, LossName::Term | LossName::VoteCandidate),
            Consent::Identity | Consent::OtherFiles | Consent::Contents => false,
            Consent::All => true,
            Consent::Conversion(named) => named == loss,
        }
    }
}

fn parser() -> impl TypedValueParser<Value = Consent> {
    PossibleValuesParser::new(Consent::values().map(|it| PossibleValue::new(it.name())))
        .try_map(|name| Consent::named(&name).ok_or("this is no loss"))
}

impl LossArgs {
    /// What a change to a node may lose.
    pub fn allowed(&self) -> Losses {
        self.allow_loss.iter().map(|it| it.of_node()).fold(Losses::NONE, Losses::and)
    }

    /// What a conversion may lose.
    pub fn allowed_in_copy(&self) -> Vec<LossName> {
        let is_allowed = |loss: &LossName| self.allow_loss.iter().any(|it| it.covers(*loss));
        LossName::ALL.iter().copied().filter(is_allowed).collect()
    }

    /// Whether `loss` is allowed by its own name.
    pub fn names(&self, loss: LossName) -> bool {
        self.allow_loss.contains(&Consent::Conversion(loss))
    }
}
