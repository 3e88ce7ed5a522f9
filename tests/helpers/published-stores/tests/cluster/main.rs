//! Three nodes on a published store go to FastLog and back, one by one, while a client writes.

mod half_purged;
mod network;
mod node;
mod stores;
mod story;

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_on_rocksdb_goes_to_fastlog_and_back() {
    story::there_and_back::<stores::Rocks>().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_on_sled_goes_to_fastlog_and_back() {
    story::there_and_back::<stores::Sled>().await;
}
