//! Checks histories: whether the responses that clients got are linearizable or sequentially consistent, or keep the
//! guarantees of a session.
//!
//! `operation.rs` reads what each call did to its key, and `model.rs` defines what that does to the state of the key.
//! Linearizability is checked key by key (`key.rs`): `search.rs` tries orders of operations, and `register.rs`,
//! `ordered.rs` and `counter.rs` do without trying where the responses show enough. `linearizable.rs` chooses among
//! these. `sequential.rs` looks for an order that need not agree with real time. `verdict.rs` checks a whole history,
//! and `wrong_answer.rs` describes the response that nothing explains. `sessions.rs` checks what an eventually
//! consistent store promises a client. `stale_reads.rs` allows for reads from replicas that lag.
//!
//! Deliberately missing: how a history came about. It may be that of a run, or of any other tool.

mod counter;
mod key;
mod linearizable;
mod model;
mod operation;
mod ordered;
mod register;
mod search;
mod sequential;
mod sessions;
mod stale_reads;
mod stamped_writes;
mod text_hash;
mod verdict;
mod wrong_answer;

pub use key::Budget;
pub use operation::ModelName;
pub use sessions::{has_only_justified_refusals, judge_sessions};
pub use stale_reads::{ORDERED, may_be_current, without_stale_reads};
pub use verdict::{
    Explanation, Guarantee, HistoryVerdict, Question, explanation, impossible_answer, judge, verdict_word,
};
pub use wrong_answer::{SHOW_ANY_SCRIPT, WHY_LABEL};
