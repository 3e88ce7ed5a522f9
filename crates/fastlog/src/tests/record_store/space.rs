//! The store frees its space without a call for that, and a purge keeps its rows, keys and mark.

use super::*;

/// Fills about eight segments with values of one key.
fn overwrite_a_key(store: &RecordStore) {
    for number in 0..60 {
        store.set("meta", "large", [number; 1000]).expect("set");
        do_background_work(store);
    }
}

#[test]
fn the_space_of_deleted_rows_and_of_old_values_is_freed() {
    let (fs, store) = new_store(&options());
    for index in 1..=400 {
        store.store_rows([Row::new(index, 1, vec![7; 1000])]).expect("stored");
    }
    assert!(segment_numbers(&fs).len() > 20);
    store.delete_rows(..400).expect("deleted");
    do_background_work(&store);
    assert!(segment_numbers(&fs).len() <= 3, "{:?}", segment_numbers(&fs));

    for _ in 0..5 {
        overwrite_a_key(&store);
    }
    // Without purges, there would be over 40.
    assert!(segment_numbers(&fs).len() <= 8, "{:?}", segment_numbers(&fs));
}

#[test]
fn a_purge_that_leaves_gaps_keeps_the_rows_the_keys_and_the_mark() {
    // Such a row is too large to be worth a copy, so its segment stays.
    let large_rows = Vec::from_iter((1..=3).map(|index| Row::new(index, 1, vec![7; 6000])));
    for options in all_modes() {
        let (fs, store) = new_store(&options);
        store.set("meta", "vote", "2").expect("set");
        for row in &large_rows {
            store.store_rows([row.clone()]).expect("stored");
            overwrite_a_key(&store);
        }
        store.sync().expect("synced");
        let numbers = segment_numbers(&fs);
        assert!(numbers.windows(2).any(|pair| pair[1] > pair[0] + 1), "{numbers:?}");

        let recovered = after_power_cut(&fs);
        assert_eq!(all_rows(&recovered), large_rows);
        assert_eq!(meta(&recovered, "vote").as_deref(), Some("2"));
        store.close().expect("closed");
        let view = LogView::open(Arc::new(fs.clone()), Path::new(DIR)).expect("opens");
        assert_eq!(view.faults(), []);
        assert_eq!(view.format(), 4);
    }
}
