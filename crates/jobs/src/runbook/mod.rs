//! Renders runbooks: procedures for switching every server in a cluster to another log format
//! during a maintenance window, or one server at a time. All runbooks come from one template, which
//! contains explanations and blocks of shell code. The script is extracted from these blocks, so
//! that it always matches the explanations.
//!
//! In a template, the lines after `<!-- redb -->` are only for the procedure that starts from redb,
//! those after `<!-- others -->` only for the other procedures, and those after `<!-- release -->` only
//! if the new log needs a certain release of the server. `<!-- all -->` ends all three. In the
//! same way, `<!-- window -->` and `<!-- rolling -->` select by `Pace`, up to `<!-- both -->`.

mod places;
mod procedure;
pub mod steps;
pub mod strays;

use std::collections::HashSet;
use std::str::FromStr;

#[doc(hidden)]
pub use places::{abandoned_state, fastlog_of, is_usual_place, new_log_of_node};
pub use procedure::Name;
#[doc(hidden)]
pub use procedure::ServerLog;

/// The template of all procedures. Placeholders such as `{{from}}` are replaced.
const TEMPLATE: &str =
    concat!(include_str!("switch.md"), include_str!("rolling.md"), include_str!("steps.md"));
/// The playbook that runs the script on several hosts. Its placeholders are written `[[from]]`,
/// because Ansible uses braces itself.
const PLAYBOOK: &str = include_str!("playbook.yml");
/// The playbook's inventory. Its placeholders are also written `[[from]]`.
const INVENTORY: &str = include_str!("hosts.yml");

/// How a procedure is printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Render {
    /// A script.
    Sh,
    /// The explanation with the script in it.
    Md,
    /// A playbook that runs the script on every host.
    Ansible,
    /// The playbook's inventory (its list of hosts).
    Inventory,
}

impl Render {
    /// Every form.
    pub const ALL: [Render; 4] = [Render::Sh, Render::Md, Render::Ansible, Render::Inventory];

    /// The name on the command line.
    pub fn as_str(self) -> &'static str {
        match self {
            Render::Sh => "sh",
            Render::Md => "md",
            Render::Ansible => "ansible",
            Render::Inventory => "inventory",
        }
    }
}

/// How many servers a procedure stops at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Pace {
    /// All.
    Window,
    /// One.
    Rolling,
}

/// A node of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// The node's name: letters, digits, dots, dashes and underscores.
    name: String,
    /// The node's data directory, if the operator specified it.
    data: Option<String>,
}

/// Why a command-line argument cannot be parsed as a [`Node`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NodeError {
    /// The name would be unsafe in a script or in a file name.
    #[error(
        "a name may contain only letters, digits, dots, dashes and underscores, and must not begin with a dot or dash"
    )]
    Name,
    /// The directory path is empty or contains a control character.
    #[error("a data directory path must not be empty or contain control characters")]
    Data,
}

impl FromStr for Node {
    type Err = NodeError;

    /// Parses `NAME` or `NAME=DIR`.
    fn from_str(text: &str) -> Result<Node, NodeError> {
        let (name, data) = match text.split_once('=') {
            Some((name, data)) => (name, Some(data)),
            None => (text, None),
        };
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
        if name.is_empty() || name.starts_with(['.', '-']) || !name.chars().all(is_plain) {
            return Err(NodeError::Name);
        }
        if data.is_some_and(|data| data.is_empty() || data.chars().any(char::is_control)) {
            return Err(NodeError::Data);
        }
        Ok(Node { name: name.to_owned(), data: data.map(str::to_owned) })
    }
}

/// The first duplicate node name, if any.
pub fn first_duplicate_name(nodes: &[Node]) -> Option<&str> {
    let mut names = HashSet::new();
    nodes.iter().map(|node| node.name.as_str()).find(|name| !names.insert(*name))
}

/// Renders the procedure `name` for `nodes`, or for a single unnamed node if `nodes` is empty.
/// `command` is the raftlog command line, which the output repeats.
///
/// # Errors
/// If a template has a placeholder without a value, which is a bug in raftlog.
pub fn try_render(
    name: Name,
    nodes: &[Node],
    form: Render,
    command: &str,
) -> Result<String, UnknownPlaceholder> {
    render_at(Pace::Window, name, nodes, form, command)
}

/// Why there is no rolling procedure.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RollingError {
    /// Only Consul, Nomad and Vault are known to keep serving during such a switch.
    #[error("{} cannot be run as a rolling switch", .0.as_str())]
    Procedure(Name),
    /// A cluster of this size has no quorum while a server is stopped.
    #[error("a rolling switch needs at least 3 nodes, found {0}")]
    TooFewNodes(usize),
    /// A bug in raftlog.
    #[error(transparent)]
    Template(#[from] UnknownPlaceholder),
}

/// Like [`try_render`], for a procedure that stops one server at a time.
///
/// # Errors
/// If the program or the size of the cluster does not allow that.
pub fn render_rolling(
    name: Name,
    nodes: &[Node],
    form: Render,
    command: &str,
) -> Result<String, RollingError> {
    if name.procedure().program.rolling.is_none() {
        return Err(RollingError::Procedure(name));
    }
    // A playbook gets its nodes from the inventory.
    if nodes.len() < 3 && !(form == Render::Ansible && nodes.is_empty()) {
        return Err(RollingError::TooFewNodes(nodes.len()));
    }
    Ok(render_at(Pace::Rolling, name, nodes, form, command)?)
}

fn render_at(
    pace: Pace,
    name: Name,
    nodes: &[Node],
    form: Render,
    command: &str,
) -> Result<String, UnknownPlaceholder> {
    let lines_of = |template| lines_for(name, pace, template);
    match form {
        Render::Md => fill(&lines_of(TEMPLATE), ["{{", "}}"], &placeholders(name, nodes, command)),
        Render::Sh => Ok(shell_code(&render_at(pace, name, nodes, Render::Md, command)?)),
        Render::Ansible => {
            let mut placeholders = placeholders(name, nodes, command);
            let script = render_at(pace, name, &[], Render::Sh, command)?;
            let indented = |line: &str| match line {
                "" => String::new(),
                line => format!("          {line}"),
            };
            let lines: Vec<String> = script.lines().map(indented).collect();
            placeholders.push(("script", lines.join("\n")));
            fill(&lines_of(PLAYBOOK), ["[[", "]]"], &placeholders)
        }
        Render::Inventory => {
            let mut placeholders = placeholders(name, nodes, command);
            let usual_data = name.procedure().program.data;
            let host = |node: &Node| {
                let data = node.data.as_deref().unwrap_or(usual_data);
                // `!unsafe` stops Ansible from expanding braces. A JSON string is also valid YAML.
                let data = serde_json::Value::from(data);
                format!(
                    "    {}:\n      data: !unsafe {data}",
                    serde_json::Value::from(node.name.as_str())
                )
            };
            let hosts: Vec<String> = nodes.iter().map(host).collect();
            placeholders.push(("hosts", hosts.join("\n")));
            fill(&lines_of(INVENTORY), ["[[", "]]"], &placeholders)
        }
    }
}

/// The lines of `template` that are meant for the procedure `name` at `pace`.
fn lines_for(name: Name, pace: Pace, template: &str) -> String {
    let (mut text, mut is_meant, mut fits_pace) = (String::new(), true, true);
    for line in template.split_inclusive('\n') {
        match line.trim_end() {
            "<!-- redb -->" => is_meant = name == Name::RedbToFastlog,
            "<!-- others -->" => is_meant = name != Name::RedbToFastlog,
            "<!-- release -->" => is_meant = !name.procedure().oldest_release().is_empty(),
            "<!-- all -->" => is_meant = true,
            "<!-- window -->" => fits_pace = pace == Pace::Window,
            "<!-- rolling -->" => fits_pace = pace == Pace::Rolling,
            "<!-- both -->" => fits_pace = true,
            _ if is_meant && fits_pace => text.push_str(line),
            _ => {}
        }
    }
    text
}

/// The placeholders of the template and their values.
fn placeholders(name: Name, nodes: &[Node], command: &str) -> Vec<(&'static str, String)> {
    let unnamed = [Node { name: "node".to_owned(), data: None }];
    let is_unnamed = nodes.is_empty();
    let nodes = if is_unnamed { &unnamed } else { nodes };
    let procedure = name.procedure();
    let mut placeholders = procedure.placeholders();
    let program = procedure.program;
    let settings = |(at, node): (usize, &Node)| {
        let number = at + 1;
        let data = match &node.data {
            Some(data) => format!("DATA_{number}=${{DATA_{number}:-{}}}", quoted(data)),
            None if is_unnamed => {
                format!("DATA_{number}=${{DATA_{number}:-${{DATA:-{}}}}}", quoted(program.data))
            }
            None => {
                let name = &node.name;
                format!("DATA_{number}=${{DATA_{number}:?is the data directory of {name}: set it}}")
            }
        };
        match program.address {
            "" => data,
            address => format!("{data} ADDRESS_{number}=${{ADDRESS_{number}:-{address}}}"),
        }
    };
    let call = |(at, node): (usize, &Node)| {
        let number = at + 1;
        let address = match program.address {
            "" => String::new(),
            _ => format!(" \"$ADDRESS_{number}\""),
        };
        format!("    \"$@\" {} \"$DATA_{number}\"{address}", quoted(&node.name))
    };
    let for_each_directory =
        |word: fn(usize) -> String| (1..=nodes.len()).map(word).collect::<Vec<_>>().join(" ");
    let paths = for_each_directory(|at| format!("\"$DATA_{at}$(files where - \"$DATA_{at}\")\""));
    let joined = |lines: Vec<String>| lines.join("\n");
    placeholders.push(("data", joined(nodes.iter().enumerate().map(settings).collect())));
    placeholders.push(("each", joined(nodes.iter().enumerate().map(call).collect())));
    placeholders.extend(program.rolling.iter().flat_map(|rolling| rolling.placeholders()));
    placeholders.push(("count", nodes.len().to_string()));
    placeholders.push(("paths", paths));
    placeholders.push(("directories", for_each_directory(|at| format!("\"$DATA_{at}\""))));
    placeholders.push(("command", command.to_owned()));
    placeholders.push(("name", name.as_str().to_owned()));
    placeholders.push(("file", format!("{}.sh", name.as_str())));
    placeholders
}

/// A template names a value that does not exist. A script with a gap there could do harm.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("the runbook's template has the unknown placeholder {0:?}")]
pub struct UnknownPlaceholder(String);

/// Replaces the placeholders in a template, which are delimited by `open` and `close`.
fn fill(
    template: &str,
    [open, close]: [&str; 2],
    placeholders: &[(&'static str, String)],
) -> Result<String, UnknownPlaceholder> {
    // One pass only: a value must not be searched for placeholders.
    let mut text = String::with_capacity(template.len() * 2);
    let mut rest = template;
    while let Some((before, after)) = rest.split_once(open) {
        text.push_str(before);
        let (key, after) = after.split_once(close).unwrap_or((after, ""));
        let found = placeholders.iter().find(|(name, _)| *name == key);
        text.push_str(&found.ok_or_else(|| UnknownPlaceholder(key.to_owned()))?.1);
        rest = after;
    }
    text.push_str(rest);
    Ok(text)
}

/// The concatenated `sh` code blocks of a Markdown text.
fn shell_code(text: &str) -> String {
    let blocks = text.split("```sh\n").skip(1);
    let code: Vec<&str> = blocks.filter_map(|block| block.split("```\n").next()).collect();
    code.join("\n")
}

/// Quotes `text` for `sh`.
fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "'\\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_placeholder_of_the_template_is_replaced() {
        for name in Name::ALL {
            let node: Node = "n1=/mnt/it's n1".parse().expect("a node");
            let nodes = [node.clone(), node.clone(), node.clone()];
            for form in Render::ALL {
                assert!(try_render(name, &nodes, form, "").is_ok());
                let rolling = render_rolling(name, &nodes, form, "");
                assert!(matches!(rolling, Ok(_) | Err(RollingError::Procedure(_))));
            }
            let text = try_render(name, &[node], Render::Md, "raftlog runbook").expect("rendered");
            assert!(!text.contains("{{"), "{text}");
            assert!(text.contains(r"DATA_1=${DATA_1:-'/mnt/it'\''s n1'}"), "{text}");
        }
    }

    #[test]
    fn an_unknown_placeholder_is_an_error() {
        let filled = fill("rm -r {{dir}}/x", ["{{", "}}"], &[]);
        assert_eq!(filled, Err(UnknownPlaceholder("dir".to_owned())));
    }

    #[test]
    fn values_are_not_searched_for_placeholders() {
        let node: Node = "a=/mnt/{{from}}".parse().expect("a node");
        let text = try_render(Name::DkronFastlog, &[node], Render::Sh, "x").expect("rendered");
        assert!(text.contains("/mnt/{{from}}"), "{text}");
    }

    #[test]
    fn the_script_contains_only_the_sh_code_blocks() {
        let text = "words\n```sh\na\n```\nmore\n```text\nno\n```\n```sh\nb\n```\n";
        assert_eq!(shell_code(text), "a\n\nb\n");
    }

    #[test]
    fn names_that_a_script_could_misread_are_refused() {
        for bad in ["", "a b", "-a", ".a", "a/b", "a;b", "ä", "=x", "$a"] {
            assert_eq!(bad.parse::<Node>(), Err(NodeError::Name), "{bad}");
        }
        for bad in ["a=", "a=x\ny"] {
            assert_eq!(bad.parse::<Node>(), Err(NodeError::Data), "{bad}");
        }
        let node: Node = "eu-1.n_2=/mnt/a b=c".parse().expect("a node");
        assert_eq!((node.name.as_str(), node.data.as_deref()), ("eu-1.n_2", Some("/mnt/a b=c")));
        let nodes = ["a", "b", "a"].map(|name| name.parse().expect("a node"));
        assert_eq!(
            (first_duplicate_name(&nodes), first_duplicate_name(&nodes[..2])),
            (Some("a"), None)
        );
    }
}
