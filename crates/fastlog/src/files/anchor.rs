//! The anchor file of a log. It records what a reader must know before it opens the segments: which
//! of them belong to the log, and how far the log was synced.
//!
//! The file has two slots. Each write replaces the older one, so if a power cut interrupts the
//! write, the newer slot is still valid.

use std::io::ErrorKind;
use std::sync::Arc;

use crate::error::Error;
use crate::files::directory::Files;
use crate::files::fault::{refuse_newer, sector_fault};
use crate::files::named_file::NamedFile;
use crate::format::{ANCHOR_FILE_BYTES, Anchor, FramePlace, PAGE_BYTES, SECTOR_BYTES, SectorError};
use raftlog_model::{Code, Fault, FaultKind, IoError, Place};
use raftlog_vfs::OpenMode;

/// The code for files that are missing or do not belong together. Without the anchor, it is unknown
/// which segments belong to the log.
const ANCHOR_CODE: Code = Code::MISSING_FILES;

/// Both slots, as they were read.
pub(crate) struct AnchorSlots {
    pub(crate) file: NamedFile,
    pub(crate) slots: [Result<Anchor, SectorError>; 2],
    /// The place of the base that lists the gaps, if the newest slot says that the log has any.
    pub(crate) base: Option<FramePlace>,
}

impl AnchorSlots {
    /// Opens the anchor file; `None` if it does not exist.
    pub(crate) fn open_file(files: &Files, mode: OpenMode) -> Result<Option<NamedFile>, IoError> {
        match files.open(&files.anchor_path(), mode) {
            Ok(file) => Ok(Some(file)),
            Err(error) if error.source.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Reads both slots. Fails with `Unsupported` if another version of the format wrote one.
    pub(crate) fn read(file: NamedFile) -> Result<AnchorSlots, Error> {
        let even = file.sector(0)?;
        let odd = file.sector(PAGE_BYTES)?;
        let slots = [Anchor::decode(&even, 0), Anchor::decode(&odd, 1)];
        for error in slots.iter().filter_map(|slot| slot.as_ref().err()) {
            refuse_newer(&file.path, error)?;
        }
        let mut read = AnchorSlots { file, slots, base: None };
        let newest_sector =
            read.newest().map(|anchor| if anchor.offset() == 0 { &even } else { &odd });
        read.base = newest_sector.and_then(Anchor::base_in);
        Ok(read)
    }

    /// The anchor of a log that a writer may be using; `None` if it cannot be read now.
    pub(crate) fn peek(files: &Files) -> Option<AnchorSlots> {
        let Ok(Some(file)) = AnchorSlots::open_file(files, OpenMode::Read) else { return None };
        AnchorSlots::read(file).ok()
    }

    /// The slots that could be decoded.
    pub(crate) fn valid(&self) -> impl Iterator<Item = &Anchor> {
        self.slots.iter().flatten()
    }

    /// The valid slot with the highest counter.
    pub(crate) fn newest(&self) -> Option<&Anchor> {
        self.valid().max_by_key(|anchor| anchor.counter)
    }

    /// A fault for each slot with invalid content. A blank slot is not a fault: it was never
    /// written.
    pub(crate) fn faults(&self) -> Vec<Fault> {
        let mut faults = Vec::new();
        for (offset, slot) in [0, PAGE_BYTES].into_iter().zip(&self.slots) {
            if let Err(error) = slot
                && *error != SectorError::Blank
            {
                let place = self.file.place(offset, SECTOR_BYTES as u64);
                let kind = sector_fault("an anchor slot", error);
                faults.push(Fault::new(ANCHOR_CODE, kind).at(place));
            }
        }
        faults
    }

    /// The fault of an anchor file in which both slots are invalid.
    pub(crate) fn invalid_anchor_fault(&self) -> Fault {
        let [first, _] = &self.slots;
        let kind = match first {
            Err(error) => sector_fault("the anchor", error),
            // Not reached, because both slots are invalid.
            Ok(_) => {
                FaultKind::Missing { what: "an intact slot of", name: "the anchor".to_owned() }
            }
        };
        Fault::new(ANCHOR_CODE, kind).at(self.file.place(0, ANCHOR_FILE_BYTES))
    }
}

pub(crate) fn missing_anchor_fault(files: &Files) -> Fault {
    let path = files.anchor_path();
    let name = path.display().to_string();
    let place = Place { file: Arc::from(path), offset_bytes: 0, len_bytes: 0 };
    Fault::new(ANCHOR_CODE, FaultKind::Missing { what: "anchor file", name }).at(place)
}

/// The anchor file of a log that is open for writing.
pub(crate) struct AnchorFile {
    file: Arc<NamedFile>,
    current: Anchor,
    /// See [`AnchorSlots::base`]. Every write records it.
    pub(crate) base: Option<FramePlace>,
    durable: bool,
}

impl AnchorFile {
    /// `current` is the newest slot of `file`. This slot may not be durable, because the process
    /// that wrote it may have ended before it synced the file.
    pub(crate) fn new(file: NamedFile, current: Anchor, base: Option<FramePlace>) -> AnchorFile {
        AnchorFile { file: Arc::new(file), current, base, durable: false }
    }

    pub(crate) fn is_durable(&self) -> bool {
        self.durable
    }

    /// The content of the newest slot.
    pub(crate) fn current(&self) -> &Anchor {
        &self.current
    }

    /// Writes the changed content into the older slot, and syncs the file.
    pub(crate) fn update(&mut self, change: impl FnOnce(&mut Anchor)) -> Result<(), IoError> {
        self.write(change)?;
        self.file.sync()?;
        self.durable = true;
        Ok(())
    }

    /// Like [`AnchorFile::update`], but without the sync.
    pub(crate) fn write(&mut self, change: impl FnOnce(&mut Anchor)) -> Result<(), IoError> {
        let mut next = self.current.clone();
        change(&mut next);
        next.counter = self.current.counter.saturating_add(1);
        self.durable = false;
        self.file.write(next.offset(), &next.encode_with(self.base))?;
        self.current = next;
        Ok(())
    }

    /// Checks that the path of the anchor file still refers to this file.
    ///
    /// # Errors
    /// When the file at this path was removed or replaced. Other I/O errors are ignored, because
    /// they do not prove that the file is gone.
    pub(crate) fn check_path(&self, files: &Files) -> Result<(), IoError> {
        let file = match files.open(&files.anchor_path(), OpenMode::Read) {
            Ok(file) => file,
            Err(error) => {
                let kind = error.source.kind();
                let is_gone = matches!(kind, ErrorKind::NotFound | ErrorKind::NotADirectory);
                return if is_gone { Err(error) } else { Ok(()) };
            }
        };
        let offset = self.current.offset();
        let Ok(sector) = file.sector(offset) else { return Ok(()) };
        let is_same = match Anchor::decode(&sector, offset / PAGE_BYTES) {
            Ok(found) => found.uid == self.current.uid && found.counter == self.current.counter,
            // A damaged slot may belong to this log.
            Err(error) => error != SectorError::Blank,
        };
        if is_same {
            return Ok(());
        }
        let why = std::io::Error::other("the log was replaced while it was open");
        Err(IoError::new("keep using", &*file.path, why))
    }

    pub(crate) fn size(&self) -> Result<u64, IoError> {
        self.file.size()
    }
}
