//! Reads while a transaction is being written.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::channel;

use super::*;

const LAST_TERM: u64 = 1500;

/// The reads run inside the disk calls, so they would hang if they waited for the sync.
#[test]
fn a_read_during_a_sync_sees_all_of_the_transaction_or_none_of_it() {
    fail_if_stuck(|| {
        for strategy in Strategy::ALL {
            let (fs, store) = new_store(&mode(Durability::High, strategy, Flush::Immediate));
            let store = Arc::new(store);
            store.set("meta", "a", "old").expect("set");
            store.set_unsynced("meta", "b", "old").expect("set");
            let (sender, receiver) = channel();
            let reader = Arc::clone(&store);
            fs.watch(move |_| {
                let mut values = vec![reader.get("meta", "a"), reader.get("meta", "b")];
                values.extend(reader.list("meta").into_iter().map(|(_, value)| Some(value)));
                sender.send(values).expect("sent");
            });
            let mut transaction = Transaction::new();
            transaction.set("meta", "a", "new").set("meta", "b", "new");
            store.write(transaction).expect("written");
            fs.unwatch();

            let reads = Vec::from_iter(receiver.try_iter());
            assert!(!reads.is_empty());
            for values in reads {
                assert_eq!(values, vec![values[0].clone(); 4], "{strategy:?}");
            }
        }
    });
}

/// Each transaction replaces all rows by those of the next term, and moves the log forward by one row.
fn write_terms(store: &RecordStore, returned_term: &AtomicU64) {
    for term in 1..=LAST_TERM {
        store.set_unsynced("meta", "b", (term - 1).to_le_bytes()).expect("set");
        let mut transaction = Transaction::new();
        if term % 2 == 0 {
            transaction.delete_rows(..);
        } else {
            transaction.delete_rows(..term);
        }
        transaction.store_rows(rows(term..term + 20, term));
        transaction.set("meta", "a", term.to_le_bytes()).set("meta", "b", term.to_le_bytes());
        store.write(transaction).expect("written");
        returned_term.store(term, Ordering::Release);
    }
}

fn check_reads(store: &RecordStore, returned_term: u64) {
    let found = all_rows(store);
    let term = found.first().expect("the log is never empty").term;
    assert!(term >= returned_term);
    assert_eq!(found, rows(term..term + 20, term));

    if let Some(single) = store.row(term + 19).expect("reads") {
        assert!(single.term >= term);
        assert_eq!(single, row(term + 19, single.term));
    }
    let number = |bytes: &[u8]| u64::from_le_bytes(bytes.try_into().expect("8 bytes"));
    assert!(number(&store.get("meta", "b").expect("set")) >= term);
    let keys = store.list("meta");
    assert_eq!(keys[0].1, keys[1].1);
}

#[test]
fn a_reader_beside_a_writer_sees_whole_transactions_and_every_returned_call() {
    for strategy in Strategy::ALL {
        let options = mode(Durability::High, strategy, Flush::Immediate);
        let options = Options { stepping: Stepping::Thread, ..options };
        let fs = Arc::new(SimFs::new(Profile::StrictPosix));
        let clock = Arc::new(OsClock);
        let store = RecordStore::open_replacing(
            fs,
            clock,
            Path::new(DIR),
            Path::new(OLD),
            "",
            OtherTables::Kept,
            &options,
        );
        let store = store.expect("opens");
        let returned_term = AtomicU64::new(0);
        std::thread::scope(|scope| {
            let writer = scope.spawn(|| write_terms(&store, &returned_term));
            while !writer.is_finished() {
                let term = returned_term.load(Ordering::Acquire);
                if term > 0 {
                    check_reads(&store, term);
                }
            }
        });
        check_reads(&store, LAST_TERM);
    }
}
