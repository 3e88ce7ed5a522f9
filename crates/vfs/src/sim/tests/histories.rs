//! Each test runs a short history of calls, and lists every image (the disk state after a power
//! cut) that is then possible under each file system profile.

use std::path::Path;

use super::*;
use crate::{FileKind, Fs, OpenMode, Vfs, VfsFile};

/// Describes the whole tree in one line: `d/` is a directory, and `a=A100,.20` is a file `a` that
/// holds 100 `A`s followed by 20 zero bytes.
pub(super) fn describe(fs: &dyn Fs, root: &Path) -> String {
    let mut words = Vec::new();
    for (path, metadata) in fs.walk(root, 1000).expect("walked") {
        let name = path.strip_prefix(root).expect("below").display().to_string();
        if metadata.kind == FileKind::Dir {
            words.push(format!("{name}/"));
            continue;
        }
        let file = fs.open(&path, OpenMode::Read).expect("opened");
        let mut bytes = vec![0; usize::try_from(metadata.size_bytes).expect("small")];
        assert_eq!(file.read_at(0, &mut bytes).expect("read"), bytes.len());
        let runs: Vec<String> = bytes
            .chunk_by(|a, b| a == b)
            .map(|run| match run[0] {
                0 => format!(".{}", run.len()),
                letter => format!("{}{}", char::from(letter), run.len()),
            })
            .collect();
        words.push(format!("{name}={}", runs.join(",")));
    }
    words.join(" ")
}

/// Every image of `disk` as [`describe`] shows it, sorted.
fn describe_images(disk: &Disk) -> Vec<String> {
    let images = disk.images(ImageSampling::default());
    assert!(images.is_exhaustive());
    let mut shown: Vec<String> =
        images.distinct().map(|image| describe(&SimFs::on(image.disk), Path::new("/"))).collect();
    shown.sort();
    let len = shown.len();
    shown.dedup();
    assert_eq!(shown.len(), len, "`distinct` must not return the same image twice");
    shown
}

/// Shorthand for the file system calls in a history. Each method panics on failure.
struct Calls<'a>(&'a SimFs);

impl Calls<'_> {
    fn file(&self, name: &str) -> Box<dyn VfsFile> {
        self.0.open(Path::new(name), OpenMode::ReadWrite).expect("opened")
    }

    fn create(&self, name: &str) {
        self.0.open(Path::new(name), OpenMode::CreateNew).expect("created");
    }

    fn create_dir(&self, name: &str) {
        self.0.create_dir(Path::new(name)).expect("created");
    }

    fn write(&self, name: &str, offset: u64, letter: char, len: usize) {
        let bytes = vec![u8::try_from(letter).expect("ASCII"); len];
        self.file(name).write_at(offset, &bytes).expect("written");
    }

    fn set_size(&self, name: &str, size: u64) {
        self.file(name).set_size(size).expect("set");
    }

    fn allocate(&self, name: &str, size: u64) {
        self.file(name).allocate(size).expect("allocated");
    }

    fn sync_data(&self, name: &str) {
        self.file(name).sync_data().expect("synced");
    }

    fn sync(&self, name: &str) {
        self.file(name).sync().expect("synced");
    }

    fn sync_dir(&self, name: &str) {
        self.0.sync_dir(Path::new(name)).expect("synced");
    }

    fn rename(&self, from: &str, to: &str) {
        self.0.rename(Path::new(from), Path::new(to)).expect("renamed");
    }

    fn remove(&self, name: &str) {
        self.0.remove(Path::new(name)).expect("removed");
    }

    /// Creates a durable file that holds `len` copies of `letter`.
    fn create_durable(&self, name: &str, letter: char, len: usize) {
        self.create(name);
        if len > 0 {
            self.write(name, 0, letter, len);
        }
        self.sync(name);
        self.sync_dir("/");
    }
}

/// Runs `prepare` and then `history` under each profile, and compares all images with the expected
/// ones in `lists`.
fn check_images(prepare: fn(&Calls), history: fn(&Calls), lists: &[(&[Profile], &[&str])]) {
    for profile in Profile::ALL {
        let fs = SimFs::new(profile);
        prepare(&Calls(&fs));
        history(&Calls(&fs));
        let list = lists.iter().find(|(profiles, _)| profiles.contains(&profile));
        let mut expected = list.unwrap_or_else(|| panic!("no list for {profile}")).1.to_vec();
        expected.sort_unstable();
        assert_eq!(describe_images(&fs.disk()), expected, "{profile}");
    }
}

const STRICT: &[Profile] = &[Profile::StrictPosix];
const EXT4: &[Profile] = &[Profile::Ext4Ordered];
const XFS: &[Profile] = &[Profile::Xfs];
const IN_ORDER: &[Profile] = &[Profile::NoReorder];
const KILL: &[Profile] = &[Profile::Kill];
const DROP: &[Profile] = &[Profile::Drop];

fn start_empty(_: &Calls) {}

#[test]
fn a_new_file_and_its_first_bytes() {
    let history = |fs: &Calls| {
        fs.create("a");
        fs.write("a", 0, 'A', 5000);
    };
    check_images(
        start_empty,
        history,
        &[
            (STRICT, &["", "a=", "a=.5000", "a=A4096,.904", "a=.4096,A904", "a=A5000"]),
            (EXT4, &["", "a=", "a=A4096", "a=A5000"]),
            (
                XFS,
                &[
                    "",
                    "a=",
                    "a=.4096",
                    "a=A4096",
                    "a=.5000",
                    "a=A4096,.904",
                    "a=.4096,A904",
                    "a=A5000",
                ],
            ),
            (IN_ORDER, &["", "a=", "a=A4096", "a=A5000"]),
            (KILL, &["a=A5000"]),
            (DROP, &[""]),
        ],
    );
}

#[test]
fn the_name_of_a_synced_file_may_be_lost() {
    let history = |fs: &Calls| {
        fs.create("a");
        fs.write("a", 0, 'A', 100);
        fs.sync_data("a");
    };
    let other_profiles = [Profile::Ext4Ordered, Profile::Xfs, Profile::NoReorder, Profile::Kill];
    check_images(
        start_empty,
        history,
        &[(STRICT, &["", "a=A100"]), (&other_profiles, &["a=A100"]), (DROP, &[""])],
    );
}

#[test]
fn the_content_of_a_file_with_a_synced_name_may_be_lost() {
    let history = |fs: &Calls| {
        fs.create("a");
        fs.write("a", 0, 'A', 100);
        fs.sync_dir("/");
    };
    check_images(
        start_empty,
        history,
        &[
            (STRICT, &["a=", "a=.100", "a=A100"]),
            (EXT4, &["a=", "a=A100"]),
            (XFS, &["a=", "a=.100", "a=A100"]),
            (&[Profile::NoReorder, Profile::Kill], &["a=A100"]),
            (DROP, &["a="]),
        ],
    );
}

#[test]
fn replacing_a_file_with_a_synced_one() {
    let prepare = |fs: &Calls| fs.create_durable("a", 'A', 100);
    let history = |fs: &Calls| {
        fs.create("b");
        fs.write("b", 0, 'B', 100);
        fs.sync("b");
        fs.rename("b", "a");
    };
    let other_profiles = [Profile::Ext4Ordered, Profile::Xfs, Profile::NoReorder];
    check_images(
        prepare,
        history,
        &[
            (STRICT, &["a=A100", "a=A100 b=B100", "a=B100"]),
            (&other_profiles, &["a=A100 b=B100", "a=B100"]),
            (KILL, &["a=B100"]),
            (DROP, &["a=A100"]),
        ],
    );
}

#[test]
fn replacing_a_file_with_an_unsynced_one() {
    let prepare = |fs: &Calls| fs.create_durable("a", 'A', 100);
    let history = |fs: &Calls| {
        fs.create("b");
        fs.write("b", 0, 'B', 100);
        fs.rename("b", "a");
    };
    let images =
        ["a=A100", "a=A100 b=", "a=A100 b=.100", "a=A100 b=B100", "a=", "a=.100", "a=B100"];
    check_images(
        prepare,
        history,
        &[
            (&[Profile::StrictPosix, Profile::Xfs], &images),
            (EXT4, &["a=A100", "a=A100 b=", "a=A100 b=B100", "a=", "a=B100"]),
            (IN_ORDER, &["a=A100", "a=A100 b=", "a=A100 b=B100", "a=B100"]),
            (KILL, &["a=B100"]),
            (DROP, &["a=A100"]),
        ],
    );
}

#[test]
fn a_name_is_removed_and_created_again() {
    let prepare = |fs: &Calls| fs.create_durable("a", 'A', 100);
    let history = |fs: &Calls| {
        fs.remove("a");
        fs.create("a");
        fs.write("a", 0, 'B', 10);
    };
    check_images(
        prepare,
        history,
        &[
            (&[Profile::StrictPosix, Profile::Xfs], &["a=A100", "", "a=", "a=.10", "a=B10"]),
            (&[Profile::Ext4Ordered, Profile::NoReorder], &["a=A100", "", "a=", "a=B10"]),
            (KILL, &["a=B10"]),
            (DROP, &["a=A100"]),
        ],
    );
}

#[test]
fn overwriting_pages() {
    let prepare = |fs: &Calls| fs.create_durable("a", 'A', 8192);
    let history = |fs: &Calls| {
        fs.write("a", 0, 'B', 8192);
        fs.write("a", 4096, 'C', 4096);
    };
    let images =
        ["a=A8192", "a=A4096,B4096", "a=A4096,C4096", "a=B4096,A4096", "a=B8192", "a=B4096,C4096"];
    check_images(
        prepare,
        history,
        &[
            (&[Profile::StrictPosix, Profile::Ext4Ordered, Profile::Xfs], &images),
            (IN_ORDER, &["a=A8192", "a=B4096,A4096", "a=B8192", "a=B4096,C4096"]),
            (KILL, &["a=B4096,C4096"]),
            (DROP, &["a=A8192"]),
        ],
    );
}

#[test]
fn growing_within_the_last_page() {
    let prepare = |fs: &Calls| fs.create_durable("a", 'A', 100);
    let history = |fs: &Calls| {
        fs.write("a", 100, 'B', 50);
        fs.write("a", 150, 'C', 10);
    };
    check_images(
        prepare,
        history,
        &[
            (
                &[Profile::StrictPosix, Profile::Ext4Ordered, Profile::Xfs],
                &[
                    "a=A100",
                    "a=A100,.50",
                    "a=A100,B50",
                    "a=A100,.60",
                    "a=A100,B50,.10",
                    "a=A100,B50,C10",
                ],
            ),
            (IN_ORDER, &["a=A100", "a=A100,B50", "a=A100,B50,C10"]),
            (KILL, &["a=A100,B50,C10"]),
            (DROP, &["a=A100"]),
        ],
    );
}

#[test]
fn truncating_a_tail_and_writing_a_new_one() {
    let prepare = |fs: &Calls| fs.create_durable("a", 'A', 8192);
    let history = |fs: &Calls| {
        fs.set_size("a", 100);
        fs.write("a", 50, 'B', 100);
    };
    // The write covers offsets 50 to 150. If the truncation to 100 bytes is lost, only the part of
    // the write below offset 100 can survive, and the old `A`s follow it.
    let images = ["a=A8192", "a=A50,B50,A8092", "a=A100", "a=A50,B50", "a=A100,.50", "a=A50,B100"];
    check_images(
        prepare,
        history,
        &[
            (&[Profile::StrictPosix, Profile::Ext4Ordered, Profile::Xfs], &images),
            (IN_ORDER, &["a=A8192", "a=A100", "a=A50,B100"]),
            (KILL, &["a=A50,B100"]),
            (DROP, &["a=A8192"]),
        ],
    );
}

#[test]
fn truncating_to_zero_and_growing_again() {
    let prepare = |fs: &Calls| fs.create_durable("a", 'A', 4096);
    let history = |fs: &Calls| {
        fs.set_size("a", 0);
        fs.set_size("a", 4096);
        fs.write("a", 0, 'B', 10);
    };
    let images = ["a=A4096", "a=", "a=.4096", "a=B10,.4086"];
    check_images(
        prepare,
        history,
        &[
            (&[Profile::StrictPosix, Profile::Ext4Ordered, Profile::Xfs], &images),
            (IN_ORDER, &images),
            (KILL, &["a=B10,.4086"]),
            (DROP, &["a=A4096"]),
        ],
    );
}

#[test]
fn writing_into_allocated_space() {
    let prepare = |fs: &Calls| fs.create_durable("a", 'A', 0);
    let history = |fs: &Calls| {
        fs.allocate("a", 8192);
        fs.write("a", 0, 'B', 4096);
    };
    let images = ["a=", "a=.8192", "a=B4096,.4096"];
    let power_cuts = [Profile::StrictPosix, Profile::Ext4Ordered, Profile::Xfs, Profile::NoReorder];
    check_images(
        prepare,
        history,
        &[(&power_cuts, &images), (KILL, &["a=B4096,.4096"]), (DROP, &["a="])],
    );
}

/// Under ext4 and XFS, `sync_data` commits the journal if the file size changed. The journal
/// contains the names of all files.
#[test]
fn sync_data_makes_other_names_durable_only_if_the_size_changed() {
    let prepare = |fs: &Calls| fs.create_durable("a", 'A', 100);
    let history = |fs: &Calls| {
        fs.create("b");
        fs.write("a", 0, 'B', 100);
        fs.sync_data("a");
    };
    let reordering = [Profile::StrictPosix, Profile::Ext4Ordered, Profile::Xfs];
    check_images(
        prepare,
        history,
        &[
            (&reordering, &["a=B100", "a=B100 b="]),
            (&[Profile::NoReorder, Profile::Kill], &["a=B100 b="]),
            (DROP, &["a=B100"]),
        ],
    );
    let history = |fs: &Calls| {
        fs.create("b");
        fs.write("a", 0, 'B', 101);
        fs.sync_data("a");
    };
    check_images(
        prepare,
        history,
        &[
            (STRICT, &["a=B101", "a=B101 b="]),
            (&[Profile::Ext4Ordered, Profile::Xfs, Profile::NoReorder], &["a=B101 b="]),
            (KILL, &["a=B101 b="]),
            (DROP, &["a=B101"]),
        ],
    );
}

#[test]
fn syncing_one_file_can_make_the_truncation_of_another_durable() {
    let prepare = |fs: &Calls| {
        fs.create_durable("a", 'A', 8192);
        fs.create_durable("b", 'B', 10);
    };
    let history = |fs: &Calls| {
        fs.write("a", 0, 'C', 10);
        fs.set_size("a", 4096);
        fs.sync("b");
    };
    let cut = ["a=A4096 b=B10", "a=C10,A4086 b=B10"];
    check_images(
        prepare,
        history,
        &[
            (STRICT, &["a=A8192 b=B10", "a=C10,A8182 b=B10", cut[0], cut[1]]),
            (&[Profile::Ext4Ordered, Profile::Xfs], &cut),
            (&[Profile::NoReorder, Profile::Kill], &["a=C10,A4086 b=B10"]),
            (DROP, &["a=A8192 b=B10"]),
        ],
    );
}

#[test]
fn a_directory_needs_a_durable_name_too() {
    let history = |fs: &Calls| {
        fs.create_dir("d");
        fs.create("d/x");
        fs.sync_dir("d");
    };
    let other_profiles = [Profile::Ext4Ordered, Profile::Xfs, Profile::NoReorder, Profile::Kill];
    check_images(
        start_empty,
        history,
        &[(STRICT, &["", "d/ d/x="]), (&other_profiles, &["d/ d/x="]), (DROP, &[""])],
    );

    let history = |fs: &Calls| {
        fs.create_dir("d");
        fs.create("d/x");
        fs.sync_dir("/");
    };
    check_images(
        start_empty,
        history,
        &[(STRICT, &["d/", "d/ d/x="]), (&other_profiles, &["d/ d/x="]), (DROP, &["d/"])],
    );
}

#[test]
fn one_file_is_created_and_another_is_removed() {
    let prepare = |fs: &Calls| fs.create_durable("old", 'O', 1);
    let history = |fs: &Calls| {
        fs.create("new");
        fs.remove("old");
    };
    check_images(
        prepare,
        history,
        &[
            (STRICT, &["old=O1", "new= old=O1", "", "new="]),
            (
                &[Profile::Ext4Ordered, Profile::Xfs, Profile::NoReorder],
                &["old=O1", "new= old=O1", "new="],
            ),
            (KILL, &["new="]),
            (DROP, &["old=O1"]),
        ],
    );
}

#[test]
fn a_write_past_the_end_leaves_zeros_before_it() {
    let prepare = |fs: &Calls| fs.create_durable("a", 'A', 0);
    let history = |fs: &Calls| fs.write("a", 4096, 'B', 10);
    check_images(
        prepare,
        history,
        &[
            (STRICT, &["a=", "a=.4106", "a=.4096,B10"]),
            (EXT4, &["a=", "a=.4096", "a=.4096,B10"]),
            (XFS, &["a=", "a=.4106", "a=.4096,B10"]),
            (IN_ORDER, &["a=", "a=.4096,B10"]),
            (KILL, &["a=.4096,B10"]),
            (DROP, &["a="]),
        ],
    );
}

#[test]
fn a_direct_write_is_durable_and_needs_whole_pages() {
    let prepare = |fs: &Calls| fs.create_durable("a", 'A', 5000);
    let history = |fs: &Calls| {
        let file = fs.file("a");
        file.write_past_cache(4090, &[b"BB", b"BBBB"]).expect("written");
        // The file ends in the middle of its second page, so that page is not whole. Each of these
        // writes touches that page. The write at 4999 would also extend the file.
        for offset in [4095, 4096, 4999] {
            let error = file.write_past_cache(offset, &[b"CC"]).expect_err("no whole page");
            assert_eq!(error.kind(), std::io::ErrorKind::Unsupported, "at {offset}");
        }
    };
    check_images(prepare, history, &[(&Profile::ALL, &["a=A4090,B6,A904"])]);
}

fn start_with_two_directories(calls: &Calls) {
    calls.create_dir("/d");
    calls.create_durable("/a", 'A', 1);
}

fn move_into_directory(calls: &Calls) {
    calls.0.move_to(Path::new("/a"), Path::new("/d/b")).expect("moved");
}

const MAY_KEEP_OR_LOSE: &[Profile] =
    &[Profile::StrictPosix, Profile::Ext4Ordered, Profile::Xfs, Profile::NoReorder];

#[test]
fn a_rename_between_directories_leaves_exactly_one_name() {
    let (before, after) = ("a=A1 d/", "d/ d/b=A1");
    let lists: &[(&[Profile], &[&str])] =
        &[(MAY_KEEP_OR_LOSE, &[before, after]), (KILL, &[after]), (DROP, &[before])];
    check_images(start_with_two_directories, move_into_directory, lists);
}

#[test]
fn a_rename_between_directories_needs_a_sync_of_both() {
    let (before, after) = ("a=A1 d/", "d/ d/b=A1");
    let lists: &[(&[Profile], &[&str])] =
        &[(STRICT, &[before, after]), (DROP, &[before]), (&Profile::ALL, &[after])];
    let syncs_source = |calls: &Calls| {
        move_into_directory(calls);
        calls.sync_dir("/");
    };
    check_images(start_with_two_directories, syncs_source, lists);
    let syncs_destination = |calls: &Calls| {
        move_into_directory(calls);
        calls.sync_dir("/d");
    };
    check_images(start_with_two_directories, syncs_destination, lists);
    let syncs_both = |calls: &Calls| {
        move_into_directory(calls);
        calls.sync_dir("/d");
        calls.sync_dir("/");
    };
    check_images(start_with_two_directories, syncs_both, &[(&Profile::ALL, &[after])]);
}

#[test]
fn an_unsynced_link_may_be_lost_while_the_first_name_is_removed() {
    let history = |calls: &Calls| {
        calls.0.link(Path::new("/a"), Path::new("/d/b")).expect("linked");
        assert!(calls.0.link(Path::new("/a"), Path::new("/d/b")).is_err(), "the name is taken");
        assert!(calls.0.link(Path::new("/d"), Path::new("/e")).is_err(), "this is a directory");
        calls.remove("/a");
    };
    let (before, both, after, neither) = ("a=A1 d/", "a=A1 d/ d/b=A1", "d/ d/b=A1", "d/");
    let lists: &[(&[Profile], &[&str])] = &[
        (STRICT, &[before, both, after, neither]),
        (MAY_KEEP_OR_LOSE, &[before, both, after]),
        (KILL, &[after]),
        (DROP, &[before]),
    ];
    check_images(start_with_two_directories, history, lists);
}

#[test]
fn an_exchange_between_directories_changes_both_names_or_neither() {
    let prepare = |calls: &Calls| {
        start_with_two_directories(calls);
        calls.create_dir("/d/b");
        calls.sync_dir("/d");
    };
    let history = |calls: &Calls| {
        let exchange = || calls.0.exchange_across(Path::new("/a"), Path::new("/d/b"));
        assert_eq!(exchange().map_err(|it| it.kind()), Err(std::io::ErrorKind::Unsupported));
        calls.0.set_exchange(true);
        exchange().expect("exchanged");
    };
    let (before, after) = ("a=A1 d/ d/b/", "a/ d/ d/b=A1");
    let lists: &[(&[Profile], &[&str])] =
        &[(MAY_KEEP_OR_LOSE, &[before, after]), (KILL, &[after]), (DROP, &[before])];
    check_images(prepare, history, lists);
}
