//! The script of `export`, run by real shells with stand-ins for the clients.

use std::collections::BTreeMap;
use std::fs;

use serde_json::{Value, json};

use crate::keys::recorded::{Served, bytes, digest, served};
use crate::keys::{ETCD_SUCCEEDS, install_client};
use crate::support::case::Case;
use crate::support::run_printed;

/// Records each transaction. It answers with the file `answer` once, and fails if `REFUSED` is in the request.
const CURL: &str = r#"
body=$(cat)
echo "$*" > arguments
for url; do :; done
case $url in */v1/kv/*) echo "$url" >> urls; printf 'true 200'; exit ;; esac
[ ! -e answer ] || { cat answer; rm answer; exit; }
case $body in *"${REFUSED-none of them}"*) printf 'Permission denied 403'; exit ;; esac
printf '%s\n' "$body" >> transactions
printf '{} 200'
"#;
/// How Consul 1.7 refuses a transaction whose second key exists.
const SECOND_EXISTS: &str = r#"{"Results":null,"Errors":[{"OpIndex":1,"What":"failed to set key \"k\", index is stale"}]} 409"#;

impl Case {
    /// Writes `restore.sh` for the recorded moment with the most odd names, and returns the keys then.
    fn export_most(&self) -> Served {
        let count = |keys: &Served| keys.keys().filter(|it| it.starts_with(b"c/")).count();
        let (index, keys) = served(self).into_iter().max_by_key(|(_, keys)| count(keys)).unwrap();
        let script = self.out(&format!("export n1 --before {} --output script", index + 1));
        assert!(!script.contains(|it: char| it.is_control() && it != '\n'));
        fs::write(self.dir.join("restore.sh"), script).unwrap();
        keys
    }

    fn export(&self, code: i32, arguments: &str) {
        let script = self.raftlog(code, &format!("export {arguments} --output script")).0;
        fs::write(self.dir.join("restore.sh"), script).unwrap();
    }

    /// The exit code and the standard output of `restore.sh`. It never gets a real client.
    fn restore(&self, variables: &str) -> (i32, String) {
        install_client(&self.dir, "curl", CURL);
        install_client(&self.dir, "etcdctl", &format!("cat >> transactions; {ETCD_SUCCEEDS}"));
        fs::write(self.dir.join("transactions"), "").unwrap();
        let (code, out, _) =
            run_printed(&self.dir, &format!("{variables} PATH=$PWD/bin:$PATH sh restore.sh"));
        assert!(!self.dir.join("x").exists(), "a name or a value was run");
        (code, out)
    }

    fn transactions(&self) -> String {
        fs::read_to_string(self.dir.join("transactions")).unwrap()
    }

    /// The keys that Consul has accepted with this verb, each with its digest and its flags.
    fn consul_keys(&self, verb: &str) -> BTreeMap<Vec<u8>, Value> {
        let transactions = self.transactions();
        let all =
            transactions.lines().flat_map(|it| serde_json::from_str::<Vec<Value>>(it).unwrap());
        let wanted =
            all.map(|it| it["KV"].clone()).filter(|it| it["Verb"] == verb && it["Index"] == 0);
        let row = |it: Value| {
            (it["Key"].as_str().unwrap().into(), json!([digest(&bytes(&it["Value"])), it["Flags"]]))
        };
        wanted.map(row).collect()
    }
}

#[test]
fn the_script_for_consul_writes_every_name_and_value() {
    let files = Case::of("consul-secure");
    let served = files.export_most();
    assert_eq!(files.restore("").0, 0);
    let written = files.consul_keys("cas");
    assert!(written.iter().all(|(key, it)| *it == json!([served[key][0], served[key][2]])));
    let large = served.iter().filter(|(key, it)| it[3] == false && !written.contains_key(*key));
    let urls = fs::read_to_string(files.dir.join("urls")).unwrap_or_default();
    assert_eq!(large.count(), urls.matches("&cas=0\n").count());
}

#[test]
fn a_transaction_is_repeated_without_existing_keys_or_else_split() {
    let files = Case::of("consul-small");
    files.export(0, "node --before 18 --prefix app/payments/");
    let outcome = |variables| {
        let code = files.restore(variables).0;
        let keys: String = files.consul_keys("cas").keys().map(|it| char::from(it[14])).collect();
        (code, files.transactions().lines().count(), keys)
    };
    assert_eq!(outcome(""), (0, 1, "12345".into()));
    fs::write(files.dir.join("answer"), SECOND_EXISTS).unwrap();
    assert_eq!(outcome(""), (0, 1, "1345".into()));
    assert_eq!(outcome("REFUSED=/k3"), (1, 4, "1245".into()));
}

#[test]
fn a_transaction_has_at_most_64_keys() {
    let files = Case::of("kubernetes-namespace");
    files.export(0, "member1 --before 114");
    assert_eq!(files.restore("").0, 0);
    let transactions = files.transactions();
    let counts =
        transactions.split("\n\n").map(|it| it.lines().filter(|it| it.starts_with("put")).count());
    assert_eq!(counts.max(), Some(64));
}

/// Reads a string in the quotes of Go from the beginning of `text`.
fn unquote(text: &str) -> (Vec<u8>, &str) {
    let (mut found, mut rest) = (Vec::new(), text.strip_prefix('"').unwrap());
    loop {
        let (byte, len) = match rest.as_bytes() {
            [b'"', ..] => return (found, &rest[1..]),
            [b'\\', b'x', ..] => (u8::from_str_radix(&rest[2..4], 16).unwrap(), 4),
            [b'\\', b'n', ..] => (b'\n', 2),
            [b'\\', byte, ..] => (*byte, 2),
            plain => (plain[0], 1),
        };
        found.push(byte);
        rest = &rest[len..];
    }
}

#[test]
fn the_script_for_etcd_puts_each_key_if_it_is_missing_and_names_the_leased_ones() {
    let files = Case::of("etcd-3.4-plain");
    let (leased, free): (Served, Served) =
        files.export_most().into_iter().partition(|(_, it)| it[3] == true);
    let (code, printed) = files.restore("");
    assert_eq!(
        (code, printed.lines().filter(|it| it.starts_with("skipped")).count()),
        (0, leased.len())
    );
    let transactions = files.transactions();
    let lines = |start| transactions.lines().filter_map(move |it| it.strip_prefix(start));
    let written = lines("create(").zip(lines("put -- ")).map(|(condition, put)| {
        let ((compared, _), (key, rest)) = (unquote(condition), unquote(put));
        assert_eq!(compared, key);
        (key, json!(digest(&unquote(&rest[1..]).0)))
    });
    assert!(written.eq(free.into_iter().map(|(key, it)| (key, it[0].clone()))));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_script_that_was_cut_short_fails_and_writes_no_part_of_a_value() {
    let files = Case::of("deleted-keys");
    for source in ["consul --before 74", "etcd --before 36"] {
        let script = files.out(&format!("export {source} --prefix app/ --output script"));
        for len in (0..=script.rfind('}').unwrap()).rev().take(45) {
            fs::write(files.dir.join("restore.sh"), &script[..len]).unwrap();
            assert_ne!(files.restore("").0, 0, "{len}");
            assert_eq!(files.transactions(), "");
        }
    }
}

#[test]
fn a_key_that_exists_is_replaced_only_with_overwrite() {
    let files = Case::of("deleted-keys");
    files.export(0, "consul --before 74 --key app/today --overwrite");
    assert_eq!((files.restore("").0, files.consul_keys("set").len()), (0, 1));
    files.export(0, "etcd --before 36 --key app/db --overwrite");
    assert_eq!(files.restore("").0, 0);
    assert_eq!(files.transactions(), "\nput -- \"app/db\" \"new-host\"\n\n\n");
    files.raftlog(2, "export etcd --key app/db --overwrite");
    files.raftlog(2, "export etcd --output script --overwrite");
}

#[test]
fn a_script_fails_while_an_uncertain_key_is_missing() {
    let files = Case::of("deleted-keys");
    let outcome = |variables| (files.restore(variables).0, files.consul_keys("cas").len());
    files.export(3, "consul-leader --before 17 --prefix app/");
    assert_eq!([outcome(""), outcome("RESTORE_UNCERTAIN=yes")], [(1, 0), (0, 5)]);
    files.export(3, "consul-leader --before 17 --key app/k0");
    let exists = r#"{"Errors":[{"OpIndex":0,"What":"key \"app/k0\" exists"}]} 409"#;
    fs::write(files.dir.join("answer"), exists).unwrap();
    assert_eq!(outcome(""), (0, 0));
}

#[test]
fn a_script_fails_if_its_list_is_empty_or_may_be_incomplete() {
    let files = Case::of("deleted-keys");
    let outcome = |variables| (files.restore(variables).0, files.consul_keys("cas").len());
    files.export(3, "consul --prefix app/");
    assert_eq!(outcome(""), (1, 0));
    files.export(3, "consul-trimmed --before 74 --prefix app/t");
    assert_eq!([outcome(""), outcome("RESTORE_UNCERTAIN=yes")], [(1, 1), (0, 1)]);
}

#[test]
fn only_a_key_that_ends_with_its_session_is_skipped() {
    let files = Case::of("deleted-keys");
    files.export(0, "consul --before 74 --key app/offset");
    assert_eq!((files.restore("").0, files.consul_keys("cas").len()), (0, 1));
    files.patch("consul/raft/raft.db", b"\xa7release", b"\xd9\x06delete");
    files.export(3, "consul --before 74 --key app/offset");
    assert_eq!((files.restore("").0, files.consul_keys("cas").len()), (0, 0));
}

#[test]
fn a_namespace_is_exported_from_before_its_deletion() {
    let files = Case::of("kubernetes-namespace");
    let keys = |before: u64| {
        let exported = files.json(&format!("export member1 --namespace shop --before {before}"));
        let keys = exported.as_array().unwrap().iter().map(|it| bytes(&it["key"]));
        keys.map(|it| String::from_utf8(it).unwrap()).collect::<Vec<_>>()
    };
    let all = files.out("ls member1 --before 114");
    let of_shop: Vec<&str> =
        all.lines().filter(|key| key.split('/').any(|it| it == "shop")).collect();
    assert!(of_shop.len() > 3 && of_shop.contains(&"/registry/namespaces/shop"));
    assert_eq!(keys(114), of_shop);
    let (_, late) = files.raftlog(3, "export member1 --namespace shop --before 140");
    assert_eq!(
        run_printed(&files.dir, late.lines().last().unwrap()).1,
        files.out("export member1 --namespace shop --before 114")
    );
    files.raftlog(3, "export member1 --namespace shop");
}

#[test]
fn a_script_fails_until_it_is_told_about_a_key_that_may_be_held() {
    let files = Case::of("refused-locks");
    for (source, write) in
        [("consul --before 61", r#""Verb":"cas""#), ("etcd --before 12", "put --")]
    {
        files.export(3, &format!("{source} --key cfg"));
        let outcome = |variable| (files.restore(variable).0, files.transactions().contains(write));
        let outcomes =
            ["RESTORE_UNCERTAIN=yes", "RESTORE_HELD=yes", "RESTORE_HELD=no"].map(outcome);
        assert_eq!(outcomes, [(1, false), (0, true), (0, false)], "{source}");
    }
}

#[test]
fn the_script_for_all_keys_of_an_empty_store_succeeds() {
    let files = Case::of("refused-locks");
    files.export(0, "consul");
    assert_eq!(files.restore("").0, 0);
}

#[test]
fn a_local_consul_is_reached_without_a_proxy() {
    let files = Case::of("consul-small");
    files.export(0, "node");
    for (address, is_direct) in
        [("127.0.0.1:1", true), ("https://localhost", true), ("consul.invalid", false)]
    {
        files.restore(&format!("CONSUL_HTTP_ADDR={address}"));
        let arguments = fs::read_to_string(files.dir.join("arguments")).unwrap();
        assert!(arguments.starts_with("-q "));
        assert_eq!(arguments.contains("--noproxy *"), is_direct, "{address}");
    }
}
