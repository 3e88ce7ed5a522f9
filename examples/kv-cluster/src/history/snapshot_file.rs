//! Keeps a node's snapshot on its simulated disk, so that a fault meets it and the log at one instant.

use std::io;
use std::path::Path;

use raftlog_vfs::sim::SimFs;
use raftlog_vfs::{OpenMode, Vfs};

const FILE: &str = "/snapshot";

pub fn load(disk: &SimFs) -> io::Result<Option<Vec<u8>>> {
    let Ok(file) = disk.open(Path::new(FILE), OpenMode::Read) else { return Ok(None) };
    // A kill may have come before the name was durable.
    disk.sync_dir(Path::new("/"))?;
    let mut bytes = vec![0; file.size()? as usize];
    file.read_at(0, &mut bytes)?;
    Ok(Some(bytes))
}

pub fn save(disk: &SimFs, bytes: &[u8]) -> io::Result<()> {
    let temporary = Path::new("/snapshot.new");
    _ = disk.remove(temporary);
    disk.open(temporary, OpenMode::CreateNew)?.write_synced_at(0, bytes)?;
    disk.rename(temporary, Path::new(FILE))?;
    disk.sync_dir(Path::new("/"))
}
