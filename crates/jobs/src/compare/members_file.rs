//! The file in which an operator gives the members of groups whose logs do not record them, and its template.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path};

use encoding_rs::UTF_8;
use raftlog_model::{GroupId, Server, Suffrage};
use serde::Deserialize;

/// The template for 100,000 groups has a quarter of this.
pub const BYTES_MAX: u64 = 64 << 20;
const VERSION: u32 = 1;

/// What the operator says about the members.
#[derive(Clone, Debug, Default)]
pub struct MembersFile {
    /// The ids that hold for all groups of a node.
    pub(super) ids: NodeIds,
    pub(super) groups: BTreeMap<GroupId, GivenGroup>,
}

#[derive(Clone, Debug)]
pub(super) struct GivenGroup {
    /// Empty if only `ids` are given.
    pub servers: Vec<Server>,
    /// The ids that hold only for this group.
    pub ids: NodeIds,
}

/// The member id for the path of a node.
#[derive(Clone, Debug, Default, Deserialize)]
pub(super) struct NodeIds(BTreeMap<String, Id>);

#[derive(Clone, Debug, Deserialize)]
#[serde(untagged, expecting = "a number, or an id in quotes")]
enum Id {
    Number(u64),
    Text(String),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct FileToml {
    version: u32,
    /// This and `learners` are for a log with a single group.
    #[serde(default)]
    voters: Vec<Id>,
    #[serde(default)]
    learners: Vec<Id>,
    #[serde(default)]
    nodes: NodeIds,
    #[serde(default)]
    groups: BTreeMap<String, GroupToml>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct GroupToml {
    #[serde(default)]
    voters: Vec<Id>,
    #[serde(default)]
    learners: Vec<Id>,
    #[serde(default)]
    nodes: NodeIds,
}

impl Id {
    fn text(&self) -> String {
        match self {
            Id::Number(number) => number.to_string(),
            Id::Text(text) => text.trim().to_owned(),
        }
    }
}

impl NodeIds {
    /// The id of the node at `path`, which may be spelled `n1`, `./n1` or `n1/`.
    pub fn of(&self, path: &str) -> Option<String> {
        fn parts(path: &str) -> impl Iterator<Item = Component<'_>> {
            Path::new(path).components().filter(|part| *part != Component::CurDir)
        }
        let (_, id) = self.0.iter().find(|(listed, _)| parts(listed).eq(parts(path)))?;
        Some(id.text()).filter(|id| !id.is_empty())
    }
}

impl GroupToml {
    /// `None` for a section of the template that was not filled in.
    fn read(self) -> Result<Option<GivenGroup>, String> {
        if self.voters.is_empty() && !self.learners.is_empty() {
            return Err("it has learners, but no voters".to_owned());
        }
        let mut servers = Vec::new();
        let mut seen = BTreeSet::new();
        for (ids, suffrage) in [(self.voters, Suffrage::Voter), (self.learners, Suffrage::Nonvoter)]
        {
            for id in ids.iter().map(Id::text) {
                if id.is_empty() {
                    return Err("it has an empty id".to_owned());
                }
                if !seen.insert(id.clone()) {
                    return Err(format!("it lists the member {} twice", id.escape_debug()));
                }
                servers.push(Server { id, address: String::new(), suffrage });
            }
        }
        let is_blank = servers.is_empty() && self.nodes.0.is_empty();
        Ok((!is_blank).then_some(GivenGroup { servers, ids: self.nodes }))
    }
}

impl MembersFile {
    /// # Errors
    /// What is wrong, and where.
    pub fn parse(bytes: &[u8]) -> Result<MembersFile, String> {
        if bytes.len() as u64 > BYTES_MAX {
            return Err("expected at most 64 MiB, found a larger file".to_owned());
        }
        // `>` in PowerShell writes UTF-16, which its byte order mark announces.
        let (text, ..) = UTF_8.decode(bytes);
        let text = text.replace("\r\n", "\n").replace('\r', "\n");
        let file: FileToml = toml::from_str(&text).map_err(|error| {
            let offset = error.span().map_or(0, |span| span.start);
            crate::layout_file::in_line(&text, offset, error.message())
        })?;
        if file.version != VERSION {
            let found = file.version;
            return Err(format!("expected version {VERSION}, found {found}: use a newer raftlog"));
        }
        let single =
            GroupToml { voters: file.voters, learners: file.learners, nodes: NodeIds::default() };
        let named = file.groups.into_iter().map(|(name, group)| (GroupId::named(&name), group));
        let mut groups = BTreeMap::new();
        for (id, group) in named.chain([(GroupId::Unnamed, single)]) {
            let given = group.read().map_err(|why| format!("{}: {why}", section_of(&id)))?;
            if let Some(given) = given {
                groups.insert(id, given);
            }
        }
        Ok(MembersFile { ids: file.nodes, groups })
    }
}

/// Names the place of a group in the file.
pub(super) fn section_of(group: &GroupId) -> String {
    match group.name() {
        Some(name) => format!("[groups.{}]", in_quotes(name)),
        None => "the cluster".to_owned(),
    }
}

/// A string of JSON is one of TOML too, except that TOML also escapes the character DEL.
fn in_quotes(text: &str) -> String {
    serde_json::Value::from(text).to_string().replace('\u{7f}', "\\u007f")
}

/// A group whose members the template asks for.
pub(super) struct Question {
    pub group: GroupId,
    /// The path of each node that has entries, and the index of its last one.
    pub replicas: Vec<(String, u64)>,
    /// Whether these logs differ.
    pub is_required: bool,
}

/// `nodes` has the path of each node, and the id that its files state.
pub(super) fn template(nodes: &[(String, Option<String>)], questions: &[Question]) -> String {
    let mut text = format!(
        "# The members of a cluster, for the flag --members-file.\n\
         # List the current voters and learners by their ids, including the lost ones: voters = [1, 4, 5]\n\
         # A replica whose id is in neither list counts as removed. A group without voters stays unknown.\n\
         version = {VERSION}\n"
    );
    let (single, mut named): (Vec<&Question>, Vec<&Question>) =
        questions.iter().partition(|question| question.group.name().is_none());
    for question in single {
        text += &format!("\n{}", question.lines());
    }
    text += "\n# The id of each node. If a node has another id in each group, leave it empty here, and add\n\
             # a line such as this one to each group: nodes = { \"PATH\" = 7 }\n\
             [nodes]\n";
    for (path, id) in nodes {
        text += &format!("{} = {}\n", in_quotes(path), in_quotes(id.as_deref().unwrap_or("")));
    }
    named.sort_by_key(|question| !question.is_required);
    for question in named {
        text += &format!("\n{}\n{}", section_of(&question.group), question.lines());
    }
    text
}

impl Question {
    fn lines(&self) -> String {
        let mut ends = Vec::new();
        for (path, last) in &self.replicas {
            ends.push(format!("{} at {last}", in_quotes(path)));
        }
        let need = if self.is_required { "Required, because the logs differ" } else { "Optional" };
        format!("# {need}. They end: {}\nvoters = []\nlearners = []\n", ends.join(", "))
    }
}
