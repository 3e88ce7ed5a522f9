//! What release 0.8.0 added to a group's note: the purged membership and the rollback's forecast.

use serde_json::Value;

use super::recorded::Release;
use super::routes::{decompressed, unpack_folder};

fn result_of(release: &Release, command: &str) -> Value {
    let report: Value = serde_json::from_str(&release.run(0, command)).expect("JSON");
    report["result"].clone()
}

#[test]
fn the_members_are_known_although_their_entry_is_purged() {
    let release = Release::empty("0.8.0, born on FastLog");
    let nodes = decompressed("lifecycle-0.8.0.tar.xz");
    unpack_folder(&nodes, "0.8.0/born-open-openraft-separate", release.dir());
    let state = result_of(&release, "inspect node --state --json");
    let group = &state["groups"][0];
    assert_eq!(group["by_kind"], serde_json::json!({ "command": 4 }));
    assert_eq!(group["membership"]["servers"][0]["address"], "node-1");
}

#[test]
fn the_forecast_of_a_conversion_is_still_shown() {
    let release = Release::unpack("0.8.0");
    let overview = result_of(&release, "inspect app.fastlog --json");
    assert_eq!(overview["rollback"]["route"], "migrate-with-layout");
}
