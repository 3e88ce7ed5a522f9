//! The kinds of faults, and what each leaves of a disk.

use std::fmt;

use raftlog_vfs::sim::{Choice, Dice, Disk, ImageNo, ImageSampling, Profile, Seed};

#[derive(Clone, Copy, PartialEq)]
pub enum Loss {
    Kill,
    PowerCut,
}

#[derive(Clone, Copy)]
pub enum Victims {
    Follower,
    Leader,
    All,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Moment {
    /// Just after the last write was acknowledged. No later append has synced its commit index.
    AfterWrites,
    /// While writes are under way.
    AmidWrites,
    /// While the leader hands the cluster to another node.
    AmidHandover,
}

#[derive(Clone, Copy)]
pub struct Fault {
    pub loss: Loss,
    pub victims: Victims,
    pub moment: Moment,
}

impl Fault {
    /// Kills and power cuts take turns, and no fault comes again before all others have come.
    pub fn plan(rounds: usize, dice: &mut Dice) -> Vec<Fault> {
        let mut decks = [Vec::new(), Vec::new()];
        let draw = |round: usize| {
            let deck = &mut decks[round % 2];
            if deck.is_empty() {
                *deck = Fault::all_with([Loss::Kill, Loss::PowerCut][round % 2]);
            }
            deck.swap_remove(dice.index(deck.len()))
        };
        (0..rounds).map(draw).collect()
    }

    fn all_with(loss: Loss) -> Vec<Fault> {
        let moments = [Moment::AfterWrites, Moment::AmidWrites];
        let of = |victims| moments.map(|moment| Fault { loss, victims, moment });
        let handover = Fault { loss, victims: Victims::Leader, moment: Moment::AmidHandover };
        [Victims::Follower, Victims::Leader, Victims::All]
            .into_iter()
            .flat_map(of)
            .chain([handover])
            .collect()
    }

    /// The disk that a victim finds at its next start.
    pub fn remains_of(self, disk: Disk, dice: &mut Dice) -> Disk {
        let profile = match (self.loss, self.moment) {
            // What was not synced stays so, and a later power cut can still take it.
            (Loss::Kill, _) => return disk,
            // All that was not synced is lost, which is the worst case for the commit index.
            (Loss::PowerCut, Moment::AfterWrites | Moment::AmidHandover) => Profile::Drop,
            // Any part of it is lost.
            (Loss::PowerCut, Moment::AmidWrites) => Profile::StrictPosix,
        };
        let sampling = ImageSampling { seed: Seed(dice.next_u64()), ..ImageSampling::default() };
        let mut images = disk.with_profile(profile).images(sampling);
        let mut choice = Choice::default();
        images.choose(ImageNo(dice.below(images.len())), &mut choice);
        images.build(&choice)
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let loss = match self.loss {
            Loss::Kill => "kill",
            Loss::PowerCut => "power cut",
        };
        let victims = match self.victims {
            Victims::Follower => "a follower",
            Victims::Leader => "the leader",
            Victims::All => "all nodes",
        };
        let moment = match self.moment {
            Moment::AfterWrites => "just after a write",
            Moment::AmidWrites => "amid writes",
            Moment::AmidHandover => "amid a change of members",
        };
        write!(out, "{loss} of {victims} {moment}")
    }
}
