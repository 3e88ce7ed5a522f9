//! `info.yaml` and `cluster.yaml`, in which go-dqlite keeps the node's own id and a list of all nodes.

use std::path::Path;

use crate::api::{StoreError, place_of};
use crate::io::files::bytes_at;
use raftlog_model::{Code, Finding, Severity};
use raftlog_vfs::Fs;

pub const INFO: &str = "info.yaml";
pub const CLUSTER: &str = "cluster.yaml";
const BYTES_MAX: usize = 1 << 20;

#[derive(PartialEq, Eq)]
pub enum Yaml {
    Missing,
    Empty,
    /// It has bytes that no YAML has.
    NoText,
    /// It is not in the form that go-dqlite writes, but may be valid.
    Unusual,
    /// The id of each node.
    Nodes(Vec<u64>),
}

impl Yaml {
    pub fn read(fs: &dyn Fs, path: &Path) -> Result<Yaml, StoreError> {
        let Some(bytes) = bytes_at(fs, path, 0, BYTES_MAX)? else { return Ok(Yaml::Missing) };
        let is_utf16 = matches!(bytes[..], [0xff, 0xfe, ..] | [0xfe, 0xff, ..]);
        Ok(match ids(&String::from_utf8_lossy(&bytes)) {
            _ if bytes.contains(&0) && !is_utf16 => Yaml::NoText,
            Some(ids) if ids.is_empty() => Yaml::Empty,
            Some(ids) => Yaml::Nodes(ids),
            None => Yaml::Unusual,
        })
    }

    pub fn ids(&self) -> &[u64] {
        if let Yaml::Nodes(ids) = self { ids } else { &[] }
    }
}

/// The first address in the file at `path`.
pub fn address(fs: &dyn Fs, path: &Path) -> Option<String> {
    let text = String::from_utf8(bytes_at(fs, path, 0, BYTES_MAX).ok()??).ok()?;
    let lines = text.lines().filter_map(|line| line.split(" #").next());
    let mut values = lines
        .filter_map(|line| line.trim_start_matches('\u{feff}').trim().strip_prefix("Address: "));
    Some(values.next()?.trim().trim_matches(['"', '\'']).to_owned())
}

/// The ids, if every node has a line for each of its three fields.
fn ids(text: &str) -> Option<Vec<u64>> {
    let (mut ids, mut addresses, mut roles) = (Vec::new(), 0, 0);
    let lines = text.trim_start_matches('\u{feff}').lines();
    let lines = lines.filter_map(|line| line.split('#').next()).map(str::trim);
    for line in lines.filter(|line| !matches!(*line, "" | "---")) {
        match line.trim_start_matches(['-', ' ']).split_once(": ")? {
            ("ID", id) => ids.push(id.trim().parse().ok()?),
            ("Address", _) => addresses += 1,
            ("Role", role) => roles += usize::from(role.trim().parse::<u8>().is_ok()),
            _ => return None,
        }
    }
    (ids.len() == addresses && addresses == roles).then_some(ids)
}

/// Programs such as LXD have neither file.
pub fn faults(dir: &Path, info: &Yaml, cluster: &Yaml) -> Vec<Finding> {
    let refuses =
        |why| (Code::REFUSED_DATA, Severity::Error, format!("dqlite does not start: {why}"));
    let doubts = |severity, what: &str| (Code::DOUBTFUL_MEMBERS, severity, what.to_owned());
    let fault = |(name, own, other): (&str, &Yaml, &Yaml)| {
        let (code, severity, message) = match own {
            Yaml::Nodes(_) => return None,
            Yaml::Missing if *other == Yaml::Missing => return None,
            Yaml::Missing if name == CLUSTER => {
                refuses("info.yaml exists, but this file is missing")
            }
            Yaml::Missing => doubts(
                Severity::Warning,
                "this file is missing, and an application that writes cluster.yaml does not start \
                 without it",
            ),
            Yaml::NoText => refuses("this file is not text"),
            Yaml::Empty if name == INFO => refuses("this file does not identify the node"),
            Yaml::Empty => doubts(
                Severity::Error,
                "this file lists no node, so the application finds no leader",
            ),
            Yaml::Unusual => doubts(
                Severity::Warning,
                "this file does not list the ID, Address and Role of each node on separate lines",
            ),
        };
        Some(Finding::note(code, message).as_severity(severity).at(place_of(&dir.join(name))))
    };
    [(INFO, info, cluster), (CLUSTER, cluster, info)].into_iter().filter_map(fault).collect()
}
