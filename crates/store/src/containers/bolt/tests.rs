//! Tests of writing, reading and checking BoltDB files. A file has buckets, which are trees of
//! pages. A branch refers to other pages, and a leaf holds key-value pairs.

use std::io;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::format::{BRANCH, BUCKET_FLAG, LEAF, Meta, PageHeader};
use super::*;
use crate::containers::btree::{CountingFile, Keys};
use raftlog_model::Finding;
use raftlog_vfs::os::OsFs;
use raftlog_vfs::{OpenMode, Vfs};

type Pairs = Vec<(Vec<u8>, Vec<u8>)>;

/// Writes a file with the given buckets, each a name and its key-value pairs.
fn write_file(path: &Path, page_bytes: u64, buckets: &[(&str, &Pairs)]) {
    let file = OsFs.open(path, OpenMode::CreateNew).expect("create");
    let mut writer = Writer::new(file, page_bytes);
    let mut values = Vec::new();
    for (name, pairs) in buckets {
        for (key, value) in pairs.iter() {
            let put = |out: &mut Vec<u8>| {
                out.extend_from_slice(value);
                Ok::<(), io::Error>(())
            };
            writer.put(key, put).expect("put");
        }
        values.push((name.as_bytes(), writer.end_bucket().expect("bucket")));
    }
    let size = writer.finish(values).expect("finish");
    assert_eq!(size, std::fs::metadata(path).expect("file").len());
}

fn open(path: &Path) -> (Pages, Metas) {
    let file = OsFs.open(path, OpenMode::Read).expect("open");
    let name: Arc<Path> = Arc::from(path);
    let size = file.size().expect("size");
    let metas = read_metas(file.as_ref(), &name, size).expect("metas");
    (Pages::new(file, name, size, &metas.used), metas)
}

/// All faults of a file.
fn faults(path: &Path) -> Vec<Finding> {
    let (pages, metas) = open(path);
    let found = survey(&pages, &metas.used, &mut |_, _| {}, &mut |_| ControlFlow::Continue(()))
        .expect("survey");
    let mut faults = metas.faults;
    faults.extend(found.expect("not cancelled").faults);
    faults
}

/// The pairs in each bucket of a file.
fn contents(path: &Path) -> Vec<(String, Pairs)> {
    let (pages, metas) = open(path);
    let (list, faults) = buckets(&pages, Root::Page(metas.used.root)).expect("buckets");
    assert!(faults.is_empty(), "{faults:?}");
    let name = |bucket: &Bucket| String::from_utf8(bucket.name.clone()).expect("UTF-8");
    list.iter().map(|bucket| (name(bucket), pairs(&pages, &bucket.root))).collect()
}

fn pairs(pages: &Pages, root: &Root) -> Pairs {
    let mut pairs = Pairs::new();
    let mut walk = Walk::new(pages, root.clone());
    while let Some(visit) = walk.step() {
        match visit.expect("readable") {
            Visit::Branch(branch) => assert!(branch.key_count() >= 2, "a branch with one child"),
            Visit::Leaf(leaf) => {
                for element in leaf.elements() {
                    let [key, value] = [&element.key, &element.value].map(|r| leaf.slice(r));
                    pairs.push((key.to_vec(), value.to_vec()));
                }
            }
            Visit::Damaged(damaged) => panic!("{damaged:?}"),
        }
    }
    pairs
}

/// Pairs with the keys 1, 2, 3 and so on. The value sizes cycle through `sizes`.
fn numbered(count: u64, sizes: &[usize]) -> Pairs {
    let value = |n: u64| {
        let size = sizes[n as usize % sizes.len()];
        (0..size).map(|at| (at as u64).wrapping_mul(n + 1) as u8).collect()
    };
    (0..count).map(|n| ((n + 1).to_be_bytes().to_vec(), value(n))).collect()
}

#[test]
fn a_log_is_found_after_thousands_of_other_buckets() {
    let dir = tempfile::tempdir().expect("directory");
    let (path, empty) = (dir.path().join("raft.db"), Pairs::new());
    let others: Vec<String> = (0..5_000).map(|number| format!("a{number:04}")).collect();
    let names = others.iter().map(String::as_str).chain(["conf", "logs"]);
    write_file(&path, 4096, &names.map(|name| (name, &empty)).collect::<Vec<_>>());
    let fs: Arc<dyn raftlog_vfs::Fs> = Arc::new(OsFs);
    let options = crate::api::OpenOptions::default();
    let opened = crate::OpenStore::open(
        &fs,
        &raftlog_vfs::os::OsClock,
        &path,
        &options,
        &mut crate::unwatched,
    );
    assert_eq!(opened.expect("a log").store.opening_findings(), []);
}

#[test]
fn written_pairs_are_read_back_at_every_page_size_and_depth() {
    let dir = tempfile::tempdir().expect("directory");
    // The number of pairs, and the sizes of their values.
    let cases: [(u64, &[usize]); 9] = [
        (0, &[0]),
        (1, &[0]),
        (1, &[5_000_000]),
        (5, &[100]),
        (40, &[0, 900, 70_000]),
        (3_000, &[65, 300]),
        (3_000, &[1_000]),
        (5_000, &[1]),
        (200, &[0, 0, 0, 30_000]),
    ];
    for page_bytes in [1024, 4096, 16_384, 65_536] {
        for (number, (count, sizes)) in cases.iter().enumerate() {
            let path = dir.path().join(format!("{page_bytes}.{number}"));
            let logs = numbered(*count, sizes);
            let conf = vec![(b"CurrentTerm".to_vec(), vec![0, 0, 0, 0, 0, 0, 0, 7])];
            write_file(&path, page_bytes, &[("conf", &conf), ("logs", &logs)]);
            assert_eq!(faults(&path), [], "page size {page_bytes}, {count} of {sizes:?}");
            let wanted = [("conf".to_owned(), conf), ("logs".to_owned(), logs)];
            assert!(contents(&path) == wanted, "page size {page_bytes}, {count} of {sizes:?}");
            assert_eq!(open(&path).0.page_bytes(), page_bytes);
        }
    }
}

#[test]
fn long_keys_and_many_buckets_make_branches_that_overflow() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("long");
    let long = |n: u32| {
        let mut key = format!("{n:04}").into_bytes();
        key.resize(20_000, b'k');
        key
    };
    let pairs: Pairs = (0..60).map(|n| (long(n), vec![1; 50])).collect();
    let names: Vec<String> = (0..400).map(|n| format!("bucket {n:03}")).collect();
    // Only the first three buckets have pairs.
    let none = Pairs::new();
    let pairs_of = |n: usize| if n < 3 { &pairs } else { &none };
    let buckets: Vec<(&str, &Pairs)> =
        names.iter().enumerate().map(|(n, name)| (name.as_str(), pairs_of(n))).collect();
    write_file(&path, 4096, &buckets);
    assert_eq!(faults(&path), []);
    let found = contents(&path);
    assert_eq!(found.len(), 400);
    assert!(found[2].1 == pairs && found[3].1.is_empty());
}

/// Both boltdb/bolt and bbolt are known to open a file with these bytes.
#[test]
fn a_written_file_has_the_bytes_that_both_libraries_accepted() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("example");
    let entry = data_encoding::HEXLOWER
        .decode(
            b"86aa417070656e6465644174af01000000000000000000000000ffffa444617461c0\
              aa457874656e73696f6e73c0a5496e64657801a45465726d01a45479706501",
        )
        .expect("hex");
    let logs = vec![(1u64.to_be_bytes().to_vec(), entry)];
    write_file(&path, 4096, &[("conf", &Pairs::new()), ("logs", &logs)]);
    let bytes = std::fs::read(&path).expect("file");
    // Pages 0 and 1 are the meta pages, page 2 is the root bucket with both buckets inline, and
    // page 3 is the freelist.
    let rows = [
        (0x0000, "00000000000000000400000000000000"),
        (0x0010, "edda0ced020000000010000000000000"),
        (0x0020, "02000000000000000000000000000000"),
        (0x0030, "03000000000000000400000000000000"),
        (0x0040, "0200000000000000ec1914e68d3f5041"),
        (0x1000, "01000000000000000400000000000000"),
        (0x1040, "01000000000000004ff8e106a994409e"),
        (0x2000, "02000000000000000200020000000000"),
        (0x2010, "01000000200000000400000020000000"),
        (0x2020, "01000000340000000400000079000000"),
        (0x2078, "00000000100000000800000041000000"),
        (0x2088, "000000000000000186aa417070656e64"),
        (0x3000, "03000000000000001000000000000000"),
    ];
    for (at, row) in rows {
        assert_eq!(data_encoding::HEXLOWER.encode(&bytes[at..at + 16]), row, "at {at:#x}");
    }
    assert_eq!(bytes.len(), 0x4000);
}

/// Writes a file with a three-level tree, calls `change` on the bytes starting at `page`, and
/// returns the file's faults.
fn faults_after_change(page: u64, change: impl FnOnce(&mut [u8])) -> Vec<Finding> {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("broken");
    let logs = numbered(3_000, &[40]);
    write_file(&path, 1024, &[("conf", &Pairs::new()), ("logs", &logs)]);
    let mut bytes = std::fs::read(&path).expect("file");
    change(&mut bytes[page as usize * 1024..]);
    std::fs::write(&path, &bytes).expect("file");
    faults(&path)
}

fn text_of(faults: &[Finding]) -> String {
    faults.iter().map(|fault| format!("{fault}\n")).collect()
}

#[test]
fn each_kind_of_damage_has_its_own_message() {
    // The changed field of a leaf, its offset, its new bytes, and a part of the message.
    let cases: [(&str, usize, &[u8], &str); 10] = [
        ("type", 8, &[1, 1], "its type is 0x101"),
        ("number", 0, &[9], "its number is 9"),
        ("count", 10, &[0xff, 0xff], "end of the element array"),
        ("overflow", 12, &[0xff; 4], "referenced page"),
        ("overlap", 12, &[1], "page 6 twice"),
        ("flags", 16, &[2], "flag of an element is 2"),
        ("distance", 20, &[0xff; 4], "end of an element"),
        ("key size", 24, &[0; 4], "size of a key is 0"),
        ("value size", 28, &[0xff; 4], "end of an element"),
        ("bucket", 16, &[1], "value of a non-inline bucket"),
    ];
    for (field, at, new, message) in cases {
        let change = |bytes: &mut [u8]| bytes[at..at + new.len()].copy_from_slice(new);
        let found = text_of(&faults_after_change(5, change));
        assert!(found.contains(message), "{field}: {found}");
    }
}

#[test]
fn pages_that_are_both_used_and_free_or_neither_are_reported() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("free");
    write_file(&path, 1024, &[("conf", &Pairs::new()), ("logs", &numbered(300, &[40]))]);
    let mut bytes = std::fs::read(&path).expect("file");
    // The last page is the freelist. Make it list page 4 twice.
    let last = bytes.len() - 1024;
    bytes[last + 10] = 2;
    bytes[last + 16] = 4;
    bytes[last + 24] = 4;
    std::fs::write(&path, &bytes).expect("file");
    let found = text_of(&faults(&path));
    assert!(found.contains("4, which is in use"), "{found}");
    assert!(found.contains("its entries refer to page 4 twice"), "{found}");
    // Add a page that is neither in use nor free, and update both metas to include it.
    let mut bytes = std::fs::read(&path).expect("file");
    bytes[last + 10] = 0;
    bytes.extend([0; 1024]);
    for at in [16, 1024 + 16] {
        let end = u64::from_le_bytes(bytes[at + 40..at + 48].try_into().expect("eight")) + 1;
        bytes[at + 40..at + 48].copy_from_slice(&end.to_le_bytes());
        let sum = format::fnv1a(&bytes[at..at + 56]);
        bytes[at + 56..at + 64].copy_from_slice(&sum.to_le_bytes());
    }
    std::fs::write(&path, &bytes).expect("file");
    let found = text_of(&faults(&path));
    assert!(found.contains("neither in use nor free: 1,"), "{found}");
}

/// Builds a page with `count` references to page `child`. Depending on `flags`, it is a branch, or
/// a leaf whose buckets all have `child` as their root.
fn parent_page(id: u64, flags: u16, count: u16, child: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    PageHeader { id: PageId(id), flags, count, overflow: 0 }.write(&mut bytes);
    let (key_bytes, value_bytes) = (8, if flags == BRANCH { 0 } else { 16 });
    for n in 0..u32::from(count) {
        let distance = (u32::from(count) - n) * 16 + n * (key_bytes + value_bytes);
        if flags == BRANCH {
            bytes.extend([distance, key_bytes].into_iter().flat_map(u32::to_le_bytes));
            bytes.extend(child.to_le_bytes());
        } else {
            let fields = [BUCKET_FLAG, distance, key_bytes, value_bytes];
            bytes.extend(fields.into_iter().flat_map(u32::to_le_bytes));
        }
    }
    for key in 0..u64::from(count) {
        bytes.extend(key.to_be_bytes());
        if flags != BRANCH {
            bytes.extend([child, 0].into_iter().flat_map(u64::to_le_bytes));
        }
    }
    bytes
}

/// A page with many overflow pages is slow to read, and a crafted file can refer to it many times.
#[test]
fn a_long_page_with_many_parents_is_not_read_once_per_parent() {
    const PAGE_BYTES: u64 = 1 << 16;
    const LONG_PAGE: u64 = 4;
    // The length of the long page, counted in pages. It includes the overflow pages.
    const LONG_PAGE_LEN: u32 = 16;
    // In the first round, a single bucket has a branch that refers to the long page a thousand
    // times. In the second round, a thousand buckets have the long page as their root.
    for (buckets, first) in [(1, 3), (1_000, LONG_PAGE)] {
        let mut bytes = vec![0; 2 * PAGE_BYTES as usize];
        bytes.extend(parent_page(2, LEAF, buckets, first));
        bytes.resize(3 * PAGE_BYTES as usize, 0);
        bytes.extend(parent_page(3, BRANCH, 1_000, LONG_PAGE));
        bytes.resize(4 * PAGE_BYTES as usize, 0);
        let overflow = LONG_PAGE_LEN - 1;
        PageHeader { id: PageId(LONG_PAGE), flags: LEAF, count: 1, overflow }.write(&mut bytes);
        // The key follows the element. The value fills the rest of the page.
        let element = [0, 16, 8, LONG_PAGE_LEN * PAGE_BYTES as u32 - 40];
        bytes.extend(element.into_iter().flat_map(u32::to_le_bytes));
        bytes.resize((LONG_PAGE + u64::from(LONG_PAGE_LEN)) as usize * PAGE_BYTES as usize, 0);

        let (size_bytes, read) = (bytes.len() as u64, Arc::new(AtomicU64::new(0)));
        let file = Box::new(CountingFile { bytes, read_bytes: Arc::clone(&read) });
        let end = PageId(size_bytes / PAGE_BYTES);
        let meta = Meta { page_bytes: PAGE_BYTES, root: PageId(2), end, ..Meta::default() };
        let pages = Pages::new(file, Arc::from(Path::new("raft.db")), size_bytes, &meta);
        let found = survey(&pages, &meta, &mut |_, _| {}, &mut |_| ControlFlow::Continue(()));
        let found = found.expect("survey").expect("not cancelled");
        // Only the first of the thousand references to the long page is sound.
        assert_eq!((found.elements, found.faults.len()), (1, 999));
        let times = read.load(Ordering::Relaxed) / size_bytes;
        assert!(times <= 12, "the file was read {times} times");
    }
}
