//! Rescues that could make it worse. `tests/drills/undo.py --kinds beside` runs their steps on real servers.

use serde_json::{Value, json};

use crate::rewind::single_nodes::commands;
use crate::support::case::Case;

impl Case {
    fn indexes(&self, command: &str) -> Vec<u64> {
        let printed = self.says(&format!("inspect {command} --json --quiet"), 0, &[]);
        let lines = printed.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        lines.filter(|it| it["type"] == "entry").map(|it| it["index"].as_u64().unwrap()).collect()
    }

    /// The index that the warnings of a plan name for a better cut.
    fn better_cut(&self, command: &str) -> Option<u64> {
        let report = self.json(&format!("rewind {command} --dry-run"));
        let better = report["result"]["warnings"][0]["before"].as_u64();
        assert_eq!(
            report["exit_code"],
            if better.is_some() { 3 } else { 0 },
            "{command}: {report}"
        );
        better
    }
}

#[test]
fn a_value_in_chunks_is_one_request() {
    let case = Case::of("consul-chunk");
    case.says(
        "inspect n1 --entries",
        0,
        &["chunk 1 of 2: KVS set big", "chunk 2 of 2: KVS set big"],
    );
    assert_eq!(case.indexes("n1 --entries --key big --payload none"), [16, 17]);
    let split = &case.json("rewind n1 --before 17 --out split")["result"];
    assert_eq!(
        (&split["last_index"], &split["left_out"][0]["keys"]),
        (&json!(15), &json!(["big"]))
    );
    assert_eq!(
        case.json("rewind n1 --skip 17 --out skipped")["result"]["emptied"],
        json!([16, 17])
    );
    assert_eq!(case.indexes("skipped --entries --kind noop"), [2, 16, 17]);
}

#[test]
fn chunks_never_meet_a_peers_json() {
    let case = Case::of("consul-chunk");
    case.says("rewind n1 --before 20 --out copy", 0, &[]);
    let members = &case.json("inspect copy")["result"]["groups"][0]["membership"]["servers"];
    assert_eq!((members.as_array().unwrap().len(), case.verdict("copy").as_str()), (1, "yes yes"));
    let id = std::fs::read_to_string(case.dir.join("n1/node-id")).unwrap();
    case.says(&format!("recover n1 n2 n3 --address {id}=10.0.0.1:8300 --write"), 12, &["entry 17"]);
    case.says("recover n1 --write", 12, &["raftlog rewind n1 --before 23"]);
    assert!(
        ["copy", "n1", "n2", "n3"].iter().all(|it| !case
            .dir
            .join(it)
            .join("raft/peers.json")
            .exists())
    );
    let peers = json!([{"id": id, "address": "10.0.0.1:8300"}]).to_string();
    std::fs::write(case.dir.join("n1/raft/peers.json"), peers).unwrap();
    assert_eq!(case.verdict("n1"), "no no move-away nothing");
    case.says("recover n1 --write", 12, &["n1 would not start", "raftlog verify n1"]);
}

#[test]
fn the_way_around_chunks_keeps_the_id_that_was_given() {
    let case = Case::of("consul-chunk");
    let id = std::fs::read_to_string(case.dir.join("n1/node-id")).unwrap();
    case.remove("n1/node-id");
    let refused = case.json(&format!("recover n1 --member {id} --server consul --write"));
    let [rewind] = commands(&refused)[..] else { panic!("{refused}") };
    case.run(3, rewind);
    assert_eq!(case.json("inspect n1.alone")["result"]["groups"][0]["last_index"], 23);
}

#[test]
fn an_address_that_names_no_one_machine_is_refused() {
    let case = Case::of("consul-chunk");
    for host in ["a..b", ".a", "h?x#", "255.255.255.255", "224.0.0.1", "[ff02::1]"] {
        case.says(&format!("recover n1 --address n1={host}:1"), 2, &["no member could connect"]);
    }
}

#[test]
fn a_copy_has_a_gossip_key_of_its_own_and_a_skip_keeps_the_old_one() {
    let case = Case::of("consul-chunk");
    let keyring = |node: &str| {
        std::fs::read_to_string(case.dir.join(node).join("serf/local.keyring")).unwrap()
    };
    case.says(
        "rewind n1 --before 15 --out one -v",
        0,
        &["THE CLUSTER CAN LOSE DATA", "sessions", "services"],
    );
    std::fs::write(case.dir.join("n1/serf/local.keyring"), keyring("one")).unwrap();
    case.says("rewind n1 --before 15 --out two", 0, &[]);
    case.says("rewind n1 --skip 15 --out skipped", 0, &[]);
    assert!(keyring("two") != keyring("n1") && keyring("skipped") == keyring("n1"));
}

#[test]
fn a_skip_on_which_later_writes_depend_is_refused() {
    let case = Case::of("etcd-skip");
    case.refuses("n1 --skip 150 --base own.snap", "entry 152, entry 153");
    case.says("rewind n1 --skip 154 --base own.snap --out new", 0, &["stop every client"]);
}

#[test]
fn a_skip_of_what_later_requests_rest_on_is_refused() {
    Case::of("etcd-auth").refuses("n1 --skip 7 --base base.snap", "entry 8");
    Case::of("vault-mount").refuses("n1 --skip 41 --base base.snap", "entry 42");
    // The metadata of a secret of KV version 2, whose versions later entries may delete.
    Case::of("vault-kv2").refuses("n1 --skip 53 --base base.snap", "entry 57");
    let case = Case::of("nomad-root-key");
    case.refuses("n1 --skip 30", "entry 31");
    case.refuses("n1 --skip 8", "entry");
}

#[test]
fn the_way_around_chunks_keeps_the_node_with_the_most_entries() {
    let (case, lagging) = (Case::of("consul-chunk"), Case::of("consul-lagging"));
    std::fs::copy(lagging.dir.join("n1/raft/raft.db"), case.dir.join("n2/raft/raft.db")).unwrap();
    let id = std::fs::read_to_string(case.dir.join("n1/node-id")).unwrap();
    let command = format!("recover n2 n1 n3 --address {id}=10.0.0.1:8300 --write");
    case.says(&command, 12, &["raftlog rewind n1 --before 23"]);
}

#[test]
fn a_member_whose_store_is_ahead_is_recovered_from_that_store() {
    let plan = &Case::of("etcd-store-ahead").json("recover n1")["result"];
    assert_eq!(plan["lost"], json!([]));
    assert!(
        plan["steps"][1].as_str().unwrap().contains("snapshot restore member/snap/db"),
        "{plan}"
    );
}

#[test]
fn a_lease_without_keys_explains_no_revision() {
    let case = Case::of("etcd-revokes");
    for (cut, revision) in [(9, 38), (10, 39), (11, 40), (13, 40)] {
        case.refuses(&format!("n1 --before {cut}"), &format!("at revision {revision}\n"));
    }
}

/// Runs a printed step with an `etcdctl` that answers every transaction so. Returns the exit code, and what the step
/// and the transactions print.
fn run_with_etcd(case: &Case, step: &str, answer: &str) -> (i32, String) {
    crate::keys::install_client(&case.dir, "etcdctl", &format!("cat >&2; {answer}"));
    let (code, out, err) =
        crate::support::run_printed(&case.dir, &format!("PATH=$PWD/bin:$PATH; {step}"));
    (code, out + &err)
}

#[test]
fn the_step_for_many_namespaces_has_them_all_and_fails_with_etcd() {
    let case = Case::of("etcd-namespaces");
    let report = case.json("rewind n1 --before 19 --out copy");
    let step = commands(&report).into_iter().find(|it| it.contains("--namespace")).unwrap();
    let (code, printed) = run_with_etcd(&case, step, crate::keys::ETCD_SUCCEEDS);
    let has = |name: &str| printed.contains(&format!("put -- \"/registry/configmaps/{name}/c\""));
    assert_eq!((code, has("s1"), has("s7"), has("other")), (0, true, true, false), "{printed}");
    assert_eq!(run_with_etcd(&case, step, "exit 1").0, 1);
}

#[test]
fn a_namespace_that_was_written_after_the_cut_gets_its_own_cut_and_no_step() {
    let case = Case::of("kubernetes-two");
    let has_step = |report: &Value, name: &str| {
        commands(report).iter().any(|it| it.contains(&format!("--namespace={name} ")))
    };
    let early = case.json("rewind n1 --before 92 --out early");
    assert_eq!([has_step(&early, "shop"), has_step(&early, "bank")], [true, false]);
    assert!(early["next"].to_string().contains("--before 102 for the namespace bank"), "{early}");
    assert!(has_step(&case.json("rewind n1 --before 102 --out late"), "bank"));

    let step = commands(&early).into_iter().find(|it| it.contains("--namespace")).unwrap();
    let (code, printed) = run_with_etcd(&case, step, crate::keys::ETCD_SUCCEEDS);
    let has = |name: &str| printed.contains(&format!("put -- \"/registry/namespaces/{name}\""));
    assert_eq!((code, has("shop"), has("bank")), (0, true, false), "{printed}");
}

#[test]
fn keys_of_the_v2_api_are_never_dropped_in_silence() {
    let case = Case::of("etcd-v2");
    case.refuses("n1 --skip 68 --base base.snap", "v2 API");
    let copy = case.json("rewind n1 --before 68 --base base.snap --out copy");
    let warning = &copy["result"]["warnings"][0]["kind"];
    assert_eq!((&copy["exit_code"], warning), (&json!(3), &json!("unsaved-keys")));
    case.remove("n1/member/wal");
    case.says("verify n1", 10, &["v2 API"]);
    Case::of("etcd-store-ahead").says("recover n1", 0, &["v2 API"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_list_that_is_left_out_when_empty_is_not_required_by_the_schema() {
    for (fixture, command, rest) in [
        ("etcd-v2", "rewind", "n1 --before 68 --base base.snap --dry-run"),
        ("etcd-store-ahead", "recover", "n1"),
        ("consul-chunk", "repair", "n1 --out new"),
    ] {
        let case = Case::of(fixture);
        let schema = serde_json::from_str(&case.says(&format!("schema {command}"), 0, &[]));
        let report = case.json(&format!("{command} {rest}"));
        assert!(report["result"].is_object(), "{report}");
        crate::support::schema::assert_fits(&schema.unwrap(), &report);
    }
}

#[test]
fn entries_that_a_later_leader_has_replaced_are_never_kept() {
    let case = Case::of("nomad-deposed");
    for cut in ["--until 2026-12-27T12:42:36Z", "--before 49", "--skip 46"] {
        case.refuses(&format!("deposed {cut} --base current"), "entries 48 to 51");
    }
    case.says("rewind deposed --before 48 --base current --out common", 0, &[]);
    case.says("rewind current --before 53 --base deposed --out newer", 0, &[]);
}

#[test]
fn a_deposed_leader_that_was_removed_is_no_second_history() {
    let case = Case::of("consul-deposed-and-removed");
    case.says("compare n1 n2 n3", 3, &["is not a member", "were never committed"]);
    assert_eq!(case.json("compare n1 n2 n3")["result"]["conflict"]["kind"], "diverged");
}

#[test]
fn a_cut_outside_the_log_is_no_success() {
    let case = Case::of("nomad-deposed");
    case.refuses("current --until 2026-12-27T13:42:00Z", "would undo nothing");
    case.refuses("current --until 2026-12-26T13:42:00Z", "would keep nothing");
    let whole = case.json("rewind current --before 55 --dry-run");
    assert_eq!(
        (&whole["exit_code"], &whole["result"]["warnings"][0]["kind"]),
        (&json!(3), &json!("nothing-left-out"))
    );
    assert_eq!(
        case.indexes("current --entries --index 50.. --until 2026-12-27T12:42Z"),
        [50, 51, 52, 53, 54]
    );
}

#[test]
fn the_step_that_lists_what_is_left_out_works() {
    for (name, node, cut) in
        [("nomad-deposed", "current --live", 20), ("kubernetes-namespace", "member1", 114)]
    {
        let case = Case::of(name);
        let report = case.json(&format!("rewind {node} --before {cut} --dry-run"));
        let step = report["next"][0]["command"].as_str().unwrap();
        assert_eq!(case.indexes(step.strip_prefix("raftlog inspect ").unwrap())[0], cut, "{step}");
    }
    Case::of("consul-chunk").says(
        "inspect n1 --entries --index 10,200",
        0,
        &["no entry matches; the log has 1"],
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn recover_takes_only_addresses_that_can_be_dialled() {
    let case = Case::of("dkron-jobs");
    let all = "recover busy-cluster/n1 busy-cluster/n2 busy-cluster/n3";
    for wrong in
        ["https://h:8201", "::1:8300", "h:0", "0.0.0.0:8300", "[::]:8300", "10.0.0:1", "h:1,h:2"]
    {
        case.says(&format!("{all} --address n1={wrong} --write"), 2, &["HOST:PORT"]);
    }
    let alone = case.json("recover busy-cluster/n1 --address n1=[::1]:6868");
    let removed =
        alone["result"]["removed"].as_array().unwrap().iter().map(|it| it["id"].as_str().unwrap());
    assert_eq!(removed.collect::<std::collections::BTreeSet<_>>(), ["n2", "n3"].into());
    case.says(&format!("{all} --address n1=a:1,n2=b:2,n3=c:3 --write"), 0, &["\"b:2\""]);
    case.says("verify busy-cluster/n2", 0, &[]);
    Case::of("nomad-deposed").says(
        "recover current --address n1=a:1,n2=b:2,n3=c:3 --write",
        12,
        &["n1 is not a member"],
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_beginning_of_a_deletion_is_pointed_out() {
    let case = Case::of("kubernetes-namespace");
    let cuts =
        [114, 115, 140, 157, 158].map(|cut| case.better_cut(&format!("member1 --before {cut}")));
    assert_eq!(cuts, [None, Some(114), Some(114), Some(114), None]);
    let wanted = ["txn delete  /registry/namespaces/shop", "begins at entry 114"];
    case.says("inspect member1 --entries --key /registry/namespaces/shop", 0, &wanted);
    let report = case.json("rewind member1 --before 114 --out copy");
    let left_out = &report["result"]["left_out"];
    assert_eq!([&left_out[0]["request"], &left_out[1]["request"]], ["txn put", "txn delete"]);

    let case = Case::of("vault-kv2");
    let cuts = [57, 58, 59, 60, 63, 66]
        .map(|cut| case.better_cut(&format!("n1 --base base.snap --before {cut}")));
    assert_eq!(cuts, [None, Some(57), None, Some(59), Some(59), Some(59)]);
    case.says("rewind n1 --base base.snap --before 66 --out stopped", 3, &[]);
    assert_eq!(
        [59, 62].map(|cut| case.better_cut(&format!("stopped --before {cut}"))),
        [None, Some(59)]
    );
    case.says("inspect n1 --entries --key secret/app/db", 0, &["KV version 2 encrypts its paths"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_only_member_is_told_its_next_steps() {
    let case = Case::of("etcd-history");
    case.refuses("member1 --before 527", "at revision 518");
    case.refuses("member1 --before 522", "at revision 517");
    case.refuses("member1 --before 529", "at revision 520");

    let case = Case::of("etcd-store-damaged");
    assert_eq!(case.verdict("member1"), "no unknown restore-file nothing");
    case.says("verify member1", 1, &["includes entry 268", "--base BACKUP"]);
    let start = case.start("member1");
    let steps = start["remedy"]["steps"].as_array().unwrap().iter();
    let rebuild =
        steps.filter_map(|it| it["command"].as_str()).next().unwrap().replace("BACKUP", "night.db");
    // Without its store, nothing shows that the snapshot is from this node.
    let refusal = case.run(12, &rebuild);
    let report = case.json(
        crate::support::raftlog_commands(&refusal)
            .last()
            .unwrap()
            .strip_prefix("raftlog ")
            .unwrap(),
    );
    assert_eq!((&report["exit_code"], case.verdict("member1").as_str()), (&json!(0), "yes yes"));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_skip_that_leaves_a_key_with_its_session_or_lease_is_refused() {
    let case = Case::of("consul-sessions");
    case.refuses("n1 --skip 67", "entry 68, entry 69");
    case.refuses("n1 --skip 63", "entry 64");
    case.says("rewind n1 --skip 68 --dry-run", 0, &[]);
    Case::of("etcd-lease").refuses("n1 --skip 10 --base b.snap", "entry 18");
}

/// Runs the step of `report` that has `word` in its command, after the shell code `mock`.
fn run_step(case: &Case, report: &Value, word: &str, mock: &str) -> (i32, String) {
    let mut commands =
        report["next"].as_array().unwrap().iter().filter_map(|it| it["command"].as_str());
    let step = commands.find(|command| command.contains(word)).unwrap();
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", &format!("COPY=copy CLUSTER=cluster KEY=k PREFIX=k\n{mock}\n{step}")]);
    let output = shell.current_dir(&case.dir).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_steps_of_etcd_fail_with_the_cluster_and_name_leased_keys() {
    let run = |case: &Case, report: &Value, (variable, value): (&str, &str), answer| {
        let step = commands(report).into_iter().find(|it| it.contains(variable)).unwrap();
        run_with_etcd(case, &format!("{variable}={value}; {step}"), answer)
    };
    let case = Case::of("etcd-namespaces");
    let report = case.json("rewind n1 --before 19 --out copy");
    for selection in [("PREFIX", "/registry/"), ("KEY", "/registry/namespaces/s7")] {
        let codes =
            ["exit 1", crate::keys::ETCD_SUCCEEDS].map(|it| run(&case, &report, selection, it).0);
        assert_eq!(codes, [1, 0], "{selection:?}");
    }
    // The steps of a refusal read from the history.
    let case = Case::of("etcd-3.6-late");
    let report = case.json("rewind n1 --before 150 --out copy");
    for variable in ["PREFIX", "KEY"] {
        let key = r#""$(printf 'c/\377\376')""#;
        let (code, printed) = run(&case, &report, (variable, key), crate::keys::ETCD_SUCCEEDS);
        assert_eq!((code, printed.contains(r"c/\xff\xfe")), (3, true), "{printed}");
    }
}

#[test]
fn the_steps_of_nomad_take_no_prefix_for_a_name() {
    let case = Case::of("nomad-deposed");
    let report = case.json("rewind current --before 20 --out copy");
    for variable in ["JOB", "NOMAD_NAMESPACE"] {
        for (name, wanted) in [("we", 1), ("web", 0)] {
            let mock = format!("{variable}={name}; nomad() {{ echo web; }}");
            assert_eq!(run_step(&case, &report, variable, &mock).0, wanted, "{mock}");
        }
    }
}
