//! Reads the file of `--members-file`.

use std::fs::File;
use std::io::Read;

use raftlog_jobs::compare::members_file::{BYTES_MAX, MembersFile};
use raftlog_jobs::recover::GivenMembers;

#[allow(clippy::disallowed_methods, reason = "it is an argument and no store, and may be a pipe")]
pub fn read(path: &str) -> Result<GivenMembers, String> {
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut bytes))
        .map_err(|error| format!("cannot read it: {error}"))?;
    let hint =
        "\nhint: `raftlog compare NODE... --members-template` prints a file that you can fill in";
    let members = MembersFile::parse(&bytes).map_err(|why| why + hint)?;
    Ok(GivenMembers { path: path.into(), members })
}
