//! The variants and public fields that release 0.4.0 added, with their types. Programs match on
//! them, so this file must always compile: never adapt it to a library change.

#![allow(dead_code, deprecated, clippy::all)]

use std::path::PathBuf;
use raftlog::{inspect, model, repair, rewind, vfs};

shape!(inspect::EntryQuery as It: It { prefix, .. } => is!(prefix: Option<String>));
shape!(model::change::Action as It: It::Install { new, at } => is!(new: PathBuf, at: PathBuf), It::SetAside(f0) => is!(f0: PathBuf), It::Move { from, to } => is!(from: PathBuf, to: PathBuf), It::Patch { file, offset, bytes } => is!(file: PathBuf, offset: u64, bytes: Vec<u8>), It::Truncate { file, len } => is!(file: PathBuf, len: u64), It::Write { file, bytes } => is!(file: PathBuf, bytes: Vec<u8>), It::Decompress { file, to } => is!(file: PathBuf, to: PathBuf), It::SetOwner { path, uid, gid } => is!(path: PathBuf, uid: u32, gid: u32), _ => ());
shape!(model::change::Losses as It: It { entries, vote, .. } => is!(entries: bool, vote: bool));
shape!(repair::Account as It: It { zeroed_entries, torn_end, ends_on_sector_boundary, zeroed_after_snapshot, .. } => is!(zeroed_entries: Vec<model::LogIndex>, torn_end: bool, ends_on_sector_boundary: bool, zeroed_after_snapshot: u64));
shape!(rewind::Refusal as It: It::Undecodable { first, last } => is!(first: model::LogIndex, last: model::LogIndex), _ => ());
shape!(rewind::Rewound as It: It { missing_owner, .. } => is!(missing_owner: Option<vfs::Owner>));
