//! Tests of `inspect --entries`: decoding, searching and following a live log.

mod follow;
mod follow_replaced;
mod payloads;
mod search;
