//! Tests of `inspect --entries`: decoding, searching and following a live log.

mod escapes;
mod follow;
mod follow_replaced;
mod payloads;
mod search;
mod selections;
mod shells;
