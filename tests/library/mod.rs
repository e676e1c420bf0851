//! Tests of the public API of the root crate, also as earlier releases documented it.

mod own_machine;
mod released;
mod search;
