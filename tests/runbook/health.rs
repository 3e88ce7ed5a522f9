//! Tests how a runbook script finds out whether a server is running and healthy.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::Command;

use super::{Cluster, Create, NODES};
use crate::support::lock::ServerLock;

#[test]
fn without_an_api_a_server_is_healthy_if_it_locks_its_log() {
    let cluster = Cluster::redb();
    let run = |steps: &[&str]| {
        let no_health = [("HEALTH", "")];
        cluster.run("redb-to-fastlog", steps, &no_health)
    };
    let (code, _, err) = run(&["health"]);
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("n1 is not healthy after 1 s"), "{err}");
    let locked = NODES.map(|node| ServerLock::on(cluster.log(node)));
    let (code, _, err) = run(&["health"]);
    assert_eq!(code, 0, "{err}");
    // `freeze` refuses a running node.
    let (code, _, err) = run(&["freeze"]);
    assert_eq!(code, 11, "{err}");
    assert!(err.contains("  n1 is running on "), "{err}");
    drop(locked);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_server_that_has_its_log_open_is_noticed_even_if_it_holds_no_lock() {
    let cluster = Cluster::dkron();
    cluster.succeed("dkron-fastlog", &["convert", "switch"]);
    let servers = NODES.map(|node| {
        let log = fs::File::options().read(true).write(true).open(cluster.log(node)).expect("log");
        Command::new("sleep").arg("600").stdin(log).spawn().expect("a server")
    });
    let run = |step: &str| cluster.run("dkron-fastlog", &[step], &[]);
    let (start_code, _, start_err) = run("start");
    let (freeze_code, _, freeze_err) = run("freeze");
    for mut server in servers {
        server.kill().expect("killed");
        server.wait().expect("ended");
    }
    assert_eq!(start_code, 0, "{start_err}");
    assert!(start_err.contains("n3: already running"), "{start_err}");
    assert_eq!(freeze_code, 11, "{freeze_err}");
    assert!(freeze_err.contains("in use by sleep"), "{freeze_err}");
}

/// Starts an HTTP server that answers every request with `answer`. Returns its URL.
fn start_fake_api(answer: &'static str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = format!("http://{}", listener.local_addr().expect("an address"));
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let mut request = BufReader::new(&client);
            let mut line = String::new();
            // An empty line, which has the two bytes "\r\n", ends the request.
            while request.read_line(&mut line).is_ok_and(|read| read > 2) {
                line.clear();
            }
            let length = answer.len();
            let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {length}\r\n\r\n");
            // The client may have closed the connection.
            let _ = (&client).write_all(format!("{head}{answer}").as_bytes());
        }
    });
    address
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_server_is_healthy_if_its_api_names_a_leader_and_it_has_applied_its_log() {
    let nomad = |leader: &str, applied: u64| {
        format!(
            r#"{{"stats":{{"nomad":{{"leader_addr":"{leader}"}},"raft":{{"applied_index":"{applied}"}}}}}}"#
        )
    };
    let vault = r#"{"leader_address":"http://127.0.0.1:1","raft_applied_index":64}"#;
    // Each row: cluster, script, API response, whether the server is healthy.
    let cases: [(Create, &str, String, bool); 6] = [
        (Cluster::nomad, "nomad-wal", nomad("127.0.0.1:1", 76), true),
        // The server has an empty log, or the cluster has no leader.
        (Cluster::nomad, "nomad-wal", nomad("127.0.0.1:1", 7), false),
        (Cluster::nomad, "nomad-wal", nomad("", 76), false),
        (Cluster::vault, "vault-wal", vault.to_owned(), true),
        (Cluster::dkron, "dkron-fastlog", r#"[{"id":"a","name":"a"}]"#.to_owned(), true),
        (Cluster::dkron, "dkron-fastlog", "[]".to_owned(), false),
    ];
    let mut converted: Option<(&str, Cluster)> = None;
    for (create, name, answer, is_healthy) in cases {
        // Cases for the same script share one converted cluster.
        if converted.as_ref().is_none_or(|(previous, _)| *previous != name) {
            let cluster = create();
            cluster.succeed(name, &["convert", "switch"]);
            converted = Some((name, cluster));
        }
        let cluster = &converted.as_ref().expect("a cluster").1;
        let address = start_fake_api(Box::leak(answer.clone().into_boxed_str()));
        let variables =
            ["ADDRESS_1", "ADDRESS_2", "ADDRESS_3"].map(|name| (name, address.as_str()));
        let variables = [&variables[..], &[("HEALTH", "")]].concat();
        let (code, _, err) = cluster.run(name, &["start", "health"], &variables);
        assert_eq!(code, i32::from(!is_healthy), "{answer}: {err}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_script_says_what_to_do_if_dkron_lists_no_jobs() {
    let cluster = Cluster::dkron();
    let address = start_fake_api("[]");
    let run = |step: &str, address: &str, health: &str| {
        let variables = ["ADDRESS_1", "ADDRESS_2", "ADDRESS_3"].map(|name| (name, address));
        cluster.run("dkron-fastlog", &[step], &[&variables[..], &[("HEALTH", health)]].concat())
    };
    // The lock makes n1 appear to be running, so `plan` checks its health.
    let _server = ServerLock::on(cluster.log("n1"));
    let advice = "If the cluster has no jobs, set HEALTH";
    let (code, _, err) = run("plan", &address, "false");
    assert!(code == 1 && !err.contains(advice), "{err}");
    // A server that closes each connection says nothing about its jobs.
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let silent = format!("http://{}", listener.local_addr().expect("an address"));
    std::thread::spawn(move || listener.incoming().for_each(drop));
    let (code, _, err) = run("plan", &silent, "");
    assert!(code == 1 && err.contains("not healthy") && !err.contains(advice), "{err}");
    let setting = r#"HEALTH='curl -fsS -m 5 "http://$NODE:8080/v1/leader"'"#;
    for step in ["plan", "health"] {
        let (code, _, err) = run(step, &address, "");
        assert!(code == 1 && err.contains(advice) && err.contains(setting), "{step}: {err}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn plan_checks_settings_and_running_servers() {
    let cluster = Cluster::dkron();
    let plan = |variables: &[(&str, &str)]| cluster.run("dkron-fastlog", &["plan"], variables);
    let (code, _, err) = plan(&[("START_OLD", "true")]);
    assert_eq!(code, 0, "{err}");
    let (code, _, err) = plan(&[]);
    assert_eq!(code, 3, "{err}");
    assert!(err.contains("WARNING: START_OLD is not set"), "{err}");
    let (code, _, err) = plan(&[("START", "if")]);
    assert_eq!(code, 2, "{err}");
    // With a running server, `plan` also checks HEALTH.
    let _server = ServerLock::on(cluster.log("n2"));
    let (code, _, err) = plan(&[("START_OLD", "true"), ("HEALTH", "true")]);
    assert_eq!(code, 0, "{err}");
    let before = cluster.files();
    let (code, _, err) = cluster.run("dkron-fastlog", &[], &[]);
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("nothing was stopped or changed"), "{err}");
    assert!(cluster.files() == before);
}
