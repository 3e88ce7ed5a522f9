//! Chooses images at random if there are too many to try all of them. An image is a state in which
//! a power cut may leave the disk: it keeps some of the pending changes, and loses the others.

use super::crash_contents::{PossibleContents, PossiblePage, Surviving};
use super::disk::{CallNo, ChangeNo};
use super::image::ImageSampling;
use super::page::{PAGE_BYTES, Page, SECTOR_BYTES, page_of};
use super::profile::Torn;
use super::random::{Dice, Seed};

/// Maximum number of calls that get a [`Draw::Only`] and a [`Draw::Except`] image of their own.
const ISOLATED_CALLS_MAX: usize = 64;

/// The strategy for sampling one image.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Draw {
    /// Keeps only the changes of one call.
    Only(CallNo),
    /// Keeps all but the changes of one call.
    Except(CallNo),
    /// Gives every possible size, every version of a page and every prefix of the journal the same
    /// chance.
    Uniform,
    /// Keeps each change with this probability, in eighths: 0 keeps none, and 8 keeps all.
    Eighths(u64),
    /// Like [`Draw::Uniform`], but every page that can be torn is torn: it becomes a mixture of two
    /// of its versions.
    Torn,
}

/// One [`Draw`] for each sampled image. `calls` are the calls with pending changes.
pub(super) fn plan_draws(calls: &[CallNo], sampling: ImageSampling) -> Vec<Draw> {
    let isolated = sample_calls(calls, sampling.seed);
    let mut draws = vec![Draw::Eighths(0), Draw::Eighths(8)];
    draws.extend(isolated.iter().map(|call| Draw::Only(*call)));
    draws.extend(isolated.iter().map(|call| Draw::Except(*call)));
    let random = [Draw::Uniform, Draw::Eighths(7), Draw::Eighths(1), Draw::Eighths(4)];
    draws.extend(random.into_iter().cycle().take(usize::try_from(sampling.samples).unwrap_or(0)));
    draws.truncate(usize::try_from(sampling.samples).unwrap_or(usize::MAX).max(2));
    draws
}

/// A random sample of at most [`ISOLATED_CALLS_MAX`] calls, in call order.
fn sample_calls(calls: &[CallNo], seed: Seed) -> Vec<CallNo> {
    let mut dice = Dice::new(seed.part(u64::MAX));
    let mut chosen = calls.to_vec();
    for at in 0..ISOLATED_CALLS_MAX.min(chosen.len()) {
        let other = at + dice.index(chosen.len() - at);
        chosen.swap(at, other);
    }
    chosen.truncate(ISOLATED_CALLS_MAX);
    chosen.sort_unstable();
    chosen
}

impl Draw {
    /// Whether a change by `call` is kept.
    pub(super) fn keeps(self, call: CallNo, dice: &mut Dice) -> bool {
        match self {
            Draw::Only(only) => call == only,
            Draw::Except(except) => call != except,
            Draw::Uniform | Draw::Torn => dice.chance_in_8(4),
            Draw::Eighths(probability) => dice.chance_in_8(probability),
        }
    }

    /// Whether pages may be torn.
    fn can_tear(self) -> bool {
        matches!(self, Draw::Uniform | Draw::Eighths(1..=7) | Draw::Torn)
    }

    /// Chooses the prefix of `journal` that survives. The journal is the file system's record of
    /// name changes, and of the file sizes set by shrinks and allocations.
    pub(super) fn surviving(self, journal: &[(CallNo, ChangeNo)], dice: &mut Dice) -> Surviving {
        match self {
            Draw::Only(only) => {
                let kept = journal.iter().rfind(|(call, _)| *call == only);
                kept.map_or(Surviving::NOTHING, |(_, change)| Surviving::through(*change))
            }
            Draw::Except(except) => {
                let lost = journal.iter().find(|(call, _)| *call == except);
                lost.map_or(Surviving::ALL, |(_, change)| Surviving::before(*change))
            }
            Draw::Uniform | Draw::Torn => {
                let kept = journal[..dice.index(journal.len() + 1)].last();
                kept.map_or(Surviving::NOTHING, |(_, change)| Surviving::through(*change))
            }
            Draw::Eighths(probability) => {
                let lost = journal.iter().find(|_| !dice.chance_in_8(probability));
                lost.map_or(Surviving::ALL, |(_, change)| Surviving::before(*change))
            }
        }
    }

    /// Chooses an index into [`PossibleContents::sizes`].
    pub(super) fn choose_size(self, possible: &PossibleContents, dice: &mut Dice) -> usize {
        if matches!(self, Draw::Uniform | Draw::Torn) {
            return dice.index(possible.sizes.len());
        }
        let newest_first = possible.sizes_after.iter().rev();
        let mut kept =
            newest_first.filter(|(call, _)| self.keeps(*call, dice)).map(|(_, position)| *position);
        let kept = if possible.only_grew {
            kept.max_by_key(|position| possible.sizes[*position].size_bytes)
        } else {
            kept.next()
        };
        // The first size is the one before all pending changes.
        kept.unwrap_or_default()
    }

    /// Chooses an index into [`PossiblePage::versions`].
    pub(super) fn choose_version(self, page: &PossiblePage, dice: &mut Dice) -> usize {
        if page.versions.len() < 2 {
            0
        } else if matches!(self, Draw::Uniform | Draw::Torn) {
            dice.index(page.versions.len())
        } else {
            page.latest_kept(|call| self.keeps(call, dice))
        }
    }
}

/// Mixes the chosen version of a page with another, randomly picked version. Returns `None` if this
/// page is not to be torn.
pub(super) fn torn_page(
    page: &PossiblePage,
    chosen: usize,
    draw: Draw,
    sampling: ImageSampling,
    dice: &mut Dice,
) -> Option<Page> {
    let ImageSampling { torn, psow, .. } = sampling;
    let probability = if draw == Draw::Torn { 8 } else { 2 };
    if !draw.can_tear()
        || torn == Torn::No
        || page.versions.len() < 2
        || !dice.chance_in_8(probability)
    {
        return None;
    }
    let other = dice.index(page.versions.len() - 1);
    let other = if other >= chosen { other + 1 } else { other };
    let (chosen, other) = (&page.versions[chosen], &page.versions[other]);
    let mut bytes = *chosen.page.bytes();
    // Each bit selects whether a sector comes from the other version.
    let sectors_from_other = dice.next_u64();
    let sources = other.page.bytes().as_chunks::<SECTOR_BYTES>().0;
    let targets = bytes.as_chunks_mut::<SECTOR_BYTES>().0.iter_mut().zip(sources);
    for (at, (target, source)) in targets.enumerate() {
        if sectors_from_other >> at & 1 == 1 {
            target.copy_from_slice(source);
        }
    }
    if torn == Torn::Bytes {
        // Tear one more sector, at a random byte.
        let end = dice.index(PAGE_BYTES);
        let start = end - end % SECTOR_BYTES;
        bytes[start..end].copy_from_slice(&other.page.bytes()[start..end]);
    }
    // Without power-safe overwrite (psow), the sector that was being written may hold anything.
    if !psow {
        let [chosen, other] =
            [chosen, other].map(|version| version.page.bytes().chunks(SECTOR_BYTES));
        let changed = chosen.zip(other).enumerate().filter(|(_, (chosen, other))| chosen != other);
        let changed: Vec<usize> = changed.map(|(at, _)| at).collect();
        let broken = changed[dice.index(changed.len())] * SECTOR_BYTES;
        bytes[broken..broken + SECTOR_BYTES].fill_with(|| dice.below(256) as u8);
    }
    Some(page_of(bytes))
}
