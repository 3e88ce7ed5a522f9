//! Chooses the entry for each index, from the end of the log backwards, by two rules of Raft:
//!
//! - Two logs that have an entry with the same index and leader agree on all earlier entries.
//! - A leader never replaces its own entries. So a log with one of them has all its earlier ones.
//!
//! The walk begins with a proven entry: an [`Anchor`], or else the node's last entry. In each row of
//! the table, it then does the following:
//!
//! 1. A replica keeps the trust that it had in the row above (the later indexes), unless
//!    it has a break here.
//! 2. The replica with the most trust decides the leader of the row; in a tie, the earlier replica.
//!    An entry from the leader of the lowest proven entry is proven too. The node's own entries are
//!    at least assumed, and so are those from the leader of the lowest chosen entry.
//! 3. If a proven entry contradicts a replica that was assumed, the assumed pieces directly above
//!    are dropped.
//! 4. The entries come from the soundest replica with that leader, but never from a broken copy in a
//!    base.
//! 5. Every replica with that leader gets the trust of the row. Those with another leader lose theirs.

use raftlog_model::{IndexRange, LogIndex, Term};
use raftlog_store::open::terms_may_fall;
use raftlog_store::servers::Soundness;

use crate::repair::bases::replica::OWN;
use crate::repair::bases::table::{Cell, Leader, Row, Table};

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

/// An entry that needs no later entry as its proof.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Anchor {
    pub replica: usize,
    pub index: LogIndex,
}

/// A replica, and the trust in its next entry.
struct Link {
    replica: usize,
    trust: Trust,
    /// Whether the replica diverges from the node's readable entries. Another history may use the
    /// same terms, so an equal leader then proves nothing, and only an equal entry does.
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

/// The pieces of the log in ascending order. `None` if the log of the `anchor` does not continue the
/// node's log. Each of the `assumed` entries makes the log of its base assumed up to there.
pub(super) fn pieces(
    table: &Table<'_>,
    anchor: Option<Anchor>,
    assumed: &[Anchor],
) -> Option<Vec<Piece>> {
    let links = [OWN].into_iter().chain(table.bases()).map(|replica| Link {
        replica,
        trust: Trust::None,
        is_diverged: table.kinship(OWN, replica).diverged > 0,
    });
    let mut walk = Walk {
        table,
        links: links.collect(),
        proven_leader: None,
        chosen_leader: None,
        are_terms_reliable: !terms_may_fall(&table.own().remnant.state),
        pieces: Vec::new(),
    };
    let own_last = table.last_index(OWN);
    let start = anchor.or(own_last.map(|index| Anchor { replica: OWN, index }));
    for row in table.rows.iter().rev() {
        let last = row.range.last();
        for link in &mut walk.links {
            let here = Anchor { replica: link.replica, index: last };
            if table.replica(link.replica).breaks.contains(&last) {
                link.trust = Trust::None;
            } else if start == Some(here) {
                link.trust = Trust::Proven;
            } else if assumed.contains(&here) {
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
    /// The replicas that have entries in `row`.
    fn cells(&self, row: &'t Row) -> impl Iterator<Item = (&Link, &'t Cell)> + Clone {
        self.links.iter().filter_map(|link| Some((link, row.cell(link.replica)?)))
    }

    fn trust_in(&self, link: &Link, cell: &Cell) -> Trust {
        // A log whose terms raftlog cannot read has 0 everywhere.
        let is_leader_known =
            self.are_terms_reliable && !link.is_diverged && cell.leader.term > Term(0);
        let leader = Some(&cell.leader);
        if is_leader_known && leader == self.proven_leader {
            Trust::Proven
        } else if link.replica == OWN || (is_leader_known && leader == self.chosen_leader) {
            link.trust.max(Trust::Assumed)
        } else {
            link.trust
        }
    }

    /// Applies steps 2 to 5 to `row`.
    fn choose(&mut self, row: &'t Row) {
        let mut trust = Trust::None;
        let mut most_trusted = None;
        for (link, cell) in self.cells(row) {
            let trust_in_cell = self.trust_in(link, cell);
            if trust_in_cell > trust {
                trust = trust_in_cell;
                most_trusted = Some(cell);
            }
        }
        let Some(Cell { leader, .. }) = most_trusted else { return };

        let refutes_assumption = trust == Trust::Proven
            && self
                .cells(row)
                .any(|(link, cell)| link.trust == Trust::Assumed && cell.leader != *leader);
        if refutes_assumption {
            // The assumed entries above continue an entry that was replaced.
            while self.pieces.pop_if(|piece| piece.trust == Trust::Assumed).is_some() {}
        }
        self.pieces.extend(self.soundest_piece(row, leader, trust));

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

    /// The soundest copy of the entries of `leader` in `row`. In a tie, the node's own is preferred.
    fn soundest_piece(&self, row: &'t Row, leader: &Leader, trust: Trust) -> Option<Piece> {
        let mut copies = self.cells(row).filter(|(link, cell)| {
            cell.leader == *leader && (link.replica == OWN || cell.soundness < Soundness::Broken)
        });
        let (chosen, soundest) = copies.clone().min_by_key(|(_, cell)| cell.soundness)?;
        let replica = chosen.replica;
        let equal =
            copies.find(|(link, cell)| link.replica != replica && cell.same_as == soundest.same_as);
        let witness = equal.map(|(link, _)| link.replica);
        Some(Piece { range: row.range, replica, term: leader.term, trust, witness })
    }

    /// Whether the proof includes the node's last entries, which are in `row`, or may replace them.
    /// They may be replaced only if they end in a break.
    fn has_joined_node(&self, row: &Row) -> bool {
        let is_included = self.links.first().is_some_and(|own| own.trust == Trust::Proven);
        let is_replaced = self
            .pieces
            .last()
            .is_some_and(|piece| piece.range == row.range && piece.replica != OWN);
        is_included || (is_replaced && self.table.own().breaks.contains(&row.range.last()))
    }
}
