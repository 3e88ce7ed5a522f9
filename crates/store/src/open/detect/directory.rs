//! Finds the log in a directory. A directory that is itself a store is the log. Otherwise every
//! store below it is a candidate, and these steps leave at most one:
//!
//! 1. Ignore the folders that are copies of the node (`copy_folders`), and refuse a node with an
//!    interrupted change.
//! 2. Note the empty places, where a server would look for its log and find none (`expected`).
//! 3. Follow each placeholder to its FastLog (`moved`), and set aside the logs that another log has
//!    replaced (`old_logs`).
//! 4. Keep only the format that `--from` requests, and set aside the half-finished copies that a
//!    server has left.
//! 5. Keep only the formats that raftlog reads. If no such store is left, the other databases may
//!    show that the log is missing (`expected`).
//! 6. Choose the log that a server would open (`choose`). If all logs are only copies of a destroyed
//!    file, report that file as the damaged log (`destroyed`).
//! 7. If there is no log, open a redb file without its beginning if `--from redb` is given, or else an
//!    exported FastLog, or fail (`no_log`).
//! 8. Unless the log is opened alone, report whether it is misplaced (`misplaced`), whether another
//!    file may have been the real log (`destroyed`), and what lies beside it (`neighbours`).

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::choose::{Chosen, choose_log};
use super::copy_folders::take_copy_folders;
use super::destroyed::{destroyed_original, doubts, headless_redb};
use super::expected::{ExpectedLog, LostLog};
use super::misplaced::{Placement, empty_raft_db_fault};
use super::missing::missing_log_fault;
use super::moved::{Identified, follow_placeholders};
use super::neighbours::{describe_unrelated, faults_beside, half_copy_fault};
use super::no_log::no_log_error;
use super::old_logs::take_old_logs;
use super::walk::{Candidate, DirectoryContents, directory_store};
use super::{another_format, describe, describe_given, refuse_unfinished};
use crate::api::{Format, OpenOptions, leftover};
use crate::formats::format_of_remains;
use crate::journal;
use crate::open::{OpenError, reads};
use crate::servers::Recognised;
use raftlog_model::{Finding, Severity};
use raftlog_vfs::Fs;

/// The state of steps 4 to 8.
struct Detection<'d> {
    shared: &'d Arc<dyn Fs>,
    fs: &'d dyn Fs,
    dir: &'d Path,
    options: &'d OpenOptions,
    contents: DirectoryContents,
    empty_places: Vec<ExpectedLog>,
    /// The best guess so far of where the log should have been. Step 8 compares the log with it.
    ///
    /// It begins as the first empty place, which is only a suspicion. Step 4 clears it if the remains of
    /// the requested log are there. Step 7 replaces it with what the evidence shows, and only that result
    /// is reported as missing when no log is found.
    presumed_place: Option<PathBuf>,
}

/// Recognises the log in the directory `dir`.
pub(super) fn detect_directory(
    shared: &Arc<dyn Fs>,
    dir: &Path,
    options: &OpenOptions,
) -> Result<Recognised, OpenError> {
    let fs = shared.as_ref();
    if let Some(store) = directory_store(fs, dir)? {
        // A program may keep its log among the files of a database that raftlog cannot read.
        let hides_log = !reads(store.format)
            && DirectoryContents::below(fs, dir).is_ok_and(|inside| inside.has_readable_log());
        if !hides_log {
            return describe_given(fs, dir, store, options);
        }
    }

    let mut contents = DirectoryContents::below(fs, dir)?;
    let copy_folder_faults = take_copy_folders(shared, &mut contents, &options.redb);
    for changed_dir in &contents.changed_dirs {
        refuse_unfinished(journal::all_in(fs, changed_dir)?)?;
    }

    // A running server may be in the middle of creating its log.
    let empty_places = if options.live { Vec::new() } else { contents.empty_places() };
    let presumed_place = empty_places.first().map(|place| place.path.clone());

    let identified = follow_placeholders(shared, &mut contents)?;
    let mut old_logs = take_old_logs(shared, &mut contents.candidates, &identified, &options.redb);
    if options.format.is_none() {
        old_logs.take_conversion(&mut contents.candidates);
    }

    let mut detection =
        Detection { shared, fs, dir, options, contents, empty_places, presumed_place };
    let in_other_formats = detection.keep_requested_format()?;
    let mut copy_faults = detection.take_half_copies();
    copy_faults.extend(copy_folder_faults);

    let lost_log = LostLog::beside_data(fs, &detection.contents.candidates);
    detection.keep_readable(lost_log.as_ref())?;

    let mut chosen = detection.choose()?;
    let mut log = match chosen.log.take() {
        Some(log) => log,
        None => detection.fall_back(&mut old_logs.exported, &chosen)?,
    };
    old_logs.add_to(&mut chosen);
    log.evidence.extend(describe_unrelated(&chosen.unrelated));

    let identified = Identified::find(fs, &identified, &log.path);
    let mut description = if options.alone {
        describe(fs, dir, log, Vec::new(), options)?
    } else {
        detection.describe_in_node(log, &chosen, identified, copy_faults)?
    };
    description.in_other_formats = in_other_formats;
    description.may_be_copy = identified.is_some_and(Identified::may_be_copy);
    if let Some(lost_log) = lost_log
        && !options.alone
        && lost_log.is_of_second_server(&description, &chosen.other_logs)
    {
        let fault = missing_log_fault(shared, &lost_log.path);
        description.findings.push(fault.as_severity(Severity::Warning));
    }
    Ok(description)
}

impl Detection<'_> {
    /// Keeps only the candidates in the format that `--from` requests, if it is given. Returns the
    /// paths of the logs that this leaves out.
    fn keep_requested_format(&mut self) -> Result<Vec<PathBuf>, OpenError> {
        let Some(requested) = self.options.format else { return Ok(Vec::new()) };
        // The search cannot recognise a log whose beginning is destroyed, so its place seems empty.
        let has_remains =
            |log: &mut PathBuf| format_of_remains(self.shared, log) == Some(requested);
        if let Some(log) = self.presumed_place.take_if(has_remains) {
            let remains = self.take_remains(&log, requested);
            self.contents.candidates.push(remains);
        }
        let stores = &mut self.contents.candidates;
        let others = Vec::from_iter(stores.extract_if(.., |store| store.format != requested));
        if stores.is_empty()
            && let Some(other) = others.first()
        {
            return Err(another_format(self.dir, other, requested));
        }
        let logs = others.into_iter().filter(|store| store.may_be_log(self.fs, &self.options.redb));
        Ok(logs.map(|log| log.path).collect())
    }

    /// Makes a candidate of the file `log`, whose beginning is destroyed.
    fn take_remains(&mut self, log: &Path, format: Format) -> Candidate {
        let size_bytes = self.fs.metadata(log).map_or(0, |found| found.size_bytes);
        self.contents.other_files.retain(|file| file.path != log);
        let evidence = format!("entries of {format} after a damaged beginning");
        Candidate::of_file(log, size_bytes, format, evidence)
    }

    /// Removes the half-finished copies from the candidates, and returns a finding for each.
    fn take_half_copies(&mut self) -> Vec<Finding> {
        let mut faults = Vec::new();
        self.contents.candidates.retain(|store| {
            let Some(fault) = half_copy_fault(self.fs, store) else { return true };
            faults.push(fault);
            false
        });
        faults
    }

    /// Keeps only the candidates that raftlog can read. If there is none, fails if the log is missing,
    /// and otherwise keeps the first candidate, so that its format is at least identified.
    fn keep_readable(&mut self, lost_log: Option<&LostLog>) -> Result<(), OpenError> {
        if self.contents.has_readable_log() {
            self.contents.candidates.retain(|store| reads(store.format));
            return Ok(());
        }
        if let Some(lost_log) = lost_log {
            return Err(missing_log_fault(self.shared, &lost_log.path).into());
        }
        if let Some(log) = self.contents.log_lost_beside_state(self.fs, &self.empty_places) {
            return Err(missing_log_fault(self.shared, &log).into());
        }
        self.contents.candidates.truncate(1);
        Ok(())
    }

    /// Chooses among the remaining candidates. A destroyed original is reported even if there are
    /// several copies to choose from.
    fn choose(&mut self) -> Result<Chosen, OpenError> {
        let chosen = choose_log(self.fs, self.dir, &mut self.contents, &self.options.redb);
        let logs = match &chosen {
            Ok(chosen) => chosen.log.iter().map(|log| log.path.clone()).collect(),
            Err(error) => error.candidates().to_vec(),
        };
        match destroyed_original(self.shared, self.dir, &logs, &self.contents.other_files) {
            Some(damage) => Err(damage.into()),
            None => chosen,
        }
    }

    /// The log to open if none was `chosen`: a redb file with a destroyed beginning if `--from redb`
    /// is given, or else the newest of the `exported` FastLogs.
    fn fall_back(
        &mut self,
        exported: &mut Vec<Candidate>,
        chosen: &Chosen,
    ) -> Result<Candidate, OpenError> {
        // Any program may use the same names as a server, so the suspicion now needs evidence. Beside an
        // exported FastLog, the first empty place is kept without evidence.
        if exported.is_empty() {
            self.presumed_place = self.contents.place_of_lost_log(self.fs, &self.empty_places);
        }
        if let Some(file) = headless_redb(self.shared, &self.contents.other_files) {
            if self.options.format == Some(Format::Redb) {
                return Ok(self.take_remains(&file, Format::Redb));
            }
            // The damaged file is stronger evidence than any empty place.
            self.presumed_place = Some(file);
        }
        // The program may have exported its log to a store that raftlog cannot read.
        let accepts_fastlog = self.options.format.is_none_or(|format| format == Format::FastLog);
        if accepts_fastlog && let Some(newest) = exported.pop() {
            return Ok(newest);
        }
        Err(no_log_error(self.shared, self.dir, &self.contents, self.presumed_place.take(), chosen))
    }

    /// Describes `log`, with the findings about its place and about the other files in the directory.
    fn describe_in_node(
        self,
        log: Candidate,
        chosen: &Chosen,
        identified: Option<&Identified>,
        copy_faults: Vec<Finding>,
    ) -> Result<Recognised, OpenError> {
        let Detection { shared, fs, dir, options, contents, presumed_place, .. } = self;
        let placement = Placement::of(shared, dir, &log, presumed_place);
        let is_misplaced = placement.server_place.is_some();

        let mut place_faults = Vec::from_iter(empty_raft_db_fault(&log, &contents.other_files));
        place_faults.extend(placement.fault);
        // A server's place or a placeholder says which log the node uses, which leaves no doubt.
        if !is_misplaced && identified.is_none() {
            place_faults.extend(doubts(shared, dir, &log, &contents.other_files));
        }
        place_faults.extend(identified.and_then(Identified::finding));
        place_faults.extend(copy_faults);
        let faults = faults_beside(fs, &log, place_faults, &contents, chosen, &options.redb);

        let mut description = describe(fs, dir, log, faults, options)?;
        description.server_place = placement.server_place;
        description.move_back = placement.move_back;
        if !is_misplaced {
            if let Some(folder) = description.copy_folder(fs, dir) {
                let explanation = "the only log is in this folder, which seems to be a copy; the \
                    node may have lost its own log";
                description.findings.push(leftover(folder, 0, explanation));
            }
            description.ownership = placement.server_without_log.or(description.ownership);
        }
        Ok(description)
    }
}
