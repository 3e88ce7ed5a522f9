//! Checks that a [`BulkWriter`] refuses every call that would make its store invalid.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::{entry, options, refused, sim_log};
use crate::format::GroupNo;
use crate::{BulkWriter, Refusal};
use raftlog_model::{GroupId, IndexRange, LogIndex, LogState};
use raftlog_vfs::sim::{Profile, SimFs};

#[test]
fn a_refused_call_leaves_a_valid_store() {
    let fs = SimFs::new(Profile::StrictPosix);
    let created =
        BulkWriter::create(Arc::new(fs.clone()), Path::new("/log"), &options(), Duration::ZERO);
    let (mut writer, id) = (created.expect("created"), GroupId::named("a"));
    let no_group = refused(writer.append(&[entry(1, 1, 1)]));
    assert_eq!(no_group, Refusal::UnknownGroup { group: GroupNo(0) });

    writer.begin_group(&id, &LogState::default()).expect("begun");
    writer.append(&[entry(1, 1, 1)]).expect("written");
    let same_name = refused(writer.begin_group(&id, &LogState::default()));
    assert_eq!(same_name, Refusal::GroupExists { group: GroupNo(1) });
    refused(writer.append(&[entry(2, 1, 1), entry(4, 1, 1)]));
    // The refused call did not write entry 2.
    let hole = refused(writer.append(&[entry(3, 1, 1)]));
    assert_eq!(hole, Refusal::NotConsecutive { before: LogIndex(1), found: LogIndex(3) });
    writer.append(&[entry(2, 1, 1)]).expect("written");
    writer.seal().expect("sealed");

    let state = sim_log(&fs, &options()).expect("opens").state(GroupNo(1)).expect("exists");
    assert_eq!(state.bounds, IndexRange::new(LogIndex(1), LogIndex(2)));
}
