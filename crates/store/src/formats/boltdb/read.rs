//! Opens a hashicorp/raft-boltdb file and reads its log.
//!
//! The bucket `logs` contains the entries, and the bucket `conf` contains the stable keys: the
//! term, the vote and other state. A commit is a database transaction. Two meta pages describe the
//! two newest commits.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use crate::api::{
    BatchListener, Batches, Checked, Entries, Format, HeadPiece, HeadRuns, Heads, Level, Located,
    LogSource, Profile, Record, RecordScan, Space, Store, StoreError, StoreFile, io_error,
    reject_named_group,
};
use crate::codec::{hard_state, integer_fault, stable_value};
use crate::containers::bolt::{
    Bucket, Leaf, Metas, NEW_FILE_TRANSACTION_ID, Pages, Root, Survey, Visit, Walk,
    buckets_including, mend_metas, read_metas, survey,
};
use crate::containers::btree::{CheckedEntries, PageBuffer};
use crate::formats::boltdb::entries::{EntryWalk, bounds, check_leaf, zeroed_sectors};
use crate::formats::boltdb::{
    CONF, LOGS, NAME_OF_CONF, PROFILE, has_similar_bucket, has_similar_name, scan,
};
use crate::io::feed::feed_to;
use crate::io::handover::hand_over;
use crate::salvage::CorrectedView;
use raftlog_model::remedy::{Remedy, RepairEffect};
use raftlog_model::{
    ByteOrder, Code, FaultKind, Finding, GroupId, HeadRun, IndexRange, KnownFindings, LogIndex,
    LogState, Severity, StableMap,
};
use raftlog_vfs::{Fs, Held, OpenMode};

/// `check` stops looking for entries with zeroed sectors after it has found this many.
const ZEROED_MAX: usize = 1_000;

/// A BoltDB file that is open for reading.
pub(crate) struct BoltDbStore {
    pages: Pages,
    metas: Metas,
    logs: Root,
    stable: StableMap,
    /// Buckets that do not belong to the log.
    others: Vec<Bucket>,
    /// The faults found while opening.
    faults: Vec<Finding>,
    files: [StoreFile; 1],
    /// The result of checking all pages, which can be cached because a locked file cannot change.
    /// With it are the heads of all entries (their metadata without payloads). The heads are `None`
    /// if something is damaged, or if they would need too much memory.
    surveyed: OnceLock<(Survey, Option<Vec<HeadRun>>)>,
    /// Keeps servers from writing to the file.
    _lock: Option<Box<dyn Held>>,
}

impl BoltDbStore {
    /// Opens the file at `path`, which the caller has locked if possible.
    ///
    /// # Errors
    /// `NotFound` for an empty file or a file without the buckets of raft-boltdb, `Fault` (R119)
    /// for damage that leaves nothing to read.
    pub(crate) fn open(
        fs: &dyn Fs,
        path: &Path,
        lock: Option<Box<dyn Held>>,
    ) -> Result<BoltDbStore, StoreError> {
        let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
        let size_bytes = file.size().map_err(io_error("access", path))?;
        if size_bytes == 0 {
            return Err(not_found(path, "an empty file", &[]));
        }
        let name: Arc<Path> = Arc::from(path);
        let metas = read_metas(file.as_ref(), &name, size_bytes)?;
        let pages = Pages::new(file, name, size_bytes, &metas.used);
        let (list, bucket_faults) =
            buckets_including(&pages, Root::Page(metas.used.root), &[LOGS, CONF])?;
        let named = |name: &[u8]| list.iter().find(|bucket| bucket.name == name);
        let misnamed = |what, name: &[u8]| {
            let found = list.iter().find(|bucket| has_similar_name(bucket, name))?;
            let [expected, found] = [name, &found.name].map(|it| it.escape_ascii().to_string());
            Some(pages.page_fault(metas.used.root, FaultKind::Field { what, expected, found }))
        };
        let (logs, (stable, stable_faults)) = match (named(LOGS), named(CONF)) {
            (Some(logs), Some(conf)) => (logs, read_stable(&pages, &conf.root, ByteOrder::Big)?),
            // The server goes on with its entries.
            (Some(logs), None)
                if bucket_faults.is_empty()
                    && let Some(fault) = misnamed(NAME_OF_CONF, CONF) =>
            {
                (logs, (StableMap::new(), vec![fault]))
            }
            _ => {
                let renamed = misnamed("name of the bucket with the entries", LOGS)
                    .filter(|_| has_similar_bucket(&list, CONF));
                return Err(match bucket_faults.into_iter().next().or(renamed) {
                    Some(fault) => fault.into(),
                    None => {
                        not_found(path, "a BoltDB file without the buckets logs and conf", &list)
                    }
                });
            }
        };
        let mut faults = [metas.faults.clone(), bucket_faults, stable_faults].concat();
        let logs = logs.root.clone();
        let is_newest_lost = metas.is_newest_lost();
        if is_newest_lost != Some(false) {
            let next = bounds(&pages, &logs)?.and_then(|bounds| bounds.last().next());
            let next = next.unwrap_or(LogIndex(1));
            let loss = match is_newest_lost {
                None => {
                    format!(
                        "; if the damaged page described the newest commit, then that commit is \
                         lost.\nIt may have contained a vote, or the entries from {next} on"
                    )
                }
                Some(_) => {
                    format!(
                        "; the newest commit is lost.\nIt may have contained a vote, or the \
                         entries from {next} on"
                    )
                }
            };
            // R123 reports that an older commit is used. Append the loss to its message.
            for fault in faults.iter_mut().filter(|fault| fault.code == Code::OLDER_COMMIT) {
                if let FaultKind::Rule { found, .. } = &mut fault.facts {
                    found.push_str(&loss);
                }
            }
        }
        let is_other = |bucket: &Bucket| bucket.name != LOGS && bucket.name != CONF;
        let others = list.into_iter().filter(is_other).collect();
        let files = [StoreFile { path: path.to_owned(), size_bytes }];
        let surveyed = OnceLock::new();
        Ok(BoltDbStore { pages, metas, logs, stable, others, faults, files, surveyed, _lock: lock })
    }

    /// Like [`BoltDbStore::open`], but first corrects meta pages that have a single wrong byte: the
    /// checksum proves the correct value. This makes the newest commit readable, whereas a server
    /// would fall back to the previous one.
    pub(crate) fn open_mended(
        fs: &Arc<dyn Fs>,
        path: &Path,
        lock: Option<Box<dyn Held>>,
    ) -> Result<BoltDbStore, StoreError> {
        let mut mended = CorrectedView::new(fs);
        mend_metas(&mut mended, path)?;
        let mut store = BoltDbStore::open(mended.fs().as_ref(), path, lock)?;
        store.faults.extend(mended.places().iter().map(|place| {
            let found = "one byte of a meta page is wrong.\nIts checksum identifies the correct \
                value, so the newest entries are used; a server would use the previous commit";
            Finding::note(Code::OLDER_COMMIT, found).at(place.clone())
        }));
        Ok(store)
    }

    /// Reads the stable keys from the raft-boltdb file at `path`.
    pub(super) fn take_state_from(
        &mut self,
        fs: &dyn Fs,
        path: &Path,
        lock: Option<Box<dyn Held>>,
    ) -> Result<(), StoreError> {
        match BoltDbStore::open(fs, path, lock) {
            Ok(other) => {
                self.faults.extend(other.faults);
                if !other.stable.is_empty() {
                    self.stable = other.stable;
                }
            }
            Err(StoreError::Fault(fault)) => self.faults.push(*fault),
            // The rules of Raft then report that the term is missing.
            Err(StoreError::NotFound { .. }) => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Which commit is read, and where its freelist is.
    pub(crate) fn evidence(&self) -> Vec<String> {
        let meta = &self.metas.used;
        let freelist = match meta.freelist {
            Some(page) => format!("freelist at page {page}"),
            None => "no freelist in the file".to_owned(),
        };
        vec![format!(
            "transaction {} in meta {}, {freelist}",
            meta.transaction, self.metas.used_slot
        )]
    }

    /// Adds the remedy that only this reader knows.
    fn with_remedy(&self, fault: Finding) -> Finding {
        let remedy = match (fault.code, fault.severity, fault.index) {
            (Code::OLDER_COMMIT, ..) => self
                .metas
                .ignored_transaction()
                .map(RepairEffect::KeepsTransaction)
                .map(Remedy::Repair),
            // Zeroed sectors in an entry: the only damage that is a mere suspicion.
            (Code::DAMAGED_DATABASE, Severity::Info, Some(_)) => Some(Remedy::Compare),
            (Code::DAMAGED_DATABASE, Severity::Error, None) => {
                let freelist = self.metas.used.freelist.map(|page| self.pages.page_place(page));
                (freelist.is_some() && fault.place == freelist)
                    .then_some(Remedy::Repair(RepairEffect::RenewsFreelist))
            }
            _ => None,
        };
        fault.with_remedy(remedy)
    }

    /// Implements [`Store::check`] and, with a `listener`, [`Store::check_with_entries`].
    fn check_with(
        &self,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
        listener: Option<&mut BatchListener<'_>>,
    ) -> Result<Checked, StoreError> {
        let mut checked = Checked { findings: self.opening_findings(), ..Checked::default() };
        let Some(found) = self.survey(progress, listener)? else { return Ok(checked) };
        let known = KnownFindings::of(&self.faults);
        let is_new = |fault: &&Finding| !known.has(fault);
        let new = found.faults.iter().filter(is_new).cloned();
        checked.findings.extend(new.map(|fault| self.with_remedy(fault)));
        if found.unreported_faults > 0 {
            let found = format!("{} more errors in the page structure", found.unreported_faults);
            let all = self.pages.place(0, self.pages.size_bytes());
            checked
                .findings
                .push(Finding::new(Code::DAMAGED_DATABASE, FaultKind::Note { found }).at(all));
        }
        checked.checked_bytes = found.used_bytes;
        checked.counts = vec![
            ("branch pages", found.branches),
            ("leaf pages", found.leaves),
            ("overflow pages", found.overflow_pages),
            ("buckets", found.buckets),
            ("inline buckets", found.inline_buckets),
            ("elements", found.elements),
        ];
        checked.counts.extend(found.free_pages.map(|count| ("free pages", count)));
        Ok(checked)
    }

    /// Checks all pages and caches the result. Returns `None` if `progress` stopped the check.
    fn survey(
        &self,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
        listener: Option<&mut BatchListener<'_>>,
    ) -> Result<Option<&Survey>, StoreError> {
        if let Some((known, _)) = self.surveyed.get() {
            return Ok(Some(known));
        }
        let (mut runs, mut zeroed) = (Some(Vec::new()), Vec::new());
        let (mut feed, mut outlet) = listener.map(feed_to).unzip();
        let decode = |leaf: Leaf| {
            let checked = runs.as_mut().map(|runs| CheckedEntries { runs, feed: feed.as_mut() });
            if !checked.is_some_and(|checked| check_leaf(&self.pages, &leaf, checked)) {
                runs = None;
            }
            if zeroed.len() < ZEROED_MAX {
                zeroed.extend(zeroed_sectors(&self.pages, &leaf));
            }
        };
        let found = hand_over(decode, |pass| {
            let mut visit_leaf = |bucket: &[u8], leaf: &Leaf| {
                if bucket == LOGS {
                    pass(leaf.clone(), leaf.buffer().len());
                }
                if let Some(outlet) = &mut outlet {
                    outlet.deliver();
                }
            };
            survey(&self.pages, &self.metas.used, &mut visit_leaf, progress)
        })?;
        Ok(found.map(|mut found| {
            found.faults.extend(zeroed);
            let is_damaged = found.faults.iter().any(|fault| fault.severity == Severity::Error);
            let runs = runs.filter(|_| !is_damaged && found.unreported_faults == 0);
            if let Some((outlet, feed)) = outlet.zip(feed)
                && runs.is_some()
            {
                outlet.finish(feed);
            }
            &self.surveyed.get_or_init(|| (found, runs)).0
        }))
    }
}

fn not_found(path: &Path, reason: &str, buckets: &[Bucket]) -> StoreError {
    let description = |bucket: &Bucket| format!("bucket {}", bucket.name.escape_ascii());
    StoreError::NotFound {
        path: path.to_owned(),
        reason: reason.to_owned(),
        seen: buckets.iter().map(description).collect(),
    }
}

/// Reads the stable keys of the bucket `conf`, whose integers have the byte order `order`. Also
/// returns the faults found.
pub(crate) fn read_stable(
    pages: &Pages,
    conf: &Root,
    order: ByteOrder,
) -> Result<(StableMap, Vec<Finding>), StoreError> {
    let (mut stable, mut faults) = (StableMap::new(), Vec::new());
    let mut walk = Walk::new(pages, conf.clone());
    while let Some(visit) = walk.step() {
        let leaf = match visit? {
            Visit::Branch(_) => continue,
            Visit::Leaf(leaf) => leaf,
            Visit::Damaged(damaged) => {
                faults.push(damaged.fault.in_group(&GroupId::Unnamed));
                continue;
            }
        };
        for element in leaf.elements() {
            let key = leaf.slice(&element.key);
            let place = pages.value_place(&leaf, &element);
            if element.is_bucket {
                let kind = FaultKind::Field {
                    what: "element among the stable keys",
                    expected: "a value".to_owned(),
                    found: format!("a bucket {}", key.escape_ascii()),
                };
                faults.push(
                    Finding::new(Code::IMPOSSIBLE_STATE, kind)
                        .at(place)
                        .in_group(&GroupId::Unnamed),
                );
                continue;
            }
            let value = leaf.shared(element.value.clone());
            let fault = integer_fault(key, &value, order, place);
            faults.extend(fault.map(|fault| fault.in_group(&GroupId::Unnamed)));
            stable.insert(key.to_vec(), stable_value(key, value.detached(), order));
        }
    }
    Ok((stable, faults))
}

impl LogSource for BoltDbStore {
    fn profile(&self) -> &'static Profile {
        &PROFILE
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        Ok(vec![GroupId::Unnamed])
    }

    fn state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        reject_named_group(self.pages.path(), group)?;
        Ok(LogState {
            hard: hard_state(&self.stable),
            stable: self.stable.clone(),
            bounds: bounds(&self.pages, &self.logs)?,
            schema: Some(PROFILE.schema.to_owned()),
            ..LogState::default()
        })
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        reject_named_group(self.pages.path(), group)?;
        Ok(Box::new(EntryWalk::new(&self.pages, &self.logs, range)))
    }

    fn batches(&self, group: &GroupId, range: IndexRange) -> Result<Batches<'_>, StoreError> {
        reject_named_group(self.pages.path(), group)?;
        let mut walk = EntryWalk::new(&self.pages, &self.logs, range);
        Ok(Box::new(move |batch| walk.fill(batch)))
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        reject_named_group(self.pages.path(), group)?;
        let walk = EntryWalk::new(&self.pages, &self.logs, range);
        Ok(Box::new(walk.map(|located| located.map(Located::into_head))))
    }

    fn head_runs(&self, group: &GroupId, range: IndexRange) -> Result<HeadRuns<'_>, StoreError> {
        let known = self.surveyed.get().and_then(|(_, runs)| runs.as_ref());
        match known.filter(|_| range == IndexRange::ALL && *group == GroupId::Unnamed) {
            Some(runs) => Ok(Box::new(runs.iter().map(|run| Ok(HeadPiece::Run(*run))))),
            None => Ok(Box::new(self.heads(group, range)?.map(|head| head.map(HeadPiece::One)))),
        }
    }
}

impl RecordScan for BoltDbStore {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        scan::scan(&self.pages, &self.metas, visit)
    }
}

impl Store for BoltDbStore {
    fn format(&self) -> Format {
        Format::BoltDb
    }

    fn files(&self) -> &[StoreFile] {
        &self.files
    }

    fn opening_findings(&self) -> Vec<Finding> {
        self.faults.iter().cloned().map(|fault| self.with_remedy(fault)).collect()
    }

    /// Whether a server has written to the file: its transaction number is higher than that of a
    /// file that raftlog has just created. This does not mean that the file is open now.
    fn is_in_use(&self) -> bool {
        self.metas.used.transaction > NEW_FILE_TRANSACTION_ID
    }

    /// BoltDB has no page checksums, so a full check can do no more than a quick one.
    fn check(
        &self,
        _level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        self.check_with(progress, None)
    }

    fn check_with_entries(
        &self,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
        listener: &mut BatchListener<'_>,
    ) -> Result<Checked, StoreError> {
        self.check_with(progress, Some(listener))
    }

    fn space(&self) -> Result<Space, StoreError> {
        let found = self.survey(&mut |_| ControlFlow::Continue(()), None)?;
        let pages = found.map_or(0, |found| found.reached_pages);
        let file_bytes = self.pages.size_bytes();
        let live_bytes = pages.saturating_mul(self.pages.page_bytes()).min(file_bytes);
        Ok(Space { file_bytes, live_bytes, free_bytes: Some(file_bytes - live_bytes) })
    }

    fn page_bytes(&self) -> Option<u64> {
        Some(self.pages.page_bytes())
    }

    fn other_contents(&self) -> Vec<(String, u64)> {
        let mut buffer = PageBuffer::default();
        let name_and_count = |bucket: &Bucket| {
            let name = String::from_utf8_lossy(&bucket.name).into_owned();
            (name, count_elements(&self.pages, &bucket.root, &mut buffer))
        };
        self.others.iter().map(name_and_count).collect()
    }
}

/// Number of readable elements in a bucket. `buffer` has a limit on the total number of bytes that
/// are read through it. All buckets share the same buffer, so that this limit bounds the total work
/// on a damaged file.
fn count_elements(pages: &Pages, root: &Root, buffer: &mut PageBuffer) -> u64 {
    let mut count = 0u64;
    let mut walk = Walk::new(pages, root.clone()).with_buffer(std::mem::take(buffer));
    while let Some(Ok(visit)) = walk.step() {
        if let Visit::Leaf(leaf) = visit {
            count = count.saturating_add(leaf.element_count() as u64);
        }
    }
    *buffer = walk.into_buffer();
    count
}
