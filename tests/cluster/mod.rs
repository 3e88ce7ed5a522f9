//! Tests of the commands that work on several nodes.

mod compare;
mod recover;
