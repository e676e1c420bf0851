//! Tests of `master check`, workloads and gateways.

mod check;
mod durable;
mod gateways;
mod workloads;
