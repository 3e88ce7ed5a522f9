//! Saved snapshots that were packed again by hand. `tests/drills/refusals.py` asks the real servers.

use serde_json::Value;

use crate::support::case::Case;
use crate::support::{names_in, problem_codes};

/// The files of `SERVER.snap` are in the directory `in`, and `$all` has their names.
fn packed(server: &str, script: &str) -> Case {
    let case = Case::of("saved-snapshots");
    let unpack = format!("mkdir in && tar -xf {server}.snap -C in && cd in && all=$(ls)");
    let done = case.attempt(&format!("{unpack} && {{ {script}; }}"));
    assert!(done.status.success(), "{script}: {done:?}");
    case
}

fn commands(report: &Value) -> Vec<&str> {
    let steps = report["next"].as_array().into_iter().flatten();
    let commands = steps.filter_map(|step| step["command"].as_str());
    commands.filter(|command| !command.starts_with("raftlog explain")).collect()
}

/// Runs the printed command for `x.snap`, and checks that the result has the data of `original`.
#[track_caller]
fn assert_is_repacked(case: &Case, original: &str) {
    let report = case.json("verify x.snap");
    assert_eq!((&report["exit_code"], problem_codes(&report)[0]), (&1.into(), "R121"), "{report}");
    let [command] = commands(&report)[..] else { panic!("{report}") };
    let mut names = names_in(&case.dir);
    let done = case.attempt(command);
    assert!(done.status.success(), "{command}: {done:?}");
    names.push("x.repacked.snap".to_owned());
    names.sort();
    assert_eq!(names_in(&case.dir), names);
    case.says("verify --strict x.repacked.snap", 0, &[]);
    let data = |file: &str| case.attempt(&format!("tar -xOf {file} state.bin")).stdout;
    assert!(data("x.repacked.snap") == data(original) && !data(original).is_empty());
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_printed_command_repacks_what_a_server_refuses() {
    let scripts = [
        "tar -b1 -czf ../x.snap ./*",
        "tar -b1 -czf ../x.snap .",
        "mkdir \"it's here\" && mv $all it* && tar -b1 -czf ../x.snap it*",
        "tar -b1 -cf ../x.snap $all",
        "echo note > README && tar -b1 -czf ../x.snap $all README",
        "mkdir empty && tar -b1 -czf ../x.snap $all empty",
        "tar -b1 -czf ../x.snap $all state.bin",
        "tar -b1 --format=pax --pax-option=comment=x -czf ../x.snap $all",
        "rm SHA256SUMS && tar -b1 -czf ../x.snap *",
        "sha256sum -b meta.json state.bin > SHA256SUMS && tar -b1 -czf ../x.snap $all",
        "sha256sum ./* > ../sums && mv ../sums SHA256SUMS && tar -b1 -czf ../x.snap $all",
    ];
    for server in ["consul", "vault"] {
        for script in scripts {
            assert_is_repacked(&packed(server, script), &format!("{server}.snap"));
        }
    }
}

#[test]
fn another_compression_is_refused() {
    let case = packed("nomad", "tar -b1 -cf ../x.snap $all");
    case.edit("x.snap", |bytes| *bytes = zstd::encode_all(&bytes[..], 1).unwrap());
    assert_eq!(problem_codes(&case.json("verify x.snap")), ["R121"]);
}

#[test]
fn a_packed_snapshot_folder_gets_its_checksums() {
    assert_is_repacked(
        &packed("consul", "cp ../consul-folder.snap ../x.snap"),
        "consul-folder.snap",
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn only_vault_accepts_padding() {
    for script in [
        "tar -czf ../x.snap $all",
        "(tar -b1 -cf - $all | gzip; head -c 512 /dev/zero) > ../x.snap",
    ] {
        assert_is_repacked(&packed("consul", script), "consul.snap");
        assert_is_repacked(&packed("nomad", script), "nomad.snap");
        packed("vault", script).says("verify --strict x.snap", 0, &[]);
    }
}

#[test]
fn what_a_server_accepts_has_no_finding() {
    for server in ["consul", "nomad", "vault"] {
        let case = packed(server, "tar -b1 --format=pax -czf ../x.snap $all");
        case.says(&format!("verify --strict {server}.snap x.snap"), 0, &[]);
    }
}

#[test]
fn the_command_overwrites_nothing() {
    let case = packed("consul", "tar -czf ../x.snap $all");
    let report = case.json("verify x.snap");
    std::fs::write(case.dir.join("x.repacked.snap"), "precious").unwrap();
    assert!(!case.attempt(commands(&report)[0]).status.success());
    case.run(0, commands(&case.json("verify x.snap"))[0]);
    assert_eq!(std::fs::read(case.dir.join("x.repacked.snap")).unwrap(), b"precious");
}

#[test]
fn damaged_data_does_not_get_new_checksums() {
    let damage = "sha256sum -b meta.json state.bin > SHA256SUMS && \
        printf X | dd of=state.bin bs=1 seek=99 conv=notrunc && tar -czf ../x.snap $all";
    let case = packed("consul", damage);
    assert_eq!(problem_codes(&case.json("verify x.snap")), ["R109"]);
    for command in ["verify x.snap", "verify x.snap --level quick"] {
        let report = case.json(command);
        assert!(commands(&report).iter().all(|it| it.starts_with("raftlog ")), "{report}");
    }
}

#[test]
fn a_stream_is_refused_too_and_raftlog_still_reads_the_keys() {
    let case = packed("consul", "tar -czf ../x.snap ./*");
    case.run(1, "cat x.snap | raftlog verify -");
    let keys = |file: &str| case.json(&format!("ls {file}"))["exit_code"].clone();
    assert_eq!((keys("x.snap"), keys("consul.snap")), (0.into(), 0.into()));
}
