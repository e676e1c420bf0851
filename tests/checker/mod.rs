//! Tests of `master check`, workloads and gateways.

mod check;
mod durable;
mod gateways;
mod maelstrom_rules;
mod user_json;
mod workloads;
