//! Writes several fields of a record together. An absent `Option`, a null object and a missing record
//! get all their members at once, so the write fails if the fields do not cover them.

use crate::formats::redb::described::field::options::{has_tag, position};
use crate::formats::redb::described::field::{
    Field, Form, Node, Reached, Step, Syntax, UNTYPED, Value, edit, walk,
};
use crate::formats::redb::described::layout::{Record, Role};
use crate::formats::redb::types::Type;
use raftlog_model::SharedSort;

/// Values in JSON, msgpack or CBOR that the program has written. They show what a layout does not say.
#[derive(Default)]
pub struct Examples<'e> {
    /// Log ids, and the objects inside them.
    ids: Vec<(Syntax, &'e [u8])>,
    nodes: Vec<(Syntax, &'e [u8])>,
}

impl<'e> Examples<'e> {
    /// Adds the objects around `field`. The outermost one counts only `with_root`.
    pub fn add_parents(&mut self, field: &Field, value: (&Type, &'e [u8]), with_root: bool) {
        let depths = usize::from(!with_root)..field.path().map_or(0, |(.., path)| path.len());
        self.ids.extend(depths.filter_map(|depth| field.encoded(value, depth)));
    }

    pub fn add_node(&mut self, field: &Field, value: (&Type, &'e [u8])) {
        self.nodes.extend(field.path().and_then(|(.., path)| field.encoded(value, path.len())));
    }
}

impl Field {
    /// The steps before a path, and that path.
    fn path(&self) -> Option<(&[Step], Syntax, &[String])> {
        let (Step::Path(syntax, path), leading) = self.steps.split_last()? else { return None };
        Some((leading, *syntax, path))
    }

    /// The encoded value at the first `depth` parts of the path, unless it is null.
    fn encoded<'b>(
        &self,
        (of, bytes): (&Type, &'b [u8]),
        depth: usize,
    ) -> Option<(Syntax, &'b [u8])> {
        let (leading, syntax, path) = self.path()?;
        let Reached::Place(bytes) = walk(leading, of, bytes)? else { return None };
        let value = bytes.get(syntax.find(bytes, path.get(..depth)?)??..)?;
        (syntax.node(value)?.0 != Node::Null).then_some((syntax, value.get(..syntax.len(value)?)?))
    }
}

/// A field and its new value. In bytes that already exist, a field without one stays as it is.
#[derive(Clone)]
struct Member<'m> {
    role: Role,
    field: Field,
    value: Option<&'m Value<'m>>,
}

impl Member<'_> {
    fn is_set(&self) -> bool {
        self.value.is_some_and(|value| *value != Value::None)
    }
}

impl Record {
    /// `bytes` with the values of `changes`. They are empty for a record that does not exist yet.
    pub(in crate::formats::redb::described) fn write(
        &self,
        of: &Type,
        bytes: &[u8],
        changes: &[(Role, Value<'_>)],
        examples: &Examples<'_>,
    ) -> Option<Vec<u8>> {
        let member = |(role, field): (&Role, &Field)| {
            let value = changes.iter().find(|(own, _)| own == role).map(|(_, value)| value);
            Member { role: *role, field: field.clone(), value }
        };
        let members: Vec<_> = self.resolved(of, bytes).fields.iter().map(member).collect();
        Writer { members: &members, examples }.write(of, bytes)
    }
}

struct Writer<'w> {
    members: &'w [Member<'w>],
    examples: &'w Examples<'w>,
}

/// A member, and its path from the object that is being built.
type Leaf<'l> = (&'l Member<'l>, &'l [String]);

impl Writer<'_> {
    fn write(&self, of: &Type, old: &[u8]) -> Option<Vec<u8>> {
        let all = self.members.iter();
        let mut due: Vec<_> =
            all.filter(|member| old.is_empty() || member.value.is_some()).collect();
        // New bytes grow from the first field to the last. Where a field has two roles, the one
        // with a value goes first.
        due.order_by_key(|member| (position(&member.field.steps), member.value.is_none()));
        due.into_iter().try_fold(old.to_vec(), |bytes, member| self.put(member, of, bytes))
    }

    fn put(&self, member: &Member<'_>, of: &Type, bytes: Vec<u8>) -> Option<Vec<u8>> {
        let Member { field, value, .. } = member;
        if field.read(of, &bytes).is_some_and(|found| value.is_none_or(|value| found == *value)) {
            return Some(bytes);
        }
        let (last, leading) = field.steps.split_last()?;
        match (walk(leading, of, &bytes)?, last) {
            (Reached::Absent(depth, _), _) => {
                let tag = position(leading.get(..=depth)?);
                edit(leading.get(..depth)?, of, &bytes, &|of, old| self.option(&tag, of, old))
            }
            (Reached::Place(rest), Step::Path(syntax, path))
                if !path.is_empty() && (rest.is_empty() || syntax.find(rest, path)?.is_none()) =>
            {
                edit(leading, of, &bytes, &|_, old| self.replace_null(field, old))
            }
            // Nothing shows whether the program has null or 0 for a number that it has not set.
            (_, Step::Path(..)) if value.is_none() && field.none.is_none() => None,
            // A plain number is 0 until the program sets it.
            (_, Step::Plain(Form::Number(_))) if value.is_none() && self.is_unset(member) => {
                field.write(of, &bytes, &Value::Number(field.none.unwrap_or(0)))
            }
            _ => field.write(of, &bytes, value.unwrap_or(&Value::None)),
        }
    }

    /// Whether `member` belongs to a commit index or a purge mark of which no part has a value.
    fn is_unset(&self, member: &Member<'_>) -> bool {
        let family = member.role.family();
        matches!(family, Role::Commit | Role::Purged)
            && self.members.iter().all(|other| other.role.family() != family || !other.is_set())
    }

    /// Writes the `Option` whose tag ends at the position `tag`. `old` begins with the tag 0, or is empty.
    fn option(&self, tag: &[Step], of: &Type, old: &[u8]) -> Option<Vec<u8>> {
        let mut inside = Vec::new();
        let mut counted = Vec::new();
        for member in self.members {
            let Some((before, steps)) = member.field.split_at(tag) else { continue };
            let count = if let [.., Step::SomeOf(count)] = before { Some(*count) } else { None };
            counted.extend(count.map(|count| steps.get(..count)));
            if count.is_none_or(|count| steps.len() <= count) {
                let field = Field { steps: steps.to_vec(), none: member.field.none };
                inside.push(Member { field, ..*member });
            }
        }
        // An Option of redb is the whole value, and only padding follows its tag.
        let is_whole = matches!(of, Type::Option(_));
        let after = if is_whole { &[] } else { old.get(1..).unwrap_or_default() };
        let family = inside.first()?.role.family();
        let is_one_value = inside.iter().all(|member| {
            member.role.family() == family && !member.field.steps.iter().any(has_tag)
        });
        let is_set = inside.iter().any(Member::is_set);
        // Without a count, fields that seem to be inside may in fact follow the Option.
        // That makes no difference if it is present and nothing follows its tag.
        let is_present =
            inside.iter().any(|member| member.is_set() && member.field.steps.len() == 1);
        let ends_here = is_whole || is_one_value || is_present && after.is_empty();
        if counted.is_empty() && !ends_here {
            return None;
        }
        if !is_set {
            return Some([&[0], after].concat());
        }
        let new = Writer { members: &inside, ..*self }.write(UNTYPED, &[])?;
        let covers = |steps: &&[Step]| match steps.split_last() {
            Some((Step::Path(..) | Step::Protobuf(_), _)) => true,
            _ => matches!(walk(steps, UNTYPED, &new), Some(Reached::Place([]))),
        };
        (counted.is_empty() || counted.iter().flatten().any(covers))
            .then(|| [&[1], &*new, after].concat())
    }

    /// Writes the object around `field` that is null in `old`, or the outermost one if `old` is empty.
    fn replace_null(&self, field: &Field, old: &[u8]) -> Option<Vec<u8>> {
        let (leading, syntax, path) = field.path()?;
        let mut parents = (0..path.len()).rev().filter_map(|depth| path.get(..depth));
        let (parent, at) = parents.find_map(|parent| Some((parent, syntax.find(old, parent)??)))?;
        let leaves = self.members.iter().filter_map(|member| {
            let (own, _, path) = member.field.path()?;
            let path = path.strip_prefix(parent)?;
            (position(own) == position(leading)).then_some((member, path))
        });
        let new = self.object(syntax, &leaves.collect::<Vec<_>>())?;
        let (before, null) = old.split_at_checked(at)?;
        Some([before, &new, null.get(field.steps.last()?.old_len(null)?..)?].concat())
    }

    /// An object of `leaves`. If the program has written an object with the same members, the new one
    /// is a copy of it with other values.
    fn object(&self, syntax: Syntax, leaves: &[Leaf<'_>]) -> Option<Vec<u8>> {
        let has = |example: &[u8], (member, path): &Leaf<'_>| {
            let value = syntax.find(example, path).flatten().and_then(|at| example.get(at..));
            match value.and_then(|value| syntax.node(value)) {
                Some((Node::Bool(_), _)) => member.role == Role::Granted,
                Some((Node::Number(_), _)) => member.role != Role::Granted,
                found => found.is_some() && member.role.is_node(),
            }
        };
        let ids = self.examples.ids.iter().filter(|(own, _)| *own == syntax).map(|(_, id)| *id);
        let alike: Vec<_> = ids.filter(|id| leaves.iter().all(|leaf| has(id, leaf))).collect();
        if alike.is_empty() {
            // A single member is probably the only one that the layout lists, not the whole object.
            return if leaves.len() > 1 { self.assemble(syntax, leaves) } else { None };
        }
        let example = alike.into_iter().find(|id| has_only(syntax, id, leaves))?;
        leaves.iter().try_fold(example.to_vec(), |bytes, (member, path)| {
            Step::Path(syntax, path.to_vec()).put(&bytes, &member.field.stored(member.value?)?)
        })
    }

    fn assemble(&self, syntax: Syntax, leaves: &[Leaf<'_>]) -> Option<Vec<u8>> {
        if let Some((member, _)) = leaves.iter().find(|(_, path)| path.is_empty()) {
            return self.leaf(syntax, member);
        }
        let mut members: Vec<(&str, Vec<u8>)> = Vec::new();
        for name in leaves.iter().filter_map(|(_, path)| path.first()) {
            if members.iter().any(|(known, _)| known == name) {
                continue;
            }
            let inner = below(leaves, |own| own == name);
            let is_id = inner.len() > 1 && inner.iter().all(|(_, path)| !path.is_empty());
            let is_other_value = inner.iter().all(|(member, _)| {
                leaves.iter().all(|(other, _)| {
                    !other.is_set() || other.role.family() != member.role.family()
                })
            });
            let value = if !is_id {
                self.assemble(syntax, &inner)
            } else if is_other_value {
                syntax.write(&Value::None, &[])
            } else {
                self.object(syntax, &inner)
            };
            members.push((name, value?));
        }
        syntax.container(members)
    }

    fn leaf(&self, syntax: Syntax, Member { role, field, value }: &Member<'_>) -> Option<Vec<u8>> {
        let value = field.stored(value.or(field.none.map(|_| &Value::None))?)?;
        let node = self.examples.nodes.iter().find(|(own, _)| *own == syntax && role.is_node());
        match role {
            Role::Granted => Some(syntax.flag(value.as_u64()? == 1)),
            _ => syntax.write(&value, node.map(|(_, node)| *node).unwrap_or_default()),
        }
    }
}

/// The leaves inside the member whose name passes `is_meant`.
fn below<'l>(leaves: &[Leaf<'l>], is_meant: impl Fn(&str) -> bool) -> Vec<Leaf<'l>> {
    let inner = |(member, path): &Leaf<'l>| {
        path.split_first().filter(|(name, _)| is_meant(name)).map(|(_, rest)| (*member, rest))
    };
    leaves.iter().filter_map(inner).collect()
}

/// Whether each value in `bytes` is one of `leaves`.
fn has_only(syntax: Syntax, bytes: &[u8], leaves: &[Leaf<'_>]) -> bool {
    leaves.iter().any(|(_, path)| path.is_empty())
        || !leaves.is_empty()
            && syntax.members(bytes).all(|(name, at)| {
                let inner = below(leaves, |own| name.is(own));
                has_only(syntax, bytes.get(at..).unwrap_or_default(), &inner)
            })
}
