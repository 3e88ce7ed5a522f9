//! The variants and public fields that release 0.5.0 added, with their types. Programs match on
//! them, so this file must always compile: never adapt it to a library change.

#![allow(dead_code, deprecated, clippy::all)]

use std::path::PathBuf;
use raftlog::{assess, backup, fastlog, migrate, model, repair, rewind, store, verify};

shape!(assess::Assessed as It: It { path, assessment, .. } => is!(path: PathBuf, assessment: assess::Assessment));
shape!(assess::Assessment as It: It { status, cause, voters, options, report, refused_base, kept_logs, .. } => is!(status: assess::Status, cause: Option<model::Finding>, voters: assess::Voters, options: Vec<assess::Fix>, report: verify::Report, refused_base: Option<rewind::Error>, kept_logs: Vec<PathBuf>));
shape!(assess::Cost as It: It { loses, consent, lost, .. } => is!(loses: model::remedy::Loss, consent: model::change::Losses, lost: Vec<model::remedy::Lost>));
shape!(assess::Error as It: It::Unchecked(f0) => is!(f0: Box<verify::Problem>), It::Consent(f0) => is!(f0: model::change::Losses), It::Needs(f0) => is!(f0: Box<assess::Fix>), It::NoOption => (), It::Member(f0) => is!(f0: Vec<String>), It::NoIntactCopy => (), It::Base { base, reason } => is!(base: String, reason: String), It::OtherVoters => (), It::Open(f0) => is!(f0: Box<store::OpenError>), It::Repair(f0) => is!(f0: repair::Error), It::Convert(f0) => is!(f0: migrate::Error), It::Rewind(f0) => is!(f0: rewind::Error), It::Change(_) => (), _ => ());
shape!(assess::Fix as It: It { name, kind, loss, needs, conditions, remedies, .. } => is!(name: &'static str, kind: assess::Kind, loss: assess::Cost, needs: Vec<assess::Need>, conditions: Vec<String>, remedies: Vec<model::remedy::Advice>));
shape!(assess::Fixed as It: It { option, conditions, unused_bases, repaired, rewound, .. } => is!(option: Option<assess::Fix>, conditions: Vec<String>, unused_bases: Vec<PathBuf>, repaired: Option<repair::Repaired>, rewound: Option<rewind::Rewound>));
shape!(assess::Kind as It: It::Revert => (), It::Files => (), It::NewLog => (), It::Rebuild => (), It::Start => (), It::Manual => (), It::Rejoin => (), _ => ());
shape!(assess::Need as It: It::Base => (), It::SoleVoter => (), It::Operator => (), _ => ());
shape!(assess::Request as It: It { check, bases, is_sole_voter, format, option, member, allowed, dry_run, .. } => is!(check: verify::Request, bases: Vec<PathBuf>, is_sole_voter: bool, format: Option<store::Format>, option: Option<String>, member: Option<String>, allowed: model::change::Losses, dry_run: bool));
shape!(assess::Status as It: It::Ok => (), It::Unknown => (), It::Warning => (), It::Incomplete => (), It::Unusable => (), It::Damaged => (), _ => ());
shape!(assess::Voters as It: It::Sole => (), It::Several => (), It::Unknown => (), _ => ());
shape!(backup::Packed as It: It { provenance, links, logs, .. } => is!(provenance: backup::Provenance, links: u64, logs: Vec<PathBuf>));
shape!(backup::Planned as It: It { provenance, links, logs, .. } => is!(provenance: backup::Provenance, links: u64, logs: Vec<PathBuf>));
shape!(backup::Provenance as It: It { member, member_by_name_only, host, path, wal_dir, .. } => is!(member: Option<String>, member_by_name_only: bool, host: Option<String>, path: Option<String>, wal_dir: Option<String>));
shape!(fastlog::Counters as It: It { live_bytes, state_bytes, .. } => is!(live_bytes: u64, state_bytes: u64));
shape!(model::change::Losses as It: It { identity, other_files, .. } => is!(identity: bool, other_files: bool));
shape!(model::remedy::Loss as It: It::Vote => (), _ => ());
shape!(repair::Account as It: It { bases, groups_only_in_bases, detached_archive, needs_bases, relies_on_peers, .. } => is!(bases: Vec<repair::BaseUse>, groups_only_in_bases: Vec<String>, detached_archive: Option<String>, needs_bases: bool, relies_on_peers: bool));
shape!(repair::BaseUse as It: It { path, entries, taken, confirmed, restored_bytes, unused, .. } => is!(path: String, entries: u64, taken: Vec<repair::TakenEntries>, confirmed: u64, restored_bytes: u64, unused: Option<repair::Unused>));
shape!(repair::Repaired as It: It { voters, replaces_source, .. } => is!(voters: assess::Voters, replaces_source: bool));
shape!(repair::Request as It: It { is_sole_voter, bases, .. } => is!(is_sole_voter: bool, bases: Option<&repair::Bases>));
shape!(repair::TakenEntries as It: It { group, first, last, .. } => is!(group: Option<String>, first: model::LogIndex, last: model::LogIndex));
shape!(repair::Unused as It: It { kind, reason, .. } => is!(kind: repair::UnusedKind, reason: String));
shape!(repair::UnusedKind as It: It::NotNeeded => (), It::NoEntries => (), It::Unproven => (), It::Incompatible => (), It::OtherHistory => (), It::Unreadable => (), _ => ());
shape!(rewind::Request as It: It { is_sole_voter, .. } => is!(is_sole_voter: bool));
shape!(rewind::WarningKind as It: It::UnprovenBase => (), _ => ());
shape!(verify::Report as It: It { provenance, .. } => is!(provenance: Option<backup::Provenance>));
