//! Finds what has changed in a `meta.json` that still decodes. The file has no checksum, but most of
//! it is recorded twice: in the name of its folder, in its own `Peers`, in the log or in `node-id`.

use std::path::Path;

use data_encoding::BASE64;
use serde_json::{Value, json};

use crate::api::place_of;
use crate::servers::beside::read;
use crate::servers::node_id::differ_in_one_byte;
use crate::servers::snapshots::procedures::correct_checksum;
use crate::servers::snapshots::{META, Meta, STATE, Snapshot, Snapshots, VerifyMethod};
use crate::servers::snapshots::{members, meta};
use crate::servers::{Log, is_uuid};
use raftlog_model::change::Action;
use raftlog_model::remedy::{Loss, Procedure, Remedy};
use raftlog_model::{Code, Finding, Findings, Server, Severity, Suffrage};
use raftlog_vfs::Fs;

const CORRECT_META: &str = "correct-meta";
pub(super) const FIELDS: [&str; 8] =
    ["Version", "ID", "Index", "Term", "Configuration", "ConfigurationIndex", "Size", "CRC"];
const SERVERS: &str = "/Configuration/Servers";
/// Members are compared in pairs, and a cluster has a handful.
const MEMBERS_MAX: usize = 256;

/// A `meta.json` as the server reads it, and as it was written.
struct Correction {
    found: Meta,
    right: Meta,
    text: String,
}

/// Whether a corrected `meta.json` mends `finding`.
pub(in crate::servers) fn is_corrected(finding: &Finding) -> bool {
    matches!(finding.remedy(), Some(Remedy::Procedure(it)) if it.name == CORRECT_META)
}

impl Snapshots {
    /// Holds what the snapshots say of themselves against the `log` of the node `own_id`. Those of
    /// its `findings` that follow from a changed description get the remedy for that.
    #[doc(hidden)]
    pub fn check_descriptions(&self, log: &Log, own_id: Option<&str>, findings: &mut Findings) {
        let is_explained =
            |it: &Finding| it.code == Code::DOUBTFUL_MEMBERS && it.severity > Severity::Info;
        self.share_correction(log, findings);
        self.check_unreadable(log, findings);
        for snapshot in &self.list {
            match &snapshot.verify_method {
                Some(VerifyMethod::State(_)) => self.check_meta(snapshot, log, own_id, findings),
                Some(VerifyMethod::Vault(_)) => {
                    findings.extend(members::changed_in_state_file(self, snapshot, log, own_id));
                }
                _ => continue,
            }
            if self.is_sound(snapshot, findings.iter()) && !findings.iter().any(is_explained) {
                findings.extend(members::disputed(self, snapshot, log, own_id));
            }
        }
    }

    fn check_meta(
        &self,
        snapshot: &Snapshot,
        log: &Log,
        own_id: Option<&str>,
        findings: &mut Findings,
    ) {
        let [file, state] = [META, STATE].map(|name| self.path_of(snapshot).join(name));
        let is_about = |it: &Finding, file: &Path| it.file() == Some(file);
        if findings.iter().any(|it| is_about(it, &state)) {
            return;
        }
        let is_refused = findings.iter().any(|it| is_about(it, &file));
        let Some(correction) = self.correction(snapshot, log, own_id, is_refused) else { return };
        let Correction { found, right, text } = &correction;
        let remedy = rewrite(&file, text);
        let is_needed = members::is_used(snapshot, log)
            || Some(right.index) > log.state.snapshot_id().map(|it| it.index);
        let is_misplaced = is_refused || (found.term, found.index) != (right.term, right.index);
        let follows = |it: &Finding| match it.code {
            Code::TERM_MISMATCH | Code::GAP_AFTER_SNAPSHOT | Code::LOW_TERM | Code::HOLE => {
                is_misplaced
            }
            Code::DOUBTFUL_MEMBERS => it.file().is_none() && found.servers != right.servers,
            _ => false,
        };
        findings.update(|it| {
            if is_about(it, &file) || (is_needed && it.severity > Severity::Info && follows(it)) {
                *it = it.clone().with_remedy(remedy.clone());
            }
        });
        if !is_refused {
            let finding = correction.finding(is_needed, members::are_in_force(self, snapshot, log));
            findings.push(finding.at(place_of(&file)).with_remedy(remedy));
        }
    }

    /// Unless the file `is_refused`, the state has passed its check.
    fn correction(
        &self,
        snapshot: &Snapshot,
        log: &Log,
        own_id: Option<&str>,
        is_refused: bool,
    ) -> Option<Correction> {
        let folder = self.path_of(snapshot);
        let bytes = read(self.fs(), &folder.join(META))?;
        let found = meta::read(&bytes).ok()?;
        let mut object = Value::Object(meta::object(&bytes).ok()?);
        correct_names(&mut object);
        // Version 0 had no such list.
        if object.pointer(SERVERS).is_some_and(|servers| servers.get(0).is_some()) {
            set(&mut object, "Version", 1);
        }
        let named = meta::read(object.to_string().as_bytes()).ok()?;
        correct_position(&mut object, &named, &snapshot.id);
        if !is_refused {
            set(&mut object, "Size", self.fs.metadata(&folder.join(STATE)).ok()?.size_bytes);
        }
        // Without `Peers`, the file is not from hashicorp/raft, and its members may be meant to differ.
        let voters = meta::peers(&bytes).filter(|all| (1..=MEMBERS_MAX).contains(&all.len()));
        if let Some(voters) = voters.filter(|_| (1..=MEMBERS_MAX).contains(&named.servers.len())) {
            let mut servers = named.servers.clone();
            correct_suffrage(&mut servers, &voters);
            self.correct_own_id(&mut servers, members::in_log(snapshot, log), own_id);
            if servers != named.servers {
                let servers = servers.iter().map(|it| {
                    json!({"Suffrage": u8::from(it.suffrage != Suffrage::Voter), "ID": it.id, "Address": it.address})
                });
                set(&mut object, "Configuration", json!({"Servers": Vec::from_iter(servers)}));
            }
            // With 0 a server never stands for election. A start with a `peers.json` writes 1 too.
            set(&mut object, "ConfigurationIndex", named.membership_index.0.max(1));
        }
        let text = object.to_string();
        let right = meta::read(text.as_bytes()).ok()?;
        (right != found).then_some(Correction { found, right, text })
    }

    fn correct_own_id(&self, servers: &mut [Server], in_log: &[Server], own_id: Option<&str>) {
        // Names such as n1 and n2 differ in one byte on purpose.
        let is_missing = |own: &&str| is_uuid(own) && servers.iter().all(|it| it.id != *own);
        let Some(own) = own_id.filter(is_missing) else { return };
        // Otherwise `node-id` may be the file that has changed.
        let is_confirmed =
            self.list.iter().flat_map(|it| &it.servers).chain(in_log).any(|it| it.id == own);
        for server in servers {
            let is_wrong = is_confirmed || !is_uuid(&server.id);
            if is_wrong && differ_in_one_byte(own, &server.id) {
                own.clone_into(&mut server.id);
            }
        }
    }
}

impl Correction {
    /// It has an index if the server goes on from a wrong one.
    fn finding(&self, is_needed: bool, are_members_in_force: bool) -> Finding {
        let Correction { found, right, .. } = self;
        if (found.term, found.index) != (right.term, right.index) {
            let words = format!(
                "{META} records that the snapshot ends at entry {} of term {}, but it was taken \
                 at entry {} of term {}",
                found.index, found.term, right.index, right.term
            );
            let mut finding = Finding::note(Code::BROKEN_SNAPSHOT, words);
            finding.index = (is_needed && found.index != right.index).then_some(right.index);
            return finding;
        }
        let has_other_voters = found.membership_index.0 == 0
            || members::voters(&found.servers) != members::voters(&right.servers);
        if are_members_in_force && has_other_voters && !right.servers.is_empty() {
            return members::changed(META, &right.servers);
        }
        let words = if found.size_bytes == right.size_bytes {
            format!("the members in {META} have changed since the snapshot was taken")
        } else {
            format!(
                "{META} records the size {}, but the state is intact with {} bytes, so no other \
                 node can receive it",
                found.size_bytes, right.size_bytes
            )
        };
        Finding::note(Code::BROKEN_SNAPSHOT, words).as_severity(Severity::Warning)
    }
}

fn set(object: &mut Value, name: &str, value: impl Into<Value>) {
    if let Some(fields) = object.as_object_mut() {
        fields.insert(name.to_owned(), value.into());
    }
}

/// Go skips a field whose name has changed, and takes its value for zero.
fn correct_names(object: &mut Value) {
    rename(object, &FIELDS);
    if let Some(configuration) = object.get_mut("Configuration") {
        rename(configuration, &["Servers"]);
    }
    for server in object.pointer_mut(SERVERS).and_then(Value::as_array_mut).into_iter().flatten() {
        rename(server, &["Suffrage", "ID", "Address"]);
    }
}

fn rename(object: &mut Value, names: &[&str]) {
    let Some(fields) = object.as_object_mut() else { return };
    for name in names {
        let is_near = |it: &&String| it.eq_ignore_ascii_case(name) || differ_in_one_byte(it, name);
        let near = fields.keys().find(is_near).filter(|_| !fields.contains_key(*name)).cloned();
        if let Some(value) = near.and_then(|near| fields.remove(&near)) {
            fields.insert((*name).to_owned(), value);
        }
    }
}

/// The name of the `folder`, the ID and the two numbers each give the position. Two outvote the third.
fn correct_position(object: &mut Value, meta: &Meta, folder: &str) {
    let Some((term, index)) = position_in(folder) else { return };
    let numbers = (meta.term.0, meta.index.0);
    if meta.id == folder {
        set(object, "Term", term);
        set(object, "Index", index);
    } else if numbers == (term, index) && position_in(&meta.id) != Some(numbers) {
        set(object, "ID", folder);
    }
}

/// Term and index in the name TERM-INDEX-TIME.
pub(super) fn position_in(name: &str) -> Option<(u64, u64)> {
    let parts: Vec<u64> = name.split('-').map(|part| part.parse().ok()).collect::<Option<_>>()?;
    let [term, index, _] = parts[..] else { return None };
    Some((term, index))
}

/// `voters` are the addresses in `Peers`. Consul looks these up anew, so they need not all fit.
fn correct_suffrage(servers: &mut [Server], voters: &[String]) {
    let fitting = servers.iter().filter(|it| voters.contains(&it.address)).count();
    if fitting == voters.len() && fitting != members::voters(servers).len() {
        for server in servers {
            let is_voter = voters.contains(&server.address);
            server.suffrage = if is_voter { Suffrage::Voter } else { Suffrage::Nonvoter };
        }
    }
}

pub(super) fn rewrite(file: &Path, text: &str) -> Remedy {
    let procedure = Procedure::new(CORRECT_META, Loss::Nothing).local();
    procedure.change("overwrite the file with the corrected text", [writing(file, text)]).into()
}

/// The remedy for a `meta.json` that should have the checksum `crc`.
pub(super) fn with_checksum(fs: &dyn Fs, file: &Path, crc: u64) -> Option<Remedy> {
    let mut object = Value::Object(meta::object(&read(fs, file)?).ok()?);
    *object.get_mut("CRC")? = BASE64.encode(&crc.to_be_bytes()).into();
    Some(correct_checksum(writing(file, &object.to_string())))
}

fn writing(file: &Path, text: &str) -> Action {
    Action::Write { file: file.to_owned(), bytes: text.into() }
}
