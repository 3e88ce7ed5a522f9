//! Reads Consul's keys from a snapshot, and applies requests as `agent/consul/fsm` does.
//!
//! Consul checks ACLs and lock delays before it logs a request, so the state alone decides whether a logged one
//! succeeds. The catalog is a part of that state: a session ends with its node or one of its checks.

mod catalog;
mod draft;
mod restore;

use crate::api::StoreError;
use crate::servers::consul::model::{
    DirEntry, KVS, KeyOperation, Operation, REGISTER, Registration, Request, SESSION, Session,
};
use crate::servers::decoders::msgpack::field;
use crate::servers::decoders::names;
use crate::servers::keys::typed_records::{self, RecordKinds, TypedRecord};
use crate::servers::keys::{
    Cause, Command, Content, Doubt, KeyReader, Keys, Machine, Progress, Record, Start, StateFile,
    Truth, Value,
};
pub(in crate::servers) use catalog::Catalog;
use catalog::Edit;
use draft::Draft;
use raftlog_model::LogIndex;

const ELSEWHERE: &str = "keys outside the default namespace and partition are left out";

pub(super) static READER: KeyReader = KeyReader {
    content: Content::Values,
    change_unit: Some("index"),
    is_own_state,
    state_paths: &["raft/snapshots", "snapshots"],
    load,
    replays: true,
    earlier_point: None,
    restore: Some(&restore::RESTORE),
    // A record has the type of the request that writes it.
    records: Some(&RecordKinds { name: names::consul, name_fields: |_| &[] }),
    alias: None,
};

fn is_own_state(file: &StateFile) -> bool {
    typed_records::header(file).is_some_and(|header| field(&header, "LastIndex").is_some())
}

fn load(
    start: &Start<'_>,
    keys: &mut Keys,
    progress: &mut Progress<'_>,
) -> Result<Box<dyn Machine>, StoreError> {
    let mut catalog = Catalog::default();
    let Some(file) = start.file else { return Ok(Box::new(catalog)) };
    let mut first_broken = None;
    let unread = typed_records::each(file, progress, &mut |record| {
        let decodes = match record.kind {
            KVS => DirEntry::read(record.body).map(|it| load_key(it, &record, keys)).transpose()?,
            REGISTER if keys.is_replayed() => {
                Registration::read(record.body).map(|it| catalog.load(&it, start.index))
            }
            SESSION => Session::read(record.body).map(|it| catalog.load_session(&it, start.index)),
            _ => Some(()),
        };
        first_broken = first_broken.or(decodes.is_none().then_some(record.offset));
        Ok(())
    })?;
    if let Some(offset) = first_broken.or(unread) {
        let path = file.path.display();
        keys.doubt_all(format!(
            "{path} is damaged: the record at offset {offset} cannot be decoded"
        ));
    }
    Ok(Box::new(catalog))
}

fn load_key(entry: DirEntry<'_>, row: &TypedRecord<'_>, keys: &mut Keys) -> Result<(), StoreError> {
    if entry.is_elsewhere {
        keys.note(ELSEWHERE);
        return Ok(());
    }
    let at = match entry.value {
        [] => 0,
        value => value.as_ptr().addr() - row.body.as_ptr().addr(),
    };
    let record = Record {
        changed: entry.changed,
        created: entry.created,
        entry: Some(LogIndex(entry.changed)),
        count: entry.locks,
        flags: entry.flags,
        holder: String::from_utf8_lossy(entry.session).into_owned(),
        ..Record::new(Value::InState(row.offset + at as u64), entry.value.len() as u64)
    };
    keys.load(entry.key, Some(&record))
}

impl Machine for Catalog {
    fn resume(&mut self, _: &Start<'_>) -> Result<(), StoreError> {
        self.forget();
        Ok(())
    }

    fn deletes_keys_of(&self, holder: &str) -> bool {
        self.is_deleting_session(holder)
    }

    fn apply(&mut self, command: &Command<'_>, keys: &mut Keys) -> Result<(), StoreError> {
        let request = Request::read(command.payload);
        if request.key_operations().iter().any(|it| it.entry.is_elsewhere) {
            keys.note(ELSEWHERE);
        }
        if matches!(request, Request::Unknown) {
            keys.doubt_all(Doubt { entry: command.index, cause: Cause::UnknownRequest });
            return Ok(());
        }
        let (mut edit, mut draft) = (Edit::new(self, command), Draft::new(keys, command));
        let succeeds = carry_out(&request, command, &mut edit, &mut |operation, edit| {
            draft.end_sessions(edit.take_ended());
            draft.add(operation, edit.has_session(operation.entry.session))
        })?;
        draft.end_sessions(edit.take_ended());
        // What a damaged request has done is uncertain even if it fails as it stands.
        let happens = match command.is_applied {
            doubted @ Truth::Maybe(Doubt { cause: Cause::Damaged, .. }) => doubted,
            is_applied => is_applied.and(succeeds),
        };
        edit.finish(happens);
        draft.finish(happens, succeeds)
    }
}

/// Says whether an operation on a key succeeds.
type OnKey<'k> = dyn FnMut(&KeyOperation<'_>, &mut Edit<'_>) -> Result<Truth, StoreError> + 'k;

/// Returns whether `request` succeeds.
fn carry_out(
    request: &Request<'_>,
    command: &Command<'_>,
    edit: &mut Edit<'_>,
    on_key: &mut OnKey<'_>,
) -> Result<Truth, StoreError> {
    Ok(match request {
        Request::Key(operation) => on_key(operation, edit)?,
        Request::Transaction(operations) => {
            let mut all = Truth::Yes;
            for operation in operations {
                all = all.and(match operation {
                    Operation::Key(it) => on_key(it, edit)?,
                    Operation::Node(verb, node) => edit.on_node(*verb, node),
                    Operation::Service(verb, service) => edit.on_service(*verb, service),
                    Operation::Check(verb, check) => edit.on_check(*verb, check),
                    // Releases differ in what this does to the keys of the session.
                    Operation::DeleteSession(id) => {
                        edit.destroy_session(id).and(command.maybe(Cause::Release))
                    }
                    Operation::Other => command.maybe(Cause::UnknownRequest),
                });
            }
            all
        }
        Request::Register(registration) => edit.register(registration),
        Request::Deregister(target) => edit.deregister(target),
        Request::CreateSession(session) => edit.create_session(session),
        Request::DestroySession(id) => edit.destroy_session(id),
        Request::ApartFromKeys | Request::Housekeeping | Request::Other => Truth::Yes,
        Request::Unknown => command.maybe(Cause::UnknownRequest),
    })
}

impl Catalog {
    /// For a search that has no state and may begin in the middle of a log: the sessions that the next command
    /// may end, each with whether it does. Only a state shows a failure, so they outlive a request that may fail.
    pub fn follow(&mut self, payload: &[u8]) -> Vec<(Vec<u8>, bool)> {
        let (request, read_value) = (Request::read(payload), &|_: &Record| Ok(Vec::new()));
        let command = Command { index: LogIndex(0), payload, is_applied: Truth::Yes, read_value };
        let mut edit = Edit::new(self, &command);
        let succeeds = carry_out(&request, &command, &mut edit, &mut |operation, _| {
            Ok((!operation.verb.may_fail()).into())
        });
        let (succeeds, ended) = (matches!(succeeds, Ok(Truth::Yes)), edit.take_ended());
        edit.finish((succeeds || ended.is_empty()).into());
        // The catalog lacks the sessions from before the search.
        let named = match &request {
            Request::DestroySession(id) => vec![(id.to_vec(), true)],
            Request::Transaction(operations) => {
                let deleted = operations.iter().filter_map(|operation| match operation {
                    Operation::DeleteSession(id) => Some((id.to_vec(), succeeds)),
                    _ => None,
                });
                deleted.collect()
            }
            _ => Vec::new(),
        };
        let ended = ended.into_iter();
        ended
            .map(|it| (it.id.into_bytes(), succeeds && it.is_certain == Truth::Yes))
            .chain(named)
            .collect()
    }
}
