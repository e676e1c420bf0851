//! Has no code. Its manifest gives `cargo run` the features that the tests enable in shared dependencies, so that
//! `cargo test` compiles no crate a second time. Nothing depends on it, so installed programs and the library lack them.
