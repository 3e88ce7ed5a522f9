//! `ls`, `get`, and the keys of `export`. `tests/drills/keys.py` runs the same comparisons on real servers.

mod gaps;
mod jobs;
mod later_writes;
mod recorded;
mod script;
mod sources;
mod uncertain;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use crate::support::case::Case;

/// What a stand-in for `etcdctl` runs to accept a transaction.
pub const ETCD_SUCCEEDS: &str = r#"echo '"Succeeded" : true'"#;

impl Case {
    /// Replaces every `old` in a file, which must have some.
    fn patch(&self, file: &str, old: &[u8], new: &[u8]) {
        let mut bytes = fs::read(self.dir.join(file)).unwrap();
        let places: Vec<usize> =
            (0..bytes.len()).filter(|at| bytes[*at..].starts_with(old)).collect();
        assert!(!places.is_empty(), "{file}");
        places.into_iter().for_each(|at| bytes[at..at + new.len()].copy_from_slice(new));
        fs::write(self.dir.join(file), bytes).unwrap();
    }
}

/// Writes a shell script as `dir/bin/NAME`, to stand in for a server's client.
pub fn install_client(dir: &Path, name: &str, body: &str) {
    // A file that this process has open for writing could not be run while another test forks.
    let text = dir.join(format!("{name}.txt"));
    fs::write(&text, format!("#!/bin/sh\n{body}\n")).unwrap();
    fs::set_permissions(&text, fs::Permissions::from_mode(0o755)).unwrap();
    fs::create_dir_all(dir.join("bin")).unwrap();
    let copied =
        std::process::Command::new("cp").arg(text).arg(dir.join("bin").join(name)).status();
    assert!(copied.unwrap().success());
}
