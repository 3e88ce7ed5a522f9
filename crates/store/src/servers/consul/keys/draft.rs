//! What one request does to the keys (`agent/consul/state/kvs.go`). Each operation sees the earlier ones, but
//! nothing is written until it is known whether all succeed.

use std::collections::BTreeMap;

use crate::api::StoreError;
use crate::servers::consul::keys::catalog::{Ended, UNKNOWN_SESSION};
use crate::servers::consul::model::{DirEntry, KeyOperation, Verb};
use crate::servers::keys::{Cause, Command, Keys, Record, Span, Truth};

enum Effect {
    Write(Vec<u8>, Record),
    Delete(Vec<u8>),
    DeleteTree(Vec<u8>),
    End(Ended),
}

pub(super) struct Draft<'d> {
    keys: &'d mut Keys,
    command: &'d Command<'d>,
    effects: Vec<Effect>,
    /// The position of the last effect that names each key.
    by_key: BTreeMap<Vec<u8>, usize>,
    /// The positions of the effects that may reach any key.
    wide: Vec<usize>,
}

/// The record of a key after the end of a session that holds it, or may hold it.
fn after_end(ended: &Ended, record: Record, command: &Command<'_>) -> Option<Record> {
    let is_held = Truth::unless(record.any_doubt(), record.holder.eq_ignore_ascii_case(&ended.id));
    match (is_held.and(ended.is_certain), ended.deletes_keys) {
        (Truth::No, _) => Some(record),
        (Truth::Yes, true) => None,
        (Truth::Yes, false) => {
            let (changed, entry) = (command.index.0, Some(command.index));
            Some(Record { holder: String::new(), changed, entry, ..record })
        }
        (Truth::Maybe(doubt), true) => Some(record.perhaps_deleted(doubt)),
        (Truth::Maybe(doubt), false) => Some(Record { past_doubt: Some(doubt), ..record }),
    }
}

impl<'d> Draft<'d> {
    pub fn new(keys: &'d mut Keys, command: &'d Command<'d>) -> Draft<'d> {
        Draft { keys, command, effects: Vec::new(), by_key: BTreeMap::new(), wide: Vec::new() }
    }

    pub fn end_sessions(&mut self, ended: Vec<Ended>) {
        ended.into_iter().for_each(|it| self.push(Effect::End(it)));
    }

    fn push(&mut self, effect: Effect) {
        let at = self.effects.len();
        match &effect {
            Effect::Write(key, _) | Effect::Delete(key) => _ = self.by_key.insert(key.clone(), at),
            Effect::DeleteTree(_) | Effect::End(_) => self.wide.push(at),
        }
        self.effects.push(effect);
    }

    fn get(&self, key: &[u8]) -> Result<Option<Record>, StoreError> {
        let own = self.by_key.get(key);
        let later = self.wide.iter().skip(self.wide.partition_point(|at| Some(at) < own));
        let effects = own.into_iter().chain(later).filter_map(|at| self.effects.get(*at));
        Ok(effects.fold(self.keys.get(key)?, |record, effect| match effect {
            Effect::Write(_, new) => Some(new.clone()),
            Effect::Delete(_) => None,
            Effect::DeleteTree(prefix) if key.starts_with(prefix) => None,
            Effect::End(ended) => after_end(ended, record?, self.command),
            Effect::DeleteTree(_) => record,
        }))
    }

    /// Returns whether `operation` succeeds. `has_session` is about the session that it names.
    pub fn add(
        &mut self,
        operation: &KeyOperation<'_>,
        has_session: Truth,
    ) -> Result<Truth, StoreError> {
        let (verb, entry) = (operation.verb, &operation.entry);
        if entry.is_elsewhere {
            return Ok(Truth::from(!verb.may_fail()).or(self.command.maybe(Cause::Unrecorded)));
        }
        let old = self.get(entry.key)?;
        let exists = Record::exists(old.as_ref());
        let of_old = |holds: &dyn Fn(&Record) -> bool| {
            old.as_ref().map_or(Truth::No, |it| Truth::unless(it.any_doubt(), holds(it)))
        };
        let has_index = of_old(&|it| it.changed == entry.changed);
        let is_own = of_old(&|it| it.holder.as_bytes() == entry.session);
        let succeeds = match verb {
            Verb::Set | Verb::Delete | Verb::DeleteTree | Verb::GetTree => Truth::Yes,
            Verb::Cas if entry.changed == 0 => !exists,
            Verb::Cas | Verb::CheckIndex => has_index,
            Verb::DeleteCas => has_index.or(!exists),
            Verb::Lock => has_session
                .and(!of_old(&|it| !it.holder.is_empty() && it.holder.as_bytes() != entry.session)),
            Verb::Unlock => is_own.and((!entry.session.is_empty()).into()),
            Verb::CheckSession => is_own,
            Verb::Get => exists,
            Verb::CheckNotExists => !exists,
            // Older releases fail at this verb.
            Verb::GetOrEmpty => self.command.maybe(Cause::Release),
            Verb::Unknown => self.command.maybe(Cause::UnknownRequest),
        };
        let key = entry.key.to_vec();
        let effect = match operation.span() {
            _ if verb.only_reads() => None,
            Span::Prefix(_) => Some(Effect::DeleteTree(key)),
            _ if verb.deletes() => Some(Effect::Delete(key)),
            _ => self.written(verb, entry, old)?.map(|new| Effect::Write(key, new)),
        };
        if let Some(effect) = effect {
            self.push(effect);
        }
        Ok(succeeds)
    }

    /// The record after a write that succeeds. `None` if it changes nothing, and so keeps the key's index.
    fn written(
        &self,
        verb: Verb,
        entry: &DirEntry<'_>,
        old: Option<Record>,
    ) -> Result<Option<Record>, StoreError> {
        let index = self.command.index.0;
        let (old_holder, old_locks) = old.as_ref().map_or(("", 0), |it| (&it.holder, it.count));
        let (holder, count) = match verb {
            Verb::Lock => {
                let is_new = old_holder.as_bytes() != entry.session;
                let locks = old_locks.saturating_add(is_new.into());
                (String::from_utf8_lossy(entry.session).into_owned(), locks)
            }
            Verb::Unlock => (String::new(), old_locks),
            _ => (old_holder.to_owned(), entry.locks),
        };
        let new = Record {
            changed: index,
            created: old.as_ref().map_or(index, |it| it.created),
            count,
            flags: entry.flags,
            holder,
            past_doubt: old.as_ref().and_then(Record::any_doubt),
            ..self.command.record_of(entry.value)
        };
        let may_be_same = |old: &Record| {
            old.any_doubt().is_none()
                && (old.count, old.flags, old.size_bytes) == (new.count, new.flags, new.size_bytes)
                && old.holder == new.holder
        };
        Ok(match old.filter(may_be_same) {
            Some(old) if (self.command.read_value)(&old)? == entry.value => None,
            _ => Some(new),
        })
    }

    /// Writes the effects, if the request `happens`. `succeeds` is the part of that which its conditions decide.
    pub fn finish(self, happens: Truth, succeeds: Truth) -> Result<(), StoreError> {
        let Draft { keys, command, effects, .. } = self;
        for effect in effects.into_iter().filter(|_| happens != Truth::No) {
            match effect {
                Effect::Write(key, record) => {
                    keys.write(&key, record.on_condition(succeeds), happens)?
                }
                Effect::Delete(key) => _ = keys.delete(Span::One(&key), happens)?,
                Effect::DeleteTree(prefix) => _ = keys.delete(Span::Prefix(&prefix), happens)?,
                Effect::End(ended) if ended.id == UNKNOWN_SESSION => keys.end_unknown_holder(),
                Effect::End(ended) => {
                    let ended = Ended { is_certain: ended.is_certain.and(happens), ..ended };
                    keys.each_held(&ended.id, &mut |keys, key, record| match after_end(
                        &ended, record, command,
                    ) {
                        Some(new) => keys.write(key, new, Truth::Yes),
                        None => keys.delete(Span::One(key), Truth::Yes).map(|_| ()),
                    })?;
                }
            }
        }
        Ok(())
    }
}
