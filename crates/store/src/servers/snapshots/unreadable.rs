//! Saves a snapshot that the server ignores because its `meta.json` does not decode.

use std::path::Path;

use crate::servers::Log;
use crate::servers::beside::read;
use crate::servers::snapshots::correction::{FIELDS, position_in, rewrite};
use crate::servers::snapshots::state::PIECE_BYTES;
use crate::servers::snapshots::{META, Meta, STATE, Snapshots, meta};
use raftlog_model::bytes::Crc64;
use raftlog_model::remedy::Precaution;
use raftlog_model::{Code, Finding, Findings, Severity, Suffrage};
use raftlog_vfs::{Fs, OpenMode};

/// The time of a search grows with the square of the length. This is enough for a dozen members.
const SEARCHED_BYTES_MAX: usize = 2048;
/// Whichever byte is wrong, one of these in its place makes the text decode.
const STAND_INS: &[u8] = b"{}[]\":,=1";
const KEEP_STATE: Precaution = Precaution::Refrain(
    "delete the snapshot whose meta.json is unreadable: its state.bin may be intact, and contain \
     data that the steps below would lose",
);

impl Snapshots {
    /// Gives the `findings` that follow from the newest such snapshot the remedy that corrects it, or
    /// else warns against deleting it.
    pub(super) fn check_unreadable(&self, log: &Log, findings: &mut Findings) -> Option<()> {
        let folders = findings.iter().filter_map(|it| self.ignored_folder(it));
        let placed = folders.filter_map(|it| Some((position_in(it.file_name()?.to_str()?)?, it)));
        let used = log.state.snapshot_id().map(|it| it.index.0);
        let newer = placed.filter(|((_, index), _)| Some(*index) > used);
        let folder = newer.max()?.1.to_owned();
        let size_bytes = self.fs.metadata(&folder.join(STATE)).ok()?.size_bytes;
        let remedy = self.corrected(&folder, size_bytes).map(|it| rewrite(&folder.join(META), &it));
        let follows = |it: &Finding| {
            it.is_error() && matches!(it.code, Code::GAP_AFTER_SNAPSHOT | Code::HOLE)
        };
        let is_missed = size_bytes > 0 && findings.iter().any(follows);
        findings.update(|it| {
            let is_about = self.ignored_folder(it) == Some(folder.as_path());
            match &remedy {
                Some(remedy) if is_about || follows(it) => {
                    *it = it.clone().with_remedy(remedy.clone());
                }
                None if is_about && is_missed => *it = it.clone().with_precaution(KEEP_STATE),
                _ => {}
            }
        });
        Some(())
    }

    /// The folder of the snapshot that `finding` calls ignored.
    fn ignored_folder<'f>(&self, finding: &'f Finding) -> Option<&'f Path> {
        let is_ignored = finding.code == Code::STRAY_FILES
            && finding.severity > Severity::Info
            && finding.advice.is_none();
        let mut folders = finding.file().filter(|_| is_ignored)?.ancestors().take(2);
        folders.find(|it| it.parent() == Some(self.dir.as_path()))
    }

    /// The text of `meta.json` with one byte changed, if the name of its `folder` and the state confirm
    /// it, and no other change with another meaning is as good.
    fn corrected(&self, folder: &Path, size_bytes: u64) -> Option<String> {
        let name = folder.file_name()?.to_str()?;
        let found = read(self.fs(), &folder.join(META))?;
        if found.len() > SEARCHED_BYTES_MAX {
            return None;
        }
        let mut fitting = changes_that_decode(&found);
        fitting.retain(|(text, it)| {
            (it.id.as_str(), it.size_bytes) == (name, size_bytes)
                && position_in(name) == Some((it.term.0, it.index.0))
                && is_complete(text, it)
        });
        fitting.first()?;
        let crc = crc_of(self.fs(), &folder.join(STATE))?;
        fitting.retain(|(_, it)| it.crc == Some(crc));
        // No checksum covers the members, but they are often recorded twice.
        prefer(&mut fitting, |(text, it)| {
            let voters = it.servers.iter().filter(|it| it.suffrage == Suffrage::Voter);
            meta::peers(text.as_bytes()) == Some(voters.map(|it| it.address.clone()).collect())
        });
        prefer(&mut fitting, |(_, it)| {
            let mut others = self.list.iter();
            others
                .any(|one| one.membership_index == it.membership_index && one.servers == it.servers)
        });
        let (text, first) = fitting.first()?;
        fitting.iter().all(|(_, it)| it == first).then(|| text.trim_end().to_owned())
    }
}

/// Every text that differs from `found` in one byte and decodes.
fn changes_that_decode(found: &[u8]) -> Vec<(String, Meta)> {
    let with = |at: usize, byte: u8| {
        let mut bytes = found.to_vec();
        *bytes.get_mut(at)? = byte;
        let text = String::from_utf8(bytes).ok()?;
        let meta = meta::read(text.as_bytes()).ok()?;
        Some((text, meta))
    };
    let suspects =
        (0..found.len()).filter(|at| STAND_INS.iter().any(|it| with(*at, *it).is_some()));
    suspects.flat_map(|at| (b' '..=b'~').filter_map(move |byte| with(at, byte))).collect()
}

/// Go skips a field whose name is wrong, so a text that decodes may still lack one.
fn is_complete(text: &str, meta: &Meta) -> bool {
    let count = |name: &str| text.matches(&format!("\"{name}\":")).count();
    let members = meta.servers.len();
    members > 0
        && text.contains("\"Version\":1,")
        && FIELDS.iter().chain(&["Peers", "Servers"]).all(|name| count(name) > 0)
        && [count("Suffrage"), count("Address"), count("ID")] == [members, members, members + 1]
}

/// Keeps only what `is_better`, if anything is.
fn prefer<T>(all: &mut Vec<T>, is_better: impl Fn(&T) -> bool) {
    if all.iter().any(&is_better) {
        all.retain(is_better);
    }
}

fn crc_of(fs: &dyn Fs, path: &Path) -> Option<u64> {
    let file = fs.open(path, OpenMode::Read).ok()?;
    let (mut crc, mut piece, mut at) = (Crc64::new(), vec![0; PIECE_BYTES], 0);
    loop {
        let read = file.read_at(at, &mut piece).ok()?;
        if read == 0 {
            return Some(crc.value());
        }
        crc.update(piece.get(..read)?);
        at += read as u64;
    }
}
