//! Tests of the public API of the root crate.

mod own_machine;
mod search;
