//! One option for a node, and the order of options.

use std::cmp::Reverse;
use std::path::PathBuf;

use raftlog_model::change::Losses;
use raftlog_model::remedy::{Advice, Loss, Lost, Remedy};
use raftlog_model::{LogIndex, Term, TimeForm};
use raftlog_store::Format;
use raftlog_store::servers::Voters;
use schemars::JsonSchema;
use serde::Serialize;

use crate::assess::Rebuild;
use crate::change::{Change, Log};

/// One thing that can be done with a node.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Fix {
    /// Its name, in kebab-case.
    pub name: &'static str,
    /// What it does.
    pub kind: Kind,
    /// What it loses.
    pub loss: Cost,
    /// What the operator has not given yet.
    pub needs: Vec<Need>,
    /// What the operator must observe when starting the server, in sentences.
    pub conditions: Vec<String>,
    /// The remedies that it stands for, in order. They have the steps for the operator.
    pub remedies: Vec<Advice>,
    /// What the operator must know before allowing its loss, in sentences.
    #[doc(hidden)]
    pub warnings: Vec<String>,
    #[doc(hidden)]
    pub means: Means,
    /// Whether its result depends on the bases.
    #[doc(hidden)]
    pub uses_bases: bool,
    /// The base that is to be restored.
    #[doc(hidden)]
    pub backup: Option<PathBuf>,
    /// Whether the server would also start without it.
    #[doc(hidden)]
    pub is_tidying: bool,
    /// The last entry that it keeps, if the log has later writes that can be repeated on the server.
    #[doc(hidden)]
    pub repeats_writes_after: Option<LogIndex>,
    /// Whether the node needs nothing else afterwards.
    pub(super) is_cure: bool,
    /// Whether the node may start afterwards only when the other voters have elected a leader.
    pub(super) needs_leader: bool,
}

/// What an option does. Of two that lose the same, the earlier kind is preferred.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "OptionKind")]
#[non_exhaustive]
pub enum Kind {
    /// Undoes the last change.
    Revert,
    /// Moves, corrects or writes single files.
    Files,
    /// Replaces the log.
    NewLog,
    /// Replaces the log and the state of a sole voter, or the state of one of several voters.
    Rebuild,
    /// Starts the node unchanged.
    Start,
    /// Steps for the operator, or for another program.
    Manual,
    /// The node gets its data from the other voters.
    Rejoin,
}

/// What an option needs before it can be carried out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Need {
    /// A backup or a saved snapshot.
    Base,
    /// The statement that the node is the sole voter.
    SoleVoter,
    /// A decision of the operator, or steps in another program.
    Operator,
}

/// What an option loses. Text, JSON and the required consent all derive from this.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Cost {
    /// What is gone afterwards.
    pub loses: Loss,
    /// What must be allowed before raftlog changes the node.
    pub consent: Losses,
    /// The entries that are gone, as far as their indexes are known.
    pub lost: Vec<Lost>,
}

/// How raftlog carries an option out.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub enum Means {
    /// It changes nothing.
    None,
    Files(Box<Change>),
    /// It copies an intact log.
    Convert {
        log: PathBuf,
        format: Format,
        at: Option<PathBuf>,
        time_form: Option<TimeForm>,
    },
    /// It salvages a damaged log.
    Salvage,
    /// It writes a log without entries beside a snapshot.
    EmptyLog {
        log: Log,
        term: Term,
    },
    Rebuild(Box<Rebuild>),
    /// It replaces the state of a member whose intact log ends at this entry.
    NewState(LogIndex),
    /// It undoes the change with this number.
    Revert(u64),
}

impl Cost {
    pub(super) const NOTHING: Cost =
        Cost { loses: Loss::Nothing, consent: Losses::NONE, lost: Vec::new() };

    /// For a change that needs this `consent`. It loses nothing exactly if it needs none.
    pub(super) fn of_change(consent: Losses, voters: Voters, lost: Vec<Lost>) -> Cost {
        let loses = match voters {
            _ if consent == Losses::NONE => return Cost::NOTHING,
            _ if consent == Losses::VOTE => {
                return Cost { loses: Loss::Vote, consent, lost: vec![] };
            }
            Voters::Sole => Loss::LaterWrites,
            Voters::Several => Loss::OwnCopy,
            _ => Loss::OwnCopyOrLaterWrites,
        };
        Cost { loses, consent, lost }
    }

    /// The entry before the first that is lost, if that is known.
    pub fn last_kept(&self) -> Option<LogIndex> {
        Lost::last_kept(&self.lost)
    }

    /// Less is better.
    fn weight(&self) -> impl Ord + use<> {
        let harm_to_cluster = match self.loses {
            // An option that loses the vote is offered only where that is safe.
            Loss::Nothing | Loss::Vote => return (0, Reverse(None)),
            Loss::TornWrite => 1,
            Loss::OwnCopy => 2,
            _ => 3,
        };
        (harm_to_cluster, Reverse(self.last_kept()))
    }
}

impl Fix {
    pub(super) fn new(name: &'static str, means: Means, loss: Cost) -> Fix {
        let kind = match means {
            Means::None => Kind::Start,
            Means::Files(_) => Kind::Files,
            Means::Convert { .. } | Means::Salvage | Means::EmptyLog { .. } => Kind::NewLog,
            Means::Rebuild(_) | Means::NewState(_) => Kind::Rebuild,
            Means::Revert(_) => Kind::Revert,
        };
        Fix {
            name,
            kind,
            loss,
            means,
            needs: Vec::new(),
            conditions: Vec::new(),
            remedies: Vec::new(),
            warnings: Vec::new(),
            uses_bases: false,
            backup: None,
            is_tidying: false,
            repeats_writes_after: None,
            is_cure: false,
            needs_leader: false,
        }
    }

    /// The option of following `advice` without a change by raftlog.
    pub(super) fn by_hand(advice: &Advice) -> Fix {
        let remedy = &advice.remedy;
        let loss = Cost { loses: remedy.loses(), consent: Losses::NONE, lost: advice.lost.clone() };
        let is_restore = loss.loses == Loss::LaterWrites
            && matches!(remedy, Remedy::Rejoin(_) | Remedy::RestoreLog);
        let kind = match loss.loses {
            Loss::OwnCopy | Loss::OwnCopyOrLaterWrites => Kind::Rejoin,
            _ if matches!(remedy, Remedy::Start(_)) => Kind::Start,
            _ => Kind::Manual,
        };
        Fix {
            kind,
            needs: vec![if is_restore { Need::Base } else { Need::Operator }],
            remedies: vec![advice.clone()],
            ..Fix::new(remedy.name(), Means::None, loss)
        }
    }

    /// Whether raftlog changes the node for it.
    pub fn changes_node(&self) -> bool {
        !matches!(self.means, Means::None)
    }

    /// Whether raftlog would carry it out if it were given a base or a statement.
    #[doc(hidden)]
    pub fn is_waiting(&self) -> bool {
        self.needs.contains(&Need::SoleVoter)
            || (self.changes_node() && self.needs.contains(&Need::Base))
    }

    pub(super) fn improves_on(&self, other: &Fix) -> bool {
        // Whatever a change keeps is more than a restore or a new directory keeps of the node.
        let replaces_all = other.kind == Kind::Rejoin
            || (other.needs.contains(&Need::Base) && other.backup.is_none());
        replaces_all || self.loss.weight() < other.loss.weight()
    }
}

/// Sorts options that are all safe for the cluster: the least loss first, and then the fewest steps.
pub(super) fn rank(options: &mut [Fix]) {
    options.sort_by_key(|it| (it.is_waiting(), it.loss.weight(), !it.is_cure, it.kind));
}
