//! A source so large that its manifest is written after its files.

use std::fs;
use std::ops::ControlFlow;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use raftlog::backup::{
    self, BackupOptions, Compression, Destination, Error, Request, RestoreOptions, Source, Stop,
};
use raftlog::event::{Event, Observer, Phase, Unobserved};
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};

use crate::support::case::Case;

fn with_large_file() -> Case {
    let shell = Case::with_two_servers();
    shell.run(0, "truncate -s 16M d/raft/large && echo end >> d/raft/large");
    shell
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_archive_has_the_manifest_of_a_stream_and_its_printed_digest() {
    let shell = with_large_file();
    shell.run(0, "SOURCE_DATE_EPOCH=1 raftlog backup -q d - | tar xz MANIFEST.json");
    for name in ["b.tar.zst", "b.tar"] {
        let printed = shell.run(0, &format!("SOURCE_DATE_EPOCH=1 raftlog backup d {name}"));
        let bytes = fs::read(shell.path(name)).unwrap();
        assert!(printed.contains(&raftlog::archive::Sha::of(&[&bytes]).to_string()), "{printed}");
        let tar = zstd::decode_all(&bytes[..]).unwrap_or(bytes);
        assert!(tar[512..].starts_with(&fs::read(shell.path("MANIFEST.json")).unwrap()));
        shell.run(0, &format!("raftlog restore {name} r && diff -r d r && rm -r r"));
    }
}

/// Calls a function when a phase begins.
struct At<F>(Phase, F);

impl<F: FnMut()> Observer for At<F> {
    fn on(&mut self, event: &Event) -> ControlFlow<()> {
        if matches!(event, Event::Started { phase, .. } if *phase == self.0) {
            (self.1)();
        }
        ControlFlow::Continue(())
    }
}

/// Changes five bytes of a file by the polynomial of CRC-32, so that this checksum stays the same.
fn forge(shell: &Case, name: &str, offset: u64) {
    let file = fs::File::options().read(true).write(true).open(shell.path(name)).unwrap();
    let (modified, mut bytes) = (file.metadata().unwrap().modified().unwrap(), [0; 5]);
    file.read_exact_at(&mut bytes, offset).unwrap();
    bytes.iter_mut().zip([0x41, 0x06, 0x71, 0xdb, 0x01]).for_each(|(byte, mask)| *byte ^= mask);
    file.write_all_at(&bytes, offset).unwrap();
    file.set_modified(modified).unwrap();
}

#[test]
fn the_later_passes_find_a_change_that_keeps_the_crc() {
    const IN_LARGE_FILE: u64 = 14 << 20;
    let (shell, fs): (_, Arc<dyn Fs>) = (with_large_file(), Arc::new(OsFs));
    let request = Request::new(BackupOptions {
        open: Default::default(),
        compression: Compression::default(),
        created_unix_s: 1,
        replace_partial: false,
    });
    let back_up = |name: &str, observer: &mut dyn Observer| {
        request.run(&fs, &OsClock, &shell.path("d"), Destination::File(shell.path(name)), observer)
    };
    let changed = back_up("a.tgz", &mut At(Phase::Packing, || forge(&shell, "d/raft/large", 0)));
    assert!(matches!(changed, Err(Stop::Backup(Error::Changed { .. }))), "{changed:?}");

    // The phase begins with the manifest, when the reader is still megabytes away from that byte.
    let mut bad_disk = At(Phase::ReadingBack, || forge(&shell, "b.tar.partial", IN_LARGE_FILE));
    let differing = back_up("b.tar", &mut bad_disk);
    assert!(matches!(differing, Err(Stop::Backup(Error::Mismatch { .. }))), "{differing:?}");

    back_up("c.tar", &mut Unobserved).unwrap();
    let mut replaced = At(Phase::Unpacking, || forge(&shell, "c.tar", IN_LARGE_FILE));
    let (archive, options) = (Source::File(shell.path("c.tar")), RestoreOptions::default());
    let restored = backup::restore(&fs, archive, &shell.path("r"), options, &mut replaced);
    assert!(matches!(restored, Err(Error::Mismatch { .. })), "{restored:?}");
    assert!(["a.tgz", "b.tar", "r"].iter().all(|name| !shell.path(name).exists()));
}
