//! Finds the regions that keep old files. raft-engine deletes a file only when no region has an entry
//! in it or in an older one.

use crate::api::place_of;
use crate::formats::raft_engine::format::Queue;
use crate::formats::raft_engine::read::RaftEngineStore;
use raftlog_model::{Code, Finding, IndexRange};

/// With fewer files there is little to gain.
const FILES_MIN: usize = 4;
const REGIONS_SHOWN: usize = 20;

impl RaftEngineStore {
    pub(super) fn old_file_note(&self) -> Option<Finding> {
        let appended = || {
            let files = (0u32..).zip(&self.log.files);
            files.filter(|(_, file)| file.name.queue == Queue::Append)
        };
        let count = appended().count();
        let first_appended = appended().next().filter(|_| count >= FILES_MIN)?.0;
        let is_appended = |at: &u32| {
            let file = usize::try_from(*at).ok().and_then(|at| self.log.files.get(at));
            file.is_some_and(|file| file.name.queue == Queue::Append)
        };
        let regions = self.log.replay.regions.iter().filter_map(|(id, region)| {
            let files = region.slots.within(IndexRange::ALL).map(|(_, slot)| slot.file);
            Some((files.filter(is_appended).min()?, *id))
        });
        let regions: Vec<(u32, u64)> = regions.collect();
        let oldest = regions.iter().min()?.0;
        let (_, file) = appended().find(|(at, _)| *at == oldest)?;
        let keepers: Vec<u64> = regions.iter().filter(|it| it.0 == oldest).map(|it| it.1).collect();
        let mut names: Vec<String> =
            keepers.iter().take(REGIONS_SHOWN).map(u64::to_string).collect();
        let others = keepers.len() - names.len();
        names.extend((others > 0).then(|| format!("and {others} more")));
        let later = count.saturating_sub(oldest.saturating_sub(first_appended) as usize + 1);
        let (who, has) = if keepers.len() == 1 { ("region", "has") } else { ("regions", "have") };
        let found = format!(
            "{who} {} still {has} entries in the oldest file that is in use, so neither that file \
             nor the {later} files after it can be deleted",
            names.join(", ")
        );
        (later + 1 >= FILES_MIN)
            .then(|| Finding::note(Code::WASTED_SPACE, found).at(place_of(&file.source.path)))
    }
}
