//! redb itself judges files that a copy has cut or padded.

use std::fs;
use std::panic::catch_unwind;
use std::path::Path;

use serde_json::Value;

use super::Case;

/// The rows of the state machine, as the redb of this `format` reads them from a copy.
fn rows(path: &Path, format: u8) -> Option<u64> {
    let copy = path.with_extension("judged");
    fs::copy(path, &copy).unwrap();
    macro_rules! read {
        ($redb:ident) => {{
            use $redb::{ReadableTableMetadata as _, TableHandle as _};
            let database = $redb::Database::open(&copy).ok()?;
            let read = database.begin_read().ok()?;
            let table = read.list_tables().ok()?.find(|table| table.name() == "kv")?;
            read.open_untyped_table(table).ok()?.len().ok()
        }};
    }
    use redb::ReadableDatabase as _;
    catch_unwind(|| if format == 2 { read!(redb2) } else { read!(redb) }).ok()?
}

/// Runs the remedy, if it is the one that sets the length.
fn is_mended(case: &Case, name: &str, report: &Value) -> bool {
    let remedy = &report["findings"][0]["remedy"];
    if remedy["name"] != "set-length" {
        return false;
    }
    assert_eq!(remedy["loses"], "nothing");
    for step in report["next"].as_array().unwrap() {
        // The backup of a file with an error exits with 3.
        let command = step["command"].as_str().unwrap_or("true");
        case.stdout(0, &format!("{command} || [ $? = 3 ]"));
    }
    case.says(&format!("verify {name}"), 0, &[]);
    assert_eq!(rows(&case.dir.join(name), 2), Some(300));
    true
}

#[test]
fn a_file_of_format_2_gets_its_length_back() {
    let case = Case::of("redb-lengths").in_bash();
    for name in ["killed-and-short.redb", "one-page-more.redb"] {
        assert_eq!(rows(&case.dir.join(name), 2), None);
        let report = case.json(&format!("verify --before-start {name}"));
        assert_eq!(report["exit_code"], 1);
        case.says(
            &format!("verify {name}"),
            1,
            &["redb 2 panics when it opens the file", "--remedy set-length"],
        );
        assert!(is_mended(&case, name, &report), "{report}");
    }
    case.stdout(0, "echo data >> one-page-more.redb");
    assert_eq!(case.json("verify one-page-more.redb")["findings"][0]["remedy"]["name"], "repair");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_length_is_an_error_if_and_only_if_redb_refuses_it() {
    let case = Case::of("redb-lengths").in_bash();
    let path = case.dir.join("copy.redb");
    let resized = |mut bytes: Vec<u8>, change: isize| {
        bytes.resize(bytes.len().strict_add_signed(change), 0);
        bytes
    };
    let sound = |name: &str, change| resized(fs::read(case.dir.join(name)).unwrap(), change);
    let closed = sound("100-bytes-more.redb", -100);
    fs::write(&path, &closed).unwrap();
    let database = redb::Database::open(&path).unwrap();
    database.begin_write().unwrap().commit().unwrap();
    let open = fs::read(&path).unwrap();
    drop(database);
    let files = [
        (2, sound("one-page-more.redb", -4096)),
        (2, sound("killed-and-short.redb", 4096)),
        (3, closed),
        (3, open),
    ];
    for (format, bytes) in files {
        for change in [-8192, -4096, -100, 0, 1, 512, 4096, 4100, 8192, 1 << 20] {
            fs::write(&path, resized(bytes.clone(), change)).unwrap();
            let report = case.json("verify copy.redb");
            let is_refused = rows(&path, format).is_none();
            assert_eq!(report["exit_code"] == 1, is_refused, "format {format}, {change}: {report}");
            let is_padded = format == 2 && is_refused && change > 0;
            assert!(is_mended(&case, "copy.redb", &report) || !is_padded, "{report}");
        }
    }
}
