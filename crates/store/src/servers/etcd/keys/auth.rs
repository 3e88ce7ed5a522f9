//! The users and roles, as `server/auth/store.go` keeps them.

use std::collections::{BTreeMap, BTreeSet};

use crate::api::StoreError;
use crate::formats::etcd_wal::Database;
use crate::servers::etcd::request::{AuthChange, Keys, Sender, number_in, repeated};
use crate::servers::keys::{Doubt, Truth};

/// The user, and its role.
const ROOT: &[u8] = b"root";

type Name = Vec<u8>;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    Read,
    Write,
}

#[derive(Clone)]
struct Permission {
    /// The number of its type: 0 reads, 1 writes, and 2 does both.
    kind: u64,
    first: Vec<u8>,
    end: Vec<u8>,
}

impl Permission {
    fn read(message: &[u8]) -> Permission {
        let Keys { first, end } = Keys::of(message, [2, 3]);
        Permission { kind: number_in(message, 1), first: first.to_vec(), end: end.to_vec() }
    }

    fn keys(&self) -> Keys<'_> {
        Keys { first: &self.first, end: &self.end }
    }

    fn grants(&self, access: Access) -> bool {
        matches!((self.kind, access), (0, Access::Read) | (1, Access::Write) | (2, _))
    }

    fn is_for(&self, keys: Keys<'_>) -> bool {
        (self.first.as_slice(), self.end.as_slice()) == (keys.first, keys.end)
    }
}

/// Whether `keys` begin with a key, and end after it.
pub(super) fn is_proper(keys: Keys<'_>) -> bool {
    !keys.first.is_empty() && keys.contains(keys.first)
}

/// The first key after `keys`; `None` if they have no end.
fn end_of(keys: Keys<'_>) -> Option<Vec<u8>> {
    match keys.end {
        [] => Some([keys.first, &[0]].concat()),
        [0] => None,
        end => Some(end.to_vec()),
    }
}

pub(super) struct Auth {
    is_enabled: bool,
    /// Each change raises it, and a request with a lower one is refused.
    revision: u64,
    users: BTreeMap<Name, BTreeSet<Name>>,
    /// The permissions of a role ascend by their first key.
    roles: BTreeMap<Name, Vec<Permission>>,
    /// Set if the users and roles are not known.
    unknown: Option<Doubt>,
    /// Set if it is not known whether authentication is on.
    unknown_switch: Option<Doubt>,
}

impl Default for Auth {
    fn default() -> Auth {
        let (is_enabled, users, roles, unknown, unknown_switch) = Default::default();
        Auth { is_enabled, revision: 1, users, roles, unknown, unknown_switch }
    }
}

impl Auth {
    /// `None` if a page is damaged.
    pub fn of(database: &Database) -> Result<Option<Auth>, StoreError> {
        let mut auth = Auth {
            is_enabled: database.value("auth", "authEnabled")?.is_some_and(|it| it == [1]),
            revision: database.number("auth", "authRevision")?.unwrap_or_default().max(1),
            ..Auth::default()
        };
        let has_users = database.each_row("authUsers", &mut |name, user| {
            auth.users.insert(name.to_vec(), repeated(user, 3).map(<[u8]>::to_vec).collect());
            Ok(())
        })?;
        let has_roles = database.each_row("authRoles", &mut |name, role| {
            auth.roles.insert(name.to_vec(), repeated(role, 2).map(Permission::read).collect());
            Ok(())
        })?;
        Ok((has_users && has_roles).then_some(auth))
    }

    pub fn forget(&mut self, doubt: Doubt) {
        self.unknown.get_or_insert(doubt);
        self.unknown_switch.get_or_insert(doubt);
    }

    pub fn is_off(&self) -> Truth {
        Truth::unless(self.unknown_switch, !self.is_enabled)
    }

    /// Whether `sender` has seen a change of the users or roles that this machine has missed.
    pub fn is_behind(&self, sender: Sender<'_>) -> bool {
        sender.auth_revision > self.revision
    }

    fn has_root_role(&self, user: &[u8]) -> bool {
        self.users.get(user).is_some_and(|roles| roles.contains(ROOT))
    }

    /// Whether `sender` may change users and roles. The age of its token does not matter for that.
    pub fn is_admin(&self, sender: Sender<'_>) -> Truth {
        self.is_off().or(Truth::unless(self.unknown, self.has_root_role(sender.user)))
    }

    pub fn permits(&self, sender: Sender<'_>, keys: Keys<'_>, access: Access) -> Truth {
        let is_granted = || {
            sender.auth_revision >= self.revision
                && (self.has_root_role(sender.user) || self.covers(sender.user, keys, access))
        };
        match self.is_off() {
            Truth::Yes => Truth::Yes,
            is_off => is_off.or(Truth::unless(self.unknown, is_granted())),
        }
    }

    /// Whether the permissions of `user` together leave no gap in `keys`.
    fn covers(&self, user: &[u8], keys: Keys<'_>, access: Access) -> bool {
        let roles = self.users.get(user).into_iter().flatten();
        let all = roles.filter_map(|role| self.roles.get(role)).flatten();
        let granted = all.filter(|it| it.grants(access)).map(Permission::keys);
        let (mut reached, end) = (keys.first.to_vec(), end_of(keys));
        while let Some(next) = granted.clone().find(|it| it.contains(&reached)) {
            match end_of(next) {
                Some(further) if end.as_ref().is_none_or(|end| further < *end) => reached = further,
                _ => return true,
            }
        }
        false
    }

    /// `happens` says whether the request has passed the check of its sender.
    pub fn change(&mut self, change: AuthChange<'_>, happens: Truth) {
        match (change, happens.doubt().or(self.unknown)) {
            _ if happens == Truth::No => {}
            (AuthChange::Disable, Some(_)) if happens == Truth::Yes => {
                (self.is_enabled, self.unknown_switch) = (false, None);
            }
            (AuthChange::Enable | AuthChange::Disable, Some(doubt)) => self.forget(doubt),
            (_, Some(doubt)) => self.unknown = Some(doubt),
            (_, None) => {
                let is_raised = self.carry_out(change).unwrap_or(false);
                self.revision = self.revision.saturating_add(is_raised.into());
            }
        }
    }

    /// Returns whether the change raises the revision; `None` if its user or role does not exist.
    fn carry_out(&mut self, change: AuthChange<'_>) -> Option<bool> {
        fn add<T: Default>(all: &mut BTreeMap<Name, T>, name: &[u8]) -> bool {
            !name.is_empty()
                && !all.contains_key(name)
                && all.insert(name.to_vec(), T::default()).is_none()
        }
        Some(match change {
            AuthChange::Enable => {
                self.is_enabled |= self.has_root_role(ROOT);
                false
            }
            AuthChange::Disable => std::mem::take(&mut self.is_enabled),
            AuthChange::DeleteUser(ROOT)
            | AuthChange::DeleteRole(ROOT)
            | AuthChange::RevokeRole { user: ROOT, role: ROOT }
                if self.is_enabled =>
            {
                false
            }
            AuthChange::AddUser(name) => add(&mut self.users, name),
            AuthChange::AddRole(name) => add(&mut self.roles, name),
            AuthChange::DeleteUser(name) => self.users.remove(name).is_some(),
            AuthChange::ChangePassword(name) => self.users.contains_key(name),
            AuthChange::GrantRole { user, role } => {
                (role == ROOT || self.roles.contains_key(role))
                    && self.users.get_mut(user)?.insert(role.to_vec())
            }
            AuthChange::RevokeRole { user, role } => self.users.get_mut(user)?.remove(role),
            AuthChange::DeleteRole(name) => {
                self.roles.remove(name)?;
                for roles in self.users.values_mut() {
                    roles.remove(name);
                }
                true
            }
            AuthChange::GrantPermission { role, permission } => {
                let (all, new) = (self.roles.get_mut(role)?, Permission::read(permission?));
                // etcd looks only at the first permission with this key, and else adds a second one.
                let at = all.partition_point(|it| it.first < new.first);
                match all.get_mut(at).filter(|it| it.is_for(new.keys())) {
                    Some(same) => same.kind = new.kind,
                    None => all.insert(all.partition_point(|it| it.first <= new.first), new),
                }
                true
            }
            AuthChange::RevokePermission { role, keys } => {
                self.roles.get_mut(role)?.extract_if(.., |it| it.is_for(keys)).count() > 0
            }
        })
    }
}
