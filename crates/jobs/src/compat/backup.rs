//! [`Backup`] and [`BackupPlan`] as views of [`Packed`] and [`Planned`].

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use crate::backup::{
    BackupOptions, BackupResult, Destination, Error, Failure, Packed, Planned, Provenance, Request,
    Selection, Stop, Verdict, verdict_on,
};
use crate::event::Observer;
use crate::model::Findings;
use crate::model::remedy::Wording;
use crate::store::{Description, OpenStore, Opened};
use crate::vfs::{Clock, Fs};

pub type Judge<'j> = dyn FnMut(&Opened, &mut dyn Observer) -> ControlFlow<(), Verdict> + 'j;

#[derive(Clone, Debug)]
pub struct Backup {
    pub result: BackupResult,
    pub description: Description,
    pub verdict: Verdict,
    pub findings: Findings,
}

#[derive(Clone, Debug)]
pub struct BackupPlan {
    pub result: BackupResult,
    pub description: Description,
    pub not_judged: Option<String>,
    pub files: Vec<(String, u64)>,
    pub findings: Findings,
}

impl From<&Backup> for Packed {
    fn from(backup: &Backup) -> Packed {
        let Backup { result, description, verdict, findings } = backup.clone();
        Packed {
            result,
            description: (&description).into(),
            verdict,
            findings,
            provenance: Provenance::default(),
            links: 0,
            logs: Vec::new(),
        }
    }
}

impl From<&BackupPlan> for Planned {
    fn from(plan: &BackupPlan) -> Planned {
        let BackupPlan { result, description, not_judged, files, findings } = plan.clone();
        Planned {
            result,
            description: (&description).into(),
            not_judged,
            files,
            findings,
            provenance: Provenance::default(),
            links: 0,
            logs: Vec::new(),
        }
    }
}

fn failure(stop: Stop) -> Failure {
    match stop {
        Stop::Source(error) => Failure::Backup(Error::Store(error.into())),
        Stop::Backup(error) => Failure::Backup(error),
        Stop::Live(error) => Failure::Live(error),
    }
}

fn request(options: &BackupOptions, selection: &Selection) -> Request {
    Request { selection: selection.clone(), ..Request::new(options.clone()) }
}

pub fn full_verdict(
    wording: Wording,
) -> impl FnMut(&Opened, &mut dyn Observer) -> ControlFlow<(), Verdict> {
    move |opened, observer| super::lend(opened, |source| verdict_on(source, wording, observer))
}

pub fn backup(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    destination: Destination<'_>,
    options: &BackupOptions,
    judge: &mut Judge<'_>,
    observer: &mut dyn Observer,
) -> Result<Backup, Error> {
    let done = backup_selected(
        fs,
        clock,
        (path, &Selection::default()),
        destination,
        options,
        judge,
        observer,
    );
    done.map_err(|failure| failure.into_error(path))
}

pub fn backup_selected(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    (path, selection): (&Path, &Selection),
    destination: Destination<'_>,
    options: &BackupOptions,
    judge: &mut Judge<'_>,
    observer: &mut dyn Observer,
) -> Result<Backup, Failure> {
    let examiner = &mut |opened: OpenStore, observer: &mut dyn Observer| {
        let opened = Opened::from(opened);
        judge(&opened, observer).map_continue(|verdict| (opened.into(), verdict))
    };
    let packed =
        request(options, selection).run_with(fs, clock, path, destination, examiner, observer);
    let Packed { result, description, verdict, findings, .. } = packed.map_err(failure)?;
    Ok(Backup { result, description: (&description).into(), verdict, findings })
}

pub fn plan(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    dest: Option<&Path>,
    options: &BackupOptions,
) -> Result<BackupPlan, Error> {
    plan_selected(fs, clock, (path, &Selection::default()), dest, options)
        .map_err(|failure| failure.into_error(path))
}

pub fn plan_selected(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    (path, selection): (&Path, &Selection),
    dest: Option<&Path>,
    options: &BackupOptions,
) -> Result<BackupPlan, Failure> {
    let planned = request(options, selection).plan(fs, clock, path, dest);
    let Planned { result, description, not_judged, files, findings, .. } =
        planned.map_err(failure)?;
    Ok(BackupPlan { result, description: (&description).into(), not_judged, files, findings })
}
