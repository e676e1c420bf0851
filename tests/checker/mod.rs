//! Tests of `master check`, workloads and gateways.

mod check;
mod gateways;
mod workloads;
