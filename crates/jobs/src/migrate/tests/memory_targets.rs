//! Test support for `migrate`: in-memory targets, and a temporary directory to migrate in.

use super::*;

/// A format for one group. It cannot store holes, append times, extensions, notes, the commit
/// index, snapshot markers, or stable keys other than term and vote.
pub(super) static MINIMAL_PROFILE: LazyLock<Profile> = LazyLock::new(|| Profile {
    schema: "little",
    holds: Holds {
        many_groups: false,
        holes: false,
        appended_at: false,
        time_form_matters: false,
        extensions: false,
        notes: false,
        commit: false,
        vote: VoteForm::Bytes,
        snapshot_marker: false,
        stable_keys: false,
        ..EVERYTHING.holds
    },
    kinds: &[EntryKind::Command, EntryKind::Unknown],
    index_min: 1,
    entry_bytes_max: 1_000,
    ..EVERYTHING
});

/// The store that a migration writes.
pub(super) type WrittenStore = Arc<Mutex<MemoryStore>>;

/// Creates in-memory targets. A placeholder file under the target's temporary name stands in for
/// the written files, so that tests can see whether it is renamed or removed.
pub(super) struct MemoryTargets {
    pub(super) profile: &'static Profile,
    pub(super) written: WrittenStore,
    /// Changes the written store before it is reopened for the comparison.
    pub(super) change_written: Box<dyn Fn(&mut MemoryStore)>,
    /// Number of entries in each batch that was written.
    pub(super) batches: Arc<Mutex<Vec<usize>>>,
    /// Number of batches that fit on the target's disk; `None` for no limit.
    pub(super) batches_max: Option<usize>,
}

struct MemorySink {
    target: Target,
    profile: &'static Profile,
    written: WrittenStore,
    group: GroupId,
    sealed: bool,
    batches: Arc<Mutex<Vec<usize>>>,
    batches_max: Option<usize>,
}

impl TargetMaker for MemoryTargets {
    fn profile(&self, _: &Options, _: &Path) -> Result<&'static Profile, StoreError> {
        Ok(self.profile)
    }

    fn room(&self, _: &Options) -> SpaceEstimator {
        SpaceEstimator::of(Format::FastLog, &SinkOptions::default())
    }

    fn notes(&self, _: &Options) -> Vec<String> {
        vec!["a note".to_owned()]
    }

    fn create(&self, _: &Options, target: Target) -> Result<Box<dyn LogSink>, StoreError> {
        let partial = target.begin()?;
        let file = target.fs().open(&partial, OpenMode::CreateNew).expect("created");
        file.write_at(0, b"partial").expect("written");
        *self.written.lock().expect("no thread panicked") =
            MemoryStore { profile: self.profile, ..MemoryStore::default() };
        Ok(Box::new(MemorySink {
            target,
            profile: self.profile,
            written: Arc::clone(&self.written),
            group: GroupId::Unnamed,
            sealed: false,
            batches: Arc::clone(&self.batches),
            batches_max: self.batches_max,
        }))
    }

    fn reopen(&self, _: &Options, partial: &Path) -> Result<Box<dyn Store>, StoreError> {
        assert!(partial.is_file(), "the sealed target is there");
        let mut store = self.written.lock().expect("no thread panicked").clone();
        (self.change_written)(&mut store);
        Ok(Box::new(store))
    }
}

impl LogSink for MemorySink {
    fn profile(&self) -> &'static Profile {
        self.profile
    }

    fn begin_group(&mut self, group: &GroupId, state: &LogState) -> Result<(), StoreError> {
        let mut store = self.written.lock().expect("no thread panicked");
        store.groups.insert(group.clone(), (state.clone(), Vec::new()));
        self.group = group.clone();
        Ok(())
    }

    fn append(&mut self, batch: &[Entry]) -> Result<(), StoreError> {
        let mut batches = self.batches.lock().expect("no thread panicked");
        if self.batches_max.is_some_and(|max| batches.len() >= max) {
            let full = std::io::ErrorKind::StorageFull.into();
            return Err(raftlog_model::IoError::new("write", self.target.partial(), full).into());
        }
        batches.push(batch.len());
        drop(batches);
        let mut store = self.written.lock().expect("no thread panicked");
        let pieces = batch.iter().cloned().map(|entry| Ok(located(entry)));
        store.group(&self.group).1.extend(pieces);
        Ok(())
    }

    fn seal(mut self: Box<Self>) -> Result<raftlog_store::target::Sealed, StoreError> {
        self.sealed = true;
        Ok(self.target.clone().sealed(1, "partial".len() as u64))
    }
}

impl Drop for MemorySink {
    fn drop(&mut self) {
        if !self.sealed {
            fs::remove_file(self.target.partial()).expect("the partial target");
        }
    }
}

/// A migration from the file `source` to `target` in a temporary directory.
pub(super) struct TestMigration {
    pub(super) dir: tempfile::TempDir,
    pub(super) targets: MemoryTargets,
    pub(super) options: Options,
}

pub(super) fn test_migration(profile: &'static Profile) -> TestMigration {
    let dir = tempfile::tempdir().expect("directory");
    fs::write(dir.path().join("source"), b"source").expect("source");
    TestMigration {
        dir,
        targets: MemoryTargets {
            profile,
            written: Arc::default(),
            change_written: Box::new(|_| {}),
            batches: Arc::default(),
            batches_max: None,
        },
        options: Options::to(profile.format),
    }
}

impl TestMigration {
    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub(super) fn run(&self, source: &MemoryStore) -> Result<Outcome, Error> {
        self.run_observed(source, &mut Unobserved)
    }

    pub(super) fn run_observed(
        &self,
        source: &MemoryStore,
        observer: &mut dyn Observer,
    ) -> Result<Outcome, Error> {
        let fs: Arc<dyn Fs> = Arc::new(OsFs);
        let replace_partial = false;
        let target = Target::check(fs, &self.path("target"), replace_partial)?;
        let path = self.path("source");
        let source = Source { store: source, path: &path, snapshots: None };
        run(source, target, &self.options, &self.targets, &OsClock, observer)
    }

    /// The names of all files except the source.
    pub(super) fn files_except_source(&self) -> Vec<String> {
        let names = fs::read_dir(self.dir.path()).expect("listed");
        let name = |found: fs::DirEntry| found.file_name().into_string().expect("UTF-8");
        let mut names: Vec<String> = names.map(|found| name(found.expect("listed"))).collect();
        names.retain(|name| name != "source");
        names.sort();
        names
    }

    /// The store that the previous migration wrote.
    pub(super) fn written(&self) -> MemoryStore {
        self.targets.written.lock().expect("no thread panicked").clone()
    }
}
