//! Chooses the entry for each index, from the end of the log backwards, by two rules of Raft:
//!
//! - Two logs that have an entry with the same index and leader agree on all earlier entries.
//! - A leader never replaces its own entries. So a log with one of them has all its earlier ones.

use std::cmp::Reverse;

use crate::model::{IndexRange, LogIndex, Term};
use crate::repair::bases::replica::OWN;
use crate::repair::bases::table::{Cell, Leader, Row, Table};
use crate::store::open::terms_may_fall;
use crate::store::servers::Soundness;

/// How well entries are known to belong to the node's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Trust {
    None,
    /// They lead up to an entry that lost records may have replaced, or that the node may not have had.
    Assumed,
    Proven,
}

/// Consecutive entries from one replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Piece {
    pub range: IndexRange,
    pub replica: usize,
    pub term: Term,
    pub trust: Trust,
    /// Another replica that has the same entries.
    pub witness: Option<usize>,
}

/// An entry of a base that needs no later entry as its proof.
#[derive(Clone, Copy)]
pub(super) struct Anchor {
    pub base: usize,
    pub index: LogIndex,
}

/// A replica, and the trust in its next entry.
struct Link {
    replica: usize,
    trust: Trust,
    /// Whether it parts from the node's readable entries. Another history may use the same terms, so only
    /// an equal entry can then show that its side is the right one.
    is_diverged: bool,
}

struct Walk<'t> {
    table: &'t Table<'t>,
    /// The node comes first.
    links: Vec<Link>,
    /// The leaders of the lowest proven and of the lowest chosen entry.
    proven_leader: Option<&'t Leader>,
    chosen_leader: Option<&'t Leader>,
    are_terms_reliable: bool,
    /// In descending order.
    pieces: Vec<Piece>,
}

/// The pieces of the log in ascending order. `None` if the log of the `anchor` does not continue the node's.
/// The logs up to the `assumed` entries fill what nothing else does.
pub(super) fn pieces(
    table: &Table<'_>,
    anchor: Option<Anchor>,
    assumed: &[Anchor],
) -> Option<Vec<Piece>> {
    let replicas = [OWN].into_iter().chain(table.bases());
    let mut walk = Walk {
        table,
        links: replicas
            .map(|replica| Link {
                replica,
                trust: Trust::None,
                is_diverged: table.kinship(OWN, replica).diverged > 0,
            })
            .collect(),
        proven_leader: None,
        chosen_leader: None,
        are_terms_reliable: !terms_may_fall(&table.replica(OWN).remnant.state),
        pieces: Vec::new(),
    };
    let own_last = table.end_of(OWN).map(|(_, index)| index);
    for row in table.rows.iter().rev() {
        let last = row.range.last();
        for link in &mut walk.links {
            let is_start = match anchor {
                Some(anchor) => anchor.base == link.replica && anchor.index == last,
                None => link.replica == OWN && own_last == Some(last),
            };
            if table.replica(link.replica).breaks.contains(&last) {
                link.trust = Trust::None;
            } else if is_start {
                link.trust = Trust::Proven;
            } else if assumed.iter().any(|it| it.base == link.replica && it.index == last) {
                link.trust = link.trust.max(Trust::Assumed);
            }
        }
        walk.choose(row);
        if anchor.is_some() && own_last == Some(last) && !walk.has_joined_node(row) {
            return None;
        }
    }
    walk.pieces.reverse();
    Some(walk.pieces)
}

impl<'t> Walk<'t> {
    fn trust_in(&self, link: &Link, cell: &Cell) -> Trust {
        // A log whose terms raftlog cannot read has 0 everywhere.
        let leader = (self.are_terms_reliable && !link.is_diverged && cell.leader.term > Term(0))
            .then_some(&cell.leader);
        if leader.is_some() && leader == self.proven_leader {
            Trust::Proven
        } else if link.replica == OWN || (leader.is_some() && leader == self.chosen_leader) {
            link.trust.max(Trust::Assumed)
        } else {
            link.trust
        }
    }

    fn choose(&mut self, row: &'t Row) {
        let cells = || self.links.iter().filter_map(|link| Some((link, row.cell(link.replica)?)));
        let trusted = cells().map(|(link, cell)| (self.trust_in(link, cell), &cell.leader));
        let best = trusted.min_by_key(|(trust, _)| Reverse(*trust));
        let Some((trust, leader)) = best.filter(|(trust, _)| *trust > Trust::None) else { return };
        let is_refuted = |(link, cell): (&Link, &Cell)| {
            cell.leader != *leader && link.trust == Trust::Assumed && trust == Trust::Proven
        };
        if cells().any(is_refuted) {
            // The assumed entries above continue an entry that was replaced.
            while self.pieces.pop_if(|piece| piece.trust == Trust::Assumed).is_some() {}
        }
        let copies = cells().map(|(link, cell)| (link.replica, cell));
        let copies = copies.filter(|(replica, cell)| {
            cell.leader == *leader && (*replica == OWN || cell.soundness < Soundness::Broken)
        });
        if let Some((replica, cell)) = copies.clone().min_by_key(|(_, cell)| cell.soundness) {
            let mut equal = copies.filter(|(at, it)| *at != replica && it.same_as == cell.same_as);
            let witness = equal.next().map(|(at, _)| at);
            self.pieces.push(Piece {
                range: row.range,
                replica,
                term: leader.term,
                trust,
                witness,
            });
        }
        for link in &mut self.links {
            if let Some(cell) = row.cell(link.replica) {
                link.trust = if cell.leader == *leader { trust } else { Trust::None };
            }
        }
        self.chosen_leader = Some(leader);
        if trust == Trust::Proven {
            self.proven_leader = Some(leader);
        }
    }

    /// Whether the proof includes the node's last entries, which are in `row`, or may replace them.
    fn has_joined_node(&self, row: &Row) -> bool {
        let is_included = self.links.first().is_some_and(|own| own.trust == Trust::Proven);
        let is_replaced =
            self.pieces.last().is_some_and(|it| it.range == row.range && it.replica != OWN);
        is_included || (is_replaced && self.table.replica(OWN).breaks.contains(&row.range.last()))
    }
}
