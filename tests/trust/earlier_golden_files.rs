//! Golden files that earlier releases wrote still pass.
