//! Invariants of the simulated disk under random calls, and the effects of faults and damage.
//!
//! An image is a state in which a power cut may leave the disk. A profile defines which images a
//! file system allows. Under [`Profile::Kill`] the only image holds everything that was written;
//! under [`Profile::Drop`] it holds only what was synced.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::Path;
use std::sync::{Arc, Mutex};

use proptest::prelude::*;

use super::histories::describe;
use super::*;
use crate::tests::{Call, any_call, contents, perform};
use crate::{OpenMode, Vfs, VfsFile};

const ROOT: &str = "/";
/// The Linux errno for an I/O error.
const EIO: i32 = 5;
/// An arbitrary seed, for tests that must pass with any seed.
const ANY_SEED: Seed = Seed(11_755_305_465_781_230);
/// The profiles that allow several images.
const POWER_CUTS: [Profile; 4] =
    [Profile::StrictPosix, Profile::Ext4Ordered, Profile::Xfs, Profile::NoReorder];

/// The digests of all images that are tried.
fn digests(disk: &Disk, sampling: ImageSampling) -> BTreeSet<u128> {
    disk.images(sampling).distinct().map(|image| image.digest).collect()
}

/// The digest of the only image of `disk` under `profile`.
fn only_digest(disk: &Disk, profile: Profile) -> u128 {
    let images: Vec<_> =
        disk.clone().with_profile(profile).images(ImageSampling::default()).distinct().collect();
    assert_eq!(images.len(), 1);
    images[0].digest
}

/// The files of a disk as text: `a=A4096` is the file `/a`, holding 4096 `A`s. A dot stands for a
/// zero byte, so `a=A4096,.100` is the same file with 100 zero bytes at its end.
fn describe_disk(disk: &Disk) -> String {
    describe(&SimFs::on(disk.clone()), Path::new(ROOT))
}

fn describe_images(disk: &Disk) -> BTreeSet<String> {
    disk.images(ImageSampling::default())
        .distinct()
        .map(|image| describe_disk(&image.disk))
        .collect()
}

fn create(fs: &SimFs, name: &str) -> Box<dyn VfsFile> {
    fs.open(Path::new(name), OpenMode::CreateNew).expect("created")
}

/// A file system with a durable file `/a` that holds 4096 `A`s, and an open handle to that file.
fn fs_with_one_page(profile: Profile) -> (SimFs, Box<dyn VfsFile>) {
    let fs = SimFs::new(profile);
    let file = create(&fs, "/a");
    file.write_at(0, &[b'A'; 4096]).expect("written");
    file.sync().expect("synced");
    fs.sync_dir(Path::new(ROOT)).expect("synced");
    (fs, file)
}

/// Makes a random call. It may fail, for example if the file does not exist.
fn try_call(fs: &SimFs, call: &Call) {
    let _bytes_or_error = perform(fs, Path::new(ROOT), call);
}

/// A new file system after random calls.
fn fs_after(calls: &[Call], profile: Profile) -> SimFs {
    let fs = SimFs::new(profile);
    for call in calls {
        try_call(&fs, call);
    }
    fs
}

fn is_sync(call: &Call) -> bool {
    matches!(call, Call::Sync(_) | Call::SyncDir(_))
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 150,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn an_image_stays_possible_until_a_sync(
        before in prop::collection::vec(any_call(), 0..12),
        after in prop::collection::vec(any_call(), 1..5),
    ) {
        for profile in POWER_CUTS {
            let fs = fs_after(&before, profile);
            let mut earlier = BTreeMap::new();
            // The first round makes no call. It only lists the initial images.
            let calls = after.iter().filter(|call| !is_sync(call)).map(Some);
            for call in [None].into_iter().chain(calls) {
                if let Some(call) = call {
                    try_call(&fs, call);
                }
                let disk = fs.disk();
                let images = disk.images(ImageSampling::default());
                if !images.is_exhaustive() {
                    break;
                }
                let all: BTreeMap<u128, ImageNo> =
                    images.distinct().map(|image| (image.digest, image.no)).collect();
                for (digest, no) in &earlier {
                    prop_assert!(all.contains_key(digest), "{} lost image {:?}", profile, no);
                }
                prop_assert!(all.contains_key(&only_digest(&disk, Profile::Kill)), "{}", profile);
                prop_assert!(all.contains_key(&only_digest(&disk, Profile::Drop)), "{}", profile);
                earlier = all;
            }
        }
    }

    #[test]
    fn equal_digests_mean_equal_contents(
        calls in prop::collection::vec(any_call(), 1..14),
    ) {
        for profile in POWER_CUTS {
            let fs = fs_after(&calls, profile);
            let mut images = fs.disk().images(ImageSampling { exhaustive_max: 300, ..ImageSampling::default() });
            let mut contents_by_digest = BTreeMap::new();
            let mut digests_by_content = BTreeMap::new();
            let mut choice = Choice::default();
            for no in 0..images.len().min(300) {
                images.choose(ImageNo(no), &mut choice);
                let digest = images.digest(&choice);
                let content = contents(&SimFs::on(images.build(&choice)), Path::new(ROOT));
                let known = contents_by_digest.entry(digest).or_insert_with(|| content.clone());
                prop_assert_eq!(known, &content);
                prop_assert_eq!(*digests_by_content.entry(content).or_insert(digest), digest);
            }
        }
    }

    #[test]
    fn samples_are_possible_images_and_one_seed_gives_the_same_samples(
        calls in prop::collection::vec(any_call(), 1..10),
        seed in any::<u64>(),
    ) {
        for profile in POWER_CUTS {
            let fs = fs_after(&calls, profile);
            let disk = fs.disk();
            if !disk.images(ImageSampling::default()).is_exhaustive() {
                continue;
            }
            let all = digests(&disk, ImageSampling::default());
            let sampling = untorn_samples(Seed(seed));
            let samples = digests(&disk, sampling);
            prop_assert!(samples.is_subset(&all), "{}", profile);
            prop_assert!(samples.contains(&only_digest(&disk, Profile::Kill)), "{}", profile);
            prop_assert!(samples.contains(&only_digest(&disk, Profile::Drop)), "{}", profile);
            let torn = ImageSampling { torn: Torn::Bytes, ..sampling };
            let once: Vec<u128> = disk.images(torn).distinct().map(|image| image.digest).collect();
            let twice: Vec<u128> = disk.images(torn).distinct().map(|image| image.digest).collect();
            prop_assert_eq!(once, twice, "the same seed gave different samples");
        }
    }

    #[test]
    fn an_image_has_no_pending_changes(calls in prop::collection::vec(any_call(), 1..14)) {
        for profile in POWER_CUTS {
            let fs = fs_after(&calls, profile);
            let sampling = ImageSampling { exhaustive_max: 40, ..ImageSampling::default() };
            for image in fs.disk().images(sampling).distinct().take(40) {
                // With nothing pending, a second power cut can only leave the same image.
                let images = digests(&image.disk, ImageSampling::default());
                prop_assert_eq!(images, BTreeSet::from([image.digest]));
            }
        }
    }
}

/// If all writes survive, a later write to an earlier page must not make the file shorter.
#[test]
fn a_file_that_only_grew_has_its_largest_surviving_size() {
    for profile in POWER_CUTS {
        let fs = SimFs::new(profile);
        let file = create(&fs, "/a");
        file.write_at(6496, &[b'B'; 3000]).expect("written");
        file.write_at(0, &[b'C'; 1500]).expect("written");
        let samples = digests(&fs.disk(), untorn_samples(ANY_SEED));
        for extreme in [Profile::Kill, Profile::Drop] {
            assert!(samples.contains(&only_digest(&fs.disk(), extreme)), "{profile}, {extreme}");
        }
        assert!(samples.is_subset(&digests(&fs.disk(), ImageSampling::default())), "{profile}");
    }
}

/// Under ext4 and XFS, a directory sync makes the truncations and allocations of all files durable,
/// but not their pages. These sizes must stay durable when the disk switches to another profile.
#[test]
fn a_journalled_size_stays_durable_under_another_profile() {
    let grown: fn(&dyn VfsFile) = |file| file.allocate(9000).expect("allocated");
    let cut: fn(&dyn VfsFile) = |file| {
        file.write_at(4000, &[b'B'; 9000]).expect("written");
        file.set_size(5000).expect("cut");
    };
    let cut_twice: fn(&dyn VfsFile) = |file| {
        file.write_at(0, &[b'B'; 9000]).expect("written");
        file.set_size(100).expect("cut");
        file.write_at(200, &[b'C'; 5000]).expect("written");
        file.set_size(4500).expect("cut");
    };
    for profile in [Profile::Ext4Ordered, Profile::Xfs] {
        for (change, size) in [(grown, 9000), (cut, 5000), (cut_twice, 4500)] {
            let (fs, file) = fs_with_one_page(profile);
            change(&*file);
            fs.sync_dir(Path::new(ROOT)).expect("the journal is synced");
            file.write_at(300, &[b'D'; 4000]).expect("written");
            let disk = fs.disk();
            let all = digests(&disk, ImageSampling::default());
            let samples = digests(&disk, untorn_samples(ANY_SEED));
            assert!(samples.is_subset(&all), "{profile}");
            for extreme in [Profile::Kill, Profile::Drop] {
                let only = only_digest(&disk, extreme);
                assert!(all.contains(&only), "{profile}, {extreme}, {size}");
                assert!(samples.contains(&only), "{profile}, {extreme}, {size}");
            }
            let strict = describe_images(&disk.clone().with_profile(Profile::StrictPosix));
            let size_of = |image: &String| -> u64 {
                let (_, runs) = image.split_once('=').expect("a file");
                runs.split(',').map(|run| run[1..].parse::<u64>().expect("a length")).sum()
            };
            assert!(strict.iter().all(|image| size_of(image) >= size), "{profile}: {strict:?}");
        }
    }
}

#[test]
fn many_pending_changes_are_sampled_and_each_is_tried_alone() {
    let (fs, file) = fs_with_one_page(Profile::StrictPosix);
    for page in 0..14 {
        file.write_at(page * 4096, &[b'B'; 4096]).expect("written");
    }
    let disk = fs.disk();
    let sampling = ImageSampling { torn: Torn::No, ..ImageSampling::default() };
    let images = disk.images(sampling);
    assert!(!images.is_exhaustive());
    assert_eq!(images.len(), 512);
    let seen: BTreeSet<String> =
        images.distinct().map(|image| describe_disk(&image.disk)).collect();
    assert!(seen.len() > 200, "{}", seen.len());
    assert!(seen.contains("a=A4096"), "nothing kept");
    assert!(seen.contains("a=B57344"), "all kept");
    assert!(seen.contains("a=B4096"), "the first write alone");
    assert!(seen.contains("a=A4096,.49152,B4096"), "the last write alone");
    assert!(seen.contains("a=B4096,.4096,B49152"), "all but the second");
    assert!(seen.contains("a=B53248"), "all but the last");
    let other = digests(&disk, ImageSampling { seed: Seed(1), ..sampling });
    assert_ne!(digests(&disk, sampling), other, "another seed, other samples");
}

#[test]
fn torn_pages_mix_two_versions_by_sector_or_byte() {
    for torn in [Torn::No, Torn::Sectors, Torn::Bytes] {
        let (fs, file) = fs_with_one_page(Profile::StrictPosix);
        file.write_at(0, &[b'B'; 4096]).expect("written");
        let mut shortest_run = 4096;
        let sampling = ImageSampling { torn, exhaustive_max: 0, ..ImageSampling::default() };
        for image in fs.disk().images(sampling).distinct() {
            let fs = SimFs::on(image.disk);
            let mut bytes = [0; 4096];
            let file = fs.open(Path::new("/a"), OpenMode::Read).expect("there");
            assert_eq!(file.read_at(0, &mut bytes).expect("read"), 4096);
            assert!(bytes.iter().all(|byte| matches!(byte, b'A' | b'B')));
            let runs = bytes.chunk_by(|a, b| a == b).map(<[u8]>::len);
            shortest_run = runs.fold(shortest_run, usize::min);
        }
        match torn {
            Torn::No => assert_eq!(shortest_run, 4096),
            Torn::Sectors => assert_eq!(shortest_run, 512),
            Torn::Bytes => assert!(shortest_run < 512),
        }
    }
}

#[test]
fn torn_images_are_sampled_after_the_listed_images() {
    let (fs, file) = fs_with_one_page(Profile::StrictPosix);
    file.write_at(0, &[b'B'; 4096]).expect("written");
    let all = |sampling| fs.disk().images(sampling).distinct().map(|image| image.digest);
    let whole: Vec<u128> = all(ImageSampling::default()).collect();
    // Eight images with torn pages are tried after all others. Some of them may be the same.
    let images = fs.disk().images(ImageSampling { torn_more: 8, ..ImageSampling::default() });
    assert!(images.is_exhaustive());
    let with_torn: Vec<u128> = images.distinct().map(|image| image.digest).collect();
    assert!(with_torn.len() > whole.len() + 4, "{} and {}", whole.len(), with_torn.len());
    assert!(with_torn.starts_with(&whole), "the listed images were renumbered");
    let never = ImageSampling { torn: Torn::No, torn_more: 8, ..ImageSampling::default() };
    assert_eq!(all(never).collect::<Vec<_>>(), whole);
    // Nothing is pending that could be torn.
    file.sync().expect("synced");
    assert_eq!(
        fs.disk().images(ImageSampling { torn_more: 8, ..ImageSampling::default() }).len(),
        1
    );
}

/// Settings that always sample images instead of listing them, and never tear a page.
fn untorn_samples(seed: Seed) -> ImageSampling {
    ImageSampling {
        torn: Torn::No,
        seed,
        exhaustive_max: 0,
        samples: 64,
        ..ImageSampling::default()
    }
}

#[test]
fn without_powersafe_overwrite_a_torn_sector_may_hold_anything() {
    for psow in [true, false] {
        let (fs, file) = fs_with_one_page(Profile::StrictPosix);
        // Changes a few bytes of the third sector.
        file.write_at(1030, b"BBB").expect("written");
        let sampling = ImageSampling { exhaustive_max: 0, psow, ..ImageSampling::default() };
        let mut images_with_other_bytes = 0;
        for image in fs.disk().images(sampling).distinct() {
            let fs = SimFs::on(image.disk);
            let mut bytes = [0; 4096];
            let file = fs.open(Path::new("/a"), OpenMode::Read).expect("there");
            file.read_at(0, &mut bytes).expect("read");
            let was_never_written = |byte: &u8| !matches!(byte, b'A' | b'B');
            images_with_other_bytes += usize::from(bytes.iter().any(was_never_written));
            let mut other_sectors = bytes[..1024].iter().chain(&bytes[1536..]);
            assert!(!other_sectors.any(was_never_written), "another sector changed");
        }
        assert_eq!(images_with_other_bytes > 0, !psow, "{images_with_other_bytes} images");
    }
}

#[test]
fn a_failed_sync_loses_its_pages_although_the_next_one_succeeds() {
    for read_old in [false, true] {
        let (fs, file) = fs_with_one_page(Profile::StrictPosix);
        file.write_at(0, b"new").expect("written");
        let fault = Fault::SyncFails { read_old };
        fs.set_faults(FaultPlan::new().at(fs.calls(), fault));
        let error = file.sync_data().expect_err("planned");
        assert_eq!(error.raw_os_error(), Some(EIO));
        assert_eq!(fs.faults_hit(), 1);
        file.sync_data().expect("the pages are clean");
        let mut bytes = [0; 3];
        assert_eq!(file.read_at(0, &mut bytes).expect("read"), 3);
        assert_eq!(&bytes, if read_old { b"AAA" } else { b"new" });
        assert_eq!(describe_images(&fs.disk()), BTreeSet::from(["a=A4096".to_owned()]));
        // Writing to the page makes all of it dirty again, with the content that the process can
        // read.
        file.write_at(4, b"more").expect("written");
        file.sync_data().expect("synced");
        let front = if read_old { "a=A4," } else { "a=n1,e1,w1,A1," };
        let durable = describe_images(&fs.disk());
        assert!(durable.iter().all(|image| image.starts_with(front)), "{durable:?}");
    }
}

#[test]
fn the_size_can_become_durable_without_the_pages_that_a_failed_sync_lost() {
    let (fs, file) = fs_with_one_page(Profile::StrictPosix);
    file.write_at(4096, &[b'B'; 100]).expect("written");
    fs.set_faults(FaultPlan::new().at(fs.calls(), Fault::Fails(Refusal::Eio)));
    file.sync().expect_err("planned");
    file.sync().expect("the pages are clean");
    assert_eq!(describe_images(&fs.disk()), BTreeSet::from(["a=A4096,.100".to_owned()]));
}

#[test]
fn a_failed_write_writes_only_the_planned_prefix() {
    let (fs, file) = fs_with_one_page(Profile::NoReorder);
    let fault = Fault::WriteFails { refusal: Refusal::Enospc, written_bytes: 5000 };
    fs.set_faults(FaultPlan::new().at(fs.calls(), fault));
    let error = file.write_at(0, &[b'B'; 9000]).expect_err("planned");
    assert_eq!(error.kind(), ErrorKind::StorageFull);
    assert_eq!(describe_disk(&fs.disk()), "a=B5000");
    file.write_at(5000, b"C").expect("only that call fails");
    let possible = ["a=A4096", "a=B4096", "a=B5000", "a=B5000,C1"].map(str::to_owned);
    assert_eq!(describe_images(&fs.disk()), BTreeSet::from(possible));
}

#[test]
fn all_calls_except_file_syncs_can_fail_without_effect() {
    type PlannedCall = fn(&SimFs, &dyn VfsFile) -> std::io::Result<()>;
    let calls: [(&str, PlannedCall); 9] = [
        ("create", |fs, _| fs.open(Path::new("/b"), OpenMode::CreateNew).map(drop)),
        ("create_dir", |fs, _| fs.create_dir(Path::new("/d"))),
        ("rename", |fs, _| fs.rename(Path::new("/a"), Path::new("/b"))),
        ("remove", |fs, _| fs.remove(Path::new("/a"))),
        ("remove_dir", |fs, _| fs.remove_dir(Path::new("/e"))),
        ("sync_dir", |fs, _| fs.sync_dir(Path::new(ROOT))),
        ("set_size", |_, file| file.set_size(1)),
        ("allocate", |_, file| file.allocate(9000)),
        ("write_at", |_, file| file.write_at(0, b"x")),
    ];
    for (name, call) in calls {
        let (fs, file) = fs_with_one_page(Profile::StrictPosix);
        fs.create_dir(Path::new("/e")).expect("created");
        fs.sync_dir(Path::new(ROOT)).expect("synced");
        create(&fs, "/pending");
        let before = describe_images(&fs.disk());
        fs.set_faults(FaultPlan::new().at(fs.calls(), Fault::Fails(Refusal::Enospc)));
        let error = call(&fs, &*file).expect_err(name);
        assert_eq!(error.kind(), ErrorKind::StorageFull, "{name}");
        assert_eq!(describe_images(&fs.disk()), before, "{name}");
        call(&fs, &*file).expect(name);
        assert_ne!(describe_images(&fs.disk()), before, "{name} works the second time");
    }
}

#[test]
fn only_the_planned_read_fails() {
    let (fs, file) = fs_with_one_page(Profile::Kill);
    fs.set_faults(FaultPlan::new().at_read(ReadNo(1)));
    let mut bytes = [0; 10];
    file.read_at(0, &mut bytes).expect("read 0");
    assert_eq!(file.read_at(0, &mut bytes).expect_err("read 1").raw_os_error(), Some(EIO));
    file.read_at(0, &mut bytes).expect("read 2");
    assert_eq!(fs.faults_hit(), 1);
}

#[test]
fn damage_changes_only_the_named_part_of_a_file() {
    let (fs, file) = fs_with_one_page(Profile::StrictPosix);
    file.write_at(4096, &[b'B'; 4000]).expect("written");
    file.sync().expect("synced");
    let foreign = Damage::ForeignPage { page: 0, bytes: vec![b'Z'; 10] };
    let cases = [
        (Damage::FlippedBit { offset_bytes: 1, bit: 1 }, "a=A1,C1,A4094,B4000"),
        // After the end of the file.
        (Damage::FlippedBit { offset_bytes: 8096, bit: 1 }, "a=A4096,B4000"),
        (Damage::ZeroedSector { sector: 1 }, "a=A512,.512,A3072,B4000"),
        (Damage::ZeroedPage { page: 1 }, "a=A4096,.4000"),
        (foreign, "a=Z10,.4086,B4000"),
        (Damage::Shortened { size_bytes: 4100 }, "a=A4096,B4"),
        (Damage::Shortened { size_bytes: 9000 }, "a=A4096,B4000"),
        (Damage::Missing, ""),
    ];
    for (damage, expected) in cases {
        let damaged = fs.disk().damaged(Path::new("/a"), &damage).expect("there");
        assert_eq!(describe_disk(&damaged), expected, "{damage:?}");
        assert_eq!(describe_images(&damaged), BTreeSet::from([expected.to_owned()]), "{damage:?}");
    }
    assert!(fs.disk().damaged(Path::new("/b"), &Damage::Missing).is_err());
}

#[test]
fn a_watcher_sees_each_mutating_call_before_it_happens() {
    let fs = SimFs::new(Profile::StrictPosix);
    // For each call: its number, whether it is a sync, and how many images are possible before it.
    let seen = Arc::new(Mutex::new(Vec::new()));
    let seen_by_watcher = Arc::clone(&seen);
    fs.watch(move |moment| {
        let images = moment.disk.images(ImageSampling::default()).distinct().count();
        let call = (moment.call, moment.operation.is_sync(), images);
        seen_by_watcher.lock().expect("not poisoned").push(call);
    });
    fs.start_trace();
    let file = create(&fs, "/a");
    file.write_synced_at(0, b"x").expect("written");
    let mut byte = [0];
    file.read_at(0, &mut byte).expect("read");
    fs.sync_dir(Path::new(ROOT)).expect("synced");
    fs.unwatch();
    fs.remove(Path::new("/a")).expect("removed");
    assert_eq!(
        *seen.lock().expect("not poisoned"),
        [(CallNo(0), false, 1), (CallNo(1), false, 2), (CallNo(2), true, 4), (CallNo(3), true, 2)]
    );
    let trace = fs.take_trace();
    let calls: Vec<(Option<u64>, &Operation)> =
        trace.iter().map(|traced| (traced.call.map(|call| call.0), &traced.operation)).collect();
    assert_eq!(
        calls,
        [
            (Some(0), &Operation::Open(OpenMode::CreateNew)),
            (Some(1), &Operation::Write { offset_bytes: 0, len_bytes: 1 }),
            (Some(2), &Operation::SyncData),
            (None, &Operation::Read { offset_bytes: 0, len_bytes: 1 }),
            (Some(3), &Operation::SyncDir),
            (Some(4), &Operation::Remove),
        ]
    );
    assert!(trace.iter().all(|traced| traced.outcome == Ok(())));
    assert_eq!(&*trace[0].path, Path::new("/a"));
}

#[test]
fn a_copy_of_a_disk_is_unaffected_by_later_changes() {
    let (fs, file) = fs_with_one_page(Profile::StrictPosix);
    let copy = fs.disk();
    file.write_at(0, &[b'B'; 9000]).expect("written");
    fs.remove(Path::new("/a")).expect("removed");
    assert_eq!(describe_disk(&copy), "a=A4096");
    assert_eq!(describe_images(&copy).len(), 1);
}

#[test]
fn every_change_with_several_possible_outcomes_is_a_decision() {
    let (fs, file) = fs_with_one_page(Profile::StrictPosix);
    create(&fs, "/b");
    file.write_at(0, &[b'B'; 4097]).expect("written");
    let mut images = fs.disk().images(ImageSampling::default());
    let mut choice = Choice::default();
    let mut seen = BTreeSet::new();
    for no in 0..images.len() {
        images.choose(ImageNo(no), &mut choice);
        for decision in images.decisions(&choice) {
            seen.insert(format!("{decision:?}"));
        }
    }
    // The last call is the write, and the call before it created `/b`.
    let create_call = fs.calls().0 - 2;
    for kept in [false, true] {
        let name = Decision::Name { call: CallNo(create_call), kept };
        assert!(seen.contains(&format!("{name:?}")), "{seen:?}");
    }
    for size_bytes in [4096, 4097] {
        let size = Decision::Size { path: Arc::from(Path::new("/a")), size_bytes };
        assert!(seen.contains(&format!("{size:?}")), "{seen:?}");
    }
    assert!(seen.iter().any(|decision| decision.contains("page: 1, version: 1, versions: 2")));
}
