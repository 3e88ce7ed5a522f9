//! A conversion in place and its rollback, through the library.

use std::sync::Arc;

use raftlog::event::Unobserved;
use raftlog::in_place::{Conversion, Converted, Effect, Error};
use raftlog::migrate;
use raftlog::store::Format;
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};

use crate::support::archives::unpack;
use crate::support::case::Case;

fn run(shell: &Case, conversion: &Conversion, node: &str) -> Result<Converted, Error> {
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    conversion.run(&fs, &OsClock, &shell.path(node), &mut Unobserved)
}

#[test]
fn the_plan_names_the_state_machine_at_its_final_path() {
    let shell = Case::with_two_servers();
    unpack("1-shared-file", &shell.dir);
    let state = shell.path("n1/state.redb");
    let mut conversion = Conversion::to(Format::FastLog);
    conversion.other_tables_to = Some(state.clone());
    let outcome = run(&shell, &conversion, "n1").unwrap().outcome.unwrap();
    let notes = outcome.migration.plan.notes;
    assert!(notes.iter().any(|note| note.contains(state.to_str().unwrap())), "{notes:?}");
}

#[test]
fn one_call_converts_a_node_and_one_rolls_it_back_with_its_state_machine() {
    let shell = Case::with_two_servers();
    unpack("1-shared-file", &shell.dir);
    shell.run(0, "mkdir -p v/sm && cp n1/log.redb v && cp -a v before");
    let mut conversion = Conversion::to(Format::FastLog);
    let refused = run(&shell, &conversion, "v");
    assert!(matches!(refused, Err(Error::Copy(migrate::Error::Refused { .. }))), "{refused:?}");

    conversion.other_tables_to = Some(shell.path("v/sm/kv"));
    conversion.request.dry_run = true;
    assert_eq!(run(&shell, &conversion, "v").unwrap().changed.effect, Effect::Planned);
    shell.run(0, "diff -r before v");

    conversion.request.dry_run = false;
    assert_eq!(run(&shell, &conversion, "v").unwrap().changed.effect, Effect::Applied);
    assert_eq!(run(&shell, &conversion, "v").unwrap().changed.effect, Effect::AlreadyDone);
    shell.run(0, "raftlog verify v && raftlog discard v && mv v moved");

    assert_eq!(
        run(&shell, &Conversion::rollback(), "moved").unwrap().changed.effect,
        Effect::Applied
    );
    shell.run(0, "test ! -e moved/sm/kv && test ! -e moved/log.redb.fastlog");
    shell.run(0, "raftlog diff before moved && grep -q last_applied moved/log.redb");
}
