//! The nodes, services, checks and sessions, as far as they decide what happens to keys
//! (`agent/consul/state/catalog.go` and `session.go`). Consul ignores the case of all their names.

use std::collections::{BTreeMap, BTreeSet};

use crate::servers::consul::model::{
    CatalogVerb, Check, Node, Registration, Service, Session, Stamp, Target,
};
use crate::servers::keys::{Cause, Command, Doubt, Truth};
use raftlog_model::LogIndex;

/// The check by which gossip says whether a node is alive.
const SERF_CHECK: &str = "serfhealth";
/// Stands for the sessions that may have locked keys during a gap. A plain write keeps such a lock.
pub(super) const UNKNOWN_SESSION: &str = "?";

fn name_of(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).to_lowercase()
}

/// The bounds of a `ModifyIndex`. A write that changes nothing keeps it, and raftlog does not compare all fields.
#[derive(Clone, Copy)]
struct Changed {
    lowest: u64,
    highest: u64,
}

impl Changed {
    fn after_write(old: Option<Changed>, index: LogIndex) -> Changed {
        Changed { lowest: old.map_or(index.0, |it| it.lowest), highest: index.0 }
    }

    /// The snapshots of older releases lack the index of a node.
    fn in_snapshot(stamp: Stamp, snapshot: LogIndex) -> Changed {
        match stamp.changed {
            0 => Changed { lowest: 1, highest: snapshot.0 },
            index => Changed { lowest: index, highest: index },
        }
    }
}

struct KnownCheck {
    service: String,
    is_critical: bool,
    follows_session: bool,
    changed: Changed,
}

struct KnownNode {
    /// With its case.
    name: Vec<u8>,
    id: String,
    changed: Changed,
    services: BTreeMap<String, Changed>,
    checks: BTreeMap<String, KnownCheck>,
    /// Set if the node may not exist, or may have other services and checks.
    doubt: Option<Doubt>,
}

impl KnownNode {
    fn new(node: &Node<'_>, changed: Changed) -> KnownNode {
        let (services, checks, doubt) = Default::default();
        KnownNode {
            name: node.name.to_vec(),
            id: name_of(node.id),
            changed,
            services,
            checks,
            doubt,
        }
    }

    /// A copy without its services and checks, of which it may have thousands.
    fn head(&self) -> KnownNode {
        let (name, id, (services, checks)) =
            (self.name.clone(), self.id.clone(), Default::default());
        KnownNode { name, id, services, checks, ..*self }
    }
}

/// What a part of a node was before a change.
enum Old {
    Node(Option<KnownNode>),
    Head(KnownNode),
    Service(String, Option<Changed>),
    Check(String, Option<KnownCheck>),
}

/// Sets or removes an element, and returns the old one.
fn replace<T>(all: &mut BTreeMap<String, T>, id: &str, new: Option<T>) -> Option<T> {
    match new {
        Some(new) => all.insert(id.to_owned(), new),
        None => all.remove(id),
    }
}

impl KnownCheck {
    fn new(check: &Check<'_>, changed: Changed) -> KnownCheck {
        let Check { is_critical, follows_session, .. } = *check;
        KnownCheck { service: name_of(check.service), is_critical, follows_session, changed }
    }
}

#[derive(Clone)]
struct KnownSession {
    node: String,
    checks: Vec<String>,
    deletes_keys: bool,
    precedes_gap: bool,
    /// Set if it may not exist.
    doubt: Option<Doubt>,
}

impl KnownSession {
    fn new(session: &Session<'_>, doubt: Option<Doubt>) -> KnownSession {
        let checks = session.checks.iter().map(|it| name_of(it)).collect();
        let deletes_keys = session.behavior == b"delete";
        KnownSession {
            node: name_of(session.node),
            checks,
            deletes_keys,
            precedes_gap: false,
            doubt,
        }
    }
}

/// A session that a request ends.
pub(super) struct Ended {
    pub id: String,
    pub deletes_keys: bool,
    pub is_certain: Truth,
}

#[derive(Default)]
pub(in crate::servers) struct Catalog {
    nodes: BTreeMap<String, KnownNode>,
    /// The name of the node that has last had each id.
    names: BTreeMap<String, String>,
    sessions: BTreeMap<String, KnownSession>,
    /// The node and the id of each session.
    by_node: BTreeSet<(String, String)>,
    /// Set after a gap, which may have created any node or session.
    gap: Option<Doubt>,
}

impl Catalog {
    /// Takes a record of the snapshot at `index`.
    pub fn load(
        &mut self,
        Registration { node, service, checks, .. }: &Registration<'_>,
        index: LogIndex,
    ) {
        if node.stamp.is_elsewhere {
            return;
        }
        self.names.insert(name_of(node.id), name_of(node.name));
        let known = self.nodes.entry(name_of(node.name));
        let known =
            known.or_insert_with(|| KnownNode::new(node, Changed::in_snapshot(node.stamp, index)));
        if let Some(service) = service.filter(|it| !it.stamp.is_elsewhere) {
            known.services.insert(name_of(service.id), Changed::in_snapshot(service.stamp, index));
        }
        for check in checks.iter().filter(|it| !it.stamp.is_elsewhere) {
            let changed = Changed::in_snapshot(check.stamp, index);
            known.checks.insert(name_of(check.id), KnownCheck::new(check, changed));
        }
    }

    /// As [`Catalog::load`].
    pub fn load_session(&mut self, session: &Session<'_>, index: LogIndex) {
        let doubt =
            session.is_elsewhere.then_some(Doubt { entry: index, cause: Cause::Unrecorded });
        self.set_session(name_of(session.id), Some(KnownSession::new(session, doubt)));
    }

    /// Takes note of a gap. The behaviour of a session never changes, so it stays known.
    pub fn forget(&mut self) {
        self.gap = Some(Doubt::GAP);
        self.nodes.clear();
        self.names.clear();
        for session in self.sessions.values_mut() {
            (session.doubt, session.precedes_gap) = (self.gap, true);
        }
    }

    pub fn is_deleting_session(&self, id: &str) -> bool {
        self.sessions.get(&id.to_lowercase()).is_some_and(|it| it.deletes_keys)
    }

    /// Returns the old node.
    fn set_node(&mut self, name: &str, node: Option<KnownNode>) -> Option<KnownNode> {
        let old = self.nodes.remove(name);
        if let Some(old) = &old
            && self.names.get(&old.id).is_some_and(|it| it == name)
        {
            self.names.remove(&old.id);
        }
        if let Some(node) = node {
            self.names.insert(node.id.clone(), name.to_owned());
            self.nodes.insert(name.to_owned(), node);
        }
        old
    }

    /// Sets a node, which keeps the services and checks that it has.
    fn set_head(&mut self, name: &str, mut head: KnownNode) -> Old {
        let mut old = self.set_node(name, None);
        if let Some(old) = &mut old {
            std::mem::swap(&mut head.services, &mut old.services);
            std::mem::swap(&mut head.checks, &mut old.checks);
        }
        self.set_node(name, Some(head));
        old.map_or(Old::Node(None), Old::Head)
    }

    fn take_back(&mut self, name: &str, old: Old) {
        match (old, self.nodes.get_mut(name)) {
            (Old::Node(node), _) => _ = self.set_node(name, node),
            (Old::Head(head), _) => _ = self.set_head(name, head),
            (Old::Service(id, old), Some(node)) => _ = replace(&mut node.services, &id, old),
            (Old::Check(id, old), Some(node)) => _ = replace(&mut node.checks, &id, old),
            (Old::Service(..) | Old::Check(..), None) => {}
        }
    }

    fn set_session(&mut self, id: String, session: Option<KnownSession>) {
        if let Some(old) = self.sessions.remove(&id) {
            self.by_node.remove(&(old.node, id.clone()));
        }
        if let Some(session) = session {
            self.by_node.insert((session.node.clone(), id.clone()));
            self.sessions.insert(id, session);
        }
    }
}

/// The changes of one request. Each method returns whether its operation succeeds.
pub(super) struct Edit<'e> {
    catalog: &'e mut Catalog,
    command: &'e Command<'e>,
    /// The changes of nodes in their order, each with the name of its node.
    old_nodes: Vec<(String, Old)>,
    /// What the changed sessions were before.
    old_sessions: BTreeMap<String, Option<KnownSession>>,
    ended: Vec<Ended>,
}

impl<'e> Edit<'e> {
    pub fn new(catalog: &'e mut Catalog, command: &'e Command<'e>) -> Edit<'e> {
        let (old_nodes, old_sessions, ended) = Default::default();
        Edit { catalog, command, old_nodes, old_sessions, ended }
    }

    /// The sessions that have ended since the last call.
    pub fn take_ended(&mut self) -> Vec<Ended> {
        std::mem::take(&mut self.ended)
    }

    /// Keeps the changes if the request `happens`, and takes them back if it does not.
    pub fn finish(self, happens: Truth) {
        if happens == Truth::Yes {
            return;
        }
        let (catalog, doubt) = (self.catalog, happens.doubt());
        let names: BTreeSet<String> = self.old_nodes.iter().map(|(name, _)| name.clone()).collect();
        let stays = |name: &&String| doubt.is_some() && catalog.nodes.contains_key(*name);
        let staying: BTreeSet<&String> = names.iter().filter(stays).collect();
        for (name, old) in self.old_nodes.into_iter().rev() {
            if !staying.contains(&name) {
                catalog.take_back(&name, old);
            }
        }
        for name in names.iter().filter(|_| doubt.is_some()) {
            let node = catalog.set_node(name, None);
            catalog.set_node(name, node.map(|it| KnownNode { doubt, ..it }));
        }
        for (id, old) in self.old_sessions {
            let either = || catalog.sessions.get(&id).cloned().or(old.clone());
            let kept =
                if doubt.is_some() { either().map(|it| KnownSession { doubt, ..it }) } else { old };
            catalog.set_session(id, kept);
        }
    }

    /// What `holds` says about a node. It does not hold for one that is missing.
    fn of_node(&self, name: &str, holds: impl FnOnce(&KnownNode) -> Truth) -> Truth {
        let node = self.catalog.nodes.get(name);
        let doubt = self.catalog.gap.or(node.and_then(|it| it.doubt));
        doubt.map_or_else(|| node.map_or(Truth::No, holds), Truth::Maybe)
    }

    fn replace_head(&mut self, name: &str, head: KnownNode) {
        self.old_nodes.push((name.to_owned(), self.catalog.set_head(name, head)));
    }

    fn replace_service(&mut self, name: &str, id: &str, new: Option<Changed>) {
        if let Some(node) = self.catalog.nodes.get_mut(name) {
            let old = replace(&mut node.services, id, new);
            self.old_nodes.push((name.to_owned(), Old::Service(id.to_owned(), old)));
        }
    }

    fn replace_check(&mut self, name: &str, id: &str, new: Option<KnownCheck>) {
        if let Some(node) = self.catalog.nodes.get_mut(name) {
            let old = replace(&mut node.checks, id, new);
            self.old_nodes.push((name.to_owned(), Old::Check(id.to_owned(), old)));
        }
    }

    fn replace_session(&mut self, id: &str, new: Option<KnownSession>) {
        self.old_sessions
            .entry(id.to_owned())
            .or_insert_with(|| self.catalog.sessions.get(id).cloned());
        self.catalog.set_session(id.to_owned(), new);
    }

    pub fn has_session(&self, id: &[u8]) -> Truth {
        let session = self.catalog.sessions.get(&name_of(id));
        session.map_or(Truth::unless(self.catalog.gap, false), |it| Truth::unless(it.doubt, true))
    }

    pub fn create_session(&mut self, session: &Session<'_>) -> Truth {
        let new = KnownSession::new(session, None);
        let is_healthy = |node: &KnownNode, id| match node.checks.get(id) {
            Some(check) if check.follows_session => self.command.maybe(Cause::Release),
            check => check.is_some_and(|it| !it.is_critical).into(),
        };
        let has_checks = match session.is_elsewhere {
            true => self.command.maybe(Cause::Unrecorded),
            false => self.of_node(&new.node, |node| {
                new.checks.iter().fold(Truth::Yes, |all, id| all.and(is_healthy(node, id)))
            }),
        };
        self.replace_session(&name_of(session.id), Some(new));
        has_checks.and(matches!(session.behavior, b"" | b"release" | b"delete").into())
    }

    pub fn destroy_session(&mut self, id: &[u8]) -> Truth {
        let known = self.catalog.sessions.get(&name_of(id));
        if known.is_none_or(|it| it.precedes_gap && it.deletes_keys) {
            self.end_unknown_sessions();
        }
        self.end_session(name_of(id), Truth::Yes);
        Truth::Yes
    }

    fn end_unknown_sessions(&mut self) {
        if let Some(is_certain) = self.catalog.gap.map(Truth::Maybe) {
            self.ended.push(Ended { id: UNKNOWN_SESSION.into(), deletes_keys: true, is_certain });
        }
    }

    fn end_session(&mut self, id: String, is_certain: Truth) {
        let Some(session) = self.catalog.sessions.get(&id).cloned() else { return };
        let deletes_keys = session.deletes_keys;
        let doubted = is_certain.doubt().map(|it| KnownSession { doubt: Some(it), ..session });
        self.replace_session(&id, doubted);
        self.ended.push(Ended { id, deletes_keys, is_certain });
    }

    fn end_sessions(
        &mut self,
        node: &str,
        ends: impl Fn(&KnownSession) -> bool,
        is_certain: Truth,
    ) {
        self.end_unknown_sessions();
        let from_node = self.catalog.by_node.range((node.to_owned(), String::new())..);
        let ids = from_node.take_while(|(of, _)| of == node).map(|(_, id)| id);
        let ids = ids.filter(|id| self.catalog.sessions.get(*id).is_some_and(&ends));
        for id in ids.cloned().collect::<Vec<_>>() {
            self.end_session(id, is_certain);
        }
    }

    pub fn register(&mut self, registration: &Registration<'_>) -> Truth {
        let Registration { node, keeps_node, service, checks } = registration;
        if node.stamp.is_elsewhere {
            return Truth::Yes;
        }
        let name = name_of(node.name);
        let mut succeeds = match *keeps_node && self.catalog.nodes.contains_key(&name) {
            true => self.of_node(&name, |_| Truth::Yes),
            false => self.set_node(node),
        };
        if let Some(service) = service.filter(|it| !it.stamp.is_elsewhere) {
            succeeds = succeeds.and(self.set_service(&service));
        }
        for check in checks.iter().filter(|it| !it.stamp.is_elsewhere) {
            let is_of_node = self.has_same_name(check.node, node.name);
            succeeds = succeeds.and(is_of_node).and(self.set_check(check));
        }
        succeeds
    }

    /// Older releases mind the case of a node's name in some places.
    fn has_same_name(&self, one: &[u8], other: &[u8]) -> Truth {
        let but_for_case = Truth::from(name_of(one) == name_of(other));
        Truth::from(one == other).or(but_for_case.and(self.command.maybe(Cause::Release)))
    }

    pub fn deregister(&mut self, target: &Target<'_>) -> Truth {
        let node = name_of(target.node);
        match (target.service, target.check) {
            _ if target.is_elsewhere => {}
            ([], []) => self.delete_node(&node, Truth::Yes),
            ([], check) => self.delete_check(&node, &name_of(check)),
            (service, _) => self.delete_service(&node, &name_of(service)),
        }
        Truth::Yes
    }

    fn set_node(&mut self, node: &Node<'_>) -> Truth {
        let (name, id) = (name_of(node.name), name_of(node.id));
        let with_id = self.catalog.names.get(&id).filter(|_| !id.is_empty()).cloned();
        let is_renamed = with_id.as_ref().is_some_and(|old| *old != name);
        // A node that is alive keeps its name from a node with another id.
        let is_taken = self.of_node(&name, |other| {
            let is_alive = other.checks.get(SERF_CHECK).is_some_and(|it| !it.is_critical);
            (other.id != id && is_alive && (is_renamed || !other.id.is_empty())).into()
        });
        let mut succeeds = Truth::from(id.is_empty()).or(!is_taken);
        if let Some(old_name) = with_id {
            let keeps_name =
                self.of_node(&old_name, |old| self.has_same_name(&old.name, node.name));
            succeeds = succeeds.and(self.of_node(&old_name, |_| Truth::Yes));
            self.delete_node(&old_name, !keeps_name);
        } else if !id.is_empty() {
            // It may rename a node from a gap.
            self.end_unknown_sessions();
        }
        let old = self.catalog.nodes.get(&name);
        let changed = Changed::after_write(old.map(|it| it.changed), self.command.index);
        let doubt = old.and_then(|it| it.doubt);
        self.replace_head(&name, KnownNode { doubt, ..KnownNode::new(node, changed) });
        succeeds
    }

    fn delete_node(&mut self, name: &str, happens: Truth) {
        match (happens, self.catalog.nodes.get(name).map(KnownNode::head)) {
            (Truth::No, _) => return,
            (_, None) => {}
            (Truth::Maybe(doubt), Some(head)) => {
                self.replace_head(name, KnownNode { doubt: Some(doubt), ..head });
            }
            (Truth::Yes, Some(_)) => {
                let old = self.catalog.set_node(name, None);
                self.old_nodes.push((name.to_owned(), Old::Node(old)));
            }
        }
        self.end_sessions(name, |_| true, happens);
    }

    fn set_service(&mut self, service: &Service<'_>) -> Truth {
        let (name, id, index) = (name_of(service.node), name_of(service.id), self.command.index);
        let old = self.catalog.nodes.get(&name).and_then(|node| node.services.get(&id)).copied();
        self.replace_service(&name, &id, Some(Changed::after_write(old, index)));
        self.of_node(&name, |_| Truth::Yes).and(service.has_valid_meta.into())
    }

    fn delete_service(&mut self, name: &str, id: &str) {
        self.replace_service(name, id, None);
        self.end_unknown_sessions();
        let Some(node) = self.catalog.nodes.get(name) else { return };
        if let Some(doubt) = node.doubt {
            // Any check may belong to the service.
            return self.end_sessions(name, |it| !it.checks.is_empty(), Truth::Maybe(doubt));
        }
        let checks = node.checks.iter().filter(|(_, check)| check.service == id);
        for check in checks.map(|(check, _)| check.clone()).collect::<Vec<_>>() {
            self.delete_check(name, &check);
        }
    }

    fn set_check(&mut self, check: &Check<'_>) -> Truth {
        let (name, id, index) = (name_of(check.node), name_of(check.id), self.command.index);
        let old = self.catalog.nodes.get(&name).and_then(|node| node.checks.get(&id));
        let alike = old.filter(|old| old.is_critical == check.is_critical);
        let changed = Changed::after_write(alike.map(|old| old.changed), index);
        self.replace_check(&name, &id, Some(KnownCheck::new(check, changed)));
        if check.is_critical {
            self.end_sessions(&name, |it| it.checks.contains(&id), Truth::Yes);
        }
        let service = name_of(check.service);
        self.of_node(&name, |node| {
            (service.is_empty() || node.services.contains_key(&service)).into()
        })
    }

    fn delete_check(&mut self, name: &str, id: &str) {
        self.replace_check(name, id, None);
        self.end_sessions(name, |session| session.checks.iter().any(|it| it == id), Truth::Yes);
    }

    /// Whether the condition of an operation in a transaction holds. `find` looks for its subject in the node.
    fn allows(
        &self,
        (verb, stamp): (CatalogVerb, Stamp),
        node: &str,
        find: impl Fn(&KnownNode) -> Option<Changed>,
    ) -> Truth {
        let exists = self.of_node(node, |it| find(it).is_some().into());
        let has_index = self.of_node(node, |it| match find(it) {
            Some(Changed { lowest, highest }) if (lowest..=highest).contains(&stamp.changed) => {
                Truth::from(lowest == highest).or(self.command.maybe(Cause::Unrecorded))
            }
            _ => Truth::No,
        });
        match verb {
            _ if stamp.is_elsewhere => self.command.maybe(Cause::Unrecorded),
            CatalogVerb::Set | CatalogVerb::Delete => Truth::Yes,
            CatalogVerb::Get => exists,
            CatalogVerb::Cas if stamp.changed == 0 => !exists,
            CatalogVerb::Cas | CatalogVerb::DeleteCas => has_index,
            CatalogVerb::Unknown => self.command.maybe(Cause::UnknownRequest),
        }
    }

    /// Older releases drop the error of some writes in a transaction, which then goes on.
    fn or_ignored(&self, succeeds: Truth) -> Truth {
        succeeds.or(self.command.maybe(Cause::Release))
    }

    pub fn on_node(&mut self, verb: CatalogVerb, node: &Node<'_>) -> Truth {
        let name = match verb {
            CatalogVerb::Get if !node.id.is_empty() => {
                self.catalog.names.get(&name_of(node.id)).cloned().unwrap_or_default()
            }
            _ => name_of(node.name),
        };
        let is_allowed = self.allows((verb, node.stamp), &name, |it| Some(it.changed));
        is_allowed.and(match verb {
            _ if node.stamp.is_elsewhere => Truth::Yes,
            CatalogVerb::Set => self.set_node(node),
            CatalogVerb::Cas => {
                let succeeds = self.set_node(node);
                self.or_ignored(succeeds)
            }
            CatalogVerb::Delete | CatalogVerb::DeleteCas => {
                self.delete_node(&name, Truth::Yes);
                Truth::Yes
            }
            CatalogVerb::Get | CatalogVerb::Unknown => Truth::Yes,
        })
    }

    pub fn on_service(&mut self, verb: CatalogVerb, service: &Service<'_>) -> Truth {
        let (node, id) = (name_of(service.node), name_of(service.id));
        let is_allowed =
            self.allows((verb, service.stamp), &node, |it| it.services.get(&id).copied());
        is_allowed.and(match verb {
            _ if service.stamp.is_elsewhere => Truth::Yes,
            CatalogVerb::Set | CatalogVerb::Cas => {
                let succeeds = self.set_service(service);
                self.or_ignored(succeeds)
            }
            CatalogVerb::Delete | CatalogVerb::DeleteCas => {
                self.delete_service(&node, &id);
                Truth::Yes
            }
            CatalogVerb::Get | CatalogVerb::Unknown => Truth::Yes,
        })
    }

    pub fn on_check(&mut self, verb: CatalogVerb, check: &Check<'_>) -> Truth {
        let (node, id) = (name_of(check.node), name_of(check.id));
        let is_allowed =
            self.allows((verb, check.stamp), &node, |it| Some(it.checks.get(&id)?.changed));
        is_allowed.and(match verb {
            _ if check.stamp.is_elsewhere => Truth::Yes,
            CatalogVerb::Set => self.set_check(check),
            CatalogVerb::Cas => {
                let succeeds = self.set_check(check);
                self.or_ignored(succeeds)
            }
            CatalogVerb::Delete | CatalogVerb::DeleteCas => {
                self.delete_check(&node, &id);
                Truth::Yes
            }
            CatalogVerb::Get | CatalogVerb::Unknown => Truth::Yes,
        })
    }
}
