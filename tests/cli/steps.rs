//! What holds for every printed command, on every damaged fixture.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::support::case::Case;
use crate::support::{
    archives, fixtures, names_in, raftlog_in, raftlog_path, seeded_sample, without_label,
};

/// No command with this path fits on a line of any terminal that is tested.
const FOLDER: &str = "a folder with a long name, and with spaces at which a terminal could wrap a \
                      command that names it, which must not happen";

/// An unpacked fixture.
struct Scene {
    case: Case,
    /// The paths of its nodes in the case.
    nodes: Vec<String>,
}

impl Scene {
    fn of(archive: &Path) -> Scene {
        let case = Case::empty();
        archives::unpack_file(archive, &case.path(FOLDER));
        let mut nodes = nodes_in(&case.dir, FOLDER.to_owned(), 3);
        nodes.truncate(3);
        Scene { case, nodes }
    }

    /// The commands to try. `flags_of` gives the flags that locate a node.
    fn runs(&self, flags_of: impl Fn(&str) -> Vec<String>) -> Vec<Vec<String>> {
        let run = |name: &str, nodes: &[String], more: &str| -> Vec<String> {
            let mut flags: Vec<_> = nodes.iter().map(|node| flags_of(node)).collect();
            flags.dedup();
            let more = more.split_whitespace().map(str::to_owned);
            [name.to_owned()]
                .into_iter()
                .chain(nodes.to_vec())
                .chain(more)
                .chain(flags.concat())
                .collect()
        };
        let on_one =
            [("verify", ""), ("inspect", ""), ("repair", "--in-place --dry-run"), ("recover", "")];
        let each =
            self.nodes.chunks(1).flat_map(|node| on_one.map(|(name, more)| run(name, node, more)));
        let on_all = ["verify", "compare", "recover"].into_iter().filter(|_| self.nodes.len() > 1);
        each.chain(on_all.map(|name| run(name, &self.nodes, ""))).collect()
    }

    /// The text that a pipe gets, and the commands in the JSON.
    fn ask(&self, run: &[String]) -> (String, Vec<String>) {
        let run: Vec<&str> = run.iter().map(String::as_str).collect();
        let (_, out, err) = raftlog_in(&self.case.dir, &run);
        let (_, json, _) = raftlog_in(&self.case.dir, &[&run[..], &["--json"]].concat());
        let report: Value =
            serde_json::from_str(&json).unwrap_or_else(|_| panic!("{run:?}: {err}"));
        let (text, mut commands) = (out + &err, Vec::new());
        collect_commands(&report, &mut commands);
        // Alternatives need -v.
        let verbose = std::cell::LazyCell::new(|| {
            let (_, out, err) = raftlog_in(&self.case.dir, &[&run[..], &["-v"]].concat());
            (out + &err).replace(" -v\n", "\n").replace(" -v ", " ")
        });
        // Only the JSON repeats the command line with --json.
        commands.iter_mut().for_each(|command| *command = command.replace(" --json", ""));
        for command in list(&report["next"]).iter().filter_map(|step| step["command"].as_str()) {
            let command = command.replace(" --json", "");
            let is_shown = command.starts_with("raftlog explain ")
                || copied(&text).contains(&&*command)
                || copied(&verbose).contains(&&*command);
            assert!(is_shown, "{run:?}: {command} has no line: {text}");
        }
        (text, commands)
    }

    /// What a terminal with so many `columns` shows.
    fn in_terminal(&self, run: &[String], columns: usize) -> String {
        let words: Vec<String> = run.iter().map(|word| format!("'{word}'")).collect();
        let line = format!(
            "stty cols {columns}; \"$RAFTLOG\" {} --color never --progress never",
            words.join(" ")
        );
        let mut script = Command::new("script");
        script.args(["-qec", &line, "/dev/null"]).env("RAFTLOG", raftlog_path());
        let shown = script.env("SHELL", "sh").current_dir(&self.case.dir).output().unwrap().stdout;
        String::from_utf8_lossy(&shown)
            .replace("\r\n", "\n")
            .replace(" --color never --progress never", "")
    }
}

/// The directories at or below `path` in which raftlog finds one log, or the remains of one.
fn nodes_in(top: &Path, path: String, depth: usize) -> Vec<String> {
    let dir = top.join(&path);
    if dir.join("member").is_dir() || (depth < 3 && raftlog_in(top, &["inspect", &path]).0 < 10) {
        return vec![path];
    }
    let names = if depth > 0 && dir.is_dir() { names_in(&dir) } else { Vec::new() };
    let is_candidate = |name: &String| dir.join(name).is_dir() || name.ends_with("db");
    names
        .into_iter()
        .filter(is_candidate)
        .flat_map(|name| nodes_in(top, format!("{path}/{name}"), depth - 1))
        .collect()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn collect_commands(value: &Value, commands: &mut Vec<String>) {
    if let Some(say) = value.get("say") {
        let first_word = say.as_str().and_then(|say| say.split(' ').next());
        assert_ne!(first_word, Some("raftlog"), "a sentence looks like a command: {value}");
        commands.extend(value["command"].as_str().map(str::to_owned));
    }
    let fields = value.as_object().into_iter().flat_map(|fields| fields.values());
    fields.chain(list(value)).for_each(|inner| collect_commands(inner, commands));
}

/// What an operator gets who copies each line.
fn copied(text: &str) -> Vec<&str> {
    text.lines().map(without_label).collect()
}

/// The damaged fixtures.
fn archives() -> Vec<PathBuf> {
    let folders = ["dqlite", "swarm"].map(|folder| fixtures().join(folder));
    let others = folders.iter().flat_map(|dir| names_in(dir).into_iter().map(|it| dir.join(it)));
    let cases = archives::cases().into_iter().filter_map(|name| archives::find(&name));
    let is_archive = |path: &PathBuf| path.to_string_lossy().ends_with(".tar.gz");
    cases.chain(others).filter(is_archive).collect()
}

#[track_caller]
fn assert_changes_no_file(text: &str) {
    const TOOLS: [&str; 13] = [
        "mv", "cp", "rm", "rmdir", "dd", "truncate", "chown", "chmod", "gunzip", "printf",
        "-delete", "-exec", ">",
    ];
    let words: Vec<&str> = text.split_whitespace().collect();
    for (at, (before, word)) in [""].iter().chain(&words).zip(&words).enumerate() {
        // A remedy is called chown, a step may "truncate the" file, and Docker has `node rm`.
        let is_prose = ["--remedy", "node"].contains(before) || words.get(at + 1) == Some(&"the");
        // The template of the members goes into a new file, whose name raftlog has found unused.
        let is_template = *word == ">"
            && words[..at].contains(&"--members-template")
            && words[at + 1].starts_with("members");
        assert!(is_prose || is_template || !TOOLS.contains(word), "{word}: {text}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn no_command_changes_a_node_through_the_shell_or_drops_its_flags() {
    let mut checked = 0;
    for archive in seeded_sample(40, archives()) {
        let scene = Scene::of(&archive);
        let wal_dir =
            |node: &str| format!("wal{}", scene.nodes.iter().position(|it| it == node).unwrap());
        let logs: Vec<_> =
            scene.nodes.iter().map(|node| scene.case.dir.join(node).join("member/wal")).collect();
        let is_etcd = logs.iter().all(|log| log.is_dir());
        for (node, log) in scene.nodes.iter().zip(&logs).filter(|_| is_etcd) {
            fs::rename(log, scene.case.dir.join(wal_dir(node))).unwrap();
        }
        let flags_of = |node: &str| match is_etcd {
            true => vec!["--wal-dir".to_owned(), wal_dir(node)],
            false => vec!["--redb-file-pattern".to_owned(), "group-{}.redb".to_owned()],
        };
        for run in scene.runs(flags_of) {
            let (text, commands) = scene.ask(&run);
            assert_changes_no_file(&text);
            let printed = copied(&text).into_iter().filter(|line| line.starts_with("raftlog "));
            for command in commands.iter().map(String::as_str).chain(printed) {
                assert_changes_no_file(command);
                let names = |node: &&String| {
                    command.contains(&format!("{node}' ")) || command.ends_with(&format!("{node}'"))
                };
                for node in
                    scene.nodes.iter().filter(names).filter(|_| command.starts_with("raftlog "))
                {
                    let has_all = flags_of(node).iter().all(|word| command.contains(word));
                    assert!(has_all, "{}: {run:?} prints {command}", archive.display());
                    checked += 1;
                }
            }
        }
    }
    assert!(checked > 20, "{checked}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_command_that_is_copied_from_a_terminal_is_the_one_that_a_pipe_shows() {
    if Command::new("script").args(["-qec", "true", "/dev/null"]).output().is_err() {
        return skipped_tests::skip("`script` is needed for a terminal");
    }
    let all = archives().into_iter().enumerate();
    let mut checked = 0;
    let chosen =
        all.filter(|(at, path)| at % 8 == 0 || path.to_string_lossy().contains("etcd-10b"));
    for (_, archive) in seeded_sample(6, chosen) {
        let scene = Scene::of(&archive);
        for run in scene.runs(|_| Vec::new()) {
            let (text, of_json) = scene.ask(&run);
            let is_command =
                |line: &&str| line.starts_with("raftlog ") || of_json.iter().any(|it| it == line);
            let piped: Vec<&str> = copied(&text).into_iter().filter(is_command).collect();
            for columns in [20, 40, 80, 120].into_iter().filter(|_| !piped.is_empty()) {
                let shown = scene.in_terminal(&run, columns);
                let mut whole = copied(&shown);
                whole.retain(|line| piped.contains(line));
                assert_eq!(whole, piped, "{run:?} in {columns} columns: {shown}");
                checked += whole.len();
            }
        }
    }
    assert!(checked > 10, "{checked}");
}
